#include "saga_journals.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "evlog/read/read.h"
#include "os/access/untrusted.h"
#include "sagarun/journal/record.h"

#define PREFIX_LEN (sizeof(SAGA_STREAM_PREFIX) - 1)

static bool has_journal_name(struct span stream)
{
	return stream.len > PREFIX_LEN && memcmp(stream.p, SAGA_STREAM_PREFIX, PREFIX_LEN) == 0;
}

/*
 * Recognizes a saga event by the prefix of its type.  Calling sagarun's own code for this would
 * link evlog with the network libraries.
 */
static bool is_saga_record(struct span type)
{
	return span_has_prefix(type, span_str("Saga")) || span_has_prefix(type, span_str("Step"));
}

int saga_journal_require_format(struct evlog *s, const struct event *ev, struct err *e)
{
	return has_journal_name(ev->stream) && is_saga_record(ev->type) ? evlog_require_format(s, e)
	                                                                : 0;
}

bool saga_journal_is_removal(const struct frame *deletion)
{
	return has_journal_name(deletion->stream) &&
	       saga_is_removal_id(deletion->id, deletion->version);
}

/*
 * Returns the end of the saga's id in the name of a file with outputs of steps, or NULL for other
 * files.  ID:STEP.output holds a long output, and ID.context all outputs of a long script.
 */
static const char *find_end_of_saga_id(const char *name)
{
	if (fnmatch("?*:*.output", name, 0) == 0 || fnmatch("?*:*.output.tmp.*", name, 0) == 0)
		return strchr(name, ':');
	return fnmatch("?*.context", name, 0) == 0 ? strrchr(name, '.') : NULL;
}

static bool is_erased_output(struct evlog *s, const char *name)
{
	const char *end = find_end_of_saga_id(name);
	char stream[PREFIX_LEN + NAME_MAX + 1];
	struct frame head;
	struct err e;

	if (end == NULL)
		return false;
	snprintf(stream, sizeof(stream), SAGA_STREAM_PREFIX "%.*s", (int)(end - name), name);
	return evlog_stream_head(s, span_str(stream), evlog_durable(s), &head, &e) < 0 &&
	       e.code == EVLOG_DELETED;
}

int saga_journals_remove_erased_outputs(struct evlog *s, struct err *e)
{
	const int store = file_open_dir(&io_os, AT_FDCWD, evlog_dir_path(s), e);
	const int dir = store < 0 ? -1 : untrusted_open_dir(&io_os, store, "sagarun", e);
	struct buf names = {0};
	int r = dir < 0 ? -1 : file_list(&io_os, dir, &names, e);

	if (dir < 0 && e->code == ENOENT)
		r = 0;
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (is_erased_output(s, name) && unlinkat(dir, name, 0) < 0 && errno != ENOENT)
			r = err_sys(e, "remove 'sagarun/%s'", name);
	file_close(&io_os, dir);
	file_close(&io_os, store);
	buf_done(&names);
	return r;
}

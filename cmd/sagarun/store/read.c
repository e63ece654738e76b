/* read: reads the journal of one saga by its id. */
#include <stdio.h>
#include <string.h>

#include "evlog/read/read.h"
#include "os/clock.h"
#include "sagarun/journal/journal_damage.h"
#include "store/store.h"

#define GENERATED_ID_LEN 36u
#define ID_PREFIX_MIN    8u

void check_saga_id(const char *id)
{
	if (!saga_id_is_valid(id, strlen(id)))
		tool_usage("'%s' is not a valid id: use 1 to %u letters, digits and ._+~@=-, "
		           "starting with a letter or digit",
		           id, SAGA_ID_MAX);
}

/* A generated id is a UUID that begins with the time, and so with 0 until the year 2527. */
static bool may_begin_generated_id(struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if (i == 8 || i == 13 || i == 18 || i == 23
		        ? text.p[i] != '-'
		        : strchr("0123456789abcdef", text.p[i]) == NULL)
			return false;
	return text.len >= ID_PREFIX_MIN && text.len <= GENERATED_ID_LEN && text.p[0] == '0';
}

struct id_search {
	struct span prefix;
	char id[GENERATED_ID_LEN + 1];
	size_t count;
};

static int note_id_with_prefix(const struct frame *head, void *arg, struct err *e)
{
	const struct span id = saga_id_of_stream(head->stream);
	struct id_search *search = arg;

	(void)e;
	if (id.len == GENERATED_ID_LEN && span_has_prefix(id, search->prefix) &&
	    may_begin_generated_id(id)) {
		memcpy(search->id, id.p, id.len);
		search->count++;
	}
	return 0;
}

const char *expand_saga_id(struct evlog *log, const char *text)
{
	static struct id_search search;
	struct frame head;
	struct err e;

	search = (struct id_search){.prefix = span_str(text)};
	if (!may_begin_generated_id(search.prefix) || search.prefix.len == GENERATED_ID_LEN)
		return text;
	if (evlog_stream_head(log, span_str(join_store_name(SAGA_STREAM_PREFIX, text).text),
	                      evlog_durable(log), &head, &e) != 0)
		return text;
	if (evlog_each_stream(log, evlog_durable(log), note_id_with_prefix, &search, &e) < 0)
		tool_fail(&e);
	if (search.count > 1)
		tool_dief(TOOL_NOINPUT, "%zu ids begin with '%s'; give more of the id",
		          search.count, text);
	return search.count == 1 ? search.id : text;
}

void read_saga_journal(struct saga_journal *j)
{
	struct err e;

	if (journal_read(j, &e) < 0)
		tool_fail(&e);
}

void reread_saga_journal(struct saga_journal *j)
{
	journal_rewind(j);
	read_saga_journal(j);
}

void read_existing_journal(struct saga_journal *j)
{
	read_saga_journal(j);
	if (j->def == NULL)
		tool_dief(TOOL_NOINPUT, "there is no saga '%s'", j->id);
}

void read_saga(struct saga_journal *j, struct evlog *s, const char *id)
{
	journal_init(j, s, id);
	read_existing_journal(j);
}

enum saga_status saga_status_now(struct saga *s)
{
	return saga_get_status(s, clock_wall_ns());
}

const char *saga_state_name(struct saga *s)
{
	return saga_status_words[saga_status_now(s)];
}

bool list_read_saga(struct saga_journal *j, struct evlog *s, const char *id, int *status)
{
	struct err e;
	bool is_read;
	int r;

	journal_init(j, s, id);
	j->is_brief = true;
	r = journal_read_end(j, &e);
	is_read = r > 0 || (r == 0 && journal_read(j, &e) >= 0);
	if (is_read && j->def != NULL)
		return true;
	journal_done(j);
	if (is_read || e.code == EVLOG_DELETED) /* The saga was removed in the meantime. */
		return false;
	if (!journal_error_is_damage(&e))
		tool_fail(&e);
	tool_warn("skipping saga '%s': %s", id, e.msg);
	*status = TOOL_IOERR;
	return false;
}

bool has_outer_saga(struct evlog *log, const char *id)
{
	const char *dot = strrchr(id, '.');
	char outer[SAGA_ID_MAX + 1];
	struct saga_journal j;
	struct err e;
	bool has;

	if (dot == NULL)
		return false;
	snprintf(outer, sizeof(outer), "%.*s", (int)(dot - id), id);
	journal_init(&j, log, outer);
	j.is_brief = true;
	if (journal_read(&j, &e) < 0)
		has = e.code != EVLOG_DELETED;
	else
		has = j.def != NULL && saga_def_find_step(j.def, span_str(dot + 1)) != SAGA_NO_STEP;
	journal_done(&j);
	return has;
}

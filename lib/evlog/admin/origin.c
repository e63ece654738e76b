#include "evlog/admin/origin.h"

#include <errno.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/span.h"
#include "base/text.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"
#include "os/access/writers.h"

#define ORIGIN    "ORIGIN"
#define SOURCE    "SOURCE"
#define UNTRUSTED "UNTRUSTED"
#define FILE_MAX  4096

/* Each fact is a file of one line. */
static int read_origin_fact(const struct evlog *s, const char *name, struct buf *ret, struct err *e)
{
	if (evlog_dir_path(s) == NULL)
		return err_set(e, ENOENT, "only a directory can be restored");
	if (untrusted_read(s->dir, name, FILE_MAX, ret, e) < 0)
		return -1;
	if (ret->len < 2 || memchr(ret->data, '\n', ret->len) != ret->data + ret->len - 1)
		return err_set(e, EBADMSG, "'%s' is damaged", name);
	ret->len--;
	return 0;
}

void evlog_put_source_name(struct buf *to, const struct evlog *s)
{
	struct buf line = {0};
	struct err ignored;

	if (read_origin_fact(s, SOURCE, &line, &ignored) == 0)
		buf_add(to, line.data, line.len);
	else
		buf_add_str(to, evlog_name(s));
	buf_done(&line);
}

static uint64_t parse_sequence(struct span text)
{
	struct err ignored;
	uint64_t n;

	return text_get_u64(text.p, text.len, 0, UINT64_MAX, &n, &ignored) == 0 ? n : UINT64_MAX;
}

uint64_t evlog_untrusted_through(const struct evlog *s)
{
	struct buf line = {0};
	uint64_t through;
	struct err e;

	if (read_origin_fact(s, UNTRUSTED, &line, &e) == 0)
		through = parse_sequence(buf_span(&line));
	else
		through = e.code == ENOENT ? 0 : UINT64_MAX;
	buf_done(&line);
	return through;
}

/*
 * Appends a user's name, or the uid for root and unknown users.  On a new host, a user is more
 * likely to have the same name than the same uid.
 */
static void put_user(struct buf *to, uid_t uid)
{
	const struct passwd *user = uid != 0 ? getpwuid(uid) : NULL;

	if (user != NULL)
		buf_add_str(to, user->pw_name);
	else
		buf_printf(to, "%ju", (uintmax_t)uid);
}

int origin_save(const struct evlog *s, int backup, uint64_t last, struct err *e)
{
	const uint64_t untrusted = evlog_untrusted_through(s);
	struct buf text = {0};
	struct writers w;
	struct stat st;
	int done;

	if (evlog_writers(s, &w, e) < 0)
		return -1;
	if (fstat(s->dir, &st) < 0)
		return err_sys(e, "stat '%s'", s->path);
	buf_printf(&text, "last %" PRIu64 "\nuntrusted %" PRIu64 "\nowner ", last,
	           w.scope == WRITERS_US && untrusted < last ? untrusted : last);
	put_user(&text, st.st_uid);
	buf_add_str(&text, "\nsource ");
	evlog_put_source_name(&text, s);
	buf_add_char(&text, '\n');
	done = buf_ok(&text, e);
	if (done == 0)
		done = file_replace(s->io, backup, ORIGIN, text.data, text.len, s->mode, e);
	buf_done(&text);
	return done;
}

/* Returns the value of the first line "KEY VALUE", or an empty span. */
static struct span find_origin_value(const struct buf *text, const char *key)
{
	for (struct span rest = buf_span(text), line; span_next_line(&rest, &line);)
		if (span_take_prefix(&line, key) && span_take_prefix(&line, " "))
			return line;
	return span_str("");
}

/*
 * Returns the last sequence of the backup that another user may have written.  If the `last` in
 * ORIGIN differs from the backup's, the backup was updated without
 * ORIGIN, and no event is trusted.
 */
static uint64_t find_untrusted(const struct origin_restore *r, const struct buf *origin)
{
	const struct span owner = find_origin_value(origin, "owner");
	const uint64_t recorded = parse_sequence(find_origin_value(origin, "untrusted"));
	struct writers w = {.scope = WRITERS_US};
	struct buf us = {0};
	struct stat st;
	bool is_ours;

	if (fstat(r->backup, &st) < 0 ||
	    parse_sequence(find_origin_value(origin, "last")) != r->last)
		return r->last;
	writers_add(&w, &st);
	put_user(&us, geteuid());
	is_ours = span_is(owner, span_str("0")) || (!us.failed && span_is(owner, buf_span(&us)));
	buf_done(&us);
	return is_ours && w.scope == WRITERS_US && recorded < r->last ? recorded : r->last;
}

/*
 * Writes a one-line file into the restored store.  An empty value removes the file, which a killed
 * restore of another backup may have left.
 */
static int write_origin_file(const struct origin_restore *r, const char *name, struct span value,
                             struct err *e)
{
	struct buf line = {0};
	int done;

	if (value.len == 0) {
		if (faccessat(r->store, name, F_OK, 0) == 0 && r->io->unlinkat(r->store, name) < 0)
			return err_sys(e, "remove '%s'", name);
		return 0;
	}
	buf_add(&line, value.p, value.len);
	buf_add_char(&line, '\n');
	done = buf_ok(&line, e);
	if (done == 0)
		done = file_replace(r->io, r->store, name, line.data, line.len, 0644, e);
	buf_done(&line);
	return done;
}

static bool real_basename_equals(const char *path, struct span name)
{
	char *real = realpath(path, NULL);
	const bool has = real != NULL && span_is(span_str(strrchr(real, '/') + 1), name);

	free(real);
	return has;
}

int origin_restore(const struct origin_restore *r, struct err *e)
{
	char number[TEXT_U64_LEN + 1] = "";
	struct buf origin = {0};
	struct span source;
	uint64_t untrusted;
	int done;

	if (untrusted_read(r->backup, ORIGIN, FILE_MAX, &origin, e) < 0 && e->code != ENOENT)
		return -1;
	source = find_origin_value(&origin, "source");
	untrusted = find_untrusted(r, &origin);
	if (untrusted > 0)
		snprintf(number, sizeof(number), "%" PRIu64, untrusted);
	done = write_origin_file(
	    r, SOURCE, real_basename_equals(r->store_path, source) ? span_str("") : source, e);
	if (done == 0)
		done = write_origin_file(r, UNTRUSTED, span_str(number), e);
	buf_done(&origin);
	return done;
}

static bool is_file_or_temp(const char *name, const char *file)
{
	const size_t len = strlen(file);

	return strncmp(name, file, len) == 0 &&
	       (name[len] == '\0' || strncmp(name + len, ".tmp.", 5) == 0);
}

bool origin_is_store_file(const char *name)
{
	return is_file_or_temp(name, SOURCE) || is_file_or_temp(name, UNTRUSTED);
}

#include "check/user_view.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "check/handover.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "vigil.h"

#define USERS     "users"
#define NEW_VIEW  ".new" /* Temporary name of a view while it still belongs to root. */
/* This file holds the sequence number of the last event that all views include. */
#define STAMP     ".written"
#define VIEW_MAX  (64u << 20)
#define RUNS_MAX  200  /* Maximum number of recent runs in one user's view. */
#define SCAN_MAX  5000 /* Maximum number of events that are searched to find a user's runs. */
#define UID_CHARS 12

/* ---- Writing. */

/* A run that cannot be read is simply missing from the view. */
static void put_runs_with_output(struct job_store *s, const struct job_entry *job, struct buf *b)
{
	struct run_record r;
	struct err ignored;

	if (job_store_get_run(s, job, job->last, &r, &ignored) > 0)
		record_line_put(b, LINE_LAST_RUN, &r);
	if (job->failure.count > 0 && job_store_get_last_failure(s, job, &r, &ignored) > 0)
		record_line_put(b, LINE_FAILED_RUN, &r);
}

static int put_recent_runs(struct job_store *s, const char *user, struct buf *b, struct err *e)
{
	struct job_records it = {.store = s, .count_max = SCAN_MAX};
	struct run_record r;
	int found = 0;

	for (int runs = 0; runs < RUNS_MAX && (found = job_records_next(&it, &r, e)) > 0;)
		if (r.kind == RECORD_ENDED && span_is(r.user, span_str(user)) &&
		    !is_adopted_record(s->jobs, &r)) {
			r.output = r.tree = (struct span){0};
			record_line_put(b, LINE_RUN, &r);
			runs++;
		}
	return found < 0 ? -1 : buf_ok(b, e);
}

static int put_user_view(struct job_store *s, uid_t uid, struct buf *b, struct err *e)
{
	const struct span name = user_name_of(uid);
	char user[RECORD_USER_MAX + 1];
	uint64_t len = 0;

	snprintf(user, sizeof(user), "%.*s", (int)name.len, name.p);
	buf_clear(b);
	buf_add(b, &len, sizeof(len));
	jobs_save(s->jobs, user, b);
	if (buf_ok(b, e) < 0)
		return -1;
	len = b->len - sizeof(len);
	memcpy(b->data, &len, sizeof(len));
	for (size_t i = 0; i < jobs_count(s->jobs) && b->len < VIEW_MAX / 2; i++)
		if (strcmp(jobs_at(s->jobs, i)->user, user) == 0)
			put_runs_with_output(s, jobs_at(s->jobs, i), b);
	handover_put_user_jobs(s, uid, b);
	return put_recent_runs(s, user, b, e);
}

/* Does nothing unless `name` is the uid of a user other than root. */
static int write_user_view(struct job_store *s, int users, const char *name, struct buf *b,
                           struct err *e)
{
	struct err ignored;
	uint64_t uid;

	if (text_u64(name, 1, UINT32_MAX, &uid, &ignored) < 0)
		return 0;
	if (put_user_view(s, (uid_t)uid, b, e) < 0 ||
	    file_replace_unsynced(&io_os, users, NEW_VIEW, b->data, b->len, 0600, e) < 0)
		return -1;
	if (fchownat(users, NEW_VIEW, (uid_t)uid, (gid_t)-1, AT_SYMLINK_NOFOLLOW) < 0 ||
	    io_os.renameat(users, NEW_VIEW, users, name) < 0)
		return err_sys(e, "write the view of user %s", name);
	return 0;
}

/* A user who has no jobs needs a new view too, if the existing view may show forgotten jobs. */
static int write_all_user_views(struct job_store *s, int users, struct err *e)
{
	struct buf names = {0}, uids = {0}, b = {0};
	int result;
	uid_t uid;

	for (size_t i = 0; i < jobs_count(s->jobs); i++)
		buf_printf(&names, "%s%c", jobs_at(s->jobs, i)->user, '\0');
	buf_sort_names(&names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (user_id_of(name, &uid))
			buf_printf(&uids, "%u%c", (unsigned)uid, '\0');
	result = buf_ok(&names, e) < 0 ? -1 : file_list(&io_os, users, &uids, e);
	buf_sort_names(&uids);
	for (const char *name = NULL; span_next_name(buf_span(&uids), &name);)
		if (write_user_view(s, users, name, &b, e) < 0)
			result = -1;
	result = result < 0 ? -1 : buf_ok(&uids, e);
	buf_done(&names);
	buf_done(&uids);
	buf_done(&b);
	return result;
}

/* Opens or creates the directory of views, with mode 0755 so that no umask hides them. */
static int open_views_dir(int store, struct err *e)
{
	struct stat st;
	int users;

	if (io_os.mkdirat(store, USERS, 0755) < 0 && errno != EEXIST)
		return err_sys(e, "make the directory '%s'", USERS);
	users = untrusted_open_dir(&io_os, store, USERS, e);
	if (users >= 0 && fstat(users, &st) == 0 && (st.st_mode & 07777) != 0755)
		(void)fchmod(users, 0755);
	return users;
}

int user_views_write(struct job_store *s, struct err *e)
{
	const struct host_entry *host = jobs_host_named(s->jobs, own_host_name());
	/* Views are also renewed without new events, or the checks would seem to have stopped. */
	const uint64_t last[] = {evlog_durable(s->events),
	                         host != NULL ? (uint64_t)(host->time_ns / JOBS_GONE_NS) : 0};
	struct buf stamp = {0};
	struct err why;
	int users = open_views_dir(s->dir, e);
	int result = users < 0 ? -1 : 0;

	if (users >= 0 && (file_read(users, STAMP, sizeof(last), &stamp, &why) < 0 ||
	                   stamp.len != sizeof(last) || memcmp(stamp.data, last, stamp.len) != 0)) {
		result = write_all_user_views(s, users, e);
		if (result == 0)
			result = file_replace_unsynced(&io_os, users, STAMP, last, sizeof(last),
			                               0600, e);
	}
	file_close(&io_os, users);
	buf_done(&stamp);
	return result;
}

void user_view_remove(int store, uid_t uid)
{
	char name[UID_CHARS];
	struct err ignored;
	int users = untrusted_open_dir(&io_os, store, USERS, &ignored);

	snprintf(name, sizeof(name), "%u", (unsigned)uid);
	if (users >= 0)
		(void)io_os.unlinkat(users, name);
	file_close(&io_os, users);
}

/* ---- Reading. */

struct jobs *user_view_read(int store, struct buf *ret_lines)
{
	char name[UID_CHARS];
	struct jobs *jobs = NULL;
	struct err ignored;
	uint64_t len;
	int users = untrusted_open_dir(&io_os, store, USERS, &ignored);

	snprintf(name, sizeof(name), "%u", (unsigned)geteuid());
	if (users >= 0 && untrusted_read(users, name, VIEW_MAX, ret_lines, &ignored) == 0 &&
	    ret_lines->len >= sizeof(len)) {
		memcpy(&len, ret_lines->data, sizeof(len));
		if (len <= ret_lines->len - sizeof(len))
			jobs =
			    jobs_load((struct span){ret_lines->data + sizeof(len), len}, &ignored);
	}
	file_close(&io_os, users);
	if (jobs != NULL)
		buf_consume(ret_lines, sizeof(len) + len);
	else
		buf_clear(ret_lines);
	return jobs;
}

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

struct user_runs {
	const struct jobs *jobs;
	struct buf *b;
	const char *user;
	enum line_tag tag;
	int runs, scanned;
};

static int put_user_run_line(const struct run_record *r, void *arg, struct err *e)
{
	struct user_runs *u = arg;
	struct run_record copy = *r;

	if (++u->scanned > SCAN_MAX || u->runs == RUNS_MAX)
		return 1;
	if (r->kind != RECORD_ENDED || !span_is(r->user, span_str(u->user)) ||
	    is_adopted_record(u->jobs, r) ||
	    (u->tag == LINE_FAILED_RUN && !run_end_is_failure(r->end)))
		return 0;
	u->runs++;
	if (u->tag == LINE_RUN)
		copy.output = copy.tree = (struct span){0};
	record_line_put(u->b, u->tag, &copy);
	return buf_ok(u->b, e) < 0 ? -1 : u->tag == LINE_FAILED_RUN;
}

static int put_user_view(struct job_store *s, uid_t uid, struct buf *b, struct err *e)
{
	const struct span name = user_name_of(uid);
	char user[RECORD_USER_MAX + 1];
	struct user_runs u = {.jobs = s->jobs, .b = b, .user = user};
	struct err ignored;
	uint64_t len = 0;

	snprintf(user, sizeof(user), "%.*s", (int)name.len, name.p);
	buf_clear(b);
	buf_add(b, &len, sizeof(len));
	jobs_save(s->jobs, user, b);
	if (buf_ok(b, e) < 0)
		return -1;
	len = b->len - sizeof(len);
	memcpy(b->data, &len, sizeof(len));
	for (size_t i = 0; i < jobs_count(s->jobs) && b->len < VIEW_MAX / 2; i++) {
		const struct job_entry *job = jobs_at(s->jobs, i);

		if (strcmp(job->user, user) != 0 || job->last[0] == '\0')
			continue;
		u.runs = u.scanned = 0;
		/* Errors are ignored: a run that cannot be read is simply missing from the view. */
		u.tag = LINE_LAST_RUN;
		(void)job_store_visit_run(s, job, job->last, put_user_run_line, &u, &ignored);
		u.tag = LINE_FAILED_RUN;
		if (job->failure.count > 0)
			(void)job_store_each(s, job, JOB_STORE_RUNS, put_user_run_line, &u,
			                     &ignored);
	}
	handover_put_user_jobs(s, uid, b);
	u = (struct user_runs){.jobs = s->jobs, .b = b, .user = user, .tag = LINE_RUN};
	return job_store_each_last(s, put_user_run_line, &u, e) < 0 ? -1 : buf_ok(b, e);
}

static int write_user_view(struct job_store *s, int users, uid_t uid, struct buf *b, struct err *e)
{
	char name[UID_CHARS];

	snprintf(name, sizeof(name), "%u", (unsigned)uid);
	if (put_user_view(s, uid, b, e) < 0 ||
	    file_replace_unsynced(&io_os, users, NEW_VIEW, b->data, b->len, 0600, e) < 0)
		return -1;
	if (fchownat(users, NEW_VIEW, uid, (gid_t)-1, AT_SYMLINK_NOFOLLOW) < 0 ||
	    io_os.renameat(users, NEW_VIEW, users, name) < 0)
		return err_sys(e, "write the view of user %s", name);
	return 0;
}

static void append_if_absent(struct buf *list, const void *item, size_t size)
{
	for (size_t at = 0; at < list->len; at += size)
		if (memcmp(list->data + at, item, size) == 0)
			return;
	buf_add(list, item, size);
}

static bool add_uid_of_view_file(const char *name, void *arg)
{
	struct err ignored;
	uint64_t number;

	if (text_u64(name, 1, UINT32_MAX, &number, &ignored) == 0)
		append_if_absent(arg, &(uid_t){(uid_t)number}, sizeof(uid_t));
	return true;
}

/*
 * Lists the users who need a view: users with jobs, and users whose existing view may still show
 * forgotten jobs.
 */
static int list_users_with_views(const struct jobs *j, int users, struct buf *uids, struct err *e)
{
	struct buf names = {0};
	uid_t uid;

	for (size_t i = 0; i < jobs_count(j); i++) {
		char name[RECORD_USER_MAX + 1] = {0};

		snprintf(name, sizeof(name), "%s", jobs_at(j, i)->user);
		append_if_absent(&names, name, sizeof(name));
	}
	for (size_t at = 0; at < names.len; at += RECORD_USER_MAX + 1)
		if (user_id_of(names.data + at, &uid) && uid != 0)
			append_if_absent(uids, &uid, sizeof(uid));
	uids->failed |= names.failed;
	buf_done(&names);
	return run_dir_each_name(users, add_uid_of_view_file, uids, e) < 0 ? -1 : buf_ok(uids, e);
}

static int write_all_user_views(struct job_store *s, int users, struct err *e)
{
	struct buf uids = {0}, b = {0};
	int result = list_users_with_views(s->jobs, users, &uids, e);
	uid_t uid;

	for (size_t at = 0; at < uids.len; at += sizeof(uid)) {
		memcpy(&uid, uids.data + at, sizeof(uid));
		if (write_user_view(s, users, uid, &b, e) < 0)
			result = -1;
	}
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

int user_view_each(const struct buf *lines, enum line_tag wanted, job_record_fn *fn, void *arg,
                   struct err *e)
{
	struct span rest = buf_span(lines);
	struct run_record r;
	int result = 0;
	char tag;

	while (result == 0 && record_line_next(&rest, &tag, &r))
		if (tag == (char)wanted)
			result = fn(&r, arg, e);
	return result;
}

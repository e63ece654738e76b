#include "check/collect.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/printable.h"
#include "check/handover.h"
#include "check/user_view.h"
#include "host_files.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil.h"

struct done_file {
	uid_t uid;
	bool is_shared; /* True if the file is in c->shared_dir, and not in our own store. */
	char name[RECORD_ID_MAX + 1];
};

/* The run directory that is being read. */
struct dir_reading {
	struct collector *c;
	int dir;
	uid_t uid;
	bool has_store_failed;
};

/*
 * ---- Problems of the host that arise during a collection.
 *
 * Most of these conditions are over after one check.  Their problems are kept open for an hour, so
 * that they reach a server that is briefly down, and so that no user can cause a notification every
 * minute.
 */

#define PROBLEM_LASTS_NS   (3600 * CLOCK_NS_PER_SEC)
#define FILES_PROBLEM      "run files"
#define CLAIM_PROBLEM      "jobs of "
/* Maximum number of problems that name a user.  One further problem stands for all other users. */
#define CLAIM_PROBLEMS_MAX 3

static void add_collector_problem(struct collector *c, const char *name, const char *text)
{
	struct host_problem *problem = &c->problems[c->problem_count];

	for (size_t i = 0; i < c->problem_count; i++)
		if (strcmp(c->problems[i].name, name) == 0)
			return;
	if (c->problem_count == COLLECT_PROBLEMS_MAX)
		return;
	c->problem_count++;
	snprintf(problem->name, sizeof(problem->name), "%s", name);
	snprintf(problem->text, sizeof(problem->text), "%s", text);
	/* A user chooses a file name, and the text may have been truncated inside a character. */
	problem->text[printable_replace(problem->text, strlen(problem->text), '?')] = '\0';
}

void collector_add_systemd_problem(struct collector *c, const struct err *why)
{
	struct host_problem problem;

	snprintf(problem.text, sizeof(problem.text), "cannot follow its timers: %.100s", why->msg);
	add_collector_problem(c, "systemd", problem.text);
}

void collector_count_bad_file(const char *path, const char *why, void *collector)
{
	struct collector *c = collector;

	if (c->bad_file_count++ > 0)
		return;
	snprintf(c->first_problem, sizeof(c->first_problem), "%.54s: %.70s", path, why);
}

void collector_add_claim_problem(struct collector *c, struct span user)
{
	struct host_problem problem;

	if (c->problem_count >= CLAIM_PROBLEMS_MAX)
		user = span_str("more users");
	snprintf(problem.name, sizeof(problem.name), CLAIM_PROBLEM "%.*s", (int)user.len, user.p);
	add_collector_problem(
	    c, problem.name,
	    "the user's own 'vigil check' reports them now, and the server does not see them");
}

static bool is_recent_collector_problem(const struct collector *c,
                                        const struct host_problem *problem)
{
	const int64_t age_ns = c->now_ns - problem->incident.since_ns;

	return problem->incident.resolved_ns == 0 && age_ns < PROBLEM_LASTS_NS &&
	       age_ns > -PROBLEM_LASTS_NS &&
	       (strcmp(problem->name, FILES_PROBLEM) == 0 ||
	        strncmp(problem->name, CLAIM_PROBLEM, sizeof(CLAIM_PROBLEM) - 1) == 0);
}

static void collector_finish_problems(struct collector *c)
{
	const struct host_entry *host = jobs_host_named(c->store->jobs, own_host_name());
	struct host_problem problem;

	if (c->bad_file_count == 1)
		add_collector_problem(c, FILES_PROBLEM, c->first_problem);
	if (c->bad_file_count > 1) {
		snprintf(problem.text, sizeof(problem.text), "%u problems, such as %.98s",
		         (unsigned)c->bad_file_count, c->first_problem);
		add_collector_problem(c, FILES_PROBLEM, problem.text);
	}
	for (uint32_t i = 0; host != NULL && i < host->problem_count; i++)
		if (is_recent_collector_problem(c, &host->problems[i]))
			add_collector_problem(c, host->problems[i].name, host->problems[i].text);
}

/* ---- The collection. */

int collector_commit(struct collector *c, struct err *e)
{
	if (job_store_commit(c->store, c->now_ns, e) == 0)
		return 0;
	if (!file_is_full(e) || c->needs_space)
		return -1;
	c->full = *e;
	return 0;
}

int collector_add_record(struct collector *c, struct run_record r, struct err *e)
{
	if (job_store_add(c->store, &r, e) < 0 && e->code != EINVAL)
		return -1;
	return job_store_batch_is_full(c->store) ? collector_commit(c, e) : 0;
}

static void count_bad_run_entry(struct collector *c, uid_t uid, const char *name, const char *why)
{
	char path[NAME_MAX + 32];

	snprintf(path, sizeof(path), RUN_DIR "/%ju/%s", (uintmax_t)uid, name);
	collector_count_bad_file(path, why, c);
}

/* ---- Runs. */

/*
 * Removes the files of the committed runs.  A file that cannot be removed does no harm: the next
 * check reads it again, and the store recognizes its id.
 */
static void remove_done_files(struct collector *c)
{
	const struct done_file *files = (const void *)c->done.data;
	uid_t uid = (uid_t)-1;
	struct err why;
	int dir = -1;

	for (size_t i = 0; i < c->done.len / sizeof(*files); i++) {
		const struct done_file file = files[i];
		int from;

		if (!file.is_shared && file.uid != uid) {
			file_close(&io_os, dir);
			uid = file.uid;
			dir = run_dir_open_user(c->store->dir, uid, &why);
		}
		from = file.is_shared ? c->shared_dir : dir;
		if (from >= 0 && run_dir_remove_entry(from, file.name, &why) < 0)
			count_bad_run_entry(c, file.uid, file.name, why.msg);
	}
	file_close(&io_os, dir);
}

static int commit_runs(struct collector *c, struct err *e)
{
	if (collector_commit(c, e) < 0)
		return -1;
	if (c->full.code == 0)
		remove_done_files(c);
	buf_clear(&c->done);
	c->has_new_schedule = false;
	return 0;
}

static bool is_run_file_name(const char *name)
{
	return strlen(name) == ID_UUID_LEN && strspn(name, "0123456789abcdef-") == ID_UUID_LEN &&
	       name[strlen("01234567-0123-")] == '7';
}

/*
 * Returns true if an invalid file may belong to another program, so that it should be moved aside
 * and not deleted.  A store can be any directory, in which runs/0 may already exist.  In root's
 * shared store, all directories were made for runs, and files are deleted so that users cannot fill
 * the disk.
 */
static bool may_be_other_data(const struct dir_reading *d, const char *name)
{
	struct stat st;

	return d->dir != d->c->shared_dir && !host_store_is_shared(d->c->store->dir, ".") &&
	       strncmp(name, CLAIM_FILE, strlen(CLAIM_FILE)) != 0 &&
	       fstatat(d->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
	       st.st_size > 0 && !is_run_file_name(name);
}

static void discard_bad_run_file(int dir, const char *name, const struct err *why, void *arg)
{
	const struct dir_reading *d = arg;
	struct err result;

	if (may_be_other_data(d, name)) {
		if (run_dir_set_aside(dir, name, &result) == 0)
			err_set(&result, why->code, "moved aside (invalid run file): %s", why->msg);
	} else if (run_dir_remove_entry(dir, name, &result) == 0) {
		if (why->code == ENODATA)
			return;
		err_set(&result, why->code, "removed (invalid run file): %s", why->msg);
	}
	count_bad_run_entry(d->c, d->uid, name, result.msg);
}

/* A run without EVERY gets its schedule from the table, which must therefore be up to date. */
static int complete_run_from_table(struct collector *c, struct run_record *r, struct err *e)
{
	if (r->every.len > 0) {
		const struct job_entry *job = jobs_find(c->store->jobs, r->host, r->user, r->job);

		c->has_new_schedule |= job == NULL || !span_is(r->every, span_str(job->every)) ||
		                       r->grace_ns != job->grace_ns;
	} else if (c->has_new_schedule && commit_runs(c, e) < 0) {
		return -1;
	}
	c->has_new_schedule |= r->kind == RECORD_FORGET;
	c->has_forgotten |= r->kind == RECORD_FORGET;
	jobs_complete_run(c->store->jobs, r, schedule_zone, c->now_ns);
	/* On a full disk, a run is in the table before it is stored. */
	r->is_superseded = r->is_superseded && job_store_has_applied(c->store, r, e) == 0;
	return 0;
}

int collector_add_run(struct collector *c, struct run_record *r, struct err *e)
{
	if (r->job.len == 0 && r->user.len > 0)
		return err_set(e, EINVAL, "only root and the owner of the store may mute the host");
	cron_add_line_to_run(c, r);
	if (complete_run_from_table(c, r, e) < 0)
		return -1;
	cron_add_schedule_to_run(c, r);
	return job_store_add(c->store, r, e);
}

static int add_run_to_store(struct dir_reading *d, const struct run_found *found, struct err *e)
{
	struct collector *c = d->c;
	struct done_file file = {.uid = found->uid, .is_shared = d->dir == c->shared_dir};
	struct run_record r;

	complete_run_record(&r, found, c->now_ns);
	if (collector_add_run(c, &r, e) < 0) {
		if (e->code != EINVAL)
			return -1;
		discard_bad_run_file(d->dir, found->name, e, d);
		return 0;
	}
	snprintf(file.name, sizeof(file.name), "%s", found->name);
	if (r.kind != RECORD_BEGAN)
		buf_add(&c->done, &file, sizeof(file));
	return job_store_batch_is_full(c->store) ? commit_runs(c, e) : buf_ok(&c->done, e);
}

static int on_run_file_found(const struct run_found *found, void *arg, struct err *e)
{
	struct dir_reading *d = arg;

	d->has_store_failed = add_run_to_store(d, found, e) < 0;
	return d->has_store_failed ? -1 : 0;
}

static int collect_run_dir(int dir, uid_t uid, void *arg, struct err *e)
{
	struct dir_reading d = {.c = arg, .dir = dir, .uid = uid};
	const struct run_visitor visitor = {
	    .found = on_run_file_found, .bad = discard_bad_run_file, .arg = &d};
	const int is_claimed = uid == geteuid() ? 0 : own_check_honor_claim(d.c, dir, uid, e);

	if (is_claimed < 0)
		return -1;
	if (is_claimed > 0) {
		buf_add(&d.c->claimers, &uid, sizeof(uid));
		return buf_ok(&d.c->claimers, e);
	}
	if (run_files_visit_dir(dir, uid, &visitor, e) == 0)
		return 0;
	if (d.has_store_failed || uid == geteuid())
		return -1;
	count_bad_run_entry(d.c, uid, "", e->msg);
	return 0;
}

/* ---- Runs whose files have disappeared */

static bool has_user_claimed_jobs(const struct collector *c, uid_t uid)
{
	for (size_t at = 0; at < c->claimers.len; at += sizeof(uid))
		if (memcmp(c->claimers.data + at, &uid, sizeof(uid)) == 0)
			return true;
	return false;
}

static bool is_entry_missing(int dir, const char *name)
{
	struct stat st;

	return fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT;
}

static bool is_run_missing_for_user(const struct collector *c, uid_t uid, const char *id)
{
	struct err why;
	int dir = run_dir_open_user(c->store->dir, uid, &why);
	bool is_gone = dir >= 0 ? is_entry_missing(dir, id) : why.code == ENOENT;

	file_close(&io_os, dir);
	return is_gone;
}

/*
 * Only the directory of the job's own user is searched, because any other user could create a file
 * with the same name.
 */
bool collector_run_file_is_missing(const struct collector *c, const struct job_entry *job,
                                   const char *id)
{
	struct stat store;
	struct err why;
	uid_t uid;

	if (record_check_name("run", span_str(id), RECORD_ID_MAX, &why) < 0 ||
	    !user_id_of(job->user, &uid) || has_user_claimed_jobs(c, uid) ||
	    (c->shared_dir >= 0 && !is_entry_missing(c->shared_dir, id)) ||
	    !is_run_missing_for_user(c, uid, id))
		return false;
	/* Root writes its runs to the directory of the store's owner, so look there too. */
	return uid != 0 ||
	       (fstat(c->store->dir, &store) == 0 && is_run_missing_for_user(c, store.st_uid, id));
}

int collector_add_lost_run(struct collector *c, const struct job_entry *job,
                           const struct job_run *run, struct err *e)
{
	struct run_record lost = job_make_schedule_record(job, run->begin_ns);

	lost.id = span_str(run->id);
	lost.kind = RECORD_ENDED;
	lost.due_ns = run->due_ns;
	lost.end = RUN_LOST;
	lost.end_ns = c->now_ns;
	cron_add_schedule_to_run(c, &lost);
	return job_store_add(c->store, &lost, e);
}

/*
 * Ends the running runs whose files have disappeared as lost.  A power failure can destroy the file
 * of a run whose begin was already collected.  Its end would never be recorded, and the job would
 * seem to hang forever.
 */
static int end_runs_without_files(struct collector *c, struct err *e)
{
	const struct jobs *j = c->store->jobs;
	bool any = false;

	for (size_t i = 0; i < jobs_count(j) && !job_store_batch_is_full(c->store); i++) {
		const struct job_entry *job = jobs_at(j, i);

		if (strcmp(job->host->name, own_host_name()) != 0)
			continue;
		for (uint32_t k = 0; k < job->running_count; k++) {
			const struct job_run *run = &job->running[k];

			/* A run with `rid` comes from the journal, and never had a file. */
			if (*run->rid != '\0' || !collector_run_file_is_missing(c, job, run->id))
				continue;
			if (collector_add_lost_run(c, job, run, e) < 0)
				return -1;
			any = true;
		}
	}
	return any ? collector_commit(c, e) : 0;
}

/* ---- Collecting all runs */

static bool collects_for_all_users(const struct collector *c)
{
	return geteuid() == 0 && host_store_is_shared(c->store->dir, ".");
}

static int collect_store(struct collector *c, struct err *e)
{
	struct err why;

	if (collects_for_all_users(c)) {
		c->busy_lock = own_checks_hold_off(c->store->dir);
		/*
		 * This call writes the views only if the previous check failed to.  Its purpose is
		 * to find the error, so that it can be reported.
		 */
		if (user_views_write(c->store, &why) < 0 && !file_is_full(&why))
			collector_count_bad_file("users", why.msg, c);
	}
	run_dirs_repair(c->store->dir, collector_count_bad_file, c);
	return run_dirs_each(c->store->dir, collect_run_dir, c, e) < 0 ? -1 : commit_runs(c, e);
}

/*
 * Collects from our own store first and from our directory in root's store last, because the latter
 * has the newer runs.
 */
static int collect_all_sources(struct collector *c, struct err *e)
{
	if (collect_store(c, e) < 0)
		return -1;
	if (c->shared_dir >= 0) {
		int has_jobs = own_check_begin(c, e);

		c->is_left_to_root = has_jobs == 0;
		if (has_jobs <= 0)
			return has_jobs;
		if (collect_run_dir(c->shared_dir, geteuid(), c, e) < 0 || commit_runs(c, e) < 0)
			return -1;
	}
	return collect_service_runs(c, e) < 0 ? -1 : end_runs_without_files(c, e);
}

int collect_runs(struct collector *c, struct err *e)
{
	const struct host_entry *host = jobs_host_named(c->store->jobs, own_host_name());
	int result;

	c->busy_lock = -1;
	c->previous_ns = host != NULL ? host->time_ns : 0;
	job_lines_read(&c->lines, c->store, c->path);
	if (c->lines.systemd_error.code != 0)
		collector_add_systemd_problem(c, &c->lines.systemd_error);
	result = collect_all_sources(c, e);
	collector_finish_problems(c);
	buf_done(&c->done);
	buf_done(&c->claimers);
	return result;
}

void collect_finish(struct collector *c)
{
	struct err ignored;

	if (collects_for_all_users(c))
		(void)user_views_write(c->store, &ignored);
	if (c->shared_dir >= 0)
		own_check_renew(c);
	file_close(&io_os, c->busy_lock);
	file_close(&io_os, c->shared_dir);
}

/*
 * adopt: moves the jobs of an earlier host name to this host, for example after a restore.
 *
 * The records of each job are copied to its new stream with their original ids.  Repeating the
 * command therefore adds no duplicates.  The old name is forgotten last, so the command can be run
 * again after a kill.  Run files in runs/ do not name a host, so the next check collects them for
 * this host.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "check/handover.h"
#include "check/user_view.h"
#include "host_files.h"
#include "os/file.h"
#include "vigil.h"

struct adoption {
	struct collector c;
	const char *old_host;
};

static bool is_job_of_old_host(const struct adoption *a, const struct job_entry *job)
{
	return strcmp(job->host->name, a->old_host) == 0;
}

/*
 * Adds a mute or forget record for the old host that still waits in runs/.  Otherwise a later check
 * would apply it and bring the old name back.
 */
static int add_old_control_record(const struct run_found *found, void *arg, struct err *e)
{
	struct adoption *a = arg;
	struct run_record r;

	complete_run_record(&r, found, a->c.now_ns);
	if (strcmp(a->old_host, own_host_name()) == 0 || !span_is(r.host, span_str(a->old_host)))
		return 0;
	return collector_add_record(&a->c, r, e);
}

/*
 * Adds and commits the job states and notification records in `lines`, as records of `host`.  Frees
 * `lines`.
 */
static int add_state_lines(struct adoption *a, struct buf *lines, const char *host, struct err *e)
{
	struct span rest = buf_span(lines);
	struct run_record r;
	int result = buf_ok(lines, e);
	char tag;

	while (result == 0 && record_line_next(&rest, &tag, &r)) {
		r.host = span_str(host);
		r.id = (struct span){0};
		if (tag == LINE_STATE)
			result = collector_add_record(&a->c, r, e);
	}
	buf_done(lines);
	return result < 0 ? -1 : collector_commit(&a->c, e);
}

/*
 * Drops the old host's running runs that have no run file, without counting them as failures.  A
 * backup has no file for a run that was in progress, such as the run of the backup itself.
 */
static int drop_runs_without_files(struct adoption *a, struct err *e)
{
	const struct jobs *j = a->c.store->jobs;
	struct buf lines = {0};

	for (size_t i = 0; i < jobs_count(j); i++) {
		const struct job_entry *job = jobs_at(j, i);
		struct job_entry copy = *job;

		if (!is_job_of_old_host(a, job))
			continue;
		copy.running_count = 0;
		for (uint32_t k = 0; k < job->running_count; k++)
			if (!collector_run_file_is_missing(&a->c, job, job->running[k].id))
				copy.running[copy.running_count++] = job->running[k];
		if (copy.running_count < job->running_count)
			handover_put_job(a->c.store, &copy, &lines);
	}
	return add_state_lines(a, &lines, a->old_host, e);
}

static int copy_record_to_new_host(const struct run_record *r, void *arg, struct err *e)
{
	struct adoption *a = arg;
	const struct jobs *j = a->c.store->jobs;
	struct run_record copy = *r;
	const struct job_entry *job;

	if (r->job.len == 0 || !span_is(r->host, span_str(a->old_host)) ||
	    (job = jobs_find(j, r->host, r->user, r->job)) == NULL)
		return 0;
	if (job_has_successor(j, job, own_host_name())) {
		if (r->kind != RECORD_ENDED && r->kind != RECORD_MUTE)
			return 0;
		copy.is_superseded = true;
	}
	copy.host = span_str(own_host_name());
	return collector_add_record(&a->c, copy, e);
}

/* Gives the old schedule to a successor that has only been run without EVERY. */
static void put_missing_schedule(const struct adoption *a, const struct job_entry *job,
                                 struct buf *lines)
{
	struct run_record r = job_make_record(job, RECORD_BEGAN, 0);
	const struct job_entry *successor =
	    jobs_find(a->c.store->jobs, span_str(own_host_name()), r.user, r.job);

	if (successor->every[0] != '\0' || job->due_ns == 0)
		return;
	r.at_ns = successor->begin_ns;
	jobs_complete_run(a->c.store->jobs, &r, schedule_zone, a->c.now_ns);
	r.kind = RECORD_SCHEDULED;
	record_line_put(lines, LINE_STATE, &r);
}

/*
 * Stores the state of each adopted job as a record.  Retention may have removed the job's other
 * records, and the table may be lost later.
 */
static int copy_states_to_new_host(struct adoption *a, struct err *e)
{
	const struct jobs *j = a->c.store->jobs;
	struct buf lines = {0};

	for (size_t i = 0; i < jobs_count(j); i++) {
		const struct job_entry *job = jobs_at(j, i);

		if (!is_job_of_old_host(a, job))
			continue;
		if (job_has_successor(j, job, own_host_name()))
			put_missing_schedule(a, job, &lines);
		else
			handover_put_job(a->c.store, job, &lines);
	}
	return add_state_lines(a, &lines, own_host_name(), e);
}

/*
 * The table is saved before the old name is forgotten.  The next check then applies that record
 * again, and resolves the incidents that receivers have opened under the old name.
 */
static int move_jobs_to_new_host(struct adoption *a, struct err *e)
{
	struct job_store *s = a->c.store;
	const struct run_record forget = {
	    .kind = RECORD_FORGET, .host = span_str(a->old_host), .at_ns = a->c.now_ns};

	if (job_store_each_after(s, 0, copy_record_to_new_host, a, e) < 0 ||
	    collector_commit(&a->c, e) < 0 || copy_states_to_new_host(a, e) < 0 ||
	    jobs_adopt(s->jobs, a->old_host, own_host_name(), e) < 0 || job_store_save(s, e) < 0 ||
	    collector_add_record(&a->c, forget, e) < 0)
		return -1;
	return collector_commit(&a->c, e);
}

static int adopt_jobs_of_old_host(struct adoption *a, struct err *e)
{
	struct job_store *s = a->c.store;

	if (jobs_host_named(s->jobs, a->old_host) == NULL)
		return 0;
	if (run_files_visit_all(s->dir, add_old_control_record, NULL, a, e) < 0 ||
	    collector_commit(&a->c, e) < 0 || drop_runs_without_files(a, e) < 0 ||
	    (strcmp(a->old_host, own_host_name()) != 0 ? move_jobs_to_new_host(a, e)
	                                               : job_store_save(s, e)) < 0)
		return -1;
	return geteuid() == 0 && host_store_is_shared(s->dir, ".") ? user_views_write(s, e) : 0;
}

/*
 * Returns true if a check has already written events to the store.  Exits if the store belongs to
 * root or to a server.
 */
static bool has_own_events(const char *path, const char *old_host)
{
	struct err e;
	int dir = file_open(&io_os, AT_FDCWD, path, O_PATH | O_DIRECTORY, 0, &e);
	bool found =
	    dir >= 0 && (faccessat(dir, JOB_STORE_EVENTS, F_OK, 0) == 0 || errno != ENOENT);

	if (dir < 0 && e.code != ENOENT)
		tool_fail(&e);
	if (is_shared_by_root(dir))
		tool_dief(TOOL_NOPERM, "'%s' is root's store: run 'vigil adopt %s' as root", path,
		          old_host);
	if (found && is_store_of_server(dir))
		tool_dief(TOOL_CONFIG,
		          "'%s' is the store of a server: run this on the host that replaces %s",
		          path, old_host);
	file_close(&io_os, dir);
	return found;
}

int run_verb_adopt(struct opts *o)
{
	struct job_store store;
	struct adoption a = {.c = {.store = &store, .needs_space = true}};
	const char *given = read_store_argument(o);
	struct err e;
	char *path;

	opts_need(o, 1, 1, "OLDHOST");
	a.old_host = o->operands[0];
	if (record_check_name("host", span_str(a.old_host), RECORD_HOST_MAX, &e) < 0)
		tool_usage("%s", e.msg);
	a.c.path = path = store_path_for_reading(given, &a.c.shared_dir);
	if (has_own_events(path, a.old_host)) {
		if (open_store_to_write(&store, path, &a.c.now_ns, &e) < 0 ||
		    adopt_jobs_of_old_host(&a, &e) < 0)
			tool_fail(&e);
		job_store_close(&store);
	}
	file_close(&io_os, a.c.shared_dir);
	free(path);
	return TOOL_OK;
}

/*
 * view: the job table for verbs that only read, including the runs that no check has collected yet.
 */
#include <errno.h>
#include <stdlib.h>

#include "check/user_view.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigil.h"

/*
 * A server saves its table only every few minutes, and decides itself when a host is gone.  A view
 * of its directory does so only if the server has evidently stopped.
 */
#define SERVER_TABLE_AGE_MAX_NS (25 * (3600 * CLOCK_NS_PER_SEC))

static int apply_run_file_to_view(const struct run_found *found, void *arg, struct err *e)
{
	struct job_view *v = arg;
	struct run_record r;
	struct err ignored;
	int known;

	complete_run_record(&r, found, clock_wall_ns());
	jobs_complete_run(v->store.jobs, &r, schedule_zone, clock_wall_ns());
	/* The collector rejects a record about the host from an ordinary user. */
	if (r.job.len == 0 && r.user.len > 0)
		return 0;
	known = job_store_has_applied(&v->store, &r, e);
	if (known == 0)
		/* Ignore errors, such as a full table. */
		(void)jobs_apply_record(v->store.jobs, &r, &ignored);
	return known < 0 ? -1 : 0;
}

int view_visit_run_files(const struct job_view *v, run_found_fn *fn, void *arg, struct err *e)
{
	if (run_files_visit_all(v->store.dir, fn, NULL, arg, e) < 0)
		return -1;
	return v->shared_dir >= 0 ? run_files_visit_own(v->shared_dir, fn, arg, e) : 0;
}

void view_open(struct job_view *v, const char *given)
{
	struct err e;

	v->own = (struct buf){0};
	v->path = store_path_for_reading(given, &v->shared_dir);
	if (job_store_open(&v->store, v->path, false, clock_wall_ns(), &e) < 0) {
		if (v->store.dir >= 0)
			v->store.jobs = user_view_read(v->store.dir, &v->own);
		if (v->store.dir < 0 && e.code == ENOENT)
			tool_dief(TOOL_NOINPUT,
			          "no runs are recorded in '%s': put 'vigil run NAME EVERY --' in "
			          "front of a command",
			          v->path);
		if (v->store.jobs == NULL && e.code != EVLOG_NO_STORE &&
		    !is_shared_by_root(v->store.dir))
			tool_fail(&e);
		if (v->store.jobs == NULL)
			v->store.jobs = jobs_new();
		if (v->store.jobs == NULL)
			tool_dief(TOOL_OSERR, "out of memory");
	}
	if (is_store_of_server(v->store.dir))
		v->store.jobs->silence_ns = SERVER_TABLE_AGE_MAX_NS;
	if (v->store.dir >= 0 && (view_visit_run_files(v, apply_run_file_to_view, v, &e) < 0 ||
	                          (jobs_count(v->store.jobs) > 0 &&
	                           apply_own_heartbeat(v->store.jobs, v->path, NULL, &e) < 0)))
		tool_fail(&e);
}

void view_close(struct job_view *v)
{
	job_store_close(&v->store);
	file_close(&io_os, v->shared_dir);
	buf_done(&v->own);
	free(v->path);
}

static bool job_matches_operand(const struct job_entry *job, const char *operand)
{
	struct run_record names = job_make_record(job, RECORD_MUTE, 0);
	const struct host_entry *host;

	for (size_t i = 0; (host = job_host_at(job, i)) != NULL; i++) {
		names.host = span_str(host->name);
		if (job_names_match(&names, operand))
			return true;
	}
	return false;
}

const struct job_entry *view_find_job(const struct job_view *v, const char *operand)
{
	const struct job_entry *found = NULL;

	for (size_t i = 0; i < jobs_count(v->store.jobs); i++) {
		const struct job_entry *job = jobs_at(v->store.jobs, i);

		if (!job_matches_operand(job, operand))
			continue;
		if (found != NULL)
			tool_usage("several jobs are named '%s': specify one, such as %s:%s:%s",
			           operand, job->host->name, job->user, job->name);
		found = job;
	}
	if (found == NULL)
		tool_dief(TOOL_NO, "there is no job '%s'", operand);
	return found;
}

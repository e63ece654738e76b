/* left: decides which jobs a worker has to leave in the queue, and the exit status of --drain. */
#include <string.h>

#include "evlog/admin/origin.h"
#include "saga/environment.h"
#include "worker/worker.h"

#define MISSING_KEYS_BYTES 200u

static const struct left_reason {
	int status;
	const char *message;
} left_reasons[JOB_FIT_COUNT] = {
    [JOB_LEFT_FROM_BACKUP] = {TOOL_NOPERM,
                              "commands from a backup that other users may have written are not "
                              "run; review 'sagarun list', then pass --trust-store"},
    [JOB_LEFT_WITH_ENV] = {TOOL_NOPERM, "jobs with --env are left to a worker with --trust-store, "
                                        "because other users can write to the store"},
    [JOB_LEFT_WITHOUT_KEY] = {TOOL_CONFIG,
                              "some commands stay in the queue, because their variables are "
                              "encrypted with another key; give the worker the " SECRET_VARIABLE
                              " of their submitter"},
};

static bool is_job_for_worker(const struct worker *w, const struct job_request *r)
{
	if (!job_tags_are_met(r->tags, buf_span(&w->tags)) ||
	    (r->command.len > 0) != (w->kind == WORKER_OF_STORE))
		return false;
	if (w->kind == WORKER_OF_FILES)
		return worker_find_file(w, r->name) != NULL;
	return w->kind == WORKER_OF_STORE || strcmp(r->name, w->job_name) == 0;
}

/* The description of a lock is limited, so the array has only the first keys. */
static void note_missing_key(struct worker *w)
{
	char id[CIPHER_KEY_ID_LEN + 1] = "";

	memcpy(id, w->checked_key, CIPHER_KEY_ID_LEN);
	if (w->missing_keys.len > MISSING_KEYS_BYTES ||
	    span_contains(buf_span(&w->missing_keys), id))
		return;
	add_to_string_array(&w->missing_keys, id);
	w->is_offer_stale = true;
}

/* Most jobs have the key of the job before them, so the key file is not read for each. */
static bool has_key_for(struct worker *w, struct span environment_id)
{
	if (memcmp(w->checked_key, environment_id.p, sizeof(w->checked_key)) != 0) {
		memcpy(w->checked_key, environment_id.p, sizeof(w->checked_key));
		w->has_checked_key = environment_can_open(&w->store, environment_id);
		if (!w->has_checked_key)
			note_missing_key(w);
	}
	return w->has_checked_key;
}

enum job_fit worker_find_job_fit(struct worker *w, const struct job_request *r, uint64_t seq)
{
	if (!is_job_for_worker(w, r))
		return JOB_IS_FOREIGN;
	if (r->command.len > 0 && !w->trusts && seq <= evlog_untrusted_through(w->store.log))
		return JOB_LEFT_FROM_BACKUP;
	/* A variable such as BASH_ENV or LD_PRELOAD can run any command. */
	if (r->env.len > 0 && !w->trusts && seq <= w->private_after_seq)
		return JOB_LEFT_WITH_ENV;
	if (r->environment.len > 0 && !has_key_for(w, r->environment))
		return JOB_LEFT_WITHOUT_KEY;
	return JOB_FITS;
}

static void report_left_reason(struct worker *w, enum job_fit fit)
{
	if (!w->has_reported[fit])
		tool_warn("%s", left_reasons[fit].message);
	w->has_reported[fit] = true;
}

/* The table is searched, because the events that were just applied may also have ended the job. */
void worker_report_left_jobs(struct worker *w)
{
	for (enum job_fit fit = JOB_LEFT_FIRST; fit < JOB_FIT_COUNT; fit++) {
		const struct queue_job *job = NULL;

		while (w->has_left[fit] && !w->has_reported[fit] &&
		       (job = queue_next_job(&w->queue, job)) != NULL)
			if (job->fit == fit)
				report_left_reason(w, fit);
		w->has_left[fit] = false;
	}
}

/* ---- The exit status of --drain. */

/* Returns true if the worker would have run the job, or waited for it, had it not been stopped. */
static bool is_job_pending(const struct worker *w, const struct queue_job *job,
                           const struct saga_journal *j)
{
	const int64_t now_ns = evlog_clock_ns(j->store);
	struct saga_todo todo;

	saga_next(j->saga, now_ns, &todo);
	if (job->place == QUEUE_PARKED || todo.active > 0)
		return false;
	return find_due_time(j) <= now_ns + (job->reason == QUEUE_DELAYED ? 0 : w->drain_wait_ns);
}

/* The table only guesses the state of a job, so the journal decides. */
static int find_job_status(struct worker *w, const struct queue_job *job,
                           const struct saga_journal *j, bool was_signalled)
{
	const enum job_fit fit = worker_find_job_fit(w, &j->job.request, j->job.seq);

	if (j->last_seq > w->start_seq && strcmp(j->job.worker, w->name) == 0 &&
	    saga_status_now(j->saga) == SAGA_STATUS_STUCK)
		return STATUS_STUCK;
	if (fit == JOB_IS_FOREIGN || w->groups[job->group].is_paused || !is_job_pending(w, job, j))
		return TOOL_OK;
	if (fit == JOB_FITS)
		return was_signalled ? STATUS_SUSPENDED : TOOL_OK;
	report_left_reason(w, fit);
	return left_reasons[fit].status;
}

/* A long backlog must not cost a query for each job. */
static bool may_job_raise_status(const struct worker *w, const struct queue_job *job, int status)
{
	if (job->fit == JOB_IS_FOREIGN)
		return false;
	if (job->fit != JOB_FITS)
		return status < left_reasons[job->fit].status && !w->groups[job->group].is_paused;
	return status < STATUS_SUSPENDED && (job->may_have_begun || job->place == QUEUE_READY);
}

int worker_find_drain_status(struct worker *w, bool was_signalled)
{
	int64_t now_ns;
	int status;

	worker_update_queue(w, -1);
	now_ns = evlog_clock_ns(w->store.log);
	status = w->has_failed_job ? TOOL_NO : TOOL_OK;
	if (w->is_incomplete || w->feed.has_damage)
		status = was_signalled ? STATUS_SUSPENDED : TOOL_IOERR;
	else if (was_signalled && queue_expects_open_gate(&w->queue, now_ns, w->drain_wait_ns))
		status = STATUS_SUSPENDED;
	queue_advance(&w->queue, now_ns);
	for (struct queue_job *job = NULL; (job = queue_next_job(&w->queue, job)) != NULL;) {
		struct saga_journal j;
		int own = TOOL_OK;

		if (!may_job_raise_status(w, job, status))
			continue;
		if (list_read_saga(&j, w->store.log, job->id, &own)) {
			own = journal_is_job(&j) ? find_job_status(w, job, &j, was_signalled)
			                         : TOOL_OK;
			journal_done(&j);
		}
		status = own > status ? own : status;
	}
	if (status == STATUS_SUSPENDED)
		tool_warn(
		    "a signal has stopped the worker before it had run all jobs; start it again");
	return status;
}

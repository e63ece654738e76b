/*
 * jobs_skip: decides whether skipped runs make a job late.
 *
 * A run counts as on time if it was skipped because another host holds the lock or has succeeded in
 * the time slot.  Every other skip is a refusal, and a job whose runs are all refused becomes late.
 * A server also sees the other hosts.  As long as a lock is the reason for the skip, it treats
 * their jobs with the same name as one shared job.
 */
#include <signal.h>
#include <string.h>
#include <sys/param.h>

#include "vigil/table/jobs_impl.h"

/* Each host reports once a minute, so another host's run may become known this much later. */
#define REPORT_DELAY_NS (2 * JOBS_MINUTE)
/* A day, less an hour so that two nightly runs are enough. */
#define TEMPFAIL_MAX_NS (23 * JOBS_HOUR)

bool job_is_refused(const struct job_entry *job)
{
	/*
	 * In the records of 0.1.0, status 75 has no reason (SKIP_NONE), and means that another host
	 * does the work.
	 */
	return job->end == RUN_SKIPPED && job->skip != SKIP_NONE &&
	       !skip_is_done_elsewhere(job->skip);
}

static bool is_same_job_elsewhere(const struct job_entry *job, const struct job_entry *other)
{
	return !job->host->table->is_local && other->host != job->host &&
	       strcmp(other->name, job->name) == 0;
}

enum other_hosts {
	OTHERS_UNKNOWN,  /* No other host in the table has this job. */
	OTHERS_COVER_IT, /* Another host has run the job in time, or has an incident for it. */
	OTHERS_SKIP_IT,
};

static enum other_hosts check_other_hosts(const struct jobs *j, const struct job_entry *job)
{
	enum other_hosts result = OTHERS_UNKNOWN;

	for (size_t i = 0; i < j->count; i++) {
		const struct job_entry *other = j->jobs[i];

		if (!is_same_job_elsewhere(job, other))
			continue;
		if (other->running_count > 0 || incident_is_open(&other->incident) ||
		    other->ran_due_ns + job->grace_ns + REPORT_DELAY_NS > job->host->time_ns)
			return OTHERS_COVER_IT;
		result = OTHERS_SKIP_IT;
	}
	return result;
}

/*
 * Returns true if a run that began by the deadline is still running, and so may still do the work.
 * A run that began later must not hold back the alert.
 */
static bool has_run_begun_by(const struct job_entry *job, int64_t deadline_ns)
{
	for (uint32_t i = 0; i < job->running_count; i++)
		if (job->running[i].begin_ns <= deadline_ns)
			return true;
	return false;
}

int64_t job_late_by_skips_since(const struct jobs *j, const struct job_entry *job)
{
	const bool is_refused = job_is_refused(job);
	const int64_t due_ns = is_refused ? job->work_due_ns : job->ran_due_ns;
	int64_t deadline_ns;
	bool missed;

	if (job->due_ns == 0 && job->tempfail_since_ns != 0)
		return job->end_ns - job->tempfail_since_ns >= TEMPFAIL_MAX_NS ? job->end_ns : 0;
	if (job->end != RUN_SKIPPED || job->skip == SKIP_SLOT_DONE || due_ns == 0)
		return 0;
	deadline_ns = job_deadline(job, due_ns, &missed);
	if (job->host->time_ns <= deadline_ns || has_run_begun_by(job, deadline_ns))
		return 0;
	if (!is_refused)
		return job->running_count == 0 && check_other_hosts(j, job) == OTHERS_SKIP_IT
		           ? deadline_ns
		           : 0;
	if (job->skip == SKIP_SLOT_FAILED && check_other_hosts(j, job) == OTHERS_COVER_IT)
		return 0;
	return deadline_ns;
}

static bool has_skipped_for_other_host(const struct job_entry *job)
{
	return job->other_done_ns != 0 || job->other_holds_ns != 0;
}

bool job_ran_elsewhere(const struct jobs *j, const struct job_entry *job)
{
	/* A host that has returned is excused only until its next scheduled start. */
	if (!has_skipped_for_other_host(job) ||
	    job->host->time_ns > job->host->downtime_end_ns + job->period_ns + job->grace_ns)
		return false;
	for (size_t i = 0; i < j->count; i++)
		if (j->jobs[i]->ok_ns > job->due_ns - JOBS_JUMP_NS &&
		    is_same_job_elsewhere(job, j->jobs[i]))
			return true;
	return false;
}

int64_t job_last_problem_ns(const struct job_entry *job)
{
	return job->failure.end_ns > job->incident.since_ns ? job->failure.end_ns
	                                                    : job->incident.since_ns;
}

/*
 * Resolves the incident of `job` if the same job on another host, `other`, has succeeded since.
 * Returns true if it did so.
 */
static bool resolve_if_other_succeeded(struct job_entry *job, const struct job_entry *other)
{
	if (!incident_is_open(&job->incident) || other->ok_ns <= job_last_problem_ns(job) ||
	    !is_same_job_elsewhere(job, other))
		return false;
	incident_resolve(&job->incident, other->ok_ns, other->ok_ns < job_muted_until(job));
	job->failed = job->other_failed = 0;
	return true;
}

void job_resolve_shared(const struct jobs *j, struct job_entry *job)
{
	if (!incident_is_open(&job->incident) || job->end != RUN_SKIPPED || job_is_refused(job) ||
	    job->end_ns < job_last_problem_ns(job))
		return;
	for (size_t i = 0; i < j->count && !resolve_if_other_succeeded(job, j->jobs[i]); i++)
		;
}

void job_resolve_failed_slot(struct jobs *j, const struct job_entry *job)
{
	/*
	 * Keep trying for an hour after the success, because the other host's report of its failure
	 * may arrive late.
	 */
	if (job->other_failed_ns == 0 || job->ok_ns < job->other_failed_ns ||
	    job->host->time_ns - job->ok_ns > JOBS_HOUR)
		return;
	for (size_t i = 0; i < j->count; i++) {
		struct job_entry *failed = j->jobs[i];

		if (failed->incident.kind == INCIDENT_FAILED &&
		    job->other_failed_ns >= failed->failure.begin_ns - JOBS_JUMP_NS &&
		    job->other_failed_ns <= failed->failure.end_ns + JOBS_HOUR)
			(void)resolve_if_other_succeeded(failed, job);
	}
}

/* A wrapper such as dlock reports the signal of its command as a status. */
static bool was_interrupted(const struct job_failure *f)
{
	const int signal = f->signal != 0 ? f->signal : f->status - 128;

	return f->is_lost || (!f->timed_out && (signal == SIGTERM || signal == SIGKILL));
}

void job_resolve_taken_over(const struct jobs *j, struct job_entry *job)
{
	/* The end of a lost run is recorded only when its host has returned. */
	const int64_t since_ns =
	    job->failure.is_lost ? job->failure.begin_ns : job->failure.end_ns - JOBS_JUMP_NS;

	if (job->incident.kind != INCIDENT_FAILED || !incident_is_open(&job->incident) ||
	    !was_interrupted(&job->failure))
		return;
	for (size_t i = 0; i < j->count; i++) {
		const struct job_entry *other = j->jobs[i];

		if (other->ok_ns <= MAX(since_ns, job->failure.begin_ns) ||
		    !is_same_job_elsewhere(job, other) ||
		    !(has_skipped_for_other_host(job) || has_skipped_for_other_host(other)))
			continue;
		incident_resolve(&job->incident, MAX(other->ok_ns, job->incident.since_ns),
		                 other->ok_ns < job_muted_until(job));
		job->failed = 0;
		return;
	}
}

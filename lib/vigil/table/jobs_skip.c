/*
 * jobs_skip: decides whether skipped runs make a job late.
 *
 * A run counts as on time if it was skipped because another host holds the lock or has succeeded in
 * the time slot.  Every other skip is a refusal, and a job whose runs are all refused becomes late.
 * For a shared job, the member that holds the lock reports its own run, so only a skip that proves
 * a success counts.
 */
#include <string.h>
#include <sys/param.h>

#include "vigil/table/jobs_impl.h"

/* A day, less an hour so that two nightly runs are enough. */
#define TEMPFAIL_MAX_NS (23 * JOBS_HOUR)

bool job_is_refused(const struct job_entry *job)
{
	/*
	 * A stored status 75 without a reason (SKIP_NONE) means that another host does the work.
	 */
	return job->end == RUN_SKIPPED && job->skip != SKIP_NONE &&
	       !skip_is_done_elsewhere(job->skip);
}

/*
 * Returns true if the lock's holder may be a host that is not a member: its first run has not ended
 * yet, or it reaches the store by another address.
 */
static bool may_run_outside(const struct jobs *j, const struct job_entry *job)
{
	for (size_t i = 0; i < j->count; i++) {
		const struct job_entry *other = j->jobs[i];

		if (other != job && strcmp(other->name, job->name) == 0 &&
		    (other->running_count > 0 ||
		     ((other->share[0] != '\0' || other->other_holds_ns != 0) &&
		      job_last_work_ns(other) > job->ran_due_ns - JOBS_JUMP_NS)))
			return true;
	}
	return false;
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

int64_t job_work_due_ns(const struct job_entry *job)
{
	if (job_is_shared(job))
		return job->ran_due_ns;
	return job_is_refused(job) ? job->work_due_ns : job->due_ns;
}

int64_t job_late_by_skips_since(const struct jobs *j, const struct job_entry *job)
{
	const int64_t due_ns = job_work_due_ns(job);
	int64_t deadline_ns;
	bool missed;

	if (job->due_ns == 0 && job->tempfail_since_ns != 0)
		return job->end_ns - job->tempfail_since_ns >= TEMPFAIL_MAX_NS ? job->end_ns : 0;
	if (!(job_is_shared(job) || job_is_refused(job)) || due_ns == 0)
		return 0;
	deadline_ns = job_deadline(job, due_ns, &missed);
	if (job_time_ns(job) <= deadline_ns || has_run_begun_by(job, deadline_ns) ||
	    (job_is_shared(job) && may_run_outside(j, job)))
		return 0;
	return deadline_ns;
}

int64_t job_last_problem_ns(const struct job_entry *job)
{
	return MAX(job->failure.end_ns, job->incident.since_ns);
}

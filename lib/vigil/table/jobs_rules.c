/* jobs_rules: decides the state of a job, by the rules in docs/vigil/design.md. */
#include "vigil/table/jobs_impl.h"

/*
 * If the host was down when the job was due, the job gets one more period after the host's return,
 * but at most an hour, plus its grace period.
 */
int64_t job_deadline(const struct job_entry *job, int64_t due_ns, bool *ret_missed)
{
	const struct host_entry *host = job->host;
	int64_t late_ns = due_ns + job->grace_ns;
	int64_t period_ns, postponed_ns;

	*ret_missed = false;
	if (host->downtime_end_ns == 0 || late_ns <= host->downtime_begin_ns ||
	    due_ns > host->downtime_end_ns)
		return late_ns;
	/* With fixed times, a run by hand may have left only a part of the period. */
	period_ns = job->period_ns < JOBS_HOUR ? job_longest_gap_ns(span_str(job->every)) : 0;
	if (period_ns == 0)
		period_ns = job->period_ns;
	postponed_ns = host->downtime_end_ns + jobs_clamp(period_ns, 0, JOBS_HOUR) + job->grace_ns;
	*ret_missed = postponed_ns > late_ns;
	return *ret_missed ? postponed_ns : late_ns;
}

/* Only a run that can become hung keeps its job from being late. */
static bool has_limited_run(const struct job_entry *job)
{
	for (uint32_t i = 0; i < job->running_count; i++)
		if (job_run_limit(job, &job->running[i]) != 0)
			return true;
	return false;
}

int64_t job_late_at_ns(const struct job_entry *job)
{
	bool missed;

	if (job->due_ns == 0 || has_limited_run(job))
		return 0;
	return job_deadline(job, job_work_due_ns(job), &missed);
}

/*
 * Returns INCIDENT_LATE or INCIDENT_MISSED and sets *ret_since_ns if the job is late.  Otherwise
 * returns INCIDENT_NONE.
 */
static enum incident_kind classify_lateness(const struct jobs *j, const struct job_entry *job,
                                            int64_t *ret_since_ns)
{
	bool missed;

	*ret_since_ns = job_deadline(job, job->due_ns, &missed);
	if (job->due_ns != 0 && !has_limited_run(job) && job_time_ns(job) > *ret_since_ns &&
	    job_time_ns(job) > job_late_at_ns(job))
		return missed ? INCIDENT_MISSED : INCIDENT_LATE;
	/*
	 * Refused runs often follow from a failure.  The open incident for that failure is more
	 * informative than a second incident for lateness.
	 */
	if (incident_is_open(&job->incident))
		return INCIDENT_NONE;
	*ret_since_ns = job_late_by_skips_since(j, job);
	return *ret_since_ns != 0 ? INCIDENT_LATE : INCIDENT_NONE;
}

/*
 * Returns when a run would count as hung if its allowed time started at from_ns.  Without a time
 * limit, that is the next due time, but at least an hour later.
 */
static int64_t hung_deadline_from(const struct job_run *run, int64_t from_ns)
{
	if (run->limit_ns != 0)
		return from_ns + jobs_clamp(run->limit_ns - run->begin_ns, 0, JOBS_SPAN_MAX);
	return run->due_ns > from_ns + JOBS_HOUR ? run->due_ns : from_ns + JOBS_HOUR;
}

int64_t job_run_limit(const struct job_entry *job, const struct job_run *run)
{
	const struct host_entry *host = job->host;
	int64_t limit_ns = hung_deadline_from(run, run->begin_ns), latest_ns;
	bool missed;

	if (run->due_ns == 0 && run->limit_ns == 0)
		return 0;
	/* The allowed time starts again after downtime, unless it had already run out. */
	if (host->downtime_end_ns > run->begin_ns && limit_ns > host->downtime_begin_ns)
		limit_ns = hung_deadline_from(run, host->downtime_end_ns);
	if (job->replaced_limit_ns == 0)
		return limit_ns;
	/* A job that keeps starting without an end would otherwise never cause an alert. */
	latest_ns = jobs_clamp(job_deadline(job, job->ran_due_ns, &missed),
	                       job_deadline(job, job->replaced_limit_ns - job->grace_ns, &missed),
	                       JOBS_TIME_MAX);
	return limit_ns < latest_ns ? limit_ns : latest_ns;
}

static const struct job_run *find_hung_run(const struct job_entry *job)
{
	for (uint32_t i = 0; i < job->running_count; i++) {
		const int64_t limit_ns = job_run_limit(job, &job->running[i]);

		if (limit_ns != 0 && job_time_ns(job) > limit_ns)
			return &job->running[i];
	}
	return NULL;
}

void job_check_late_or_hung(const struct jobs *j, struct job_entry *job)
{
	const struct job_run *hung = find_hung_run(job);
	enum incident_kind kind;
	int64_t since_ns;

	/* A failure that is muted, or not reported yet, must not be replaced before it is. */
	if (incident_is_open(&job->incident) &&
	    (job->incident.kind == INCIDENT_FAILED || job->incident.kind == INCIDENT_FLAPPING) &&
	    job->incident.notified_ns == 0)
		return;
	if (hung != NULL) {
		incident_open(&job->incident, INCIDENT_HUNG, job_run_limit(job, hung), hung->id);
		return;
	}
	kind = classify_lateness(j, job, &since_ns);
	if (kind != INCIDENT_NONE && !incident_is_lateness(&job->incident))
		incident_open(&job->incident, kind, since_ns, "");
}

bool job_is_overdue(const struct job_entry *job, int64_t now_ns)
{
	return job->due_ns != 0 && now_ns > job->due_ns + job->grace_ns;
}

enum job_state job_state_of(const struct job_entry *job)
{
	static const enum job_state of_incident[INCIDENT_KINDS] = {
	    [INCIDENT_HUNG] = STATE_HUNG,
	    [INCIDENT_LATE] = STATE_LATE,
	    [INCIDENT_MISSED] = STATE_LATE,
	    [INCIDENT_FLAPPING] = STATE_FLAPPING,
	    [INCIDENT_FAILED] = STATE_FAILED};

	if (incident_is_open(&job->host->gone))
		return STATE_GONE;
	if (incident_is_open(&job->incident))
		return of_incident[job->incident.kind];
	if (job_count_problems(job) > 0)
		return STATE_FAILED;
	if (job->running_count > 0)
		return STATE_RUNNING;
	if (job_is_refused(job))
		return STATE_SKIPPED;
	return job->ok_ns != 0 || skip_is_done_elsewhere(job->skip) ? STATE_OK : STATE_NEW;
}

const char *job_state_name(const struct job_entry *job)
{
	static const char *const names[] = {"GONE",    "HUNG",    "LATE", "FLAPPING", "FAILED",
	                                    "running", "skipped", "ok",   "new"};

	return names[job_state_of(job)];
}

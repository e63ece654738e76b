/* jobs_incident: iterates over the incidents of the table. */
#include <stdlib.h>

#include "vigil/table/jobs_impl.h"

/*
 * The iterator is a single number: the index of a host or job times SLOTS, plus a slot.  Each host
 * has a slot for its silence and a slot for each of its problems.  After all hosts, each job has a
 * slot for its own incident and a slot for each problem that it has listed.
 */
#define SLOTS (1 + JOBS_PROBLEMS_MAX)

/* A check from cron may start a moment earlier than the check that sent the alert did. */
#define REMINDER_SLACK_NS (10 * JOBS_S)

enum incident_filter { ONLY_TO_NOTIFY, ALL_OPEN };

bool host_incident_at(const struct host_entry *host, size_t slot, struct incident_ref *ret)
{
	if (slot > host->problem_count)
		return false;
	*ret = (struct incident_ref){.host = host,
	                             .host_problem = slot > 0 ? &host->problems[slot - 1] : NULL};
	ret->incident = slot > 0 ? &ret->host_problem->incident : &host->gone;
	ret->kind = ret->incident->kind;
	return true;
}

bool job_incident_at(const struct job_entry *job, size_t slot, struct incident_ref *ret)
{
	if (slot > job->problem_count)
		return false;
	*ret = (struct incident_ref){
	    .host = job->host, .job = job, .problem = slot > 0 ? &job->problems[slot - 1] : NULL};
	ret->incident = ret->problem != NULL ? &ret->problem->incident : &job->incident;
	ret->kind = ret->incident->kind;
	return true;
}

static bool is_reminder_due(const struct jobs *j, const struct incident *t)
{
	const int64_t slack_ns = jobs_clamp(j->reminder_ns / 10, 0, REMINDER_SLACK_NS);

	/* The last alert lies in the future if the clock was set back. */
	return j->reminder_ns > 0 && t->notified_ns != 0 &&
	       llabs(j->tick_ns - t->notified_ns) >= j->reminder_ns - slack_ns;
}

/* Other hosts can keep a shared problem open or resolve it while its own host is gone. */
static bool is_held_back_by_host(const struct incident_ref *ref)
{
	const struct job_problem *p = ref->problem;

	if (ref->host->is_resyncing)
		return true;
	if (p != NULL && p->scope[0] != '\0' &&
	    (ref->is_resolved || p->role == PROBLEM_LASTS_ELSEWHERE))
		return false;
	return incident_is_open(&ref->host->gone);
}

/* An alert that was sent before its node's host was gone stays open, but has no reminders. */
static bool is_open_problem_held_back(const struct jobs *j, const struct incident_ref *ref,
                                      enum incident_filter filter)
{
	const struct host_entry *host = incident_node_host(ref);

	if (ref->incident->muted_until_ns > j->tick_ns ||
	    (ref->incident->notified_ns == 0 && incident_may_be_stale(ref)))
		return true;
	if (host == NULL)
		return false;
	if (ref->incident->notified_ns == 0)
		return incident_waits_for_host(ref, host);
	return host_is_muted(host) || (filter == ONLY_TO_NOTIFY && incident_is_open(&host->gone));
}

/* Completes the reference, and returns true if its incident is to be listed. */
static bool select_incident(const struct jobs *j, struct incident_ref *ref,
                            enum incident_filter filter)
{
	const struct incident *t = ref->incident;
	const enum problem_role role =
	    ref->problem != NULL ? ref->problem->role : PROBLEM_ON_ITS_OWN;

	if (t->kind == INCIDENT_NONE || role == PROBLEM_IS_COVERED)
		return false;
	if (ref->job != NULL && role != PROBLEM_LASTS_ELSEWHERE && job_is_muted(ref->job))
		return false;
	ref->is_resolved = t->resolved_ns != 0 && role != PROBLEM_LASTS_ELSEWHERE;
	if (!ref->is_resolved && is_open_problem_held_back(j, ref, filter))
		return false;
	if (filter == ALL_OPEN)
		return !ref->is_resolved;
	if (ref->job != NULL && is_held_back_by_host(ref))
		return false;
	ref->is_reminder = !ref->is_resolved && is_reminder_due(j, t);
	return t->notified_ns == 0 || ref->is_resolved || ref->is_reminder;
}

static bool next_matching_incident(const struct jobs *j, enum incident_filter filter, size_t *at,
                                   struct incident_ref *ret)
{
	while (*at / SLOTS < j->host_count + j->count) {
		const size_t i = *at / SLOTS, slot = *at % SLOTS;
		const bool exists =
		    i < j->host_count
			? !host_is_muted(j->hosts[i]) && host_incident_at(j->hosts[i], slot, ret)
			: job_incident_at(j->jobs[i - j->host_count], slot, ret);

		*at = exists ? *at + 1 : (i + 1) * SLOTS;
		if (exists && select_incident(j, ret, filter))
			return true;
	}
	return false;
}

bool jobs_next_to_notify(const struct jobs *j, size_t *at, struct incident_ref *ret)
{
	return next_matching_incident(j, ONLY_TO_NOTIFY, at, ret);
}

bool jobs_next_open_incident(const struct jobs *j, size_t *at, struct incident_ref *ret)
{
	return next_matching_incident(j, ALL_OPEN, at, ret);
}

void jobs_make_notified_record(const struct incident_ref *ref, int64_t now_ns,
                               struct run_record *ret)
{
	*ret = (struct run_record){.kind = RECORD_NOTIFIED,
	                           .host = span_str(ref->host->name),
	                           .at_ns = now_ns,
	                           .fails = 1,
	                           .incident = ref->kind,
	                           .since_ns = ref->incident->since_ns,
	                           .is_resolved = ref->is_resolved};
	if (ref->job != NULL) {
		ret->user = span_str(ref->job->user);
		ret->job = span_str(ref->job->name);
	}
	if (ref->host_problem != NULL)
		ret->note = span_str(ref->host_problem->name);
	if (ref->problem != NULL)
		ret->note = span_str(ref->problem->id);
}

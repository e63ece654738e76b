/* jobs_history: keeps the week of samples and the past incidents of a job. */
#include <string.h>

#include "vigil/table/jobs_impl.h"

void job_add_run_to_week(struct job_entry *job, const struct run_record *r)
{
	const double seconds = (double)r->took_ns / (double)JOBS_S;
	const double *sample = NULL;

	if (r->end == RUN_SKIPPED)
		return;
	/* The record of a lost run does not say whether the job prints a number. */
	if (r->end != RUN_LOST) {
		if (r->measured.is_expected != job->measured.is_expected)
			week_done(&job->week);
		job->measured = r->measured;
		sample = r->measured.is_expected ? &r->measured.value : &seconds;
	} else {
		job->measured.has_value = false;
	}
	if (job->measured.is_expected && !job->measured.has_value)
		sample = NULL;
	week_add(&job->week, week_make_hour(r->end_ns, sample, run_end_is_failure(r->end)));
}

static void insert_past_incident(struct job_entry *job, struct past_incident added)
{
	size_t at = job->incident.kind != INCIDENT_NONE;

	while (at < JOBS_PAST_INCIDENTS && job->past[at].since_ns > added.since_ns)
		at++;
	if (at == JOBS_PAST_INCIDENTS || job->past[at].since_ns == added.since_ns ||
	    job->past[0].since_ns == added.since_ns)
		return;
	memmove(job->past + at + 1, job->past + at, (JOBS_PAST_INCIDENTS - at - 1) * sizeof(added));
	job->past[at] = added;
}

void job_merge_history(struct job_entry *job, const struct job_entry *other)
{
	if (job->week.count == 0)
		job->measured.is_expected = other->measured.is_expected;
	if (job->measured.is_expected == other->measured.is_expected)
		for (uint32_t i = 0; i < other->week.count; i++)
			week_add(&job->week, other->week.hours[i]);
	/* An open incident continues as that of the job, and job_note_incident() adds it. */
	for (size_t i = 0; i < JOBS_PAST_INCIDENTS; i++)
		if (other->past[i].resolved_ns != 0)
			insert_past_incident(job, other->past[i]);
}

/* The history has one incident for a period in which the runs of a job have listed problems. */
static struct incident incident_for_history(const struct job_entry *job)
{
	const struct past_incident *last = &job->past[0];

	/* An incident that incident_drop() has restored is already in the history. */
	if (job->incident.resolved_ns != 0 && job->incident.notified_ns != 0 &&
	    job->incident.since_ns < last->since_ns)
		return (struct incident){0};
	if (job->incident.kind != INCIDENT_NONE || job_count_problems(job) == 0)
		return job->incident;
	return (struct incident){.kind = INCIDENT_LISTED,
	                         .since_ns = last->kind == INCIDENT_LISTED && last->resolved_ns == 0
	                                         ? last->since_ns
	                                         : job->end_ns};
}

void job_note_incident(struct job_entry *job)
{
	const struct incident current = incident_for_history(job);
	const struct incident *t = &current;
	struct past_incident *last = &job->past[0];

	if (last->kind == t->kind && last->since_ns == t->since_ns) {
		last->resolved_ns = t->resolved_ns;
		return;
	}
	/* The last incident was replaced by another, or was dropped without a notification. */
	if (last->kind != INCIDENT_NONE && last->resolved_ns == 0)
		last->resolved_ns = jobs_clamp(t->kind != INCIDENT_NONE      ? t->since_ns
		                               : job->ok_ns > last->since_ns ? job->ok_ns
		                                                             : job->host->time_ns,
		                               last->since_ns, JOBS_TIME_MAX);
	if (t->kind == INCIDENT_NONE)
		return;
	memmove(job->past + 1, job->past, sizeof(job->past) - sizeof(job->past[0]));
	*last = (struct past_incident){t->kind, t->since_ns, t->resolved_ns};
}

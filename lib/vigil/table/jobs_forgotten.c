/*
 * jobs_forgotten: the incidents that ended because their job or host was removed from the table.
 *
 * Pure.  People need no message about a job that they have removed, but PagerDuty would keep its
 * incident open forever.  The list is not saved with the table.  A replay of the events after the
 * saved table rebuilds it, so a program must take the list before it saves the table.
 */

#include "vigil/table/alert.h"
#include "vigil/table/jobs_impl.h"

/* ---- Collecting */

/*
 * An incident counts even if its alert was not sent, because it may have replaced an incident whose
 * alert was sent.
 */
static void add_forgotten_incident(struct jobs *j, struct incident_ref ref)
{
	struct alert alert;
	struct err ignored;

	if (ref.kind == INCIDENT_NONE || j->forgotten.len / sizeof(alert) == ALERT_BODY_MAX)
		return;
	alert_from_incident(&alert, &ref);
	alert.summary = span_str(ALERT_FORGOTTEN);
	if (alert_copy_texts(&alert, &j->forgotten_texts, &ignored) == 0)
		buf_add(&j->forgotten, &alert, sizeof(alert));
}

void jobs_note_forgotten_job(struct jobs *j, const struct job_entry *job)
{
	struct incident_ref ref;

	for (size_t slot = 0; job_incident_at(job, slot, &ref); slot++)
		add_forgotten_incident(j, ref);
}

void jobs_note_forgotten_host(struct jobs *j, const struct host_entry *host)
{
	struct incident_ref ref;

	j->removed_ns = j->tick_ns;
	for (size_t slot = 0; host_incident_at(host, slot, &ref); slot++)
		add_forgotten_incident(j, ref);
}

/* ---- Taking */

static const struct incident *find_incident_of_alert(const struct jobs *j, const struct alert *a)
{
	const struct job_entry *job = jobs_find(j, a->host, a->user, a->job);
	struct host_entry *host = a->job.len == 0 ? jobs_find_host(j, a->host) : NULL;
	const struct job_problem *of_job = job != NULL ? job_find_problem(job, a->note) : NULL;
	const struct host_problem *of_host = host_find_problem(host, a->note);

	if (a->note.len == 0)
		return job != NULL ? &job->incident : host != NULL ? &host->gone : NULL;
	return of_job != NULL ? &of_job->incident : of_host != NULL ? &of_host->incident : NULL;
}

/*
 * After a replay or the import of a job, the same subject may have an incident whose alert has been
 * sent.  A resolution would close that incident too.
 */
static bool has_newer_alert(const struct jobs *j, const struct alert *a)
{
	const struct incident *t = find_incident_of_alert(j, a);

	return t != NULL && t->kind != INCIDENT_NONE && t->notified_ns != 0;
}

size_t jobs_take_forgotten(struct jobs *j, int64_t now_ns, const struct alert **ret)
{
	struct alert *alerts = (void *)j->forgotten.data;
	size_t count = 0;

	for (size_t i = 0; i < j->forgotten.len / sizeof(*alerts); i++)
		if (!has_newer_alert(j, &alerts[i])) {
			alerts[count] = alerts[i];
			alerts[count++].resolved_ns = now_ns;
		}
	*ret = alerts;
	return count;
}

void jobs_clear_forgotten(struct jobs *j)
{
	buf_done(&j->forgotten);
	arena_done(&j->forgotten_texts);
}

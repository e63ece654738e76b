/* jobs_summary: the one-line summaries of alerts and resolutions. */
#include <string.h>

#include "base/text.h"
#include "vigil/table/jobs_impl.h"

#define GONE_JOBS_MAX 10 /* Maximum number of late jobs that the alert for a silent host names. */

void jobs_put_local_time(struct buf *b, int64_t wall_ns, zone_fn *east_s)
{
	char text[TEXT_TIME_LEN];

	text_put_time(text, wall_ns + east_s(wall_ns) * JOBS_S);
	text[10] = ' ';
	buf_add(b, text, 16);
}

static void put_labeled_time(struct buf *b, const char *words, int64_t wall_ns, zone_fn *east_s)
{
	if (wall_ns == 0)
		return;
	buf_add_str(b, words);
	jobs_put_local_time(b, wall_ns, east_s);
}

/*
 * Returns true if another user on the same host has a job with the same name.  The summary must
 * then name the user.
 */
static bool is_job_name_ambiguous(const struct jobs *j, const struct job_entry *job)
{
	for (size_t i = jobs_first_index_of_host(j, job->host); i < j->count; i++) {
		const struct job_entry *other = j->jobs[i];

		if (other->host != job->host)
			return false;
		if (other != job && strcmp(other->name, job->name) == 0)
			return true;
	}
	return false;
}

static void put_job_and_host(struct buf *b, const struct jobs *j, const struct incident_ref *ref)
{
	const struct job_entry *job = ref->job;

	buf_add_str(b, job->name);
	if (is_job_name_ambiguous(j, job))
		buf_printf(b, " of %s", job->user);
	buf_printf(b, " on %s", ref->is_resolved ? job_alert_host(job) : job->host->name);
}

void job_put_failure_cause(struct buf *b, const struct job_failure *f)
{
	if (f->is_lost)
		buf_add_str(b, "killed, end unknown");
	else if (f->broken_rule[0] != '\0')
		buf_add_str(b, f->broken_rule);
	else if (f->timed_out)
		buf_add_str(b, "ended by its time limit");
	else if (f->signal != 0)
		buf_printf(b, "ended by signal %d", f->signal);
	else
		buf_printf(b, "exit %d", f->status);
}

static void put_job_failure(struct buf *b, const struct job_failure *f, zone_fn *east_s)
{
	job_put_failure_cause(b, f);
	if (f->is_lost) {
		put_labeled_time(b, "; it started at ", f->begin_ns, east_s);
		return;
	}
	put_labeled_time(b, " at ", f->end_ns, east_s);
	buf_add_str(b, ", after ");
	run_put_duration(b, f->took_ns);
	if (f->count > 1)
		buf_printf(b, "; %u times in a row", f->count);
}

void skip_put_text(struct buf *b, enum skip_reason skip, struct span detail)
{
	buf_add_str(b, skip_reason_text(skip != SKIP_NONE ? skip : SKIP_TEMPFAIL));
	if (detail.len > 0)
		buf_printf(b, " (%.*s)", (int)detail.len, detail.p);
}

void job_put_skip_reason(struct buf *b, const struct job_entry *job)
{
	if (job_is_shared(job) && job->member_skip[0] != '\0')
		buf_add_str(b, job->member_skip);
	else
		skip_put_text(b, job->skip, span_str(job->skip_detail));
}

bool job_is_late_by_skips(const struct job_entry *job)
{
	return (job_is_shared(job) ? job->member_skip[0] != '\0' : job->end == RUN_SKIPPED) &&
	       (job->running_count > 0 || !job_is_overdue(job, job->host->time_ns));
}

static void put_late_summary(struct buf *b, const struct job_entry *job, zone_fn *east_s)
{
	const bool needs_user =
	    job->line == LINE_REMOVED && is_job_name_ambiguous(job->host->table, job);
	int64_t due_ns = job->due_ns;

	if (job->incident.kind == INCIDENT_MISSED) {
		/*
		 * Jobs that are known by pings have no real host, so the downtime is the server's.
		 */
		buf_printf(b, " has not started since the %s came back",
		           strcmp(job->host->name, PING_HOST) == 0 ? "server" : "host");
		put_labeled_time(b, " at ", job->host->downtime_end_ns, east_s);
	} else if (job->begin_ns == 0) {
		buf_add_str(b, " is late: it has never started");
	} else if (job_is_late_by_skips(job)) {
		buf_add_str(b, " is late: its runs were skipped: ");
		job_put_skip_reason(b, job);
		due_ns = job_work_due_ns(job);
	} else {
		buf_add_str(b, " is late: it has not started");
	}
	put_labeled_time(b, "; it was due at ", due_ns, east_s);
	put_labeled_time(b, due_ns != 0 ? ", and last succeeded at " : "; it last succeeded at ",
	                 job->ok_ns, east_s);
	if (job->line == LINE_REMOVED)
		buf_printf(b,
		           "; its timer or crontab line was removed or renamed; if that is "
		           "intended, run 'vigil forget %s%s%s%s'",
		           needs_user ? job->user : "", needs_user ? ":" : "", job->name,
		           job_is_shared(job) ? " -s SERVER" : "");
}

static void put_hung_summary(struct buf *b, const struct job_entry *job, zone_fn *east_s)
{
	buf_add_str(b, " hangs");
	for (uint32_t i = 0; i < job->running_count; i++)
		if (strcmp(job->running[i].id, job->incident.run) == 0)
			put_labeled_time(b, ": it has been running since ",
			                 job->running[i].begin_ns, east_s);
}

static void put_flapping_summary(struct buf *b, const struct job_entry *job)
{
	int runs = 0, bad = 0;

	for (uint32_t i = 0; i < job->history_len && runs < FLAP_RUNS; i++) {
		runs += job->history[i].end != RUN_SKIPPED;
		bad += run_end_is_failure(job->history[i].end);
	}
	buf_printf(b, " is flapping: %d of its last %d runs failed", bad, runs);
}

static void put_job_alert(struct buf *b, const struct incident_ref *ref, zone_fn *east_s)
{
	const struct job_entry *job = ref->job;

	switch (ref->kind) {
	case INCIDENT_FAILED:
		buf_add_str(b, " failed: ");
		put_job_failure(b, &job->failure, east_s);
		if (job->end == RUN_FAILED && job->skip_detail[0] != '\0')
			buf_printf(b, " (%s)", job->skip_detail);
		break;
	case INCIDENT_HUNG:
		put_hung_summary(b, job, east_s);
		break;
	case INCIDENT_FLAPPING:
		put_flapping_summary(b, job);
		break;
	default:
		put_late_summary(b, job, east_s);
	}
}

/*
 * Appends the text of a resolution.  If the incident was resolved before its alert was sent, the
 * text also says what the problem was.
 */
static void put_job_resolution(struct buf *b, const struct incident_ref *ref, zone_fn *east_s)
{
	static const char *const was[INCIDENT_KINDS] = {[INCIDENT_LATE] = "was late",
	                                                [INCIDENT_MISSED] = "was late",
	                                                [INCIDENT_HUNG] = "ran too long",
	                                                [INCIDENT_FAILED] = "failed",
	                                                [INCIDENT_FLAPPING] = "was flapping"};

	if (ref->incident->notified_ns == 0) {
		buf_printf(b, " %s", was[ref->kind]);
		put_labeled_time(b, " at ", ref->incident->since_ns, east_s);
		buf_add_str(b, ", and");
	}
	buf_add_str(b, " recovered");
	put_labeled_time(b, " at ", ref->incident->resolved_ns, east_s);
	if (ref->job->skip == SKIP_SLOT_DONE ||
	    strcmp(job_alert_host(ref->job), ref->job->host->name) != 0)
		buf_add_str(b, ": it has succeeded on another host");
}

static void put_listed_problem_summary(struct buf *b, const struct incident_ref *ref,
                                       zone_fn *east_s)
{
	buf_add_str(b, ref->host->name);
	if (ref->is_resolved && ref->incident->notified_ns == 0) {
		put_labeled_time(b, ": found at ", ref->incident->since_ns, east_s);
		put_labeled_time(b, " and resolved at ", ref->incident->resolved_ns, east_s);
	} else if (ref->is_resolved) {
		put_labeled_time(b, ": resolved at ", ref->incident->resolved_ns, east_s);
	}
	buf_printf(b, ": %s",
	           ref->problem->text[0] != '\0' ? ref->problem->text : ref->problem->id);
}

static void put_late_jobs(struct buf *b, const struct jobs *j, const struct host_entry *host)
{
	size_t late = 0;

	for (size_t i = jobs_first_index_of_host(j, host); i < j->count && j->jobs[i]->host == host;
	     i++) {
		if (!job_is_overdue(j->jobs[i], j->tick_ns))
			continue;
		if (late++ < GONE_JOBS_MAX)
			buf_printf(b, "%s%s", late == 1 ? "; jobs now overdue: " : ", ",
			           j->jobs[i]->name);
	}
	if (late > GONE_JOBS_MAX)
		buf_printf(b, " and %zu more", late - GONE_JOBS_MAX);
}

/* Explains what to do if the store of a silent host is now in use under another host name. */
static void put_rename_advice(struct buf *b, const struct jobs *j, const struct host_entry *host)
{
	const struct host_entry *newest = host;

	for (size_t i = 0; i < j->host_count; i++)
		if (j->hosts[i]->received_ns > newest->received_ns &&
		    (j->is_local || (host->source != 0 && j->hosts[i]->source == host->source)))
			newest = j->hosts[i];
	if (newest == host)
		return;
	buf_printf(b, "; if it is now called %s, run 'vigil adopt %s' there", newest->name,
	           host->name);
	if (!j->is_local)
		buf_printf(b, " and 'vigil forget --host %s -s SERVER'", host->name);
	buf_add_str(b, ", and set VIGIL_HOST if the name keeps changing");
}

static void put_host_summary(struct buf *b, const struct jobs *j, const struct incident_ref *ref,
                             zone_fn *east_s)
{
	buf_add_str(b, ref->host->name);
	if (ref->host_problem != NULL) {
		/*
		 * The text of the problem is empty if the table was lost, because no event stores
		 * it.
		 */
		const bool has_text = ref->host_problem->text[0] != '\0';

		buf_printf(b, ": %s%s%s", ref->host_problem->name, has_text ? ": " : "",
		           ref->host_problem->text);
		if (ref->is_resolved)
			put_labeled_time(b, has_text ? "; resolved at " : ": resolved at ",
			                 ref->incident->resolved_ns, east_s);
		return;
	}
	if (ref->is_resolved) {
		put_labeled_time(b, " came back at ", ref->incident->resolved_ns, east_s);
		put_labeled_time(b, "; its previous report was at ", ref->incident->since_ns,
		                 east_s);
		return;
	}
	put_labeled_time(b, " is gone: it has not reported since ", ref->incident->since_ns,
	                 east_s);
	put_late_jobs(b, j, ref->host);
	put_rename_advice(b, j, ref->host);
}

void jobs_put_alert_summary(struct buf *b, const struct jobs *j, const struct incident_ref *ref,
                            zone_fn *east_s)
{
	if (ref->is_reminder)
		buf_add_str(b, "reminder: ");
	if (ref->job == NULL) {
		put_host_summary(b, j, ref, east_s);
		return;
	}
	if (ref->problem != NULL) {
		put_listed_problem_summary(b, ref, east_s);
		return;
	}
	put_job_and_host(b, j, ref);
	if (ref->is_resolved)
		put_job_resolution(b, ref, east_s);
	else
		put_job_alert(b, ref, east_s);
}

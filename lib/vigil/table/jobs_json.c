/* jobs_json: formats a job as vigil ls --json and the server's API show it. */
#include "base/json/json_out.h"
#include "vigil/member.h"
#include "vigil/table/jobs_impl.h"

static void put_job_history(struct buf *b, const struct job_entry *job)
{
	member_begin_array(b, "history");
	for (uint32_t i = job->history_len; i-- > 0;) {
		buf_add_char(b, '{');
		member_put_text(b, "end", span_str(run_end_name(job->history[i].end)));
		json_add_u64(b, "took_ms", job->history[i].took_ms);
		buf_add_str(b, i > 0 ? "}," : "}");
	}
	buf_add_char(b, ']');
}

static void put_incident_member(struct buf *b, const struct incident *t, const char *kind)
{
	member_begin_object(b, "trouble");
	member_put_text(b, "kind", span_str(kind));
	member_put_time(b, "since", t->since_ns);
	member_put_time(b, "told", t->notified_ns);
	buf_add_char(b, '}');
}

const struct incident *job_put_open_problems(struct buf *b, const struct job_entry *job)
{
	const struct incident *first = NULL;

	for (uint32_t i = 0; i < job->problem_count; i++) {
		const struct job_problem *problem = &job->problems[i];

		if (!incident_is_open(&problem->incident))
			continue;
		if (first == NULL)
			json_out_key(b, "problems");
		buf_add_str(b, first == NULL ? "[{" : ",{");
		member_put_text(b, "id", span_str(problem->id));
		member_put_text(b, "text", span_str(problem->text));
		member_put_time(b, "since", problem->incident.since_ns);
		if (problem->incident.muted_until_ns > job->host->table->tick_ns)
			member_put_time(b, "muted", problem->incident.muted_until_ns);
		buf_add_char(b, '}');
		if (first == NULL)
			first = &problem->incident;
	}
	if (first != NULL)
		buf_add_char(b, ']');
	return first;
}

/*
 * Appends the open problems and the incident of a job.  A job that has only listed problems gets
 * the key "trouble" too, because scripts select jobs by that key.
 */
static void put_open_incidents(struct buf *b, const struct job_entry *job)
{
	const struct incident *first = job_put_open_problems(b, job);

	if (incident_is_open(&job->incident))
		put_incident_member(b, &job->incident, incident_kind_name(job->incident.kind));
	else if (first != NULL)
		put_incident_member(b, first, "problems");
}

void job_put_hosts(struct buf *b, const struct job_entry *job)
{
	if (!job_is_shared(job))
		return;
	member_begin_array(b, "hosts");
	/* A valid host name contains no character that JSON would escape. */
	for (uint32_t i = 0; i < job->member_count; i++)
		buf_printf(b, "%s\"%s\"", i > 0 ? "," : "", job->members[i]->name);
	buf_add_char(b, ']');
}

void job_put_json(struct buf *b, const struct job_entry *job)
{
	buf_add_char(b, '{');
	member_put_text(b, "host", span_str(job->host->name));
	member_put_text(b, "user", span_str(job->user));
	member_put_text(b, "job", span_str(job->name));
	job_put_hosts(b, job);
	member_put_text(b, "state", span_str(job_state_name(job)));
	member_put_text(b, "every", span_str(job->every));
	member_put_text(b, "zone", span_str(job->zone));
	member_put_time(b, "begin", job->begin_ns);
	member_put_time(b, "due", job->due_ns);
	if (job->due_ns != 0)
		member_put_ms(b, "grace_ms", job->grace_ns);
	json_add_u64(b, "running", job->running_count);
	member_put_time(b, "unchecked_since", job->host->unchecked_since_ns);
	member_put_time(b, "last_ok", job->ok_ns);
	if (job->end_ns != 0) {
		member_put_text(b, "run", span_str(job->last));
		member_put_time(b, "end", job->end_ns);
		member_put_ms(b, "took_ms", job->took_ns);
		member_put_true(b, "lost", job->end == RUN_LOST);
		member_put_text(b, "skipped", span_str(skip_reason_name(job->skip)));
		member_put_text(b, "skip_detail", span_str(job->skip_detail));
	}
	if (job->end_ns != 0 && job->end != RUN_LOST) {
		json_add_u64(b, "status", (uint64_t)job->status);
		member_put_ms(b, "cpu_ms", job->cpu_ns);
		json_add_u64(b, "memory_kb", job->memory / 1024);
	}
	json_add_u64(b, "failed", job->failed);
	measurement_put(b, &job->measured);
	if (job_is_muted(job))
		member_put_time(b, "muted", job_muted_until(job));
	put_open_incidents(b, job);
	put_job_history(b, job);
	buf_add_char(b, '}');
}

/*
 * jobs_state: converts hosts and jobs to and from JSON objects, for the table's file and for
 * RECORD_STATE.
 *
 * Times and durations are in nanoseconds.  A later version can add members but must keep the
 * meaning of the existing members, because hosts and servers of different versions exchange these
 * objects.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "vigil/member.h"
#include "vigil/table/fields.h"
#include "vigil/table/jobs_impl.h"

/* ---- Field tables */

static const char *incident_kind_field_name(unsigned kind)
{
	return incident_kind_name((enum incident_kind)kind);
}

static const char *skip_reason_field_name(unsigned reason)
{
	return skip_reason_name((enum skip_reason)reason);
}

static const char *run_end_field_name(unsigned end)
{
	return run_end_name((enum run_end)end);
}

/* clang-format off */
#define FIELD(key, s, m, type, max) {key, offsetof(struct s, m), type, max, NULL}
#define TIME(key, s, m)  FIELD(key, s, m, FIELD_COUNT, JOBS_TIME_MAX)
#define SPAN(key, s, m)  FIELD(key, s, m, FIELD_COUNT, JOBS_SPAN_MAX)
#define FLAG(key, s, m)  FIELD(key, s, m, FIELD_BOOL, 1)
#define TEXT(key, s, m)  FIELD(key, s, m, FIELD_TEXT, sizeof(((struct s *)NULL)->m))
#define BYTES(key, s, m) FIELD(key, s, m, FIELD_BYTES, sizeof(((struct s *)NULL)->m))
#define ENUM(key, s, m, count, name_of) {key, offsetof(struct s, m), FIELD_ENUM, count, name_of}
/* clang-format on */

static const struct struct_field incident_fields[] = {
    ENUM("alert", incident, kind, INCIDENT_KINDS, incident_kind_field_name),
    TIME("alert_since", incident, since_ns),
    TIME("alert_over", incident, resolved_ns),
    TIME("alert_reported", incident, notified_ns),
    TIME("alert_muted", incident, muted_until_ns),
    TEXT("alert_run", incident, run),
    ENUM("replaced_alert", incident, replaced.kind, INCIDENT_KINDS, incident_kind_field_name),
    TIME("replaced_since", incident, replaced.since_ns),
    TIME("replaced_reported", incident, replaced.notified_ns),
    {0},
};

static const struct struct_field job_fields[] = {
    TEXT("every", job_entry, every),
    TEXT("zone", job_entry, zone),
    FIELD("fails", job_entry, fails, FIELD_U32, RECORD_FAILS_MAX),
    FLAG("crontab", job_entry, is_from_crontab),
    FIELD("line", job_entry, line, FIELD_U32, LINE_REMOVED),
    FLAG("grace_derived", job_entry, is_grace_derived),
    TIME("tempfail_since", job_entry, tempfail_since_ns),
    TIME("replaced_limit", job_entry, replaced_limit_ns),
    TEXT("share", job_entry, share),
    TEXT("member_skip", job_entry, member_skip),
    TEXT("alert_host", job_entry, alert_host),
    TIME("scheduled", job_entry, scheduled_ns),
    TIME("begin", job_entry, begin_ns),
    TIME("due", job_entry, due_ns),
    SPAN("period", job_entry, period_ns),
    SPAN("grace", job_entry, grace_ns),
    TEXT("last", job_entry, last),
    TEXT("overview", job_entry, overview_run),
    ENUM("result", job_entry, end, RUN_LOST + 1, run_end_field_name),
    TIME("end", job_entry, end_ns),
    SPAN("took", job_entry, took_ns),
    SPAN("cpu", job_entry, cpu_ns),
    FIELD("memory", job_entry, memory, FIELD_COUNT, INT64_MAX),
    FIELD("status", job_entry, status, FIELD_U32, 255),
    FIELD("signal", job_entry, signal, FIELD_U32, 127),
    FLAG("timeout", job_entry, timed_out),
    ENUM("skipped", job_entry, skip, SKIP_REASONS, skip_reason_field_name),
    TEXT("skip_detail", job_entry, skip_detail),
    TIME("ok", job_entry, ok_ns),
    TIME("ran_due", job_entry, ran_due_ns),
    TIME("work_due", job_entry, work_due_ns),
    TIME("other_holds", job_entry, other_holds_ns),
    FIELD("other_failures", job_entry, other_failed, FIELD_U32, INT32_MAX),
    FLAG("failure_lost", job_entry, failure.is_lost),
    FLAG("failure_timeout", job_entry, failure.timed_out),
    FIELD("failure_status", job_entry, failure.status, FIELD_U32, 255),
    FIELD("failure_signal", job_entry, failure.signal, FIELD_U32, 127),
    FIELD("failure_count", job_entry, failure.count, FIELD_U32, INT32_MAX),
    TIME("failure_begin", job_entry, failure.begin_ns),
    TIME("failure_end", job_entry, failure.end_ns),
    SPAN("failure_took", job_entry, failure.took_ns),
    TEXT("failure_rule", job_entry, failure.broken_rule),
    FIELD("failed", job_entry, failed, FIELD_U32, INT32_MAX),
    TIME("muted", job_entry, mute.until_ns),
    TIME("muted_for", job_entry, mute.length_ns),
    {0},
};

static const struct struct_field run_fields[] = {
    TEXT("id", job_run, id),
    TEXT("rid", job_run, rid),
    TIME("begin", job_run, begin_ns),
    TIME("due", job_run, due_ns),
    TIME("limit", job_run, limit_ns),
    FIELD("host", job_run, host_tag, FIELD_U32, UINT32_MAX),
    {0},
};

static const struct struct_field past_fields[] = {
    ENUM("kind", past_incident, kind, INCIDENT_KINDS, incident_kind_field_name),
    TIME("since", past_incident, since_ns),
    TIME("resolved", past_incident, resolved_ns),
    {0},
};

static const struct struct_field problem_fields[] = {
    TEXT("id", job_problem, id),
    TEXT("text", job_problem, text),
    TEXT("scope", job_problem, scope),
    TEXT("node", job_problem, node),
    {0},
};

static const struct struct_field host_fields[] = {
    TIME("heard", host_entry, received_ns),
    TIME("returned", host_entry, returned_ns),
    TEXT("addresses", host_entry, addresses),
    TIME("time", host_entry, time_ns),
    FIELD("boot", host_entry, boot_ns, FIELD_COUNT, INT64_MAX),
    FIELD("awake", host_entry, awake_ns, FIELD_COUNT, INT64_MAX),
    BYTES("boot_id", host_entry, boot_id),
    TIME("away", host_entry, downtime_begin_ns),
    TIME("back", host_entry, downtime_end_ns),
    FIELD("jumped", host_entry, jumped_ns, FIELD_I64, JOBS_TIME_MAX),
    BYTES("source", host_entry, source),
    FIELD("uid", host_entry, uid, FIELD_U32, UINT32_MAX),
    BYTES("previous", host_entry, previous),
    FIELD("changes", host_entry, changes, FIELD_U32, INT32_MAX),
    TIME("changed", host_entry, changed_ns),
    TIME("clash", host_entry, clash_ns),
    FLAG("copy", host_entry, is_copy),
    TEXT("receipt", host_entry, receipt),
    TIME("muted", host_entry, local_mute.until_ns),
    TIME("muted_for", host_entry, local_mute.length_ns),
    TIME("server_muted", host_entry, server_mute.until_ns),
    TIME("server_muted_for", host_entry, server_mute.length_ns),
    {0},
};

static const struct struct_field host_problem_fields[] = {
    TEXT("name", host_problem, name),
    TEXT("text", host_problem, text),
    {0},
};

/* ---- Writing. */

static void put_state_array_element(struct buf *b, const struct struct_field *fields,
                                    const void *from, const struct incident *t)
{
	member_begin_element(b);
	fields_put(b, fields, from);
	if (t != NULL)
		fields_put(b, incident_fields, t);
	buf_add_char(b, '}');
}

/*
 * Each run in the history is encoded as one number, took_ms * HISTORY_ENDS + end, because the
 * histories make up most of the file.
 */
#define HISTORY_ENDS 4

static void put_week_and_past_incidents(struct buf *b, const struct job_entry *job)
{
	json_out_key(b, "week");
	buf_add_char(b, '"');
	week_encode(b, &job->week);
	buf_add_char(b, '"');
	member_begin_array(b, "past");
	for (uint32_t i = 0; i < JOBS_PAST_INCIDENTS && job->past[i].kind != INCIDENT_NONE; i++)
		put_state_array_element(b, past_fields, &job->past[i], NULL);
	buf_add_char(b, ']');
}

void job_put_state(struct buf *b, const struct job_entry *job)
{
	buf_add_char(b, '{');
	fields_put(b, job_fields, job);
	fields_put(b, incident_fields, &job->incident);
	measurement_put(b, &job->measured);
	member_begin_array(b, "history");
	for (uint32_t i = 0; i < job->history_len; i++) {
		if (i > 0)
			buf_add_char(b, ',');
		json_out_u64(b, (uint64_t)job->history[i].took_ms * HISTORY_ENDS +
		                    job->history[i].end);
	}
	buf_add_char(b, ']');
	member_begin_array(b, "running");
	for (uint32_t i = 0; i < job->running_count; i++)
		put_state_array_element(b, run_fields, &job->running[i], NULL);
	buf_add_char(b, ']');
	member_begin_array(b, "problems");
	for (uint32_t i = 0; i < job->problem_count; i++)
		put_state_array_element(b, problem_fields, &job->problems[i],
		                        &job->problems[i].incident);
	buf_add_char(b, ']');
	put_week_and_past_incidents(b, job);
	buf_add_char(b, '}');
}

void host_put_state(struct buf *b, const struct host_entry *host)
{
	buf_add_char(b, '{');
	fields_put(b, host_fields, host);
	fields_put(b, incident_fields, &host->gone);
	member_begin_array(b, "notes");
	for (uint32_t i = 0; i < host->problem_count; i++)
		put_state_array_element(b, host_problem_fields, &host->problems[i],
		                        &host->problems[i].incident);
	buf_add_str(b, "]}");
}

/* ---- Reading. */

void iterate_state_array(struct json_each *it, const struct json_value *state, const char *key)
{
	const struct json_value array = json_each_find(state, key);

	json_each_begin(it, &array);
}

/*
 * Reads an incident, and clears it if its kind is not allowed.  Bit n of `kinds` allows enum
 * incident_kind n.  The code that writes summaries relies on the kind being valid for a host or a
 * job.
 */
static void read_incident_fields(struct incident *t, const struct json_value *object,
                                 unsigned kinds)
{
	fields_read(incident_fields, object, t);
	if ((kinds >> t->kind & 1) == 0 || t->since_ns < JOBS_TIME_MIN)
		*t = (struct incident){0};
	if ((kinds >> t->replaced.kind & 1) == 0 || t->replaced.since_ns < JOBS_TIME_MIN)
		t->replaced = (struct replaced_incident){0};
}

#define JOB_KINDS                                                            \
	(1u << INCIDENT_LATE | 1u << INCIDENT_MISSED | 1u << INCIDENT_HUNG | \
	 1u << INCIDENT_FAILED | 1u << INCIDENT_FLAPPING)

void host_read_state(struct host_entry *host, const struct json_value *state)
{
	struct json_member m;
	struct json_each it;

	fields_read(host_fields, state, host);
	read_incident_fields(&host->gone, state, 1u << INCIDENT_GONE);
	iterate_state_array(&it, state, "notes");
	while (host->problem_count < JOBS_HOST_PROBLEMS_MAX && json_each_next(&it, &m)) {
		struct host_problem *problem = &host->problems[host->problem_count++];

		fields_read(host_problem_fields, &m.value, problem);
		read_incident_fields(&problem->incident, &m.value, 1u << INCIDENT_LISTED);
	}
}

static void read_week_and_past_incidents(struct job_entry *job, const struct json_value *state)
{
	const struct json_value week = json_each_find(state, "week");
	struct json_member m;
	struct json_each it;

	if (week.type == JSON_STRING)
		week_decode(&job->week, (struct span){week.p + 1, week.len - 2});
	iterate_state_array(&it, state, "past");
	for (size_t i = 0; i < JOBS_PAST_INCIDENTS && json_each_next(&it, &m); i++)
		fields_read(past_fields, &m.value, &job->past[i]);
}

int job_read_state(struct job_entry *job, const struct json_value *state, struct err *e)
{
	struct json_member m;
	struct json_each it;
	int64_t run;

	fields_read(job_fields, state, job);
	read_incident_fields(&job->incident, state, JOB_KINDS);
	job->measured = measurement_read(state);
	read_week_and_past_incidents(job, state);
	iterate_state_array(&it, state, "history");
	while (job->history_len < JOBS_HISTORY && json_each_next(&it, &m) &&
	       json_get_i64(&m.value, &run) && run >= 0) {
		job->history[job->history_len].end = (uint8_t)(run % HISTORY_ENDS);
		job->history[job->history_len++].took_ms = (uint32_t)(run / HISTORY_ENDS);
	}
	iterate_state_array(&it, state, "running");
	while (job->running_count < JOBS_RUNNING_MAX && json_each_next(&it, &m))
		fields_read(run_fields, &m.value, &job->running[job->running_count++]);
	iterate_state_array(&it, state, "problems");
	while (job->problem_count < JOBS_PROBLEMS_MAX && json_each_next(&it, &m)) {
		struct job_problem *problem = job_append_problem(job);

		if (problem == NULL)
			return err_set(e, ENOMEM, "out of memory");
		fields_read(problem_fields, &m.value, problem);
		read_incident_fields(&problem->incident, &m.value, 1u << INCIDENT_LISTED);
	}
	return 0;
}

/* ---- Merging the state that a host has sent */

/*
 * Merges an incident that a host has sent into the server's own.  The server alerts about every
 * open incident for which it has not sent an alert itself.  If the host's incident is resolved and
 * an earlier server sent its alert, the resolution must still be sent.
 */
static void merge_incident(struct incident *own, const struct incident *sent, int64_t at_ns)
{
	if (!incident_is_open(sent)) {
		incident_resolve(own, sent->resolved_ns != 0 ? sent->resolved_ns : at_ns, false);
		if (own->kind == INCIDENT_NONE && sent->notified_ns != 0)
			*own = *sent;
	} else if (!incident_is_lateness(own) || !incident_is_lateness(sent)) {
		incident_open(own, sent->kind, sent->since_ns, sent->run);
		memcpy(own->run, sent->run, sizeof(own->run));
		if (own->replaced.kind == INCIDENT_NONE)
			own->replaced = sent->replaced;
	}
}

static int merge_problems(const struct jobs *j, struct job_entry *job, const struct job_entry *sent,
                          int64_t at_ns, struct err *e)
{
	struct buf list = {0};
	int result;

	for (uint32_t i = 0; i < sent->problem_count; i++) {
		const struct job_problem *p = &sent->problems[i];
		const struct listed_problem listed = {.id = span_str(p->id),
		                                      .text = span_str(p->text),
		                                      .scope = span_str(p->scope),
		                                      .node = span_str(p->node)};

		if (incident_is_open(&p->incident))
			problem_list_add(&list, &listed);
	}
	for (uint32_t i = 0; i < job->problem_count; i++) {
		struct job_problem *own = &job->problems[i];
		const struct job_problem *same = job_find_problem(sent, span_str(own->id));

		if (own->incident.notified_ns == 0 &&
		    (same == NULL || same->incident.kind == INCIDENT_NONE))
			own->incident = (struct incident){0};
	}
	result = buf_ok(&list, e);
	if (result == 0 && list.len + job->problem_count > 0)
		result = job_update_problems(j, job, buf_span(&list), at_ns, e);
	buf_done(&list);
	return result;
}

/* Takes over the history in *own, which a host with an emptied store does not send. */
static void merge_job_history(struct job_entry *job, struct job_entry *own)
{
	if (job->measured.is_expected == own->measured.is_expected)
		for (uint32_t i = 0; i < own->week.count; i++)
			week_add(&job->week, own->week.hours[i]);
	week_done(&own->week);
	if (own->past[0].kind != INCIDENT_NONE)
		memcpy(job->past, own->past, sizeof(job->past));
}

static int merge_state_of_host(const struct jobs *j, struct job_entry *job,
                               const struct run_record *r, struct err *e)
{
	const struct json_value state = {.p = r->state.p, .len = r->state.len, .type = JSON_OBJECT};
	struct job_entry own = *job;
	struct job_entry sent = {
	    .host = job->host, .user = job->user, .name = job->name, .fails = 1};
	int result = job_read_state(&sent, &state, e);

	if (result == 0) {
		*job = sent;
		sent.week = (struct week){0};
		merge_job_history(job, &own);
		job->problems = own.problems;
		job->problem_count = own.problem_count;
		job->incident = own.incident;
		job->members = own.members;
		memcpy(job->share, own.share, sizeof(job->share));
		memcpy(job->alert_host, own.alert_host, sizeof(job->alert_host));
		if (mute_set_ns(&sent.mute) < MAX(mute_set_ns(&own.mute), r->until_ns))
			job->mute = own.mute;
		/*
		 * The host knows the same failed runs and has no incident, so it has already
		 * resolved the incident.
		 */
		if (sent.incident.kind == INCIDENT_NONE && own.incident.notified_ns == 0 &&
		    own.failure.end_ns <= sent.failure.end_ns)
			incident_drop(&job->incident, r->at_ns);
		merge_incident(&job->incident, &sent.incident, r->at_ns);
		/*
		 * Another host has run the job since, and that host's state may yet resolve this
		 * incident.  Avoid repeating an alert that was already sent.
		 */
		if (incident_is_open(&job->incident) &&
		    sent.other_holds_ns > job_last_problem_ns(&sent))
			job->incident.notified_ns = sent.incident.notified_ns != 0
			                                ? sent.incident.notified_ns
			                                : job->incident.notified_ns;
		result = merge_problems(j, job, &sent, r->at_ns, e);
	}
	free(sent.problems);
	week_done(&sent.week);
	return result;
}

int job_merge_state(struct jobs *j, struct job_entry *job, const struct run_record *r,
                    struct err *e)
{
	struct job_entry member = {
	    .host = jobs_find_host(j, r->host), .user = job->user, .name = job->name};
	int result;

	if (!job_is_shared(job))
		return merge_state_of_host(j, job, r, e);
	result = merge_state_of_host(j, &member, r, e);
	if (result == 0)
		job_absorb(j, job, &member);
	free(member.problems);
	week_done(&member.week);
	return result;
}

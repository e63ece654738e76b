#include "vigil/run/run_record.h"

#include <errno.h>
#include <stdio.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/trace.h"
#include "vigil/member.h"
#include "vigil/run/problem_list.h"

#define STATUS_IOERR    74
#define STATUS_TEMPFAIL 75

const char *const record_types[RECORD_KINDS] = {"RunBegan",     "RunEnded",    "JobMuted",
                                                "JobForgotten", "TroubleTold", "JobSaid",
                                                "JobScheduled", "JobState",    "ProblemMuted"};
static const char *const control_names[RECORD_KINDS] = {[RECORD_MUTE] = "mute",
                                                        [RECORD_FORGET] = "forget",
                                                        [RECORD_NOTIFIED] = "told",
                                                        [RECORD_LOGGED] = "said",
                                                        [RECORD_SCHEDULED] = "schedule",
                                                        [RECORD_STATE] = "state",
                                                        [RECORD_PROBLEM_MUTE] = "mute problem"};
static const char *const incident_names[INCIDENT_KINDS] = {"none",   "late",     "missed", "hung",
                                                           "failed", "flapping", "gone",   "host"};

const char *incident_kind_name(enum incident_kind kind)
{
	return incident_names[kind];
}

const char *run_end_name(enum run_end end)
{
	static const char *const names[] = {"good", "failed", "left out", "lost"};

	return names[end];
}

static bool is_name_alnum(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

int record_check_name(const char *what, struct span name, size_t max, struct err *e)
{
	if (name.len == 0)
		return err_set(e, EINVAL, "the name of the %s is empty", what);
	if (name.len > max)
		return err_set(e, EINVAL, "the name of the %s has %zu bytes; the limit is %zu",
		               what, name.len, max);
	for (size_t i = 0; i < name.len; i++) {
		char c = name.p[i];

		if (is_name_alnum(c) || c == '_' || c == '+' || c == '@' ||
		    (i > 0 && (c == '.' || c == '-')))
			continue;
		return err_set(e, EINVAL,
		               "invalid %s name '%.*s': use only letters, digits and . _ - + @, "
		               "and do not begin with . or -",
		               what, (int)name.len, name.p);
	}
	return 0;
}

void record_put_stream(struct buf *b, const struct run_record *r)
{
	buf_add(b, r->host.p, r->host.len);
	if (r->job.len == 0)
		return;
	buf_add_char(b, ':');
	buf_add(b, r->user.p, r->user.len);
	buf_add_char(b, ':');
	buf_add(b, r->job.p, r->job.len);
}

void record_set_due_times(struct run_record *r, const struct schedule *s, schedule_east *east)
{
	if (r->due_ns == 0)
		r->due_ns = schedule_due_ns(s, r->at_ns, east);
	if (schedule_has_fixed_times(s) && r->end_ns > r->due_ns)
		r->next_ns = schedule_next_ns(s, r->end_ns, east);
	if (r->due_ns == SCHEDULE_NEVER)
		r->due_ns = 0;
	if (r->next_ns == SCHEDULE_NEVER)
		r->next_ns = 0;
}

/* ---- Writing. */

static void put_schedule_members(struct buf *b, const struct run_record *r)
{
	/* A schedule from a crontab may contain tabs, and the reader rejects escaped tabs. */
	member_put_plain(b, "every", r->every, RECORD_EVERY_MAX);
	member_put_plain(b, "zone", r->zone, RECORD_ZONE_MAX);
	member_put_time(b, "due", r->due_ns);
	if (r->grace_ns > 0)
		member_put_ms(b, "grace_ms", r->grace_ns);
	member_put_true(b, "grace_derived", r->is_grace_derived);
	if (r->fails > 1)
		json_add_u64(b, "fails", r->fails);
}

static void put_begin_members(struct buf *b, const struct run_record *r)
{
	member_put_text(b, "job", r->job);
	member_put_time(b, "begin", r->at_ns);
	put_schedule_members(b, r);
	member_put_true(b, "superseded", r->is_superseded);
	member_put_true(b, "open", r->is_open || r->is_watched);
	member_put_true(b, "watched", r->is_watched);
	member_put_text(b, "trace", r->trace);
	member_put_time(b, "limit", r->limit_ns);
	member_put_plain(b, "command", r->command, RECORD_COMMAND_MAX);
	member_put_plain(b, "rid", r->rid, RECORD_ID_MAX);
	member_put_plain(b, "replaces", r->replaces, RECORD_ID_MAX);
}

static void put_status_members(struct buf *b, const struct run_record *r)
{
	const bool is_overruled = r->is_status_ok || r->broken_rule.len > 0;

	json_add_u64(b, "status", is_overruled ? r->end == RUN_FAILED : (uint64_t)r->status);
	if (is_overruled)
		json_add_u64(b, "exit", (uint64_t)r->status);
	member_put_plain(b, "broken_rule", r->broken_rule, RECORD_RULE_MAX);
	measurement_put(b, &r->measured);
}

static void put_end_members(struct buf *b, const struct run_record *r)
{
	member_put_time(b, "end", r->end_ns);
	member_put_time(b, "next", r->next_ns);
	member_put_text(b, "share", r->share);
	if (r->end == RUN_LOST) {
		member_put_true(b, "lost", true);
		return;
	}
	member_put_ms(b, "took_ms", r->took_ns);
	put_status_members(b, r);
	if (r->signal != 0)
		json_add_u64(b, "signal", (uint64_t)r->signal);
	member_put_true(b, "timeout", r->timed_out);
	member_put_ms(b, "cpu_ms", r->cpu_ns);
	json_add_u64(b, "memory_kb", r->memory / 1024 < INT32_MAX ? r->memory / 1024 : INT32_MAX);
	member_put_true(b, "failed", r->end == RUN_FAILED && record_classify_end(r) != RUN_FAILED);
	member_put_text(b, "skipped", span_str(skip_reason_name(r->skip)));
	member_put_plain(b, "skip_detail", r->skip_detail, RECORD_DETAIL_MAX);
	json_add_optional(b, "problems", r->problems);
}

static void put_control_members(struct buf *b, const struct run_record *r)
{
	member_put_text(b, "job", r->job);
	member_put_text(b, "order", span_str(control_names[r->kind]));
	member_put_time(b, "at", r->at_ns);
	member_put_time(b, "until", r->until_ns);
	member_put_true(b, "server", r->is_from_server);
	if (r->kind == RECORD_LOGGED) {
		member_put_text(b, "run", r->run);
		json_add_optional(b, "output", r->output);
	}
	member_put_plain(b, "command", r->command, RECORD_COMMAND_MAX);
	if (r->kind == RECORD_SCHEDULED) {
		put_schedule_members(b, r);
		member_put_true(b, "crontab", r->is_from_crontab);
		member_put_true(b, r->line == LINE_PRESENT ? "has_line" : "lost_line",
		                r->line != LINE_UNKNOWN);
	}
	if (r->kind == RECORD_STATE) {
		member_put_time(b, "since", r->since_ns);
		member_put_text(b, "share", r->share);
		json_add_optional(b, "state", r->state);
	}
	if (r->kind == RECORD_NOTIFIED)
		member_put_text(b, "trouble", span_str(incident_kind_name(r->incident)));
	member_put_text(b, "note", r->note);
	if (r->kind != RECORD_NOTIFIED)
		return;
	member_put_time(b, "since", r->since_ns);
	member_put_true(b, "over", r->is_resolved);
}

void record_put_begin(struct buf *b, const struct run_record *r)
{
	buf_add_char(b, '{');
	member_put_text(b, "user", r->user);
	put_begin_members(b, r);
	buf_add_str(b, "}\n");
}

void record_put_end(struct buf *b, const struct run_record *r, struct span output)
{
	buf_add_char(b, '{');
	put_end_members(b, r);
	json_add_optional(b, "tree", r->tree);
	/* The overview shares the output's room, so that the file fits in RECORD_FILE_MAX. */
	if (output.len + r->overview.len / 6 < RECORD_OUTPUT_MAX)
		json_add_optional(b, "overview", r->overview);
	member_put_text(b, "output", output);
	buf_add_str(b, "}\n");
}

void record_put_line(struct buf *b, const struct run_record *r)
{
	record_put_event(b, r);
	buf_add_char(b, '\n');
}

void record_put_event(struct buf *b, const struct run_record *r)
{
	buf_add_char(b, '{');
	member_put_text(b, "host", r->host);
	member_put_text(b, "user", r->user);
	if (r->kind == RECORD_BEGAN || r->kind == RECORD_ENDED)
		put_begin_members(b, r);
	else
		put_control_members(b, r);
	if (r->kind == RECORD_ENDED) {
		put_end_members(b, r);
		json_add_optional(b, "tree", r->tree);
		json_add_optional(b, "overview", r->overview);
		json_add_optional(b, "output", r->output);
	}
	buf_add_char(b, '}');
}

/* ---- Reading. */

static int get_name_member(const struct json_doc *d, const char *key, size_t max, struct span *ret,
                           struct err *e)
{
	if (member_get_text(d, key, max, ret, e) < 0)
		return -1;
	if (ret->p == NULL || record_check_name(key, *ret, max, e) == 0)
		return 0;
	e->code = EBADMSG;
	return -1;
}

static int get_raw_string_member(const struct json_doc *d, const char *key, struct span *ret,
                                 struct err *e)
{
	const struct json_value *v = json_find(d, key);

	if (v != NULL && v->type != JSON_STRING)
		return err_set(e, EBADMSG, "\"%s\" is not a string", key);
	if (v != NULL)
		*ret = (struct span){v->p, v->len};
	return 0;
}

/*
 * Reads the trace id and checks that it is hexadecimal. Another user may have written the record,
 * and the id is shown as part of a command for the reader to run.
 */
static int get_trace_member(const struct json_doc *d, struct span *ret, struct err *e)
{
	uint64_t ignored;

	if (member_get_text(d, "trace", TRACE_ID_LEN, ret, e) < 0)
		return -1;
	if (ret->len != 0 &&
	    (ret->len != TRACE_ID_LEN || text_get_hex(ret->p, TRACE_ID_LEN / 2, &ignored) < 0 ||
	     text_get_hex(ret->p + TRACE_ID_LEN / 2, TRACE_ID_LEN / 2, &ignored) < 0))
		return err_set(e, EBADMSG, "\"trace\" is not %d hex digits", TRACE_ID_LEN);
	return 0;
}

static int get_schedule_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	int fails = 1;

	if (member_get_text(d, "every", RECORD_EVERY_MAX, &r->every, e) < 0 ||
	    member_get_text(d, "zone", RECORD_ZONE_MAX, &r->zone, e) < 0 ||
	    member_get_time(d, "due", &r->due_ns, e) < 0 ||
	    member_get_ms(d, "grace_ms", &r->grace_ns, e) < 0 ||
	    member_get_int(d, "fails", RECORD_FAILS_MAX, &fails, e) < 0)
		return -1;
	r->is_grace_derived = member_is_true(d, "grace_derived");
	r->fails = fails > 0 ? (uint32_t)fails : 1;
	return 0;
}

static int get_begin_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	if (get_name_member(d, "job", RECORD_NAME_MAX, &r->job, e) < 0 ||
	    member_get_time(d, "begin", &r->at_ns, e) < 0 || get_schedule_members(d, r, e) < 0 ||
	    get_trace_member(d, &r->trace, e) < 0 ||
	    member_get_time(d, "limit", &r->limit_ns, e) < 0 ||
	    member_get_text(d, "command", RECORD_COMMAND_MAX, &r->command, e) < 0 ||
	    member_get_text(d, "rid", RECORD_ID_MAX, &r->rid, e) < 0 ||
	    member_get_text(d, "replaces", RECORD_ID_MAX, &r->replaces, e) < 0)
		return -1;
	if (r->job.len == 0 || r->at_ns == 0)
		return err_set(e, EBADMSG, "a run needs \"job\" and \"begin\"");
	r->is_superseded = member_is_true(d, "superseded");
	r->is_watched = member_is_true(d, "watched");
	r->is_open = member_is_true(d, "open") && !r->is_watched;
	r->kind = RECORD_BEGAN;
	return 0;
}

enum run_end record_classify_end(const struct run_record *r)
{
	if (r->broken_rule.len > 0 || r->is_status_ok)
		return r->broken_rule.len > 0 ? RUN_FAILED : RUN_SUCCEEDED;
	if (r->skip != SKIP_NONE || r->status == STATUS_TEMPFAIL)
		return RUN_SKIPPED;
	if ((r->status == 1 || r->status == STATUS_IOERR) && problem_list_has_problems(r->problems))
		return RUN_SUCCEEDED;
	return r->status == 0 ? RUN_SUCCEEDED : RUN_FAILED;
}

void record_set_overview(struct run_record *r, struct span json)
{
	struct json_doc d;
	struct err ignored;

	if (json.len > 0 && json.len <= RECORD_OVERVIEW_MAX &&
	    memchr(json.p, '\n', json.len) == NULL && memchr(json.p, '\r', json.len) == NULL &&
	    json_scan(json.p, json.len, &d, &ignored) == 0 && d.value.type == JSON_OBJECT)
		r->overview = (struct span){d.value.p, d.value.len};
}

/* Reads the skip reason and the problem list that tools inside the run sent to the wrapper. */
static int get_notice_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	const struct json_value *problems = json_find(d, "problems");
	const struct json_value *overview = json_find(d, "overview");
	struct span skipped;

	if (overview != NULL)
		record_set_overview(r, (struct span){overview->p, overview->len});
	if (member_get_text(d, "skipped", RECORD_DETAIL_MAX, &skipped, e) < 0 ||
	    member_get_text(d, "skip_detail", RECORD_DETAIL_MAX, &r->skip_detail, e) < 0)
		return -1;
	r->skip = skipped.len > 0 ? skip_reason_parse(skipped) : SKIP_NONE;
	if (problems == NULL)
		return 0;
	if (problems->type != JSON_ARRAY)
		return err_set(e, EBADMSG, "\"problems\" is not an array");
	r->problems = (struct span){problems->p, problems->len};
	return 0;
}

static int get_rule_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	r->is_status_ok = r->status == 0 && json_find(d, "exit") != NULL;
	if (member_is_true(d, "measures"))
		r->measured = measurement_read(&d->value);
	return member_get_int(d, "exit", 255, &r->status, e) < 0
	           ? -1
	           : member_get_text(d, "broken_rule", RECORD_RULE_MAX, &r->broken_rule, e);
}

/*
 * Reads the end of a run.  `d` is the second line of a file, or an event that contains both lines.
 */
static int get_end_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	int memory = 0;

	if (member_get_time(d, "end", &r->end_ns, e) < 0 ||
	    member_get_ms(d, "took_ms", &r->took_ns, e) < 0 ||
	    member_get_ms(d, "cpu_ms", &r->cpu_ns, e) < 0 ||
	    member_get_int(d, "status", 255, &r->status, e) < 0 ||
	    member_get_int(d, "signal", 127, &r->signal, e) < 0 ||
	    member_get_int(d, "memory_kb", INT32_MAX, &memory, e) < 0)
		return -1;
	if (r->end_ns == 0)
		return err_set(e, EBADMSG, "a finished run needs \"end\"");
	if (get_raw_string_member(d, "output", &r->output, e) < 0 ||
	    get_raw_string_member(d, "tree", &r->tree, e) < 0 ||
	    get_name_member(d, "share", RECORD_SHARE_MAX, &r->share, e) < 0 ||
	    member_get_time(d, "next", &r->next_ns, e) < 0 || get_notice_members(d, r, e) < 0 ||
	    get_rule_members(d, r, e) < 0)
		return -1;
	r->memory = (uint64_t)memory * 1024;
	r->timed_out = member_is_true(d, "timeout");
	if (member_is_true(d, "lost"))
		r->end = RUN_LOST;
	else
		r->end = member_is_true(d, "failed") ? RUN_FAILED : record_classify_end(r);
	r->kind = RECORD_ENDED;
	return 0;
}

static int get_notified_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	struct span word;

	if (member_get_text(d, "trouble", 16, &word, e) < 0 ||
	    member_get_time(d, "since", &r->since_ns, e) < 0)
		return -1;
	for (int kind = 1; kind < INCIDENT_KINDS; kind++)
		if (span_is(word, span_str(incident_names[kind])))
			r->incident = (enum incident_kind)kind;
	if (r->incident == INCIDENT_NONE)
		return err_set(e, EBADMSG, "\"trouble\" has an unknown value");
	r->is_resolved = member_is_true(d, "over");
	return 0;
}

static int get_state_members(const struct json_doc *d, struct run_record *r, struct err *e)
{
	const struct json_value *state = json_find(d, "state");

	if (state == NULL || state->type != JSON_OBJECT)
		return err_set(e, EBADMSG, "\"state\" is not an object");
	r->state = (struct span){state->p, state->len};
	if (get_name_member(d, "share", RECORD_SHARE_MAX, &r->share, e) < 0)
		return -1;
	return member_get_time(d, "since", &r->since_ns, e);
}

/*
 * Reads a control record.  Its "order" member must match `kind`, which for an event comes from the
 * event's type.
 */
static int get_control_members(const struct json_doc *d, enum run_record_kind kind,
                               struct run_record *r, struct err *e)
{
	struct span word;

	if (member_get_text(d, "order", 16, &word, e) < 0 ||
	    get_name_member(d, "job", RECORD_NAME_MAX, &r->job, e) < 0 ||
	    member_get_time(d, "at", &r->at_ns, e) < 0 ||
	    member_get_text(d, "command", RECORD_COMMAND_MAX, &r->command, e) < 0 ||
	    member_get_text(d, "note", PROBLEM_ID_MAX, &r->note, e) < 0 ||
	    member_get_time(d, "until", &r->until_ns, e) < 0)
		return -1;
	if (!span_is(word, span_str(control_names[kind])))
		return err_set(e, EBADMSG, "\"order\" is not \"%s\"", control_names[kind]);
	/*
	 * "job" may be missing if the record is about a host: a notification, a mute, or the
	 * removal of the whole host.
	 */
	if (r->at_ns == 0 ||
	    (r->job.len == 0 && kind != RECORD_NOTIFIED && !record_kind_is_mute(kind) &&
	     (kind != RECORD_FORGET || r->host.len == 0)))
		return err_set(e, EBADMSG, "a control record needs \"job\" and \"at\"");
	r->kind = kind;
	r->is_from_server = member_is_true(d, "server");
	if (kind == RECORD_STATE)
		return get_state_members(d, r, e);
	if (kind == RECORD_SCHEDULED) {
		r->is_from_crontab = member_is_true(d, "crontab");
		r->line = member_is_true(d, "has_line")    ? LINE_PRESENT
		          : member_is_true(d, "lost_line") ? LINE_REMOVED
		                                           : LINE_UNKNOWN;
		return get_schedule_members(d, r, e);
	}
	if (kind == RECORD_LOGGED)
		return member_get_text(d, "run", RECORD_ID_MAX, &r->run, e) < 0
		           ? -1
		           : get_raw_string_member(d, "output", &r->output, e);
	return kind == RECORD_NOTIFIED ? get_notified_members(d, r, e) : 0;
}

static int scan_record_object(struct span text, struct json_doc *d, struct err *e)
{
	if (json_scan(text.p, text.len, d, e) < 0)
		return -1;
	if (d->value.type != JSON_OBJECT)
		return err_set(e, EBADMSG, "it is not a JSON object");
	return 0;
}

static int parse_run_first_line(struct span line, struct run_record *ret, struct err *e)
{
	const struct json_value *order;
	struct json_doc d;

	if (scan_record_object(line, &d, e) < 0)
		return -1;
	if (get_name_member(&d, "user", RECORD_USER_MAX, &ret->user, e) < 0)
		return -1;
	order = json_find(&d, "order");
	if (order == NULL)
		return get_begin_members(&d, ret, e);
	if (get_name_member(&d, "host", RECORD_HOST_MAX, &ret->host, e) < 0)
		return -1;
	if (json_string_is(order, control_names[RECORD_PROBLEM_MUTE]))
		return get_control_members(&d, RECORD_PROBLEM_MUTE, ret, e);
	return get_control_members(&d, json_string_is(order, "mute") ? RECORD_MUTE : RECORD_FORGET,
	                           ret, e);
}

int record_read_file(struct span text, struct run_record *ret, struct err *e)
{
	struct span rest = text;
	const struct span first = span_cut(&rest, '\n');
	struct json_doc d;

	*ret = (struct run_record){.fails = 1};
	if (text.len > RECORD_FILE_MAX)
		return err_set(e, EBADMSG, "it has more than %u bytes", RECORD_FILE_MAX);
	if (rest.p == NULL)
		return err_set(e, EBADMSG, "its first line is incomplete");
	if (parse_run_first_line(first, ret, e) < 0)
		return -1;
	if (ret->kind != RECORD_BEGAN || rest.len == 0 || rest.p[rest.len - 1] != '\n')
		return 0;
	return scan_record_object(rest, &d, e) < 0 ? -1 : get_end_members(&d, ret, e);
}

int record_read_event(struct span type, struct span data, struct run_record *ret, struct err *e)
{
	enum run_record_kind kind = RECORD_BEGAN;
	struct json_doc d;

	*ret = (struct run_record){.fails = 1};
	/* A larger event would not fit into a report, and would block all later events. */
	if (data.len > RECORD_EVENT_MAX)
		return err_set(e, EBADMSG, "it has more than %u bytes", RECORD_EVENT_MAX);
	while (kind < RECORD_KINDS && !span_is(type, span_str(record_types[kind])))
		kind++;
	if (kind == RECORD_KINDS)
		return err_set(e, EBADMSG, "unknown record type '%.*s'", (int)type.len, type.p);
	if (scan_record_object(data, &d, e) < 0 ||
	    get_name_member(&d, "host", RECORD_HOST_MAX, &ret->host, e) < 0 ||
	    get_name_member(&d, "user", RECORD_USER_MAX, &ret->user, e) < 0)
		return -1;
	if (ret->host.len == 0 ||
	    (ret->user.len == 0 && kind != RECORD_NOTIFIED && kind != RECORD_FORGET &&
	     (!record_kind_is_mute(kind) || json_find(&d, "job") != NULL)))
		return err_set(e, EBADMSG, "an event needs \"host\" and \"user\"");
	if (kind != RECORD_BEGAN && kind != RECORD_ENDED)
		return get_control_members(&d, kind, ret, e);
	if (get_begin_members(&d, ret, e) < 0)
		return -1;
	return kind == RECORD_BEGAN ? 0 : get_end_members(&d, ret, e);
}

void run_put_duration(struct buf *b, int64_t ns)
{
	static const struct {
		const char *unit;
		int64_t s;
	} units[] = {{"d", 86400}, {"h", 3600}, {"m", 60}, {"s", 1}};
	const int64_t ms = ns / 1000000;
	int64_t s = ms / 1000;

	if (s == 0) {
		buf_printf(b, "%jdms", (intmax_t)(ms > 0 ? ms : 0));
		return;
	}
	for (size_t i = 0; i < 4; i++) {
		if (s < units[i].s)
			continue;
		buf_printf(b, "%jd%s", (intmax_t)(s / units[i].s), units[i].unit);
		s %= units[i].s;
		if (i < 3 && s / units[i + 1].s > 0)
			buf_printf(b, "%jd%s", (intmax_t)(s / units[i + 1].s), units[i + 1].unit);
		return;
	}
}

void record_make_server_name(char to[RECORD_HOST_MAX + 1], const char *prefix, const char *host)
{
	struct err ignored;

	snprintf(to, RECORD_HOST_MAX + 1, "%s%s", prefix, host);
	for (char *p = to; *p != '\0'; p++)
		if (record_check_name("host", (struct span){p, 1}, 1, &ignored) < 0 && *p != '.')
			*p = '-';
}

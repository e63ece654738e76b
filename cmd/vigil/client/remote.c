/* remote: the requests to a server of vigil ls, vigil mute and vigil forget. */
#include <stdio.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_each.h"
#include "base/text.h"
#include "os/clock.h"
#include "server.h"
#include "tool/out.h"
#include "tool/store/daemon_client.h"
#include "tool/table.h"
#include "vigil.h"
#include "vigil/member.h"

/* ---- The server. */

static int classify_vigil_reply(const struct http_in *in, enum httpc_outcome outcome, bool writes)
{
	unsigned status = http_in_status(in);

	(void)outcome;
	if (status == 200 || (status == 404 && writes))
		return 0;
	if (status == 401 || status == 403)
		return EPERM;
	return status >= 500 ? REMOTE_BUSY : REMOTE_UNSUPPORTED;
}

static const struct remote_kind api = {.classify_reply = classify_vigil_reply};
static const struct daemon_kind vigil_server = {
    .store = {.variable = "VIGIL_STORE", .url = "http://127.0.0.1:8520", .kinds = STORE_DAEMON},
    .port = 8520,
    .api = &api,
};

bool store_names_server(const char *given)
{
	const char *store = given != NULL ? given : tool_env("VIGIL_STORE");

	return store != NULL &&
	       (strncasecmp(store, "http:", 5) == 0 || strncasecmp(store, "https:", 6) == 0 ||
	        strncasecmp(store, "unix:", 5) == 0);
}

/* ---- The table. */

static void add_json_member_cell(struct table *t, const struct json_value *row, const char *key)
{
	struct json_value v = json_each_find(row, key);
	struct buf b = {0};

	out_add_json_text(&b, &v);
	if (v.type == JSON_NUMBER)
		buf_add(&b, v.p, v.len);
	table_add(t, b.data, b.len);
	buf_done(&b);
}

static int64_t json_member_time_ns(const struct json_value *row, const char *key)
{
	struct json_value v = json_each_find(row, key);
	struct err ignored;
	int64_t ns;

	return v.type != JSON_STRING || text_get_time(v.p + 1, v.len - 2, &ns, &ignored) < 0 ? 0
	                                                                                     : ns;
}

static void add_remote_duration_cell(struct table *t, const struct json_value *row)
{
	struct json_value v = json_each_find(row, "took_ms");
	struct buf b = {0};
	int64_t ms;

	if (v.type == JSON_NUMBER && json_get_i64(&v, &ms))
		jobs_put_duration(&b, ms * CLOCK_NS_PER_MS);
	table_add(t, b.data, b.len);
	buf_done(&b);
}

static void add_remote_state_cell(struct table *t, const struct json_value *row)
{
	struct json_value incident = json_each_find(row, "trouble");
	struct json_value state = json_each_find(row, "state");
	struct json_value skipped = json_each_find(row, "skipped");
	int64_t since_ns =
	    incident.type == JSON_OBJECT ? json_member_time_ns(&incident, "since") : 0;
	struct buf b = {0};

	out_add_json_text(&b, &state);
	if (since_ns != 0) {
		buf_add_str(&b, " since ");
		jobs_put_local_time(&b, since_ns, clock_utc_offset_s);
	}
	if (skipped.type == JSON_STRING)
		buf_printf(&b, "%s: %s", json_string_is(&state, "skipped") ? "" : ", skipped",
		           skip_reason_text(
			       skip_reason_parse((struct span){skipped.p + 1, skipped.len - 2})));
	if (json_each_find(row, "every").type == JSON_NONE)
		buf_add_str(&b, ", no schedule");
	if (json_member_time_ns(row, "muted") != 0)
		buf_add_str(&b, ", muted");
	table_add(t, b.data, b.len);
	buf_done(&b);
}

static void print_remote_job_rows(struct span lines)
{
	const int64_t now_ns = clock_wall_ns();
	struct table t = {0};
	struct json_doc row;
	struct err e;

	add_job_heading(&t, true);
	for (struct span line; span_next_line(&lines, &line);) {
		if (json_scan(line.p, line.len, &row, &e) < 0)
			tool_die(TOOL_DATA, &e);
		add_json_member_cell(&t, &row.value, "host");
		add_json_member_cell(&t, &row.value, "user");
		add_json_member_cell(&t, &row.value, "job");
		add_job_time_cell(&t, json_member_time_ns(&row.value, "last_ok"), now_ns);
		add_remote_duration_cell(&t, &row.value);
		add_json_member_cell(&t, &row.value, "status");
		add_remote_state_cell(&t, &row.value);
	}
	table_print(&t);
}

int list_jobs_of_server(const char *given, bool as_json)
{
	struct daemon_client st = {.given = given};
	struct remote_request q = {.method = "GET"};
	struct span body;

	client_init(&st, &vigil_server);
	remote_request_begin(&q, "GET", "/v1/jobs", span_str(""));
	remote_request_param(&q, "lines", NULL);
	body = http_in_body(client_request_or_die(&st, &q));
	if (as_json)
		tool_show(body.p, body.len);
	else if (body.len > 0)
		print_remote_job_rows(body);
	else
		explain_no("no job has reported yet");
	remote_request_done(&q);
	client_close(&st);
	return TOOL_OK;
}

uint64_t count_pending_messages_of_server(const char *given)
{
	struct daemon_client st = {.given = given};
	struct remote_request q = {.method = "GET"};
	const struct json_value *pending;
	struct json_doc doc;
	struct span body;
	uint64_t count;
	struct err e;

	client_init(&st, &vigil_server);
	remote_request_begin(&q, "GET", "/v1/jobs", span_str(""));
	remote_request_param(&q, "max", "0");
	body = http_in_body(client_request_or_die(&st, &q));
	if (json_scan(body.p, body.len, &doc, &e) < 0)
		tool_die(TOOL_DATA, &e);
	pending = json_find(&doc, "untold");
	if (pending == NULL || json_get_u64(pending, &count, &e) < 0)
		tool_dief(TOOL_DATA, "the server's reply lacks the number of pending messages");
	remote_request_done(&q);
	client_close(&st);
	return count;
}

/* ---- Mute and forget. */

static void add_name_param(struct remote_request *q, const char *key, struct span name)
{
	char text[RECORD_NAME_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.p);
	remote_request_param(q, key, text);
}

static bool read_remote_job_names(struct span line, struct run_record *ret)
{
	struct json_doc row;
	struct err ignored;

	return json_scan(line.p, line.len, &row, &ignored) == 0 &&
	       member_get_text(&row, "host", RECORD_HOST_MAX, &ret->host, &ignored) == 0 &&
	       member_get_text(&row, "user", RECORD_USER_MAX, &ret->user, &ignored) == 0 &&
	       member_get_text(&row, "job", RECORD_NAME_MAX, &ret->job, &ignored) == 0 &&
	       ret->host.len > 0 && ret->user.len > 0 && ret->job.len > 0;
}

/* Asks the server which job the operand refers to, and adds its names to the request. */
static void add_remote_job_params(struct daemon_client *st, struct remote_request *to,
                                  const char *operand)
{
	const char *colon = strrchr(operand, ':');
	struct remote_request q = {0};
	struct run_record found = {0};
	struct span lines;

	remote_request_begin(&q, "GET", "/v1/jobs", span_str(""));
	remote_request_param(&q, "lines", NULL);
	add_name_param(&q, "find", span_str(colon != NULL ? colon + 1 : operand));
	lines = http_in_body(client_request_or_die(st, &q));
	for (struct span line; span_next_line(&lines, &line);) {
		struct run_record r = {0};

		if (!read_remote_job_names(line, &r) || !job_names_match(&r, operand))
			continue;
		if (found.job.len > 0)
			tool_usage(
			    "several jobs are named '%s': specify one, such as %.*s:%.*s:%.*s",
			    operand, (int)r.host.len, r.host.p, (int)r.user.len, r.user.p,
			    (int)r.job.len, r.job.p);
		found = r;
	}
	if (found.job.len == 0)
		tool_dief(TOOL_NO, "there is no job '%s'", operand);
	add_name_param(to, "host", found.host);
	add_name_param(to, "user", found.user);
	add_name_param(to, "job", found.job);
	remote_request_done(&q);
}

void change_target_on_server(const char *given, struct job_target target, const char *duration)
{
	struct daemon_client st = {.given = given};
	struct remote_request q = {.writes = true, .idempotent = true};

	client_init(&st, &vigil_server);
	remote_request_begin(&q, "POST", duration != NULL ? "/v1/mute" : "/v1/forget",
	                     span_str(""));
	if (target.job != NULL)
		add_remote_job_params(&st, &q, target.job);
	else
		remote_request_param(&q, target.host != NULL ? "host" : "all", target.host);
	if (duration != NULL)
		remote_request_param(&q, "for", duration);
	if (http_in_status(client_request_or_die(&st, &q)) == 404)
		tool_dief(
		    TOOL_NO,
		    "the server does not know %s, or is too old to mute hosts; see 'vigil ls'",
		    target.job != NULL    ? target.job
		    : target.host != NULL ? target.host
					  : "--all");
	remote_request_done(&q);
	client_close(&st);
}

/* remote: the requests to a server of the verbs that accept -s URL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json.h"
#include "base/json/json_each.h"
#include "host_files.h"
#include "os/access/keyfile.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/report/table.h"
#include "tool/store/daemon_client.h"
#include "vigil.h"
#include "vigil/member.h"
#include "vigil/table/jobs.h"

#define KEY_VARIABLE "SHOAL_KEY_FILE"

/* ---- The server. */

static int classify_vigil_reply(const struct http_in *in, enum httpc_outcome outcome, bool writes)
{
	unsigned status = http_in_status(in);

	(void)outcome;
	if (status == 200 || ((status == 404 || status == 409) && writes))
		return 0;
	if (status == 401 || status == 403)
		return EPERM;
	return status >= 500 ? REMOTE_BUSY : REMOTE_UNSUPPORTED;
}

static const struct remote_kind api = {.classify_reply = classify_vigil_reply};
static const struct daemon_kind vigil_server = {
    .store = {.variable = "VIGIL_STORE",
              .url = "http://127.0.0.1:8520",
              .kinds = STORE_DAEMON,
              .allows_path = true},
    .port = 8520,
    .api = &api,
};

struct server_call {
	struct daemon_client client;
	struct remote_request request;
};

static void init_call(struct server_call *c, const char *given, const char *route)
{
	*c = (struct server_call){.client = {.given = given}, .request = {.method = "GET"}};
	client_init(&c->client, &vigil_server);
	remote_set_target(&c->request.target, &c->client.store.url, route);
}

/*
 * The settings of a fleet name the cluster key, which ordinary users cannot read.  The server needs
 * no key from its own host.
 */
static void open_call(struct server_call *c, const char *given, const char *route)
{
	const char *key = tool_env(KEY_VARIABLE);

	if (key != NULL && getenv(KEY_VARIABLE) == NULL && access(key, R_OK) < 0 && errno == EACCES)
		(void)setenv(KEY_VARIABLE, "", 1);
	init_call(c, given, route);
}

/* Selects the key of vigil's hosts, unless the caller's environment has chosen a key. */
static bool switch_to_hosts_key(struct server_call *c)
{
	static const char *const paths[] = {HOST_KEY_DIR "/vigil.key",
	                                    HOST_KEY_DIR "/vigil-hosts.key"};
	const char *given = c->client.given;
	struct err ignored;

	for (size_t i = 0; getenv(KEY_VARIABLE) == NULL && i < COUNT(paths); i++)
		if (keyfile_read(paths[i], c->client.store.key, NULL, &ignored) == 0 &&
		    setenv(KEY_VARIABLE, paths[i], 1) == 0) {
			client_close(&c->client);
			c->client = (struct daemon_client){.given = given};
			client_init(&c->client, &vigil_server);
			return true;
		}
	return false;
}

/* Sends a request, and exits on failure.  The reply is borrowed until the next request. */
static const struct http_in *call_server(struct server_call *c, const struct remote_request *q)
{
	const struct http_in *reply = NULL;
	struct err e;
	const int result = remote_call(&c->client.remote, q, &reply, &e);
	const bool lacks_key = !c->client.store.has_key && !c->client.store.key_is_token &&
	                       c->client.store.url.scheme == URL_HTTP;

	if (result < 0 && (e.code == EKEYREJECTED || (e.code == EPERM && lacks_key)) &&
	    switch_to_hosts_key(c))
		return client_request_or_die(&c->client, q);
	if (result < 0 && e.code == EPERM && lacks_key && strstr(e.msg, "token") == NULL)
		tool_dief(client_exit_status(&e),
		          "%s; reading and muting also need an access token, see vigil-serve(8)",
		          e.msg);
	(void)client_check(result, &e);
	return reply;
}

static void close_call(struct server_call *c)
{
	remote_request_done(&c->request);
	client_close(&c->client);
}

/* Sends the request.  The result is borrowed until the next request. */
static struct span fetch_body(struct server_call *c)
{
	return http_in_body(call_server(c, &c->request));
}

/* ---- The table. */

static void print_remote_job_rows(struct span lines)
{
	struct table t = {0};

	add_job_heading(&t, true);
	for (struct span line; span_next_line(&lines, &line);) {
		const struct json_doc row = parse_json_or_die(line);

		add_job_row(&t, &row, json_find(&row, "every") == NULL ? ", no schedule" : "");
	}
	table_print(&t);
}

/* A gone host has an open alert even if it has no job, and thus no row in the table. */
static void warn_about_gone_hosts(struct server_call *c)
{
	struct json_value reply, gone;
	struct json_member m;
	struct json_each it;

	remote_set_target(&c->request.target, &c->client.store.url, "/v1/jobs?max=0");
	reply = parse_json_or_die(fetch_body(c)).value;
	gone = json_each_find(&reply, "gone");
	tool_flush();
	for (json_each_begin(&it, &gone); json_each_next(&it, &m);) {
		const struct json_value host = json_each_find(&m.value, "host");

		if (host.type == JSON_STRING)
			tool_warn("host '%.*s' is gone; 'vigil forget --host' removes it",
			          (int)host.len - 2, host.p + 1);
	}
}

int list_jobs_of_server(const char *given, bool as_json)
{
	struct server_call c;
	struct span body;

	open_call(&c, given, "/v1/jobs?lines");
	body = fetch_body(&c);
	if (as_json)
		tool_show(body.p, body.len);
	else if (body.len > 0)
		print_remote_job_rows(body);
	else
		explain_no("no job has reported yet");
	if (!as_json)
		warn_about_gone_hosts(&c);
	close_call(&c);
	return TOOL_OK;
}

uint64_t count_pending_messages_of_server(const char *given)
{
	struct json_value reply;
	struct server_call c;
	uint64_t count;

	open_call(&c, given, "/v1/jobs?max=0");
	reply = parse_json_or_die(fetch_body(&c)).value;
	count = json_each_u64(&reply, "untold", UINT64_MAX);
	if (count == UINT64_MAX)
		tool_dief(TOOL_DATA, "the server's reply lacks the number of pending messages");
	close_call(&c);
	return count;
}

/* ---- Requests about one job. */

static void add_name_param(struct remote_request *q, const char *key, struct span name)
{
	char text[RECORD_NAME_MAX + 1];

	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.p);
	remote_request_param(q, key, text);
}

/* Returns true if the operand names the job of a row, for a shared job by any of its hosts. */
static bool row_matches_operand(struct span line, const char *operand, struct run_record *ret)
{
	const struct json_doc row = parse_json_or_die(line);
	const struct json_value hosts = json_each_find(&row.value, "hosts");
	struct json_member m;
	struct json_each it;

	ret->host = member_text(&row, "host");
	ret->user = member_text(&row, "user");
	ret->job = member_text(&row, "job");
	json_each_begin(&it, &hosts);
	while (!job_names_match(ret, operand) && json_each_next(&it, &m) &&
	       m.value.type == JSON_STRING)
		ret->host = (struct span){m.value.p + 1, m.value.len - 2};
	return job_names_match(ret, operand);
}

/* Asks the server for rows that include all jobs that the operand can refer to. */
static struct span fetch_candidate_jobs(struct server_call *c, const char *operand)
{
	const char *colon = strrchr(operand, ':');
	struct remote_request q = {.method = "GET"};
	struct span lines;

	remote_set_target(&q.target, &c->client.store.url, "/v1/jobs?lines");
	add_name_param(&q, "find", span_str(colon != NULL ? colon + 1 : operand));
	lines = http_in_body(call_server(c, &q));
	remote_request_done(&q);
	return lines;
}

static bool next_matching_job(struct span *lines, const char *operand, struct run_record *ret)
{
	for (struct span line; span_next_line(lines, &line);)
		if (row_matches_operand(line, operand, ret))
			return true;
	return false;
}

/*
 * Returns the names of the job that the operand refers to.  Exits if no job matches, or if several
 * jobs do.  If is_any_host is true, jobs that differ only in their host count as the same job.
 */
static struct run_record find_remote_job(struct span lines, const char *operand, bool is_any_host)
{
	struct run_record found = {0}, r = {0};

	if (!next_matching_job(&lines, operand, &found))
		tool_dief(TOOL_NO, "there is no job '%s'", operand);
	while (next_matching_job(&lines, operand, &r))
		if (!is_any_host || !span_is(r.user, found.user))
			tool_usage(
			    "several jobs are named '%s': specify one, such as %.*s:%.*s:%.*s",
			    operand, (int)r.host.len, r.host.p, (int)r.user.len, r.user.p,
			    (int)r.job.len, r.job.p);
	return found;
}

static void add_job_params(struct remote_request *q, const struct run_record *names)
{
	if (names->host.len > 0)
		add_name_param(q, "host", names->host);
	add_name_param(q, "user", names->user);
	add_name_param(q, "job", names->job);
}

static void add_remote_job_params(struct server_call *c, const char *operand)
{
	const struct run_record r =
	    find_remote_job(fetch_candidate_jobs(c, operand), operand, false);

	add_job_params(&c->request, &r);
}

struct jobs *fetch_job_of_server(const char *given, const char *name, bool is_failure,
                                 struct buf *ret_run)
{
	struct err e = {.code = ENOMEM, .msg = "out of memory"};
	struct json_value reply, run, error;
	struct jobs *jobs = jobs_new();
	struct buf lines = {0};
	struct server_call c;

	open_call(&c, given, "/v1/job?runs=0");
	add_remote_job_params(&c, name);
	reply = parse_json_or_die(fetch_body(&c)).value;
	error = json_each_find(&reply, "error");
	if (error.type != JSON_NONE)
		tool_dief(TOOL_IOERR, "the server cannot read its store: %.*s", (int)error.len,
		          error.p);
	if (!json_each_text(&reply, "table", &lines))
		tool_dief(TOOL_CONFIG, "the reply is not from a vigil server; check its URL");
	if (jobs == NULL || jobs_load_lines(jobs, buf_span(&lines), &e) < 0)
		tool_fail(&e);
	run = json_each_find(&reply, "failure");
	if (!is_failure || run.type == JSON_NONE)
		run = json_each_find(&reply, "last");
	buf_add(ret_run, run.p, run.len);
	out_check_memory(ret_run);
	buf_done(&lines);
	close_call(&c);
	return jobs;
}

struct buf fetch_runs_of_server(const char *given, const char *name, uint64_t count,
                                bool has_output)
{
	struct buf lines = {0};
	struct server_call c;
	struct span body;

	open_call(&c, given, has_output ? "/v1/runs?output" : "/v1/runs");
	remote_request_param_u64(&c.request, "max", count);
	if (name != NULL)
		add_remote_job_params(&c, name);
	body = fetch_body(&c);
	buf_add(&lines, body.p, body.len);
	out_check_memory(&lines);
	close_call(&c);
	return lines;
}

/* `names` are those of the job, or NULL if the target is not a job. */
static void post_change(const char *given, struct job_target target, const struct run_record *names,
                        const char *duration)
{
	struct server_call c;
	unsigned status;

	open_call(&c, given, duration != NULL ? "/v1/mute" : "/v1/forget");
	c.request.method = "POST";
	c.request.writes = c.request.idempotent = true;
	if (names != NULL)
		add_job_params(&c.request, names);
	else if (target.problem != NULL)
		remote_request_param(&c.request, "problem", target.problem);
	else if (target.host == NULL)
		remote_request_param(&c.request, "all", NULL);
	if (target.host != NULL)
		remote_request_param(&c.request, target.problem != NULL ? "found_on" : "host",
		                     target.host);
	if (duration != NULL)
		remote_request_param(&c.request, "for", duration);
	status = http_in_status(call_server(&c, &c.request));
	if (status == 409)
		tool_usage("several hosts have a problem '%s'; add --host", target.problem);
	if (status == 404 && target.problem != NULL)
		tool_dief(TOOL_NO,
		          "the server has no open problem '%s'; 'vigil ls --json' lists the ids",
		          target.problem);
	if (status == 404)
		tool_dief(TOOL_NO, "the server does not know %s; see 'vigil ls'",
		          target.job != NULL    ? target.job
		          : target.host != NULL ? target.host
		                                : "--all");
	close_call(&c);
}

void change_target_on_server(const char *given, struct job_target target, const char *duration)
{
	struct run_record names;
	struct server_call c;
	bool is_any_host;

	if (target.job == NULL) {
		post_change(given, target, NULL, duration);
		return;
	}
	open_call(&c, given, "");
	/* A mute ends by itself, but a job that is forgotten by mistake is no longer watched. */
	is_any_host = duration != NULL && strchr(target.job, ':') == strrchr(target.job, ':');
	names = find_remote_job(fetch_candidate_jobs(&c, target.job), target.job, is_any_host);
	if (is_any_host)
		names.host = (struct span){0};
	post_change(given, target, &names, duration);
	close_call(&c);
}

int post_run_to_server(const char *given, const char *id, struct span text, int64_t timeout_ns,
                       struct err *e)
{
	const struct http_in *reply;
	struct server_call c;
	int r;

	init_call(&c, given, "/v1/run");
	remote_request_param(&c.request, "id", id);
	c.request.method = "POST";
	c.request.body = text;
	c.request.writes = c.request.idempotent = true;
	c.request.deadline_ns = clock_mono_ns() + timeout_ns;
	c.client.remote.retry_unreachable = true;
	c.client.remote.waits = NULL;
	r = remote_call(&c.client.remote, &c.request, &reply, e);
	if (c.client.remote.status == 404 || c.client.remote.status == 405)
		r = err_set(e, REMOTE_UNSUPPORTED,
		            "the server does not accept runs; check its URL");
	close_call(&c);
	return r;
}

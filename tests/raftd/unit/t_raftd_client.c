/* client: the requests and replies of the C client for raftd's API, against a scripted server. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "os/clock.h"
#include "os/wait.h"
#include "raftd/client/client.h"
#include "script_server.h"

#define ANSWER(status, index, length, body)                                           \
	"HTTP/1.1 " status "\r\nX-Consul-Index: " index "\r\nContent-Length: " length \
	"\r\n\r\n" body

#define ENTRY                                                                                 \
	"[{\"Key\":\"config\",\"Flags\":7,\"LockIndex\":1,\"CreateIndex\":3,\"ModifyIndex\":" \
	"9,\"Value\":\"b2xk\"}]"
#define SESSION "adf4238a-882b-9ddc-4a9d-5b6758e4159e"

struct client_world {
	struct script_server server;
	struct url url;
	struct remote remote;
	struct err e;
};

static void begin_server(struct client_world *w, const struct script *scripts, size_t count,
                         const char *cluster)
{
	char text[64];

	*w = (struct client_world){.remote = {.deadline_ns = wait_deadline_ms(60000)}};
	script_server_start(&w->server, NULL, scripts, count);
	snprintf(text, sizeof(text), "http://127.0.0.1:%u%s", w->server.port, cluster);
	if (url_parse(&w->url, text, &w->e) < 0)
		fail_msg("%s", w->e.msg);
}

static void begin_clients(struct client_world *w, const struct script *scripts, size_t count,
                          const char *cluster)
{
	begin_server(w, scripts, count, cluster);
	if (raftd_client_open(&w->remote, &(struct httpc_config){.url = &w->url}, &w->e) < 0)
		fail_msg("%s", w->e.msg);
}

static void begin_client(struct client_world *w, const struct script *script)
{
	begin_clients(w, script, 1, "");
}

/* Checks that the requests began with the lines in `want`, a NULL-terminated list, in order. */
static void end_client(struct client_world *w, const char *const *want)
{
	const char *at;

	raftd_client_close(&w->remote);
	url_done(&w->url);
	script_server_stop(&w->server);
	buf_add_char(&w->server.seen, '\0');
	at = w->server.seen.data;
	assert_non_null(at);
	for (; *want != NULL; want++) {
		const char *found = strstr(at, *want);

		if (found == NULL)
			fail_msg("no '%s' in:\n%s", *want, at);
		else
			at = found + strlen(*want);
	}
	script_server_done(&w->server);
}

static void key_is_read_and_updated_with_cas(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "9", "89", ENTRY), ANSWER("200 OK", "10", "4", "true"),
	              ANSWER("200 OK", "10", "5", "false"), ANSWER("404 Not Found", "10", "0", "")},
	    .end = SCRIPT_LINGER};
	struct raftd_write condition;
	struct buf value = {0};
	uint64_t index = 0;
	struct client_world w;

	(void)state;
	assert_int_equal(strlen(ENTRY), 89);
	begin_client(&w, &script);
	assert_int_equal(raftd_get(&w.remote, "config", &value, &index, &w.e), 1);
	assert_int_equal(index, 9);
	assert_int_equal(value.len, 3);
	assert_memory_equal(value.data, "old", 3);
	condition = (struct raftd_write){RAFTD_IF_INDEX(index)};
	assert_int_equal(
	    raftd_put(&w.remote, span_str("config"), span_str("new"), &condition, &w.e), 1);
	assert_int_equal(
	    raftd_put(&w.remote, span_str("config"), span_str("new"), &condition, &w.e), 0);
	assert_int_equal(raftd_get(&w.remote, "other", &value, &index, &w.e), 0);
	buf_done(&value);
	end_client(&w, (const char *[]){"GET /v1/kv/config HTTP", "PUT /v1/kv/config?cas=9 HTTP",
	                                "Idempotency-Key: ", "new", "PUT /v1/kv/config?cas=9 HTTP",
	                                "GET /v1/kv/other HTTP", NULL});
}

/* A verbatim copy of the example in client.h. */
static int change_config(struct url url, struct err *ret)
{
	struct buf value = {0};
	uint64_t index;
	struct err e;
	int n;

	struct httpc_config cfg = {.url = &url};
	struct remote r = {.deadline_ns = wait_deadline_ms(10000)};
	struct raftd_write unchanged;

	if (raftd_client_open(&r, &cfg, &e) < 0)
		fail_msg("%s", e.msg);
	n = raftd_get(&r, "config", &value, &index, &e);
	assert_int_equal(n, 1);
	unchanged = (struct raftd_write){RAFTD_IF_INDEX(index)};
	n = raftd_put(&r, span_str("config"), span_str("new"), &unchanged, &e);
	raftd_client_close(&r);

	buf_done(&value);
	*ret = e;
	return n;
}

static void usage_example_in_the_client_header_reads_and_updates_a_key(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "9", "89", ENTRY), ANSWER("200 OK", "10", "4", "true")},
	    .end = SCRIPT_LINGER};
	struct client_world w;

	(void)state;
	begin_server(&w, &script, 1, "");
	assert_int_equal(change_config(w.url, &w.e), 1);
	end_client(&w, (const char *[]){"GET /v1/kv/config HTTP", "PUT /v1/kv/config?cas=9 HTTP",
	                                "new", NULL});
}

static void a_session_locks_a_key(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "1", "45", "{\"ID\":\"" SESSION "\"}"),
	              ANSWER("200 OK", "2", "4", "true"), ANSWER("200 OK", "3", "4", "true"),
	              ANSWER("404 Not Found", "3", "0", "")},
	    .end = SCRIPT_LINGER};
	const struct raftd_session spec = {.name = span_str("vote"),
	                                   .ttl_ns = 15 * (uint64_t)CLOCK_NS_PER_SEC};
	struct buf id = {0};
	struct client_world w;

	(void)state;
	begin_client(&w, &script);
	assert_int_equal(raftd_session_create(&w.remote, &spec, true, &id, &w.e), 0);
	assert_int_equal(id.len, strlen(SESSION));
	assert_int_equal(raftd_put(&w.remote, span_str("leader"), span_str("me"),
	                           &(struct raftd_write){.acquire = {id.data, id.len}}, &w.e),
	                 1);
	assert_int_equal(raftd_put(&w.remote, span_str("leader"), span_str(""),
	                           &(struct raftd_write){.release = {id.data, id.len}}, &w.e),
	                 1);
	assert_int_equal(raftd_session_renew(&w.remote, (struct span){id.data, id.len}, &w.e), 0);
	buf_done(&id);
	end_client(&w, (const char *[]){"PUT /v1/session/create HTTP",
	                                "{\"Name\":\"vote\",\"TTL\":\"15s\"}",
	                                "PUT /v1/kv/leader?acquire=" SESSION " HTTP",
	                                "PUT /v1/kv/leader?release=" SESSION " HTTP",
	                                "PUT /v1/session/renew/" SESSION " HTTP", NULL});
}

static void session_can_be_created_without_any_settings(void **state)
{
	const char *const created = ANSWER("200 OK", "1", "45", "{\"ID\":\"" SESSION "\"}");
	const struct script script = {.lines = {created, created}, .end = SCRIPT_LINGER};
	struct raftd_session spec = {.no_checks = false};
	struct buf id = {0};
	struct client_world w;

	(void)state;
	begin_client(&w, &script);
	assert_int_equal(raftd_session_create(&w.remote, &spec, true, &id, &w.e), 0);
	spec.no_checks = true;
	assert_int_equal(raftd_session_create(&w.remote, &spec, true, &id, &w.e), 0);
	buf_done(&id);
	end_client(&w, (const char *[]){"\r\n\r\n{}", "\r\n\r\n{\"NodeChecks\":[]}", NULL});
}

static void blocking_query_waits_for_a_change(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "9", "89", ENTRY), ANSWER("200 OK", "9", "89", ENTRY),
	              ANSWER("200 OK", "12", "89", ENTRY), ANSWER("200 OK", "4", "89", ENTRY)},
	    .end = SCRIPT_LINGER};
	struct remote_request q = {.writes = false};
	const struct http_in *answer;
	uint64_t index = 0;
	struct client_world w;

	(void)state;
	begin_client(&w, &script);
	remote_request_begin(&q, "GET", RAFTD_KV, span_str("config"));
	assert_int_equal(raftd_wait_for_change(&w.remote, &q, &index, WAIT_FOREVER, &answer, &w.e),
	                 1);
	assert_int_equal(index, 9);
	assert_int_equal(raftd_wait_for_change(&w.remote, &q, &index, WAIT_FOREVER, &answer, &w.e),
	                 0);
	assert_int_equal(raftd_wait_for_change(&w.remote, &q, &index, WAIT_FOREVER, &answer, &w.e),
	                 1);
	assert_int_equal(index, 12);
	/* The store was restored. */
	assert_int_equal(raftd_wait_for_change(&w.remote, &q, &index, WAIT_FOREVER, &answer, &w.e),
	                 1);
	assert_int_equal(index, 0);
	remote_request_done(&q);
	end_client(&w, (const char *[]){"GET /v1/kv/config HTTP",
	                                "GET /v1/kv/config?index=9&wait=60000ms HTTP",
	                                "GET /v1/kv/config?index=9&wait=60000ms HTTP",
	                                "GET /v1/kv/config?index=12&wait=60000ms HTTP", NULL});
}

/* A write whose reply is lost may have been applied.  A refused write was not applied. */
static void write_with_a_lost_reply_is_reported_as_unknown_rather_than_refused(void **state)
{
	const struct script lost = {.lines = {NULL}, .end = SCRIPT_READ};
	const struct script refused = {
	    .lines = {ANSWER("500 Internal Server Error", "1", "15", "invalid session")},
	    .end = SCRIPT_LINGER};
	const struct raftd_write lock = {.acquire = span_str(SESSION)};
	struct client_world w;

	(void)state;
	begin_client(&w, &lost);
	assert_int_equal(raftd_put(&w.remote, span_str("k"), span_str("v"), &lock, &w.e), -1);
	assert_int_equal(w.e.code, REMOTE_UNKNOWN);
	end_client(&w, (const char *[]){"PUT /v1/kv/k?acquire=" SESSION " HTTP", NULL});
	begin_client(&w, &refused);
	assert_int_equal(raftd_put(&w.remote, span_str("k"), span_str("v"), &lock, &w.e), -1);
	assert_int_equal(w.e.code, REMOTE_REFUSED);
	end_client(&w, (const char *[]){"PUT /v1/kv/k?acquire=" SESSION " HTTP", NULL});
}

/* Consul has no cluster ids, so a session that it creates does not belong to the named cluster. */
static void server_outside_the_named_cluster_is_refused(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "1", "45", "{\"ID\":\"" SESSION "\"}")},
	    .end = SCRIPT_LINGER};
	const struct raftd_session spec = {.no_checks = true};
	struct buf id = {0};

	(void)state;
	for (int single = 0; single < 2; single++) {
		struct client_world w;

		begin_clients(&w, &script, 1, "?cluster=prod");
		w.remote.caller_retries = single;
		assert_int_equal(raftd_session_create(&w.remote, &spec, true, &id, &w.e), -1);
		assert_int_equal(w.e.code, EXDEV);
		end_client(&w, (const char *[]){"PUT /v1/session/create HTTP", NULL});
	}
}

/* A refused retry does not show whether the first attempt was applied. */
static void retried_write_has_an_unknown_outcome_if_no_attempt_succeeds(void **state)
{
	const struct script scripts[] = {
	    {.lines = {ANSWER("500 Internal Server Error", "1", "4", "lost")},
	     .end = SCRIPT_LINGER},
	    {.lines = {ANSWER("403 Forbidden", "1", "2", "no")}, .end = SCRIPT_LINGER}};
	const struct raftd_write again = {.repeats = true};
	struct client_world w;

	(void)state;
	begin_clients(&w, scripts, 2, "");
	assert_int_equal(raftd_put(&w.remote, span_str("k"), span_str("v"), &again, &w.e), -1);
	assert_int_equal(w.e.code, REMOTE_UNKNOWN);
	end_client(&w, (const char *[]){"PUT /v1/kv/k HTTP", "PUT /v1/kv/k HTTP", NULL});
}

/* The first of two hosts gets two requests, because its connection stays open after the first. */
static void write_outcome_stays_unknown_if_another_host_refuses_the_retry(void **state)
{
	const struct script lost[] = {
	    {.lines = {ANSWER("200 OK", "1", "2", "{}")}, .end = SCRIPT_READ},
	    {.lines = {NULL}, .end = SCRIPT_READ},
	};
	const struct script refuses[] = {
	    {.lines = {ANSWER("200 OK", "1", "2", "{}")}, .end = SCRIPT_LINGER},
	    {.lines = {ANSWER("403 Forbidden", "1", "2", "no")}, .end = SCRIPT_LINGER},
	};
	const struct raftd_write again = {.repeats = true};
	struct script_server other;
	struct client_world w;
	char hosts[32];

	(void)state;
	script_server_start(&other, NULL, refuses, 2);
	snprintf(hosts, sizeof(hosts), ",127.0.0.1:%u", other.port);
	begin_clients(&w, lost, 2, hosts);
	assert_int_equal(raftd_put(&w.remote, span_str("k"), span_str("v"), &again, &w.e), -1);
	assert_int_equal(w.e.code, REMOTE_UNKNOWN);
	end_client(&w, (const char *[]){"PUT /v1/kv/k HTTP", "PUT /v1/kv/k HTTP", NULL});
	script_server_stop(&other);
	script_server_done(&other);
}

static void malformed_reply_to_a_write_reports_an_unknown_outcome(void **state)
{
	const struct script script = {
	    .lines = {ANSWER("200 OK", "1", "2", "{\""), ANSWER("200 OK", "1", "2", "{\"")},
	    .end = SCRIPT_LINGER};
	struct raftd_txn t = {.repeats = false};
	struct json_doc d;
	struct client_world w;

	(void)state;
	begin_client(&w, &script);
	for (int reads = 0; reads < 2; reads++) {
		t.consistent = reads;
		raftd_txn_add(&t, &(struct raftd_operation){.verb = "get", .key = span_str("k")});
		assert_int_equal(raftd_txn_commit(&w.remote, &t, &d, &w.e), -1);
		assert_int_equal(w.e.code, reads ? REMOTE_UNREACHABLE : REMOTE_UNKNOWN);
	}
	end_client(&w, (const char *[]){"PUT /v1/txn", "PUT /v1/txn", NULL});
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(key_is_read_and_updated_with_cas),
	    cmocka_unit_test(usage_example_in_the_client_header_reads_and_updates_a_key),
	    cmocka_unit_test(a_session_locks_a_key),
	    cmocka_unit_test(session_can_be_created_without_any_settings),
	    cmocka_unit_test(blocking_query_waits_for_a_change),
	    cmocka_unit_test(write_with_a_lost_reply_is_reported_as_unknown_rather_than_refused),
	    cmocka_unit_test(server_outside_the_named_cluster_is_refused),
	    cmocka_unit_test(retried_write_has_an_unknown_outcome_if_no_attempt_succeeds),
	    cmocka_unit_test(write_outcome_stays_unknown_if_another_host_refuses_the_retry),
	    cmocka_unit_test(malformed_reply_to_a_write_reports_an_unknown_outcome),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

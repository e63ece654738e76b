/* httpc: kept-alive, lost and refused connections, and the outcome that a request then reports. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "httpc_check.h"
#include "os/clock.h"
#include "os/wait.h"

static void a_connection_serves_many_calls(void **state)
{
	START({{OK("1", "a"), OK("0", ""), OK("1", "c")}, SCRIPT_LINGER, false, NULL});

	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	expect_http_reply(&k, make_put_request("/b?x=1", "body"), 200, "");
	expect_http_reply(&k, make_put_request("/c", ""), 200, "c");
	stop_server_and_client(&s, &k, 1);
	expect_seen(&s, "GET /a HTTP/1.1\r\n");
	expect_seen(&s, "PUT /b?x=1 HTTP/1.1\r\n");
	expect_seen(&s, "Content-Length: 4\r\n");
	expect_seen(&s, "\r\n\r\nbody");
	expect_seen(&s, "Content-Length: 0\r\n");
	assert_int_equal(count_seen(&s, "Host: 127.0.0.1:"), 3);
	assert_int_equal(count_seen(&s, "Content-Length"), 2);
	script_server_done(&s);
}

/* Even a write can be sent on a new connection, because none of its bytes had been sent yet. */
static void connection_closed_while_idle_is_reopened(void **state)
{
	START({{OK("1", "a")}, SCRIPT_CLOSE, false, NULL},
	      {{OK("1", "b")}, SCRIPT_CLOSE, false, NULL});

	expect_http_reply(&k, make_put_request("/a", "x"), 200, "a");
	script_server_wait_closed(&s);
	expect_http_reply(&k, make_put_request("/b", "x"), 200, "b");
	stop_server_and_client(&s, &k, 2);
	script_server_done(&s);
}

static void read_is_retried_when_a_reused_connection_closes(void **state)
{
	START({{OK("1", "a")}, SCRIPT_READ, false, NULL},
	      {{OK("1", "b")}, SCRIPT_CLOSE, false, NULL});

	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	expect_http_reply(&k, make_get_request("/b"), 200, "b");
	stop_server_and_client(&s, &k, 2);
	assert_int_equal(count_seen(&s, "GET /b"), 2);
	script_server_done(&s);
}

static void write_is_not_retried_when_the_connection_closes(void **state)
{
	START({{OK("1", "a")}, SCRIPT_READ, false, NULL},
	      {{OK("1", "b")}, SCRIPT_CLOSE, false, NULL});

	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	expect_failure(&k, make_put_request("/b", "x"), ECONNRESET, HTTPC_UNKNOWN);
	stop_server_and_client(&s, &k, 1);
	assert_int_equal(count_seen(&s, "PUT /b"), 1);
	script_server_done(&s);
}

static void libcurl_reuses_a_connection_only_for_idempotent_requests(void **state)
{
	struct httpc_request write = make_put_request("/d", "x");

	START({{OK("1", "a"), OK("1", "b")}, SCRIPT_READ, false, NULL},
	      {{"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"}, SCRIPT_READ, false, NULL});

	httpc_free(k.c);
	k.c = httpc_new(&(struct httpc_config){.url = &k.url, .is_third_party = true}, &k.e);
	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	expect_http_reply(&k, make_get_request("/b"), 200, "b");
	assert_int_equal(k.outcome, HTTPC_NOT_DONE);
	/* The first connection loses this reply, so the 404 does not prove a failure. */
	expect_http_reply(&k, make_get_request("/c"), 404, "");
	assert_int_equal(k.outcome, HTTPC_UNKNOWN);
	/* The server is busy with the kept connection, and never reads the write's connection. */
	write.deadline_ns = wait_deadline_ms(100);
	assert_int_equal(client_call(&k, write), -1);
	assert_int_equal(k.e.code, ETIMEDOUT);
	client_done(&k);
	script_server_stop(&s);
	assert_int_equal(count_seen(&s, "GET /c"), 2);
	assert_int_equal(count_seen(&s, "PUT /d"), 0);
	script_server_done(&s);
}

static void connection_is_not_reused_after_close_or_excess_data(void **state)
{
	START({{"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 1\r\n\r\na"},
	       SCRIPT_LINGER,
	       false,
	       NULL},
	      {{"HTTP/1.0 200 OK\r\n\r\nto the end"}, SCRIPT_CLOSE, false, NULL},
	      {{OK("1", "cd")}, SCRIPT_LINGER, false, NULL},
	      {{OK("1", "d")}, SCRIPT_CLOSE, false, NULL});

	expect_http_reply(&k, make_put_request("/a", "x"), 200, "a");
	expect_http_reply(&k, make_put_request("/b", "x"), 200, "to the end");
	/* The server sends more than Content-Length, so the connection cannot be reused. */
	expect_http_reply(&k, make_put_request("/c", "x"), 200, "c");
	expect_http_reply(&k, make_put_request("/d", "x"), 200, "d");
	stop_server_and_client(&s, &k, 4);
	script_server_done(&s);
}

/* ---- Streamed replies. */

struct pieces {
	char text[64];
	size_t len;
	size_t stop_at;
};

static int take_piece(void *ctx, struct span data)
{
	struct pieces *p = ctx;

	assert_true(data.len > 0 && p->len + data.len < sizeof(p->text));
	memcpy(p->text + p->len, data.p, data.len);
	p->len += data.len;
	return p->len >= p->stop_at;
}

#define CHUNKED "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"

static void body_is_passed_to_the_callback_as_it_arrives(void **state)
{
	struct httpc_request r = make_get_request("/a");
	struct pieces p = {.stop_at = 60};

	START({{CHUNKED "3\r\nabc\r\n4\r\ndefg\r\n0\r\n\r\n", OK("3", "hij"),
	        "HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\nno"},
	       SCRIPT_LINGER,
	       false,
	       NULL});
	r.on_body_piece = take_piece;
	r.ctx = &p;
	expect_http_reply(&k, r, 200, "");
	expect_http_reply(&k, r, 200, "");
	assert_int_equal(p.len, 10);
	assert_memory_equal(p.text, "abcdefghij", 10);
	/* The body of an error reply is not passed to the callback. */
	expect_http_reply(&k, r, 404, "no");
	assert_int_equal(p.len, 10);
	stop_server_and_client(&s, &k, 1);
	script_server_done(&s);
}

static void partly_streamed_request_is_not_retried(void **state)
{
	struct httpc_request r = make_get_request("/a");
	struct pieces p = {.stop_at = 60};
	struct pieces few = {.stop_at = 2};

	START({{CHUNKED "3\r\nabc\r\n"}, SCRIPT_CLOSE, false, NULL},
	      {{CHUNKED "3\r\nabc\r\n"}, SCRIPT_LINGER, false, NULL});
	r.on_body_piece = take_piece;
	r.ctx = &p;
	expect_failure(&k, r, ECONNRESET, HTTPC_UNKNOWN);
	assert_int_equal(p.len, 3);
	r.ctx = &few;
	expect_failure(&k, r, ECANCELED, HTTPC_UNKNOWN);
	stop_server_and_client(&s, &k, 2);
	script_server_done(&s);
}

static void informational_replies_are_skipped(void **state)
{
	START({{"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n" OK("1",
	                                                                                      "a"),
	        OK("1", "c")},
	       SCRIPT_LINGER,
	       false,
	       NULL});
	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	expect_http_reply(&k, make_get_request("/c"), 200, "c");
	stop_server_and_client(&s, &k, 1);
	script_server_done(&s);
}

/* ---- Errors. */

static void truncated_reply_is_an_error(void **state)
{
	START({{"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf"}, SCRIPT_CLOSE, false, NULL},
	      {{"HTTP/1.1 200 OK\r\nConte"}, SCRIPT_CLOSE, false, NULL},
	      {{""}, SCRIPT_CLOSE, false, NULL},
	      {{CHUNKED "5\r\nabcde\r\n"}, SCRIPT_CLOSE, false, NULL});

	for (int i = 0; i < 4; i++)
		expect_failure(&k, make_put_request("/a", "x"), ECONNRESET, HTTPC_UNKNOWN);
	stop_server_and_client(&s, &k, 4);
	script_server_done(&s);
}

static void non_http_or_oversized_reply_is_an_error(void **state)
{
	char big[5100] = "HTTP/1.1 200 OK\r\nContent-Length: 5000\r\n\r\n";

	memset(big + strlen(big), 'x', 5000);
	START({{"SSH-2.0-OpenSSH_9.2\r\n"}, SCRIPT_LINGER, false, NULL},
	      {{big}, SCRIPT_LINGER, false, NULL}, {{OK("1", "a")}, SCRIPT_LINGER, false, NULL});

	expect_failure(&k, make_put_request("/a", "x"), EPROTO, HTTPC_UNKNOWN);
	expect_failure(&k, make_put_request("/a", "x"), EMSGSIZE, HTTPC_UNKNOWN);
	expect_http_reply(&k, make_put_request("/a", "x"), 200, "a");
	stop_server_and_client(&s, &k, 3);
	script_server_done(&s);
}

static void request_without_a_reply_times_out(void **state)
{
	struct httpc_request r = make_put_request("/a", "x");
	int64_t before = clock_mono_ns();

	START({{""}, SCRIPT_LINGER, false, NULL}, {{OK("1", "a")}, SCRIPT_LINGER, false, NULL});
	r.deadline_ns = wait_deadline_ms(SHORT_MS);
	expect_failure(&k, r, ETIMEDOUT, HTTPC_UNKNOWN);
	assert_true(clock_mono_ns() - before >= SHORT_MS * CLOCK_NS_PER_MS);
	/*
	 * The next request uses a new connection, so that a late reply to the first request cannot
	 * be mistaken for its reply.
	 */
	expect_http_reply(&k, make_put_request("/b", "x"), 200, "a");
	stop_server_and_client(&s, &k, 2);
	script_server_done(&s);
}

static void per_host_timeout_applies_without_a_deadline(void **state)
{
	struct httpc_request r = make_get_request("/a");

	START({{""}, SCRIPT_LINGER, false, NULL});
	r.deadline_ns = WAIT_FOREVER;
	r.answer_ns = SHORT_MS * CLOCK_NS_PER_MS;
	expect_failure(&k, r, ETIMEDOUT, HTTPC_UNKNOWN);
	stop_server_and_client(&s, &k, 1);
	script_server_done(&s);
}

#define PATIENCE_MS 1000

/* Lets the server send the next piece only after the per-host timeout has passed. */
static int take_late(void *ctx, struct span data)
{
	struct err e;

	(void)data;
	(void)wait_ready(NULL, 0, wait_deadline_ms(PATIENCE_MS), &e);
	sem_post(ctx);
	return 0;
}

static void per_host_timeout_does_not_end_a_reply_in_progress(void **state)
{
	struct httpc_request r = make_get_request("/a");
	sem_t go;

	START({{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na", "b"}, SCRIPT_LINGER, false, &go});
	sem_init(&go, 0, 0);
	r.deadline_ns = WAIT_FOREVER;
	r.answer_ns = PATIENCE_MS * CLOCK_NS_PER_MS;
	r.on_body_piece = take_late;
	r.ctx = &go;
	if (client_call(&k, r) < 0)
		fail_msg("%s", k.e.msg);
	stop_server_and_client(&s, &k, 1);
	script_server_done(&s);
	sem_destroy(&go);
}

/* The body is larger than the socket buffers, and the server does not read it. */
static void early_reply_is_read_while_the_body_is_being_sent(void **state)
{
	size_t size = (size_t)32 << 20;
	struct httpc_request r = make_put_request("/a", "");
	char *body = calloc(1, size);

	START(
	    {{"HTTP/1.1 413 Too Large\r\nContent-Length: 3\r\n\r\nbig"}, SCRIPT_LINGER, true, NULL},
	    {{OK("1", "a")}, SCRIPT_LINGER, false, NULL});
	assert_non_null(body);
	r.body = (struct span){body, size};
	expect_http_reply(&k, r, 413, "big");
	expect_http_reply(&k, make_put_request("/b", "x"), 200, "a");
	stop_server_and_client(&s, &k, 2);
	script_server_done(&s);
	free(body);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_connection_serves_many_calls),
	    cmocka_unit_test(connection_closed_while_idle_is_reopened),
	    cmocka_unit_test(read_is_retried_when_a_reused_connection_closes),
	    cmocka_unit_test(write_is_not_retried_when_the_connection_closes),
	    cmocka_unit_test(libcurl_reuses_a_connection_only_for_idempotent_requests),
	    cmocka_unit_test(connection_is_not_reused_after_close_or_excess_data),
	    cmocka_unit_test(body_is_passed_to_the_callback_as_it_arrives),
	    cmocka_unit_test(partly_streamed_request_is_not_retried),
	    cmocka_unit_test(informational_replies_are_skipped),
	    cmocka_unit_test(truncated_reply_is_an_error),
	    cmocka_unit_test(non_http_or_oversized_reply_is_an_error),
	    cmocka_unit_test(request_without_a_reply_times_out),
	    cmocka_unit_test(per_host_timeout_applies_without_a_deadline),
	    cmocka_unit_test(per_host_timeout_does_not_end_a_reply_in_progress),
	    cmocka_unit_test(early_reply_is_read_while_the_body_is_being_sent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

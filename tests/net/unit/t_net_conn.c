/*
 * Tests the HTTP server's connections with well-behaved and misbehaving clients.  All tests run
 * twice, unencrypted and with the cluster key, because encryption must not change the behavior.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <poll.h>
#include <string.h>

#include "conn_world.h"
#include "fail_alloc.h"
#include "http_probes.h"

#define GET_OF(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static const unsigned char *key; /* the clients' key in this round, or NULL */

static void begin(struct conn_world *w)
{
	w->cfg.key = conn_world_key;
	conn_world_begin(w);
	assert_true(conn_world_connect(w, 0, key));
}

static bool ended(const struct conn_world *w, int i)
{
	return w->clients[i].ended;
}

static size_t count(const struct conn_world *w, int i, const char *what)
{
	struct span left = {w->clients[i].got.data, w->clients[i].got.len};
	const char *at;
	size_t n = 0;

	while (left.len > 0 && (at = memmem(left.p, left.len, what, strlen(what))) != NULL) {
		left.len -= (size_t)(at + 1 - left.p);
		left.p = at + 1;
		n++;
	}
	return n;
}

static void a_connection_serves_many_requests(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	for (int i = 1; i <= 3; i++) {
		conn_world_send(&w, 0, GET_OF("/now"));
		conn_world_until(&w, count(&w, 0, "\r\n\r\n/now") == (size_t)i);
	}
	assert_int_equal(w.sealed, key != NULL ? 3 : 0);
	conn_world_send(&w, 0, "GET /last HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "\r\n\r\n/last"));
	/* The channel was closed cleanly, not truncated. */
	assert_true(key == NULL || channel_has_ended(w.clients[0].seal));
	conn_world_end(&w);
}

static void pipelined_requests_get_their_replies_in_order(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, GET_OF("/a") GET_OF("/later") GET_OF("/b") GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1 && conn_world_has_received(&w, 0, "/a"));
	assert_int_equal(w.requests, 2);
	assert_false(conn_world_has_received(&w, 0, "/b"));
	conn_world_reply(&w, 0, "first");
	conn_world_until(&w, w.waiting == 2 && conn_world_has_received(&w, 0, "/b"));
	assert_true(conn_world_has_received(&w, 0, "first"));
	conn_world_reply(&w, 1, "second");
	conn_world_until(&w, conn_world_has_received(&w, 0, "second"));
	conn_world_end(&w);
}

/*
 * If a client keeps sending while its request is pending, the server stops reading, but loses no
 * request.
 */
static void server_stops_reading_pipelined_requests_while_a_reply_is_pending(void **state)
{
	struct conn_world w = {.tcp = false};
	struct http_server_stat stat;
	size_t left = SIZE_MAX;
	size_t n = 40000;

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	for (size_t i = 0; i < n; i++)
		conn_world_send(&w, 0, GET_OF("/x"));
	conn_world_poll(&w);
	/* The buffers are full once an iteration of the loop sends nothing more. */
	while (w.clients[0].out.len < left) {
		left = w.clients[0].out.len;
		conn_world_poll(&w);
	}
	assert_true(left > 0);
	http_server_get_stat(w.server, &stat);
	assert_true(stat.bytes_in < (uint64_t)512 << 10);
	assert_int_equal(w.requests, 1);
	conn_world_reply(&w, 0, "first");
	conn_world_until(&w, count(&w, 0, "\r\n\r\n/x") == n);
	conn_world_end(&w);
}

/* ---- Slow clients. */

static void slow_request_head_times_out(void **state)
{
	struct conn_world w = {.cfg.head_ms = 100};

	(void)state;
	begin(&w);
	/* The client keeps sending, but never completes the head. */
	conn_world_send(&w, 0, "GET / HTTP/1.1\r\n");
	conn_world_set_timeout(&w, true);
	while (!ended(&w, 0)) {
		if (w.clients[0].out.len == 0 && w.clients[0].say.len == 0)
			conn_world_send(&w, 0, "X");
		conn_world_turn(&w);
		/* Without a pause, a fast machine reaches the head's size limit first. */
		(void)poll(NULL, 0, 1);
	}
	conn_world_set_timeout(&w, false);
	assert_true(conn_world_has_received(&w, 0, "HTTP/1.1 408 "));
	assert_int_equal(w.requests, 0);
	conn_world_end(&w);
}

static void slow_request_body_times_out(void **state)
{
	struct conn_world w = {.cfg.body_ms = 100};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf");
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "HTTP/1.1 408 "));
	assert_int_equal(w.requests, 0);
	conn_world_end(&w);
}

static void idle_connection_is_closed_without_a_reply(void **state)
{
	struct conn_world w = {.cfg = {.idle_ms = 500, .head_ms = 100}};

	(void)state;
	begin(&w);
	conn_world_until(&w, ended(&w, 0));
	assert_int_equal(w.clients[0].got.len, 0);
	/* The idle timeout starts again after a reply. */
	assert_true(conn_world_connect(&w, 0, key));
	conn_world_send(&w, 0, GET_OF("/x"));
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "/x"));
	conn_world_end(&w);
}

/* The timeouts of a connection do not apply to a pending call.  The daemon limits that wait. */
static void pending_call_outlasts_all_connection_timeouts(void **state)
{
	struct conn_world w = {.cfg = {.idle_ms = 500, .head_ms = 500, .body_ms = 500}};

	(void)state;
	begin(&w);
	assert_true(conn_world_connect(&w, 1, key));
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	/* Wait until a connection that was opened later has timed out. */
	assert_true(conn_world_connect(&w, 2, key));
	conn_world_until(&w, ended(&w, 1) && ended(&w, 2));
	assert_false(ended(&w, 0));
	conn_world_reply(&w, 0, "at last");
	conn_world_until(&w, conn_world_has_received(&w, 0, "at last"));
	conn_world_end(&w);
}

static void client_that_does_not_read_its_reply_is_reset(void **state)
{
	static char large[16 << 20];
	struct conn_world w = {.tcp = true, .cfg.body_ms = 100};

	(void)state;
	begin(&w);
	memset(large, 'x', sizeof(large) - 1);
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	w.clients[0].deaf = true;
	conn_world_reply(&w, 0, large);
	for (struct http_server_stat s = {.connections = 1}; s.connections > 0;) {
		conn_world_turn(&w);
		http_server_get_stat(w.server, &s);
	}
	/* The client can read only a part of the reply. */
	w.clients[0].deaf = false;
	conn_world_until(&w, ended(&w, 0));
	assert_true(w.clients[0].reset && w.clients[0].got.len < sizeof(large));
	conn_world_end(&w);
}

/* ---- Clients that disconnect. */

static void disconnect_cancels_the_pending_call(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	conn_world_hang_up(&w, 0);
	conn_world_until(&w, w.gone == 1);
	assert_null(w.calls[0]);
	/* In the middle of a request there is no call yet. */
	assert_true(conn_world_connect(&w, 0, key));
	conn_world_send(&w, 0, "GET / HTT");
	conn_world_until(&w, w.clients[0].sent.len > 0 && w.clients[0].say.len == 0);
	conn_world_hang_up(&w, 0);
	for (struct http_server_stat s = {.connections = 1}; s.connections > 0;) {
		conn_world_turn(&w);
		http_server_get_stat(w.server, &s);
	}
	assert_int_equal(w.gone, 1);
	conn_world_end(&w);
}

static void closing_the_server_cancels_pending_calls(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	conn_world_end(&w);
	assert_int_equal(w.gone, 1);
}

static void drain_finishes_pending_calls_and_refuses_new_clients(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	assert_true(conn_world_connect(&w, 1, key));
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_send(&w, 1, GET_OF("/x"));
	conn_world_until(&w, w.waiting == 1 && conn_world_has_received(&w, 1, "/x"));
	http_server_drain(w.server);
	assert_false(conn_world_connect(&w, 2, key));
	conn_world_until(&w, ended(&w, 1));
	assert_false(ended(&w, 0));
	conn_world_reply(&w, 0, "done");
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "done"));
	assert_true(conn_world_has_received(&w, 0, "Connection: close"));
	conn_world_end(&w);
}

/* ---- Limits and malformed requests. */

/* A malformed request closes the connection, so that no later request is served. */
static void malformed_request_is_rejected_and_closes_the_connection(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	for (size_t i = 0; i < sizeof(probes) / sizeof(probes[0]); i++) {
		struct conn_client *c = &w.clients[0];
		char line[32];

		if (probes[i].status == DONE || probes[i].status == WAITS)
			continue;
		assert_true(conn_world_connect(&w, 0, key));
		conn_world_send(&w, 0, GET_OF("/x"));
		buf_add(c->seal != NULL ? &c->say : &c->out, probes[i].bytes.p,
		        probes[i].bytes.len);
		conn_world_send(&w, 0, GET_OF("/smuggled"));
		conn_world_until(&w, ended(&w, 0));
		snprintf(line, sizeof(line), "/xHTTP/1.1 %u ", probes[i].status);
		assert_true(conn_world_has_received(&w, 0, line));
		assert_int_equal(count(&w, 0, "HTTP/1.1 "), 2);
	}
	conn_world_end(&w);
}

static void oversized_head_or_body_is_rejected(void **state)
{
	static char value[100 << 10];
	struct conn_world w = {.cfg.limits.body_max = 10};

	(void)state;
	begin(&w);
	memset(value, 'v', sizeof(value) - 1);
	conn_world_send(&w, 0, "GET / HTTP/1.1\r\nHost: a\r\nX: ");
	conn_world_send(&w, 0, value);
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "HTTP/1.1 431 "));

	assert_true(conn_world_connect(&w, 0, key));
	conn_world_send(&w, 0,
	                "PUT /x HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\n0123456789"
	                "PUT /y HTTP/1.1\r\nHost: a\r\nContent-Length: 11\r\n\r\n0123456789a");
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "/xHTTP/1.1 413 "));
	assert_int_equal(w.requests, 1);
	conn_world_end(&w);
}

/* ---- Replies. */

static void reply_can_be_streamed_in_chunks(void **state)
{
	struct conn_world w = {.tcp = false};
	const struct http_server_reply a = {.status = 200, .body = {"one", 3}};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, GET_OF("/later") GET_OF("/next"));
	conn_world_until(&w, w.waiting == 1);
	http_call_begin(w.calls[0], &a);
	conn_world_until(&w, conn_world_has_received(&w, 0, "3\r\none\r\n"));
	assert_int_equal(http_call_queued(w.calls[0]), 0);
	http_call_write(w.calls[0], span_str("three"));
	conn_world_until(&w, conn_world_has_received(&w, 0, "5\r\nthree\r\n"));
	http_call_end(w.calls[0]);
	conn_world_until(&w, conn_world_has_received(&w, 0, "0\r\n\r\nHTTP/1.1 200 OK"));
	assert_true(conn_world_has_received(&w, 0, "/next"));

	/* An aborted reply has no final chunk. */
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 2);
	http_call_begin(w.calls[1], &a);
	http_call_abort(w.calls[1]);
	conn_world_until(&w, ended(&w, 0));
	assert_int_equal(count(&w, 0, "3\r\none\r\n"), 2);
	assert_int_equal(count(&w, 0, "0\r\n\r\n"), 1);
	assert_true(key == NULL || !channel_has_ended(w.clients[0].seal));
	conn_world_end(&w);
}

static void http_1_0_client_gets_a_stream_that_ends_with_the_connection(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, "GET /later HTTP/1.0\r\n\r\n");
	conn_world_until(&w, w.waiting == 1);
	http_call_begin(w.calls[0], &(struct http_server_reply){.status = 200, .body = {"one", 3}});
	http_call_write(w.calls[0], span_str("two"));
	http_call_end(w.calls[0]);
	conn_world_until(&w, ended(&w, 0));
	assert_true(conn_world_has_received(&w, 0, "\r\n\r\nonetwo"));
	assert_true(key == NULL || channel_has_ended(w.clients[0].seal));
	conn_world_end(&w);
}

static void expect_header_gets_100_continue(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0,
	                "PUT /x HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n"
	                "Expect: 100-continue\r\n\r\n");
	conn_world_until(&w, conn_world_has_received(&w, 0, "HTTP/1.1 100 Continue\r\n\r\n"));
	conn_world_send(&w, 0, "ab");
	conn_world_until(&w, conn_world_has_received(&w, 0, "\r\n\r\n/x"));
	conn_world_end(&w);
}

static void reply_to_head_has_no_body(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	conn_world_send(&w, 0, "HEAD /x HTTP/1.1\r\nHost: a\r\n\r\n" GET_OF("/y"));
	conn_world_until(&w, conn_world_has_received(&w, 0, "\r\n\r\n/y"));
	assert_false(conn_world_has_received(&w, 0, "/x"));
	assert_int_equal(count(&w, 0, "Content-Length: 2\r\n"), 2);
	conn_world_end(&w);
}

static void connection_is_accepted_later_after_an_allocation_failure(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin(&w);
	fail_alloc_at(1);
	uv_run(&w.loop, UV_RUN_ONCE);
	assert_true(fail_alloc_end());
	assert_true(conn_world_connect(&w, 1, key));
	for (int i = 0; i < 2; i++) {
		conn_world_send(&w, i, GET_OF("/x"));
		conn_world_until(&w, conn_world_has_received(&w, i, "\r\n\r\n/x"));
	}
	conn_world_end(&w);
}

static int with_key(void **state)
{
	(void)state;
	key = conn_world_key;
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_connection_serves_many_requests),
	    cmocka_unit_test(pipelined_requests_get_their_replies_in_order),
	    cmocka_unit_test(server_stops_reading_pipelined_requests_while_a_reply_is_pending),
	    cmocka_unit_test(slow_request_head_times_out),
	    cmocka_unit_test(slow_request_body_times_out),
	    cmocka_unit_test(idle_connection_is_closed_without_a_reply),
	    cmocka_unit_test(pending_call_outlasts_all_connection_timeouts),
	    cmocka_unit_test(client_that_does_not_read_its_reply_is_reset),
	    cmocka_unit_test(disconnect_cancels_the_pending_call),
	    cmocka_unit_test(closing_the_server_cancels_pending_calls),
	    cmocka_unit_test(drain_finishes_pending_calls_and_refuses_new_clients),
	    cmocka_unit_test(malformed_request_is_rejected_and_closes_the_connection),
	    cmocka_unit_test(oversized_head_or_body_is_rejected),
	    cmocka_unit_test(reply_can_be_streamed_in_chunks),
	    cmocka_unit_test(http_1_0_client_gets_a_stream_that_ends_with_the_connection),
	    cmocka_unit_test(expect_header_gets_100_continue),
	    cmocka_unit_test(reply_to_head_has_no_body),
	    cmocka_unit_test(connection_is_accepted_later_after_an_allocation_failure),
	};
	int plain = cmocka_run_group_tests_name("plain", tests, NULL, NULL);

	return plain + cmocka_run_group_tests_name("encrypted", tests, with_key, NULL);
}

/*
 * Tests how the HTTP server drops unauthenticated clients to make room for authenticated clients.
 * All tests run unencrypted and with the cluster key.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "conn_world.h"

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

static void wait_for_connections(struct conn_world *w, uint64_t n)
{
	struct http_server_stat stat = {.connections = n + 1};

	while (stat.connections != n) {
		conn_world_turn(w);
		http_server_get_stat(w->server, &stat);
	}
}

static void expect_reply(struct conn_world *w, int i, const char *request, const char *reply)
{
	conn_world_send(w, i, request);
	conn_world_until(w, conn_world_has_received(w, i, reply));
}

static void connection_over_the_limit_gets_503(void **state)
{
	struct conn_world w = {.tcp = true, .cfg.connections_max = 2};

	(void)state;
	begin(&w);
	expect_reply(&w, 0, GET_OF("/x"), "/x");
	assert_true(conn_world_connect(&w, 1, key));
	expect_reply(&w, 1, GET_OF("/x"), "/x");
	assert_true(conn_world_connect(&w, 2, NULL));
	conn_world_until(&w, ended(&w, 2));
	assert_true(conn_world_has_received(&w, 2, "HTTP/1.1 503 "));
	/* The other connections still work, and a new client is accepted after a disconnect. */
	expect_reply(&w, 1, GET_OF("/y"), "/y");
	conn_world_hang_up(&w, 0);
	wait_for_connections(&w, 1);
	assert_true(conn_world_connect(&w, 2, key));
	expect_reply(&w, 2, GET_OF("/z"), "/z");
	conn_world_end(&w);
}

/*
 * An anonymous client may be silent, be in the middle of a head, or have used a public path.  The
 * oldest is dropped first.
 */
static void a_full_server_drops_anonymous_clients_to_admit_authenticated_clients(void **state)
{
	struct conn_world w = {.tcp = true, .cfg.connections_max = 4};

	(void)state;
	begin(&w);
	expect_reply(&w, 0, GET_OF("/x"), "/x");
	for (int i = 1; i < 4; i++)
		assert_true(conn_world_connect(&w, i, NULL));
	wait_for_connections(&w, 4);
	expect_reply(&w, 1, GET_OF("/open"), "/open");
	conn_world_send(&w, 2, "GET / HTT");
	for (int i = 1; i < 4; i++) {
		assert_true(conn_world_connect(&w, 3 + i, key));
		expect_reply(&w, 3 + i, GET_OF("/x"), "/x");
		conn_world_until(&w, ended(&w, i));
		assert_false(i < 3 && ended(&w, i + 1));
	}
	expect_reply(&w, 0, GET_OF("/y"), "/y");
	conn_world_end(&w);
}

static void anonymous_client_that_sends_no_request_is_disconnected_after_a_timeout(void **state)
{
	struct conn_world w = {.tcp = true, .cfg.head_ms = 100};

	(void)state;
	begin(&w);
	assert_true(conn_world_connect(&w, 1, NULL));
	conn_world_send(&w, 1, "\r\n");
	conn_world_until(&w, ended(&w, 1));
	assert_int_equal(w.clients[1].got.len, 0);
	conn_world_end(&w);
}

/* Each reply is written before the next request is handled, until the socket is full. */
static void unread_replies_to_an_anonymous_client_are_bounded(void **state)
{
	struct conn_world w = {.tcp = true};
	const uint64_t count = 200000;
	struct http_server_stat before;
	struct http_server_stat now = {0};
	uint64_t length;

	(void)state;
	begin(&w);
	assert_true(conn_world_connect(&w, 1, NULL));
	expect_reply(&w, 1, GET_OF("/open"), "/open");
	length = w.clients[1].got.len;
	http_server_get_stat(w.server, &before);
	w.clients[1].deaf = true;
	for (uint64_t i = 0; i < count; i++)
		conn_world_send(&w, 1, GET_OF("/open"));
	/* TCP may pause before the socket is full, so a lack of progress is not enough. */
	conn_world_until(&w, http_call_is_sending(w.last_call));
	for (int still = 0; still < 1000; still++) {
		uint64_t served = now.requests;

		conn_world_poll(&w);
		http_server_get_stat(w.server, &now);
		assert_int_equal(now.bytes_out - before.bytes_out,
		                 length * (now.requests - before.requests));
		if (now.requests != served)
			still = 0;
	}
	assert_true(http_call_queued(w.last_call) <= length);
	assert_true(now.requests - before.requests < count);
	conn_world_end(&w);
}

static void forbidden_request_is_rejected_before_its_body(void **state)
{
	static char body[4 << 20];
	struct conn_world w = {.cfg.limits.body_max = sizeof(body)};
	char head[120];

	(void)state;
	begin(&w);
	memset(body, 'x', sizeof(body) - 1);
	for (int i = 0; i < 2; i++) {
		snprintf(head, sizeof(head),
		         "PUT /%s HTTP/1.1\r\nHost: a\r\nContent-Length: %zu\r\n\r\n",
		         i == 0 ? "allowed" : "forbidden", sizeof(body) - 1);
		conn_world_send(&w, 0, head);
		conn_world_until(&w, w.clients[0].out.len == 0 && w.admissions == i + 1);
		if (i == 0)
			expect_reply(&w, 0, body, "/allowed");
	}
	/* The client gets the error before it has sent any of the body. */
	conn_world_until(&w, conn_world_has_received(&w, 0, "HTTP/1.1 403 "));
	assert_true(conn_world_has_received(&w, 0, "Connection: close"));
	conn_world_send(&w, 0, GET_OF("/smuggled"));
	conn_world_until(&w, ended(&w, 0));
	assert_int_equal(w.requests, 1);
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
	    cmocka_unit_test(connection_over_the_limit_gets_503),
	    cmocka_unit_test(a_full_server_drops_anonymous_clients_to_admit_authenticated_clients),
	    cmocka_unit_test(
		anonymous_client_that_sends_no_request_is_disconnected_after_a_timeout),
	    cmocka_unit_test(unread_replies_to_an_anonymous_client_are_bounded),
	    cmocka_unit_test(forbidden_request_is_rejected_before_its_body),
	};
	int plain = cmocka_run_group_tests_name("plain", tests, NULL, NULL);

	return plain + cmocka_run_group_tests_name("encrypted", tests, with_key, NULL);
}

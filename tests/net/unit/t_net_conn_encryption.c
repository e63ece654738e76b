/*
 * Encrypted connections of the HTTP server: which clients are accepted, and which errors are
 * reported.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <string.h>

#include "conn_world.h"

#define GET_OF(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static const unsigned char other_key[CRYPT_KEY_LEN] = "the key of another cluster";

static void begin_world_with_key(struct conn_world *w)
{
	w->cfg.key = conn_world_key;
	conn_world_begin(w);
}

static void plain_and_encrypted_clients_share_a_port(void **state)
{
	struct conn_world w = {.tcp = true};

	(void)state;
	begin_world_with_key(&w);
	assert_true(conn_world_connect(&w, 0, NULL));
	assert_true(conn_world_connect(&w, 1, conn_world_key));
	conn_world_send(&w, 0, GET_OF("/plain"));
	conn_world_until(&w, conn_world_has_received(&w, 0, "/plain"));
	assert_int_equal(w.sealed, 0);
	conn_world_send(&w, 1, GET_OF("/encrypted"));
	conn_world_until(&w, conn_world_has_received(&w, 1, "/encrypted"));
	assert_int_equal(w.sealed, 1);
	assert_int_equal(w.bad_seals, 0);
	conn_world_end(&w);
}

static void client_with_the_wrong_key_is_rejected(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin_world_with_key(&w);
	assert_true(conn_world_connect(&w, 0, other_key));
	conn_world_send(&w, 0, GET_OF("/x"));
	conn_world_until(&w, w.clients[0].ended);
	assert_int_equal(w.clients[0].bad.code, EKEYREJECTED);
	assert_int_equal(w.bad_seals, 1);
	assert_int_equal(w.bad_seal_code, EKEYREJECTED);
	assert_int_equal(w.requests, 0);
	conn_world_end(&w);
}

static void encrypted_client_gets_an_error_from_a_server_without_a_key(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	conn_world_begin(&w);
	assert_true(conn_world_connect(&w, 0, conn_world_key));
	conn_world_until(&w, w.clients[0].ended);
	assert_int_equal(w.clients[0].bad.code, EPROTO);
	assert_int_equal(w.requests + w.bad_seals, 0);
	conn_world_end(&w);
}

static void incomplete_hello_times_out(void **state)
{
	static const char hello[] = "\xf5shoal\0\1and no more than this";
	struct conn_world w = {.cfg.head_ms = 100};

	(void)state;
	begin_world_with_key(&w);
	for (size_t n = 1; n < sizeof(hello); n += 6) {
		assert_true(conn_world_connect(&w, 0, NULL));
		conn_world_send_raw(&w, 0, (struct span){hello, n});
		conn_world_until(&w, w.clients[0].ended);
		assert_int_equal(w.clients[0].got.len, 0);
	}
	conn_world_end(&w);
}

static void invalid_hello_closes_the_connection(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin_world_with_key(&w);
	assert_true(conn_world_connect(&w, 0, NULL));
	conn_world_send_raw(&w, 0, span_str("\xf5 GET / HTTP/1.1\r\nHost: a\r\n\r\n"));
	conn_world_until(&w, w.clients[0].ended);
	assert_int_equal(w.clients[0].got.len, 0);
	assert_int_equal(w.bad_seal_code, EPROTO);
	assert_int_equal(w.requests, 0);
	conn_world_end(&w);
}

/* An eavesdropper replays everything that a client with the key has sent. */
static void replayed_request_is_not_executed(void **state)
{
	struct conn_world w = {.tcp = false};
	struct buf recorded;

	(void)state;
	begin_world_with_key(&w);
	assert_true(conn_world_connect(&w, 0, conn_world_key));
	conn_world_send(&w, 0, GET_OF("/x"));
	conn_world_until(&w, conn_world_has_received(&w, 0, "/x"));
	recorded = w.clients[0].sent;
	w.clients[0].sent = (struct buf){0};
	assert_true(recorded.len > 72 + 32);
	assert_true(conn_world_connect(&w, 1, NULL));
	conn_world_send_raw(&w, 1, (struct span){recorded.data, recorded.len});
	conn_world_until(&w, w.clients[1].ended);
	assert_int_equal(w.bad_seal_code, EBADMSG);
	assert_int_equal(w.requests, 1);
	/* The original connection also rejects the replayed record. */
	conn_world_send_raw(&w, 0, (struct span){recorded.data + 72 + 32, recorded.len - 72 - 32});
	conn_world_until(&w, w.clients[0].ended);
	assert_int_equal(w.bad_seals, 2);
	assert_int_equal(w.requests, 1);
	buf_done(&recorded);
	conn_world_end(&w);
}

static void invalid_record_cancels_the_pending_call(void **state)
{
	struct conn_world w = {.tcp = false};

	(void)state;
	begin_world_with_key(&w);
	assert_true(conn_world_connect(&w, 0, conn_world_key));
	conn_world_send(&w, 0, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	conn_world_send_raw(&w, 0, span_str("\1 is the length of a record of junk"));
	/*
	 * The first two bytes encode a length of 1 + 32 * 256, and the whole record has to arrive.
	 */
	for (int i = 0; i < 300; i++)
		conn_world_send_raw(&w, 0, span_str("and this is the rest of it, also junk"));
	conn_world_until(&w, w.gone == 1 && w.clients[0].ended);
	assert_int_equal(w.bad_seal_code, EBADMSG);
	conn_world_end(&w);
}

#define PUT_OF(path) "PUT " path " HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\n"

/* Clients 0 to 4 have the old key, and 5 has the new one. */
static void clients_with_a_removed_key_are_disconnected(void **state)
{
	unsigned char key[CRYPT_KEY_LEN];
	unsigned char other[CRYPT_KEY_LEN];
	struct conn_world w = {.cfg = {.key = key, .other_key = other}};
	uint64_t old = channel_key_id(conn_world_key);

	(void)state;
	memcpy(key, other_key, sizeof(key));
	memcpy(other, conn_world_key, sizeof(other));
	conn_world_begin(&w);
	for (int i = 0; i < 6; i++) {
		assert_true(conn_world_connect(&w, i, i < 5 ? conn_world_key : other_key));
		conn_world_send(&w, i, GET_OF("/x"));
		conn_world_until(&w, conn_world_has_received(&w, i, "/x"));
	}
	conn_world_send(&w, 1, GET_OF("/later"));
	conn_world_until(&w, w.waiting == 1);
	conn_world_send(&w, 2, PUT_OF("/later") "body");
	conn_world_until(&w, w.waiting == 2);
	conn_world_send(&w, 3, PUT_OF("/body") "bo");
	conn_world_until(&w, w.admissions == 1);
	assert_int_equal(http_server_key_use(w.server, old).connections, 5);
	assert_int_equal(http_server_key_use(w.server, channel_key_id(key)).connections, 1);

	memcpy(other, key, sizeof(other));
	http_server_change_keys(w.server);
	assert_int_equal(http_server_key_use(w.server, 0).connections, 5);
	conn_world_until(&w, w.clients[0].ended && w.clients[1].ended && w.clients[4].ended);
	assert_int_equal(w.gone, 1);
	/* A write in progress still gets its reply, and the connection then closes. */
	conn_world_reply(&w, 1, "done");
	conn_world_send(&w, 3, "dy" GET_OF("/more"));
	conn_world_until(&w, w.clients[2].ended && w.clients[3].ended);
	assert_true(conn_world_has_received(&w, 2, "done"));
	assert_true(conn_world_has_received(&w, 3, "/body"));
	assert_false(conn_world_has_received(&w, 3, "/more"));
	assert_int_equal(http_server_key_use(w.server, 0).connections, 0);
	conn_world_send(&w, 5, GET_OF("/still"));
	conn_world_until(&w, conn_world_has_received(&w, 5, "/still"));
	assert_true(conn_world_connect(&w, 0, conn_world_key));
	conn_world_until(&w, w.clients[0].ended);
	assert_int_equal(w.clients[0].bad.code, EKEYREJECTED);
	conn_world_end(&w);
}

static void removing_a_key_disconnects_its_clients_even_during_an_unfinished_put(void **state)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct conn_world w = {.cfg = {.key = key}};

	(void)state;
	memcpy(key, conn_world_key, sizeof(key));
	conn_world_begin(&w);
	assert_true(conn_world_connect(&w, 0, conn_world_key));
	assert_true(conn_world_connect(&w, 1, conn_world_key));
	conn_world_send(&w, 0, PUT_OF("/later") "body");
	conn_world_until(&w, w.waiting == 1);
	conn_world_send(&w, 1, PUT_OF("/body") "b");
	conn_world_until(&w, w.admissions == 1);
	memcpy(key, other_key, sizeof(key));
	http_server_change_keys(w.server);
	conn_world_until(&w, w.clients[0].ended && w.clients[1].ended);
	assert_int_equal(w.gone, 1);
	conn_world_end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(plain_and_encrypted_clients_share_a_port),
	    cmocka_unit_test(client_with_the_wrong_key_is_rejected),
	    cmocka_unit_test(encrypted_client_gets_an_error_from_a_server_without_a_key),
	    cmocka_unit_test(incomplete_hello_times_out),
	    cmocka_unit_test(invalid_hello_closes_the_connection),
	    cmocka_unit_test(replayed_request_is_not_executed),
	    cmocka_unit_test(invalid_record_cancels_the_pending_call),
	    cmocka_unit_test(clients_with_a_removed_key_are_disconnected),
	    cmocka_unit_test(removing_a_key_disconnects_its_clients_even_during_an_unfinished_put),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

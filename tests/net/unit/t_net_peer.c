/*
 * Tests links between daemons.  net/peer/peer.h connects, and http_call_upgrade() of
 * net/server/http_server.h accepts.  All tests run twice, unencrypted and with the cluster key.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "net/secure/channel.h"
#include "peer_world.h"

static const unsigned char cluster_key[CRYPT_KEY_LEN] = "the key of this cluster";
static const unsigned char other_key[CRYPT_KEY_LEN] = "the key of another cluster";

static const unsigned char *key; /* the key of both ends in this round, or NULL */

static void begin(struct peer_world *w)
{
	w->key = key;
	peer_world_begin(w);
}

static void dial(struct peer_world *w, const char *address)
{
	peer_world_dial(w, address, key);
}

static void bytes_arrive_in_order(void **state)
{
	static char block[1 << 16];
	struct peer_world w = {.gone = 0};
	size_t sent = 0;

	(void)state;
	begin(&w);
	dial(&w, w.address);
	assert_false(peer_is_up(w.peer));
	assert_null(peer_out(w.peer));
	peer_world_until(&w, peer_is_up(w.peer));
	assert_string_equal(peer_error(w.peer), "");
	for (size_t i = 0; i < sizeof(block); i++)
		block[i] = (char)(i * 7 % 251);
	/* This is more than the socket buffers hold. */
	for (int i = 0; i < 200; i++) {
		struct buf *out = peer_out(w.peer);

		assert_non_null(out);
		buf_add(out, block, sizeof(block));
		sent += sizeof(block);
	}
	peer_world_until(&w, w.got.len == sent);
	for (size_t i = 0; i < sent; i += sizeof(block))
		assert_memory_equal(w.got.data + i, block, sizeof(block));
	peer_world_end(&w);
}

static void full_queue_accepts_no_more_data(void **state)
{
	static char block[1 << 20];
	struct peer_world w = {.gone = 0};
	size_t queued = 0;
	struct buf *out;

	(void)state;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, peer_is_up(w.peer));
	while ((out = peer_out(w.peer)) != NULL) {
		buf_add(out, block, sizeof(block));
		queued += sizeof(block);
	}
	assert_int_equal(queued, PEER_QUEUE_MAX);
	peer_world_until(&w, w.got.len == queued);
	assert_non_null(peer_out(w.peer));
	peer_world_end(&w);
}

static void closed_link_is_reconnected(void **state)
{
	struct peer_world w = {.leave = true};

	(void)state;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, peer_is_up(w.peer));
	buf_add_str(peer_out(w.peer), "bye");
	peer_world_until(&w, w.lost == 1);
	assert_int_equal(w.lost_up, 1);
	assert_false(peer_is_up(w.peer));
	assert_string_not_equal(peer_error(w.peer), "");
	peer_world_until(&w, peer_is_up(w.peer) && w.takes == 2);
	peer_world_end(&w);
}

static void the_server_sees_a_peer_hang_up(void **state)
{
	struct peer_world w = {.gone = 0};

	(void)state;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, peer_is_up(w.peer));
	peer_restart(w.peer);
	peer_world_until(&w, w.gone == 1 && w.takes == 2);
	assert_int_equal(w.lost, 0);
	peer_world_end(&w);
}

static void refusal_is_reported_as_the_peer_error(void **state)
{
	struct peer_world w = {.refuse = 1};

	(void)state;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, w.lost == 1);
	assert_int_equal(w.lost_up, 0);
	assert_string_equal(peer_error(w.peer), "not here");
	peer_world_until(&w, peer_is_up(w.peer));
	peer_world_end(&w);
}

/* ---- Authentication. */

static void offer(void *ctx, struct buf *request)
{
	(void)ctx;
	assert_true(request->len > 0);
}

static bool add_proof(void *ctx, const struct http_in *reply, struct buf *request,
                      unsigned char about[PEER_SUBJECT_LEN])
{
	(void)ctx;
	assert_int_equal(http_in_status(reply), 401);
	memset(about, 7, PEER_SUBJECT_LEN);
	request->len -= 2;
	buf_add_str(request, "X-Shown: yes\r\n\r\n");
	return true;
}

static bool accepts(void *ctx, const struct peer_config *to, const struct http_in *reply,
                    const unsigned char *about, char *why)
{
	const struct peer_world *w = ctx;

	assert_int_equal(http_in_status(reply), 101);
	assert_int_equal(to->id, 5);
	assert_int_equal(about != NULL, w->asks);
	assert_true(about == NULL || about[PEER_SUBJECT_LEN - 1] == 7);
	snprintf(why, PEER_WHY_MAX, "it has shown nothing");
	return about != NULL;
}

static void peer_replies_to_an_authentication_challenge_on_the_same_connection(void **state)
{
	struct peer_world w = {.asks = true, .refuse = 1};
	const struct peer_prover prover = {
	    .offer = offer, .prove = add_proof, .accepts = accepts, .ctx = &w};
	struct http_server_stat stat;

	(void)state;
	begin(&w);
	w.prover = &prover;
	dial(&w, w.address);
	peer_world_until(&w, peer_is_up(w.peer));
	http_server_get_stat(w.server, &stat);
	assert_int_equal(stat.accepted, 2);
	assert_int_equal(w.asked, 2);
	buf_add_str(peer_out(w.peer), "hello");
	peer_world_until(&w, w.got.len == 5);
	/* Without a challenge, the server proves nothing either, so the peer rejects it. */
	w.asks = false;
	peer_restart(w.peer);
	peer_world_until(&w, w.lost == 2);
	assert_string_equal(peer_error(w.peer), "it has shown nothing");
	peer_world_end(&w);
}

static void unexpected_server_is_rejected_and_the_link_is_retried(void **state)
{
	struct peer_world w = {.other = 1};

	(void)state;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, w.lost == 1);
	assert_string_equal(peer_error(w.peer), "somebody else");
	peer_world_until(&w, peer_is_up(w.peer));
	peer_world_end(&w);
}

static void connect_is_retried_until_a_server_is_reachable(void **state)
{
	struct peer_world w = {.gone = 0};
	struct err e;

	(void)state;
	begin(&w);
	dial(&w, "unix:nobody.sock");
	peer_world_until(&w, w.lost == 2);
	assert_non_null(strstr(peer_error(w.peer), "cannot connect"));
	assert_int_equal(peer_set_address(w.peer, w.address, &e), 0);
	peer_world_until(&w, peer_is_up(w.peer));
	peer_world_end(&w);
}

/* The lookup of this name fails synchronously. */
static void invalid_host_name_is_reported_from_the_event_loop(void **state)
{
	struct peer_world w = {.gone = 0};
	struct err e;

	(void)state;
	begin(&w);
	dial(&w, "\xff:1");
	assert_int_equal(w.lost, 0);
	peer_world_until(&w, w.lost == 2);
	assert_int_equal(peer_set_address(w.peer, w.address, &e), 0);
	peer_world_until(&w, peer_is_up(w.peer));
	peer_world_end(&w);
}

static void a_peer_connects_to_an_address_with_a_host_name(void **state)
{
	struct peer_world w = {.gone = 0};
	char address[80];

	(void)state;
	begin(&w);
	snprintf(address, sizeof(address), "localhost%s", strchr(w.address, ':'));
	dial(&w, address);
	peer_world_until(&w, peer_is_up(w.peer));
	peer_world_end(&w);
}

static void malformed_address_is_rejected(void **state)
{
	static const char *const bad[] = {"", "host", "host:", ":80", "host:80x", "[]:80"};
	struct peer_world w = {.gone = 0};
	struct peer_config cfg = {.loop = &w.loop};
	struct err e;

	(void)state;
	begin(&w);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		cfg.address = bad[i];
		assert_null(peer_open(&cfg, &e));
		assert_int_equal(e.code, EINVAL);
	}
	dial(&w, w.address);
	/* The peer is closed before its link is up. */
	peer_world_end(&w);
}

static void wrong_key_is_reported_as_the_peer_error(void **state)
{
	struct peer_world w = {.gone = 0};

	(void)state;
	begin(&w);
	peer_world_dial(&w, w.address, other_key);
	peer_world_until(&w, w.lost == 2);
	assert_non_null(strstr(peer_error(w.peer),
	                       key != NULL ? "another cluster key" : "sent unencrypted data"));
	assert_int_equal(w.takes, 0);
	peer_world_end(&w);
}

static void key_change_loses_no_data(void **state)
{
	unsigned char now[CRYPT_KEY_LEN];
	unsigned char old[CRYPT_KEY_LEN];
	const unsigned char *const before = key;
	struct peer_world w = {.gone = 0};
	char text[16];
	int n = 0;

	(void)state;
	if (key == NULL)
		return;
	memcpy(now, key, sizeof(now));
	key = now;
	w.second = old;
	begin(&w);
	dial(&w, w.address);
	peer_world_until(&w, peer_is_up(w.peer));
	for (int takes = 1; takes < 5; takes++) {
		memcpy(old, now, sizeof(old));
		now[0]++;
		http_server_change_keys(w.server);
		peer_reconnect(w.peer);
		while (w.takes == takes || n % 100 != 0) {
			struct buf *out = peer_out(w.peer);

			assert_non_null(out);
			buf_printf(out, "%07d\n", n++);
			peer_world_turn(&w);
		}
	}
	peer_world_until(&w, w.got.len == (size_t)n * 8);
	for (int i = 0; i < n; i++) {
		snprintf(text, sizeof(text), "%07d\n", i);
		assert_memory_equal(w.got.data + (size_t)i * 8, text, 8);
	}
	assert_int_equal(w.lost + w.gone, 0);
	peer_world_end(&w);
	key = before;
}

static void old_link_stays_up_while_the_new_key_is_refused(void **state)
{
	unsigned char mine[CRYPT_KEY_LEN];
	unsigned char more[CRYPT_KEY_LEN];
	struct http_server_stat stat = {.encryption_errors = 0};
	struct peer_world w = {.second = more};
	char text[16];
	int n = 0;

	(void)state;
	if (key == NULL)
		return;
	memcpy(mine, key, sizeof(mine));
	memcpy(more, key, sizeof(more));
	begin(&w);
	peer_world_dial(&w, w.address, mine);
	peer_world_until(&w, peer_is_up(w.peer));
	memcpy(mine, other_key, sizeof(mine));
	peer_reconnect(w.peer);
	while (w.takes == 1 || n % 100 != 0) {
		struct buf *out = peer_out(w.peer);

		assert_non_null(out);
		buf_printf(out, "%07d\n", n++);
		peer_world_turn(&w);
		http_server_get_stat(w.server, &stat);
		if (stat.encryption_errors == 3 && memcmp(more, other_key, sizeof(more)) != 0) {
			memcpy(more, other_key, sizeof(more));
			http_server_change_keys(w.server);
		}
	}
	peer_world_until(&w, w.got.len == (size_t)n * 8);
	for (int i = 0; i < n; i++) {
		snprintf(text, sizeof(text), "%07d\n", i);
		assert_memory_equal(w.got.data + (size_t)i * 8, text, 8);
	}
	assert_int_equal(w.lost + w.gone, 0);
	peer_world_end(&w);
}

static int with_key(void **state)
{
	(void)state;
	key = cluster_key;
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(bytes_arrive_in_order),
	    cmocka_unit_test(full_queue_accepts_no_more_data),
	    cmocka_unit_test(peer_replies_to_an_authentication_challenge_on_the_same_connection),
	    cmocka_unit_test(closed_link_is_reconnected),
	    cmocka_unit_test(the_server_sees_a_peer_hang_up),
	    cmocka_unit_test(refusal_is_reported_as_the_peer_error),
	    cmocka_unit_test(unexpected_server_is_rejected_and_the_link_is_retried),
	    cmocka_unit_test(connect_is_retried_until_a_server_is_reachable),
	    cmocka_unit_test(invalid_host_name_is_reported_from_the_event_loop),
	    cmocka_unit_test(a_peer_connects_to_an_address_with_a_host_name),
	    cmocka_unit_test(malformed_address_is_rejected),
	    cmocka_unit_test(wrong_key_is_reported_as_the_peer_error),
	    cmocka_unit_test(key_change_loses_no_data),
	    cmocka_unit_test(old_link_stays_up_while_the_new_key_is_refused),
	};
	int plain = cmocka_run_group_tests_name("plain", tests, NULL, NULL);

	return plain + cmocka_run_group_tests_name("sealed", tests, with_key, NULL);
}

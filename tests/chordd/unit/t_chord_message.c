#include "chordd/ring/message.h"

#include <errno.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "seeded.h"

#define AT_VERSION 0
#define AT_TYPE    1
#define AT_FLAGS   2

static struct chord_peer a_peer(uint64_t *random)
{
	struct chord_peer p = {.port = (uint16_t)(1 + seeded_below(random, 65535))};

	for (int i = 0; i < 4; i++)
		p.id.w[i] = seeded_next(random);
	for (int i = 0; i < 16; i++)
		p.ip[i] = (unsigned char)seeded_next(random);
	if (seeded_below(random, 2))
		memcpy(p.ip, (unsigned char[12]){[10] = 0xff, [11] = 0xff}, 12);
	return p;
}

static void assert_same_peer(const struct chord_peer *x, const struct chord_peer *y)
{
	assert_true(chord_id_equal(&x->id, &y->id));
	assert_memory_equal(x->ip, y->ip, sizeof(x->ip));
	assert_int_equal(x->port, y->port);
}

/* Returns a random message of this type, with the fields that the type allows. */
static struct chord_message a_message(enum chord_message_type type, uint64_t *random,
                                      struct chord_peer peers[CHORD_PEERS_MAX])
{
	struct chord_message m = {
	    .type = type,
	    .ring = seeded_next(random),
	    .context = seeded_next(random),
	    .from = a_peer(random),
	    .to = {.id = {{seeded_next(random)}}},
	};

	if (type == CHORD_FIND) {
		m.key.w[3] = seeded_next(random);
		m.how = seeded_below(random, 3);
	}
	if (type == CHORD_DEAD || (type == CHORD_STATE_REPLY && seeded_below(random, 2))) {
		m.has_pred = true;
		m.pred = a_peer(random);
	}
	if (type == CHORD_STATE_REPLY || type == CHORD_FIND_REPLY) {
		m.count = 1 + seeded_below(random, CHORD_PEERS_MAX);
		for (size_t i = 0; i < m.count; i++)
			peers[i] = a_peer(random);
		m.peers = peers;
	}
	if (type == CHORD_FIND_REPLY)
		m.found = CHORD_MINE + seeded_below(random, 3);
	return m;
}

static void messages_round_trip(void **state)
{
	uint64_t random = seeded();
	struct chord_peer peers[CHORD_PEERS_MAX];
	struct chord_message_storage room;
	struct buf b = {0};
	struct err e;

	(void)state;
	for (unsigned i = 0; i < 2000; i++) {
		struct chord_message m = a_message(CHORD_PING + i % 12, &random, peers);
		struct chord_message n;

		buf_clear(&b);
		chord_message_encode(&b, &m);
		assert_int_equal(chord_message_decode((struct span){b.data, b.len}, &n, &room, &e),
		                 0);
		assert_string_not_equal(chord_message_name(n.type), "unknown");
		assert_true(m.type == n.type && m.ring == n.ring && m.context == n.context);
		assert_true(m.how == n.how && m.has_pred == n.has_pred);
		assert_true(m.found == n.found && m.count == n.count);
		assert_true(chord_id_equal(&m.key, &n.key) && chord_id_equal(&m.to.id, &n.to.id));
		assert_same_peer(&m.from, &n.from);
		assert_same_peer(&m.pred, &n.pred);
		for (size_t j = 0; j < m.count; j++)
			assert_same_peer(&m.peers[j], &n.peers[j]);
	}
	buf_done(&b);
}

static void truncated_messages_are_rejected(void **state)
{
	uint64_t random = seeded();
	struct chord_peer peers[CHORD_PEERS_MAX];
	struct chord_message_storage room;
	struct chord_message m;
	struct buf b = {0};
	struct err e;

	(void)state;
	for (enum chord_message_type t = CHORD_PING; t <= CHORD_FIND_REPLY; t++) {
		m = a_message(t, &random, peers);
		buf_clear(&b);
		chord_message_encode(&b, &m);
		for (size_t n = 0; n < b.len; n++) {
			assert_int_equal(
			    chord_message_decode((struct span){b.data, n}, &m, &room, &e), -1);
			assert_int_equal(e.code, EBADMSG);
		}
		/* A trailing byte is rejected too. */
		buf_add_char(&b, 0);
		assert_int_equal(chord_message_decode((struct span){b.data, b.len}, &m, &room, &e),
		                 -1);
	}
	buf_done(&b);
}

/* Changes one byte of a valid message, and returns the result of decoding it. */
static int change(enum chord_message_type type, size_t at, char to, struct err *e)
{
	uint64_t random = 1;
	struct chord_peer peers[CHORD_PEERS_MAX];
	struct chord_message_storage room;
	struct chord_message m = a_message(type, &random, peers);
	struct buf b = {0};
	int got;

	chord_message_encode(&b, &m);
	b.data[at < b.len ? at : b.len - 1] = to;
	got = chord_message_decode((struct span){b.data, b.len}, &m, &room, e);
	buf_done(&b);
	return got;
}

static void unknown_versions_types_and_flags_are_rejected(void **state)
{
	struct err e;

	(void)state;
	assert_int_equal(change(CHORD_PING, AT_VERSION, 2, &e), -1);
	assert_int_equal(e.code, EPROTONOSUPPORT);
	assert_string_equal(e.msg, "unsupported message version 2, expected 1");
	assert_int_equal(change(CHORD_PING, AT_TYPE, 0, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(change(CHORD_PING, AT_TYPE, CHORD_FIND_REPLY + 1, &e), -1);
	assert_int_equal(change(CHORD_FIND, AT_FLAGS, 6, &e), -1);
	assert_int_equal(change(CHORD_PING, AT_FLAGS, 2, &e), -1);
	assert_int_equal(change(CHORD_DEAD, AT_FLAGS, 0, &e), -1);
	assert_int_equal(change(CHORD_FIND_REPLY, SIZE_MAX, 0, &e), -1);
	assert_int_equal(change(CHORD_FIND_REPLY, SIZE_MAX, 6, &e), -1);
	/* This byte is the sender's address format, after the header and the recipient's id. */
	assert_int_equal(change(CHORD_PING, 3 + 16 + 32, 5, &e), -1);
}

static void longest_message_is_decoded_and_an_oversized_message_is_rejected(void **state)
{
	struct chord_peer peers[CHORD_PEERS_MAX];
	struct chord_message m = {.type = CHORD_STATE_REPLY,
	                          .from = {.ip = {1}, .port = 1},
	                          .has_pred = true,
	                          .pred = {.ip = {1}, .port = 1},
	                          .peers = peers,
	                          .count = CHORD_PEERS_MAX};
	struct chord_message_storage room;
	struct buf b = {0};
	struct err e;

	(void)state;
	for (size_t i = 0; i < CHORD_PEERS_MAX; i++)
		peers[i] = m.pred;
	chord_message_encode(&b, &m);
	assert_uint_in_range(b.len, CHORD_MESSAGE_BYTES_MAX / 2, CHORD_MESSAGE_BYTES_MAX);
	assert_int_equal(chord_message_decode((struct span){b.data, b.len}, &m, &room, &e), 0);
	assert_non_null(buf_grow(&b, CHORD_MESSAGE_BYTES_MAX));
	b.len = CHORD_MESSAGE_BYTES_MAX + 1;
	assert_int_equal(chord_message_decode((struct span){b.data, b.len}, &m, &room, &e), -1);
	assert_string_equal(e.msg, "message of 2049 bytes is too large; the limit is 2048");
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(messages_round_trip),
	    cmocka_unit_test(truncated_messages_are_rejected),
	    cmocka_unit_test(unknown_versions_types_and_flags_are_rejected),
	    cmocka_unit_test(longest_message_is_decoded_and_an_oversized_message_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The encrypted channel: an attacker on the network path gains nothing by tampering. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <string.h>

#include "channel_pair.h"

/* Flips one bit of the hellos or the proof, and checks that the handshake fails. */
static void flip(size_t byte, unsigned bit)
{
	struct channel_pair p;
	struct err e = {.code = 0};
	int r;

	channel_pair_begin(&p, 1);
	if (byte < HELLO_LEN)
		p.to_server.data[byte] ^= (char)(1 << bit);
	r = channel_pair_to_server(&p, 1000, &e);
	if (byte < HELLO_LEN) {
		assert_int_equal(r, -1);
		assert_int_equal(e.code, byte < 7    ? EPROTO
		                         : byte == 7 ? EPROTONOSUPPORT
		                                     : EKEYREJECTED);
	} else if (byte < (size_t)2 * HELLO_LEN) {
		p.to_client.data[byte - HELLO_LEN] ^= (char)(1 << bit);
	}
	r = channel_pair_to_client(&p, 1000, &e);
	if (byte < (size_t)2 * HELLO_LEN) {
		/* If the reply is shorter than a hello, the client waits for a disconnect. */
		assert_true(r == -1 || byte < MAGIC_LEN);
		assert_false(channel_is_open(p.client));
		assert_int_equal(p.to_server.len, 0);
	} else {
		assert_int_equal(r, 0);
		p.to_server.data[byte - (size_t)2 * HELLO_LEN] ^= (char)(1 << bit);
		assert_int_equal(channel_pair_to_server(&p, 1000, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
	assert_false(channel_is_open(p.server));
	channel_pair_end(&p);
}

static void a_modified_handshake_is_rejected(void **state)
{
	(void)state;
	for (size_t byte = 0; byte < 2 * HELLO_LEN + PROOF_LEN; byte++)
		for (unsigned bit = 0; bit < 8; bit++)
			flip(byte, bit);
}

static void truncated_input_is_rejected(void **state)
{
	struct channel_pair whole;
	struct err e;

	(void)state;
	channel_pair_talk(&whole);
	for (size_t cut = 1; cut < whole.client_talked.len; cut++) {
		struct buf plain = {0};
		struct buf reply = {0};
		struct channel *s = channel_pair_make(CHANNEL_SERVER, channel_pair_key, 9, &reply);

		/* The server has the same random bytes as in the recording. */
		assert_int_equal(channel_feed(s, (struct span){whole.client_talked.data, cut},
		                              &plain, &reply, &e),
		                 0);
		assert_false(channel_has_ended(s));
		assert_int_equal(channel_is_open(s), cut >= HELLO_LEN + PROOF_LEN);
		assert_true(plain.len <= 6);
		assert_memory_equal("onetwo", plain.data != NULL ? plain.data : "", plain.len);
		channel_free(s);
		buf_done(&plain);
		buf_done(&reply);
	}
	channel_pair_end(&whole);
}

static void a_replayed_session_is_rejected(void **state)
{
	struct buf plain = {0};
	struct buf reply = {0};
	struct channel_pair old;
	struct channel *s;
	struct err e;

	(void)state;
	channel_pair_talk(&old);
	channel_encrypt(old.server, span_str("yes"), &old.to_client);
	assert_int_equal(channel_pair_to_client(&old, 1000, &e), 0);

	s = channel_pair_make(CHANNEL_SERVER, channel_pair_key, 77, &reply);
	assert_int_equal(channel_feed(s, channel_pair_wire(&old.client_talked), &plain, &reply, &e),
	                 -1);
	assert_int_equal(e.code, EBADMSG);
	assert_non_null(strstr(e.msg, "may have been replayed"));
	channel_free(s);

	s = channel_pair_make(CHANNEL_CLIENT, channel_pair_key, 78, &reply);
	assert_int_equal(channel_feed(s, channel_pair_wire(&old.server_talked), &plain, &reply, &e),
	                 -1);
	assert_int_equal(e.code, EKEYREJECTED);
	channel_free(s);

	assert_int_equal(plain.len, 0);
	buf_done(&plain);
	buf_done(&reply);
	channel_pair_end(&old);
}

static void a_message_sent_back_to_its_sender_is_rejected(void **state)
{
	struct buf plain = {0};
	struct buf reply = {0};
	struct buf wire = {0};
	struct channel_pair p;
	struct channel *s;
	struct err e;

	(void)state;
	/* The client receives its own hello. */
	s = channel_pair_make(CHANNEL_CLIENT, channel_pair_key, 1, &wire);
	assert_int_equal(channel_feed(s, channel_pair_wire(&wire), &plain, &reply, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_non_null(strstr(e.msg, "sent back"));
	assert_int_equal(reply.len, 0);
	channel_free(s);

	/* A server receives a server's hello, whose proof is not valid for a client. */
	channel_pair_begin(&p, 1);
	assert_int_equal(channel_pair_to_server(&p, 1000, &e), 0);
	s = channel_pair_make(CHANNEL_SERVER, channel_pair_key, 9, &reply);
	assert_int_equal(channel_feed(s, channel_pair_wire(&p.to_client), &plain, &reply, &e), -1);
	assert_int_equal(e.code, EKEYREJECTED);
	channel_free(s);
	channel_pair_end(&p);

	/* The server receives its own record. */
	channel_pair_open(&p, 1, 1000);
	channel_encrypt(p.server, span_str("transfer 100"), &p.to_client);
	assert_int_equal(
	    channel_feed(p.server, channel_pair_wire(&p.to_client), &plain, &reply, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(plain.len, 0);
	channel_pair_end(&p);
	buf_done(&plain);
	buf_done(&reply);
	buf_done(&wire);
}

/* Three records of one letter each have the same length. */
#define LETTER_LEN (2 + 1 + CRYPT_OVERHEAD)

static void expect_refused(const char *order, const char *passes)
{
	struct channel_pair p;
	struct buf wire = {0};
	struct err e;

	channel_pair_open(&p, 1, 1000);
	for (const char *c = "abc"; *c != '\0'; c++)
		channel_encrypt(p.client, (struct span){c, 1}, &p.to_server);
	for (const char *c = order; *c != '\0'; c++)
		buf_add(&wire, p.to_server.data + (size_t)(*c - 'a') * LETTER_LEN, LETTER_LEN);
	assert_int_equal(
	    channel_feed(p.server, channel_pair_wire(&wire), &p.server_plain, &p.to_client, &e),
	    -1);
	assert_int_equal(e.code, EBADMSG);
	assert_bytes(&p.server_plain, passes);
	/* After an error, the channel also rejects all later input. */
	buf_clear(&wire);
	channel_encrypt(p.client, span_str("d"), &wire);
	e.code = 0;
	assert_int_equal(
	    channel_feed(p.server, channel_pair_wire(&wire), &p.server_plain, &p.to_client, &e),
	    -1);
	assert_int_equal(e.code, EBADMSG);
	assert_false(channel_is_open(p.server));
	buf_done(&wire);
	channel_pair_end(&p);
}

static void repeated_or_reordered_records_are_rejected(void **state)
{
	(void)state;
	expect_refused("aa", "a");
	expect_refused("b", "");
	expect_refused("acb", "a");
	expect_refused("abcb", "abc");
}

static void a_modified_record_is_rejected(void **state)
{
	(void)state;
	for (size_t bit = 0; bit < (size_t)LETTER_LEN * 8; bit++) {
		struct channel_pair p;
		struct err e;
		int r;

		channel_pair_open(&p, 1, 1000);
		channel_encrypt(p.client, span_str("x"), &p.to_server);
		p.to_server.data[bit / 8] ^= (char)(1 << bit % 8);
		r = channel_pair_to_server(&p, 1000, &e);
		/* If the flip increased the length, the error comes only after that many bytes. */
		if (r == 0) {
			assert_true(bit < 16 && channel_has_partial_input(p.server));
			buf_reserve(&p.to_server, 70000);
			memset(p.to_server.data, 0, 70000);
			p.to_server.len = 70000;
			r = channel_pair_to_server(&p, SIZE_MAX / 2, &e);
		}
		assert_int_equal(r, -1);
		assert_int_equal(e.code, EBADMSG);
		assert_int_equal(p.server_plain.len, 0);
		channel_pair_end(&p);
	}
}

static void data_after_the_final_record_is_rejected(void **state)
{
	struct channel_pair p;
	struct err e;

	(void)state;
	channel_pair_talk(&p);
	buf_add_char(&p.to_server, 'x');
	assert_int_equal(channel_pair_to_server(&p, 1000, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_bytes(&p.server_plain, "onetwo");
	channel_pair_end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_modified_handshake_is_rejected),
	    cmocka_unit_test(truncated_input_is_rejected),
	    cmocka_unit_test(a_replayed_session_is_rejected),
	    cmocka_unit_test(a_message_sent_back_to_its_sender_is_rejected),
	    cmocka_unit_test(repeated_or_reordered_records_are_rejected),
	    cmocka_unit_test(a_modified_record_is_rejected),
	    cmocka_unit_test(data_after_the_final_record_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

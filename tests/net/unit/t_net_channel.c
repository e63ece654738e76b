/* The encrypted channel: valid data is delivered, and all other data is rejected. */
#include "net/secure/channel.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <string.h>

#include "channel_pair.h"
#include "fail_alloc.h"
#include "seeded.h"

static void both_ends_read_what_the_other_wrote(void **state)
{
	struct err e;

	(void)state;
	for (size_t n = 1; n < 200; n++) {
		struct channel_pair p;

		channel_pair_open(&p, 1, n);
		channel_encrypt(p.client, span_str("hello"), &p.to_server);
		channel_encrypt(p.client, span_str(", server"), &p.to_server);
		channel_encrypt(p.server, span_str("hello, client"), &p.to_client);
		assert_int_equal(channel_pair_to_server(&p, n, &e), 0);
		assert_int_equal(channel_pair_to_client(&p, n, &e), 0);
		assert_bytes(&p.server_plain, "hello, server");
		assert_bytes(&p.client_plain, "hello, client");
		assert_false(channel_has_ended(p.server));
		channel_put_final_record(p.client, &p.to_server);
		assert_int_equal(channel_pair_to_server(&p, n, &e), 0);
		assert_true(channel_has_ended(p.server));
		/* Each direction can be closed independently. */
		channel_encrypt(p.server, span_str("!"), &p.to_client);
		assert_int_equal(channel_pair_to_client(&p, n, &e), 0);
		assert_bytes(&p.client_plain, "hello, client!");
		channel_pair_end(&p);
	}
}

static void data_of_any_length_passes_in_any_chunks(void **state)
{
	static char text[300000];
	uint64_t rand = seeded();
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(text); i++)
		text[i] = (char)seeded_next(&rand);
	for (unsigned i = 0; i < seeded_rounds(100); i++) {
		struct channel_pair p;
		size_t sent = 0;

		channel_pair_open(&p, 1, SIZE_MAX / 2);
		while (sent < sizeof(text)) {
			size_t n = seeded_below(&rand, 100000);

			n = n < sizeof(text) - sent ? n : sizeof(text) - sent;
			channel_encrypt(p.client, (struct span){text + sent, n}, &p.to_server);
			sent += n;
			if (seeded_below(&rand, 2) == 0)
				assert_int_equal(
				    channel_pair_to_server(&p, 1 + seeded_below(&rand, 100000), &e),
				    0);
		}
		assert_int_equal(channel_pair_to_server(&p, 1 + seeded_below(&rand, 100000), &e),
		                 0);
		assert_int_equal(p.server_plain.len, sizeof(text));
		assert_memory_equal(p.server_plain.data, text, sizeof(text));
		channel_pair_end(&p);
	}
}

static void ciphertext_hides_data_and_never_repeats(void **state)
{
	struct channel_pair p;
	struct buf first = {0};

	(void)state;
	channel_pair_open(&p, 1, 1000);
	channel_encrypt(p.client, span_str("a secret word"), &p.to_server);
	assert_null(memmem(p.to_server.data, p.to_server.len, "secret", 6));
	buf_add(&first, p.to_server.data, p.to_server.len);
	buf_clear(&p.to_server);
	channel_encrypt(p.client, span_str("a secret word"), &p.to_server);
	assert_int_equal(p.to_server.len, first.len);
	assert_memory_not_equal(p.to_server.data + 2, first.data + 2, first.len - 2);
	channel_pair_end(&p);
	buf_done(&first);
}

/* ---- Rejected peers. */

static void wrong_key_is_reported_to_both_ends(void **state)
{
	static const unsigned char other[CRYPT_KEY_LEN] = "the key of another cluster";
	struct channel_pair p;
	struct err e;

	(void)state;
	channel_pair_begin(&p, 1);
	channel_free(p.client);
	buf_clear(&p.to_server);
	p.client = channel_pair_make(CHANNEL_CLIENT, other, 1, &p.to_server);
	assert_int_equal(channel_pair_to_server(&p, 1000, &e), -1);
	assert_int_equal(e.code, EKEYREJECTED);
	/* The rejection has the same length as a normal reply. */
	assert_int_equal(p.to_client.len, HELLO_LEN);
	e.code = 0;
	assert_int_equal(channel_pair_to_client(&p, 1000, &e), -1);
	assert_int_equal(e.code, EKEYREJECTED);
	assert_int_equal(p.to_server.len, 0);
	channel_pair_end(&p);
}

/* The server accepts two keys while the cluster rotates its key. */
static void a_server_with_two_keys_accepts_a_client_with_either_key(void **state)
{
	static const unsigned char next[CRYPT_KEY_LEN] = "the next key of this cluster";
	static const unsigned char *const keys[] = {channel_pair_key, next};
	struct channel_pair p;
	struct err e;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		channel_pair_begin(&p, 1);
		channel_free(p.client);
		buf_clear(&p.to_server);
		p.client = channel_pair_make(CHANNEL_CLIENT, keys[i], 1, &p.to_server);
		channel_set_other_key(p.server, next);
		assert_int_equal(channel_pair_to_server(&p, 1000, &e), 0);
		assert_int_equal(channel_pair_to_client(&p, 1000, &e), 0);
		channel_encrypt(p.client, span_str("hello"), &p.to_server);
		assert_int_equal(channel_pair_to_server(&p, 1000, &e), 0);
		assert_bytes(&p.server_plain, "hello");
		channel_pair_end(&p);
	}
}

static void version_mismatch_is_reported_to_both_ends(void **state)
{
	struct channel_pair p;
	struct err e;

	(void)state;
	channel_pair_begin(&p, 1);
	p.to_server.data[7] = 9;
	assert_int_equal(channel_pair_to_server(&p, 1, &e), -1);
	assert_int_equal(e.code, EPROTONOSUPPORT);
	assert_non_null(strstr(e.msg, "version 9 of the encryption protocol, but this "
	                              "side uses version 1"));
	assert_int_equal(p.to_client.len, 8);
	p.to_client.data[7] = 9;
	assert_int_equal(channel_pair_to_client(&p, 1, &e), -1);
	assert_int_equal(e.code, EPROTONOSUPPORT);
	channel_pair_end(&p);
}

static void unencrypted_input_is_a_protocol_error(void **state)
{
	struct channel_pair p;
	struct err e;

	(void)state;
	channel_pair_begin(&p, 1);
	buf_add_str(&p.to_client, "HTTP/1.1 400 Bad Request\r\n\r\n");
	assert_int_equal(channel_pair_to_client(&p, 1, &e), -1);
	assert_int_equal(e.code, EPROTO);
	buf_clear(&p.to_server);
	buf_add_str(&p.to_server, "GET / HTTP/1.1\r\n\r\n");
	assert_int_equal(channel_pair_to_server(&p, 1, &e), -1);
	assert_int_equal(e.code, EPROTO);
	assert_int_equal(p.to_client.len, 0);
	channel_pair_end(&p);
}

/*
 * ---- The wire format, checked with an independent client that follows the header's description.
 */

struct by_hand {
	struct channel *server;
	char talk[HELLO_LEN + OPEN_LEN + CRYPT_KEY_LEN];
	struct crypt_stream to, from;
	struct buf plain, out;
};

static void derive_key(unsigned char *ret, const char *label, const char *p, size_t n)
{
	char full[CRYPT_LABEL_LEN] = {0};

	memcpy(full, label, strlen(label));
	crypt_derive(ret, channel_pair_key, full, (struct span){p, n});
}

static void hello_by_hand(struct by_hand *h, const unsigned char *public)
{
	memcpy(h->talk, "\xf5shoal\0\1", 8);
	memcpy(h->talk + 8, public, 32);
	derive_key((unsigned char *)h->talk + OPEN_LEN, "client hello", h->talk, OPEN_LEN);
	h->server = channel_pair_make(CHANNEL_SERVER, channel_pair_key, 7, &h->out);
}

static void talk_by_hand(struct by_hand *h)
{
	unsigned char secret[CRYPT_KEY_LEN] = "of the client";
	unsigned char public[CRYPT_KEY_LEN];
	unsigned char made[CRYPT_KEY_LEN];
	struct err e;

	*h = (struct by_hand){0};
	crypt_public_key(public, secret);
	hello_by_hand(h, public);
	assert_int_equal(
	    channel_feed(h->server, (struct span){h->talk, HELLO_LEN}, &h->plain, &h->out, &e), 0);
	assert_int_equal(h->out.len, HELLO_LEN);
	memcpy(h->talk + HELLO_LEN, h->out.data, OPEN_LEN);
	assert_true(crypt_shared_secret((unsigned char *)h->talk + HELLO_LEN + OPEN_LEN, secret,
	                                (unsigned char *)h->out.data + 8));
	derive_key(made, "server proof", h->talk, sizeof(h->talk));
	assert_memory_equal(made, h->out.data + OPEN_LEN, sizeof(made));
	buf_clear(&h->out);
	derive_key(made, "client proof", h->talk, sizeof(h->talk));
	assert_int_equal(
	    channel_feed(h->server, (struct span){(char *)made, 32}, &h->plain, &h->out, &e), 0);
	assert_int_equal(h->out.len, 0);
	derive_key(made, "client stream", h->talk, sizeof(h->talk));
	crypt_stream_init(&h->to, made);
	derive_key(made, "server stream", h->talk, sizeof(h->talk));
	crypt_stream_init(&h->from, made);
}

static int send_by_hand(struct by_hand *h, const char *text, bool last, struct err *e)
{
	char record[100] = {(char)strlen(text), 0};

	crypt_stream_encrypt(&h->to, (unsigned char *)record + 2, span_str(text), last);
	return channel_feed(h->server, (struct span){record, strlen(text) + 2 + 17}, &h->plain,
	                    &h->out, e);
}

static void end_by_hand(struct by_hand *h)
{
	channel_free(h->server);
	buf_done(&h->plain);
	buf_done(&h->out);
}

static void wire_format_matches_its_description(void **state)
{
	struct by_hand h;
	char text[8];
	bool last;
	struct err e;

	(void)state;
	talk_by_hand(&h);
	assert_int_equal(send_by_hand(&h, "ping", false, &e), 0);
	assert_bytes(&h.plain, "ping");
	channel_encrypt(h.server, span_str("pong"), &h.out);
	assert_int_equal(h.out.len, 2 + 4 + 17);
	assert_memory_equal(h.out.data, "\4\0", 2);
	assert_true(
	    crypt_stream_decrypt(&h.from, text, (struct span){h.out.data + 2, 4 + 17}, &last));
	assert_memory_equal(text, "pong", 4);
	assert_false(last);
	/* The final record may also carry data. */
	assert_int_equal(send_by_hand(&h, "!", true, &e), 0);
	assert_bytes(&h.plain, "ping!");
	assert_true(channel_has_ended(h.server));
	end_by_hand(&h);
}

static void empty_record_is_rejected(void **state)
{
	struct by_hand h;
	struct err e;

	(void)state;
	talk_by_hand(&h);
	assert_int_equal(send_by_hand(&h, "", false, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	end_by_hand(&h);
}

/* With an all-zero public key, anyone could compute the shared secret. */
static void all_zero_public_key_is_rejected(void **state)
{
	static const unsigned char zero[CRYPT_KEY_LEN];
	struct by_hand h = {.server = NULL};
	struct err e;

	(void)state;
	hello_by_hand(&h, zero);
	assert_int_equal(
	    channel_feed(h.server, (struct span){h.talk, HELLO_LEN}, &h.plain, &h.out, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(h.out.len, 0);
	end_by_hand(&h);
}

/* ---- Memory. */

/*
 * Feeds a recorded client conversation to a server, with the nth allocation failing.  Returns
 * whether that allocation was reached.
 */
static bool talk_without(uint64_t nth, const struct buf *talked)
{
	unsigned char random[CRYPT_KEY_LEN];
	struct buf plain = {0};
	struct buf out = {0};
	struct channel *s;
	struct err e = {.code = 0};
	bool failed;
	int r = 0;

	/* The server needs the same random bytes as in the recording. */
	memset(random, 9, sizeof(random));
	fail_alloc_at(nth);
	s = channel_new(CHANNEL_SERVER, channel_pair_key, random, &out, &e);
	for (size_t at = 0; s != NULL && r == 0 && at < talked->len; at += 30) {
		size_t n = talked->len - at < 30 ? talked->len - at : 30;

		r = channel_feed(s, (struct span){talked->data + at, n}, &plain, &out, &e);
	}
	failed = fail_alloc_end();
	if (failed)
		assert_true(e.code == ENOMEM || out.failed);
	else
		assert_bytes(&plain, "onetwo");
	channel_free(s);
	buf_done(&plain);
	buf_done(&out);
	return failed;
}

static void allocation_failure_is_an_error(void **state)
{
	struct channel_pair p;
	uint64_t n = 1;

	(void)state;
	channel_pair_talk(&p);
	while (talk_without(n, &p.client_talked))
		n++;
	assert_true(n > 3);
	channel_pair_end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(both_ends_read_what_the_other_wrote),
	    cmocka_unit_test(data_of_any_length_passes_in_any_chunks),
	    cmocka_unit_test(ciphertext_hides_data_and_never_repeats),
	    cmocka_unit_test(wrong_key_is_reported_to_both_ends),
	    cmocka_unit_test(a_server_with_two_keys_accepts_a_client_with_either_key),
	    cmocka_unit_test(version_mismatch_is_reported_to_both_ends),
	    cmocka_unit_test(unencrypted_input_is_a_protocol_error),
	    cmocka_unit_test(wire_format_matches_its_description),
	    cmocka_unit_test(empty_record_is_rejected),
	    cmocka_unit_test(all_zero_public_key_is_rejected),
	    cmocka_unit_test(allocation_failure_is_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

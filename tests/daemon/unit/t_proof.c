/* Two nodes can prove that their token files share a line, and all other proofs are rejected. */
#include "daemon/proof.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "seeded.h"

static const struct span asked = {"0123456789abcdef0123456789abcdef", PROOF_DIGITS};
static const struct span own = {"fedcba9876543210fedcba9876543210", PROOF_DIGITS};

/* `lines` has two characters for each line: "w" or "r" for the right, and then the token. */
static void make_tokens(struct tokens *t, const char *lines)
{
	struct buf text = {0};
	struct err e;

	for (; *lines != '\0'; lines += 2) {
		unsigned char hash[HASH_BLAKE2B_LEN];

		hash_blake2b_256(lines + 1, 1, hash);
		buf_add_str(&text, *lines == 'w' ? "write " : "read ");
		for (size_t i = 0; i < sizeof(hash); i++)
			buf_printf(&text, "%02x", hash[i]);
		buf_add_str(&text, " x\n");
	}
	assert_int_equal(tokens_parse(t, (struct span){text.data, text.len}, &e), 0);
	buf_done(&text);
}

static void about_request(unsigned char ret[HASH_BLAKE2B_LEN], struct span challenge,
                          const char *headers)
{
	struct http_in *in = http_in_new(HTTP_REQUESTS, NULL);
	struct buf b = {0};
	struct err e;

	buf_printf(&b, "GET /link HTTP/1.1\r\nHost: x\r\n%s\r\n", headers);
	assert_int_equal(http_in_feed(in, b.data, b.len, &e), b.len);
	proof_hash_transcript(ret, challenge, own, in);
	http_in_free(in);
	buf_done(&b);
}

/*
 * Returns whether a node with the tokens `called` accepts a node with the tokens `caller`.  If so,
 * also checks that the caller accepts the reply.
 */
static bool meet(const char *caller, const char *called)
{
	unsigned char about[HASH_BLAKE2B_LEN];
	struct tokens from;
	struct tokens to;
	struct buf proofs = {0};
	char reply[PROOF_DIGITS + 1];
	bool is_in;

	make_tokens(&from, caller);
	make_tokens(&to, called);
	about_request(about, asked, "X-From: a\r\n");
	proof_put(&proofs, &from, about);
	is_in = proof_check(&to, (struct span){proofs.data, proofs.len}, about, reply);
	if (is_in)
		assert_true(proof_check_reply(&from, span_str(reply), about));
	assert_int_equal(proof_is_possible(&from), proofs.len > 0);
	buf_done(&proofs);
	tokens_done(&from);
	tokens_done(&to);
	return is_in;
}

static void nodes_authenticate_each_other_if_they_share_one_write_token(void **state)
{
	(void)state;
	assert_true(meet("wa", "wa"));
	assert_true(meet("rxwawb", "wcrywb"));
	assert_false(meet("wa", "wb"));
	assert_false(meet("", "wa"));
	assert_false(meet("wa", ""));
	/* A read token does not identify a node. */
	assert_false(meet("ra", "ra"));
	assert_false(meet("ra", "wa"));
	assert_false(meet("wa", "ra"));
}

static void tokens_beyond_the_maximum_token_count_do_not_authenticate_a_node(void **state)
{
	char many[2 * (PROOF_LINES_MAX + 1) + 1];

	(void)state;
	for (size_t i = 0; i <= PROOF_LINES_MAX; i++) {
		many[2 * i] = 'w';
		many[2 * i + 1] = (char)(33 + i);
	}
	many[sizeof(many) - 1] = '\0';
	assert_true(meet(many, (char[]){'w', (char)(33 + PROOF_LINES_MAX - 1), '\0'}));
	assert_false(meet(many, (char[]){'w', (char)(33 + PROOF_LINES_MAX), '\0'}));
	assert_false(meet((char[]){'w', (char)(33 + PROOF_LINES_MAX), '\0'}, many));
}

static void proof_is_valid_for_only_one_request(void **state)
{
	static const char first[] = "X-From: a\r\nX-To: b\r\n";
	static const char *const others[] = {
	    "X-From: c\r\nX-To: b\r\n", "X-From: a\r\nX-To: c\r\n", "X-From: a\r\n",
	    "X-To: b\r\nX-From: a\r\n", "X-Froma: \r\nX-To: b\r\n",
	};
	unsigned char about[HASH_BLAKE2B_LEN];
	unsigned char other[HASH_BLAKE2B_LEN];
	struct buf proofs = {0};
	struct span put;
	struct tokens t;
	char reply[PROOF_DIGITS + 1];

	(void)state;
	make_tokens(&t, "wa");
	about_request(about, asked, first);
	proof_put(&proofs, &t, about);
	put = (struct span){proofs.data, proofs.len};
	/* The proof does not cover the Connection header or its own header. */
	about_request(other, asked,
	              "X-From: a\r\nConnection: x\r\nX-To: b\r\nX-Shoal-Proof: 1\r\n");
	assert_true(proof_check(&t, put, other, reply));
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
		about_request(other, asked, others[i]);
		assert_false(proof_check(&t, put, other, reply));
	}
	about_request(other, own, first);
	assert_false(proof_check(&t, put, other, reply));
	/* A request's proof is not valid as the proof of a reply. */
	assert_false(proof_check_reply(&t, put, about));
	buf_done(&proofs);
	tokens_done(&t);
}

/* A list of random text is accepted only if it contains the real proof as one of its entries. */
static void random_text_is_not_accepted_as_proof_of_a_token(void **state)
{
	uint64_t rand = seeded();
	unsigned char about[HASH_BLAKE2B_LEN];
	struct buf proofs = {0};
	struct tokens t;
	char reply[PROOF_DIGITS + 1];

	(void)state;
	make_tokens(&t, "wawb");
	about_request(about, asked, "");
	proof_put(&proofs, &t, about);
	for (unsigned i = 0; i < seeded_rounds(2000); i++) {
		char text[400];
		size_t len = seeded_below(&rand, sizeof(text));
		size_t at = seeded_below(&rand, 12);
		bool has = seeded_below(&rand, 2) == 0 && len >= (at + 1) * (PROOF_DIGITS + 1) - 1;

		for (size_t k = 0; k < len; k++)
			text[k] = "0123456789abcdef "[seeded_below(&rand, 17)];
		if (has)
			memcpy(text + at * (PROOF_DIGITS + 1), proofs.data, PROOF_DIGITS);
		assert_int_equal(proof_check(&t, (struct span){text, len}, about, reply), has);
		assert_false(proof_check_reply(&t, (struct span){text, len}, about));
	}
	buf_done(&proofs);
	tokens_done(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(nodes_authenticate_each_other_if_they_share_one_write_token),
	    cmocka_unit_test(tokens_beyond_the_maximum_token_count_do_not_authenticate_a_node),
	    cmocka_unit_test(proof_is_valid_for_only_one_request),
	    cmocka_unit_test(random_text_is_not_accepted_as_proof_of_a_token),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

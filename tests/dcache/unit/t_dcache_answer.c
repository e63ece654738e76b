/* The encoding of cached results: they round-trip, and any corruption is detected. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/le.h"
#include "dcache/result.h"
#include "seeded.h"

/* Stored results can have any value in these bytes of the header. */
static void fill_unused_bytes(char *blob, uint64_t value)
{
	le_put64(blob + 8, value);
	le_put64(blob + 16, value);
	le_put32(blob + 68, crc32c(0, blob, 68));
}

#define ROUNDS 2000
#define OUT    3000

static const char id[] = "0123456789abcdef0123456789abcdef01234567";
static const unsigned char secret[CRYPT_KEY_LEN] = {7};

/* Returns a random result, whose output is stored in `room`. */
static struct cached_result make_answer(uint64_t *rand, char room[OUT])
{
	static const char *const names[] = {"deploy", "a", "b.c-d_e", "x9"};
	struct cached_result a = {
	    .id = {id, CACHE_ID_LEN},
	    .status = (int)seeded_below(rand, 256),
	    .signal = (int)seeded_below(rand, 65),
	    .made_ns = (int64_t)(seeded_next(rand) >> 1),
	    .took_ns = (int64_t)(seeded_next(rand) >> 3),
	    .ttl_ns = (int64_t)(seeded_any_size(rand) >> 3),
	    .stale_ns = (int64_t)(seeded_any_size(rand) >> 3),
	    .spread = (uint32_t)seeded_next(rand),
	    .tag_count = seeded_below(rand, CACHE_TAGS_MAX + 1),
	};
	size_t out = seeded_below(rand, OUT);

	for (size_t i = 0; i < OUT; i++)
		room[i] = (char)seeded_next(rand);
	for (size_t i = 0; i < a.tag_count; i++)
		a.tags[i] = (struct result_tag){span_str(names[i % 4]), seeded_next(rand)};
	a.out = (struct span){room, out};
	a.err = (struct span){room + out, seeded_below(rand, OUT - out)};
	if (seeded_below(rand, 2) == 0) {
		a.archive.size = 1 + (seeded_any_size(rand) >> 1);
		memcpy(a.archive.sum, room, sizeof(a.archive.sum));
		a.manifest = (struct span){room, seeded_below(rand, OUT)};
	} else if (seeded_below(rand, 2) == 0) {
		a.alias_of = a.id;
	}
	return a;
}

static void assert_same(const struct cached_result *a, const struct cached_result *b)
{
	assert_true(span_is(a->id, b->id));
	assert_int_equal(a->status, b->status);
	assert_int_equal(a->signal, b->signal);
	assert_int_equal(a->made_ns, b->made_ns);
	assert_int_equal(a->took_ns, b->took_ns);
	assert_int_equal(a->ttl_ns, b->ttl_ns);
	assert_int_equal(a->stale_ns, b->stale_ns);
	assert_int_equal(a->spread, b->spread);
	assert_int_equal(a->tag_count, b->tag_count);
	for (size_t i = 0; i < a->tag_count; i++) {
		assert_true(span_is(a->tags[i].name, b->tags[i].name));
		assert_int_equal(a->tags[i].number, b->tags[i].number);
	}
	assert_true(span_is(a->out, b->out));
	assert_true(span_is(a->err, b->err));
	assert_true(span_is(a->manifest, b->manifest));
	assert_true(span_is(a->alias_of, b->alias_of));
	assert_int_equal(a->archive.size, b->archive.size);
	assert_memory_equal(a->archive.sum, b->archive.sum, sizeof(a->archive.sum));
}

static void results_round_trip(void **state)
{
	uint64_t rand = seeded();
	static char room[OUT];

	(void)state;
	for (unsigned i = seeded_rounds(ROUNDS); i > 0; i--) {
		struct cached_result a = make_answer(&rand, room);
		bool is_signed = seeded_below(&rand, 2) != 0;
		struct cached_result b;
		struct buf blob = {0};
		struct err e;

		assert_int_equal(result_encode(&blob, &a, is_signed ? secret : NULL, &e), 0);
		fill_unused_bytes(blob.data, seeded_next(&rand));
		assert_int_equal(result_decode((struct span){blob.data, blob.len}, &b, &e), 0);
		assert_same(&a, &b);
		buf_done(&blob);
	}
}

/* After a bit flip or truncation, the result must fail to decode or lose its signature. */
static void corrupt_results_are_detected(void **state)
{
	uint64_t rand = seeded();
	static char room[OUT];

	(void)state;
	for (unsigned i = seeded_rounds(ROUNDS); i > 0; i--) {
		struct cached_result a = make_answer(&rand, room);
		struct buf blob = {0};
		struct cached_result b;
		struct err e;
		size_t at;

		assert_int_equal(result_encode(&blob, &a, secret, &e), 0);
		at = seeded_below(&rand, blob.len);
		assert_int_equal(result_decode((struct span){blob.data, at}, &b, &e), -1);
		assert_int_equal(e.code, EBADMSG);
		blob.data[at] ^= (char)(1u << seeded_below(&rand, 8));
		if (result_decode((struct span){blob.data, blob.len}, &b, &e) == 0) {
			assert_true(at >= blob.len - CRYPT_KEY_LEN - CRYPT_SIGNATURE_LEN);
			assert_null(result_verify_signer((struct span){blob.data, blob.len}));
		}
		buf_done(&blob);
	}
}

static void signature_does_not_cover_the_unused_bytes(void **state)
{
	struct cached_result a = {.id = {id, CACHE_ID_LEN}, .out = span_str("hello")};
	unsigned char key[CRYPT_KEY_LEN];
	struct buf blob = {0};
	struct err e;

	(void)state;
	crypt_identity(key, secret);
	assert_int_equal(result_encode(&blob, &a, secret, &e), 0);
	fill_unused_bytes(blob.data, 77);
	assert_memory_equal(result_verify_signer((struct span){blob.data, blob.len}), key,
	                    sizeof(key));
	buf_clear(&blob);
	assert_int_equal(result_encode(&blob, &a, NULL, &e), 0);
	assert_null(result_verify_signer((struct span){blob.data, blob.len}));
	buf_done(&blob);
}

static void output_above_the_limit_is_refused(void **state)
{
	static char big[RESULT_OUTPUT_MAX + 1];
	struct cached_result a = {.id = {id, CACHE_ID_LEN}, .out = {big, RESULT_OUTPUT_MAX}};
	struct cached_result b;
	struct buf blob = {0};
	struct err e;

	(void)state;
	assert_int_equal(result_encode(&blob, &a, NULL, &e), 0);
	assert_int_equal(result_decode((struct span){blob.data, blob.len}, &b, &e), 0);
	assert_int_equal(b.out.len, RESULT_OUTPUT_MAX);
	buf_done(&blob);
	a.err = (struct span){big, 1};
	assert_int_equal(result_encode(&blob, &a, NULL, &e), -1);
	assert_int_equal(e.code, EMSGSIZE);
	buf_done(&blob);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(results_round_trip),
	    cmocka_unit_test(corrupt_results_are_detected),
	    cmocka_unit_test(signature_does_not_cover_the_unused_bytes),
	    cmocka_unit_test(output_above_the_limit_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

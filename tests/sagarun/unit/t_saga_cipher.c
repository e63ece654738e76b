/* cipher: tests that only the right key and an undamaged text give a snapshot back. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "sagarun/environment/cipher.h"
#include "seeded.h"

#define MARKER "TOKEN=readable"

struct cipher_sample {
	struct cipher_key key;
	struct buf snapshot, encrypted;
};

static void make_random_key(struct cipher_key *ret, uint64_t *rand)
{
	const uint64_t secret = seeded_next(rand);

	cipher_make_key(ret, (struct span){(const char *)&secret, sizeof(secret)});
}

static void sample_init(struct cipher_sample *s, uint64_t *rand)
{
	*s = (struct cipher_sample){0};
	make_random_key(&s->key, rand);
	buf_add_str(&s->snapshot, MARKER);
	for (uint64_t n = seeded_below(rand, 100); n > 0; n--)
		buf_add_char(&s->snapshot, (char)seeded_next(rand));
	buf_add_char(&s->snapshot, '\0');
	cipher_encrypt(&s->encrypted, &s->key, buf_span(&s->snapshot));
	assert_false(s->encrypted.failed);
}

static void sample_done(struct cipher_sample *s)
{
	buf_done(&s->snapshot);
	buf_done(&s->encrypted);
}

static void expect_refusal(const struct cipher_key *key, struct span encrypted)
{
	struct buf got = {0};
	struct err e;

	if (cipher_decrypt(&got, key, encrypted, &e) == 0)
		fail_msg("accepted: %.*s", (int)encrypted.len, encrypted.p);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(got.len, 0);
	buf_done(&got);
}

static void a_snapshot_is_decrypted_with_its_key_and_with_no_other(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		struct cipher_key other;
		struct buf got = {0};
		struct cipher_sample s;
		struct span text;
		struct err e;

		sample_init(&s, &rand);
		text = buf_span(&s.encrypted);
		assert_null(memmem(text.p, text.len, MARKER, strlen(MARKER)));
		assert_true(cipher_needs_key(text, &s.key));
		assert_int_equal(cipher_decrypt(&got, &s.key, text, &e), 0);
		assert_true(span_is(buf_span(&got), buf_span(&s.snapshot)));
		make_random_key(&other, &rand);
		assert_false(cipher_needs_key(text, &other));
		expect_refusal(&other, text);
		buf_done(&got);
		sample_done(&s);
	}
}

/* The id is also the nonce, so two snapshots must never share it. */
static void the_id_depends_on_the_key_and_on_each_byte_of_the_snapshot(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		struct cipher_key other;
		struct cipher_id id, changed;
		struct cipher_sample s;

		sample_init(&s, &rand);
		id = cipher_identify(&s.key, buf_span(&s.snapshot));
		assert_int_equal(strspn(id.text, "0123456789abcdef"), CIPHER_ID_LEN);
		assert_true(span_has_prefix(buf_span(&s.encrypted), span_str(id.text)));
		make_random_key(&other, &rand);
		changed = cipher_identify(&other, buf_span(&s.snapshot));
		assert_string_not_equal(id.text + CIPHER_KEY_ID_LEN,
		                        changed.text + CIPHER_KEY_ID_LEN);
		s.snapshot.data[seeded_below(&rand, s.snapshot.len)] ^= 1;
		changed = cipher_identify(&s.key, buf_span(&s.snapshot));
		assert_string_not_equal(id.text, changed.text);
		assert_true(cipher_needs_key(span_str(changed.text), &s.key));
		sample_done(&s);
	}
}

static void a_truncated_or_extended_text_is_refused(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200); round > 0; round--) {
		struct cipher_sample s;

		sample_init(&s, &rand);
		for (size_t len = 0; len < s.encrypted.len; len++)
			expect_refusal(&s.key, (struct span){s.encrypted.data, len});
		buf_add_str(&s.encrypted, "AAAA");
		expect_refusal(&s.key, buf_span(&s.encrypted));
		sample_done(&s);
	}
}

static void a_text_with_any_changed_byte_is_refused(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200); round > 0; round--) {
		struct cipher_sample s;

		sample_init(&s, &rand);
		for (char *p = s.encrypted.data; p < s.encrypted.data + s.encrypted.len; p++) {
			const char before = *p;

			*p = (char)((unsigned char)before ^ (1 + seeded_below(&rand, 255)));
			expect_refusal(&s.key, buf_span(&s.encrypted));
			*p = before;
		}
		sample_done(&s);
	}
}

/* The readers of a snapshot rely on its final NUL. */
static void a_snapshot_without_its_final_nul_is_refused(void **state)
{
	struct buf encrypted = {0};
	struct cipher_key key;

	(void)state;
	cipher_make_key(&key, span_str("secret"));
	cipher_encrypt(&encrypted, &key, span_str("022"));
	expect_refusal(&key, buf_span(&encrypted));
	buf_clear(&encrypted);
	cipher_encrypt(&encrypted, &key, span_str(""));
	expect_refusal(&key, buf_span(&encrypted));
	buf_done(&encrypted);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_snapshot_is_decrypted_with_its_key_and_with_no_other),
	    cmocka_unit_test(the_id_depends_on_the_key_and_on_each_byte_of_the_snapshot),
	    cmocka_unit_test(a_truncated_or_extended_text_is_refused),
	    cmocka_unit_test(a_text_with_any_changed_byte_is_refused),
	    cmocka_unit_test(a_snapshot_without_its_final_nul_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

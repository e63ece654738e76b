/* claim: its first line, and when it expires. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "seeded.h"
#include "vigil/run/claim.h"

#define MINUTE (60 * INT64_C(1000000000))
#define HOUR   (60 * MINUTE)
#define NOW    (500000 * HOUR)

static void put_random_claim(struct buf *b, struct run_claim *ret, uint64_t *seed)
{
	*ret = (struct run_claim){.state =
	                              (enum claim_state)(1 + seeded_below(seed, CLAIM_STATES - 1)),
	                          .since_ns = (int64_t)seeded_below(seed, 2 * NOW),
	                          .until_ns = (int64_t)seeded_below(seed, 2 * NOW)};
	for (size_t i = seeded_below(seed, sizeof(ret->store)); i-- > 0;)
		ret->store[i] = (char)(' ' + seeded_below(seed, 224));
	buf_clear(b);
	claim_put(b, ret);
}

static void a_claim_file_survives_a_write_and_parse_round_trip(void **state)
{
	uint64_t seed = seeded();
	struct buf b = {0};

	(void)state;
	for (unsigned round = seeded_rounds(500); round > 0; round--) {
		struct run_claim written, read;
		struct span text;

		put_random_claim(&b, &written, &seed);
		buf_add_str(&b, "jobs\n");
		text = (struct span){b.data, b.len};
		claim_parse(&text, &read);
		assert_int_equal(read.state, written.state);
		assert_int_equal(read.since_ns, written.since_ns);
		assert_int_equal(read.until_ns, written.until_ns);
		assert_string_equal(read.store, written.store);
		assert_true(span_is(text, span_str("jobs\n")));
	}
	buf_done(&b);
}

static void a_damaged_claim_file_is_ignored_or_expires_within_26_hours(void **state)
{
	uint64_t seed = seeded();
	struct buf b = {0};

	(void)state;
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		struct run_claim c;
		struct span text;

		put_random_claim(&b, &c, &seed);
		text = (struct span){b.data, seeded_below(&seed, b.len)};
		claim_parse(&text, &c);
		assert_int_equal(c.state, CLAIM_NONE);
		b.data[seeded_below(&seed, b.len < 50 ? b.len : 50)] = (char)seeded_next(&seed);
		text = (struct span){b.data, b.len};
		claim_parse(&text, &c);
		assert_non_null(memchr(c.store, '\0', sizeof(c.store)));
		assert_true(claim_is_expired(&c, NOW, NOW) ||
		            claim_is_expired(&c, NOW + 26 * HOUR, NOW + 26 * HOUR));
	}
	buf_done(&b);
}

static void a_users_claim_on_their_jobs_does_not_expire_between_regular_checks(void **state)
{
	(void)state;
	for (int64_t interval = MINUTE; interval <= 24 * HOUR; interval += MINUTE) {
		const struct run_claim c = {.until_ns = NOW + claim_lease_ns(interval)};

		assert_false(claim_is_expired(&c, NOW - MINUTE, NOW));
		assert_false(claim_is_expired(&c, NOW + interval, NOW + interval + MINUTE));
	}
}

static void a_users_claim_on_their_jobs_survives_the_first_check_after_a_clock_jump(void **state)
{
	const struct run_claim c = {.until_ns = NOW + claim_lease_ns(MINUTE)};

	(void)state;
	for (int64_t jump = -100 * HOUR; jump <= 100 * HOUR; jump += 200 * HOUR) {
		assert_false(claim_is_expired(&c, NOW, NOW + jump));
		assert_true(claim_is_expired(&c, NOW + jump, NOW + jump + MINUTE));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_claim_file_survives_a_write_and_parse_round_trip),
	    cmocka_unit_test(a_damaged_claim_file_is_ignored_or_expires_within_26_hours),
	    cmocka_unit_test(a_users_claim_on_their_jobs_does_not_expire_between_regular_checks),
	    cmocka_unit_test(
		a_users_claim_on_their_jobs_survives_the_first_check_after_a_clock_jump),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

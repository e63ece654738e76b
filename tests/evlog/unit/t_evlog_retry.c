/* Tests the retry policy after conflicts: first backoff, then the retry lock, and a deadline. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "evlog/write/retry.h"
#include "seeded.h"

#define SECOND INT64_C(1000000000)

static void the_pause_before_a_retry_grows_with_each_of_the_first_conflicts(void **state)
{
	uint64_t rng = seeded();

	(void)state;
	for (int i = 0; i < 1000; i++) {
		struct retry r = {.for_ns = 30 * SECOND};
		int64_t at = 5 * SECOND;

		for (int n = 1; n < RETRY_LOCK_AFTER; n++) {
			int64_t whole = RETRY_BASE_NS << (n - 1);
			int64_t delay;

			assert_int_equal(retry_after_conflict(&r, at, seeded_next(&rng), &delay),
			                 RETRY_PAUSE);
			assert_true(delay >= whole / 2 && delay <= whole);
			assert_true(delay <= RETRY_MAX_NS);
			at += delay;
		}
	}
}

static void after_three_conflicts_a_retry_takes_the_lock_instead_of_pausing(void **state)
{
	struct retry r = {.for_ns = 30 * SECOND};
	int64_t delay = 0;

	(void)state;
	for (int n = 1; n < RETRY_LOCK_AFTER; n++)
		assert_int_equal(retry_after_conflict(&r, 0, 0, &delay), RETRY_PAUSE);
	assert_int_equal(RETRY_LOCK_AFTER, 3);
	for (int n = RETRY_LOCK_AFTER; n < 100; n++) {
		assert_int_equal(retry_after_conflict(&r, n, 0, &delay), RETRY_WITH_LOCK);
		assert_int_equal(delay, 0);
	}
	assert_int_equal(r.conflicts, 99);
}

static void without_a_retry_lock_every_conflict_causes_a_bounded_pause(void **state)
{
	struct retry r = {.for_ns = 3600 * SECOND, .has_no_lock = true};
	int64_t delay, longest = 0;

	(void)state;
	for (uint64_t n = 1; n < 100; n++) {
		assert_int_equal(
		    retry_after_conflict(&r, 0, n * UINT64_C(0x9e3779b97f4a7c15), &delay),
		    RETRY_PAUSE);
		longest = delay > longest ? delay : longest;
	}
	assert_true(longest > RETRY_MAX_NS && longest <= RETRY_UNLOCKED_MAX_NS);
}

static void the_deadline_counts_from_the_first_conflict(void **state)
{
	struct retry r = {.for_ns = SECOND};
	int64_t delay;

	(void)state;
	/* A command that takes an hour for its first try still gets a second one. */
	assert_int_equal(retry_after_conflict(&r, 3600 * SECOND, 0, &delay), RETRY_PAUSE);
	assert_int_equal(r.deadline_ns, 3601 * SECOND);
	assert_int_equal(retry_after_conflict(&r, 3601 * SECOND - 1, 0, &delay), RETRY_PAUSE);
	assert_int_equal(delay, 1);
	assert_int_equal(retry_after_conflict(&r, 3601 * SECOND, 0, &delay), RETRY_GIVE_UP);
	assert_int_equal(delay, 0);
}

static void a_retry_time_of_zero_disables_retries(void **state)
{
	struct retry r = {.for_ns = 0};
	int64_t delay;

	(void)state;
	assert_int_equal(retry_after_conflict(&r, 0, 7, &delay), RETRY_GIVE_UP);
}

static void a_very_long_retry_time_does_not_overflow_the_deadline(void **state)
{
	struct retry r = {.for_ns = INT64_MAX};
	int64_t delay;

	(void)state;
	assert_int_equal(retry_after_conflict(&r, INT64_MAX / 2, 7, &delay), RETRY_PAUSE);
	assert_int_equal(r.deadline_ns, INT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_pause_before_a_retry_grows_with_each_of_the_first_conflicts),
	    cmocka_unit_test(after_three_conflicts_a_retry_takes_the_lock_instead_of_pausing),
	    cmocka_unit_test(without_a_retry_lock_every_conflict_causes_a_bounded_pause),
	    cmocka_unit_test(the_deadline_counts_from_the_first_conflict),
	    cmocka_unit_test(a_retry_time_of_zero_disables_retries),
	    cmocka_unit_test(a_very_long_retry_time_does_not_overflow_the_deadline),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

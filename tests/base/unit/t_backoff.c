#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/backoff.h"

static const struct backoff b = {.base_ns = 100, .max_ns = 1500};

static void jitter_keeps_the_delay_between_half_and_full(void **state)
{
	(void)state;
	assert_int_equal(backoff_delay_ns(&b, 1, 0), 50);
	assert_int_equal(backoff_delay_ns(&b, 1, 50), 100);
	assert_int_equal(backoff_delay_ns(&b, 1, 51), 50);
	for (uint64_t r = 0; r < 1000; r++)
		assert_uint_in_range(backoff_delay_ns(&b, 2, r), 100, 200);
}

static void the_delay_doubles_up_to_the_maximum(void **state)
{
	(void)state;
	assert_int_equal(backoff_delay_ns(&b, 2, 0), 100);
	assert_int_equal(backoff_delay_ns(&b, 3, 0), 200);
	assert_int_equal(backoff_delay_ns(&b, 4, 0), 400);
	assert_int_equal(backoff_delay_ns(&b, 5, 0), 750);
	assert_int_equal(backoff_delay_ns(&b, UINT32_MAX, 0), 750);
	assert_int_equal(backoff_delay_ns(&b, UINT32_MAX, 750), 1500);
}

static void large_delays_do_not_overflow(void **state)
{
	struct backoff large = {.base_ns = INT64_MAX / 3, .max_ns = INT64_MAX};

	(void)state;
	for (uint32_t attempt = 1; attempt < 10; attempt++)
		assert_true(backoff_delay_ns(&large, attempt, UINT64_MAX) > 0);
}

static void the_smallest_delay_is_not_zero(void **state)
{
	struct backoff one = {.base_ns = 1, .max_ns = 1};

	(void)state;
	assert_int_equal(backoff_delay_ns(&one, 7, UINT64_MAX), 1);
}

static void growth_factor_and_jitter_are_configurable(void **state)
{
	(void)state;
	assert_int_equal(backoff_custom_delay_ns(&b, 1, BACKOFF_NONE, UINT32_MAX, 7), 100);
	assert_int_equal(backoff_custom_delay_ns(&b, 3, BACKOFF_NONE, 3, 7), 900);
	assert_int_equal(backoff_custom_delay_ns(&b, 3, BACKOFF_NONE, 4, 7), 1500);
	assert_int_equal(backoff_custom_delay_ns(&b, 2, BACKOFF_FULL, 2, 0), 0);
	assert_int_equal(backoff_custom_delay_ns(&b, 2, BACKOFF_FULL, 2, 200), 200);
	assert_int_equal(backoff_custom_delay_ns(&b, 2, BACKOFF_FULL, 2, 201), 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(jitter_keeps_the_delay_between_half_and_full),
	    cmocka_unit_test(the_delay_doubles_up_to_the_maximum),
	    cmocka_unit_test(large_delays_do_not_overflow),
	    cmocka_unit_test(the_smallest_delay_is_not_zero),
	    cmocka_unit_test(growth_factor_and_jitter_are_configurable),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

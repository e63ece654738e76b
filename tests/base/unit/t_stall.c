#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/stall.h"

#define HOUR_NS (60 * STALL_MINUTE_NS)
#define NOW_NS  (1000 * HOUR_NS)

static bool is_stalled(int64_t due_ns, int64_t progress_ns)
{
	return stall_is_overdue(stall_waiting_since(due_ns, progress_ns), STALL_DEFAULT_NS, NOW_NS);
}

static void work_is_stalled_once_it_has_waited_as_long_as_the_limit(void **state)
{
	(void)state;
	assert_true(is_stalled(NOW_NS - STALL_DEFAULT_NS, 0));
	assert_false(is_stalled(NOW_NS - STALL_DEFAULT_NS + 1, 0));
	assert_false(stall_is_overdue(1, INT64_MAX, NOW_NS));
}

static void work_that_is_not_overdue_is_not_stalled_even_after_a_long_idle_time(void **state)
{
	(void)state;
	assert_false(is_stalled(0, 1));
	assert_false(is_stalled(INT64_MAX, 1));
	assert_false(is_stalled(NOW_NS - 25 * HOUR_NS, 1));
}

static void old_work_is_not_stalled_if_there_was_recent_progress(void **state)
{
	(void)state;
	assert_false(is_stalled(1, NOW_NS - HOUR_NS));
	assert_false(is_stalled(1, NOW_NS + HOUR_NS));
	assert_true(is_stalled(1, NOW_NS - 48 * HOUR_NS));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(work_is_stalled_once_it_has_waited_as_long_as_the_limit),
	    cmocka_unit_test(work_that_is_not_overdue_is_not_stalled_even_after_a_long_idle_time),
	    cmocka_unit_test(old_work_is_not_stalled_if_there_was_recent_progress),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Tests that array_grow() keeps the old elements and fills the new elements with zeros. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/array_grow.h"
#include "fail_alloc.h"

static void old_elements_stay_and_new_ones_are_zero(void **state)
{
	bool failed = false;
	uint32_t *a = array_grow(NULL, 0, 3, sizeof(*a), &failed);

	(void)state;
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(a[i], 0);
		a[i] = i + 1;
	}
	a = array_grow(a, 3, 5000, sizeof(*a), &failed);
	for (uint32_t i = 0; i < 5000; i++)
		assert_int_equal(a[i], i < 3 ? i + 1 : 0);
	assert_false(failed);
	free(a);
}

static void allocation_failure_leaves_the_array_unchanged(void **state)
{
	bool failed = false;
	uint32_t *a = array_grow(NULL, 0, 1, sizeof(*a), &failed);

	(void)state;
	*a = 7;
	fail_alloc_at(1);
	assert_ptr_equal(array_grow(a, 1, 2, sizeof(*a), &failed), a);
	assert_true(fail_alloc_end() && failed);
	assert_int_equal(*a, 7);
	free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(old_elements_stay_and_new_ones_are_zero),
	    cmocka_unit_test(allocation_failure_leaves_the_array_unchanged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

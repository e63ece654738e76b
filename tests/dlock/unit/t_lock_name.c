/* lock: the validation of lock names. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "dlock/lock.h"

static void names_are_rejected_if_empty_too_long_or_with_invalid_characters(void **state)
{
	static const char *const bad[] = {"", "-a", "a,b", "a\n", "a\x7f", "\xff", "\xc3"};
	char longest[LOCK_NAME_MAX + 2];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(lock_check_name(bad[i], &e), -1);
		assert_int_equal(e.code, EINVAL);
	}
	memset(longest, 'x', sizeof(longest));
	longest[LOCK_NAME_MAX + 1] = '\0';
	assert_int_equal(lock_check_name(longest, &e), -1);
	longest[LOCK_NAME_MAX] = '\0';
	assert_int_equal(lock_check_name(longest, &e), 0);
	assert_int_equal(lock_check_name("a-b c/\xc3\xa4", &e), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(names_are_rejected_if_empty_too_long_or_with_invalid_characters),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

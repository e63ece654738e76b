/* Tests the parsing of expected versions, as given to -x. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "evlog/event/model.h"

static void a_valid_expected_version_is_parsed_and_invalid_text_is_refused(void **state)
{
	static const char *const bad[] = {"",
	                                  "Any",
	                                  "any ",
	                                  "-1",
	                                  "+1",
	                                  "1 ",
	                                  "0x1",
	                                  "1a",
	                                  "nonee",
	                                  "4294967295",
	                                  "99999999999999999999"};
	struct expect x;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		if (expect_parse(bad[i], strlen(bad[i]), &x, &e) == 0)
			fail_msg("'%s'", bad[i]);
	assert_int_equal(expect_parse("4294967294", 10, &x, &e), 0);
	assert_true(x.kind == EXPECT_VERSION && x.version == 4294967294u);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_valid_expected_version_is_parsed_and_invalid_text_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

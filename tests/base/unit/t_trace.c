/*
 * trace: which traceparent headers continue a trace, and which start a new trace.  The cases
 * include the values of W3C's own tests for that header (w3c/trace-context, test/test.py).  Its
 * HTTP tests, such as a duplicate header, are in span-tools.bats.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/trace.h"

#define TRACE "12345678901234567890123456789012"
#define SPAN  "1234567890123456"

static void valid_traceparent_is_accepted(void **state)
{
	static const struct {
		const char *text;
		unsigned flags;
	} cases[] = {
	    {"00-" TRACE "-" SPAN "-01", 1},
	    {"00-" TRACE "-" SPAN "-00", 0},
	    {"00-" TRACE "-" SPAN "-03", 3},
	    {"00-" TRACE "-" SPAN "-ff", 3}, /* unknown flags are dropped */
	    {"cc-" TRACE "-" SPAN "-01", 1}, /* a later version */
	    {"cc-" TRACE "-" SPAN "-01-what-the-future-will-be-like", 1},
	    {"01-" TRACE "-" SPAN "-01-", 1},
	};
	struct trace_context p;

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char text[TRACE_TEXT_LEN + 1];

		assert_true(trace_context_parse(&p, cases[i].text));
		assert_string_equal(p.trace, TRACE);
		assert_string_equal(p.span, SPAN);
		assert_int_equal(p.flags, cases[i].flags);
		trace_context_format(text, &p); /* always written as version 00 */
		assert_memory_equal(text, "00-" TRACE "-" SPAN "-0", TRACE_TEXT_LEN - 1);
	}
}

static void invalid_traceparent_is_rejected(void **state)
{
	static const char *const cases[] = {
	    "",
	    "00-" TRACE "-" SPAN "-01.",
	    "00-" TRACE "-" SPAN "-01-what-the-future-will-be-like",
	    "cc-" TRACE "-" SPAN "-01.what-the-future-will-be-like",
	    "ff-" TRACE "-" SPAN "-01",
	    ".0-" TRACE "-" SPAN "-01",
	    "0.-" TRACE "-" SPAN "-01",
	    "000-" TRACE "-" SPAN "-01",
	    "0000-" TRACE "-" SPAN "-01",
	    "0-" TRACE "-" SPAN "-01",
	    "00-00000000000000000000000000000000-" SPAN "-01",
	    "00-.2345678901234567890123456789012-" SPAN "-01",
	    "00-1234567890123456789012345678901.-" SPAN "-01",
	    "00-ABCDEF78901234567890123456789012-" SPAN "-01",
	    "00-123456789012345678901234567890123-" SPAN "-01",
	    "00-1234567890123456789012345678901-" SPAN "-01",
	    "00-" TRACE "-0000000000000000-01",
	    "00-" TRACE "-.234567890123456-01",
	    "00-" TRACE "-123456789012345.-01",
	    "00-" TRACE "-12345678901234567-01",
	    "00-" TRACE "-123456789012345-01",
	    "00-" TRACE "-" SPAN "-.0",
	    "00-" TRACE "-" SPAN "-0.",
	    "00-" TRACE "-" SPAN "-001",
	    "00-" TRACE "-" SPAN "-1",
	    " 00-" TRACE "-" SPAN "-01",
	    "00-" TRACE "-" SPAN "-01 ",
	    "00" TRACE SPAN "01",
	};
	struct trace_context p;

	(void)state;
	assert_false(trace_context_parse(&p, NULL));
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (trace_context_parse(&p, cases[i]))
			fail_msg("taken: '%s'", cases[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(valid_traceparent_is_accepted),
	    cmocka_unit_test(invalid_traceparent_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

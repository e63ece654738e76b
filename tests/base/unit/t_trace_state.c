/*
 * trace_state: valid lists are passed on, and invalid lists are dropped.  Each tracestate test in
 * W3C's own suite (w3c/trace-context, test/test.py) has a case here or in span-tools.bats, with our
 * own values.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/trace_state.h"

/*
 * Returns the list that is passed on, or NULL if it is dropped.  It is valid until the next call.
 */
static const char *pass(const char *text)
{
	static char room[40000];
	struct buf b = {0};
	bool is_list = trace_state_put(&b, text);

	assert_false(b.failed);
	assert_true(b.len < sizeof(room));
	if (b.len > 0)
		memcpy(room, b.data, b.len);
	room[b.len] = '\0';
	buf_done(&b);
	assert_int_equal(is_list, room[0] != '\0');
	return is_list ? room : NULL;
}

static void valid_list_is_passed_on_in_order(void **state)
{
	static const char *const cases[][2] = {
	    {"a=1", "a=1"},
	    {"a=1,b=2", "a=1,b=2"},
	    {"b=2,a=1,7=x", "b=2,a=1,7=x"}, /* the order is kept, with the newest first */
	    {" a=1", "a=1"},
	    {"\ta=1", "a=1"},
	    {"a=1 ", "a=1"},
	    {"a=1\t", "a=1"},
	    {"\t a=1 \t", "a=1"},
	    {"a=1 \t , \t b=2,\t \tc=3", "a=1,b=2,c=3"},
	    {"a=1,", "a=1"}, /* two headers, one of them empty */
	    {",a=1", "a=1"},
	    {"a=1,,b=2", "a=1,b=2"},
	    {"a= 1", "a= 1"}, /* a leading space is part of the value */
	    {"abcdefghijklmnopqrstuvwxyz0123456789_-*/=1",
	     "abcdefghijklmnopqrstuvwxyz0123456789_-*/=1"},
	    {"0abc_-*/@xyz0_-*/=1", "0abc_-*/@xyz0_-*/=1"},
	    {"a=!\"#$%&'()*+-./09:;<>?@AZ[\\]^_`az{|}~",
	     "a=!\"#$%&'()*+-./09:;<>?@AZ[\\]^_`az{|}~"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_string_equal(pass(cases[i][0]), cases[i][1]);
}

static void invalid_list_is_dropped(void **state)
{
	static const char *const cases[] = {
	    "",        ",",          " \t",         "a",          "a=",          "a=,b=3",
	    "=1",      "a =1",       "A=1",         "a.b=1",      "a=b=c",       "a=1,a=1",
	    "a=1,a=2", "a@=1,b=2",   "@a=1,b=2",    "a@@b=1,b=2", "a@b@c=1,b=2", "a@0b=1",
	    "a=\x7f",  "a=\xc3\xa9", "a=1\x01,b=2", "-a=1",       "a=1,b",       "a=1\n",
	};

	(void)state;
	assert_null(pass(NULL));
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (pass(cases[i]) != NULL)
			fail_msg("taken: '%s'", cases[i]);
}

static void list_has_at_most_32_members(void **state)
{
	char text[400] = "";
	size_t len = 0;

	(void)state;
	for (int i = 1; i <= TRACE_STATE_MEMBERS; i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%sk%d=%d",
		                        i > 1 ? "," : "", i, i);
	assert_string_equal(pass(text), text);
	snprintf(text + len, sizeof(text) - len, ",k33=33");
	assert_null(pass(text));
}

/* Returns whether a member TENANT@SYSTEM=VALUE with parts of these lengths is accepted. */
static bool has_room(int tenant, int system, int value_len)
{
	char text[1000];

	snprintf(text, sizeof(text), "a=1,%0*d%s%.*s=%0*d", tenant, 0, system > 0 ? "@" : "",
	         system, "ssssssssssssssssssssssss", value_len, 0);
	return pass(text) != NULL;
}

static void key_and_value_lengths_are_limited(void **state)
{
	(void)state;
	assert_true(has_room(256, 0, 1));
	assert_false(has_room(257, 0, 1));
	assert_true(has_room(241, 14, 1));
	assert_false(has_room(242, 1, 1));
	assert_false(has_room(1, 15, 1));
	assert_true(has_room(1, 0, 256));
	assert_false(has_room(1, 0, 257));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(valid_list_is_passed_on_in_order),
	    cmocka_unit_test(invalid_list_is_dropped),
	    cmocka_unit_test(list_has_at_most_32_members),
	    cmocka_unit_test(key_and_value_lengths_are_limited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

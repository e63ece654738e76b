/* env_file: a line is read as a shell and systemd read it, or refused with its number. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/env_file.h"

static void expect(const char *text, const char *want)
{
	struct span rest = span_str(text);
	struct env_file_line line = {0};
	struct buf got = {0};
	struct err e;
	int r;

	while ((r = env_file_next(&rest, &line, &e)) != 0)
		if (r < 0)
			buf_printf(&got, "(%s)", e.msg);
		else
			buf_printf(&got, "%zu:%.*s=%.*s|", line.number, (int)line.name.len,
			           line.name.p, (int)line.value.len, line.value.p);
	buf_add_char(&got, '\0');
	assert_string_equal(got.data, want);
	buf_done(&got);
}

static void values_lose_their_quotes(void **state)
{
	(void)state;
	expect("", "");
	expect("# A=1\n\n  A=b  \r\nB_2='x y $z'\nC=\"it's\"\nD=\nE=''",
	       "3:A=b|4:B_2=x y $z|5:C=it's|6:D=|7:E=|");
	expect("A=redis://h/0?x=1#y", "1:A=redis://h/0?x=1#y|");
}

static void an_invalid_line_is_reported_with_its_number_and_skipped(void **state)
{
	(void)state;
	expect("a=1\nB=2", "(line 1: expected NAME=value)2:B=2|");
	expect("A\n=1\n1A=2\nA =2", "(line 1: expected NAME=value)"
	                            "(line 2: expected NAME=value)"
	                            "(line 3: expected NAME=value)"
	                            "(line 4: expected NAME=value)");
	expect("export A=1", "(line 1: remove 'export': systemd also reads this file, and does not "
	                     "accept it)");
	expect("A='x", "(line 1: the closing quote ' is missing)");
	expect("A='", "(line 1: the closing quote ' is missing)");
	expect("A=x \t# y", "(line 1: a comment needs its own line)");
	expect("A='x' # y", "(line 1: unexpected text after the closing quote)");
}

static void a_value_that_a_shell_would_expand_or_split_is_refused(void **state)
{
	(void)state;
	expect("A=x y", "(line 1: ' ' is special to a shell: quote the value, as in A='...')");
	expect("A=~/x", "(line 1: '~' is not expanded in this file: write out the full value)");
	expect("A=/x:~/x", "(line 1: '~' is not expanded in this file: write out the full value)");
	expect("A=$HOME/x", "(line 1: '$' is not expanded in this file: write out the full value)");
	expect("A=\"$HOME\"",
	       "(line 1: '$' is not expanded in this file: write out the full value)");
	expect("A=x?a=1&b=2",
	       "(line 1: '&' is special to a shell: quote the value, as in A='...')");
	expect("A='x?a=1&b=2'", "1:A=x?a=1&b=2|");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(values_lose_their_quotes),
	    cmocka_unit_test(an_invalid_line_is_reported_with_its_number_and_skipped),
	    cmocka_unit_test(a_value_that_a_shell_would_expand_or_split_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

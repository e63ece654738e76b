/* eval: the quoting of words.  tests/cross/eval.bats checks how shells interpret them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tool/report/eval.h"

static void check(struct buf *b, const char *wanted)
{
	buf_add_char(b, '\0');
	assert_false(b->failed);
	assert_string_equal(b->data, wanted);
	buf_done(b);
}

static void shell_metacharacters_get_a_backslash_and_newlines_get_quotes(void **state)
{
	struct buf b = {0};

	(void)state;
	eval_put_variable(&b, "A=it's \"a\" `b`$(c)\\~*?#&;|<>[!{\t/\xc3\xa4");
	eval_put_variable(&b, "B=1\n2");
	eval_put_variable(&b, "C");
	eval_put_end(&b);
	check(&b, "A=it\\'s\\ \\\"a\\\"\\ \\`b\\`\\$\\(c\\)\\\\\\~\\*\\?\\#\\&\\;\\|\\<\\>\\[\\!\\{"
	          "\\\t/\xc3\xa4 B=1'\n'2 C .\n");
}

static void the_eval_prefix_has_no_newline_and_fits_in_one_write(void **state)
{
	struct buf b = {0};

	(void)state;
	eval_put_begin(&b, "x", "y");
	assert_true(b.len < EVAL_BEGIN_MAX);
	assert_null(memchr(b.data, '\n', b.len));
	assert_memory_equal(b.data + b.len - 5, "};x_ ", 5);
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(shell_metacharacters_get_a_backslash_and_newlines_get_quotes),
	    cmocka_unit_test(the_eval_prefix_has_no_newline_and_fits_in_one_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

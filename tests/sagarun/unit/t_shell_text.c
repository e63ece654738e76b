/* shell_text: tests which values the shell code is found to need. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/definition/shell_text.h"
#include "seeded.h"

static void expect_variables(const char *text, const char *want)
{
	struct buf got = {0};
	struct span use;

	for (const char *at = text; shell_text_next_variable(text, &at, &use);)
		buf_add(&got, use.p, use.len);
	if (!span_is(buf_span(&got), span_str(want)))
		fail_msg("%s: '%.*s'", text, (int)got.len, got.data);
	buf_done(&got);
}

static void variables_without_a_default_or_a_test_are_found(void **state)
{
	(void)state;
	expect_variables("echo $A \"it's $B\" '$C' \\$D ${E} ${F:-x} ${#G} $? $1 $$H $", "ABCEG1");
	expect_variables("[ -n \"$A\" ] || exit; rm x/$A; echo -n $B", "B");
	expect_variables(": ${A:?}; rm x/$A", "");
	expect_variables("[ \"$A\" = 1 ] || rm x/$A", "A");
}

static void comments_are_distinguished_from_other_uses_of_the_hash_sign(void **state)
{
	static const char *const texts[] = {
	    "#$C\na $V;#$C",
	    "a $# a#b $((16#1)) $V # $C",
	    "a \\# \\ #$V ''#b $(b)#c",
	    "a ' # ' \"it's # $V\" '\\' # $C",
	    "# it's $C\na ' # ' $V # \"$C\n# $C",
	    "a `c # d` $V # $C",
	};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++)
		expect_variables(texts[i], "V");
}

/* The text has its exact size, so that a sanitizer notices a read outside it. */
static char *make_random_code(uint64_t *rand)
{
	static const char *const pieces[] = {
	    "$",  "${", "}",     "V",     "$V", "$SAGA_OUT", "$(", ")",   "`",
	    "\"", "'",  "\\",    "/",     " ",  ";",         "[ ", "-n ", "=",
	    ":",  ".",  "read ", "case ", "#",  "then ",     "<<", "\n",  "1"};
	struct buf code = {0};
	char *exact;

	for (uint64_t n = seeded_below(rand, 12); n > 0; n--)
		buf_add_str(&code, pieces[seeded_below(rand, COUNT(pieces))]);
	buf_add_char(&code, '\0');
	exact = strdup(code.data);
	assert_non_null(exact);
	buf_done(&code);
	return exact;
}

static void scanning_random_shell_code_never_reports_syntax_that_is_absent(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200000); round > 0; round--) {
		char *code = make_random_code(&rand);
		struct span use;

		if (shell_text_find_output(code, "SAGA_OUT", VALUE_ENDS_PATH))
			assert_true(strchr(code, '/') != NULL &&
			            shell_text_find_output(code, "SAGA_OUT", VALUE_IN_PATH));
		assert_true(!shell_text_reads_code(code) || strchr(code, '.') != NULL);
		for (const char *at = code; shell_text_next_variable(code, &at, &use);) {
			assert_true(use.p > code && use.len > 0 && use.len <= strlen(use.p));
			assert_true(!shell_text_is_assigned(code, use) ||
			            strpbrk(code, ";\n") != NULL);
			assert_true(shell_text_variable_place(code, use) != VALUE_ENDS_PATH ||
			            strchr(code, '/') != NULL);
		}
		free(code);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(variables_without_a_default_or_a_test_are_found),
	    cmocka_unit_test(comments_are_distinguished_from_other_uses_of_the_hash_sign),
	    cmocka_unit_test(scanning_random_shell_code_never_reports_syntax_that_is_absent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

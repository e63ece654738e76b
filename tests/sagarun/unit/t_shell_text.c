/* shell_text: tests which shell commands cause a warning, and which do not. */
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

static char bash[] = "bash";
static char options[] = "-eo";
static char pipefail[] = "pipefail";
static char *const strict[] = {bash, options, pipefail, NULL};

static void expect_unseen(const char *text, char *const *by, enum shell_text_risk want,
                          const char *command)
{
	struct span found = {"", 0};

	if (shell_text_find_unchecked(text, by, &found) != want ||
	    !span_is(found, span_str(command)))
		fail_msg("%s: '%.*s'", text, (int)found.len, found.p);
}

static void failures_that_the_shell_would_ignore_are_found(void **state)
{
	static const char *const fine[] = {
	    "",
	    "a",
	    "a && b || c",
	    "a || exit 1; b",
	    "set -e\na\nb",
	    "set -eu; a; b",
	    "set -o errexit; a; b",
	    "if a; then b; fi",
	    "if a; then b; fi; c",
	    "x=$(a | b); echo $x",
	    "echo 'a | b; c'",
	    "echo \"a | $(b; c) d\" \\| e",
	    "echo x; a",
	    "a;",
	    "a\n",
	    "a # b",
	    "a\n# b",
	    "case x in a) b;; esac",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(fine) / sizeof(fine[0]); i++)
		expect_unseen(fine[i], NULL, SHELL_TEXT_FINE, "");
	expect_unseen("pg_dump 'a b' | gzip >x", NULL, SHELL_TEXT_PIPE, "pg_dump 'a b'");
	expect_unseen("pg_dump | gzip >x; a", strict, SHELL_TEXT_FINE, "");
	expect_unseen("set -o pipefail; a | b", NULL, SHELL_TEXT_FINE, "");
	expect_unseen("set -e; a | b", NULL, SHELL_TEXT_PIPE, "a");
	expect_unseen("false\necho x", NULL, SHELL_TEXT_LINE, "false");
	expect_unseen("x=1; cd /x ; rm -r *", NULL, SHELL_TEXT_LINE, "cd /x");
	expect_unseen("a && b; c", NULL, SHELL_TEXT_LINE, "b");
}

static void variables_that_would_be_unset_under_cron_are_found_in_shell_code(void **state)
{
	static const char text[] =
	    "echo $A \"it's $B\" '$C' \\$D ${E} ${F:-x} $SAGA_ID $HOME $? $1 $$ "
	    "$G; G=1; for H in 1; do echo $H; done; $INNER $OUT $";
	static const char definition[] =
	    "{\"saga\":\"s\",\"env\":{\"INNER\":\"x\"},\"secret\":[\"OUT\"],"
	    "\"steps\":[{\"id\":\"a\",\"run\":\"true\"}]}";
	static const char *const want[] = {"A", "B", "E"};
	struct err e;
	struct saga_def *d = saga_def_parse(span_str(definition), &e);
	const char *at = text;
	struct span name;

	(void)state;
	assert_non_null(d);
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		assert_true(shell_text_next_missing(d, text, &at, &name));
		assert_true(span_is(name, span_str(want[i])));
	}
	assert_false(shell_text_next_missing(d, text, &at, &name));
	saga_def_free(d);
}

/* In each text, $C is in a comment and $V is not. */
static void comments_are_distinguished_from_other_uses_of_the_hash_sign(void **state)
{
	static const char *const texts[] = {
	    "#$C\na $V;#$C",
	    "a $# ${#X} ${X#x} ${X##*/} a#b $((16#1)) $V # $C",
	    "a ${X:- #$V} ${X%% #*} $V # $C",
	    "a \\# \\ #$V ''#$V $(b)#$V c\\\n#$V # $C",
	    "a ' # ' \"it's # $V\" '\\' # $C",
	    "a \"\n# $V\n\" # $C",
	    "# it's $C \\\na $V ' # ' $V # \"$C\n# $C",
	    "a \"$(b \" # $V\")\" `c # d` $V # $C",
	    "x=$(\n# it's ) $C\na $V\n) # $C",
	    "case $V in\na) b;; # $C\nesac # $C",
	    "cat <<E # $C\n# it's $V\nEE\n\tE\n# $V\nE\n# $C",
	    "cat <<- 'E' | sh\n\t# $V\n\tE\n# $C",
	    "cat <<A 3<<B <c\n# $V\nA\n# $V\nB\n# $C",
	    "cat <<<$V '<<E' # <<E\n# $C",
	    "cat <<E\n# $V",
	    "(((((((((((((((((((( $V",
	};

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++)
		for (const char *p = strchr(texts[i], '$'); p != NULL; p = strchr(p + 1, '$'))
			if (shell_text_is_comment(texts[i], p) != (p[1] == 'C'))
				fail_msg("%s: wrong result at '%s'", texts[i], p);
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
	static const struct saga_def none;
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200000); round > 0; round--) {
		char *code = make_random_code(&rand);
		struct span use;

		if (shell_text_find_output(code, "SAGA_OUT", VALUE_ENDS_PATH))
			assert_true(strchr(code, '/') != NULL &&
			            shell_text_find_output(code, "SAGA_OUT", VALUE_IN_PATH));
		if (shell_text_find_argument(code, VALUE_IN_PATH, &use))
			assert_true(use.p > code && strchr("123456789", *use.p) != NULL);
		assert_true(!shell_text_reads_code(code) || strchr(code, '.') != NULL);
		for (const char *at = code; shell_text_next_variable(&none, &at, &use);) {
			assert_true(!shell_text_is_comment(code, use.p) ||
			            strchr(code, '#') != NULL);
			assert_true(!shell_text_is_assigned(code, use) ||
			            strpbrk(code, ";\n") != NULL);
			assert_true(!shell_text_allows_unset(code, use) ||
			            strpbrk(code, "[=c") != NULL);
			assert_true(shell_text_variable_place(code, use) != VALUE_ENDS_PATH ||
			            strchr(code, '/') != NULL);
		}
		free(code);
	}
}

static void an_argument_in_a_path_is_found_unless_the_code_may_set_it(void **state)
{
	static const char *const found[] = {"rm -rf data/$1", "rm -rf \"data/${9}\"",
	                                    "cd $2 && rm *", "echo \"it's\"; rm $1/*"};
	static const char *const harmless[] = {"echo $1",
	                                       "rm data/$0",
	                                       "rm data/$name",
	                                       "rm data/${1:-x}",
	                                       "rm data/\\$1",
	                                       "sh -c 'rm data/$1' sh x",
	                                       "f() { rm data/$1; }; f x",
	                                       "set -- x; rm data/$1",
	                                       "true # data/$1"};
	struct span use;

	(void)state;
	for (size_t i = 0; i < COUNT(found); i++)
		assert_true(shell_text_find_argument(found[i], VALUE_IN_PATH, &use));
	for (size_t i = 0; i < COUNT(harmless); i++)
		assert_false(shell_text_find_argument(harmless[i], VALUE_IN_PATH, &use));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(failures_that_the_shell_would_ignore_are_found),
	    cmocka_unit_test(variables_that_would_be_unset_under_cron_are_found_in_shell_code),
	    cmocka_unit_test(comments_are_distinguished_from_other_uses_of_the_hash_sign),
	    cmocka_unit_test(an_argument_in_a_path_is_found_unless_the_code_may_set_it),
	    cmocka_unit_test(scanning_random_shell_code_never_reports_syntax_that_is_absent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

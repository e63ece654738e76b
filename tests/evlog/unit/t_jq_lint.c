#include "evlog/projection/jq_lint.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf.h"

static void put_lint_finding(const struct jq_lint_finding *found, void *arg)
{
	buf_printf(arg, "%u:%.*s ", found->line, (int)found->word.len, found->word.p);
}

/* Lints the program, and compares its findings with `want`, which has "LINE:WORD " for each. */
static void assert_lint_findings(const char *program, const char *want)
{
	struct buf got = {0};

	jq_lint_each((struct span){program, strlen(program)}, put_lint_finding, &got);
	buf_add_char(&got, '\0');
	if (strcmp(got.data, want) != 0)
		fail_msg("%s: %s instead of %s", program, got.data, want);
	buf_done(&got);
}

static void ordinary_jq_programs_cause_no_lint_findings(void **state)
{
	(void)state;
	assert_lint_findings("", "");
	assert_lint_findings("{upsert: \"orders\", key: {id: .subject}, add: {n: 1}}", "");
	assert_lint_findings("if .type == \"Paid\" then .data.total + 1 else empty end", "");
	assert_lint_findings("def f(x): x + 1; f(.a) as $b | [$b, 1.5e3, ..foo?]", "1:.. ");
	assert_lint_findings(".[\"a\"] = .b | select(.c != 3 and .d <= 4 and .e >= 5)", "");
}

static void slow_constructs_are_reported_with_their_lines(void **state)
{
	(void)state;
	assert_lint_findings(".a += 1", "1:+= ");
	assert_lint_findings(".a |= 1 | .b //= 2 | .c -= 1 | .d *= 2 | .e /= 2 | .f %= 2",
	                     "1:|= 1://= 1:-= 1:*= 1:/= 1:%= ");
	assert_lint_findings("# unique\n.x\n| unique\n| group_by(.a)", "3:unique 4:group_by ");
	assert_lint_findings("test(\"a\") | sub(\"a\"; \"b\")", "1:test 1:sub ");
	assert_lint_findings("..", "1:.. ");
}

static void builtins_such_as_now_env_and_input_are_reported(void **state)
{
	(void)state;
	assert_lint_findings("now, $ENV.HOME, env.HOME, input, inputs, halt",
	                     "1:now 1:$ENV 1:env 1:input 1:inputs 1:halt ");
}

static void fields_strings_and_definitions_named_like_builtins_are_not_reported(void **state)
{
	(void)state;
	assert_lint_findings(".now, .data.input, $now, {now: 1, input: .x}", "");
	assert_lint_findings("\"now += unique # \\\" input\", \"..\"", "");
	assert_lint_findings("def unique: .; def test(x): x; unique | test(1)", "");
	assert_lint_findings("unique_key, nowhere, env_name", "");
}

static void builtins_inside_string_interpolations_are_reported(void **state)
{
	(void)state;
	assert_lint_findings("\"a\\(now)b\"", "1:now ");
	assert_lint_findings("\"a\\(.x | \"b\\(unique)c\")d\" | sort", "1:unique 1:sort ");
	assert_lint_findings("\"a\\((1 + (2)) | now)\\n now\n\" | now", "1:now 2:now ");
	assert_lint_findings("\"\\(", "");
	assert_lint_findings("\"\\", "");
	assert_lint_findings("\"a", "");
}

static void values_interpolated_into_sql_are_reported(void **state)
{
	(void)state;
	assert_lint_findings("{sql: \"DELETE FROM t WHERE a=?\", args: [.a + 1]}", "");
	assert_lint_findings("{sql: \"DELETE FROM t WHERE a=\\(.a)\"}",
	                     "1:\"DELETE FROM t WHERE a=\\( ");
	assert_lint_findings("{\"sql\": (\"DELETE FROM t WHERE a=\" + .a), args: []}", "1:+ ");
	assert_lint_findings("{sql: @sh \"x\\(.a)\"}", "1:@sh 1:\"x\\( ");
	assert_lint_findings("{msql: \"\\(.a)\"}", "");
}

static void an_import_is_detected_only_at_the_start_of_a_jq_program(void **state)
{
	static const char *const with[] = {"import \"a\" as a; .", "# x\n\n include \"b\"; .",
	                                   "module {}; ."};
	static const char *const without[] = {
	    "", ".import", "{import: 1}", "importance", "# import \"a\" as a;\n.", "\"import\""};

	(void)state;
	for (size_t i = 0; i < sizeof(with) / sizeof(with[0]); i++)
		assert_true(jq_lint_has_import((struct span){with[i], strlen(with[i])}));
	for (size_t i = 0; i < sizeof(without) / sizeof(without[0]); i++)
		assert_false(jq_lint_has_import((struct span){without[i], strlen(without[i])}));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(ordinary_jq_programs_cause_no_lint_findings),
	    cmocka_unit_test(slow_constructs_are_reported_with_their_lines),
	    cmocka_unit_test(builtins_such_as_now_env_and_input_are_reported),
	    cmocka_unit_test(fields_strings_and_definitions_named_like_builtins_are_not_reported),
	    cmocka_unit_test(builtins_inside_string_interpolations_are_reported),
	    cmocka_unit_test(values_interpolated_into_sql_are_reported),
	    cmocka_unit_test(an_import_is_detected_only_at_the_start_of_a_jq_program),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

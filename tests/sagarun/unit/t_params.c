/* Tests how the parameters of a saga are encoded and checked against its definition. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/definition/params.h"
#include "seeded.h"

#define PAIRS_MAX 10u

static void assert_encoding(const char *const *pairs, size_t count, const char *want)
{
	struct buf text = {0};

	saga_params_encode(&text, pairs, count);
	buf_add_char(&text, '\0');
	assert_string_equal(text.data, want);
	buf_done(&text);
}

static void parameters_are_encoded_as_json_and_values_may_contain_equals_signs(void **state)
{
	static const char *const pairs[] = {"b=x=\"y\"\n", "a="};

	(void)state;
	assert_encoding(pairs, 0, "{}");
	assert_encoding(pairs, 2, "{\"a\":\"\",\"b\":\"x=\\\"y\\\"\\n\"}");
}

static void parameters_are_sorted_by_name_and_a_repeated_name_keeps_its_last_value(void **state)
{
	/* Sorting NAME=VALUE strings instead of names would wrongly put "a1=" before "a=". */
	static const char *const names[] = {"B", "a", "a1", "a_", "b"};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(1000); round > 0; round--) {
		const size_t count = 1 + seeded_below(&rand, PAIRS_MAX);
		const char *values[COUNT(names)] = {0};
		const char *pairs[PAIRS_MAX];
		char words[PAIRS_MAX][16];
		struct buf want = {0};

		for (size_t i = 0; i < count; i++) {
			const size_t n = seeded_below(&rand, COUNT(names));

			snprintf(words[i], sizeof(words[i]), "%s=%u", names[n],
			         (unsigned)seeded_below(&rand, 100));
			pairs[i] = words[i];
			values[n] = words[i] + strlen(names[n]) + 1;
		}
		for (size_t n = 0; n < COUNT(names); n++)
			if (values[n] != NULL)
				buf_printf(&want, "%c\"%s\":\"%s\"", want.len == 0 ? '{' : ',',
				           names[n], values[n]);
		buf_add(&want, "}", sizeof("}"));
		assert_encoding(pairs, count, want.data);
		buf_done(&want);
	}
}

static void defaults_are_filled_in_and_missing_or_unknown_parameters_are_rejected(void **state)
{
	/* Each case has the given parameters, and the result or the error message. */
	static const char *const cases[][2] = {
	    {"{\"z\":\"1\"}", "{\"z\":\"1\",\"a\":\"\\\"\"}"},
	    {"{\"a\":\"\",\"z\":\"\"}", "{\"z\":\"\",\"a\":\"\"}"},
	    {"{\"a\":\"1\"}", "missing -p z=VALUE"},
	    {"{\"z\":\"1\",\"zz\":\"2\"}", "'s' has no parameter 'zz'"},
	};
	struct err e;
	struct saga_def *d = saga_def_parse(
	    span_str("{\"saga\":\"s\",\"params\":{\"z\":{},\"a\":{\"default\":\"\\\"\"}},"
	             "\"steps\":[{\"id\":\"a\",\"run\":\"x\"}]}"),
	    &e);

	(void)state;
	assert_non_null(d);
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct buf text = {0};
		const int r = saga_params_resolve(&text, d, span_str(cases[i][0]), &e);

		buf_add_char(&text, '\0');
		assert_string_equal(r == 0 ? text.data : e.msg, cases[i][1]);
		assert_true(r == 0 || e.code == EINVAL);
		buf_done(&text);
	}
	saga_def_free(d);
}

static void an_empty_value_differs_from_an_absent_parameter(void **state)
{
	const struct span params = span_str("{\"ab\":\"1\",\"b\":\"\"}");

	(void)state;
	assert_true(span_is(saga_params_find(params, "ab"), span_str("\"1\"")));
	assert_true(span_is(saga_params_find(params, "b"), span_str("\"\"")));
	assert_int_equal(saga_params_find(params, "a").len, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(parameters_are_encoded_as_json_and_values_may_contain_equals_signs),
	    cmocka_unit_test(
		parameters_are_sorted_by_name_and_a_repeated_name_keeps_its_last_value),
	    cmocka_unit_test(defaults_are_filled_in_and_missing_or_unknown_parameters_are_rejected),
	    cmocka_unit_test(an_empty_value_differs_from_an_absent_parameter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

#include "evlog/projection/output.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/count.h"

static void begin(struct outputs *o, const char *line)
{
	struct err e;

	if (outputs_begin(o, OUTPUT_ACCEPTS_SQL, line, strlen(line), &e) < 0)
		fail_msg("%s: %s", line, e.msg);
}

static void refuse_output(enum output_accepts takes, const char *line, const char *part)
{
	struct outputs o;
	struct err e;

	if (outputs_begin(&o, takes, line, strlen(line), &e) == 0)
		fail_msg("accepted: %s", line);
	assert_int_equal(e.code, EBADMSG);
	if (strstr(e.msg, part) == NULL)
		fail_msg("%s: %s", line, e.msg);
}

static void expect_text(const struct json_value *v, const char *want)
{
	assert_int_equal(v->len, strlen(want));
	assert_memory_equal(v->p, want, v->len);
}

static void the_outputs_of_a_projection_are_parsed_in_their_original_order(void **state)
{
	struct outputs all;
	struct output o;

	(void)state;
	begin(&all, "[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":{\"a\":null},\"add\":{\"n\":2}},"
	            "{\"key\":{\"k\":true},\"delete\":\"u\"},"
	            "{\"sql\":\"DELETE FROM t\",\"args\":[1,[2]]}]");
	assert_true(outputs_next(&all, &o));
	assert_int_equal(o.kind, OUTPUT_UPSERT);
	expect_text(&o.name, "\"t\"");
	expect_text(&o.key, "{\"k\":1}");
	expect_text(&o.set, "{\"a\":null}");
	expect_text(&o.add, "{\"n\":2}");
	assert_true(outputs_next(&all, &o));
	assert_int_equal(o.kind, OUTPUT_DELETE);
	expect_text(&o.name, "\"u\"");
	assert_int_equal(o.set.type, JSON_NONE);
	assert_true(outputs_next(&all, &o));
	assert_int_equal(o.kind, OUTPUT_SQL);
	expect_text(&o.args, "[1,[2]]");
	assert_false(outputs_next(&all, &o));
}

static void an_event_may_have_no_output(void **state)
{
	struct outputs all;
	struct output o;

	(void)state;
	begin(&all, "[]");
	assert_false(outputs_next(&all, &o));
}

static void invalid_outputs_are_rejected_with_a_reason(void **state)
{
	static const struct {
		const char *line, *why;
	} bad[] = {
	    {"", "expected a value"},
	    {"{\"upsert\":\"t\",\"key\":{\"k\":1}}", "not an array of outputs"},
	    {"[3]", "output 1: not an object: 3"},
	    {"[{}]", "output 1: missing \"upsert\", \"delete\" or \"sql\": {}"},
	    {"[{\"upsert\":\"t\"}]", "output 1: missing \"key\""},
	    {"[{\"upsert\":\"t\",\"key\":{}}]", "\"key\" has no column"},
	    {"[{\"upsert\":\"t\",\"key\":[1]}]", "\"key\" is not an object"},
	    {"[{\"upsert\":1,\"key\":{\"k\":1}}]", "\"upsert\" is not a string"},
	    {"[{\"upsert\":\"\",\"key\":{\"k\":1}}]", "the name of the table is empty"},
	    {"[{\"upsert\":\"t\",\"key\":{\"\":1}}]", "the name of a column is empty"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":null}}]", "'k' in \"key\" is not a string, number"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":{}}}]", "'k' in \"key\" is not a string, number"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"add\":{\"n\":\"1\"}}]", "is not a number"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":3}]", "\"set\" is not an object"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":{\"k\":2}}]", "'k' appears twice"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":{\"\\u006b\":2}}]", "appears twice"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":{\"a\":2},\"add\":{\"a\":2}}]",
	     "'a' appears twice"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"sets\":{}}]", "unknown member \"sets\""},
	    {"[{\"upsert\":\"t\",\"delete\":\"t\",\"key\":{\"k\":1}}]", "only one of"},
	    {"[{\"upsert\":\"t\",\"key\":{\"k\":1},\"args\":[]}]", "allowed only with \"sql\""},
	    {"[{\"delete\":\"t\",\"key\":{\"k\":1},\"add\":{}}]", "allowed only with \"upsert\""},
	    {"[{\"sql\":\"x\",\"key\":{\"k\":1}}]", "are not allowed with \"sql\""},
	    {"[{\"sql\":\"x\",\"args\":{}}]", "\"args\" is not an array"},
	    {"[{\"sql\":\"\"}]", "the name of the statement is empty"},
	    {"[{\"delete\":\"t\",\"key\":{\"k\":1}},{\"delete\":\"t\"}]", "output 2: missing"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++)
		refuse_output(OUTPUT_ACCEPTS_SQL, bad[i].line, bad[i].why);
}

static void a_nul_character_in_a_table_or_column_name_is_rejected(void **state)
{
	struct outputs all;

	(void)state;
	refuse_output(OUTPUT_ACCEPTS_SQL, "[{\"upsert\":\"t\\u0000\",\"key\":{\"k\":1}}]",
	              "contains a NUL");
	refuse_output(OUTPUT_ACCEPTS_SQL, "[{\"upsert\":\"t\",\"key\":{\"a\\\\\\u0000\":1}}]",
	              "a NUL");
	refuse_output(OUTPUT_ACCEPTS_SQL, "[{\"sql\":\"x\\u0000y\"}]", "contains a NUL");
	begin(&all, "[{\"upsert\":\"t\\\\u0000\",\"key\":{\"k\\\"\\\\\":\"\\u0000\"}}]");
}

static void sql_is_rejected_for_targets_without_sql(void **state)
{
	(void)state;
	refuse_output(OUTPUT_ACCEPTS_ROWS, "[{\"sql\":\"DELETE FROM t\"}]", "sqlite: targets only");
}

static void an_output_with_too_many_columns_is_rejected(void **state)
{
	struct buf b = {0};
	struct outputs all;
	struct err e;

	(void)state;
	for (unsigned n = OUTPUT_COLUMNS_MAX - 1; n <= OUTPUT_COLUMNS_MAX; n++) {
		buf_clear(&b);
		buf_add_str(&b, "[{\"upsert\":\"t\",\"key\":{\"k\":1},\"set\":{");
		for (unsigned i = 0; i < n; i++)
			buf_printf(&b, "%s\"c%u\":1", i == 0 ? "" : ",", i);
		buf_add_str(&b, "}}]");
		assert_int_equal(outputs_begin(&all, OUTPUT_ACCEPTS_ROWS, b.data, b.len, &e),
		                 n < OUTPUT_COLUMNS_MAX ? 0 : -1);
	}
	assert_non_null(strstr(e.msg, "more than 256 columns"));
	buf_clear(&b);
	buf_add_str(&b, "[{\"delete\":\"t\",\"key\":{");
	for (unsigned i = 0; i <= OUTPUT_KEYS_MAX; i++)
		buf_printf(&b, "%s\"c%u\":1", i == 0 ? "" : ",", i);
	buf_add_str(&b, "}}]");
	assert_int_equal(outputs_begin(&all, OUTPUT_ACCEPTS_ROWS, b.data, b.len, &e), -1);
	assert_non_null(strstr(e.msg, "more than 16 columns"));
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_outputs_of_a_projection_are_parsed_in_their_original_order),
	    cmocka_unit_test(an_event_may_have_no_output),
	    cmocka_unit_test(invalid_outputs_are_rejected_with_a_reason),
	    cmocka_unit_test(a_nul_character_in_a_table_or_column_name_is_rejected),
	    cmocka_unit_test(sql_is_rejected_for_targets_without_sql),
	    cmocka_unit_test(an_output_with_too_many_columns_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

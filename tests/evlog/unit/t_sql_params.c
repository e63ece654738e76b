#include "evlog/projection/sql_params.h"

#include <errno.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void expect_sql(const char *sql, bool has_args, const char *want)
{
	struct buf out = {0};
	struct err e;

	assert_int_equal(sql_put_dollar_params(&out, span_str(sql), has_args, &e), 0);
	buf_add_char(&out, '\0');
	assert_string_equal(out.data, want);
	buf_done(&out);
}

static void refuse_sql(const char *sql, const char *why)
{
	struct buf out = {0};
	struct err e;

	assert_int_equal(sql_put_dollar_params(&out, span_str(sql), true, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_string_equal(e.msg, why);
	buf_done(&out);
}

static void placeholders_are_numbered_as_in_sqlite(void **state)
{
	(void)state;
	expect_sql("f(?,?5,?,?1)LIMIT?", true, "f( $1 , $5 , $6 , $1 )LIMIT $7 ");
	refuse_sql("f(?99999999999999999999)", "the number of a placeholder is too large");
}

static void placeholders_in_strings_quoted_names_and_comments_are_not_replaced(void **state)
{
	(void)state;
	expect_sql("'?;''?' \"?\"\";\" E'\\'?' '\\' ?", true,
	           "'?;''?' \"?\"\";\" E'\\'?' '\\'  $1 ");
	expect_sql("$$?;$$ $a$ $$?$a$ a$1 ?", true, "$$?;$$ $a$ $$?$a$ a$1  $1 ");
	expect_sql("/* /* ; */ ? */ -- ?;\n?", true, "/* /* ; */ ? */ -- ?;\n $1 ");
	expect_sql("a '? ;", true, "a '? ;");
	expect_sql("a $x$ ?", true, "a $x$ ?");
	expect_sql("a E'\\", true, "a E'\\");
}

static void a_question_mark_that_is_an_operator_is_not_replaced(void **state)
{
	(void)state;
	expect_sql("a ? $1", true, "a ? $1");
	expect_sql("a ? 'b'", false, "a ? 'b'");
}

static void sql_with_no_statement_or_several_statements_is_refused(void **state)
{
	(void)state;
	expect_sql("a; ; -- b", true, "a");
	refuse_sql("a; b", "more than one SQL statement");
	refuse_sql("a -- x\r; b", "more than one SQL statement");
	refuse_sql(" /* a */ ;", "no SQL statement");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(placeholders_are_numbered_as_in_sqlite),
	    cmocka_unit_test(placeholders_in_strings_quoted_names_and_comments_are_not_replaced),
	    cmocka_unit_test(a_question_mark_that_is_an_operator_is_not_replaced),
	    cmocka_unit_test(sql_with_no_statement_or_several_statements_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

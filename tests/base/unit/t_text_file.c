/*
 * text_file: handles any line ending and a byte order mark, and explains input of the wrong format.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/text_file.h"

static void expect_lines(const char *text, const char *want)
{
	struct span rest = span_str(text);
	struct buf got = {0};
	struct span line;
	size_t number = 0;

	while (text_file_next_line(&rest, &line, &number))
		buf_printf(&got, "%zu:%.*s|", number, (int)line.len, line.p);
	buf_add_char(&got, '\0');
	assert_string_equal(got.data, want);
	buf_done(&got);
}

static void lines_are_trimmed_and_blank_lines_are_skipped(void **state)
{
	(void)state;
	expect_lines("", "");
	expect_lines("\xef\xbb\xbf", "");
	expect_lines("a\nb", "1:a|2:b|");
	expect_lines("\xef\xbb\xbf a \r\n\r\n\t\n\xef\xbb\xbf"
	             "b\r",
	             "1:a|4:\xef\xbb\xbf"
	             "b|");
}

static void expect_clean(const char *text, const char *want)
{
	struct buf b = {0};

	buf_add_str(&b, text);
	text_file_clean(&b);
	assert_int_equal(b.len, strlen(want));
	assert_memory_equal(b.data != NULL ? b.data : "", want, b.len);
	buf_done(&b);
}

static void clean_removes_the_bom_and_cr_at_line_ends(void **state)
{
	(void)state;
	expect_clean("", "");
	expect_clean("\xef\xbb\xbf", "");
	expect_clean("a\r\nb\rc\r\r\n", "a\nb\rc\r\n");
	expect_clean("\xef\xbb\xbf"
	             "a\r",
	             "a");
}

static void expect_message(struct span text, const char *want)
{
	struct err e;

	err_set(&e, EBADMSG, "no");
	assert_int_equal(text_file_explain(&e, text), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_string_equal(e.msg, want);
}

static void a_format_is_named_only_if_its_signature_is_present(void **state)
{
	(void)state;
	expect_message((struct span){"\xff\xfe{\0", 4},
	               "no; it is UTF-16: convert it with iconv -f UTF-16 -t UTF-8 FILE");
	expect_message(span_str("\x1f\x8b\x08"),
	               "no; it is compressed: decompress it with zcat FILE");
	expect_message(span_str("\3757zXZ"), "no; it is compressed: decompress it with xzcat FILE");
	expect_message((struct span){"{\0\"\0", 4}, "no; byte 2 is NUL: save it as UTF-8 text");
	expect_message((struct span){"\0{\0\"", 4}, "no; byte 1 is NUL: save it as UTF-8 text");
	expect_message(span_str("a,b\n1,2"), "no");
	expect_message((struct span){0}, "no");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lines_are_trimmed_and_blank_lines_are_skipped),
	    cmocka_unit_test(clean_removes_the_bom_and_cr_at_line_ends),
	    cmocka_unit_test(a_format_is_named_only_if_its_signature_is_present),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

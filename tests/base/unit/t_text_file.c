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

static void expect_word(struct span text, enum text_file_kind want, bool is_first, const char *word)
{
	struct err e;

	err_set(&e, EBADMSG, "no");
	assert_int_equal(text_file_explain(&e, text, want, is_first), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(strncmp(e.msg, "no", 2), 0);
	if (word == NULL ? e.msg[2] != '\0' : strstr(e.msg, word) == NULL)
		fail_msg("'%.*s': %s", (int)text.len, text.p, e.msg);
}

static void input_in_the_wrong_format_gets_a_hint_on_how_to_convert_it(void **state)
{
	static const struct {
		const char *text;
		const char *word;
	} lines[] = {
	    {"{", "on one line"},
	    {"{\"a\": [", "on one line"},
	    {"{'a':1}", NULL},
	    {" [1,2]\r\n", "is an array"},
	    {"a,b\n1,2", "CSV"},
	    {"a,b\r1,2\r", "CSV"},
	    {"\"a b\";\"c\"\n", "CSV"},
	    {"a\tb", "CSV"},
	    {"hello, world", NULL},
	    {"1,2", NULL},
	    {"a", NULL},
	    {"a,", NULL},
	    {"", NULL},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		expect_word(span_str(lines[i].text), TEXT_FILE_LINES, true, lines[i].word);
	expect_word(span_str("a,b"), TEXT_FILE_LINES, false, NULL);
	expect_word(span_str("{\n"), TEXT_FILE_JSON, true, NULL);
	expect_word(span_str("a,b"), TEXT_FILE_ANY, true, NULL);
	expect_word((struct span){"\xff\xfe{\0", 4}, TEXT_FILE_ANY, true, "iconv -f UTF-16 ");
	expect_word((struct span){"{\0\"\0", 4}, TEXT_FILE_ANY, true, "iconv -f UTF-16LE ");
	expect_word((struct span){"\0{\0\"", 4}, TEXT_FILE_ANY, true, "iconv -f UTF-16BE ");
	expect_word(span_str("\x1f\x8b\x08"), TEXT_FILE_JSON, true, "zcat FILE");
	expect_word(span_str("\x1f\x8b\x08"), TEXT_FILE_JSON, false, NULL);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lines_are_trimmed_and_blank_lines_are_skipped),
	    cmocka_unit_test(clean_removes_the_bom_and_cr_at_line_ends),
	    cmocka_unit_test(input_in_the_wrong_format_gets_a_hint_on_how_to_convert_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

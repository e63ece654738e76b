/*
 * printable: only characters that could control a terminal or forge a line are replaced or escaped.
 */
#include "base/printable.h"

#include <stdio.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/text.h"

/* Returns whether base/printable.h lists the character as not printable. */
static bool is_hidden(uint32_t c)
{
	return c < 0x20 || (c >= 0x7f && c <= 0x9f) || (c >= 0x2028 && c <= 0x202e) ||
	       (c >= 0x2066 && c <= 0x2069);
}

static void only_control_line_separator_and_bidi_characters_are_unprintable(void **state)
{
	char text[4];

	(void)state;
	for (uint32_t c = 0; c <= 0x10ffff; c++) {
		size_t n = text_put_utf8(text, c);

		if (c >= 0xd800 && c <= 0xdfff)
			continue;
		if (printable_len(text, n) != (is_hidden(c) ? 0 : n))
			fail_msg("U+%04X", c);
	}
}

static void expect(const char *from, size_t len, const char *replaced, const char *escaped)
{
	struct buf b = {0};

	printable_add(&b, from, len);
	assert_int_equal(b.len, strlen(replaced));
	assert_memory_equal(b.data, replaced, b.len);
	buf_clear(&b);
	printable_escape(&b, from, len, "\n");
	assert_int_equal(b.len, strlen(escaped));
	assert_memory_equal(b.data, escaped, b.len);
	buf_done(&b);
}

static void unprintable_characters_are_replaced_or_escaped(void **state)
{
#define TEXT(s) s, sizeof(s) - 1
	(void)state;
	expect(TEXT("a b/\xc3\xa9\xe2\x82\xac"), "a b/\xc3\xa9\xe2\x82\xac",
	       "a b/\xc3\xa9\xe2\x82\xac");
	expect(TEXT("\033[31m"), "?[31m", "\\u001b[31m");
	expect(TEXT("a\0b\nc\177"), "a?b?c?", "a\\u0000b\nc\\u007f");
	expect(TEXT("\xc2\x9b"
	            "31m"),
	       "?31m", "\\u009b31m");
	expect(TEXT("x\xe2\x80\xaey\xe2\x80\xac"), "x?y?", "x\\u202ey\\u202c");
	expect(TEXT("\xff"
	            "a\xe2\x82"),
	       "?a??", "\\xffa\\xe2\\x82");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(only_control_line_separator_and_bidi_characters_are_unprintable),
	    cmocka_unit_test(unprintable_characters_are_replaced_or_escaped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

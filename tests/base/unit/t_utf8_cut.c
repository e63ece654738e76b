/* utf8_cut: valid text stays valid at every length, and invalid text loses at most three bytes. */
#include "base/utf8_cut.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/text.h"

static void assert_longest_valid_cut(struct span text, size_t max)
{
	const struct span head = utf8_head(text, max), tail = utf8_tail(text, max);

	assert_true(head.p == text.p && head.len <= max && text_is_utf8(head.p, head.len));
	assert_true(tail.p + tail.len == text.p + text.len && tail.len <= max);
	assert_true(text_is_utf8(tail.p, tail.len));
	for (size_t len = 0; len <= max && len <= text.len; len++) {
		assert_true(len <= head.len || !text_is_utf8(text.p, len));
		assert_true(len <= tail.len || !text_is_utf8(text.p + text.len - len, len));
	}
}

static void valid_text_is_cut_between_characters(void **state)
{
	const struct span text = span_str("a\u00e9\u20ac\U0001f41fz\U0001f41f\u20ac\u00e9");

	(void)state;
	for (size_t max = 0; max <= text.len + 1; max++)
		assert_longest_valid_cut(text, max);
}

static void cutting_invalid_utf8_drops_at_most_three_extra_bytes(void **state)
{
	const struct span text = span_str("\x80\x80\x80\x80\x80\x80\x80\x80");

	(void)state;
	assert_int_equal(utf8_head(text, 7).len, 4);
	assert_int_equal(utf8_tail(text, 7).len, 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(valid_text_is_cut_between_characters),
	    cmocka_unit_test(cutting_invalid_utf8_drops_at_most_three_extra_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

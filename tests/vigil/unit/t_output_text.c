/* Tests the conversion of a run's output to readable text. */
#include "vigil/run/output_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "base/printable.h"
#include "base/prng.h"

static const struct output_format whole = {.lines_max = 100};

static size_t expect_text(const char *output, const struct output_format *format, const char *text)
{
	struct buf b = {0};
	size_t omitted = output_text_put(&b, span_str(output), format);

	buf_add_char(&b, '\0');
	assert_string_equal(b.data, text);
	buf_done(&b);
	return omitted;
}

static void escape_sequences_are_removed(void **state)
{
	(void)state;
	expect_text("\033[1;31merror\033[0m:\tno space", &whole, "error:\tno space\n");
	expect_text("\033[38:5:1ma\033(B\033[m\017b\033[?25l\0337c\302\2331md", &whole, "abcd\n");
	expect_text("\033]0;title\aa \033]8;;http://x\033\\link\033]8;;\033\\", &whole, "a link\n");
	expect_text("a\033]0;no end\nb\033[1\nc\033", &whole, "a\nb\nc\n");
	expect_text("a\001\177\377\342\200\250\303\244", &whole, "a????\303\244\n");
}

static void an_overwritten_line_is_shown_in_its_last_state(void **state)
{
	(void)state;
	expect_text("one\r\ntwo\r\r\n", &whole, "one\ntwo\n");
	expect_text("10%\r50%\r\033[K100%\r\033[K\ndone\n", &whole, "100%\ndone\n");
	expect_text("\bwait |\b/\b\303\244\bok", &whole, "wait ok\n");
}

static void output_over_the_line_limit_keeps_its_last_lines(void **state)
{
	const struct output_format two = {.lines_max = 2, .indent = "> "};

	(void)state;
	assert_int_equal(expect_text("", &two, ""), 0);
	assert_int_equal(expect_text("\n\033[0m\n", &two, ""), 0);
	assert_int_equal(expect_text("a\nb\n", &two, "> a\n> b\n"), 0);
	assert_int_equal(expect_text("a\nb\n\nc\n\n\033[0m", &two, "> \n> c\n"), 2);
}

static void a_long_line_is_cut_between_characters(void **state)
{
	const struct output_format six = {.lines_max = 1, .line_max = 6};

	(void)state;
	expect_text("\033[31m123456\033[0m", &six, "123456\n");
	expect_text("123456789", &six, "123 [3 bytes omitted] 789\n");
	expect_text("12\303\244--\303\24489", &six, "12 [6 bytes omitted] 89\n");
}

static void output_in_a_json_string_is_decoded_before_it_is_sanitized(void **state)
{
	struct buf b = {0};

	(void)state;
	output_text_put_json(&b, (struct span){0}, &whole);
	output_text_put_json(&b, span_str("\"\\u001b[31ma\\u0000\\r\\n\\tb\""), &whole);
	assert_true(span_is((struct span){b.data, b.len}, span_str("a?\n\tb\n")));
	buf_done(&b);
}

static void any_output_becomes_bounded_printable_text(void **state)
{
	static const char bytes[] = "\033\033[[]P;1m\\(\a\b\r\n\t\0ab \302\233\303\244\342\200\250";
	const struct output_format format = {.lines_max = 3, .line_max = 9};
	uint64_t seed = 1;

	(void)state;
	for (int round = 0; round < 20000; round++) {
		struct buf output = {0}, text = {0};
		size_t lines = 0;

		for (uint64_t n = prng_below(&seed, 90); n > 0; n--)
			buf_add_char(&output, bytes[prng_below(&seed, sizeof(bytes) - 1)]);
		output_text_put(&text, (struct span){output.data, output.len}, &format);
		for (size_t at = 0, len; at < text.len; at += len) {
			const char c = text.data[at];

			len = c == '\n' || c == '\t' ? 1
			                             : printable_len(text.data + at, text.len - at);
			assert_true(len > 0);
			lines += c == '\n';
		}
		assert_true(lines <= format.lines_max);
		assert_true(text.len <= lines * (format.line_max + sizeof(" [99 bytes omitted] ")));
		buf_done(&output);
		buf_done(&text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(escape_sequences_are_removed),
	    cmocka_unit_test(an_overwritten_line_is_shown_in_its_last_state),
	    cmocka_unit_test(output_over_the_line_limit_keeps_its_last_lines),
	    cmocka_unit_test(a_long_line_is_cut_between_characters),
	    cmocka_unit_test(output_in_a_json_string_is_decoded_before_it_is_sanitized),
	    cmocka_unit_test(any_output_becomes_bounded_printable_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

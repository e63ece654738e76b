/* Labels, OTEL_* variables, header files and Pushgateway groups, with seeded random input. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/json/json.h"
#include "base/text.h"
#include "seeded.h"
#include "tally/push_group.h"
#include "trace/otlp_env.h"
#include "trace/trace_labels.h"

/*
 * Fills b with a C string of at most `pieces` random fragments, such as separators and invalid
 * UTF-8.
 */
static char *random_text(uint64_t *rand, struct buf *b, size_t pieces)
{
	static const char *const all[] = {
	    "a",    "b",    "a=", "b: ", "=",   ",",   " ",   "\"", "\\", "\n",  "\1",
	    "\xff", "\xc3", "é",  "%",   "%0a", "%00", "%41", "{",  "}",  "job", "service.name="};

	buf_clear(b);
	for (uint64_t n = seeded_below(rand, pieces + 1); n > 0; n--)
		buf_add_str(b, all[seeded_below(rand, sizeof(all) / sizeof(all[0]))]);
	buf_add_char(b, '\0');
	return b->data;
}

/* Asserts that b is a JSON object, with valid UTF-8 and without repeated keys. */
static void assert_object(const struct buf *b)
{
	struct json_doc doc;
	struct err e;

	if (json_scan(b->data, b->len, &doc, &e) < 0)
		fail_msg("%s: %.*s", e.msg, (int)b->len, b->data);
	assert_int_equal(doc.value.type, JSON_OBJECT);
}

static void random_arguments_yield_a_utf8_span_name_and_labels_within_the_size_limit(void **state)
{
	struct buf text[3] = {{0}}, labels = {0};
	char name[TRACE_NAME_MAX + 1];
	uint64_t rand = seeded();
	struct err e;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(600); round++) {
		char *words[3];

		for (size_t i = 0; i < 3; i++)
			words[i] = random_text(&rand, &text[i], round % 4 == 0 ? 4000 : 4);
		buf_clear(&labels);
		(void)trace_read_labels(words, 3, &labels, &e);
		assert_object(&labels);
		assert_true(labels.len <= TRACE_LABELS_MAX);
		if (trace_read_name(words[0], name, &e) == TRACE_TEXT_OK)
			assert_string_equal(name, words[0]);
		assert_true(text_is_utf8(name, strlen(name)));
	}
	for (size_t i = 0; i < 3; i++)
		buf_done(&text[i]);
	buf_done(&labels);
}

static void random_resource_attributes_always_yield_a_json_object(void **state)
{
	struct buf text = {0}, resource = {0};
	uint64_t rand = seeded();
	struct err e;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(20000); round++) {
		const struct otlp_env env = {.attributes = random_text(&rand, &text, 8),
		                             .default_service = round % 2 == 0 ? "s" : NULL};

		buf_clear(&resource);
		(void)otlp_env_resource(&resource, &env, &e);
		assert_object(&resource);
	}
	buf_done(&text);
	buf_done(&resource);
}

static void no_header_has_a_line_break(void **state)
{
	uint64_t rand = seeded();
	struct buf text = {0};
	struct err e;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(20000); round++) {
		struct post_headers h = {0};

		(void)otlp_env_headers(&h, random_text(&rand, &text, 6), &e);
		(void)post_headers_read(&h, span_str(random_text(&rand, &text, 6)), &e);
		for (size_t i = 0; i < h.count; i++) {
			assert_true(post_headers_at(&h, i).name.len > 0);
			assert_null(strpbrk(post_headers_at(&h, i).name.p, "\r\n: "));
			assert_null(strpbrk(post_headers_at(&h, i).value.p, "\r\n"));
		}
		buf_done(&h.text);
	}
	buf_done(&text);
}

static void too_many_headers_and_a_content_length_header_are_rejected(void **state)
{
	struct post_headers h = {0};
	struct err e;

	(void)state;
	assert_int_equal(otlp_env_headers(&h, "content-length=0", &e), -1);
	for (int i = 0; i <= POST_HEADERS_MAX; i++) {
		const char name[] = {(char)('a' + i), '\0'};

		assert_int_equal(post_headers_set(&h, span_str(name), span_str("1"), &e),
		                 i < POST_HEADERS_MAX ? 0 : -1);
	}
	assert_int_equal(otlp_env_headers(&h, "A=2", &e), 0);
	assert_string_equal(post_headers_at(&h, 0).value.p, "2");
	buf_done(&h.text);
}

static void assert_renamed(const char *path, const char *text, const char *want)
{
	struct buf got = {0};

	push_group_put_text(&got, push_group_from_path(span_str(path)), span_str(text));
	buf_add_char(&got, '\0');
	assert_string_equal(got.data, want);
	buf_done(&got);
}

static void labels_that_clash_with_the_pushgateway_group_get_an_exported_prefix(void **state)
{
	(void)state;
	assert_renamed("/metrics/job/a/dc@base64/Yg", "m{dc=\"c\",job=\"b\",x=\"\\\",job=\"} 1\n",
	               "m{exported_dc=\"c\",exported_job=\"b\",x=\"\\\",job=\"} 1\n");
	assert_renamed("/metrics/job/a", "m{exported_job=\"c\",job=\"b\"} 1\n",
	               "m{exported_job=\"c\",exported_exported_job=\"b\"} 1\n");
	assert_renamed("/metrics/job/a%20b", "# HELP m {job=\"x\"}\nm{job=\"a b\"} 1\nm 2\n",
	               "# HELP m {job=\"x\"}\nm{job=\"a b\"} 1\nm 2\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(
		random_arguments_yield_a_utf8_span_name_and_labels_within_the_size_limit),
	    cmocka_unit_test(random_resource_attributes_always_yield_a_json_object),
	    cmocka_unit_test(no_header_has_a_line_break),
	    cmocka_unit_test(too_many_headers_and_a_content_length_header_are_rejected),
	    cmocka_unit_test(labels_that_clash_with_the_pushgateway_group_get_an_exported_prefix),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

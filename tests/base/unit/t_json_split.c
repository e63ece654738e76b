#include "base/json/json_split.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/json/json_each.h"
#include "seeded.h"

/*
 * Feeds the text in chunks of `size` bytes.  Writes "element;" for each element, and "!" at an
 * error.
 */
static void split_text(const char *text, size_t len, size_t size, struct buf *ret)
{
	struct json_split s = {0};
	struct buf come = {0};
	struct err e;

	buf_clear(ret);
	for (size_t at = 0; at < len;) {
		size_t n = len - at < size ? len - at : size;
		struct span rest, element;
		int found;

		buf_add(&come, text + at, n);
		at += n;
		rest = (struct span){come.data, come.len};
		while ((found = json_split_next(&s, &rest, &element, &e)) > 0) {
			buf_add(ret, element.p, element.len);
			buf_add_char(ret, ';');
		}
		if (found < 0) {
			buf_add_char(ret, '!');
			goto out;
		}
		buf_consume(&come, come.len - rest.len);
	}
	if (s.place != JSON_SPLIT_ENDED)
		buf_add_char(ret, '?');
out:
	buf_add_char(ret, '\0');
	buf_done(&come);
}

static void expect_elements(const char *text, const char *want)
{
	struct buf got = {0};

	for (size_t size = 1; size <= strlen(text) + 1; size++) {
		split_text(text, strlen(text), size, &got);
		assert_string_equal(got.data, want);
	}
	buf_done(&got);
}

static void an_array_is_split_into_the_same_elements_for_any_input_chunk_size(void **state)
{
	(void)state;
	expect_elements("[]", "");
	expect_elements(" [ \n] \n", "");
	expect_elements("[1]", "1;");
	expect_elements("[1,\"a\",[2,[3]],{\"b\":{\"c\":3}},null,-1.5e3]",
	                "1;\"a\";[2,[3]];{\"b\":{\"c\":3}};null;-1.5e3;");
	expect_elements("[ 1 ,\n\t{ \"a\" : 1 } , \"\" ]\n", "1;{ \"a\" : 1 };\"\";");
	expect_elements("[\"]\",\"\\\"],\",{\"}\\\\\":\"[{\"}]",
	                "\"]\";\"\\\"],\";{\"}\\\\\":\"[{\"};");
}

static void non_array_is_rejected_and_truncated_array_is_incomplete(void **state)
{
	(void)state;
	expect_elements("{}", "!");
	expect_elements("1", "!");
	expect_elements("[,1]", "!");
	expect_elements("[1,]", "1;!");
	expect_elements("[1 2]", "1;!");
	expect_elements("[] x", "!");
	expect_elements("[1][2]", "1;!");
	expect_elements("", "?");
	expect_elements("[", "?");
	expect_elements("[1,", "1;?");
	expect_elements("[\"a", "?");
}

static void put_random(uint64_t *rand, struct buf *b, unsigned depth)
{
	static const char *const plain[] = {"0",        "null",       "\"\"",    "\"a\"",
	                                    "\"\\\"\"", "\"\\\\]}\"", "\"[{,\"", "17.5"};
	uint64_t kind = seeded_below(rand, depth > 3 ? 8 : 12);

	if (kind < 8) {
		buf_add_str(b, plain[kind]);
		return;
	}
	buf_add_char(b, kind < 10 ? '[' : '{');
	for (uint64_t i = 0, n = seeded_below(rand, 4); i < n; i++) {
		if (i > 0)
			buf_add_str(b, " ,");
		if (kind >= 10)
			buf_printf(b, "\"k%u\": ", (unsigned)i);
		put_random(rand, b, depth + 1);
	}
	buf_add_char(b, kind < 10 ? ']' : '}');
}

static void split_finds_the_same_elements_as_a_full_scan(void **state)
{
	uint64_t rand = seeded();
	struct buf text = {0}, want = {0}, got = {0};

	(void)state;
	for (unsigned i = seeded_rounds(300); i > 0; i--) {
		struct json_member m;
		struct json_each it;
		struct json_doc d;
		struct err e;

		buf_clear(&text);
		buf_clear(&want);
		buf_add_char(&text, '[');
		for (uint64_t j = 0, n = seeded_below(&rand, 6); j < n; j++) {
			if (j > 0)
				buf_add_char(&text, ',');
			put_random(&rand, &text, 0);
		}
		buf_add_char(&text, ']');
		assert_int_equal(json_scan(text.data, text.len, &d, &e), 0);
		json_each_begin(&it, &d.value);
		while (json_each_next(&it, &m)) {
			buf_add(&want, m.value.p, m.value.len);
			buf_add_char(&want, ';');
		}
		buf_add_char(&want, '\0');
		split_text(text.data, text.len, 1 + seeded_below(&rand, text.len), &got);
		assert_string_equal(got.data, want.data);
	}
	buf_done(&text);
	buf_done(&want);
	buf_done(&got);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(an_array_is_split_into_the_same_elements_for_any_input_chunk_size),
	    cmocka_unit_test(non_array_is_rejected_and_truncated_array_is_incomplete),
	    cmocka_unit_test(split_finds_the_same_elements_as_a_full_scan),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

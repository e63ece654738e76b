#include "base/json/json_arrays.h"

#include <errno.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/count.h"
#include "seeded.h"

#define ARRAYS_MAX   4
#define ELEMENTS_MAX 5 /* In one array. */

/* A generated file, with the offsets at which its elements and arrays are. */
struct sample {
	struct buf text;
	struct {
		size_t at, len;
	} elements[ARRAYS_MAX * ELEMENTS_MAX];
	size_t element_count;
	/* The file is complete if it is cut between `from` and `to` of one of the arrays. */
	struct {
		size_t from, to;
	} gaps[ARRAYS_MAX];
	size_t array_count;
};

static void put_space(uint64_t *rand, struct buf *b)
{
	static const char *const spaces[] = {"", "", " ", "\n", "\r\n\t", "\n\n  "};

	buf_add_str(b, spaces[seeded_below(rand, COUNT(spaces))]);
}

static void put_array(uint64_t *rand, struct sample *s)
{
	static const char *const values[] = {
	    "1234567890123456789", "1.10",           "null", "\"\"",
	    "\"\xef\xbb\xbf\"",    "\"\\\"][\\\\\"", "[]",   "[[1],\n[2]]",
	    "{\n \"a\": \"}\"\n}"};

	if (seeded_below(rand, 3) == 0)
		buf_add_str(&s->text, "\xef\xbb\xbf");
	buf_add_char(&s->text, '[');
	for (uint64_t i = 0, n = seeded_below(rand, ELEMENTS_MAX + 1); i < n; i++) {
		const char *value = values[seeded_below(rand, COUNT(values))];

		buf_add_str(&s->text, i > 0 ? "," : "");
		put_space(rand, &s->text);
		s->elements[s->element_count].at = s->text.len;
		s->elements[s->element_count++].len = strlen(value);
		buf_add_str(&s->text, value);
		put_space(rand, &s->text);
	}
	buf_add_char(&s->text, ']');
	s->gaps[s->array_count].from = s->text.len;
	put_space(rand, &s->text);
	s->gaps[s->array_count++].to = s->text.len;
}

static void check_element(const struct sample *s, const struct json_arrays *a, struct span got)
{
	struct json_position want = {0};
	size_t at;

	assert_true(a->count >= 1 && a->count <= s->element_count);
	at = s->elements[a->count - 1].at;
	assert_int_equal(got.len, s->elements[a->count - 1].len);
	assert_memory_equal(got.p, s->text.data + at, got.len);
	for (size_t i = 0; i < at; i++) {
		want.line += s->text.data[i] == '\n';
		want.column = s->text.data[i] == '\n' ? 0 : want.column + 1;
	}
	assert_int_equal(a->at.line, want.line);
	assert_int_equal(a->at.column, want.column);
}

/* Feeds the first `len` bytes in random chunks.  Returns the number of elements, or -1. */
static int read_sample(uint64_t *rand, const struct sample *s, size_t len)
{
	const uint64_t chunk_max = 1 + seeded_below(rand, 20);
	struct json_arrays a = {0};
	struct span rest = {s->text.data, 0}, element;
	struct err e;

	for (;;) {
		const size_t left = len - (size_t)(rest.p + rest.len - s->text.data);
		const size_t chunk = 1 + seeded_below(rand, chunk_max);
		int n;

		rest.len += chunk < left ? chunk : left;
		while ((n = json_arrays_next(&a, &rest, left == 0, &element, &e)) > 0)
			check_element(s, &a, element);
		if (n < 0) {
			assert_int_equal(left, 0);
			assert_int_equal(e.code, EBADMSG);
			return -1;
		}
		if (left == 0)
			return (int)a.count;
	}
}

/* Returns the number of elements in the first `len` bytes, or -1 if they end inside an array. */
static int count_elements_before(const struct sample *s, size_t len)
{
	int count = 0;

	for (size_t i = 0; i < s->element_count; i++)
		count += s->elements[i].at < len;
	for (size_t i = 0; i < s->array_count; i++)
		if (len >= s->gaps[i].from && len <= s->gaps[i].to)
			return count;
	return -1;
}

static void any_chunks_give_the_elements_and_positions_and_any_truncation_fails(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(500); round > 0; round--) {
		struct sample s = {0};

		for (uint64_t n = 1 + seeded_below(&rand, ARRAYS_MAX); n > 0; n--)
			put_array(&rand, &s);
		for (size_t len = 0; len <= s.text.len; len++)
			assert_int_equal(read_sample(&rand, &s, len),
			                 count_elements_before(&s, len));
		buf_done(&s.text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(any_chunks_give_the_elements_and_positions_and_any_truncation_fails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

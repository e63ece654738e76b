/*
 * json_equal and json_number: equal values may be spelled differently, and similar texts may
 * differ.
 */
#include "base/json/json_equal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"
#include "base/json/json_number.h"
#include "base/text.h"
#include "seeded.h"

static int same(const char *a, size_t a_len, const char *b, size_t b_len)
{
	struct json_doc x;
	struct json_doc y;
	struct err e;
	int there;
	int back;

	if (json_scan(a, a_len, &x, &e) < 0 || json_scan(b, b_len, &y, &e) < 0)
		fail_msg("%.*s and %.*s: %s", (int)a_len, a, (int)b_len, b, e.msg);
	there = json_value_equal(&x.value, &y.value, &e);
	back = json_value_equal(&y.value, &x.value, &e);
	assert_int_equal(there, back);
	return there;
}

static void equality_ignores_whitespace_key_order_and_notation(void **state)
{
	static const struct {
		const char *a, *b;
		int same;
	} cases[] = {
	    {"{\"a\":1,\"b\":[2,3]}", "{ \"b\": [2, 3], \"a\": 1.0 }", 1},
	    {"{\"a\":1,\"b\":2}", "{\"a\":1,\"b\":2,\"c\":3}", 0},
	    {"{\"a\":1,\"b\":2}", "{\"b\":1,\"a\":2}", 0},
	    {"{\"a\":1,\"b\":2}", "{\"a\":1,\"c\":2}", 0},
	    {"{\"b\":2,\"a\":1,\"c\":3}", "{\"a\":1,\"b\":2,\"d\":3}", 0},
	    {"{\"a\":{\"x\":1,\"y\":[{\"p\":1,\"q\":2}]}}",
	     "{\"a\":{\"y\":[{\"q\":2,\"p\":1}],\"x\":1}}", 1},
	    {"{\"\\u0061\":\"\\u00e9\\/\"}", "{\"a\":\"\xc3\xa9/\"}", 1},
	    {"[1,2]", "[2,1]", 0},
	    {"[1,2]", "[1,2,3]", 0},
	    {"[]", "{}", 0},
	    {"[[],[[]]]", "[ [ ], [ [ ] ] ]", 1},
	    {"\"1\"", "1", 0},
	    {"null", "false", 0},
	    {"true", " true ", 1},
	    {"\"a\"", "\"A\"", 0},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		if (same(cases[i].a, strlen(cases[i].a), cases[i].b, strlen(cases[i].b)) !=
		    cases[i].same)
			fail_msg("%s and %s", cases[i].a, cases[i].b);
}

static void numbers_are_compared_exactly(void **state)
{
	static const struct {
		const char *a, *b;
		bool same;
	} cases[] = {
	    {"1", "1.0", true},
	    {"1", "10e-1", true},
	    {"100", "1E+2", true},
	    {"0.05", "5e-2", true},
	    {"0.05", "0.5", false},
	    {"0", "-0.00e7", true},
	    {"-1", "1", false},
	    {"12.50", "12.5", true},
	    {"12.5", "1.25", false},
	    {"9007199254740993", "9007199254740992", false},
	    {"9007199254740993", "9007199254740993.0", true},
	    {"1e999999999999999999999", "1e999999999999999999999", true},
	    {"1e999999999999999999999", "2e999999999999999999999", false},
	    {"1e-5", "0.00001", true},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		if (json_number_equal(cases[i].a, strlen(cases[i].a), cases[i].b,
		                      strlen(cases[i].b)) != cases[i].same)
			fail_msg("%s and %s", cases[i].a, cases[i].b);
}

static void number_fits_a_double_only_if_it_round_trips(void **state)
{
	static const char *const fit[] = {
	    "0",   "-0",    "1",     "0.1",   "0.30000000000000004", "123456789012345",     "1e23",
	    "1e5", "-1e-7", "1.5e3", "1e308", "9007199254740992",    "0.10000000000000001",
	};
	static const char *const none[] = {
	    "9007199254740993",
	    "50000000014435121",
	    "1152921504606846976",
	    "1e999",
	    "1e-999",
	    "12345678901234567.89",
	    "1234567890123456.7",
	    "1e99999999999999999999",
	};
	static const char text[] =
	    "{\"a "
	    "9007199254740993\":[1,\"\\\"9007199254740993\",true],\"b\":-9007199254740993,\"c\":0}";
	size_t len;
	const char *at;

	(void)state;
	for (size_t i = 0; i < COUNT(fit); i++)
		if (!json_number_is_exact(fit[i], strlen(fit[i])))
			fail_msg("%s", fit[i]);
	for (size_t i = 0; i < COUNT(none); i++)
		if (json_number_is_exact(none[i], strlen(none[i])))
			fail_msg("%s", none[i]);
	at = json_number_find_inexact(text, strlen(text), &len);
	assert_non_null(at);
	assert_memory_equal(at, "-9007199254740993", len);
	assert_int_equal(len, 17);
	assert_null(json_number_find_inexact(text, 60, &len));
}

/* ---- Random JSON values in different notations. */

struct json_writer {
	uint64_t value;  /* random state that chooses the value */
	uint64_t style;  /* random state that chooses its spelling */
	unsigned values; /* scalars written so far */
	unsigned change; /* number of the scalar to alter, or 0 for none */
};

static void put_space(struct buf *b, struct json_writer *w)
{
	static const char spaces[] = " \t\r\n";

	if (seeded_below(&w->style, 4) == 0)
		buf_add_char(b, spaces[seeded_below(&w->style, 4)]);
}

static void put_char(struct buf *b, struct json_writer *w, uint32_t c)
{
	char bytes[4];

	if (seeded_below(&w->style, 3) == 0)
		buf_printf(b, seeded_below(&w->style, 2) == 0 ? "\\u%04x" : "\\u%04X", (unsigned)c);
	else
		buf_add(b, bytes, text_put_utf8(bytes, c));
}

static void put_text(struct buf *b, struct json_writer *w, unsigned n)
{
	static const uint32_t letters[] = {'a', 'b', 'z', ' ', 0xe9, 0x20ac};

	buf_add_char(b, '"');
	for (unsigned i = 0; i < 2; i++)
		put_char(b, w, letters[n / (i == 0 ? 1 : COUNT(letters)) % COUNT(letters)]);
	buf_add_char(b, '"');
}

static void put_number(struct buf *b, struct json_writer *w, unsigned n)
{
	static const char *const ends[] = {"", ".0", "e0", "0e-1", ".00E+0"};

	buf_printf(b, "%u%s", n, n == 0 ? "" : ends[seeded_below(&w->style, COUNT(ends))]);
}

static void put_scalar(struct buf *b, struct json_writer *w)
{
	uint64_t kind = seeded_below(&w->value, 3);
	unsigned n = (unsigned)seeded_below(&w->value, 30);

	if (++w->values == w->change)
		n++;
	if (kind == 0)
		put_text(b, w, n);
	else if (kind == 1)
		put_number(b, w, n);
	else
		buf_add_str(b, n % 2 == 0 ? "true" : "null");
}

/*
 * Writes a random value of up to `depth` levels.  Members are generated first and then shuffled, so
 * that their order does not affect their contents.
 */
static void put_value(struct buf *b, struct json_writer *w, int depth)
{
	struct buf members[8] = {{0}};
	bool object = seeded_below(&w->value, 3) != 0;
	size_t n = seeded_below(&w->value, COUNT(members));

	if (depth == 0) {
		put_scalar(b, w);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		put_space(&members[i], w);
		if (object) {
			put_text(&members[i], w, (unsigned)i);
			put_space(&members[i], w);
			buf_add_char(&members[i], ':');
		}
		put_space(&members[i], w);
		put_value(&members[i], w, (int)seeded_below(&w->value, (uint64_t)depth));
	}
	buf_add_char(b, object ? '{' : '[');
	for (size_t i = 0; i < n; i++) {
		size_t at = object ? i + seeded_below(&w->style, n - i) : i;
		struct buf m = members[at];

		members[at] = members[i];
		members[i] = m;
		if (i > 0)
			buf_add_char(b, ',');
		buf_add(b, m.data, m.len);
	}
	buf_add_char(b, object ? '}' : ']');
	for (size_t i = 0; i < n; i++)
		buf_done(&members[i]);
}

static unsigned write_value(struct buf *b, uint64_t value, uint64_t style, unsigned change)
{
	struct json_writer w = {.value = value, .style = style, .change = change};

	buf_clear(b);
	put_value(b, &w, 4);
	assert_false(b->failed);
	return w.values;
}

static void random_values_are_equal_in_any_notation_and_differ_after_a_change(void **state)
{
	uint64_t rand = seeded();
	struct buf a = {0};
	struct buf b = {0};

	(void)state;
	for (unsigned i = seeded_rounds(20000); i > 0; i--) {
		uint64_t value = seeded_next(&rand);
		unsigned scalars = write_value(&a, value, seeded_next(&rand), 0);

		(void)write_value(&b, value, seeded_next(&rand), 0);
		if (same(a.data, a.len, b.data, b.len) != 1)
			fail_msg("%.*s\nand %.*s differ", (int)a.len, a.data, (int)b.len, b.data);
		if (scalars == 0)
			continue;
		(void)write_value(&b, value, seeded_next(&rand),
		                  1 + (unsigned)seeded_below(&rand, scalars));
		if (same(a.data, a.len, b.data, b.len) != 0)
			fail_msg("%.*s\nand %.*s are the same", (int)a.len, a.data, (int)b.len,
			         b.data);
	}
	buf_done(&a);
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(equality_ignores_whitespace_key_order_and_notation),
	    cmocka_unit_test(numbers_are_compared_exactly),
	    cmocka_unit_test(number_fits_a_double_only_if_it_round_trips),
	    cmocka_unit_test(random_values_are_equal_in_any_notation_and_differ_after_a_change),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

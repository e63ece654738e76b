/* net/http/http_range: the examples of RFC 9110, and random headers. */
#include "net/http/http_range.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/count.h"
#include "seeded.h"

static void headers_select_their_bytes(void **)
{
	static const struct {
		const char *header;
		struct http_range range;
	} cases[] = {
	    {"", {200, 0, 10000}},
	    {"bytes=0-499", {206, 0, 500}},
	    {"bytes=9500-", {206, 9500, 10000}},
	    {"bytes=-500", {206, 9500, 10000}},
	    {"bytes=-20000", {206, 0, 10000}},
	    {"bytes=1-18446744073709551615", {206, 1, 10000}},
	    {"bytes=10000-", {416, 0, 0}},
	    {"bytes=-0", {416, 0, 0}},
	    {"bytes=5-4", {200, 0, 10000}},
	    {"bytes=0-0,-1", {200, 0, 10000}},
	    {"lines=1-2", {200, 0, 10000}},
	};

	for (size_t i = 0; i < COUNT(cases); i++) {
		const struct http_range r = http_range_select(span_str(cases[i].header), 10000);

		assert_int_equal(r.status, cases[i].range.status);
		assert_int_equal(r.from, cases[i].range.from);
		assert_int_equal(r.to, cases[i].range.to);
	}
}

static void no_header_selects_bytes_outside_the_value(void **)
{
	static const char *const words[] = {"-", "-", "0", "7", ",", " ", "18446744073709551615"};
	uint64_t random = seeded();

	for (unsigned round = 0; round < seeded_rounds(20000); round++) {
		const uint64_t size = seeded_below(&random, 100);
		struct buf header = {0};
		struct http_range r;

		buf_add_str(&header, "bytes=");
		for (unsigned i = 0; i < round % 6; i++)
			buf_add_str(&header, words[seeded_below(&random, COUNT(words))]);
		r = http_range_select(buf_span(&header), size);
		assert_true(r.from <= r.to && r.to <= size);
		assert_true(r.status != 206 || r.from < r.to);
		buf_done(&header);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(headers_select_their_bytes),
	    cmocka_unit_test(no_header_selects_bytes_outside_the_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

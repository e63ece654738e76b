/* http_date: parses HTTP dates, as strftime(3) writes them, and rejects other text. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "base/text.h"
#include "net/http/http_date.h"
#include "seeded.h"

static void random_dates_from_strftime_are_parsed(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(2000); i > 0; i--) {
		time_t second = (time_t)seeded_below(&rand, UINT64_C(8000000000));
		char text[64];
		struct tm tm;
		struct err e;
		int64_t ns;

		gmtime_r(&second, &tm);
		strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S GMT", &tm);
		if (http_date_parse(span_str(text), &ns, &e) < 0)
			fail_msg("%s: %s", text, e.msg);
		assert_int_equal(ns, second * TEXT_NS_PER_S);
	}
}

static void all_formats_are_parsed_in_any_time_zone(void **state)
{
	static const struct {
		const char *text;
		int64_t seconds;
	} cases[] = {{"Sun, 06 Nov 1994 08:49:37 GMT", 784111777},
	             {"Sun, 6 Nov 1994 08:49:37 GMT", 784111777},
	             {"Sunday, 06-Nov-94 08:49:37 GMT", 784111777},
	             {"Sun Nov  6 08:49:37 1994", 784111777},
	             {"Tuesday, 29-Dec-26 00:23:00 GMT", 1798503780},
	             {"Tue Dec 29 00:23:00 2026", 1798503780}};
	static const char *const zones[] = {"JST-9", "right/UTC", "UTC"};

	(void)state;
	for (size_t z = 0; z < sizeof(zones) / sizeof(zones[0]); z++) {
		setenv("TZ", zones[z], 1);
		tzset();
		for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
			assert_int_equal(http_retry_after_ns(span_str(cases[i].text), 0),
			                 cases[i].seconds * TEXT_NS_PER_S);
	}
}

static void malformed_http_dates_are_refused(void **state)
{
	static const char *const texts[] = {"",
	                                    "120",
	                                    "Sun, 06 Nov 94 08:49:37 GMT",
	                                    "Sun, 06 Nov 9999 08:49:37 GMT",
	                                    "Sun, 06 Nov 1994 08:49:37 CET",
	                                    "Sun, 06 Nov 1994 08:49:37 GMT ",
	                                    "Sun, 31 Feb 1994 08:49:37 GMT",
	                                    "Sun, 32 Nov 1994 08:49:37 GMT",
	                                    "Sun, 06 Nov 1994 24:49:37 GMT",
	                                    "un,S 06 Nov 1994 08:49:37 GMT"};

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		struct err e;
		int64_t ns;

		if (http_date_parse(span_str(texts[i]), &ns, &e) == 0)
			fail_msg("accepted: %s", texts[i]);
		assert_int_equal(e.code, EBADMSG);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(random_dates_from_strftime_are_parsed),
	    cmocka_unit_test(all_formats_are_parsed_in_any_time_zone),
	    cmocka_unit_test(malformed_http_dates_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

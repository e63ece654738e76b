/* Tests measurement, success_rules and week: the values that a job reports, and their history. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/base64.h"
#include "base/count.h"
#include "job_story.h"
#include "seeded.h"
#include "vigil/run/success_rules.h"

static void a_measurement_is_accepted_only_if_it_is_a_finite_decimal_number(void **state)
{
	static const char *const bad[] = {"",    "%",   "nan", "inf", "0x10", "1e999",
	                                  "1,5", "1 2", "12K", "-",   "5%%",  "1e"};
	double value;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_false(measurement_parse_number(span_str(bad[i]), &value));
	assert_false(measurement_parse_number((struct span){"1\0002", 3}, &value));
	assert_true(measurement_parse_number(span_str(" \t91%\r"), &value) && value == 91);
	assert_true(measurement_parse_number(span_str("-2.5e3"), &value) && value == -2500);
}

static void any_finite_value_survives_a_json_round_trip(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = 0; i < 5000 + seeded_rounds(50000); i++) {
		const uint64_t bits = seeded_below(&rand, UINT64_MAX);
		struct measurement m = {.is_expected = true, .has_value = true}, read;
		struct json_doc doc;
		struct buf b = {0};
		struct err e;

		memcpy(&m.value, &bits, sizeof(m.value));
		if (!isfinite(m.value))
			continue;
		buf_add_char(&b, '{');
		measurement_put(&b, &m);
		buf_add_char(&b, '}');
		assert_int_equal(json_scan(b.data, b.len, &doc, &e), 0);
		read = measurement_read(&doc.value);
		assert_true(read.has_value && read.value == m.value && !read.has_max);
		buf_done(&b);
	}
}

static void a_list_of_ok_exit_statuses_accepts_exactly_the_listed_ranges(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = 0; i < 2000 + seeded_rounds(20000); i++) {
		const unsigned single = (unsigned)seeded_below(&rand, 280);
		const unsigned first = (unsigned)seeded_below(&rand, 280);
		const unsigned last = (unsigned)seeded_below(&rand, 280);
		const bool is_valid = single <= 255 && first <= last && last <= 255;
		struct success_rules rules = {0};
		char list[32];
		struct err e;

		snprintf(list, sizeof(list), "%u,%u-%u", single, first, last);
		assert_int_equal(success_rules_add_statuses(&rules, list, &e), is_valid ? 0 : -1);
		for (unsigned k = 0; is_valid && k <= RULES_STATUS_MAX; k++)
			assert_int_equal(rules.is_ok[k], k == single || (k >= first && k <= last));
	}
}

static void assert_week_is_sorted_and_bounded(const struct week *w)
{
	assert_true(w->count <= WEEK_HOURS);
	for (uint32_t i = 0; i < w->count; i++) {
		assert_true(i == 0 || w->hours[i - 1].hour < w->hours[i].hour);
		assert_true(isfinite(w->hours[i].high) && w->hours[i].low <= w->hours[i].high);
	}
}

static void only_the_hourly_minima_and_maxima_of_the_last_week_are_kept(void **state)
{
	enum { HOURS = 30 * 24 };
	static float low[HOURS], high[HOURS];
	uint64_t rand = seeded();
	struct week w = {0}, copy = {0};
	struct buf text = {0};

	(void)state;
	for (int64_t run = 0; run < INT64_C(6) * HOURS; run++) {
		const double value = (double)seeded_below(&rand, 2001) - 1000;
		const int64_t hour = run / 6;

		if (run % 6 == 0 || value < low[hour])
			low[hour] = (float)value;
		if (run % 6 == 0 || value > high[hour])
			high[hour] = (float)value;
		week_add(&w, week_make_hour(day + run * 10 * MIN * S, &value, value > 900));
	}
	week_encode(&text, &w);
	week_decode(&copy, buf_span(&text));
	assert_int_equal(copy.count, WEEK_HOURS);
	for (size_t i = 0, hour = HOURS - WEEK_HOURS; i < WEEK_HOURS; i++, hour++) {
		assert_int_equal(copy.hours[i].hour, (size_t)(day / WEEK_HOUR_NS) + hour);
		assert_true(copy.hours[i].low == low[hour] && copy.hours[i].high == high[hour]);
		assert_int_equal(copy.hours[i].has_failed, high[hour] > 900);
	}
	buf_done(&text);
	week_done(&w);
	week_done(&copy);
}

static void weekly_history_stays_sorted_and_bounded_after_clock_jumps_and_bad_input(void **state)
{
	uint64_t rand = seeded();
	struct week w = {0};

	(void)state;
	for (unsigned i = 0; i < 2000 + seeded_rounds(20000); i++) {
		const double value = i % 2 ? 1e300 : -1e300;
		unsigned char bytes[64];
		struct buf text = {0};

		week_add(&w, week_make_hour(day + (int64_t)seeded_below(&rand, 400) * HOUR * S,
		                            &value, false));
		for (size_t k = 0; k < sizeof(bytes); k++)
			bytes[k] = (unsigned char)seeded_below(&rand, 256);
		base64_encode(&text, bytes, seeded_below(&rand, sizeof(bytes)));
		if (i % 100 == 0)
			week_decode(&w, buf_span(&text));
		assert_week_is_sorted_and_bounded(&w);
		buf_done(&text);
	}
	week_done(&w);
}

static void a_job_remembers_its_latest_incidents(void **state)
{
	const struct job_entry *job;
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int64_t i = 0; i < INT64_C(6) * (JOBS_PAST_INCIDENTS + 2); i++) {
		runs(&s, "backup", i * HOUR, 0, i % 6 == 0 ? RUN_FAILED : RUN_SUCCEEDED);
		(void)check_host(&s, i * HOUR + MIN);
	}
	job = jobs_at(s.j, 0);
	for (int64_t i = 0; i < JOBS_PAST_INCIDENTS; i++) {
		const int64_t began = 6 * (JOBS_PAST_INCIDENTS + 1 - i) * HOUR;

		assert_int_equal(job->past[i].since_ns, day + (began + 1) * S);
		assert_int_equal(job->past[i].resolved_ns, day + (began + HOUR + 1) * S);
	}
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_measurement_is_accepted_only_if_it_is_a_finite_decimal_number),
	    cmocka_unit_test(any_finite_value_survives_a_json_round_trip),
	    cmocka_unit_test(a_list_of_ok_exit_statuses_accepts_exactly_the_listed_ranges),
	    cmocka_unit_test(only_the_hourly_minima_and_maxima_of_the_last_week_are_kept),
	    cmocka_unit_test(
		weekly_history_stays_sorted_and_bounded_after_clock_jumps_and_bad_input),
	    cmocka_unit_test(a_job_remembers_its_latest_incidents),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* calendar: the schedules in the syntax of systemd's OnCalendar=. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/buf.h"
#include "base/count.h"
#include "base/text.h"
#include "os/clock.h"
#include "seeded.h"
#include "vigil/schedule/schedule.h"

#define S        INT64_C(1000000000)
#define MINUTE   INT64_C(60)
#define HOUR     (60 * MINUTE)
#define DAY      (24 * HOUR)
#define NEW_YEAR "2027-01-01T00:00:00Z" /* A Friday. */

static const char berlin[] = "CET-1CEST,M3.5.0,M10.5.0/3";
static const char santiago[] = "<-04>4<-03>,M9.1.6/24,M4.1.6/24";
static const char lord_howe[] = "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0";

static void set_zone(const char *zone)
{
	assert_int_equal(setenv("TZ", zone, 1), 0);
	tzset();
}

static int64_t utc(const char *text)
{
	int64_t ns;
	struct err e;

	assert_int_equal(text_get_time(text, strlen(text), &ns, &e), 0);
	return ns;
}

static struct schedule read_calendar(const char *text)
{
	struct schedule s;
	struct err e;

	if (schedule_read(text, &s, &e) < 0)
		fail_msg("%s: %s", text, e.msg);
	assert_int_equal(s.kind, SCHEDULE_CALENDAR);
	return s;
}

/* Checks the next starts, which `want` lists in UTC with ", " between them. */
static void expect_starts(const char *text, const char *after, const char *want)
{
	const struct schedule s = read_calendar(text);
	int64_t at_ns = utc(after);
	struct buf got = {0};

	while (got.len < strlen(want)) {
		char start[32] = "never";
		struct tm tm;
		time_t t;

		at_ns = schedule_next_ns(&s, at_ns, clock_utc_offset_s);
		t = (time_t)(at_ns / S);
		if (at_ns != SCHEDULE_NEVER)
			strftime(start, sizeof(start), t % 60 != 0 ? "%F %T" : "%F %R",
			         gmtime_r(&t, &tm));
		buf_printf(&got, "%s%s", got.len > 0 ? ", " : "", start);
	}
	buf_add_char(&got, '\0');
	if (strcmp(got.data, want) != 0)
		fail_msg("%s: got %s, expected %s", text, got.data, want);
	buf_done(&got);
}

static void each_form_of_calendar_expression_gives_the_documented_start_times(void **state)
{
	static const char *const want[][2] = {
	    {"minutely", "2027-01-01 00:01, 2027-01-01 00:02"},
	    {"hourly", "2027-01-01 01:00, 2027-01-01 02:00"},
	    {"DAILY", "2027-01-02 00:00, 2027-01-03 00:00"},
	    {"weekly", "2027-01-04 00:00, 2027-01-11 00:00"},
	    {"monthly", "2027-02-01 00:00, 2027-03-01 00:00"},
	    {"quarterly", "2027-04-01 00:00, 2027-07-01 00:00, 2027-10-01 00:00"},
	    {"semiannually", "2027-07-01 00:00, 2028-01-01 00:00"},
	    {"yearly", "2028-01-01 00:00, 2029-01-01 00:00"},
	    {"sunday,Tue..WED", "2027-01-03 00:00, 2027-01-05 00:00, 2027-01-06 00:00"},
	    {"Mon-Tue, 17:48", "2027-01-04 17:48, 2027-01-05 17:48, 2027-01-11 17:48"},
	    {"Sun *-*-1..7 1:00:00", "2027-01-03 01:00, 2027-02-07 01:00"},
	    {"*-02~03", "2027-02-26 00:00, 2028-02-27 00:00"},
	    {"Mon *-05~07/1", "2027-05-31 00:00, 2028-05-29 00:00"},
	    {"*~1..6/4", "2027-01-27 00:00, 2027-01-31 00:00, 2027-02-24 00:00"},
	    {"*-*~6/4", "2027-01-26 00:00, 2027-01-30 00:00, 2027-02-23 00:00"},
	    {"*-*-31", "2027-01-31 00:00, 2027-03-31 00:00"},
	    {"2096/4-02-29", "2096-02-29 00:00, 2104-02-29 00:00"},
	    {"27..28-3-5 5:40", "2027-03-05 05:40, 2028-03-05 05:40, never"},
	    {"2199-12-31 23:59:59", "2199-12-31 23:59:59, never"},
	    {"99-1-1", "never"},
	    {"*:2/25", "2027-01-01 00:02, 2027-01-01 00:27, 2027-01-01 00:52, 2027-01-01 01:02"},
	    {"6,18:00:30", "2027-01-01 06:00:30, 2027-01-01 18:00:30"},
	    {"1:1:20.9/19.6", "2027-01-01 01:01:20, 2027-01-01 01:01:40, 2027-01-02 01:01:20"},
	    {"1:1:58.9/0.7", "2027-01-01 01:01:58, 2027-01-01 01:01:59, 2027-01-02 01:01:58"},
	    {"1:1:1.9999995", "2027-01-01 01:01:02"},
	    {"@1900000000", "2030-03-17 17:46:40, never"},
	    {"Mon 9:00; Sat 11:00", "2027-01-02 11:00, 2027-01-04 09:00, 2027-01-09 11:00"},
	};

	(void)state;
	set_zone("UTC0");
	for (size_t i = 0; i < COUNT(want); i++)
		expect_starts(want[i][0], NEW_YEAR, want[i][1]);
	assert_string_equal(read_calendar("daily").calendar.zone, "");
	assert_string_equal(read_calendar("daily utc").calendar.zone, "UTC");
	assert_string_equal(read_calendar("Mon Etc/GMT+2; 1:00 Etc/GMT+2").calendar.zone,
	                    "Etc/GMT+2");
}

static void invalid_expressions_are_explained(void **state)
{
	static const char *const bad[][2] = {
	    {"24:00", "hour '24' is not between 0 and 23"},
	    {"1:60", "minute '60'"},
	    {"1:1:59.9999995", "second"},
	    {"2200-1-1", "between 1970 and 2199"},
	    {"13-1", "month '13'"},
	    {"*-*~29", "between 1 and 28"},
	    {"*:*/5", "as in 0/2"},
	    {"*:5/0", "repetition of 0"},
	    {"*:0/60", "too large"},
	    {"*-*~3/3", "too large"},
	    {"7..3:00", "end is before its start"},
	    {"1,:00", "is not a number"},
	    {"1:2:3:4", "is not a number"},
	    {"1:99999999999999999999", "is not a number"},
	    {"1.5:00", "is not a number"},
	    {"Fri..Mon", "Fri..Sun,Mon"},
	    {"Mond 1:00", "weekdays"},
	    {"Mon 12", "neither a date"},
	    {"02:00 Mon", "the order is"},
	    {"daily 02:00", "only a time zone can follow 'daily'"},
	    {"daily Europe/../x", "not a time zone name"},
	    {"Mon 1-1 1:00 UTC x", "more parts"},
	    {"*-02-30", "would never run"},
	    {"Mon 2027-01-01", "would never run"},
	    {"daily;", "extra ';'"},
	    {"daily UTC; 1:00", "same time zone"},
	    {"1:1;1:2;1:3;1:4;1:5;1:6;1:7;1:8;1:9", "at most 8"},
	    {"@7258118400", "before the year 2200"},
	    {"dayly", "such as daily"},
	};
	struct schedule s;
	struct err e;

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++) {
		if (schedule_read(bad[i][0], &s, &e) == 0)
			fail_msg("%s is accepted", bad[i][0]);
		if (e.code != EINVAL || strstr(e.msg, bad[i][1]) == NULL)
			fail_msg("%s: %s", bad[i][0], e.msg);
	}
}

static void daylight_saving_gaps_never_match_and_repeated_times_match_once(void **state)
{
	const struct schedule night = read_calendar("2:30");

	(void)state;
	set_zone(berlin);
	/* 02:30 occurs twice.  A run at either time counts, so the next run is due a day later. */
	assert_int_equal(schedule_due_ns(&night, utc("2027-10-30T00:30:00Z"), clock_utc_offset_s),
	                 utc("2027-10-31T01:30:00Z"));
	assert_int_equal(schedule_due_ns(&night, utc("2027-10-31T00:30:00Z"), clock_utc_offset_s),
	                 utc("2027-11-01T01:30:00Z"));
	assert_int_equal(schedule_due_ns(&night, utc("2027-10-31T01:30:00Z"), clock_utc_offset_s),
	                 utc("2027-11-01T01:30:00Z"));
	expect_starts("2:30", "2027-03-27T00:00:00Z", "2027-03-27 01:30, 2027-03-29 00:30");
	expect_starts("2:30", "2027-10-30T12:00:00Z", "2027-10-31 00:30, 2027-11-01 01:30");
	expect_starts("*:30", "2027-10-31T00:00:00Z", "2027-10-31 00:30, 2027-10-31 02:30");
	expect_starts("*:*:*", "2027-10-31T00:59:59Z", "2027-10-31 02:00");
	/*
	 * A timer that starts in the repetition of the hour still fires in the rest of that hour.
	 */
	expect_starts("*:30", "2027-10-31T01:10:00Z", "2027-10-31 01:30, 2027-10-31 02:30");
	expect_starts("Sun *-03~7/1 2:*:*", NEW_YEAR, "never");
	set_zone(santiago);
	expect_starts("daily", "2027-09-03T12:00:00Z", "2027-09-04 04:00, 2027-09-06 03:00");
}

static int64_t grace_s(const char *text)
{
	const struct schedule s = read_calendar(text);

	return schedule_grace_ns(&s, utc(NEW_YEAR), clock_utc_offset_s) / S;
}

static int64_t longest_s(const char *text)
{
	const struct schedule s = read_calendar(text);

	return schedule_longest_ns(&s) / S;
}

static void grace_periods_and_longest_gaps_are_derived_from_the_start_times(void **state)
{
	const struct schedule once = read_calendar("2027-01-02 12:00");
	const struct schedule daily = read_calendar("daily");

	(void)state;
	set_zone("UTC0");
	assert_int_equal(grace_s("Mon..Fri 9:00"), DAY / 10);
	assert_int_equal(grace_s("*:*:0/5"), MINUTE);
	assert_int_equal(grace_s("2027-01-01 10:00"), HOUR);
	assert_int_equal(grace_s("2090-01-01"), DAY / 10);
	assert_int_equal(grace_s("2028,2199-01-01") * S, SCHEDULE_PERIOD_MAX_NS);
	assert_int_equal(longest_s("*:*:0,45"), 45);
	assert_int_equal(longest_s("Mon..Fri 9..17:00"), 64 * HOUR);
	assert_int_equal(longest_s("*~1"), 31 * DAY);
	assert_int_equal(longest_s("Mon 2-29"), (28 * 365 + 7) * DAY);
	assert_int_equal(longest_s("weekly; daily"), DAY);
	assert_int_equal(schedule_longest_ns(&once), SCHEDULE_PERIOD_MAX_NS);
	assert_false(schedule_is_over(&once, utc("2027-01-02T11:59:59Z"), clock_utc_offset_s));
	assert_true(schedule_is_over(&once, utc("2027-01-02T12:00:00Z"), clock_utc_offset_s));
	assert_int_equal(schedule_due_ns(&daily, utc("2027-01-01T23:59:55Z"), clock_utc_offset_s),
	                 utc("2027-01-03T00:00:00Z"));
}

/* ---- Properties */

/* The values first, first + step and so on, up to last. */
struct values {
	int first, last, step;
};

struct calendar_model {
	struct values weekdays, months, days, hours, minutes;
	bool from_end;
};

static struct values random_values(uint64_t *rand, int low, int high)
{
	struct values v = {low, high, 1};

	if (seeded_below(rand, 2) == 0)
		return v;
	v.first += (int)seeded_below(rand, (uint64_t)(high - low) / 2);
	v.last -= (int)seeded_below(rand, (uint64_t)(high - low) / 2);
	v.step += (int)seeded_below(rand, 4);
	return v;
}

static bool has_value(struct values v, int n)
{
	return n >= v.first && n <= v.last && (n - v.first) % v.step == 0;
}

static struct schedule random_schedule(uint64_t *rand, struct calendar_model *m, char *text,
                                       size_t size)
{
	static const char *const names[] = {"Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"};

	m->from_end = seeded_below(rand, 3) == 0;
	m->weekdays = random_values(rand, 0, 6);
	m->weekdays.step = 1;
	m->months = random_values(rand, 1, 12);
	m->days = random_values(rand, 1, m->from_end ? 28 : 31);
	m->hours = random_values(rand, 0, 23);
	m->minutes = random_values(rand, 0, 59);
	snprintf(text, size, "%s..%s %d..%d/%d%c%d..%d/%d %d..%d/%d:%d..%d/%d",
	         names[m->weekdays.first], names[m->weekdays.last], m->months.first, m->months.last,
	         m->months.step, m->from_end ? '~' : '-', m->days.first, m->days.last, m->days.step,
	         m->hours.first, m->hours.last, m->hours.step, m->minutes.first, m->minutes.last,
	         m->minutes.step);
	return read_calendar(text);
}

static bool model_matches(const struct calendar_model *m, struct tm tm)
{
	struct tm last_day = {.tm_year = tm.tm_year, .tm_mon = tm.tm_mon + 1};

	timegm(&last_day);
	return has_value(m->weekdays, (tm.tm_wday + 6) % 7) &&
	       has_value(m->months, tm.tm_mon + 1) &&
	       has_value(m->days, m->from_end ? last_day.tm_mday - tm.tm_mday + 1 : tm.tm_mday) &&
	       has_value(m->hours, tm.tm_hour) && has_value(m->minutes, tm.tm_min);
}

/* Follows the local clock for two days, in which each new minute that matches must be a start. */
static void compare_with_model(uint64_t *rand, time_t from)
{
	char text[SCHEDULE_TEXT_MAX + 1];
	struct calendar_model m;
	const struct schedule s = random_schedule(rand, &m, text, sizeof(text));
	int64_t next_ns = schedule_next_ns(&s, from * S, clock_utc_offset_s);
	int64_t latest_local = 0;

	for (time_t t = from + MINUTE; t < from + 2 * DAY; t += MINUTE) {
		struct tm tm;
		const bool is_new = t + localtime_r(&t, &tm)->tm_gmtoff > latest_local;

		if (is_new)
			latest_local = t + tm.tm_gmtoff;
		if ((is_new && model_matches(&m, tm)) != (next_ns == t * S))
			fail_msg("'%s' in %s differs at %lld", text, getenv("TZ"), (long long)t);
		if (next_ns == t * S)
			next_ns = schedule_next_ns(&s, next_ns, clock_utc_offset_s);
	}
	assert_true(next_ns >= (from + 2 * DAY) * S);
}

static void start_times_match_a_minute_by_minute_simulation(void **state)
{
	static const char *const changes[][2] = {
	    {berlin, "2027-03-27T00:00:00Z"},    {berlin, "2027-10-30T00:00:00Z"},
	    {santiago, "2027-04-03T00:00:00Z"},  {santiago, "2027-09-04T00:00:00Z"},
	    {lord_howe, "2027-04-03T00:00:00Z"}, {lord_howe, "2027-10-02T00:00:00Z"},
	    {"UTC0", "2028-02-28T12:00:00Z"},    {"UTC0", "2100-02-27T12:00:00Z"},
	    {berlin, "2027-12-31T00:00:00Z"},
	};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = 0; i < seeded_rounds(200); i++) {
		set_zone(changes[i % COUNT(changes)][0]);
		compare_with_model(&rand, (time_t)(utc(changes[i % COUNT(changes)][1]) / S));
	}
}

static void the_next_start_is_never_later_than_the_computed_longest_interval(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	set_zone("UTC0");
	for (unsigned i = 0; i < seeded_rounds(100); i++) {
		const int64_t at_ns = utc(NEW_YEAR) + (int64_t)seeded_below(&rand, 3650 * DAY) * S;
		char text[SCHEDULE_TEXT_MAX + 1];
		struct calendar_model m;
		const struct schedule s = random_schedule(&rand, &m, text, sizeof(text));

		assert_uint_in_range(schedule_next_ns(&s, at_ns, clock_utc_offset_s) - at_ns, 1,
		                     schedule_longest_ns(&s));
	}
}

static void random_text(uint64_t *rand, char *text, size_t size)
{
	static const char *const tokens[] = {"*",     "*",    "1",  "2",    "07",   "28", "2030",
	                                     "-",     "-",    ":",  " ",    " ",    ",",  "/",
	                                     "..",    ".",    "~",  ";",    "Mon",  "@",  "h",
	                                     "daily", " UTC", "\t", "\xff", "1 1 ", "* "};
	size_t len = 0;

	for (uint64_t left = 1 + seeded_below(rand, 8); left > 0; left--)
		len += (size_t)snprintf(text + len, size - len, "%s",
		                        tokens[seeded_below(rand, COUNT(tokens))]);
}

static void no_duration_or_cron_schedule_is_mistaken_for_a_calendar_expression(void **state)
{
	uint64_t rand = seeded();
	unsigned calendars = 0;

	(void)state;
	set_zone(berlin);
	for (unsigned i = 0; i < 20000 + seeded_rounds(100000); i++) {
		char text[SCHEDULE_TEXT_MAX + 1], every[SCHEDULE_TEXT_MAX + 1];
		struct schedule s;
		struct err e;
		uint64_t ns;

		random_text(&rand, text, sizeof(text));
		if (text_duration_ns(text, &ns, &e) == 0 ||
		    schedule_read_cron(span_str(text), &s, every, &e) == 0)
			assert_false(calendar_has_syntax(text));
		e.msg[0] = '\0';
		if (schedule_read(text, &s, &e) < 0) {
			assert_true(e.msg[0] != '\0');
			continue;
		}
		calendars += s.kind == SCHEDULE_CALENDAR;
		assert_true(schedule_next_ns(&s, utc(NEW_YEAR), clock_utc_offset_s) >
		            utc(NEW_YEAR));
	}
	assert_true(calendars > 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_form_of_calendar_expression_gives_the_documented_start_times),
	    cmocka_unit_test(invalid_expressions_are_explained),
	    cmocka_unit_test(daylight_saving_gaps_never_match_and_repeated_times_match_once),
	    cmocka_unit_test(grace_periods_and_longest_gaps_are_derived_from_the_start_times),
	    cmocka_unit_test(start_times_match_a_minute_by_minute_simulation),
	    cmocka_unit_test(the_next_start_is_never_later_than_the_computed_longest_interval),
	    cmocka_unit_test(no_duration_or_cron_schedule_is_mistaken_for_a_calendar_expression),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

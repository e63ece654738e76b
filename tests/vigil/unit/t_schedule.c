/*
 * schedule: tests the parsing of schedules and their start times, also across clock changes.
 *
 * The reference model uses cron's own algorithm: a clock that advances minute by minute, and a
 * virtual clock that follows it (Debian's cron(8), NOTES).
 */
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

#include "base/buf.h"
#include "base/text.h"
#include "os/clock.h"
#include "seeded.h"
#include "vigil/schedule/schedule.h"

#define S       INT64_C(1000000000)
#define MINUTES 60
#define DAY     86400

static const char berlin[] = "CET-1CEST,M3.5.0,M10.5.0/3";
static const char new_york[] = "EST5EDT,M3.2.0,M11.1.0";
static const char lord_howe[] = "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0";
static const char santiago[] = "<-04>4<-03>,M9.1.6/24,M4.1.6/24";
static const char troll[] = "<+00>0<+02>-2,M3.5.0/1,M10.5.0/3";

static void set_zone(const char *zone)
{
	assert_int_equal(setenv("TZ", zone, 1), 0);
	tzset();
}

/* Samoa skipped 30 December 2011, when it moved to the other side of the date line. */
static int64_t in_samoa(int64_t wall_ns)
{
	return wall_ns / S < 1325239200 ? -10 * 3600 : 14 * 3600;
}

/* In this zone the clock goes back by more than cron treats as a daylight saving change. */
static int64_t far_back(int64_t wall_ns)
{
	return wall_ns / S < 1325239200 ? 4 * 3600 : 0;
}

static int64_t utc(const char *text)
{
	int64_t ns;
	struct err e;

	assert_int_equal(text_get_time(text, strlen(text), &ns, &e), 0);
	return ns;
}

static struct schedule read_schedule(const char *text)
{
	struct schedule s;
	struct err e = {.msg = ""};

	if (schedule_read(text, &s, &e) < 0)
		fail_msg("%s: %s", text, e.msg);
	return s;
}

static void begins(const char *fields, const char *after, const char *const *want)
{
	const struct schedule s = read_schedule(fields);
	int64_t at = utc(after);
	char text[TEXT_TIME_LEN + 1] = "";

	for (; *want != NULL; want++) {
		at = schedule_next_ns(&s, at, clock_utc_offset_s);
		text_put_time(text, at);
		text[16] = '\0';
		assert_string_equal(text, *want);
	}
}

static void an_invalid_schedule_is_rejected_with_a_reason(void **state)
{
	static const char *const bad[][2] = {
	    {"5/15 * * * *", "without a range"},
	    {"* * * * fri-sun", "use 7 for Sunday"},
	    {"30-10 * * * *", "before its start"},
	    {"0 0 31 2 *", "would never run"},
	    {"0 25 * * *", "hour '25' is not between 0 and 23"},
	    {"60 * * * *", "minute"},
	    {"* * 0 * *", "day of the month"},
	    {"* * * 13 *", "month"},
	    {"* * * * 8", "week"},
	    {"* * * * sunday", "three-letter name"},
	    {"*/0 * * * *", "step"},
	    {"*/90 * * * *", "step"},
	    {"1,,2 * * * *", "comma"},
	    {"1, * * * *", "comma"},
	    {"1-3-5 * * * *", "minute"},
	    {"*5 * * * *", "minute"},
	    {"-5 * * * *", "minute"},
	    {"* * * *", "4 of the five"},
	    {"*/5", "1 of the five"},
	    {"* * * * * *", "more than"},
	    {"@Daily", "not one of"},
	    {"@every 5m", "not one of"},
	    {"often", "neither"},
	    {"0", "between a second"},
	    {"99999d", "between a second"},
	    {"-5m", "neither"},
	};
	struct schedule s;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(schedule_read(bad[i][0], &s, &e), -1);
		if (strstr(e.msg, bad[i][1]) == NULL)
			fail_msg("%s: %s", bad[i][0], e.msg);
	}
	assert_int_equal(read_schedule("").kind, SCHEDULE_NONE);
	assert_int_equal(read_schedule("@reboot").kind, SCHEDULE_REBOOT);
	assert_int_equal(read_schedule("1h30m").period_ns, 5400 * S);
	assert_int_equal(read_schedule("90").period_ns, 90 * S);
	assert_int_equal(read_schedule(" 0  2\t* * 5-7 ").calendar.rules->weekdays,
	                 1 << 4 | 1 << 5 | 1 << 6);
	assert_int_equal(read_schedule("0 2 * JAN-mar,dec Sun").calendar.rules->months,
	                 2 | 4 | 8 | 1 << 12);
}

static void the_two_day_fields_combine_as_in_cron(void **state)
{
	(void)state;
	set_zone("UTC0");
	/* Matches the 1st or a Friday.  With a star, only Fridays with odd dates match. */
	begins("0 4 1 * fri", "2026-12-24T10:00:00Z",
	       (const char *const[]){"2026-12-25T04:00", "2027-01-01T04:00", "2027-01-08T04:00",
	                             NULL});
	begins("0 4 */2 * fri", "2026-12-24T10:00:00Z",
	       (const char *const[]){"2026-12-25T04:00", "2027-01-01T04:00", "2027-01-15T04:00",
	                             NULL});
	begins("0 0 29 2 *", "2026-12-24T10:00:00Z",
	       (const char *const[]){"2028-02-29T00:00", "2032-02-29T00:00", NULL});
	begins("@weekly", "2026-12-24T10:00:00Z",
	       (const char *const[]){"2026-12-27T00:00", "2027-01-03T00:00", NULL});
}

static void daylight_saving_changes_are_handled_as_in_cron(void **state)
{
	(void)state;
	set_zone(berlin);
	/*
	 * 02:30 is skipped on 29 March.  The daily job runs at the jump, but the hourly job does
	 * not.
	 */
	begins("30 2 * * *", "2026-03-28T12:00:00Z",
	       (const char *const[]){"2026-03-29T01:00", "2026-03-30T00:30", NULL});
	begins("30 * * * *", "2026-03-29T00:00:00Z",
	       (const char *const[]){"2026-03-29T00:30", "2026-03-29T01:30", NULL});
	begins("*/30 2 * * *", "2026-03-28T12:00:00Z",
	       (const char *const[]){"2026-03-30T00:00", "2026-03-30T00:30", NULL});
	/* 02:30 occurs twice on 25 October. */
	begins("30 2 * * *", "2026-10-24T12:00:00Z",
	       (const char *const[]){"2026-10-25T00:30", "2026-10-26T01:30", NULL});
	begins("*/30 2 * * *", "2026-10-24T12:00:00Z",
	       (const char *const[]){"2026-10-25T00:00", "2026-10-25T00:30", "2026-10-25T01:00",
	                             "2026-10-25T01:30", "2026-10-26T01:00", NULL});
	set_zone(new_york);
	begins("30 2 8 3 *", "2026-01-01T00:00:00Z",
	       (const char *const[]){"2026-03-08T07:00", "2027-03-08T07:30", NULL});
	set_zone(santiago);
	begins("0 0 * * *", "2026-09-05T12:00:00Z",
	       (const char *const[]){"2026-09-06T04:00", "2026-09-07T03:00", NULL});
}

/* ---- The reference model ---- */

/* The values from which a cron field was generated. */
struct made {
	bool has[64];
	bool is_star;
};

static void make_field(uint64_t *rand, struct buf *text, struct made *ret, unsigned low,
                       unsigned high)
{
	unsigned parts = 1 + (unsigned)seeded_below(rand, 3);

	*ret = (struct made){.is_star = false};
	for (unsigned i = 0; i < parts; i++) {
		unsigned from = low + (unsigned)seeded_below(rand, high - low + 1);
		unsigned to = from + (unsigned)seeded_below(rand, high - from + 1);
		unsigned step = seeded_below(rand, 2) == 0
		                    ? 1
		                    : 1 + (unsigned)seeded_below(rand, high - low + 1);
		bool star = seeded_below(rand, 2) == 0;

		if (i > 0)
			buf_add_char(text, ',');
		else
			ret->is_star = star;
		if (star)
			from = low, to = high, buf_add_char(text, '*');
		else if (seeded_below(rand, 2) == 0)
			buf_printf(text, "%u", to = from), step = 1;
		else
			buf_printf(text, "%u-%u", from, to);
		if (step > 1)
			buf_printf(text, "/%u", step);
		for (unsigned v = from; v <= to; v += step)
			ret->has[v] = true;
	}
	buf_add_char(text, ' ');
}

static bool matches(const struct made f[5], int64_t local_minute)
{
	time_t t = (time_t)(local_minute * MINUTES);
	struct tm tm;
	bool day;
	bool weekday;

	assert_non_null(gmtime_r(&t, &tm));
	day = f[2].has[tm.tm_mday];
	weekday = f[4].has[tm.tm_wday] || (tm.tm_wday == 0 && f[4].has[7]);
	return f[0].has[tm.tm_min] && f[1].has[tm.tm_hour] && f[3].has[tm.tm_mon + 1] &&
	       (f[2].is_star || f[4].is_star ? day && weekday : day || weekday);
}

/*
 * Returns true if cron starts the job in this minute. *virtual_minute is the last minute that cron
 * has processed.
 */
static bool cron_begins(const struct made f[5], int64_t local, int64_t *virtual_minute)
{
	const bool wild = f[0].is_star || f[1].is_star;
	int64_t from = *virtual_minute + 1;
	int64_t ahead = local - *virtual_minute;
	bool found = false;

	if (ahead <= 0 && ahead >= -180)
		return wild && matches(f, local);
	*virtual_minute = local;
	if (ahead == 1 || ahead > 180 || ahead < 0 || wild)
		return matches(f, local);
	for (; from <= local; from++)
		found = found || matches(f, from);
	return found;
}

static void compare_begins(const char *text, const struct made f[5], int64_t from,
                           schedule_east *east)
{
	const struct schedule s = read_schedule(text);
	int64_t virtual_minute = from + east(from * MINUTES * S) / MINUTES;
	int64_t next = schedule_next_ns(&s, from * MINUTES * S, east);

	/*
	 * For a job that runs once in a repeated hour, the search must start at a minute that has
	 * not occurred before.
	 */
	for (int64_t now = from + 1; now < from + 5 * DAY / MINUTES; now++) {
		int64_t at = now * MINUTES * S;

		if (cron_begins(f, now + east(at) / MINUTES, &virtual_minute)) {
			if (next != at)
				fail_msg("'%s' after %lld min: %lld, not %lld", text,
				         (long long)from, (long long)(next / S / MINUTES),
				         (long long)now);
			next = schedule_next_ns(&s, at, east);
		}
	}
	assert_true(next >= (from + 5 * DAY / MINUTES) * MINUTES * S);
}

static void compare_any(uint64_t *rand, int64_t from, schedule_east *east)
{
	static const unsigned char low[] = {0, 0, 1, 1, 0};
	static const unsigned char high[] = {59, 23, 31, 12, 7};
	struct made f[5];
	struct buf text = {0};
	struct schedule s;
	struct err e;

	for (size_t i = 0; i < 5; i++)
		make_field(rand, &text, &f[i], low[i], high[i]);
	buf_add_char(&text, '\0');
	if (schedule_read(text.data, &s, &e) == 0)
		compare_begins(text.data, f, from, east);
	else
		assert_non_null(strstr(e.msg, "would never run"));
	buf_done(&text);
}

static void start_times_match_the_model_of_cron(void **state)
{
	static const char *const zones[] = {berlin,   new_york, lord_howe,
	                                    santiago, troll,    "IST-5:30"};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(400); round > 0; round--) {
		/* Up to three days before a weekend at which clocks may change. */
		int64_t day = 20000 + (int64_t)seeded_below(&rand, 1500);

		set_zone(zones[seeded_below(&rand, 6)]);
		for (int i = 0; i < 400; i++)
			if (clock_utc_offset_s(day * DAY * S) ==
			    clock_utc_offset_s((day + 3) * DAY * S))
				day++;
		compare_any(&rand, day * DAY / MINUTES + (int64_t)seeded_below(&rand, 1440),
		            clock_utc_offset_s);
	}
	for (unsigned round = seeded_rounds(60); round > 0; round--) {
		int64_t from = 1325239200 / MINUTES - 1440 - (int64_t)seeded_below(&rand, 1440);

		compare_any(&rand, from, in_samoa);
		compare_any(&rand, from, far_back);
	}
}

/* ---- Lateness ---- */

static int64_t late_after(const char *text, const char *begun)
{
	const struct schedule s = read_schedule(text);
	const int64_t due_ns = schedule_due_ns(&s, utc(begun), clock_utc_offset_s);

	return (due_ns + schedule_grace_ns(&s, utc(begun), clock_utc_offset_s) - utc(begun)) / S;
}

static void a_job_is_late_after_its_grace_period(void **state)
{
	const struct schedule daily = read_schedule("24h");
	const struct schedule once = read_schedule("@reboot");

	(void)state;
	set_zone(berlin);
	assert_int_equal(late_after("24h", "2026-12-24T01:00:00Z"), 24 * 3600 + 8640);
	assert_int_equal(late_after("5m", "2026-12-24T01:00:00Z"), 300 + 60);
	assert_int_equal(late_after("0 2 * * *", "2026-12-24T01:00:03Z"), 24 * 3600 - 3 + 8640);
	/*
	 * A run two minutes early does not count as the 02:00 run, but a run two seconds early
	 * does, as after a clock correction.
	 */
	assert_int_equal(late_after("0 2 * * *", "2026-12-24T00:58:00Z"), 120 + 8640);
	assert_int_equal(late_after("0 2 * * *", "2026-12-24T00:59:58Z"), 2 + 24 * 3600 + 8640);
	/* The gaps from Friday to Monday, and overnight. */
	assert_int_equal(late_after("0 2 * * 1-5", "2026-12-18T01:00:00Z"), 72 * 3600 + 8640);
	assert_int_equal(late_after("*/5 9-17 * * *", "2026-12-18T16:55:00Z"), 905 * 60 + 60);
	/* When daylight saving time ends, cron's interval of 6 hours lasts 7 hours. */
	assert_int_equal(late_after("6h", "2026-10-24T22:00:00Z"), 7 * 3600 + 2160);
	assert_int_equal(schedule_due_ns(&daily, 0, clock_utc_offset_s), DAY * S);
	assert_int_equal(schedule_due_ns(&once, 0, clock_utc_offset_s), SCHEDULE_NEVER);
	for (int64_t hours = 12; hours < 100; hours++) {
		struct schedule s = {.kind = SCHEDULE_PERIOD, .period_ns = hours * 3600 * S};

		assert_true(schedule_grace_ns(&s, 0, clock_utc_offset_s) >= 4200 * S);
	}
}

static void the_longest_gap_between_starts_is_computed(void **state)
{
	static const struct {
		const char *every;
		int64_t minutes;
	} want[] = {{"* * * * *", 1},
	            {"*/5 9-17 * * 1-5", 63 * 60 + 5},
	            {"0 2 * * *", 1440},
	            {"0 0 29 2 *", INT64_C(1461) * 1440},
	            {"* * 1-20 * *", 11 * 1440 + 1},
	            {"0 6,7 * * *", INT64_C(23) * 60},
	            {"90m", 90},
	            {"@reboot", 0}};

	(void)state;
	for (size_t i = 0; i < sizeof(want) / sizeof(want[0]); i++) {
		const struct schedule s = read_schedule(want[i].every);

		assert_int_equal(schedule_longest_ns(&s) / S / MINUTES, want[i].minutes);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(an_invalid_schedule_is_rejected_with_a_reason),
	    cmocka_unit_test(the_two_day_fields_combine_as_in_cron),
	    cmocka_unit_test(daylight_saving_changes_are_handled_as_in_cron),
	    cmocka_unit_test(start_times_match_the_model_of_cron),
	    cmocka_unit_test(a_job_is_late_after_its_grace_period),
	    cmocka_unit_test(the_longest_gap_between_starts_is_computed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

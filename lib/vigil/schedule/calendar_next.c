/* calendar_next: finds the local times that match a calendar expression. */
#include <time.h>

#include "vigil/schedule/calendar.h"

#define MINUTE       60
#define HOUR         3600
#define DAY          INT64_C(86400)
#define ALL_DAYS     (~UINT32_C(1))
#define ALL_MONTHS   0x1ffe
/* The pattern of weekdays and leap years repeats every 28 years, until 2100. */
#define PATTERN_DAYS (28 * INT64_C(366))

struct calendar_date {
	int year, month, day;
	int64_t number; /* Days since 1 January 1970. */
};

static bool has_bit(uint64_t bits, int64_t n)
{
	return bits >> n & 1;
}

static bool has_year(const struct calendar_rule *r, int year)
{
	const int n = year - CALENDAR_YEAR_MIN;

	return has_bit(r->years[n / 64], n % 64);
}

static int days_in_month(const struct calendar_date *d)
{
	static const int days_in[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	const bool is_leap_year = d->year % 4 == 0 && (d->year % 100 != 0 || d->year % 400 == 0);

	return days_in[d->month - 1] + (d->month == 2 && is_leap_year);
}

/* Advances a date by `days`, but at most to the first day of the next month. */
static void advance_date(struct calendar_date *d, int days)
{
	const int left = days_in_month(d) - d->day + 1;

	if (days < left) {
		d->number += days;
		d->day += days;
		return;
	}
	d->number += left;
	d->day = 1;
	d->year += d->month == 12;
	d->month = d->month % 12 + 1;
}

/*
 * Advances a date to the first matching day at or after it.  Returns false if there is no such day.
 */
static bool find_matching_date(const struct calendar_rule *r, struct calendar_date *d)
{
	const int thursday = 3; /* The weekday of 1 January 1970. */

	while (d->year <= CALENDAR_YEAR_MAX) {
		const int day = r->counts_from_end ? days_in_month(d) - d->day + 1 : d->day;
		const bool has_day = has_bit(r->days, day);
		const bool has_weekday = has_bit(r->weekdays, (d->number + thursday) % 7);

		if (!has_year(r, d->year) || !has_bit(r->months, d->month))
			advance_date(d, days_in_month(d));
		else if (!(r->matches_either_day ? has_day || has_weekday : has_day && has_weekday))
			advance_date(d, 1);
		else
			return true;
	}
	return false;
}

/* Returns the first matching second of a day at or after `second`, or -1. */
static int64_t next_time_of_day(const struct calendar_rule *r, int64_t second)
{
	while (second < DAY)
		if (!has_bit(r->hours, second / HOUR))
			second += HOUR - second % HOUR;
		else if (!has_bit(r->minutes, second % HOUR / MINUTE) ||
		         r->seconds >> second % MINUTE == 0)
			second += MINUTE - second % MINUTE;
		else if (!has_bit(r->seconds, second % MINUTE))
			second++;
		else
			return second;
	return -1;
}

static int64_t next_match_of_rule(const struct calendar_rule *r, struct calendar_date d,
                                  int64_t from_s)
{
	for (; find_matching_date(r, &d); advance_date(&d, 1)) {
		const int64_t second =
		    next_time_of_day(r, d.number == from_s / DAY ? from_s % DAY : 0);

		if (second >= 0)
			return d.number * DAY + second;
	}
	return CALENDAR_NEVER;
}

int64_t calendar_next_s(const struct calendar *c, int64_t from_s)
{
	const time_t from = from_s > 0 ? (time_t)from_s : 0;
	int64_t first = CALENDAR_NEVER;
	struct calendar_date d;
	struct tm tm;

	if (gmtime_r(&from, &tm) == NULL || tm.tm_year > CALENDAR_YEAR_MAX - 1900)
		return CALENDAR_NEVER;
	d = (struct calendar_date){tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, from / DAY};
	for (size_t i = 0; i < c->count; i++) {
		const int64_t next = next_match_of_rule(&c->rules[i], d, from);

		if (next < first)
			first = next;
	}
	return first;
}

static bool has_all_years(const struct calendar_rule *r)
{
	for (int year = CALENDAR_YEAR_MIN; year <= CALENDAR_YEAR_MAX; year++)
		if (!has_year(r, year))
			return false;
	return true;
}

static int64_t longest_gap_between_dates(const struct calendar_rule *r)
{
	const bool is_weekly = r->days == ALL_DAYS && r->months == ALL_MONTHS;
	struct calendar_date d = {CALENDAR_YEAR_MIN, 1, 1, 0};
	int64_t longest = 0, last = -1;

	for (; last < (is_weekly ? 14 : 2 * PATTERN_DAYS) && find_matching_date(r, &d);
	     advance_date(&d, 1)) {
		if (last >= 0 && d.number - last > longest)
			longest = d.number - last;
		last = d.number;
	}
	return longest;
}

static int64_t longest_gap_of_rule(const struct calendar_rule *r)
{
	const int64_t first = next_time_of_day(r, 0);
	int64_t last = first, longest = 0, overnight;

	for (int64_t next; (next = next_time_of_day(r, last + 1)) >= 0; last = next)
		if (next - last > longest)
			longest = next - last;
	overnight = longest_gap_between_dates(r) * DAY + first - last;
	return overnight > longest ? overnight : longest;
}

int64_t calendar_longest_s(const struct calendar *c)
{
	int64_t bound = CALENDAR_NEVER;

	for (size_t i = 0; i < c->count; i++) {
		const struct calendar_rule *r = &c->rules[i];
		const int64_t gap = has_all_years(r) ? longest_gap_of_rule(r) : CALENDAR_NEVER;

		if (gap < bound)
			bound = gap;
	}
	return bound;
}

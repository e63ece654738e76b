/*
 * calendar: parses the calendar expressions of systemd.time(7), as used in OnCalendar=, and finds
 * the times that they match.
 *
 * Pure.  An expression has the form "[WEEKDAYS] [DATE] [TIME] [ZONE]", or is a shorthand such as
 * "daily" with an optional zone.  Several expressions are separated by ';'.  The functions work on
 * local time; schedule.h converts it to UTC.  Fractions of a second are rounded down.
 */
#ifndef SHOAL_VIGIL_SCHEDULE_CALENDAR_H
#define SHOAL_VIGIL_SCHEDULE_CALENDAR_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define CALENDAR_YEAR_MIN  1970
#define CALENDAR_YEAR_MAX  2199
#define CALENDAR_WORDS     4 /* The size of a bit set that can hold all years. */
#define CALENDAR_RULES_MAX 8
#define CALENDAR_ZONE_MAX  64
#define CALENDAR_NEVER     INT64_MAX

/* The bit sets of one expression, in which bit n stands for the value n. */
struct calendar_rule {
	uint64_t years[CALENDAR_WORDS]; /* Bit 0 stands for CALENDAR_YEAR_MIN. */
	uint64_t seconds;
	uint64_t minutes;
	uint32_t hours;
	uint32_t days;
	uint16_t months;
	uint8_t weekdays;     /* Monday is 0. */
	bool counts_from_end; /* If true, day 1 is the last day of the month. */
	/* If true, a date needs to match only one of `days` and `weekdays`, as in cron. */
	bool matches_either_day;
};

struct calendar {
	struct calendar_rule rules[CALENDAR_RULES_MAX];
	size_t count;
	char zone[CALENDAR_ZONE_MAX + 1]; /* The name of the time zone, or "" for local time. */
};

/*
 * Returns true if the text is meant as a calendar expression, whether or not it is valid.  This is
 * never true for a valid duration or cron schedule.
 */
bool calendar_has_syntax(const char *text);

/*
 * Parses one or more expressions, which must all have the same zone.  Fails with EINVAL, also if an
 * expression matches no day of any year.  Does not check that the zone exists.
 */
int calendar_read(const char *text, struct calendar *ret, struct err *e);

/*
 * Returns the first matching local time at or after from_s, or CALENDAR_NEVER.  Both times are in
 * seconds since 1970.
 */
int64_t calendar_next_s(const struct calendar *c, int64_t from_s);

/*
 * Returns an upper bound for the local time between two matches, which is exact for a single
 * expression.  Returns CALENDAR_NEVER if all expressions are limited to certain years.
 */
int64_t calendar_longest_s(const struct calendar *c);

#endif

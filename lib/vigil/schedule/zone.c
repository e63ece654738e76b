#include "vigil/schedule/zone.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"

#define NS   INT64_C(1000000000)
#define HOUR 3600
#define DAY  INT64_C(86400)

#define HEADER_LEN 44
#define COUNTS_AT  20
#define TIME_LEN   8
#define TYPE_LEN   6
#define EAST_MAX   (26 * HOUR)
#define HOURS_MAX  167 /* Maximum number of hours in the time of day of a transition. */
#define RULE_MAX   100

/* The counts in a TZif header, in the order of the file. */
enum { UT_FLAGS, STANDARD_FLAGS, LEAPS, TIMES, TYPES, CHARACTERS, COUNTS };

static bool is_zone_letter(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool zone_is_name(struct span name)
{
	for (size_t i = 0; i < name.len; i++) {
		char c = name.p[i];

		if (is_zone_letter(c))
			continue;
		if (i == 0 || (!text_is_digit(c) && c != '_' && c != '-' && c != '+' && c != '/'))
			return false;
	}
	return name.len > 0;
}

/* ---- The rule at the end of the file, such as CET-1CEST,M3.5.0,M10.5.0/3. */

static bool skip_rule_char(const char **p, char c)
{
	if (**p != c)
		return false;
	++*p;
	return true;
}

static bool skip_abbreviation(const char **p)
{
	const char *from = *p;

	if (skip_rule_char(p, '<')) {
		*p += strcspn(*p, ">");
		return skip_rule_char(p, '>');
	}
	while (is_zone_letter(**p))
		++*p;
	return *p > from;
}

static bool parse_rule_number(const char **p, int min, int max, int *ret)
{
	const char *from = *p;

	for (*ret = 0; text_is_digit(**p) && *ret <= max; ++*p)
		*ret = *ret * 10 + (**p - '0');
	return *p > from && *ret >= min && *ret <= max;
}

/* Parses a time of the form [+-]H[:M[:S]]. */
static bool parse_rule_time(const char **p, int hours_max, int32_t *ret_s)
{
	bool is_negative = !skip_rule_char(p, '+') && skip_rule_char(p, '-');
	int hours, minutes = 0, seconds = 0;

	if (!parse_rule_number(p, 0, hours_max, &hours) ||
	    (skip_rule_char(p, ':') && !parse_rule_number(p, 0, 59, &minutes)) ||
	    (skip_rule_char(p, ':') && !parse_rule_number(p, 0, 59, &seconds)))
		return false;
	*ret_s = (is_negative ? -1 : 1) * (hours * HOUR + minutes * 60 + seconds);
	return true;
}

/* Parses a UTC offset and negates it, because a POSIX rule gives offsets west of Greenwich. */
static bool parse_rule_offset(const char **p, int32_t *ret_east_s)
{
	if (!parse_rule_time(p, 24, ret_east_s))
		return false;
	*ret_east_s = -*ret_east_s;
	return true;
}

/*
 * Parses a transition of the form ",Mm.w.d[/time]".  No current zone uses the other POSIX forms,
 * which count the days of the year.
 */
static bool parse_rule_transition(const char **p, struct zone_change *ret)
{
	ret->time_s = 2 * HOUR;
	return skip_rule_char(p, ',') && skip_rule_char(p, 'M') &&
	       parse_rule_number(p, 1, 12, &ret->month) && skip_rule_char(p, '.') &&
	       parse_rule_number(p, 1, 5, &ret->week) && skip_rule_char(p, '.') &&
	       parse_rule_number(p, 0, 6, &ret->weekday) &&
	       (!skip_rule_char(p, '/') || parse_rule_time(p, HOURS_MAX, &ret->time_s));
}

static bool parse_tz_rule(const char *p, struct zone *z)
{
	z->has_rule = *p != '\0';
	if (!z->has_rule)
		return true;
	if (!skip_abbreviation(&p) || !parse_rule_offset(&p, &z->standard_east_s))
		return false;
	z->has_daylight = *p != '\0';
	if (!z->has_daylight)
		return true;
	z->daylight_east_s = z->standard_east_s + HOUR;
	return skip_abbreviation(&p) && (*p == ',' || parse_rule_offset(&p, &z->daylight_east_s)) &&
	       parse_rule_transition(&p, &z->to_daylight) &&
	       parse_rule_transition(&p, &z->to_standard) && *p == '\0';
}

static bool parse_tzif_footer(struct span footer, struct zone *z)
{
	char rule[RULE_MAX] = "";

	if (footer.len < 2 || footer.len > sizeof(rule) || footer.p[0] != '\n' ||
	    footer.p[footer.len - 1] != '\n')
		return false;
	memcpy(rule, footer.p + 1, footer.len - 2);
	return parse_tz_rule(rule, z);
}

/* ---- The file. */

static uint64_t get_big_endian(const unsigned char *p, size_t len)
{
	uint64_t v = 0;

	for (size_t i = 0; i < len; i++)
		v = v << 8 | p[i];
	return v;
}

/*
 * Consumes a header and its data block from the start of *rest.  Returns the data, or NULL if the
 * block is invalid.
 */
static const unsigned char *next_tzif_block(struct span *rest, uint64_t time_len,
                                            uint64_t count[COUNTS])
{
	const unsigned char *p = (const unsigned char *)rest->p;
	uint64_t len;

	if (rest->len < HEADER_LEN || memcmp(p, "TZif", 4) != 0 || p[4] < '2')
		return NULL;
	for (size_t i = 0; i < COUNTS; i++)
		count[i] = get_big_endian(p + COUNTS_AT + 4 * i, 4);
	len = HEADER_LEN + count[TIMES] * (time_len + 1) + count[TYPES] * TYPE_LEN +
	      count[CHARACTERS] + count[LEAPS] * (time_len + 4) + count[STANDARD_FLAGS] +
	      count[UT_FLAGS];
	if (len > rest->len)
		return NULL;
	*rest = (struct span){rest->p + len, rest->len - (size_t)len};
	return p + HEADER_LEN;
}

static int32_t utc_offset_of_type(const struct zone *z, size_t type)
{
	return (int32_t)get_big_endian(z->types + type * TYPE_LEN, 4);
}

static bool has_valid_types(const struct zone *z, uint64_t type_count)
{
	for (uint32_t i = 0; i < z->time_count; i++)
		if (z->time_types[i] >= type_count)
			return false;
	for (size_t i = 0; i < type_count; i++)
		if (utc_offset_of_type(z, i) < -EAST_MAX || utc_offset_of_type(z, i) > EAST_MAX)
			return false;
	return type_count > 0;
}

int zone_read(struct span file, struct zone *ret, struct err *e)
{
	uint64_t count[COUNTS];
	struct zone z = {0};

	/* Skip the first block, which has the same data with 32-bit times. */
	if (next_tzif_block(&file, TIME_LEN / 2, count) != NULL)
		z.times = next_tzif_block(&file, TIME_LEN, count);
	if (z.times == NULL)
		return err_set(e, EBADMSG, "it is not a time zone file");
	if (count[LEAPS] > 0)
		return err_set(e, EBADMSG, "zones with leap seconds are not supported");
	z.time_count = (uint32_t)count[TIMES];
	z.time_types = z.times + (size_t)z.time_count * TIME_LEN;
	z.types = z.time_types + z.time_count;
	if (!has_valid_types(&z, count[TYPES]) || !parse_tzif_footer(file, &z))
		return err_set(e, EBADMSG, "the time zone file is damaged or has an unknown rule");
	*ret = z;
	return 0;
}

/* ---- Offsets. */

/*
 * Returns the number of days from 1970 to the first day of a month.  Month 13 is January of the
 * next year.
 */
static int64_t first_day_of_month(int64_t year, int month)
{
	/* Count years from March, so that a leap day is the last day of its year. */
	int64_t y = month <= 2 ? year - 1 : year;
	int64_t since_march = month <= 2 ? month + 9 : month - 3;
	const int64_t days_before_1970 = 719468;

	return y * 365 + y / 4 - y / 100 + y / 400 + (153 * since_march + 2) / 5 - days_before_1970;
}

static int64_t transition_time_in_year(const struct zone_change *c, int64_t year,
                                       int32_t east_before_s)
{
	const int thursday = 4; /* The weekday of 1 January 1970. */
	int64_t first = first_day_of_month(year, c->month);
	int64_t to_weekday = ((c->weekday - thursday - first) % 7 + 7) % 7;
	int64_t day = first + to_weekday + INT64_C(7) * (c->week - 1);

	if (day >= first_day_of_month(year, c->month + 1))
		day -= 7;
	return day * DAY + c->time_s - east_before_s;
}

/*
 * Returns the UTC offset according to the zone's yearly rule.  The most recent transition decides,
 * which works for both hemispheres.
 */
static int32_t utc_offset_by_rule(const struct zone *z, int64_t second)
{
	const int64_t mean_year_s = 31556952;
	int64_t about = 1970 + second / mean_year_s;
	int64_t daylight = INT64_MIN, standard = INT64_MIN;

	for (int64_t year = about - 2; z->has_daylight && year <= about + 1; year++) {
		int64_t begin = transition_time_in_year(&z->to_daylight, year, z->standard_east_s);
		int64_t end = transition_time_in_year(&z->to_standard, year, z->daylight_east_s);

		if (begin <= second)
			daylight = begin;
		if (end <= second)
			standard = end;
	}
	return daylight > standard ? z->daylight_east_s : z->standard_east_s;
}

int64_t zone_east_s(const struct zone *z, int64_t wall_ns)
{
	int64_t second = wall_ns / NS;
	size_t passed = 0, to = z->time_count;

	if (z->types == NULL)
		return 0;
	while (passed < to) {
		size_t middle = (passed + to) / 2;

		if ((int64_t)get_big_endian(z->times + middle * TIME_LEN, TIME_LEN) <= second)
			passed = middle + 1;
		else
			to = middle;
	}
	if (passed == z->time_count && z->has_rule)
		return utc_offset_by_rule(z, second);
	return utc_offset_of_type(z, passed > 0 ? z->time_types[passed - 1] : 0);
}

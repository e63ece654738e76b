#include "vigil/schedule/calendar.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/count.h"
#include "base/span.h"
#include "base/text.h"
#include "vigil/schedule/zone.h"

#define BLANKS        " \t"
#define MAX_SHOWN     40
#define PARTS_MAX     4 /* Weekdays, date, time and zone. */
#define US_PER_S      INT64_C(1000000)
#define NUMBER_MAX    INT32_MAX
#define TIMESTAMP_MAX UINT64_C(7258118399) /* The last second of CALENDAR_YEAR_MAX. */
#define ALL_WEEKDAYS  0x7f
#define SHOWN(s)      (int)((s).len < MAX_SHOWN ? (s).len : MAX_SHOWN), (s).p

enum calendar_field { YEAR, MONTH, DAY, DAY_FROM_END, HOUR, MINUTE, SECOND };

static const struct {
	const char *name;
	int low, high;
} fields[] = {
    [YEAR] = {"year", CALENDAR_YEAR_MIN, CALENDAR_YEAR_MAX},
    [MONTH] = {"month", 1, 12},
    [DAY] = {"day", 1, 31},
    [DAY_FROM_END] = {"day from the end of the month", 1, 28},
    [HOUR] = {"hour", 0, 23},
    [MINUTE] = {"minute", 0, 59},
    [SECOND] = {"second", 0, 59},
};

/* systemd also accepts the spellings with a hyphen, and "anually". */
static const struct {
	const char *name, *expression;
} shorthands[] = {
    {"minutely", "*:*"},       {"hourly", "*:0"},          {"daily", "0:0"},
    {"weekly", "Mon"},         {"monthly", "*-1"},         {"quarterly", "1/3-1"},
    {"semiannually", "1,7-1"}, {"semi-annually", "1,7-1"}, {"biannually", "1,7-1"},
    {"bi-annually", "1,7-1"},  {"yearly", "1-1"},          {"annually", "1-1"},
    {"anually", "1-1"},
};

static bool starts_with_digit(struct span s)
{
	return s.len > 0 && *s.p >= '0' && *s.p <= '9';
}

static bool starts_with_letter(struct span s)
{
	return s.len > 0 && ((*s.p >= 'a' && *s.p <= 'z') || (*s.p >= 'A' && *s.p <= 'Z'));
}

/* Splits text at blanks.  Returns the number of words, of which only PARTS_MAX are stored. */
static size_t split_words(struct span text, struct span ret[PARTS_MAX])
{
	size_t count = 0;

	while (text.len > 0) {
		size_t len = 0;

		while (len < text.len && strchr(BLANKS, text.p[len]) == NULL)
			len++;
		if (len > 0 && count++ < PARTS_MAX)
			ret[count - 1] = (struct span){text.p, len};
		span_take(&text, len > 0 ? len : 1);
	}
	return count;
}

/* ---- Numeric fields */

/* An element of a list, FIRST[..LAST][/STEP].  Seconds are in microseconds. */
struct calendar_range {
	int64_t first, last, step;
	bool has_last, has_step;
};

static int64_t field_unit(enum calendar_field kind)
{
	return kind == SECOND ? US_PER_S : 1;
}

static bool take_number(struct span *s, enum calendar_field kind, int64_t *ret)
{
	if (!starts_with_digit(*s))
		return false;
	for (*ret = 0; starts_with_digit(*s); span_take(s, 1)) {
		*ret = *ret * 10 + (*s->p - '0');
		if (*ret > NUMBER_MAX)
			return false;
	}
	*ret *= field_unit(kind);
	if (kind != SECOND || (s->len > 1 && s->p[1] == '.') || !span_take_prefix(s, "."))
		return true;
	if (!starts_with_digit(*s))
		return false;
	/* The seventh digit rounds the fraction, and further digits are ignored. */
	for (int64_t scale = US_PER_S; starts_with_digit(*s); span_take(s, 1), scale /= 10)
		*ret += scale == 1 ? *s->p >= '5' : (*s->p - '0') * (scale / 10);
	return true;
}

static int64_t expand_short_year(int64_t year)
{
	if (year >= 100)
		return year;
	return year + (year < CALENDAR_YEAR_MIN % 100 ? 2000 : 1900);
}

static bool parse_range(struct span s, enum calendar_field kind, struct calendar_range *ret)
{
	*ret = (struct calendar_range){.step = field_unit(kind)};
	if (!take_number(&s, kind, &ret->first))
		return false;
	ret->last = ret->first;
	ret->has_last = span_take_prefix(&s, "..");
	if (ret->has_last && !take_number(&s, kind, &ret->last))
		return false;
	ret->has_step = span_take_prefix(&s, "/");
	if (ret->has_step && !take_number(&s, kind, &ret->step))
		return false;
	if (kind == YEAR) {
		ret->first = expand_short_year(ret->first);
		ret->last = expand_short_year(ret->last);
	}
	return s.len == 0;
}

static int field_error(enum calendar_field kind, struct span text, const char *why, struct err *e)
{
	return err_set(e, EINVAL, "the %s '%.*s' %s", fields[kind].name, SHOWN(text), why);
}

/* Checks a range, and sets `first` and `last` to its lowest and highest value. */
static int resolve_range(struct calendar_range *r, enum calendar_field kind, struct span text,
                         struct err *e)
{
	const int64_t low = fields[kind].low * field_unit(kind);
	const int64_t high = (fields[kind].high + 1) * field_unit(kind) - 1;

	if (r->step == 0)
		return field_error(kind, text, "has a repetition of 0", e);
	if (r->last < r->first)
		return field_error(kind, text, "is an empty range: its end is before its start", e);
	r->last -= (r->last - r->first) % r->step;
	if (r->first < low || r->last > high)
		return err_set(e, EINVAL, "the %s '%.*s' is not between %d and %d",
		               fields[kind].name, SHOWN(text), fields[kind].low, fields[kind].high);
	if (r->has_last || !r->has_step)
		return 0;
	/* A repetition runs forward in time, so after '~' it runs towards day 1. */
	if (kind == DAY_FROM_END)
		r->first -= (r->first - low) / r->step * r->step;
	else
		r->last += (high - r->last) / r->step * r->step;
	if (r->first == r->last)
		return field_error(kind, text, "has a repetition that is too large to occur", e);
	return 0;
}

static void add_range_bits(const struct calendar_range *r, enum calendar_field kind, uint64_t *bits)
{
	const int64_t unit = field_unit(kind);
	const int64_t base = kind == YEAR ? CALENDAR_YEAR_MIN : 0;
	/* A step of less than a second matches in every second of the range. */
	const bool is_dense = r->step < unit;

	for (int64_t v = is_dense ? r->first / unit * unit : r->first; v <= r->last;
	     v += is_dense ? unit : r->step)
		bits[(v / unit - base) / 64] |= UINT64_C(1) << (v / unit - base) % 64;
}

/* Parses '*' or a list of ranges. */
static int parse_field(struct span text, enum calendar_field kind, uint64_t ret[CALENDAR_WORDS],
                       struct err *e)
{
	const int64_t unit = field_unit(kind);
	struct calendar_range r = {
	    .first = fields[kind].low * unit, .last = fields[kind].high * unit, .step = unit};

	memset(ret, 0, CALENDAR_WORDS * sizeof(*ret));
	if (span_is(text, span_str("*"))) {
		add_range_bits(&r, kind, ret);
		return 0;
	}
	if (span_contains(text, "*"))
		return err_set(e, EINVAL,
		               "the %s '%.*s' is invalid: '*' must stand alone; a repetition needs "
		               "a first value, as in %d/2",
		               fields[kind].name, SHOWN(text),
		               kind == DAY_FROM_END ? fields[kind].high : fields[kind].low);
	for (struct span rest = text; rest.p != NULL;) {
		const struct span item = span_cut(&rest, ',');

		if (!parse_range(item, kind, &r))
			return field_error(kind, text,
			                   "is not a number, a list (1,2), a range (1..5) or a "
			                   "repetition (1/2)",
			                   e);
		if (resolve_range(&r, kind, item, e) < 0)
			return -1;
		add_range_bits(&r, kind, ret);
	}
	return 0;
}

/* ---- The parts of an expression */

/* Consumes the name of a weekday and returns its number, or returns -1. */
static int take_weekday(struct span *s)
{
	static const char *const names[] = {"monday", "tuesday",  "wednesday", "thursday",
	                                    "friday", "saturday", "sunday"};
	struct span word = {s->p, 0};

	for (; starts_with_letter(*s); span_take(s, 1))
		word.len++;
	for (int i = 0; i < (int)COUNT(names); i++)
		if (span_is_nocase(word, span_str(names[i])) ||
		    span_is_nocase(word, (struct span){names[i], 3}))
			return i;
	return -1;
}

static bool starts_with_weekday(struct span s)
{
	return take_weekday(&s) >= 0;
}

static int parse_weekdays(struct span text, struct calendar_rule *r, struct err *e)
{
	r->weekdays = 0;
	for (struct span rest = text; rest.len > 0;) {
		struct span item = span_cut(&rest, ',');
		const int first = take_weekday(&item);
		const bool is_range = span_take_prefix(&item, "..") || span_take_prefix(&item, "-");
		const int last = is_range ? take_weekday(&item) : first;

		if (first < 0 || last < 0 || item.len > 0)
			return err_set(
			    e, EINVAL,
			    "'%.*s' is neither a list of weekdays such as Mon..Fri,Sun nor "
			    "a shorthand such as daily",
			    SHOWN(text));
		if (last < first)
			return err_set(
			    e, EINVAL,
			    "the weekdays '%.*s' run past Sunday: split the range, as in "
			    "Fri..Sun,Mon",
			    SHOWN(text));
		r->weekdays |= (uint8_t)((2u << last) - (1u << first));
	}
	return 0;
}

/* Parses [YEAR-]MONTH-DAY, where '~' may replace the last '-'. */
static int parse_date(struct span text, struct calendar_rule *r, struct err *e)
{
	const bool has_tilde = span_contains(text, "~");
	const char *separator = memrchr(text.p, has_tilde ? '~' : '-', text.len);
	uint64_t months[CALENDAR_WORDS], days[CALENDAR_WORDS];
	struct span day = text, month, year;

	if (separator == NULL)
		return err_set(e, EINVAL,
		               "'%.*s' is neither a date such as *-*-01 nor a time such as 02:00",
		               SHOWN(text));
	month = span_take(&day, (size_t)(separator - text.p));
	span_take(&day, 1);
	year = span_contains(month, "-") ? span_cut(&month, '-') : span_str("*");
	r->counts_from_end = has_tilde && !span_is(day, span_str("*"));
	if (parse_field(year, YEAR, r->years, e) < 0 || parse_field(month, MONTH, months, e) < 0 ||
	    parse_field(day, r->counts_from_end ? DAY_FROM_END : DAY, days, e) < 0)
		return -1;
	r->months = (uint16_t)months[0];
	r->days = (uint32_t)days[0];
	return 0;
}

/* Parses HOUR:MINUTE[:SECOND].  The text must contain a colon. */
static int parse_time(struct span text, struct calendar_rule *r, struct err *e)
{
	uint64_t hours[CALENDAR_WORDS], minutes[CALENDAR_WORDS], seconds[CALENDAR_WORDS];
	const struct span hour = span_cut(&text, ':');
	const struct span minute = span_cut(&text, ':');

	if (parse_field(hour, HOUR, hours, e) < 0 || parse_field(minute, MINUTE, minutes, e) < 0 ||
	    parse_field(text.p != NULL ? text : span_str("0"), SECOND, seconds, e) < 0)
		return -1;
	r->hours = (uint32_t)hours[0];
	r->minutes = minutes[0];
	r->seconds = seconds[0];
	return 0;
}

/* Parses the words of [WEEKDAYS] [DATE] [TIME]. */
static int parse_parts(const struct span *words, size_t count, struct calendar_rule *ret,
                       struct err *e)
{
	struct span date = span_str("*-*-*"), time = span_str("0:0");
	size_t i = 0;

	*ret = (struct calendar_rule){.weekdays = ALL_WEEKDAYS};
	if (starts_with_letter(words[0]) && parse_weekdays(words[i++], ret, e) < 0)
		return -1;
	if (i < count && !span_contains(words[i], ":"))
		date = words[i++];
	if (i < count && span_contains(words[i], ":"))
		time = words[i++];
	if (i < count)
		return err_set(
		    e, EINVAL,
		    "unexpected '%.*s': the order is weekdays, date, time and zone, as in "
		    "'Mon,Fri *-*-* 02:00 UTC'",
		    SHOWN(words[i]));
	return parse_date(date, ret, e) < 0 ? -1 : parse_time(time, ret, e);
}

/* Parses @SECONDS, a single time in UTC. */
static int parse_timestamp(struct span word, struct calendar_rule *ret, struct err *e)
{
	char date[sizeof("2199-12-31")], clock[sizeof("23:59:59")];
	uint64_t seconds;
	struct tm tm;
	time_t t;

	if (text_get_u64(word.p + 1, word.len - 1, 0, TIMESTAMP_MAX, &seconds, e) < 0)
		return err_set(e, EINVAL, "'%.*s' is not a Unix time before the year %d",
		               SHOWN(word), CALENDAR_YEAR_MAX + 1);
	t = (time_t)seconds;
	if (gmtime_r(&t, &tm) == NULL)
		return err_set(e, EINVAL, "'%.*s' is out of range", SHOWN(word));
	strftime(date, sizeof(date), "%Y-%m-%d", &tm);
	strftime(clock, sizeof(clock), "%H:%M:%S", &tm);
	return parse_parts((const struct span[]){span_str(date), span_str(clock)}, 2, ret, e);
}

static struct span expand_shorthand(struct span word)
{
	for (size_t i = 0; i < COUNT(shorthands); i++)
		if (span_is_nocase(word, span_str(shorthands[i].name)))
			return span_str(shorthands[i].expression);
	return word;
}

static int parse_expression(struct span text, struct calendar_rule *ret, struct span *ret_zone,
                            struct err *e)
{
	struct span words[PARTS_MAX];
	size_t count = split_words(text, words);

	*ret_zone = span_str("");
	if (count == 0)
		return err_set(e, EINVAL, "a calendar expression is empty: remove the extra ';'");
	if (count > PARTS_MAX)
		return err_set(e, EINVAL,
		               "'%.*s' has more parts than weekdays, date, time and zone",
		               SHOWN(text));
	if (count > 1 && starts_with_letter(words[count - 1]) &&
	    !starts_with_weekday(words[count - 1]))
		*ret_zone = words[--count];
	if (count == 1 && *words[0].p == '@') {
		*ret_zone = span_str("UTC");
		return parse_timestamp(words[0], ret, e);
	}
	if (count == 1)
		words[0] = expand_shorthand(words[0]);
	else if (expand_shorthand(words[0]).p != words[0].p)
		return err_set(e, EINVAL,
		               "only a time zone can follow '%.*s': for another time, write an "
		               "expression such as 02:00 or 'Mon 02:00'",
		               SHOWN(words[0]));
	if (span_is_nocase(*ret_zone, span_str("UTC")))
		*ret_zone = span_str("UTC");
	return parse_parts(words, count, ret, e);
}

static int set_calendar_zone(struct calendar *c, struct span zone, struct err *e)
{
	if (zone.len > CALENDAR_ZONE_MAX || (zone.len > 0 && !zone_is_name(zone)))
		return err_set(e, EINVAL, "'%.*s' is not a time zone name such as Europe/Berlin",
		               SHOWN(zone));
	if (c->count > 0 && !span_is(zone, span_str(c->zone)))
		return err_set(e, EINVAL, "all expressions of a schedule need the same time zone");
	snprintf(c->zone, sizeof(c->zone), "%.*s", (int)zone.len, zone.p);
	return 0;
}

int calendar_read(const char *text, struct calendar *ret, struct err *e)
{
	*ret = (struct calendar){.count = 0};
	for (struct span rest = span_str(text); rest.p != NULL;) {
		const struct span expression = span_cut(&rest, ';');
		struct calendar single = {.count = 1};
		struct span zone;

		if (ret->count == CALENDAR_RULES_MAX)
			return err_set(e, EINVAL, "a schedule can have at most %d expressions",
			               CALENDAR_RULES_MAX);
		if (parse_expression(expression, &single.rules[0], &zone, e) < 0 ||
		    set_calendar_zone(ret, zone, e) < 0)
			return -1;
		if (calendar_next_s(&single, 0) == CALENDAR_NEVER)
			return err_set(e, EINVAL, "'%.*s' would never run: no year has such a day",
			               SHOWN(expression));
		ret->rules[ret->count++] = single.rules[0];
	}
	return 0;
}

bool calendar_has_syntax(const char *text)
{
	struct span words[PARTS_MAX];
	const size_t count = split_words(span_str(text), words);
	struct span first;

	if (strpbrk(text, ":;") != NULL)
		return true;
	/* Without a time, an expression has at most three words. */
	if (count == 0 || count >= PARTS_MAX)
		return false;
	first = words[0];
	if (starts_with_letter(first))
		return count > 1 || starts_with_weekday(first) ||
		       expand_shorthand(first).p != first.p;
	if (span_take_prefix(&first, "@"))
		return starts_with_digit(first);
	/* A leading '-' is the sign of a duration. */
	span_take(&first, 1);
	return span_contains(first, "-") || span_contains(first, "~");
}

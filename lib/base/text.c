#include "base/text.h"

#include <errno.h>
#include <stdckdint.h>

#include "base/count.h"

/* Limits how many bytes of an untrusted text are quoted in an error message. */
#define SHOWN(len) ((int)((len) < 80 ? (len) : 80))

#define NS_PER_US 1000ULL
#define NS_PER_MS 1000000ULL
#define NS_PER_S  ((uint64_t)TEXT_NS_PER_S)

int text_get_u64(const char *p, size_t len, uint64_t min, uint64_t max, uint64_t *ret,
                 struct err *e)
{
	uint64_t v = 0;
	bool overflow = false;

	for (size_t i = 0; i < len; i++) {
		if (!text_is_digit(p[i]))
			return err_set(e, EINVAL, "'%.*s' is not a whole number", SHOWN(len), p);
		if (i < TEXT_U64_LEN - 1) {
			v = v * 10 + (uint64_t)(p[i] - '0');
			continue;
		}
		overflow |= ckd_mul(&v, v, 10);
		overflow |= ckd_add(&v, v, (uint64_t)(p[i] - '0'));
	}
	if (len == 0)
		return err_set(e, EINVAL, "expected a number, found nothing");
	if (overflow || v < min || v > max)
		return err_set(e, ERANGE, "%.*s is not between %llu and %llu", SHOWN(len), p,
		               (unsigned long long)min, (unsigned long long)max);
	*ret = v;
	return 0;
}

int text_u64(const char *s, uint64_t min, uint64_t max, uint64_t *ret, struct err *e)
{
	return text_get_u64(s, strlen(s), min, max, ret, e);
}

/*
 * Converts v, which is below 10^8, to eight decimal digits packed into a word in memory order.  The
 * number is split into two groups of four digits, then four groups of two, then eight single
 * digits, and all groups are processed in parallel within one word.  The divisions by 100 and 10
 * are done by multiplications that are exact in this range.
 */
static uint64_t pack_eight_digits(uint32_t v)
{
	uint64_t fours = v / 10000 | (uint64_t)(v % 10000) << 32;
	uint64_t hundreds = fours * 10486 >> 20 & 0x0000007f0000007f;
	uint64_t twos = hundreds | (fours - hundreds * 100) << 16;
	uint64_t tens = twos * 103 >> 10 & 0x000f000f000f000f;
	uint64_t ones = 0x3030303030303030 | tens | (twos - tens * 10) << 8;

#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
	ones = __builtin_bswap64(ones);
#endif
	return ones;
}

void text_put_u64_padded(char to[TEXT_U64_LEN], uint64_t v)
{
	uint64_t high = pack_eight_digits((uint32_t)(v / 10000000000000000));
	uint64_t middle = pack_eight_digits((uint32_t)(v / 100000000 % 100000000));
	uint64_t low = pack_eight_digits((uint32_t)(v % 100000000));

	memcpy(to, (const char *)&high + 4, 4);
	memcpy(to + 4, &middle, 8);
	memcpy(to + 12, &low, 8);
}

size_t text_put_u64(char to[TEXT_U64_LEN], uint64_t v)
{
	char digits[TEXT_U64_LEN];
	size_t at = TEXT_U64_LEN;

	do {
		digits[--at] = (char)('0' + v % 10);
		v /= 10;
	} while (v > 0);
	memcpy(to, digits + at, TEXT_U64_LEN - at);
	return TEXT_U64_LEN - at;
}

/* A decimal number with an optional fraction, as pointers to its digits. */
struct decimal {
	struct span whole;
	/* Empty if the number has no decimal point.  A point must be followed by a digit. */
	struct span fraction;
};

/*
 * Splits the decimal number at p into its whole and fractional digits.  Returns the position after
 * the number, or NULL if there is no valid number at p.
 */
static const char *split_decimal(const char *p, struct decimal *ret)
{
	const size_t whole = strspn(p, "0123456789");

	*ret = (struct decimal){.whole = {p, whole}};
	if (p[whole] != '.')
		return whole > 0 ? &p[whole] : NULL;
	ret->fraction = (struct span){&p[whole + 1], strspn(&p[whole + 1], "0123456789")};
	return ret->fraction.len > 0 ? &p[whole + 1 + ret->fraction.len] : NULL;
}

/*
 * The fraction is evaluated from its last digit to its first.  Rounding down in each step does not
 * change the result, because floor((m + x) / 10) = floor((m + floor(x)) / 10) for an integer m.
 */
bool text_scale_decimal(struct span whole, struct span fraction, uint64_t unit, uint64_t *ret)
{
	uint64_t v = 0;
	uint64_t part = 0;
	bool overflow = false;

	for (size_t i = 0; i < whole.len; i++) {
		overflow |= ckd_mul(&v, v, 10);
		overflow |= ckd_add(&v, v, (uint64_t)(whole.p[i] - '0'));
	}
	for (size_t i = fraction.len; i-- > 0;)
		part = ((uint64_t)(fraction.p[i] - '0') * unit + part) / 10;
	overflow |= ckd_mul(&v, v, unit);
	overflow |= ckd_add(ret, v, part);
	return !overflow;
}

static const struct duration_unit {
	char name[3];
	uint64_t ns;
} duration_units[] = {
    {"d", 86400 * NS_PER_S},
    {"h", 3600 * NS_PER_S},
    {"m", 60 * NS_PER_S},
    {"s", NS_PER_S},
    {"ms", NS_PER_MS},
    {"us", NS_PER_US},
    {"ns", 1},
};

#define DURATION_UNITS COUNT(duration_units)

/*
 * Looks up the unit p[0..len) in duration_units[], starting at index `from`.  Returns its index, or
 * DURATION_UNITS if it is not found.
 */
static size_t find_duration_unit(const char *p, size_t len, size_t from)
{
	size_t i = from;

	while (i < DURATION_UNITS &&
	       !span_is(span_str(duration_units[i].name), (struct span){p, len}))
		i++;
	return i;
}

static int invalid_duration_error(const char *s, struct err *e)
{
	return err_set(e, EINVAL, "'%.*s' is not a duration such as 500ms, 10s, 1.5, 1m30s or 7d",
	               SHOWN(strlen(s)), s);
}

int text_duration_ns(const char *s, uint64_t *ret_ns, struct err *e)
{
	const char *p = s;
	uint64_t sum = 0;
	size_t unit = 0;
	bool overflow = false;

	do {
		struct decimal d;
		uint64_t ns;
		bool first = p == s;
		size_t len;

		p = split_decimal(p, &d);
		if (p == NULL)
			return invalid_duration_error(s, e);
		for (len = 0; p[len] >= 'a' && p[len] <= 'z';)
			len++;
		if (len == 0 && first && *p == '\0')
			unit = find_duration_unit("s", 1, 0);
		else
			unit = find_duration_unit(p, len, unit);
		if (unit == DURATION_UNITS)
			return invalid_duration_error(s, e);
		overflow |=
		    !text_scale_decimal(d.whole, d.fraction, duration_units[unit++].ns, &ns);
		overflow |= ckd_add(&sum, sum, ns);
		p += len;
	} while (*p != '\0');
	if (overflow)
		return err_set(e, ERANGE, "the duration '%.*s' is too long", SHOWN(strlen(s)), s);
	*ret_ns = sum;
	return 0;
}

int text_size(const char *s, uint64_t *ret, struct err *e)
{
	static const char letters[] = "KMGT";
	struct decimal d;
	uint64_t unit = 1;
	const char *p = split_decimal(s, &d);
	const char *letter;

	if (p != NULL && *p != '\0' && (letter = strchr(letters, *p)) != NULL) {
		unit <<= 10 * (letter - letters + 1);
		p++;
	}
	if (p == NULL || *p != '\0' || (unit == 1 && d.fraction.len > 0))
		return err_set(e, EINVAL, "'%.*s' is not a size such as 4096, 64K, 1.5M or 2G",
		               SHOWN(strlen(s)), s);
	if (!text_scale_decimal(d.whole, d.fraction, unit, ret))
		return err_set(e, ERANGE, "the size '%.*s' is too large", SHOWN(strlen(s)), s);
	return 0;
}

/*
 * The functions below convert between days since 1970-01-01 and dates in the proleptic Gregorian
 * calendar.  They count in eras of 400 years that begin on 1 March (Howard Hinnant,
 * "chrono-compatible low-level date algorithms", 2013).
 */
#define ERA_DAYS     146097
#define EPOCH_IN_ERA 719468 /* Number of days from 0000-03-01 to 1970-01-01. */

struct date {
	int year;
	unsigned month;
	unsigned day;
};

/*
 * Converts days since 1970-01-01 to a date.  The date must not be before 0000-03-01, which holds
 * for every time that fits into an int64_t of nanoseconds.
 */
static struct date date_from_days(int64_t days)
{
	unsigned n = (unsigned)(days + EPOCH_IN_ERA);
	unsigned in_era = n % ERA_DAYS;
	unsigned year = (in_era - in_era / 1460 + in_era / 36524 - in_era / 146096) / 365;
	unsigned in_year = in_era - (365 * year + year / 4 - year / 100);
	unsigned month = (5 * in_year + 2) / 153; /* Months count from 0, which is March. */

	return (struct date){
	    .year = (int)(year + n / ERA_DAYS * 400 + (month >= 10)),
	    .month = month < 10 ? month + 3 : month - 9,
	    .day = in_year - (153 * month + 2) / 5 + 1,
	};
}

static int64_t days_from_date(const struct date *d)
{
	int year = d->year - (d->month <= 2);
	int era = (year < 0 ? year - 399 : year) / 400;
	unsigned in_era_year = (unsigned)(year - era * 400);
	unsigned month = d->month > 2 ? d->month - 3 : d->month + 9;
	unsigned in_year = (153 * month + 2) / 5 + d->day - 1;
	unsigned in_era = in_era_year * 365 + in_era_year / 4 - in_era_year / 100 + in_year;

	return (int64_t)era * ERA_DAYS + (int64_t)in_era - EPOCH_IN_ERA;
}

void text_put_time(char to[TEXT_TIME_LEN], int64_t unix_ns)
{
	int64_t ns = unix_ns % TEXT_NS_PER_S;
	int64_t seconds = unix_ns / TEXT_NS_PER_S - (ns < 0);
	int64_t days = seconds / 86400 - (seconds % 86400 < 0);
	unsigned in_day = (unsigned)(seconds - days * 86400);
	struct date date = date_from_days(days);

	char digits[8];
	uint64_t eight;

	memcpy(to, "0000-00-00T00:00:00.000000Z", TEXT_TIME_LEN);
	eight = pack_eight_digits((unsigned)date.year * 10000 + date.month * 100 + date.day);
	memcpy(digits, &eight, 8);
	memcpy(to, digits, 4);
	memcpy(to + 5, digits + 4, 2);
	memcpy(to + 8, digits + 6, 2);
	eight = pack_eight_digits(in_day / 3600 * 10000 + in_day / 60 % 60 * 100 + in_day % 60);
	memcpy(digits, &eight, 8);
	memcpy(to + 11, digits + 2, 2);
	memcpy(to + 14, digits + 4, 2);
	memcpy(to + 17, digits + 6, 2);
	eight = pack_eight_digits((unsigned)((ns < 0 ? ns + TEXT_NS_PER_S : ns) / 1000));
	memcpy(to + 20, (const char *)&eight + 2, 6);
}

static bool parse_fixed_digits(const char *p, size_t n, unsigned *ret)
{
	*ret = 0;
	for (size_t i = 0; i < n; i++) {
		if (!text_is_digit(p[i]))
			return false;
		*ret = *ret * 10 + (unsigned)(p[i] - '0');
	}
	return true;
}

static unsigned month_days(unsigned year, unsigned month)
{
	static const unsigned char days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;

	return days[month - 1] + (month == 2 && leap);
}

/* The fields of a parsed timestamp, before the UTC offset and any leap second are applied. */
struct timestamp_fields {
	unsigned year, month, day, hour, minute, second;
	uint64_t ns;
	int64_t offset; /* UTC offset, in seconds east of UTC. */
};

/*
 * Parses the first 19 characters of a timestamp, such as "2026-11-23T10:00:00".  Returns false if
 * they are not a valid date and time.
 */
static bool parse_date_and_time(const char *p, struct timestamp_fields *t)
{
	return parse_fixed_digits(p, 4, &t->year) && p[4] == '-' &&
	       parse_fixed_digits(p + 5, 2, &t->month) && p[7] == '-' &&
	       parse_fixed_digits(p + 8, 2, &t->day) && (p[10] | 0x20) == 't' &&
	       parse_fixed_digits(p + 11, 2, &t->hour) && p[13] == ':' &&
	       parse_fixed_digits(p + 14, 2, &t->minute) && p[16] == ':' &&
	       parse_fixed_digits(p + 17, 2, &t->second) && t->month >= 1 && t->month <= 12 &&
	       t->day >= 1 && t->day <= month_days(t->year, t->month) && t->hour <= 23 &&
	       t->minute <= 59 && t->second <= 60;
}

/*
 * Parses the part of a timestamp after the seconds: an optional fraction, then Z or a UTC offset.
 * Returns false if that part is invalid or is followed by other text.
 */
static bool parse_fraction_and_zone(const char *p, const char *end, struct timestamp_fields *t)
{
	struct span fraction = {0};
	unsigned hours;
	unsigned minutes;

	if (p < end && *p == '.') {
		fraction.p = ++p;
		while (p < end && text_is_digit(*p))
			p++;
		fraction.len = (size_t)(p - fraction.p);
		if (fraction.len == 0)
			return false;
	}
	/* This cannot overflow, because the fraction is less than one second. */
	(void)text_scale_decimal((struct span){0}, fraction, TEXT_NS_PER_S, &t->ns);
	t->offset = 0;
	if (end - p == 1)
		return (*p | 0x20) == 'z';
	if (end - p != 6 || (*p != '+' && *p != '-') || p[3] != ':' ||
	    !parse_fixed_digits(p + 1, 2, &hours) || !parse_fixed_digits(p + 4, 2, &minutes) ||
	    hours > 23 || minutes > 59)
		return false;
	t->offset = (int64_t)(hours * 3600 + minutes * 60) * (*p == '-' ? -1 : 1);
	return true;
}

int text_get_time(const char *p, size_t len, int64_t *ret_ns, struct err *e)
{
	struct timestamp_fields t;
	struct date date;
	int64_t seconds;
	int64_t before;
	int64_t ns;

	if (len < 20 || !parse_date_and_time(p, &t) ||
	    !parse_fraction_and_zone(p + 19, p + len, &t))
		goto invalid;
	date = (struct date){.year = (int)t.year, .month = t.month, .day = t.day};
	seconds = days_from_date(&date) * 24 + t.hour;
	seconds = (seconds * 60 + t.minute) * 60 + t.second - t.offset;
	if (t.second == 60 && seconds % 86400 != 0)
		goto invalid;
	/*
	 * For negative times, round the seconds toward zero and subtract one second from the
	 * fraction.  Otherwise the multiplication would overflow in the earliest second of the
	 * range, which is only partly representable.
	 */
	before = seconds < 0 ? TEXT_NS_PER_S : 0;
	if (ckd_mul(&ns, seconds + (seconds < 0), TEXT_NS_PER_S) ||
	    ckd_add(&ns, ns, (int64_t)t.ns - before))
		return err_set(e, ERANGE, "the time %.*s is out of range", SHOWN(len), p);
	*ret_ns = ns;
	return 0;
invalid:
	return err_set(e, EINVAL, "'%.*s' is not a time such as 2026-11-23T10:00:00.123456Z",
	               SHOWN(len), p);
}

size_t text_utf8_len(const char *p, size_t len)
{
	const unsigned char *u = (const unsigned char *)p;
	/* `low` and `high` are the limits of a valid second byte (RFC 3629 section 4). */
	unsigned char low = 0x80;
	unsigned char high = 0xbf;
	size_t n;

	if (len == 0)
		return 0;
	if (u[0] < 0x80)
		return 1;
	if (u[0] < 0xc2 || u[0] > 0xf4)
		return 0;
	n = 2 + (u[0] >= 0xe0) + (u[0] >= 0xf0);
	if (u[0] == 0xe0)
		low = 0xa0;
	else if (u[0] == 0xed)
		high = 0x9f;
	else if (u[0] == 0xf0)
		low = 0x90;
	else if (u[0] == 0xf4)
		high = 0x8f;
	if (len < n || u[1] < low || u[1] > high)
		return 0;
	for (size_t i = 2; i < n; i++)
		if ((u[i] & 0xc0) != 0x80)
			return 0;
	return n;
}

bool text_is_utf8(const char *p, size_t len)
{
	if (len == 0) /* p may be NULL, which does not allow pointer arithmetic. */
		return true;
	for (const char *end = p + len; p < end;) {
		uint64_t eight;
		size_t n;

		if (end - p >= 8) {
			memcpy(&eight, p, sizeof(eight));
			if ((eight & 0x8080808080808080) == 0) {
				p += 8;
				continue;
			}
		}
		n = text_utf8_len(p, (size_t)(end - p));
		if (n == 0)
			return false;
		p += n;
	}
	return true;
}

size_t text_put_utf8(char to[4], uint32_t c)
{
	static const unsigned char lead_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
	const size_t last = (size_t)(c >= 0x80) + (c >= 0x800) + (c >= 0x10000);

	assert(c <= 0x10ffff);
	for (size_t i = last; i > 0; i--, c >>= 6)
		to[i] = (char)(0x80 | (c & 0x3f));
	to[0] = (char)(lead_bits[last] | c);
	return last + 1;
}

#include "base/json/json_number.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_string.h"
#include "base/text.h"

#define EXPONENT_DIGITS 18 /* Any exponent with up to this many digits fits into an int64_t. */
/* A number with up to this many digits survives a conversion to double (DBL_DIG). */
#define DIGITS_SAFE     15
#define DIGITS_MAX      17 /* This many significant digits are enough to print any double. */
/* Decimal exponents between minus and plus this value are safely within the range of a double. */
#define MAGNITUDE_SAFE  300
/* Decimal exponents beyond this value are outside the range of a double. */
#define MAGNITUDE_MAX   400

/*
 * A parsed number.  Its value is 0.DIGITS * 10^magnitude, where DIGITS are the significant digits
 * in [from, to).
 */
struct number {
	bool negative;
	bool huge;        /* The exponent has too many digits, so `magnitude` is undefined. */
	const char *from; /* The first nonzero digit.  The digits that follow may contain a '.'. */
	/* Position after the last nonzero digit, or equal to `from` if the number is zero. */
	const char *to;
	int64_t magnitude;
};

static int64_t parse_exponent(const char *p, const char *end, bool *ret_huge)
{
	bool negative = p < end && *p == '-';
	int64_t v = 0;

	if (p < end && !text_is_digit(*p))
		p++;
	while (p < end && *p == '0')
		p++;
	*ret_huge = end - p > EXPONENT_DIGITS;
	for (; p < end && !*ret_huge; p++)
		v = v * 10 + (*p - '0');
	return negative ? -v : v;
}

static struct number decompose_number(const char *p, size_t len)
{
	const char *end = p + len;
	struct number n = {.negative = *p == '-'};
	const char *point;

	p += n.negative;
	n.to = p;
	while (n.to < end && (text_is_digit(*n.to) || *n.to == '.'))
		n.to++;
	if (n.to < end)
		n.magnitude = parse_exponent(n.to + 1, end, &n.huge);
	point = memchr(p, '.', (size_t)(n.to - p));
	if (point == NULL)
		point = n.to;
	for (n.from = p; n.from < n.to && (*n.from == '0' || *n.from == '.'); n.from++)
		;
	while (n.to > n.from && (n.to[-1] == '0' || n.to[-1] == '.'))
		n.to--;
	/* All digits are zeros, so the value is 0 regardless of sign and exponent. */
	if (n.from == n.to)
		return (struct number){.from = p, .to = p};
	/*
	 * Each significant digit before the decimal point raises the magnitude by one.  If there
	 * are no such digits, each leading zero after the point lowers it by one.
	 */
	n.magnitude += n.from < point ? point - n.from : point + 1 - n.from;
	return n;
}

/* Returns the next digit and advances *p, skipping a decimal point.  Returns NUL at the end. */
static char next_digit(const char **p, const char *end)
{
	if (*p < end && **p == '.')
		(*p)++;
	return *p < end ? *(*p)++ : '\0';
}

bool json_number_equal(const char *a, size_t a_len, const char *b, size_t b_len)
{
	struct number x = decompose_number(a, a_len);
	struct number y = decompose_number(b, b_len);
	char digit;

	if (x.huge || y.huge)
		return a_len == b_len && memcmp(a, b, a_len) == 0;
	if (x.negative != y.negative || x.magnitude != y.magnitude)
		return false;
	do {
		digit = next_digit(&x.from, x.to);
		if (digit != next_digit(&y.from, y.to))
			return false;
	} while (digit != '\0');
	return true;
}

size_t json_number_canonical(char to[JSON_NUMBER_CANONICAL_MAX], const char *p, size_t len)
{
	struct number x = decompose_number(p, len);
	size_t n = 0;

	if (x.huge)
		return 0;
	if (x.negative)
		to[n++] = '-';
	/* `place` is the power of ten of the next digit. */
	for (int64_t place = x.magnitude > 0 ? x.magnitude - 1 : 0; place >= 0 || x.from < x.to;
	     place--) {
		char digit = '\0';

		if (n + 2 >= JSON_NUMBER_CANONICAL_MAX)
			return 0;
		if (place < x.magnitude)
			digit = next_digit(&x.from, x.to);
		if (place == -1)
			to[n++] = '.';
		to[n++] = (char)(digit != '\0' ? digit : '0');
	}
	to[n] = '\0';
	return n;
}

/*
 * Returns true if 0.DIGITS * 10^magnitude is unchanged after it is converted to a double and
 * printed with n significant digits.
 */
static bool survives_double_round_trip(const char *digits, int n, int64_t magnitude)
{
	char text[64];
	int len = snprintf(text, sizeof(text), "0.%se%lld", digits, (long long)magnitude);
	double d = strtod(text, NULL);
	char again[64];
	int again_len = snprintf(again, sizeof(again), "%.*e", n - 1, d);

	return again[0] != 'i' && json_number_equal(text, (size_t)len, again, (size_t)again_len);
}

/* Returns true if fewer than DIGITS_MAX digits identify the double of 0.DIGITS * 10^magnitude. */
static bool has_shorter_spelling(const char *digits, int64_t magnitude)
{
	char text[64];
	double d;

	snprintf(text, sizeof(text), "0.%se%lld", digits, (long long)magnitude);
	d = strtod(text, NULL);
	snprintf(text, sizeof(text), "%.*g", DIGITS_MAX - 1, d);
	return strtod(text, NULL) == d;
}

bool json_number_is_exact(const char *p, size_t len)
{
	struct number x = decompose_number(p, len);
	char digits[DIGITS_MAX + 1];
	int n = 0;

	if (x.from == x.to)
		return true;
	if (x.huge || x.magnitude > MAGNITUDE_MAX || x.magnitude < -MAGNITUDE_MAX)
		return false;
	while (n < DIGITS_MAX && (digits[n] = next_digit(&x.from, x.to)) != '\0')
		n++;
	digits[n] = '\0';
	if (next_digit(&x.from, x.to) != '\0')
		return false;
	if (n <= DIGITS_SAFE && x.magnitude < MAGNITUDE_SAFE && x.magnitude > -MAGNITUDE_SAFE)
		return true;
	/* A double is printed with as few digits as possible, so an integer could end in a 0. */
	if (n == DIGITS_MAX && x.magnitude == n && has_shorter_spelling(digits, x.magnitude))
		return false;
	return survives_double_round_trip(digits, n, x.magnitude);
}

/* Finds the next number in the valid JSON text from p to `end`.  Returns NULL if there is none. */
static const char *find_number(const char *p, const char *end, size_t *ret_len)
{
	const char *from;

	while (p < end && !text_is_digit(*p) && *p != '-')
		p = *p == '"' ? json_string_skip(p, end) : p + 1;
	from = p;
	while (p < end && (text_is_digit(*p) || memchr("-+.eE", *p, 5) != NULL))
		p++;
	*ret_len = (size_t)(p - from);
	return from < end ? from : NULL;
}

const char *json_number_find_inexact(const char *p, size_t len, size_t *ret_len)
{
	const char *end = span_offset(p, len);

	for (; (p = find_number(p, end, ret_len)) != NULL; p += *ret_len)
		if ((*ret_len > DIGITS_SAFE || memchr(p, 'e', *ret_len) != NULL ||
		     memchr(p, 'E', *ret_len) != NULL) &&
		    !json_number_is_exact(p, *ret_len))
			return p;
	return NULL;
}

size_t json_number_format(char to[JSON_NUMBER_CANONICAL_MAX], double d)
{
	for (int digits = DIGITS_SAFE; digits <= DIGITS_MAX; digits++) {
		snprintf(to, JSON_NUMBER_CANONICAL_MAX, "%.*g", digits, d);
		if (strtod(to, NULL) == d)
			break;
	}
	return strlen(to);
}

static void put_normalized_number(struct buf *out, const char *p, size_t len)
{
	char plain[JSON_NUMBER_CANONICAL_MAX], shortest[JSON_NUMBER_CANONICAL_MAX];
	size_t plain_len = json_number_canonical(plain, p, len);
	const bool is_long_fraction = plain_len > DIGITS_SAFE && strchr(plain, '.') != NULL;

	/* A double has several spellings, such as 0.1 and 0.10000000000000001. */
	if ((plain_len == 0 || is_long_fraction) && json_number_is_exact(p, len)) {
		len = json_number_format(shortest, strtod(p, NULL));
		p = shortest;
		plain_len = json_number_canonical(plain, p, len);
	}
	buf_add(out, plain_len > 0 ? plain : p, plain_len > 0 ? plain_len : len);
}

void json_number_normalize_all(struct buf *out, struct span json)
{
	const char *p = json.p, *end = span_offset(json.p, json.len);
	size_t len;

	if (p == NULL)
		return;
	for (const char *number; (number = find_number(p, end, &len)) != NULL; p = number + len) {
		buf_add(out, p, (size_t)(number - p));
		put_normalized_number(out, number, len);
	}
	buf_add(out, p, (size_t)(end - p));
}

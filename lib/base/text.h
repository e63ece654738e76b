/*
 * text: parses and formats numbers, durations, sizes, times, hex digits and UTF-8.
 *
 * Pure.  Nothing here depends on the locale.  A parser either accepts the whole text or fails:
 * leading or trailing characters, signs and overflow are errors.  Parsers write *ret only on
 * success.
 */
#ifndef SHOAL_BASE_TEXT_H
#define SHOAL_BASE_TEXT_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"
#include "base/span.h"

#define TEXT_TIME_LEN 27 /* Length of "2026-11-23T10:00:00.123456Z", without a NUL. */
#define TEXT_U64_LEN  20 /* Number of decimal digits in the largest uint64_t. */

#define TEXT_NS_PER_S 1000000000

static inline bool text_is_digit(char c)
{
	return c >= '0' && c <= '9';
}

/* Returns the value of a hex digit in either case, or -1 for any other character. */
static inline int text_hex_value(char c)
{
	if (text_is_digit(c))
		return c - '0';
	c |= 0x20;
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/*
 * Parses a decimal integer between min and max.  Only digits are allowed, including leading zeros.
 * Fails with EINVAL if the text is not a number, or with ERANGE and a message that quotes the text
 * and the range.
 */
int text_u64(const char *s, uint64_t min, uint64_t max, uint64_t *ret, struct err *e);
/* Works like text_u64(), but parses p[0..len), which need not be NUL-terminated. */
int text_get_u64(const char *p, size_t len, uint64_t min, uint64_t max, uint64_t *ret,
                 struct err *e);

/* Writes v in decimal, without a NUL.  Returns the number of digits, at most TEXT_U64_LEN. */
size_t text_put_u64(char to[TEXT_U64_LEN], uint64_t v);

/* Writes v in decimal, padded with leading zeros to TEXT_U64_LEN digits, without a NUL. */
void text_put_u64_padded(char to[TEXT_U64_LEN], uint64_t v);

/*
 * Multiplies the decimal number WHOLE.FRACTION by `unit` exactly, and rounds the product down.
 * Both spans must contain only digits, and may be empty.  Returns false on overflow, and *ret is
 * then meaningless.
 */
bool text_scale_decimal(struct span whole, struct span fraction, uint64_t unit, uint64_t *ret);

/*
 * Parses a duration into nanoseconds.  The text is either a number of seconds (90, 1.5, .5) or a
 * series of numbers with the units d, h, m, s, ms, us and ns (1m30s, 1.5h, 250ms).  Larger units
 * must come first, and each unit may appear only once.  Fractions of a nanosecond are dropped.
 * Fails with EINVAL, or with ERANGE from 2^64 ns (584 years) on.
 */
int text_duration_ns(const char *s, uint64_t *ret_ns, struct err *e);

/*
 * Parses a size in bytes.  The number may have the suffix K, M, G or T for a power of 1024. With a
 * suffix it may also have a fraction, as in 1.5M; fractions of a byte are dropped.  Fails with
 * EINVAL or ERANGE.
 */
int text_size(const char *s, uint64_t *ret, struct err *e);

/*
 * Writes a time as an RFC 3339 timestamp in UTC, truncated to microseconds and without a NUL.
 * Every value of unix_ns is valid.
 */
void text_put_time(char to[TEXT_TIME_LEN], int64_t unix_ns);

/*
 * Parses an RFC 3339 date-time (section 5.6) into nanoseconds since 1970. The fraction may have any
 * number of digits, and digits below a nanosecond are dropped.  The zone is Z or a numeric offset.
 * T and Z may be in either case.  A leap second is accepted only at 23:59:60 UTC and counts as the
 * following second.
 *
 * Fails with EINVAL, or with ERANGE if the time does not fit into an int64_t (before 1677-09-21 or
 * after 2262-04-11).
 */
int text_get_time(const char *p, size_t len, int64_t *ret_ns, struct err *e);

/*
 * Returns true if the text is valid UTF-8 according to RFC 3629, which excludes surrogates,
 * overlong forms and code points above U+10FFFF.
 */
bool text_is_utf8(const char *p, size_t len);

/*
 * Returns the length in bytes (1 to 4) of the UTF-8 character at p, or 0 if the character is
 * invalid or does not fit into `len` bytes.
 */
size_t text_utf8_len(const char *p, size_t len);

/* Encodes the code point c, which is at most U+10FFFF, as UTF-8.  Returns the length, 1 to 4. */
size_t text_put_utf8(char to[4], uint32_t c);

/*
 * Converts v to eight hex digits and returns them packed into a word, with the most significant
 * digit at the lowest address.
 */
static inline uint64_t text_hex_encode8(uint32_t v)
{
	uint64_t x = v;
	uint64_t letters;

	x = (x | x << 16) & 0x0000ffff0000ffff;
	x = (x | x << 8) & 0x00ff00ff00ff00ff;
	x = (x | x << 4) & 0x0f0f0f0f0f0f0f0f;
	letters = (x + 0x0606060606060606) >> 4 & 0x0101010101010101;
	x += 0x3030303030303030 + letters * ('a' - '9' - 1);
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
	x = __builtin_bswap64(x);
#endif
	return x;
}

/*
 * Writes v as exactly `width` lower-case hex digits, without a NUL.  `width` must be 1 to 16, and v
 * must fit.  This function is inline because every frame of an event log has about seventy hex
 * digits.
 */
static inline void text_put_hex(char *to, uint64_t v, int width)
{
	uint64_t digits;

	assert(width >= 1 && width <= 16 && (width == 16 || v >> 4 * width == 0));
	if (width < 8) {
		digits = text_hex_encode8((uint32_t)v << 4 * (8 - width));
		memcpy(to, &digits, (size_t)width);
		return;
	}
	/*
	 * Write the first eight and the last eight digits.  They overlap if width is less than 16.
	 */
	digits = text_hex_encode8((uint32_t)(v >> 4 * (width - 8)));
	memcpy(to, &digits, 8);
	digits = text_hex_encode8((uint32_t)v);
	memcpy(to + width - 8, &digits, 8);
}

/*
 * Parses eight hex digits that are packed into a word.  Returns 0, or -1 if any digit is invalid.
 *
 * A byte with bit 6 set is assumed to be a letter, and is reduced so that 'a' comes right after
 * '9'.  A byte is then valid if its high nibble is 3, and its low nibble is above 9 if and only if
 * it was a letter.
 */
static inline int text_hex_decode8(uint64_t x, uint64_t *ret)
{
	uint64_t letters = x >> 6 & 0x0101010101010101;
	uint64_t bad;

	x -= letters * ('a' - '9' - 1);
	bad = (x & 0xf0f0f0f0f0f0f0f0) ^ 0x3030303030303030;
	x &= 0x0f0f0f0f0f0f0f0f;
	bad |= ((x + 0x0606060606060606) >> 4 & 0x0101010101010101) ^ letters;
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
	x = __builtin_bswap64(x);
#endif
	x = (x | x >> 4) & 0x00ff00ff00ff00ff;
	x = (x | x >> 8) & 0x0000ffff0000ffff;
	*ret = (x | x >> 16) & 0xffffffff;
	return bad != 0 ? -1 : 0;
}

/*
 * Parses exactly `width` lower-case hex digits.  Returns 0, or -1 if any character is invalid.
 * There is no struct err, because the caller knows the field's name and checks the results of all
 * fields together.  It is always inlined, because a constant width removes half of the work.
 */
static inline __attribute__((always_inline)) int text_get_hex(const char *from, int width,
                                                              uint64_t *ret)
{
	uint64_t digits = 0x3030303030303030;
	uint64_t high = 0;
	uint64_t low;
	int bad = 0;

	assert(width >= 1 && width <= 16);
	if (width < 8) {
		/* Without the modulo, gcc -O0 warns about widths that never get here. */
		const size_t len = (size_t)width % 8;

		memcpy((char *)&digits + 8 - len, from, len);
	} else {
		/*
		 * Read the first eight and the last eight digits.  They overlap if width is less
		 * than 16.
		 */
		memcpy(&digits, from, 8);
		bad = text_hex_decode8(digits, &high);
		high >>= 4 * (16 - width);
		memcpy(&digits, from + width - 8, 8);
	}
	if ((bad | text_hex_decode8(digits, &low)) < 0)
		return -1;
	*ret = high << 32 | low;
	return 0;
}

#endif

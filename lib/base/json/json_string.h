/*
 * json_string: scans and decodes the contents of JSON strings; internal to lib/base/json/json*.c.
 *
 * Pure.  The search for special bytes is the inner loop of both reading and writing JSON.  It
 * handles sixteen bytes per step with SSE2, which every x86-64 processor has, and eight bytes
 * elsewhere.
 */
#ifndef SHOAL_BASE_JSON_JSON_STRING_H
#define SHOAL_BASE_JSON_JSON_STRING_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/*
 * Returns true if the byte is special in a JSON string: a quote, a backslash, a control character,
 * or not ASCII.  Non-ASCII bytes are negative as signed char, so they count as less than ' '.
 */
static inline bool json_string_is_special(char c)
{
	return (signed char)c < ' ' || c == '"' || c == '\\';
}

/*
 * Returns a mask in which bit 7 is set for each zero byte of x.  Bytes above the lowest zero byte
 * may be false positives.
 */
static inline uint64_t json_string_zero_mask(uint64_t x)
{
	return (x - 0x0101010101010101) & ~x & 0x8080808080808080;
}

/*
 * Returns a mask for the 8 bytes at p, in which bit 7 of the first special byte is set.  Higher
 * bits are undefined.
 */
static inline uint64_t json_string_word_mask(const char *p)
{
	uint64_t x;

	memcpy(&x, p, sizeof(x));
#if __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__
	x = __builtin_bswap64(x);
#endif
	return (x & 0x8080808080808080) | ((x - 0x2020202020202020) & ~x & 0x8080808080808080) |
	       json_string_zero_mask(x ^ 0x2222222222222222) |
	       json_string_zero_mask(x ^ 0x5c5c5c5c5c5c5c5c);
}

#ifdef __SSE2__
#define JSON_STRING_STEP 16

/* Returns a mask for the 16 bytes at p, in which bit i is set if byte i is special. */
static inline uint64_t json_string_special_mask(const char *p)
{
	__m128i x = _mm_loadu_si128((const __m128i *)(const void *)p);
	/* The comparison is signed, so bytes of 0x80 and above also count as less than ' '. */
	__m128i hit = _mm_cmplt_epi8(x, _mm_set1_epi8(' '));

	hit = _mm_or_si128(hit, _mm_cmpeq_epi8(x, _mm_set1_epi8('"')));
	hit = _mm_or_si128(hit, _mm_cmpeq_epi8(x, _mm_set1_epi8('\\')));
	return (unsigned)_mm_movemask_epi8(hit);
}

#define JSON_STRING_BITS 1 /* Number of mask bits per input byte. */
#else
#define JSON_STRING_STEP 8

static inline uint64_t json_string_special_mask(const char *p)
{
	return json_string_word_mask(p);
}

#define JSON_STRING_BITS 8
#endif

/* Returns a pointer to the first special byte in [p, end), or `end` if there is no such byte. */
static inline const char *json_string_skip_plain(const char *p, const char *end)
{
	for (; end - p >= JSON_STRING_STEP; p += JSON_STRING_STEP) {
		uint64_t mask = json_string_special_mask(p);

		if (mask != 0)
			return p + (size_t)__builtin_ctzll(mask) / JSON_STRING_BITS;
	}
	while (p < end && !json_string_is_special(*p))
		p++;
	return p;
}

/*
 * A json_window speeds up the search for special bytes when a text is scanned once from start to
 * end.  A typical event has twenty short strings, and searching each string separately costs a
 * load, a comparison and a bit count.  The window instead computes one mask per block of input,
 * regardless of where strings begin, so that each string costs only a shift and a bit count.
 */
#define JSON_WINDOW_BLOCK 64

struct json_window {
	const char *begin;
	const char *end;
	const char *block;
	uint64_t mask; /* Bit i is set if block[i] is a special byte. */
};

void json_window_init(struct json_window *w, const char *begin, const char *end);

/* Continues the search of json_window_skip_plain() after the end of the current block. */
const char *json_window_advance(struct json_window *w, const char *p);

/*
 * Returns a pointer to the first special byte at or after p, or the end of the text.  p must not be
 * less than in an earlier call.
 */
static inline const char *json_window_skip_plain(struct json_window *w, const char *p)
{
	size_t at = (size_t)(p - w->block);

	if (__builtin_expect(at < JSON_WINDOW_BLOCK && w->mask >> at != 0, 1))
		return p + __builtin_ctzll(w->mask >> at);
	return json_window_advance(w, p);
}

/*
 * Decodes the escape sequence whose backslash is at p into a code point.  A surrogate pair counts
 * as one sequence.  Returns the position after the sequence, or NULL if it is invalid or extends
 * past `end`.
 */
const char *json_string_decode_escape(const char *p, const char *end, uint32_t *ret);

/*
 * Compares two JSON strings, given without their quotes, after unescaping.  Returns <0, 0 or >0.
 * For strings without escapes the order is that of memcmp().
 */
int json_string_compare(const char *a, size_t a_len, const char *b, size_t b_len);

/*
 * Returns true if the JSON string p[0..len), given without its quotes, equals `bytes` after
 * unescaping.
 */
bool json_string_decodes_to(const char *p, size_t len, const char *bytes, size_t bytes_len);

/* Returns true for the whitespace that JSON allows between tokens. */
static inline bool json_is_space(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/*
 * Returns the position after the string whose opening quote is at p.  The text must be valid JSON.
 */
static inline const char *json_string_skip(const char *p, const char *end)
{
	for (p = json_string_skip_plain(p + 1, end); p < end && *p != '"';)
		p = json_string_skip_plain(p + (*p == '\\' ? 2 : 1), end);
	return p + 1;
}

#endif

#include "base/json/json_string.h"

#include <string.h>

#include "base/text.h"

/*
 * Returns a mask in which bit i is set if p[i] is special, for up to 64 bytes.  Never reads at or
 * beyond `end`.
 */
static uint64_t block_special_mask(const char *p, const char *end)
{
	uint64_t mask = 0;
	int at = 0;

#ifdef __SSE2__
	for (; at < JSON_WINDOW_BLOCK && end - p >= 16; at += 16, p += 16)
		mask |= json_string_special_mask(p) << at;
#endif
	for (; at < JSON_WINDOW_BLOCK && p < end; at++, p++)
		mask |= (uint64_t)json_string_is_special(*p) << at;
	return mask;
}

void json_window_init(struct json_window *w, const char *begin, const char *end)
{
	*w = (struct json_window){.begin = begin, .end = end, .block = begin};
	w->mask = block_special_mask(begin, end);
}

const char *json_window_advance(struct json_window *w, const char *p)
{
	while (p < w->end) {
		size_t at = (size_t)(p - w->block);

		if (at >= JSON_WINDOW_BLOCK) {
			w->block += at / JSON_WINDOW_BLOCK * JSON_WINDOW_BLOCK;
			w->mask = block_special_mask(w->block, w->end);
			at %= JSON_WINDOW_BLOCK;
		}
		if (w->mask >> at != 0)
			return p + __builtin_ctzll(w->mask >> at);
		p = w->block + JSON_WINDOW_BLOCK;
	}
	return w->end;
}

/* Parses four hex digits.  Returns their value, or -1 if they are missing or invalid. */
static int32_t parse_hex4(const char *p, const char *end)
{
	int32_t v = 0;

	if (end - p < 4)
		return -1;
	for (int i = 0; i < 4; i++) {
		int digit = text_hex_value(p[i]);

		if (digit < 0)
			return -1;
		v = v * 16 + digit;
	}
	return v;
}

/*
 * Decodes the \uXXXX escape at p, or a surrogate pair of two such escapes.  Returns the position
 * after the escape, or NULL if it is invalid.
 */
static const char *decode_unicode_escape(const char *p, const char *end, uint32_t *ret)
{
	int32_t high = parse_hex4(p + 2, end);
	int32_t low;

	if (high < 0 || (high >= 0xdc00 && high <= 0xdfff))
		return NULL;
	*ret = (uint32_t)high;
	if (high < 0xd800 || high > 0xdfff)
		return p + 6;
	if (end - p < 12 || p[6] != '\\' || p[7] != 'u')
		return NULL;
	low = parse_hex4(p + 8, end);
	if (low < 0xdc00 || low > 0xdfff)
		return NULL;
	*ret = 0x10000 + (((uint32_t)high - 0xd800) << 10) + ((uint32_t)low - 0xdc00);
	return p + 12;
}

const char *json_string_decode_escape(const char *p, const char *end, uint32_t *ret)
{
	static const char letters[] = "\"\\/bfnrt";
	static const char meanings[] = "\"\\/\b\f\n\r\t";
	const char *at;

	if (end - p < 2 || p[1] == '\0')
		return NULL;
	if (p[1] == 'u')
		return decode_unicode_escape(p, end, ret);
	at = strchr(letters, p[1]);
	if (at == NULL)
		return NULL;
	*ret = (unsigned char)meanings[at - letters];
	return p + 2;
}

/* Iterator over the unescaped bytes of a JSON key or string. */
struct string_iterator {
	const char *p;
	const char *end;
	char bytes[4]; /* UTF-8 encoding of the most recent escape sequence. */
	size_t at;
	size_t len;
};

/*
 * Returns the next unescaped byte, or -1 at the end.  The string must have been validated by the
 * scanner.
 */
static int next_unescaped_byte(struct string_iterator *w)
{
	uint32_t c;

	if (w->at < w->len)
		return (unsigned char)w->bytes[w->at++];
	if (w->p == w->end)
		return -1;
	if (*w->p != '\\')
		return (unsigned char)*w->p++;
	w->p = json_string_decode_escape(w->p, w->end, &c);
	if (w->p == NULL) {
		w->p = w->end;
		return -1;
	}
	w->len = text_put_utf8(w->bytes, c);
	w->at = 1;
	return (unsigned char)w->bytes[0];
}

int json_string_compare(const char *a, size_t a_len, const char *b, size_t b_len)
{
	struct string_iterator wa = {.p = a, .end = a + a_len};
	struct string_iterator wb = {.p = b, .end = b + b_len};
	int ca;
	int cb;

	do {
		ca = next_unescaped_byte(&wa);
		cb = next_unescaped_byte(&wb);
	} while (ca == cb && ca >= 0);
	return (ca > cb) - (ca < cb);
}

bool json_string_decodes_to(const char *p, size_t len, const char *bytes, size_t bytes_len)
{
	struct string_iterator w = {.p = p, .end = p + len};

	for (size_t i = 0; i < bytes_len; i++)
		if (next_unescaped_byte(&w) != (unsigned char)bytes[i])
			return false;
	return next_unescaped_byte(&w) < 0;
}

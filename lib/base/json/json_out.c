#include "base/json/json_out.h"

#include "base/json/json_string.h"
#include "base/text.h"

#define REPLACEMENT      "\xef\xbf\xbd" /* U+FFFD, the replacement character, in UTF-8. */
/* Most strings are names and ids of at most this length, and have nothing to escape. */
#define SHORT_STRING_MAX 64

static void put_json_escape(struct buf *b, unsigned char c)
{
	static const char letters[] = "\b\f\n\r\t\"\\";
	static const char names[] = "bfnrt\"\\";
	char escape[6] = "\\u00";
	const char *at = c == '\0' ? NULL : strchr(letters, c);

	if (at != NULL) {
		escape[1] = names[at - letters];
		buf_add(b, escape, 2);
		return;
	}
	text_put_hex(escape + 4, c, 2);
	buf_add(b, escape, 6);
}

/*
 * Appends the special character at p: an escape sequence for an ASCII character, a run of valid
 * non-ASCII UTF-8 unchanged, or U+FFFD for an invalid byte.  Returns the position after the
 * consumed input.
 */
static const char *put_special_char(struct buf *b, const char *p, const char *end)
{
	const char *from = p;
	size_t n;

	if (*p >= 0) {
		put_json_escape(b, (unsigned char)*p);
		return p + 1;
	}
	while (p < end && *p < 0 && (n = text_utf8_len(p, (size_t)(end - p))) > 0)
		p += n;
	buf_add(b, from, (size_t)(p - from));
	if (p > from)
		return p;
	buf_add_str(b, REPLACEMENT);
	return p + 1;
}

static __attribute__((noinline)) void put_any_string(struct buf *b, const char *p, size_t len)
{
	const char *end = len == 0 ? p : p + len; /* p may be NULL if len is 0. */
	const char *from;

	buf_add_char(b, '"');
	while (p < end) {
		from = p;
		p = json_string_skip_plain(p, end);
		buf_add(b, from, (size_t)(p - from));
		if (p < end)
			p = put_special_char(b, p, end);
	}
	buf_add_char(b, '"');
}

/*
 * Copies at least 8 bytes, and returns true if no byte needs an escape.  The last word overlaps the
 * previous word, so there is no loop over single bytes.
 */
static bool copy_plain_words(char *to, const char *p, size_t len)
{
	uint64_t special = json_string_word_mask(p + len - 8);

	for (size_t i = 0; i < len - 8; i += 8) {
		special |= json_string_word_mask(p + i);
		memcpy(to + i, p + i, 8);
	}
	memcpy(to + len - 8, p + len - 8, 8);
	return special == 0;
}

void json_out_string(struct buf *b, const char *p, size_t len)
{
	char *to = len >= 8 && len <= SHORT_STRING_MAX ? buf_reserve(b, len + 2) : NULL;

	if (to == NULL || !copy_plain_words(to + 1, p, len)) {
		put_any_string(b, p, len);
		return;
	}
	to[0] = to[len + 1] = '"';
	b->len += len + 2;
}

void json_out_key(struct buf *b, const char *name)
{
	if (b->len > 0 && b->data[b->len - 1] != '{' && b->data[b->len - 1] != '[')
		buf_add_char(b, ',');
	buf_add_char(b, '"');
	buf_add_str(b, name);
	buf_add(b, "\":", 2);
}

void json_out_u64(struct buf *b, uint64_t v)
{
	char digits[TEXT_U64_LEN];
	size_t n = text_put_u64(digits, v);

	buf_add(b, digits, n);
}

void json_out_u64_string(struct buf *b, uint64_t v)
{
	buf_add_char(b, '"');
	json_out_u64(b, v);
	buf_add_char(b, '"');
}

void json_out_seq(struct buf *b, uint64_t v)
{
	char text[1 + TEXT_U64_LEN + 1];

	text[0] = '"';
	text_put_u64_padded(text + 1, v);
	text[1 + TEXT_U64_LEN] = '"';
	buf_add(b, text, sizeof(text));
}

void json_add_time(struct buf *b, const char *key, int64_t unix_ns)
{
	char text[TEXT_TIME_LEN];

	text_put_time(text, unix_ns);
	json_add_span(b, key, (struct span){text, sizeof(text)});
}

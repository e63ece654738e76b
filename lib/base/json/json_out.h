/*
 * json_out: writes compact JSON into a buffer, one record per line.
 *
 *	buf_add_char(&b, '{');
 *	json_add_str(&b, "stream", name);
 *	json_add_u64(&b, "count", count);
 *	buf_add_str(&b, "}\n");
 *
 * Pure.  These functions do not return errors; use buf_ok() to check for an allocation failure.
 */
#ifndef SHOAL_BASE_JSON_JSON_OUT_H
#define SHOAL_BASE_JSON_JSON_OUT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

/*
 * Appends a quoted JSON string.  Only the characters for which RFC 8259 section 7 requires it are
 * escaped, in the shortest form: \" \\ \b \f \n \r \t, and \u00xx for other control characters.
 * Each byte that is not part of valid UTF-8 is replaced by U+FFFD.
 */
void json_out_string(struct buf *b, const char *p, size_t len);

/*
 * Appends an object key as "name":, preceded by a comma unless the buffer is empty or ends in '{'
 * or '['.  The name is not escaped, so it must be a constant of the program.
 */
void json_out_key(struct buf *b, const char *name);

/* Appends an unsigned integer as a JSON number. */
void json_out_u64(struct buf *b, uint64_t v);

/*
 * Appends an unsigned integer as a JSON string, such as "42".  Use this for values that may exceed
 * 2^53, which readers that use doubles would round.
 */
void json_out_u64_string(struct buf *b, uint64_t v);

/*
 * Appends a sequence number as a zero-padded string of 20 digits, such as "00000000000000000042",
 * so that sorting by text gives numeric order.
 */
void json_out_seq(struct buf *b, uint64_t v);

/* ---- Object members.  Each function appends a key, as json_out_key() does, and its value. */

static inline void json_add_span(struct buf *b, const char *key, struct span text)
{
	json_out_key(b, key);
	json_out_string(b, text.p, text.len);
}

static inline void json_add_str(struct buf *b, const char *key, const char *text)
{
	json_out_key(b, key);
	json_out_string(b, text, strlen(text));
}

static inline void json_add_u64(struct buf *b, const char *key, uint64_t v)
{
	json_out_key(b, key);
	json_out_u64(b, v);
}

static inline void json_add_u64_string(struct buf *b, const char *key, uint64_t v)
{
	json_out_key(b, key);
	json_out_u64_string(b, v);
}

/* Appends a time in the format of text_put_time(). */
void json_add_time(struct buf *b, const char *key, int64_t unix_ns);

/* Appends a member whose value is JSON text already, or nothing if that text is empty. */
static inline void json_add_optional(struct buf *b, const char *key, struct span json)
{
	if (json.len == 0)
		return;
	json_out_key(b, key);
	buf_add(b, json.p, json.len);
}

static inline void json_add_bool(struct buf *b, const char *key, bool v)
{
	json_out_key(b, key);
	buf_add_str(b, v ? "true" : "false");
}

#endif

/*
 * member: writes and reads the members of small JSON objects, such as records and table entries.
 *
 * Pure.  The writers omit an empty text, a time of 0 and a false flag.  If a member is missing, the
 * readers leave *ret unchanged or make it empty.  They fail with EBADMSG if a member has the wrong
 * type or exceeds its limit.
 */
#ifndef SHOAL_VIGIL_MEMBER_H
#define SHOAL_VIGIL_MEMBER_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json.h"
#include "base/span.h"

void member_put_text(struct buf *b, const char *key, struct span text);
/*
 * Writes a text that member_get_text() can read.  The text is truncated to `max` bytes, and
 * characters that JSON would escape or that are not printable are replaced.
 */
void member_put_plain(struct buf *b, const char *key, struct span text, size_t max);
void member_put_time(struct buf *b, const char *key, int64_t wall_ns);
/* Writes a duration in milliseconds.  A negative duration is written as 0. */
void member_put_ms(struct buf *b, const char *key, int64_t ns);
void member_put_true(struct buf *b, const char *key, bool value);

/* Writes a key and the opening bracket of its array. */
void member_begin_array(struct buf *b, const char *key);
/* Writes the opening brace of an object in an array, after a comma unless it is the first. */
void member_begin_element(struct buf *b);
/* Writes a key and the opening brace of its object. */
void member_begin_object(struct buf *b, const char *key);
/* Appends a text as a member, even if it is empty, and frees the text. */
void member_put_buf(struct buf *b, const char *key, struct buf *text);

/* Reads a string that contains no escapes.  The result is borrowed from the input. */
int member_get_text(const struct json_doc *d, const char *key, size_t max, struct span *ret,
                    struct err *e);
/* Reads a timestamp, which must be after 1970. */
int member_get_time(const struct json_doc *d, const char *key, int64_t *ret, struct err *e);
int member_get_u64(const struct json_doc *d, const char *key, uint64_t max, uint64_t *ret,
                   struct err *e);
int member_get_int(const struct json_doc *d, const char *key, int max, int *ret, struct err *e);
int member_get_ms(const struct json_doc *d, const char *key, int64_t *ret_ns, struct err *e);
bool member_is_true(const struct json_doc *d, const char *key);

/* These functions return an empty text or 0 if the member is missing or invalid. */
struct span member_text(const struct json_doc *d, const char *key);
int64_t member_time(const struct json_doc *d, const char *key);
/* Unescapes a member into a C string, and truncates it at a UTF-8 character boundary. */
void member_copy_text(char *to, size_t size, const struct json_value *object, const char *key);

#endif

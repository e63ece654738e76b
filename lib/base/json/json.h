/*
 * json: a strict, validating JSON scanner that does not copy its input.
 *
 * json_scan() checks a whole text against RFC 8259. It records the position of the top-level value
 * and, if that is an object, of its members.  It does not build a tree.  Everything in struct
 * json_doc points into the input and is valid as long as the input is.
 *
 * The scanner is stricter than RFC 8259, as I-JSON (RFC 7493) requires:
 *
 * - The text must be UTF-8 without surrogates and overlong forms.
 * - \u escapes of surrogates must come in pairs.
 * - Duplicate keys in an object are an error at any depth ("a" and "\u0061" are the same key).
 *
 * \u0000 is allowed.  Numbers are only checked for syntax and stay text, so no digit is ever lost.
 *
 * Pure.  Memory is allocated only if the open objects have more than about a hundred keys in total.
 * An object with n keys takes O(n log n) time.
 */
#ifndef SHOAL_BASE_JSON_JSON_H
#define SHOAL_BASE_JSON_JSON_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define JSON_MEMBERS_MAX 64 /* Maximum number of top-level members whose positions are recorded. */
#define JSON_DEPTH_MAX   64 /* Maximum nesting depth of arrays and objects. */

enum json_type {
	JSON_NONE, /* No value; this is the type of a zeroed struct json_value. */
	JSON_NULL,
	JSON_BOOL,
	JSON_NUMBER,
	JSON_STRING,
	JSON_ARRAY,
	JSON_OBJECT,
};

/* A JSON value as it appears in the input, at p[0..len).  A string includes its quotes. */
struct json_value {
	const char *p;
	size_t len;
	enum json_type type;
	bool spaced;  /* The value contains insignificant whitespace. */
	bool escaped; /* The value is a string that contains a backslash. */
};

struct json_member {
	const char *key; /* The key as in the input: still escaped, but without its quotes. */
	size_t key_len;
	bool key_escaped;
	struct json_value value;
};

/*
 * The result of json_scan().  `members` counts all members of the top-level object, but only the
 * first JSON_MEMBERS_MAX of them are stored in member[].  Unused elements of member[] are not
 * initialized.
 */
struct json_doc {
	struct json_value value;
	size_t members;
	struct json_member member[JSON_MEMBERS_MAX];
};

/*
 * Scans one JSON text, which may be surrounded only by whitespace.  Fails with ENOMEM, or with
 * EBADMSG and a message such as "column 17: expected ':', found '='", where columns count bytes
 * from 1. After a failure *d must not be used.
 */
int json_scan(const char *p, size_t len, struct json_doc *d, struct err *e);

/*
 * Works like json_scan(), but does not count the outermost level, so that each member can be any
 * value that json_scan() accepts.  Do not pass the outermost value to json_equal().
 */
int json_scan_envelope(const char *p, size_t len, struct json_doc *d, struct err *e);

/*
 * Appends a scanned value without its insignificant whitespace.  Strings and numbers are copied
 * unchanged.  Returns 0, or -1 if out of memory, which buf_ok() then reports.
 */
int json_compact(struct buf *out, const struct json_value *v);

/*
 * Appends the unescaped bytes of a JSON string.  p[0..len) is the text between the quotes: a key,
 * or p + 1 and len - 2 of a value.  Fails with ENOMEM, or with EBADMSG for an invalid or unpaired
 * escape, which json_scan() would have rejected.  Bytes that were appended before a failure stay in
 * `out`.
 */
int json_unescape(struct buf *out, const char *p, size_t len, struct err *e);

/* Returns true if v is a JSON string that equals the UTF-8 string s after unescaping. */
bool json_string_is(const struct json_value *v, const char *s);

/* Returns true if the member's key equals s after unescaping. */
bool json_key_is(const struct json_member *m, const char *s);

/*
 * Works like json_key_is(), but ignores the case of ASCII letters, as Go's JSON decoder does.  s
 * must be ASCII.
 */
bool json_key_is_nocase(const struct json_member *m, const char *s);

/*
 * Returns the value of the top-level member with this key, borrowed from d, or NULL if there is no
 * such member.  Only the members in d->member[] are searched.
 */
const struct json_value *json_find(const struct json_doc *d, const char *key);

/*
 * Reads an unsigned integer from a JSON number or from a string of digits, such as 7, "7" or
 * "00000000000000000007".  Fails with EINVAL for any other type and for a sign, fraction or
 * exponent, or with ERANGE if the number is too large.
 */
int json_get_u64(const struct json_value *v, uint64_t *ret, struct err *e);

/*
 * Reads a signed integer.  Returns false unless v is a JSON number without a fraction or exponent
 * that fits into an int64_t.
 */
bool json_get_i64(const struct json_value *v, int64_t *ret);

#endif

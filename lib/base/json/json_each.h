/*
 * json_each: iterates over the members of an object or the elements of an array.
 *
 *	json_each_begin(&it, &doc.value);
 *	while (json_each_next(&it, &m))
 *		... m.key (objects), m.value ...
 *
 * Pure.  The text must have been validated by json_scan(), because the iterator only looks for the
 * end of each value.  It finds all members, including those beyond JSON_MEMBERS_MAX.  Iterating
 * over a value takes time linear in its length.  Keys and values point into the text.
 */
#ifndef SHOAL_BASE_JSON_JSON_EACH_H
#define SHOAL_BASE_JSON_JSON_EACH_H

#include "base/json/json.h"

struct json_each {
	const char *p;
	const char *end; /* Position of the closing bracket. */
	bool object;
};

/*
 * Starts iterating over v, a value from json_scan(), json_each_next() or json_each_find().  A value
 * that is neither an object nor an array, including a missing value, counts as empty.
 */
void json_each_begin(struct json_each *it, const struct json_value *v);

/*
 * Stores the next member or element in *m, or returns false at the end.  Array elements have a key
 * of length 0.
 */
bool json_each_next(struct json_each *it, struct json_member *m);

/* Returns the number of members or elements, or 0 if v is neither an object nor an array. */
size_t json_each_count(const struct json_value *v);

/*
 * Returns the value of the member with this key.  The result has the type JSON_NONE if there is no
 * such member or v is not an object.
 */
struct json_value json_each_find(const struct json_value *v, const char *key);

/* Returns the first element or member's value, which has the type JSON_NONE if there is none. */
struct json_value json_each_first(const struct json_value *v);

/* Returns the member's value as json_get_u64() reads it, or `otherwise` if that fails. */
uint64_t json_each_u64(const struct json_value *v, const char *key, uint64_t otherwise);

/* Appends the unescaped text of a member.  Returns false if there is no such string. */
bool json_each_text(const struct json_value *v, const char *key, struct buf *ret);

/* Compares the keys of two members after unescaping.  Returns <0, 0 or >0, like strcmp(). */
int json_key_compare(const struct json_member *a, const struct json_member *b);

#endif

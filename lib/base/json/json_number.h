/*
 * json_number: compares and normalizes JSON numbers without losing digits.
 *
 * Pure.  All numbers must have been accepted by json_scan().  Time is linear in their length.
 */
#ifndef SHOAL_BASE_JSON_JSON_NUMBER_H
#define SHOAL_BASE_JSON_JSON_NUMBER_H

#include <stddef.h>

#include "base/json/json.h"

/*
 * Returns true if two numbers have the same value.  For example, 1, 1.0, 10e-1 and 1E0 are equal,
 * and so are 0 and -0.  Numbers whose exponent has more than 18 digits are compared as text.
 */
bool json_number_equal(const char *a, size_t a_len, const char *b, size_t b_len);

/* Buffer size for json_number_canonical(), including the NUL. */
#define JSON_NUMBER_CANONICAL_MAX 100

/*
 * Writes the canonical form of a number, which has no exponent and no redundant zeros, so that
 * equal numbers get the same text.  Returns its length, or 0 if it does not fit.
 */
size_t json_number_canonical(char to[JSON_NUMBER_CANONICAL_MAX], const char *p, size_t len);

/*
 * Returns true if the number survives a round trip through a double, that is, if printing the
 * double with the same number of digits gives the same value.  This is true for 0.1 and
 * 0.30000000000000004, but not for 9007199254740993 (2^53 + 1) or 1e999.
 */
bool json_number_is_exact(const char *p, size_t len);

/*
 * Finds the first number in the valid JSON text p[0..len) for which json_number_is_exact() is
 * false.  Returns a pointer to the number and stores its length in *ret_len, or returns NULL if
 * there is no such number.
 */
const char *json_number_find_inexact(const char *p, size_t len, size_t *ret_len);

/* Writes a finite double with the fewest digits that parse back to it, and returns the length. */
size_t json_number_format(char to[JSON_NUMBER_CANONICAL_MAX], double d);

/*
 * Appends a valid JSON array or object with each number in its canonical form.  A fraction for
 * which json_number_is_exact() is true gets the fewest digits that identify its double.
 */
void json_number_normalize_all(struct buf *out, struct span json);

#endif

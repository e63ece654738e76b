/*
 * json_equal: checks whether two JSON texts have the same value.
 *
 * Pure.  The comparison ignores the order of object members, insignificant whitespace, escapes, and
 * the notation of numbers (1, 1.0, 10e-1).  The order of array elements matters.  Numbers are
 * compared digit by digit, not as doubles.
 *
 * Objects whose members are in the same order are compared without allocating memory.  Otherwise
 * the members are sorted, which takes O(n log n) time even for hostile input.
 */
#ifndef SHOAL_BASE_JSON_JSON_EQUAL_H
#define SHOAL_BASE_JSON_JSON_EQUAL_H

#include "base/json/json.h"

/*
 * Compares two values from json_scan().  Returns 1 if they are equal, 0 if they differ, or -1 with
 * ENOMEM.
 */
int json_value_equal(const struct json_value *a, const struct json_value *b, struct err *e);

#endif

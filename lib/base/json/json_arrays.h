/*
 * json_arrays: finds the elements of one or more JSON arrays in a file, with their positions.
 *
 * The arrays follow each other, as the pages of an API do, and each may begin with a byte order
 * mark.
 *
 * Pure.  Only the incomplete element has to stay in memory.  As with json_split, the caller must
 * scan each element.
 */
#ifndef SHOAL_BASE_JSON_JSON_ARRAYS_H
#define SHOAL_BASE_JSON_JSON_ARRAYS_H

#include <stdint.h>

#include "base/json/json_split.h"

/* A position in a text.  Both numbers count from 0. */
struct json_position {
	uint64_t line;
	uint64_t column; /* In bytes. */
};

/* A zeroed struct is ready for the start of a file. */
struct json_arrays {
	/* Start of the last element, of the incomplete element, or of the error.  Read-only. */
	struct json_position at;
	uint64_t count;          /* Number of elements found in all arrays.  Read-only. */
	struct json_split split; /* The state of the current array.  Read-only. */

	struct json_position unread;
};

/*
 * Works like json_split_next().  `has_ended` is true if no input will follow *rest.  The call then
 * also fails with EBADMSG if the last array is not closed, or if the file has no array.
 */
int json_arrays_next(struct json_arrays *a, struct span *rest, bool has_ended, struct span *ret,
                     struct err *e);

#endif

/*
 * problem_list: the problems that a run has found, such as those of shoal doctor.  Each one becomes
 * an alert of its own.
 *
 * Pure.  A list is a JSON array, and is complete: a problem that the next list of the same job does
 * not contain is resolved.
 *
 *	[{"id":"sagarun/stuck/order-7","text":"saga order-7 is stuck"}]
 *
 * An id is the same for as long as the problem lasts.  Its text up to the first '/' names the part
 * that was examined.  "partial":true says that this part could not be examined completely, so its
 * earlier problems are not resolved.
 */
#ifndef SHOAL_VIGIL_PROBLEM_LIST_H
#define SHOAL_VIGIL_PROBLEM_LIST_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/json_each.h"
#include "base/span.h"

#define PROBLEMS_MAX     100 /* in one list */
#define PROBLEM_ID_MAX   120 /* bytes */
#define PROBLEM_TEXT_MAX 400

struct listed_problem {
	struct span id, text;
	bool is_partial;
};

/*
 * Appends a problem to the array in *list, which is empty or the result of earlier calls.  The id
 * and the text are cut to their limits, and characters that JSON would escape are replaced.
 */
void problem_list_add(struct buf *list, const struct listed_problem *p);

struct problem_reader {
	struct json_each each;
	size_t count;
};

/* The list is a valid JSON array, or empty.  The problems point into it. */
void problem_list_begin(struct problem_reader *r, struct span list);
/* Returns false at the end and after PROBLEMS_MAX.  Skips elements without a valid id. */
bool problem_list_next(struct problem_reader *r, struct listed_problem *ret);

#endif

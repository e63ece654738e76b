/*
 * problem_list: the list of problems that a run has found, such as a run of shoal doctor.  Each
 * problem gets an alert of its own.
 *
 * Pure.  A list is a JSON array.  It is complete, so a problem is resolved if the next list of the
 * same job does not contain it.
 *
 *	[{"id":"sagarun/stuck/order-7","text":"saga order-7 is stuck"}]
 *
 * An id stays the same for as long as the problem lasts.  The id up to its first '/' names the part
 * of the system that was examined.  "partial":true means that this part could not be examined
 * completely, so its earlier problems are not resolved.
 *
 * An entry whose id ends with '/' is a marker, and is not a problem itself.  Without "partial" it
 * says that the part's store is missing.  The problems of things inside that store, whose ids have
 * a second '/', then stay open, and the problems of the store itself are resolved.
 *
 * "scope" identifies a store that other hosts may examine too.  A server sends one alert for all
 * problems with the same scope and id.
 *
 * "node" says that the problem is about one raftd member or ring node.  It has the names and
 * addresses of that node's host, separated by spaces.  A server sends no alert for the problem
 * while that host is muted or gone.
 */
#ifndef SHOAL_VIGIL_RUN_PROBLEM_LIST_H
#define SHOAL_VIGIL_RUN_PROBLEM_LIST_H

#include <stddef.h>

#include "base/buf.h"
#include "base/json/json_each.h"
#include "base/span.h"

#define PROBLEMS_MAX      100 /* Maximum number of problems in one list. */
#define PROBLEM_ID_MAX    120 /* Longest id, in bytes. */
#define PROBLEM_TEXT_MAX  400
#define PROBLEM_SCOPE_MAX 16
#define PROBLEM_NODE_MAX  120
/* A marker that explains exit status 1 by a problem that vigil check reports itself. */
#define PROBLEM_REPORTED  "reported/"
/*
 * Marks the list of shoal doctor --all-users.  A list without this marker does not resolve the
 * problems that only --all-users can find.
 */
#define PROBLEM_ALL_USERS "all-users/"

struct listed_problem {
	struct span id, text, scope, node;
	bool is_partial;
};

/*
 * Appends a problem to the JSON array in *list, which must be empty or the result of earlier calls.
 * The id and the text are truncated to their limits, and characters that JSON would escape are
 * replaced.
 */
void problem_list_add(struct buf *list, const struct listed_problem *p);

struct problem_reader {
	struct json_each each;
	size_t count;
};

/*
 * Starts to read a list, which must be a valid JSON array or empty.  The problems that are read
 * point into the list.
 */
void problem_list_begin(struct problem_reader *r, struct span list);
/*
 * Reads the next problem, skipping elements without a valid id.  Returns false at the end of the
 * list or after PROBLEMS_MAX problems.
 */
bool problem_list_next(struct problem_reader *r, struct listed_problem *ret);

/* Returns true if the entry only says that a part was not examined. */
bool listed_problem_is_marker(const struct listed_problem *p);
/* Returns true if the list has an entry that is not such a marker, or has PROBLEM_REPORTED. */
bool problem_list_has_problems(struct span list);

#endif

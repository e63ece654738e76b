/*
 * problems: the problems of one part of a host, each with an id that is stable while it lasts.
 *
 * A zero-initialized list is empty.  All functions exit if memory runs out, and all
 * strings stay valid until the program exits.
 */
#ifndef SHOAL_CMD_PROBLEMS_H
#define SHOAL_CMD_PROBLEMS_H

#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"

/* Maximum number of named problems of one part that are sent to vigil.  The rest are summarized. */
#define NAMED_PROBLEMS_MAX 10

struct problem {
	const char *id;     /* "KIND" or "KIND/NAME", without the part's name. */
	const char *raw_id; /* The id before it was sanitized. */
	struct buf text;    /* The description: one printable line without a newline. */
	/* The following strings may be empty. */
	const char *since;          /* When the problem began, as sortable text. */
	const char *title, *advice; /* For the overview. */
	const char *node;           /* As in vigil/run/problem_list.h. */
	/*
	 * The list of this part's problems may be incomplete, so vigil must not resolve the
	 * problems that are missing from it.
	 */
	bool is_partial;
	bool is_known_to_vigil; /* vigil check reports this problem without doctor. */
	size_t position;        /* Index in the order in which the problems were added. */
};

struct problems {
	struct problem *items;
	size_t count, capacity;
	struct buf raw_ids; /* A line for each added problem, even after problems_limit(). */
};

/*
 * Adds a problem whose text the caller may extend.  The returned pointer is valid until the next
 * call.  The name may be empty.  If the id is too long or has unusual bytes, it is sanitized and
 * gets a checksum.
 */
struct problem *problems_add(struct problems *list, const char *kind, struct span name,
                             const char *text);

/* Merges problems that have the same id into the first of them. */
void problems_merge(struct problems *list);

/*
 * Merges the list, keeps at most named_max named problems, and replaces the rest with one
 * summary.  Unnamed problems concern the whole part and are always kept.
 */
void problems_limit(struct problems *list, size_t named_max);

/* Removes the problems that vigil check reports itself, except those of the kind `kept_kind`. */
void problems_omit_known(struct problems *list, const char *kept_kind);

/* Removes the problems that have this id. */
void problems_remove(struct problems *list, const char *id);

void problems_done(struct problems *list);

#endif

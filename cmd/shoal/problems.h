/*
 * problems: the problems of one part of a host, each with an id that stays the same while it lasts.
 *
 * A zeroed list is empty.  All functions exit when memory is short.
 */
#ifndef SHOAL_CMD_PROBLEMS_H
#define SHOAL_CMD_PROBLEMS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"

/* Problems with a name that vigil gets of one part; a summary stands for the others. */
#define NAMED_PROBLEMS_MAX 10

struct problem {
	struct buf id;    /* KIND or KIND/NAME, a C string; the part goes in front of it */
	struct buf text;  /* one printable line, without its end */
	struct buf since; /* when it began, as text that sorts; empty: unknown */
	bool is_partial;  /* because of it, other problems of the part may be missing */
	size_t position;  /* in the order in which the problems were added */
};

struct problems {
	struct problem *items;
	size_t count, room;
};

/*
 * Adds a problem, whose text the caller writes; the pointer is valid until the next call.  The name
 * may be empty.  A name that is too long or has unusual bytes is made safe and gets a checksum.
 */
struct problem *problems_add(struct problems *list, struct span kind, struct span name);

/* Joins the problems that have the same id into the first of them. */
void problems_merge(struct problems *list);

/*
 * Merges the list, and replaces the problems with a name after the first NAMED_PROBLEMS_MAX by one
 * summary.  Problems without a name concern the whole part, and always stay.
 */
void problems_limit(struct problems *list);

void problems_done(struct problems *list);

#endif

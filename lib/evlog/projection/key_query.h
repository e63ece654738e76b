/*
 * key_query: assigns the operands of `evlog query` to the columns of a key.
 *
 * Pure.  Either all operands have the form COLUMN=VALUE, or they are the values of the first
 * columns, sorted by name.
 */
#ifndef SHOAL_EVLOG_PROJECTION_KEY_QUERY_H
#define SHOAL_EVLOG_PROJECTION_KEY_QUERY_H

#include "base/err.h"
#include "base/span.h"

struct key_operands {
	const struct span *words;
	size_t count;
};

struct key_column {
	struct span name;
	size_t position;   /* The column's place in the primary key, from 1. */
	struct span value; /* The value to look for.  Its pointer is NULL if any value matches. */
};

/*
 * Sets the values of the columns, which must be sorted by name.  Fails with EINVAL if there are too
 * many operands, or if the primary key begins with other columns than those that they would select.
 */
int key_query_assign(struct key_operands key, struct key_column *columns, size_t count,
                     struct err *e);

/* Returns true if every operand contains a name and a value. */
bool key_query_may_be_named(struct key_operands key);

/* Returns true if each operand names a member of the JSON row, and has that member's value. */
bool key_query_matches_row(struct key_operands key, struct span row);

#endif

/*
 * history_line: one line of a history, for history.c.
 *
 * Pure.  Names stay text until all lines are read; a history_use links each to its operation.
 */
#ifndef SHOAL_LINEARIZABILITY_HISTORY_LINE_H
#define SHOAL_LINEARIZABILITY_HISTORY_LINE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "model.h"

/* The fields of an operation that can hold a name. */
enum history_place { HISTORY_VALUE, HISTORY_EXPECT, HISTORY_OWNER, HISTORY_CLIENT, HISTORY_KEY };

/*
 * A use of a name in ops[op]. The name starts at text.data[at]. name.p is set only when the text
 * is complete.
 */
struct history_use {
	size_t at;
	struct span name;
	uint32_t op;
	enum history_place place;
};

/* The parsed lines, before names are numbered.  Zero it first, and free ops, uses and text. */
struct history_reader {
	struct lin_op *ops;
	size_t ops_n;
	size_t ops_cap;
	struct history_use *uses;
	size_t uses_n;
	size_t uses_cap;
	struct buf text;
};

/* Returns the array p, reallocated if it cannot hold `need` elements, or NULL if that fails. */
void *history_grow(void *p, size_t *cap, size_t need, size_t size);

/* Read one line, without its newline, as the next of r->ops.  Fails with EBADMSG or ENOMEM. */
int history_read_line(struct history_reader *r, const char *p, size_t len, struct err *e);

#endif

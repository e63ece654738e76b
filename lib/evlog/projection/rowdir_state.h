/*
 * rowdir_state: encodes and parses DIR/.evlog/state, which holds a read model's checkpoint and its
 * last batch.
 *
 * Pure.  The file is text:
 *
 *	evlog-rows 1 applied crc=0badcafe
 *	name orders
 *	store 0123...
 *	program 0123...
 *	selector order-*
 *	before 00000000000000000040
 *	sequence 00000000000000000042
 *	recorded 1700000000000000000
 *	rows 2
 *	orders/order-42.json {"id":...}
 *	orders/order-43.json -
 *
 * The CRC-32C covers everything after the first line.  That line says "pending" instead of
 * "applied" until the listed rows have been written to their files.  Until then, the files are only
 * known to include the events up to `before`.  A "-" stands for a deleted row.
 */
#ifndef SHOAL_EVLOG_PROJECTION_ROWDIR_STATE_H
#define SHOAL_EVLOG_PROJECTION_ROWDIR_STATE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "evlog/projection/checkpoint.h"

#define STATE_WORD_AT  13 /* Offset of the word "applied" or "pending" in the file. */
#define STATE_WORD_LEN 7
#define STATE_APPLIED  "applied"
#define STATE_PENDING  "pending"

struct rowdir_state {
	bool applied;
	/*
	 * The projection's name and the store's uuid.  Like `rows`, they are borrowed from the
	 * text.
	 */
	struct span name, store;
	uint64_t before; /* The sequence of the previous checkpoint. */
	struct checkpoint checkpoint;
	size_t row_count;
	struct span rows; /* The lines of the rows, to be read with rowdir_state_next_row(). */
};

/*
 * Starts the text of a state file in *out, with everything except the rows.  Call
 * rowdir_state_put_row() for each row, and then rowdir_state_finish().
 */
void rowdir_state_begin(struct buf *out, const struct rowdir_state *s);
/* Appends one row.  An empty `row` means that the row was deleted. */
void rowdir_state_put_row(struct buf *out, struct span path, struct span row);
void rowdir_state_finish(struct buf *out);

/*
 * Parses a state file.  Fails with EBADMSG if it is damaged, or with EVLOG_FOREIGN if it has
 * another format version.
 */
int rowdir_state_parse(struct rowdir_state *s, struct span text, struct err *e);

/* Parses the next row and advances *rows past it.  Returns false at the end. */
bool rowdir_state_next_row(struct span *rows, struct span *ret_path, struct span *ret_row);

#endif

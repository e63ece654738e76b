/*
 * row: the file names and the content of rows in a read model that is stored as files.
 *
 * Pure.  A row is one line of compact JSON.  It has the key columns, then the other columns, and
 * finally "_sequence", the sequence of the event that last changed the row:
 *
 *	{"id":"order-42","status":"paid","_sequence":"00000000000000000123"}
 */
#ifndef SHOAL_EVLOG_PROJECTION_ROW_H
#define SHOAL_EVLOG_PROJECTION_ROW_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"
#include "evlog/projection/output.h"

#define ROW_MAX      (1u << 20) /* Longest row, in bytes. */
#define ROW_NAME_MAX 200u       /* Longest name that row_put_name() produces, in bytes. */
#define ROW_SEQUENCE "_sequence"

/*
 * Appends a table's name or a key, encoded as a file name.  Control characters, space, '/', '%',
 * ',' and a leading dot or dash become '%' and two hex digits.  A result longer than ROW_NAME_MAX
 * is shortened and ends in "%."  and a BLAKE2b hash.  Different inputs give different names, and no
 * name is empty, "."  or "..".
 */
void row_put_name(struct buf *out, const char *p, size_t len);

/*
 * Appends the path TABLE/KEY.json of the row that an output refers to.  The values of several key
 * columns are joined by commas, sorted by column name.
 */
void row_put_path(struct buf *out, const struct output *o);

/* Appends the escaped values of a key, which must be sorted by column name. */
void row_put_key(struct buf *out, const struct span *keys, size_t n);
/* Turns the key that was appended since offset `from` into the name of its file. */
void row_finish_file_name(struct buf *out, size_t from);

/*
 * These functions test whether the key of a row begins with `prefix`, a result of row_put_key()
 * with a final comma.  The file's name alone cannot decide that, because it may have been
 * shortened.
 */
bool row_name_may_have_prefix(struct span name, struct span prefix);
bool row_has_key_prefix(struct span name, struct span row, struct span prefix);

/*
 * Checks that the text is a valid row, and sets *ret_seq to its "_sequence".  Fails with EBADMSG
 * otherwise.
 */
int row_check(struct span row, uint64_t *ret_seq, struct err *e);

/*
 * Appends the row that results from applying an OUTPUT_UPSERT of event `seq` to `row`.  That row
 * must have passed row_check() or come from this function, or be empty if it does not exist yet.
 * Integers of up to 63 bits are added exactly.  Fails with EBADMSG if a column to add to is not a
 * number, a sum is out of range, the row becomes too long, or a column is named "_sequence".
 */
int row_merge(struct buf *out, struct span row, const struct output *o, uint64_t seq,
              struct err *e);

#endif

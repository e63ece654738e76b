/*
 * rowdir: a read model that is stored as a directory with one file per row.
 *
 *	DIR/TABLE/KEY.json   a row (row.h), followed by an LF
 *	DIR/.evlog/state     the checkpoint, and the rows that the last batch changed
 *
 * The file `state` is a redo log.  A batch is first written to it atomically and durably, and then
 * the row files are replaced one by one.  If the last batch is not marked as applied when the model
 * is opened, its files are replaced again.  After a crash, the model therefore ends up as it was
 * either before or after the batch.  While a batch is being applied, readers see some rows change
 * before others.
 *
 * Only one process at a time may open a model for changes.  The caller ensures this by holding the
 * projection's cursor.
 */
#ifndef SHOAL_EVLOG_PROJECTION_ROWDIR_H
#define SHOAL_EVLOG_PROJECTION_ROWDIR_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "evlog/projection/checkpoint.h"
#include "os/file.h"

#define ROWDIR_OWN_DIR ".evlog"
#define ROWDIR_NEW_NAME \
	".new" /* With a number, the temporary name of a row that is being written. */

struct rowdir;

struct rowdir_owner {
	const char *name;      /* The name of the projection. */
	const char *store;     /* The uuid of the store, in hex. */
	const char *old_store; /* Another uuid that is accepted after a move, or NULL. */
};

struct rowdir_config {
	const struct io *io; /* The I/O functions to use, or NULL for io_os. */
	mode_t mode; /* Permission bits for files.  Directories also get x wherever this has r. */
	/* True for a rebuild, during which the model has no readers until rowdir_finish(). */
	bool building;
	struct rowdir_owner owner;
};

/*
 * Opens a read model for changes, creating it if necessary, and completes an interrupted batch.
 * The parent directory must exist.  Sets *ret to the model's checkpoint; a new model has sequence 0
 * and an empty program.  Fails with EVLOG_FOREIGN if the model belongs to another projection or
 * store, or if the directory holds unrelated files.  The path and the owner's strings are borrowed.
 */
struct rowdir *rowdir_open(const char *path, const struct rowdir_config *cfg,
                           struct checkpoint *ret, struct err *e);
void rowdir_close(struct rowdir *d);

/*
 * Durably lowers the "_sequence" of each row to at most `limit`.  After a move has renumbered the
 * events, a row would otherwise ignore new events.  An interrupted call can be repeated.
 */
int rowdir_limit_sequences(struct rowdir *d, uint64_t limit, struct err *e);

/*
 * Lets rowdir_apply() buffer the batches before this sequence in memory, so that a row that changes
 * often is written only once.  The first batch that is not buffered makes them all durable.
 */
void rowdir_buffer_until(struct rowdir *d, uint64_t sequence);

/* Most bytes of rows that are buffered in memory before they are written to their files. */
#define ROWDIR_HOLD_MAX (256u << 20)
/*
 * Completes a rebuild by writing the buffered rows and the checkpoint.  A rebuild does not sync the
 * rows, so the caller must sync the file system afterwards.
 */
int rowdir_finish(struct rowdir *d, const struct checkpoint *to, struct err *e);

/* The outputs of one event (output.h), as a borrowed line of JSON. */
struct rowdir_event {
	uint64_t seq;
	struct span outputs;
	/* Initially NULL.  Set to a malloc'ed error message if the event cannot be applied. */
	char *why;
};

/*
 * Applies the outputs of a batch of events in order, and advances the checkpoint to *to.  Returns 0
 * once everything is durable (or buffered), or -1 on error.  Returns 1 and changes
 * nothing if some events cannot be applied; their `why` is then set.  Unless `all` is set, only the
 * first such event is identified.  An event has no effect on a row whose "_sequence" is already at
 * or beyond it.
 */
int rowdir_apply(struct rowdir *d, struct rowdir_event *events, size_t count, bool all,
                 const struct checkpoint *to, struct err *e);

/*
 * Reads the checkpoint of a model without opening it for changes.  Returns 1 on success, 0 if there
 * is no model, or -1 on error.  *ret_in_files is the sequence that all row files have reached,
 * which is that of the previous checkpoint while a batch is being applied.
 */
int rowdir_read_checkpoint(const char *path, const struct rowdir_owner *owner,
                           struct checkpoint *ret, uint64_t *ret_in_files, struct err *e);

/*
 * Appends a row, without its LF, to *ret.  `row` is a path like TABLE/KEY.json.  The row is at
 * least as new as the checkpoint.  Returns 1 on success, 0 if there is no such row, or -1 on error.
 */
int rowdir_read_row(const char *path, struct span row, struct buf *ret, struct err *e);

/*
 * Appends, as lines in any order, the rows whose key begins with `prefix` (see
 * row_has_key_prefix()). `table` is the name of the table's directory.
 */
int rowdir_read_rows(const char *path, const char *table, struct span prefix, struct buf *ret,
                     struct err *e);

/* Appends the names of the model's tables to *names, each terminated by a NUL. */
int rowdir_list_tables(const char *path, struct buf *names, struct err *e);

#endif

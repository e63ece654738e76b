/*
 * rowdir_impl: the definition of struct rowdir, shared by rowdir.c (batches), rowdir_open.c
 * (changes to files) and rowdir_read.c (readers).
 */
#ifndef SHOAL_EVLOG_PROJECTION_ROWDIR_IMPL_H
#define SHOAL_EVLOG_PROJECTION_ROWDIR_IMPL_H

#include <fcntl.h>

#include "evlog/projection/rowdir.h"
#include "evlog/projection/rowdir_state.h"

#define STATE_NAME "state"
#define STATE_MAX  (SIZE_MAX / 2)

struct row {
	struct buf path;  /* The row's path, TABLE/KEY.json. */
	struct buf old;   /* The row's text before the batch, or empty if the row did not exist. */
	uint64_t old_seq; /* The "_sequence" in the row's file. */
	/* If `changed` is set, the row's new text, or empty if the batch deletes the row. */
	struct buf now;
	bool changed;
	bool held; /* True if `old` has not been written to the row's file yet. */
};

struct rowdir {
	const struct io *io;
	const char *path, *name, *store;
	int dir, own_dir;
	mode_t mode;
	bool building;
	bool failed;
	uint64_t sequence;      /* The sequence of the model's checkpoint. */
	uint64_t buffers_until; /* See rowdir_buffer_until(). */

	/*
	 * The rows of the current batch.  This includes the buffered rows of earlier batches.
	 */
	struct row *rows;
	size_t row_count;
	/*
	 * Hash table that finds a row by its path.  A slot holds the index plus 1, or 0 if it is
	 * empty.
	 */
	uint32_t *slots;
	size_t slot_count;
	/* Indexes of the changed rows.  This array has the same capacity as `rows`. */
	uint32_t *changed;
	size_t changed_count;
	size_t held; /* Bytes of buffered rows that are not in their files yet. */
	struct buf path_buf, merged, state;
};

/* Empties the cache of rows, including the buffered rows. */
void rowdir_drop_rows(struct rowdir *d);

/* Writes the rows of a pending state to their files, and then marks the state as applied. */
int rowdir_apply_pending(struct rowdir *d, const struct rowdir_state *s, struct err *e);

/* Writes the rows that a rebuild has buffered to their files. */
int rowdir_write_buffered(struct rowdir *d, struct err *e);

/*
 * Reads the state file of the model that is open as `dir` into *text, and parses it.  Returns 1 on
 * success, 0 if there is no such file, or -1 on error.
 */
int rowdir_read_state(int dir, const char *path, struct buf *text, struct rowdir_state *s,
                      struct err *e);

/* Fails with EVLOG_FOREIGN if the model belongs to another projection or store. */
int rowdir_check_owner(const char *path, const struct rowdir_owner *o, const struct rowdir_state *s,
                       struct err *e);

/*
 * Reads a row's file from an open model directory.  Returns the same results as rowdir_read_row(),
 * but ignores a pending batch.
 */
int rowdir_read_row_at(int dir, struct span path, struct buf *ret, struct err *e);

#endif

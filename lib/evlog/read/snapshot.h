/*
 * snapshot: saves the folded state of a stream, so that its events need not all be folded again.
 *
 * Snapshots are a cache.  A snapshot is used only if everything it records still agrees with the
 * log, and a snapshot with any problem is treated as absent.  It is therefore written without a
 * sync, and a checksum shows whether it survived a crash.  The files are in the store's directory
 * snap/, and are named by hashes of the stream and the program.  snapshot_text.h describes them.
 * A store in PostgreSQL has a row for each such file.
 */
#ifndef SHOAL_EVLOG_READ_SNAPSHOT_H
#define SHOAL_EVLOG_READ_SNAPSHOT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/read/snapshot_text.h"
#include "evlog/store/store.h"

#define SNAPSHOT_STATE_MAX (16u << 20) /* Largest state that is saved, in bytes. */
/* Length of a snapshot's file name, without the NUL. */
#define SNAPSHOT_NAME_LEN  (2 * SNAPSHOT_HEX_LEN + 1)

/*
 * Identifies a snapshot.  A state can be reused only for the same stream, program and first event.
 */
struct snapshot_key {
	struct span stream;
	/* A hash of everything that determines how the state is computed. */
	unsigned char program[SNAPSHOT_PROGRAM_LEN];
	uint32_t first; /* Version of the stream's first event that has not been removed. */
};

/*
 * Loads a snapshot whose version is at most `at_most` and whose event has a sequence up to `end`.
 * Returns 1 after setting *ret_version and replacing the content of *ret_state, 0 if no such
 * snapshot agrees with the log, or -1 if out of memory.
 */
int snapshot_load(struct evlog *s, const struct snapshot_key *k, uint32_t at_most, uint64_t end,
                  uint32_t *ret_version, struct buf *ret_state, struct err *e);

/*
 * Saves the state, a single line, that results from the events up to and including *at.  On failure
 * the previous snapshot is unchanged.
 */
int snapshot_save(struct evlog *s, const struct snapshot_key *k, const struct frame *at,
                  struct span state, struct err *e);

/* The metadata of a file in snap/.  If the file is not a snapshot, stream.len is 0. */
struct snapshot_info {
	const char *name; /* The file's name, which can be passed to snapshot_remove(). */
	struct span stream;
	/* Versions of the first and last event that were folded into the state. */
	uint32_t first, version;
	size_t state_len;
	char program[SNAPSHOT_HEX_LEN + 1]; /* The program's hash in hex. */
	int64_t time_ns;                    /* The time at which the file was written. */
};

/* Fills in the members that come from a snapshot's first line, if `text` begins with one. */
void snapshot_describe(struct span text, struct snapshot_info *info);

/*
 * Callback for snapshot_each(), which calls it for each file in snap/ in no particular order.  It
 * returns 0 to continue.
 */
typedef int snapshot_fn(const struct snapshot_info *info, void *arg, struct err *e);
int snapshot_each(struct evlog *s, snapshot_fn *fn, void *arg, struct err *e);

/* Removes a file from snap/.  A file that is already gone is not an error. */
int snapshot_remove(struct evlog *s, const char *name, struct err *e);

#endif

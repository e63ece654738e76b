/*
 * store: a log-structured store for the records of one node.
 *
 * The store is a directory of append-only segments.  Only the newest version of a record is live.
 * An in-memory index (index.h) holds its location, and its value is read from disk on demand.  When
 * at least half of the bytes are dead, compaction gradually copies the live records of the oldest
 * segment to the newest segment.  Old versions of a key therefore always precede newer versions, so
 * a deletion can be dropped together with the oldest segment.
 *
 * Compaction needs free space, so puts leave a reserve of two segments on the disk.  It starts
 * early when the dead bytes exceed the remaining space.  Small stores have small segments, which
 * keeps their reserve small.
 *
 * The store guarantees the following:
 *
 * - Records that were put before chord_store_sync_begin() survive kill -9 and power loss once
 *   chord_store_sync_end() has returned.
 * - Records are independent of each other.  A damaged or torn record is skipped and the others
 *   remain readable.  Damage is not fatal, because other nodes have copies: it is counted, and the
 *   caller fetches the missing records.
 * - After a failed sync, the process must exit.  A full disk (see file_is_full()) is not fatal: the
 *   put fails and the store is unchanged.
 *
 * chordd-format(5) has the layout of a segment.  Each record is in a frame with two checksums.
 *
 * Their salt is random and the same in all segments.  It prevents a client from embedding a valid
 * frame in a value.
 *
 * Only one thread may use a store at a time, except that chord_store_sync_run() may run
 * concurrently with all other calls.
 *
 * After a write has found no space, the node reports a full disk until a trial write of 1 MiB, made
 * once a second, succeeds.
 */
#ifndef SHOAL_CHORDD_STORE_STORE_H
#define SHOAL_CHORDD_STORE_STORE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "chordd/record.h"
#include "chordd/store/index.h"
#include "os/file.h"

#define CHORD_SEGMENT_DEFAULT (256u << 20)
#define CHORD_SEGMENT_MIN     4096u

struct chord_store_config {
	const struct io *io;
	int dir; /* Descriptor of a directory that only this store uses; borrowed. */
	/*
	 * Size limit of a segment, or 0 for the default.  A larger record gets a segment of its
	 * own.
	 */
	uint32_t segment_size;
	uint32_t salt; /* A random salt for the checksums.  An existing store keeps its own salt. */
};

struct chord_store_stat {
	uint64_t records;       /* Number of records, including deletion markers. */
	uint64_t bytes;         /* Total size of all segments. */
	uint64_t cached_writes; /* Number of cached records that were indexed since the start. */
	uint64_t live_bytes;    /* Bytes occupied by live records. */
	uint64_t segments;
	uint64_t damaged; /* Number of damaged regions found since the store was opened. */
	/* Sequence number of the last put.  All puts up to the number `durable` are synced. */
	uint64_t written;
	uint64_t durable;
	uint64_t newest; /* The greatest version time in the store. */
};

struct chord_store;

/*
 * Opens the store and recovers it after a crash.  Returns NULL with an errno code in `e` on
 * failure.  The code is ENOTSUP if a segment has a newer format, and EXDEV if the segments belong
 * to different stores.
 */
struct chord_store *chord_store_open(const struct chord_store_config *cfg, struct err *e);
/* Closes the store.  Records that were not synced may be lost.  `s` may be NULL. */
void chord_store_close(struct chord_store *s);

struct chord_store_stat chord_store_get_stat(const struct chord_store *s);
const struct chord_index *chord_store_index(const struct chord_store *s);

/*
 * Stores a record.  Returns 1 if it was written, 0 if the store already has the same or a newer
 * version, or -1 on error.  The record is durable once stat.durable reaches the current value of
 * stat.written.
 */
int chord_store_put(struct chord_store *s, const struct chord_record *r, struct err *e);

/* Sets the free bytes of the disk; call it periodically.  Until then, space counts as unlimited. */
void chord_store_set_free_space(struct chord_store *s, uint64_t bytes);

/*
 * Above these shares of its room, a node drops its oldest cached results, refuses new results, and
 * drops all results.  The room is what the store uses, plus the free space of the disk.
 */
#define CHORD_CACHE_TRIM_PERCENT 40
#define CHORD_CACHE_FULL_PERCENT 50
#define CHORD_CACHE_DROP_PERCENT 60
/* Returns true if the live records take more than this share of the room. */
bool chord_store_is_filled(const struct chord_store *s, unsigned percent);
/* Returns true if the store has ever had a head or a piece. */
bool chord_store_has_large_values(const struct chord_store *s);

/* Returns true if the disk has space for a record of the maximum size. */
bool chord_store_has_space(struct chord_store *s);

/*
 * Reads a record, whose name and value are borrowed from *room.  Returns 1 if it was found, 0 if
 * not, or -1 on error.  A damaged record is counted, removed from the index, and treated as not
 * found.
 */
int chord_store_read(struct chord_store *s, const struct chord_id *id, struct buf *room,
                     struct chord_record *ret, struct err *e);

/* Reads only the name or label of a record into `room`.  Returns an empty span on failure. */
struct span chord_store_read_name(const struct chord_store *s, const struct chord_id *id,
                                  char room[CHORD_LABEL_MAX]);

/*
 * Removes a record that other nodes now hold.  A marker on disk keeps the copy from reappearing
 * at a restart, when the name may long have been deleted.  The record stays if that write fails.
 */
void chord_store_drop(struct chord_store *s, const struct chord_id *id);

/*
 * Starts a sync.  Returns false if there is nothing to sync or a sync is already running.  If it
 * returns true, the caller must call chord_store_sync_run(), on any thread, and then
 * chord_store_sync_end().
 */
bool chord_store_sync_begin(struct chord_store *s);
int chord_store_sync_run(struct chord_store *s, struct err *e);
void chord_store_sync_end(struct chord_store *s);
/*
 * Performs all three phases of a sync on the calling thread.  It must not be called while another
 * sync is running.
 */
int chord_store_sync(struct chord_store *s, struct err *e);

/*
 * Performs one step of compaction; call it periodically.  It accounts for expired records, and
 * processes about `bytes` bytes of the oldest segment.  Returns 1 if more work is due, or else 0.
 */
int chord_store_compact_step(struct chord_store *s, uint64_t now_ms, uint32_t bytes, struct err *e);

#endif

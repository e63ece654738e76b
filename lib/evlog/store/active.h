/*
 * active: the index of the segment that is being written, called the active tables.
 *
 * All processes map the file index/active shared.  It has three tables: the offset of each event in
 * the segment, a hash table with the newest event of each stream in the segment (heads), and a hash
 * table of the event ids (ids).  The file is rebuilt by a scan of the segment whenever it cannot be
 * trusted.  Only the holder of the writer lock changes it.  Readers use it without a lock, so a
 * slot's value is stored before its key, and every result is only a hint that must be confirmed in
 * the log.
 *
 * The hash tables never fill up, because each has twice as many slots as the capacity in events.
 * To grow, a larger file is renamed over the old one, and ctl.active_gen makes the other processes
 * map it again.
 */
#ifndef SHOAL_EVLOG_STORE_ACTIVE_H
#define SHOAL_EVLOG_STORE_ACTIVE_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

#define ACTIVE_EVENTS_MIN 256u
/* Most events in a segment.  A segment is rolled before it exceeds this number. */
#define ACTIVE_EVENTS_MAX (1u << 20)

struct active_slot {
	uint64_t key; /* Hash of a stream or an id, or 0 if the slot is empty. */
	uint64_t seq;
};

struct active {
	void *map; /* The mapping of the file, or NULL if it is not mapped. */
	size_t size;
	uint32_t gen;
	uint32_t capacity; /* Number of events that the tables can hold. */
	/* Right shift that turns a key into a slot number: 64 - log2(number of slots). */
	unsigned shift;
	uint64_t base;    /* Sequence of the segment's first event. */
	uint32_t *offset; /* Offset of each frame in the segment, indexed by seq - base. */
	struct active_slot *heads, *ids;
};

/*
 * Creates and maps empty tables for a segment.  The file gets its final name only after it is
 * initialized.  If dir is negative, the tables are in private memory, for a reader that cannot
 * write.
 */
int active_create(struct active *a, int dir, mode_t mode, uint64_t base, uint32_t capacity,
                  struct err *e);

/*
 * These two functions split active_create(), so that the tables can be filled in between.  A reader
 * that opened them earlier would miss streams.  If active_publish() fails, it closes the tables.
 */
int active_prepare(struct active *a, int dir, mode_t mode, uint64_t base, uint32_t capacity,
                   struct err *e);
int active_publish(struct active *a, int dir, struct err *e);

/*
 * Maps the existing file index/active.  Fails with ENOENT if it is missing, or with EBADMSG if it
 * is malformed or belongs to another segment.
 */
int active_open(struct active *a, int dir, bool writable, uint64_t base, struct err *e);
void active_close(struct active *a);

/*
 * Copies the tables into larger ones for at least `capacity` events, replacing the file and the
 * mapping.
 */
int active_enlarge(struct active *a, int dir, mode_t mode, uint32_t capacity, struct err *e);

/*
 * Returns the last sequence entered in the tables.  Comparing it with the log shows whether they
 * are up to date.
 */
uint64_t active_seq(const struct active *a);
void active_set_seq(struct active *a, uint64_t seq);

/* Returns the sequence of the newest event under a stream's key, or 0 if there is none. */
uint64_t active_head(const struct active *a, uint64_t key);
void active_set_head(struct active *a, uint64_t key, uint64_t seq);

/*
 * Initial value of *at for active_next_id().  Several events can have the same id key; each call
 * returns the sequence of the next such event, or 0 at the end.
 */
#define ACTIVE_FIRST SIZE_MAX
uint64_t active_next_id(const struct active *a, uint64_t key, size_t *at);
void active_add_id(struct active *a, uint64_t key, uint64_t seq);

/*
 * Stores all entries of a table in *ret, a malloc'ed array sorted by key and then by sequence.
 * Returns their number, or -1 on error.
 */
ssize_t active_sorted_entries(const struct active *a, const struct active_slot *table,
                              struct active_slot **ret, struct err *e);

/* Prefetches the slot of a stream's key into the CPU cache. */
static inline void active_prefetch(const struct active *a, uint64_t key)
{
	__builtin_prefetch(&a->heads[key >> a->shift]);
}

static inline void active_prefetch_id(const struct active *a, uint64_t key)
{
	__builtin_prefetch(&a->ids[key >> a->shift], 1);
}

#endif

/*
 * ctl: the control page, a page of shared memory through which the processes of a store coordinate.
 *
 * The page can always be rebuilt, because the log is the only source of truth.  It is trusted only
 * if it was written during this boot and the inode, size and mtime in it match the active segment.
 * Otherwise it is rebuilt by a scan of that segment.  All fields may be read at any time with
 * atomic loads.
 */
#ifndef SHOAL_EVLOG_STORE_CTL_H
#define SHOAL_EVLOG_STORE_CTL_H

#include <stdint.h>

#include "os/lock/futex.h"

#define CTL_NAME    "ctl"
#define CTL_MAGIC   "evlctl1"
#define CTL_SIZE    4096
#define CTL_VERSION 1u

enum ctl_dirty {
	CTL_CLEAN,
	CTL_WRITES, /* A commit or a recovery is in progress. */
	CTL_ROLLS   /* A new segment is being started. */
};

struct ctl {
	char magic[8];
	uint32_t version;
	/* Futex word that is incremented to wake waiters after a sync has finished or failed. */
	uint32_t gen;
	unsigned char boot_id[16];
	unsigned char uuid[16];
	/*
	 * First sequence of the active segment, which is also its file name.  Set under the writer
	 * lock.
	 */
	uint64_t base;
	/* Last sequence written to the log, durable or not.  Set under the writer lock. */
	uint64_t written;
	uint64_t size; /* Length of the active segment in bytes.  Set under the writer lock. */
	/*
	 * Bytes of the active segment that have disk blocks; at least `size`.  Set under the writer
	 * lock.
	 */
	uint64_t allocated;
	/* Last sequence that has been synced to disk.  Set by the process that syncs. */
	uint64_t durable;
	uint64_t ino; /* Inode of the active segment.  Set under the writer lock. */
	/*
	 * Modification time of the active segment after the last write.  Set under the writer lock.
	 */
	uint64_t mtime_ns;
	uint64_t time_ns; /* Recorded time of the last event.  Set under the writer lock. */
	/*
	 * An enum ctl_dirty, set under the writer lock.  If it is not CTL_CLEAN when that lock is
	 * taken, the previous writer was interrupted.
	 */
	uint32_t dirty;
	/* The errno value of a failed sync, or 0. If set, writers stop until a repair. */
	uint32_t poison;
	uint32_t damaged; /* Nonzero if damage was found.  Writers then stop until a repair. */
	/* Incremented under the writer lock when the file index/active is replaced. */
	uint32_t active_gen;
	uint32_t index_gen; /* Incremented when the set of index runs or segments changes. */
	/*
	 * Incremented under the writer lock when repair truncates events that were not
	 * acknowledged.
	 */
	uint32_t epoch;
	/* Counters for `evlog stat`, since the page was created. */
	uint64_t commits, syncs, conflicts, rolls;
	uint32_t log_gen; /* Incremented when sealed segments are replaced. */
};

static inline uint64_t ctl_get(const uint64_t *field)
{
	return __atomic_load_n(field, __ATOMIC_ACQUIRE);
}

static inline void ctl_set(uint64_t *field, uint64_t v)
{
	__atomic_store_n(field, v, __ATOMIC_RELEASE);
}

static inline uint32_t ctl_get32(const uint32_t *field)
{
	return __atomic_load_n(field, __ATOMIC_ACQUIRE);
}

static inline void ctl_set32(uint32_t *field, uint32_t v)
{
	__atomic_store_n(field, v, __ATOMIC_RELEASE);
}

static inline void ctl_wake_waiters(struct ctl *c)
{
	__atomic_add_fetch(&c->gen, 1, __ATOMIC_ACQ_REL);
	(void)futex_wake_all(&c->gen);
}

#endif

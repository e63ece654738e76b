/*
 * retry_lock: lets one command handler go first when many compete for the same stream.
 *
 * A handler that keeps losing conflicts takes the stream's retry lock.  Every other handler waits
 * for that lock to be free before each attempt, so the losers succeed one after another.  The lock
 * only improves speed and fairness.  It is the expected version that prevents lost updates, and
 * plain appends ignore the lock.  A wait may therefore end early, and a slow holder must release
 * the lock after RETRY_LOCK_MAX_MS.
 *
 * The retry lock is an open file description lock (os/file.h) on one byte of the store's lock file,
 * at offset 2^32 plus a 32-bit hash of the stream name.  The kernel releases it when its holder
 * dies.  Two streams with the same hash wait for each other, which is harmless.  A store in
 * PostgreSQL has no retry locks: they are always free, and are never granted.
 */
#ifndef SHOAL_EVLOG_STORE_RETRY_LOCK_H
#define SHOAL_EVLOG_STORE_RETRY_LOCK_H

#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "evlog/store/store.h"

/* Longest time that a process may hold the retry lock, and that others wait for it. */
#define RETRY_LOCK_MAX_MS 1000

struct retry_lock {
	int fd; /* The store's lock file (borrowed). */
	off_t byte;
	bool held;
};

/* Returns false if the store has no retry locks. */
bool retry_lock_init(struct retry_lock *t, const struct evlog *s, struct span stream);

/*
 * Waits until no other process holds the retry lock, without keeping it.  Returns 1 if the lock is
 * free or ours, 0 on timeout, or -1 on error.
 */
int retry_lock_wait_free(const struct retry_lock *t, int64_t timeout_ms, struct err *e);

/*
 * Takes the retry lock.  Returns 1 if this process now holds it (or already did), 0 on timeout, or
 * -1 on error.
 */
int retry_lock_acquire(struct retry_lock *t, int64_t timeout_ms, struct err *e);

/* Releases the retry lock.  Does nothing if it is not held. */
void retry_lock_release(struct retry_lock *t);

#endif

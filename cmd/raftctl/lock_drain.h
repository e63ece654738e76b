/*
 * lock_drain: stops the holders of dlock's locks before the locks' keys are deleted or replaced.
 *
 * A lock whose key is removed is free at once, but its holder notices that only at its next
 * renewal. So raftctl first transfers the locks to its own session, which keeps other clients out
 * until the holders have stopped.  This uses only ordinary transactions, so it also works with
 * Consul.
 *
 * The value of a lock that was taken over names the session of the previous holder, so that another
 * raftctl can wait for that holder as well.
 *
 * raftctl, not the daemon, protects dlock's keys during a deletion or a restore.  Protecting them
 * in the daemon would change the meaning of existing log entries.  The cost is that the records of
 * finished `dlock --once` jobs are briefly out of date after a restore.
 */
#ifndef SHOAL_RAFTCTL_LOCK_DRAIN_H
#define SHOAL_RAFTCTL_LOCK_DRAIN_H

#include "raftctl.h"

/*
 * This must match dlock/raftd: a lock has the key dlock/NAME, and a seat of a shared lock has the
 * key dlock/NAME,N.
 */
#define LOCK_KEYS "dlock/"

struct lock_drain {
	struct daemon_client *st;
	bool deletes; /* True if the drain deletes the keys itself. */
	/*
	 * Id of raftctl's session, which holds the locks during the drain.  Empty if no lock was
	 * taken over.
	 */
	struct buf session;
	/*
	 * Ids of the sessions that were already waited for, so that no session is waited for twice.
	 */
	struct buf awaited;
	/* The highest index in the last list of the locks.  A later grant has a higher index. */
	uint64_t index;
	unsigned attempts; /* Number of calls of lock_drain_all(). */
};

/*
 * Deletes `key`, which begins with LOCK_KEYS, and with `recurse` the keys below it, after their
 * holders have stopped.  A lock that is acquired meanwhile is either drained too or left alone.
 * Exits if a holder cannot be stopped.
 */
void lock_drain_delete(struct daemon_client *st, const char *key, bool recurse);

/*
 * Takes over all locks and waits until their holders have stopped, before the caller replaces the
 * whole store.  *d starts with only `st` set.  The caller sends d->index with its change, and calls
 * this again if raftd refuses the change because of a newer lock (raftd/kv/lock_check.h).  Exits if
 * a holder cannot be stopped, or after too many calls.
 */
void lock_drain_all(struct lock_drain *d);
/* Releases the locks whose keys still exist.  Invalidates the client's last reply. */
void lock_drain_end(struct lock_drain *d);

#endif

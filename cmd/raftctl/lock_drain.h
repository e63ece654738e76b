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

struct lock_drain {
	struct daemon_client *st;
	/*
	 * Id of raftctl's session, which holds the locks during the drain.  Empty if no lock was
	 * taken over.
	 */
	struct buf session;
	/*
	 * Ids of the sessions that were already waited for, so that no session is waited for twice.
	 */
	struct buf awaited;
};

/*
 * Takes over the lock `key` and, with `recurse`, the locks below it, and waits until their holders
 * have stopped.  Every lock is below the empty key.  Sends no request if no lock can match.  Exits
 * if a holder cannot be stopped.
 */
void lock_drain_begin(struct lock_drain *d, struct daemon_client *st, const char *key,
                      bool recurse);
/* Releases the locks whose keys still exist.  Invalidates the client's last reply. */
void lock_drain_end(struct lock_drain *d);

#endif

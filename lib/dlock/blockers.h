/* blockers: finds out whether only the leftovers of ended commands keep a lock (leftover.h). */
#ifndef SHOAL_DLOCK_BLOCKERS_H
#define SHOAL_DLOCK_BLOCKERS_H

#include "base/buf.h"

/*
 * Takes the lines of lock_holders().  Returns true, and names the processes in *ret, if every
 * holder is on this host and keeps the lock only for leftovers.
 */
bool lock_is_kept_by_leftovers(struct span holders, struct buf *ret);

#endif

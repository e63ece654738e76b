/*
 * supervise: runs the command while renewing its locks, and stops the command in time if a lock is
 * lost.  os/proc/leftover.h says which processes hold the locks.
 */
#ifndef SHOAL_CMD_DLOCK_SUPERVISE_H
#define SHOAL_CMD_DLOCK_SUPERVISE_H

#include "dlock/round.h"
#include "lock_set.h"

/*
 * Starts the command and renews the locks while it runs.  If a lease cannot be renewed, the command
 * is stopped before another process can get the lock.  Returns -1 on error; a code such as
 * PROC_NOT_FOUND means that the command never started.  This function can also return in a
 * forked process, which has set->is_keeper, and must exit after it has released the locks.
 */
int supervise_locked_command(struct lock_set *set, const struct sig *sig, struct round_facts *ret,
                             struct err *e);

/*
 * Keeps renewing the locks until until_ns of clock_boot_ns(), until a lock is lost, or until a
 * termination signal arrives.
 */
int keep_locks_until(struct lock_set *set, const struct sig *sig, int64_t until_ns, struct err *e);

#endif

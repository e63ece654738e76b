/* audit: the records of forced releases. */
#ifndef SHOAL_CMD_DLOCK_AUDIT_H
#define SHOAL_CMD_DLOCK_AUDIT_H

#include "dlock/lock.h"

/* Appends the audit record of a forced release, as lock_force_release() expects it. */
void audit_format_record(const char *name, const char *why, struct span holders, struct buf *ret);

/*
 * Returns true if the lock was taken from `owner` by a forced release.  It then appends the user,
 * host and reason to *ret, as in "root at host1: stuck since Monday".
 */
bool audit_find_forced_release(struct lock *lock, const char *name, const char *owner,
                               struct buf *ret);

#endif

/* target: finds the store that keeps the locks, and opens a lock in it. */
#ifndef SHOAL_CMD_DLOCK_TARGET_H
#define SHOAL_CMD_DLOCK_TARGET_H

#include "dlock/lock.h"
#include "tool/store/location.h"

/*
 * Determines the store from `given`, DLOCK_STORE or the default, and exits if that fails.  Free
 * *ret with store_target_done() after its locks are closed.
 */
void find_lock_store(const char *given, struct store_target *ret);
/*
 * Prepares the default store for its first lock: creates its parent directories, and in
 * $STATE_DIRECTORY a floor for its tokens.
 */
void create_lock_store_parents(const struct store_target *target);

/* Calls lock_open() on the store, after adding the store's credentials to the options. */
struct lock *open_lock_at(const struct store_target *target, const struct lock_options *options,
                          struct err *e);

/* Opens a lock that a verb takes for its own work.  Only one such lock may be open at a time. */
struct lock *open_own_lock(const struct store_target *target, const char *name, struct err *e);

/*
 * Makes a refused login or an unknown host a transient error.  Call it only if the store has
 * granted this access before, so that the cause is a new password or a failover, and not a typo.
 */
void treat_refusal_as_outage(struct err *e);

#endif

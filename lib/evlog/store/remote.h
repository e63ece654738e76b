/*
 * remote: what a process needs to know if its store is on a server that several hosts share.
 *
 * In a directory, every process sees new events at once, all have the same clock, and the kernel
 * releases their locks.  With a server, the end of the log has to be fetched, time is the server's,
 * and locks are leases.  Except for evlog_open_lease(), all these functions work on both kinds.
 */
#ifndef SHOAL_EVLOG_STORE_REMOTE_H
#define SHOAL_EVLOG_STORE_REMOTE_H

#include "dlock/pg/keeper.h"
#include "evlog/store/store.h"

bool evlog_is_remote(const struct evlog *s);

/*
 * Brings evlog_durable() and evlog_written() up to date.  On a server they otherwise advance only
 * with a commit, a sync, evlog_wait() and the functions for cursors.
 */
int evlog_refresh(struct evlog *s, struct err *e);

/* Returns the wall-clock time of the store, which is the same on all hosts. */
int64_t evlog_clock_ns(const struct evlog *s);

/*
 * Opens a lock in a remote store.  Once acquired, it is renewed by a keeper (dlock/pg/keeper.h), which
 * starts with the first call.  The caller sets the options name, shared, no_token and holder, and
 * ends with evlog_close_lease().  The name must begin with a comma.
 */
struct lock *evlog_open_lease(struct evlog *s, struct lock_options options, struct err *e);

/* Releases the lock if `is_held` is set, and frees it.  Accepts NULL. */
void evlog_close_lease(struct evlog *s, struct lock *l, bool is_held);

/* Opens a lock in a remote store only to ask for its holders.  The caller calls lock_close(). */
struct lock *evlog_inspect_lease(struct evlog *s, const char *name, struct err *e);

/* Sets the duration of the leases.  Call it before the first evlog_open_lease(). */
#define EVLOG_LEASE_DEFAULT_NS INT64_C(60000000000)
void evlog_set_lease_ttl(struct evlog *s, int64_t ttl_ns);

/* Returns the keeper's descriptor, for lease_fd in os/proc/proc.h, or 0 if there is no keeper. */
int evlog_lease_fd(const struct evlog *s);

/*
 * Returns true if the leases of this handle have run out.  It then closes the keeper, so that the
 * next evlog_open_lease() starts afresh; the caller must have stopped using the old locks by then.
 */
bool evlog_drop_lost_leases(struct evlog *s);

/*
 * Makes each later commit fail with EVLOG_LEASE_LOST unless this handle holds the lease with this
 * name at that moment.  The name is borrowed, and NULL removes the condition.
 */
void evlog_set_fence(struct evlog *s, const char *name);

/* A copy of a handle's fence, for a child process that commits under its parent's lease. */
struct evlog_fence {
	char name[LOCK_NAME_MAX + 1]; /* Empty if there is no fence. */
	char owner[KEEPER_OWNER_LEN + 1];
};
void evlog_get_fence(const struct evlog *s, struct evlog_fence *ret);

/* Like evlog_set_fence(), for the lease of another handle.  *fence is borrowed. */
void evlog_adopt_fence(struct evlog *s, const struct evlog_fence *fence);

#endif

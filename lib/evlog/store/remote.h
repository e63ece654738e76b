/*
 * remote: the operations for a process that has to work with a store on a server too.
 *
 * In a directory, every process sees new events at once, all have the same clock, and the kernel
 * releases their locks.  With a server, the end of the log has to be fetched, time is the server's,
 * and locks are leases.  All these functions work on both kinds of store.
 */
#ifndef SHOAL_EVLOG_STORE_REMOTE_H
#define SHOAL_EVLOG_STORE_REMOTE_H

#include "dlock/pg/keeper.h"
#include "evlog/store/store.h"

/*
 * Brings evlog_durable() and evlog_written() up to date.  On a server they otherwise advance only
 * with a commit, a sync, evlog_wait() and the functions for cursors.
 */
int evlog_refresh(struct evlog *s, struct err *e);

/*
 * Like evlog_refresh(), for an event loop that calls it at each turn.  A server gets a request only
 * if it may have new events, and at most once in gap_ms.
 */
int evlog_poll(struct evlog *s, int64_t gap_ms, struct err *e);

/* evlog_poll() is due again when the descriptor is readable, or at the deadline. */
struct evlog_alarm {
	int fd; /* It may be -1. */
	int64_t deadline_ns;
};

/* Returns false if only evlog_wait() can notice new events in this store. */
bool evlog_get_alarm(struct evlog *s, struct evlog_alarm *ret);

/* Returns the wall-clock time of the store, which is the same on all hosts. */
int64_t evlog_clock_ns(const struct evlog *s);

/*
 * Makes the parent's handle usable in a child process, without its leases and callbacks.  Its
 * requests are then retried without a time limit.  Returns false if the child has to open the store
 * again instead.
 */
bool evlog_adopt(struct evlog *s);

/*
 * Makes sure that the handle has a connection, if it needs any.  With `retries`, it waits for the
 * server like other requests.  Fails with EVLOG_FOREIGN if the store has been replaced.
 */
int evlog_connect(struct evlog *s, bool retries, struct err *e);

/*
 * Makes later calls retry for limit_ms during an outage, or forever if that is negative.  Unless it
 * is NULL, `warn` replaces the function of that name in struct evlog_config.
 */
void evlog_set_outage_policy(struct evlog *s, int64_t limit_ms,
                             void (*warn)(const struct err *why));

/* If the cause of an outage has changed, it is reported again at most this often. */
#define EVLOG_WARN_AGAIN_MS 20000

/* Returns true if the error comes from a server that is unavailable for now. */
bool evlog_error_is_outage(const struct evlog *s, const struct err *e);

/*
 * Sets a function that is called several times a second while a request waits for a server.  Unlike
 * the callback of evlog_set_stop(), it is called from the beginning of the wait.  Accepts NULL.
 */
typedef void evlog_tick_fn(void *arg);
void evlog_set_tick(struct evlog *s, evlog_tick_fn *tick, void *arg);

/* ---- Leases.  A directory has none, and only these functions may be called for it. */

/* Returns the keeper's descriptor, for lease_fd in os/proc/proc.h, or 0 if there is no keeper. */
int evlog_lease_fd(const struct evlog *s);

/*
 * Returns true if the leases of this handle have run out.  It then closes the keeper, so that the
 * next evlog_open_lease() starts afresh; the caller must have stopped using the old locks by then.
 */
bool evlog_drop_lost_leases(struct evlog *s);

/* The relation of a commit to the lease of evlog_set_fence(). */
enum evlog_fence_use {
	EVLOG_FENCE_CHECK,  /* The commit fails with EVLOG_LEASE_LOST unless the lease is held. */
	EVLOG_FENCE_IGNORE, /* The commit is right even after the lease has ended. */
	EVLOG_FENCE_RELEASE /* The same, and the lease is not needed after a successful commit. */
};

/* Sets the use for the next commit.  The default is EVLOG_FENCE_CHECK. */
void evlog_use_fence(struct evlog *s, enum evlog_fence_use use);

/* ---- The remaining functions are only for a store on a server. */

/* Sets the duration of the leases.  Call it before the first evlog_open_lease(). */
#define EVLOG_LEASE_DEFAULT_NS INT64_C(60000000000)
void evlog_set_lease_ttl(struct evlog *s, int64_t ttl_ns);

/*
 * Opens a lock.  Once acquired, it is renewed by a keeper (dlock/pg/keeper.h), which starts with
 * the first call.  The caller sets the options name, shared, no_token and holder, and ends with
 * evlog_close_lease().  The name must begin with a comma.
 */
struct lock *evlog_open_lease(struct evlog *s, struct lock_options options, struct err *e);

/* Releases the lock if `is_held` is set or if it is a fence that is held.  Accepts NULL. */
void evlog_close_lease(struct evlog *s, struct lock *l, bool is_held);

/* Opens a lock only to ask for its holders.  The caller calls lock_close(). */
struct lock *evlog_inspect_lease(struct evlog *s, const char *name, struct err *e);

/* A lease on which the commits of a handle depend.  The texts are those of the lock's options. */
struct evlog_fence {
	struct lock *lock;
	const char *name;
	struct span holder;
	bool is_held; /* If it is false, the next commit acquires the lease in the same request. */
};

/* Sets the fence, which lasts until its lock is closed. */
void evlog_set_fence(struct evlog *s, struct evlog_fence fence);

/*
 * Lets this handle's keeper serve a child process too, as a separate owner.  The child passes *ret
 * to evlog_set_keeper(), and the parent closes its copy.
 */
int evlog_share_keeper(struct evlog *s, struct lock_keeper *ret, struct err *e);
void evlog_set_keeper(struct evlog *s, const struct lock_keeper *keeper);

#endif

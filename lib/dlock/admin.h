/*
 * admin: lists, watches and forcibly releases locks, and checks the health of their store.
 *
 * These functions take a handle from lock_open() that was never used to acquire the lock.  Its name
 * may be "" for the calls that cover all locks.  Each line of output is a JSON object followed by a
 * newline.  If the store does not support a call, it fails with LOCK_UNSUPPORTED and a message that
 * names the stores that do.
 *
 * See dlock/lock.h for the descriptions of holders and waiters.
 */
#ifndef SHOAL_DLOCK_ADMIN_H
#define SHOAL_DLOCK_ADMIN_H

#include "dlock/lock.h"

#define LOCK_RECORDS_MAX 1000 /* Number of records of forced releases that a store must keep. */
#define LOCK_RECORD_MAX  8192 /* Maximum size in bytes of the record of a forced release. */
/* The limit of lock_raise_tokens(), which leaves room for more tokens in a signed 64-bit number. */
#define LOCK_FLOOR_MAX   (UINT64_C(1) << 62)
/*
 * The timeout for revoking one holder, in a store that revokes them in turn.  It is long because
 * the holders that are already stopping can delay the store's replies.
 */
#define LOCK_REVOKE_MS   30000

/*
 * Appends a line to *ret for each known waiter of the lock, oldest first.  Returns their number, or
 * -1 on error.
 */
int lock_waiters(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/*
 * Returns false if lock_waiters() would certainly list fewer than `count` waiters.  It reads no
 * waiter, so it is fast even if the queue is long.
 */
bool lock_may_have_waiters(struct lock *l, uint32_t count);

/* Lists the holders of all locks in the format of lock_holders(), in no particular order. */
int lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/*
 * Waits until the result of lock_holders() may have changed, or until deadline_ns.  Call
 * lock_holders() before the first wait and after each wait, because a wake-up can be spurious.
 */
int lock_watch(struct lock *l, int64_t deadline_ns, struct err *e);

/*
 * Stores an audit record and then revokes the lock from all its holders.  The record is a JSON
 * object of at most LOCK_RECORD_MAX bytes, without a newline.  Returns 1 on success, 0 if the lock
 * was not held, or -1 on error.
 *
 * A revoked grant cannot be renewed, but it stays in the store and blocks other clients until its
 * holder calls lock_release(), or for at most one more TTL.  The holders notice the loss at their
 * next renewal.  A lock in a directory has no renewals, so the caller must send them SIGURG.
 */
int lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e);

/*
 * Appends the audit records of lock_force_release() for all locks to *ret, oldest first.  A store
 * may keep only the last LOCK_RECORDS_MAX records.
 */
int lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/*
 * For moving locks to another store: sets *ret_token to a number that no fencing token of this
 * store has exceeded, and appends to *ret_names the names that may have a note, each followed by a
 * NUL.  Fails with LOCK_NO_STORE if the store does not exist.
 */
int lock_inventory(struct lock *l, uint64_t *ret_token, struct buf *ret_names, int64_t deadline_ns,
                   struct err *e);

/*
 * Durably makes all future fencing tokens of this store greater than `token`, which is at most
 * LOCK_FLOOR_MAX.  Unlike the other calls, this one needs a handle that holds its lock.
 */
int lock_raise_tokens(struct lock *l, uint64_t token, int64_t deadline_ns, struct err *e);

/*
 * Finds out whether the error *e of the last call is due to a token that is limited to some
 * prefixes.  If so, returns 0 and sets *ret to the prefixes of the names that it may lock, each
 * followed by a NUL.  Otherwise returns -1, and *e remains an error.
 */
int lock_own_prefixes(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/* The result of a store's health check. */
struct lock_health {
	char server[64]; /* Product and version, such as "redis 7.0.15", or "" if unknown. */
	/* The server's wall clock if leases expire by that clock, and otherwise 0. */
	int64_t lease_clock_ns;
	/* The server's wall clock, whether or not leases depend on it, or 0 if unknown. */
	int64_t now_ns;
	/* Description of a problem that endangers locks, or NULL if there is none. */
	const char *problem;
	/* Advice on how to fix the problem.  It is valid only if `problem` is set. */
	const char *remedy;
	/* A single word that identifies the problem, if there is a problem. */
	const char *problem_id;
	/* A replica that lacks the latest writes can replace the server. */
	bool has_async_failover;
};

int lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e);

#endif

/*
 * keeper: a process that renews the leases of its parent, so that they behave like file locks.
 *
 * A file lock lasts until the last copy of its descriptor is closed.  The keeper gives all leases
 * of one owner the same property: it renews them while any process has `fd` open, and then releases
 * them.  It connects when it first has to, and keeps its connection.  One keeper can serve many
 * owners, whose leases it renews in one request.
 *
 * If it cannot renew in time, it shuts down its end of each socket at the stop_ns of dlock/lease.h,
 * which every copy of `fd` reports as POLLRDHUP.  At kill_ns it exits, which they report as
 * POLLHUP.  A watchdog that has the descriptor then sends TERM and KILL (see lease_fd in
 * os/proc/proc.h).
 *
 * The keeper does not know the names of the locks.  It also renews a lease whose acquisition or
 * release has failed with an unknown outcome, so the caller must repeat that request or close the
 * keeper.  It does not notice a lease that a failover has lost, which @s.holds_lock() detects.
 */
#ifndef SHOAL_DLOCK_PG_KEEPER_H
#define SHOAL_DLOCK_PG_KEEPER_H

#include "dlock/lock.h"

#define KEEPER_OWNER_LEN 32

struct lock_keeper {
	int fd;                           /* Close-on-exec. */
	char owner[KEEPER_OWNER_LEN + 1]; /* For lock_options.owner of the locks to keep. */
	int64_t ttl_ns;                   /* For their lock_options.ttl_ns. */
	bool is_connected;                /* The last report of the keeper to an added owner. */
};

/* Starts a keeper for a new, random owner.  The URL must name the schema, like pg_url(). */
int lock_keeper_start(struct lock_keeper *k, const struct url *url, int64_t ttl_ns, struct err *e);

/*
 * Adds another owner to a running keeper.  The new descriptor is usually meant for a child process,
 * which calls lock_keeper_check_server() before it acquires a lock.
 */
int lock_keeper_add_owner(const struct lock_keeper *k, struct lock_keeper *ret, struct err *e);

/*
 * Returns 1 if the keeper of an added owner has reached the server.  If a renewal has failed since
 * the last call, it returns 0 with the reason in *e, or waits for the server if `waits` is set.
 * Returns -1 if the keeper has given up, or if the peer of stop_fd shuts it down first.
 */
int lock_keeper_check_server(struct lock_keeper *k, bool waits, int stop_fd, struct err *e);

/* Returns true if the leases must no longer be relied on. */
bool lock_keeper_has_lost(const struct lock_keeper *k);

/*
 * Closes our copy of the descriptor.  If the caller has released all locks itself, the keeper exits
 * without connecting.
 */
void lock_keeper_close(struct lock_keeper *k, bool has_released_all);

/* Like lock_open(), for options that have a client of PostgreSQL in their member `pg`. */
struct lock *lock_open_with_client(const struct lock_options *options, struct err *e);

#endif

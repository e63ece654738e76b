/*
 * admin: list, watch and force the release of locks, and check the health of their store.
 *
 * The lock is one of lock_open(), which was never asked for; its name may be "" where a call is
 * about all of them.  Lines are JSON objects, each with a line feed behind it.  A store that has no
 * such thing fails with LOCK_IMPOSSIBLE, and the message names those that do.
 *
 * What holders and waiters are is in dlock/lock.h.
 */
#ifndef SHOAL_DLOCK_ADMIN_H
#define SHOAL_DLOCK_ADMIN_H

#include "dlock/lock.h"

#define LOCK_RECORDS_MAX 1000 /* of forced releases that a store need keep */
#define LOCK_RECORD_MAX  8192 /* bytes of one */

/* The waiters for the lock: how many are known, and a line for each, the oldest one first. */
int lock_waiters(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/* The holders of all locks: lines as those of lock_holders(), in no order. */
int lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/*
 * Wait until lock_holders() may have something new to say, or it is deadline_ns.
 * Ask lock_holders() first, and again after each wait: it may have been for nothing.
 */
int lock_watch(struct lock *l, int64_t deadline_ns, struct err *e);

/*
 * Take the lock from all who hold it, and keep a record, which is an object without a line feed, at
 * most LOCK_RECORD_MAX bytes: it is kept first.  1; 0: nobody had it.
 *
 * The holders of a server's lock are told when they renew it.  Those of a directory cannot be
 * taken anything from: they have to be told by SIGURG, and then give it back.
 */
int lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e);

/*
 * Those records, of all locks, the oldest one first; of more than LOCK_RECORDS_MAX the last ones.
 */
int lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/* What a store says of itself. */
struct lock_health {
	char server[64];     /* "redis 7.0.15"; "": it does not say */
	int64_t wall_ns;     /* its wall clock, where leases go by that; 0: they do not */
	int64_t now_ns;      /* its wall clock in any case; 0: it does not say */
	const char *trouble; /* what its locks suffer from; NULL: nothing */
	const char *remedy;  /* then */
	const char *kind;    /* then: one word, the id of the problem */
};

int lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e);

#endif

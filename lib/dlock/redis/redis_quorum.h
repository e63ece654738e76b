/*
 * redis_quorum: a lock that is granted by a majority of independent Redis servers, which the Redis
 * documentation calls Redlock.
 *
 * Each server runs the scripts of redis_store.c on the same keys.  Any two majorities have a server
 * in common, and that server refuses the second client.  The lock is therefore exclusive as long as
 * no server forgets a grant.  The servers do not communicate, so there is no fencing token, and
 * lock.token stays 0.
 *
 * All clients send their request to the same server first, and to the other servers only after that
 * server has granted the lock.  Otherwise clients that arrive together could each get a minority.
 */
#ifndef SHOAL_DLOCK_REDIS_REDIS_QUORUM_H
#define SHOAL_DLOCK_REDIS_REDIS_QUORUM_H

#include "dlock/redis/redis_impl.h"

struct quorum_lock {
	struct lock lock;
	struct redis_links links;
	unsigned majority;
	/* Number of consecutive attempts that asked all servers and got no majority. */
	unsigned failures;
	/*
	 * URL of a server that refused us because of another holder.  Its `hosts` is 0 if there is
	 * no such server.
	 */
	struct url refused;
	int64_t blocker_expiry_ns; /* When the other holder's lease on that server ends. */
	/* A lock on that server alone, through which we wait for the release, or NULL. */
	struct lock *waiter;
	char key[REDIS_KEY_SIZE], records_key[REDIS_KEY_SIZE];
	char ttl[TEXT_U64_LEN + 1];
	char holder[LOCK_HOLDER_MAX + 1];
};

/*
 * Sends the request to all servers and waits for their replies, but only briefly once a majority
 * has replied.  Returns the counts of the replies.
 */
struct redis_count quorum_ask_all(struct quorum_lock *q, int64_t deadline_ns);

/*
 * Sets an error because too few servers replied, quoting the failure of one of them, and returns
 * -1.
 */
int quorum_unreachable(const struct quorum_lock *q, struct err *e);

/* These functions implement the operations of struct lock_store (dlock/store.h) for a quorum. */
lock_processes_fn quorum_processes;
typeof(lock_force_release) quorum_force_release;
typeof(lock_forced_releases) quorum_forced_releases;
typeof(lock_check_health) quorum_check_health;

#endif

/*
 * bulkhead: declarations shared by the bulkheads in a directory and those on a server.
 *
 * A bulkhead limits how many commands run at once.  It is a dlock semaphore, and each running
 * command occupies one of its seats, called a place.
 */
#ifndef SHOAL_CMD_GUARD_BULKHEAD_H
#define SHOAL_CMD_GUARD_BULKHEAD_H

#include "dlock/lock.h"
#include "guard.h"

struct bulkhead_link {
	struct chain_link link;
	const char *name, *store_option; /* Name of the bulkhead, and the argument of -s or NULL. */
	struct store_target store;
	unsigned jobs;
	int64_t wait_ns;    /* How long to wait for a place, or INT64_MAX to wait forever. */
	int64_t ttl_ns;     /* The lease of a place on a server, or 0 for dlock's default. */
	uint32_t queue_max; /* Maximum number of waiting commands, or UINT32_MAX for no limit. */
	/* Run the command even if the store is unavailable (--on-away run). */
	bool runs_without_store;
	/*
	 * Free the place when the command exits, even if its child processes keep running
	 * (--close).
	 */
	bool closes_fd;
};

/* ---- bulkhead.c */

/* Finds the store of bulkheads.  It is dlock's store, because bulkheads are dlock locks. */
void find_bulkhead_store(const char *given, struct store_target *ret);
struct lock *open_bulkhead_lock(const struct store_target *t, const struct lock_options *requested,
                                struct err *e);

/* Returns true if --queue refuses us.  A call inside a holder waits for its turn instead. */
bool bulkhead_queue_is_full(struct chain *c, const struct bulkhead_link *b);

#define NONE_FREE  "no place was free"
#define NO_REPLY   "the server has not replied before the deadline, so no place was taken"
#define QUEUE_FULL "too many commands are waiting for a place"

void refuse_bulkhead_call(struct chain *c, const struct bulkhead_link *b, const char *why,
                          struct guard_result *ret);

void count_bulkhead_outcome(const struct bulkhead_link *b, const char *outcome, int64_t wait_ns);

/* ---- bulkhead_server.c */

/* Runs the rest of the chain in a bulkhead on a server, by wrapping it in dlock(1). */
void run_server_bulkhead(struct chain *c, const struct bulkhead_link *b, struct guard_result *ret);

#endif

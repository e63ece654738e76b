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
	/* Lend the place of an enclosing command to only one inner command at a time (--strict). */
	bool is_strict;
};

/* ---- bulkhead_loan.c: lending the place of an enclosing command to a command inside it */

struct place_loan {
	/*
	 * Identifies the enclosing holder and the bulkhead.  It is empty if no enclosing command
	 * holds a place.
	 */
	char key[ID_HEX_LEN + 10];
	int fd; /* The socket that represents the loan, or -1 if we do not have the loan. */
};

#define PLACE_LOAN_NONE ((struct place_loan){.fd = -1})

/*
 * Returns false if this process has no enclosing guard or dlock that could hold a place in the
 * bulkhead.
 */
bool may_have_enclosing_holder(const struct chain *c, const struct bulkhead_link *b);

/*
 * Returns true, and sets loan->key, if a command that encloses this process holds a place in the
 * bulkhead's lock.
 */
bool loan_find(struct place_loan *loan, const struct chain *c, const struct bulkhead_link *b,
               struct lock *lock);

/*
 * Tries to borrow the place of the enclosing command.  Returns false if another command has
 * borrowed it.
 */
bool loan_try_borrow(struct place_loan *loan);

/*
 * Returns how long a command that has been waiting for the loan since from_ns should pause before
 * it tries again.
 */
int64_t loan_pause_ns(int64_t from_ns);

/* Runs the rest of the chain in the borrowed place, and then ends the loan. */
void loan_run(struct place_loan *loan, struct chain *c, const struct bulkhead_link *b,
              struct guard_result *ret);

/* ---- bulkhead.c */

/* Finds the store of bulkheads.  It is dlock's store, because bulkheads are dlock locks. */
void find_bulkhead_store(const char *given, struct store_target *ret);
struct lock *open_bulkhead_lock(const struct store_target *t, const struct lock_options *requested,
                                struct err *e);

/* Returns true if the number of waiting commands has reached the limit of --queue. */
bool bulkhead_queue_is_full(struct chain *c, const struct bulkhead_link *b);

/* Opens the bulkhead's lock just to call loan_find(), and returns its result. */
bool find_enclosing_place(struct chain *c, const struct bulkhead_link *b, struct place_loan *ret);

/* Returns true, and warns, if a nested command may run although it has no place. */
bool may_exceed_bulkhead(const struct bulkhead_link *b);

#define NONE_FREE  "no place was free"
#define NO_REPLY   "the server has not replied before the deadline, so no place was taken"
#define QUEUE_FULL "too many commands are waiting for a place"

void refuse_bulkhead_call(struct chain *c, const struct bulkhead_link *b, const char *why,
                          struct guard_result *ret);

void count_bulkhead_outcome(const struct bulkhead_link *b, const char *outcome, int64_t wait_ns);

/* ---- bulkhead_server.c */

/* Runs the rest of the chain in a bulkhead on a server, by wrapping it in dlock(1). */
void run_server_bulkhead(struct chain *c, const struct bulkhead_link *b, struct guard_result *ret);

/* Starts that dlock.  Without --strict, it re-enters the place of an enclosing command. */
void run_in_server_place(struct chain *c, const struct bulkhead_link *b, struct guard_result *ret);

#endif

/*
 * retry: decides whether a command that lost a version conflict pauses, takes the stream's retry
 * lock (retry_lock.h), or gives up.
 *
 * Pure.  The first conflicts lead to a growing pause with jitter (backoff.h), which is enough when
 * few commands compete.  After RETRY_LOCK_AFTER conflicts the command uses the retry lock.  If
 * the store has no such lock, the pauses keep growing instead.
 */
#ifndef SHOAL_EVLOG_WRITE_RETRY_H
#define SHOAL_EVLOG_WRITE_RETRY_H

#include <stdint.h>

#define RETRY_LOCK_AFTER 3
#define RETRY_BASE_NS    INT64_C(5000000)   /* The base of the pause after the first conflict. */
#define RETRY_MAX_NS     INT64_C(200000000) /* Upper limit of a pause. */

/* The limit without a retry lock, where only longer pauses can reduce the competition. */
#define RETRY_UNLOCKED_MAX_NS INT64_C(1000000000)

enum retry_step {
	RETRY_PAUSE, /* Wait for the returned delay, then try again. */
	/*
	 * Take the retry lock, waiting no longer than the deadline, and try again without a pause.
	 */
	RETRY_WITH_LOCK,
	RETRY_GIVE_UP /* The time for retries has run out. */
};

/* The retry state of one command.  Zero it, then set for_ns. */
struct retry {
	/* How long to keep retrying after the first conflict.  0 disables retries. */
	int64_t for_ns;
	bool has_no_lock;    /* The store has no retry locks. */
	uint32_t conflicts;  /* Number of conflicts so far. */
	int64_t deadline_ns; /* Latest time for a retry.  Set at the first conflict. */
};

/*
 * Records a conflict and returns the next step.  now_ns comes from a monotonic clock, and `random`
 * is 64 random bits.  *ret_delay_ns is 0 unless the step is RETRY_PAUSE.  A pause never extends
 * beyond the deadline, so any for_ns above 0 allows a second attempt.
 */
enum retry_step retry_after_conflict(struct retry *r, int64_t now_ns, uint64_t random,
                                     int64_t *ret_delay_ns);

#endif

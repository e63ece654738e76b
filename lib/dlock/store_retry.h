/*
 * store_retry: decides how long to retry a store that does not reply or is temporarily unable to
 * grant a lock.
 *
 * One rule covers all stores and all transient errors (lock_error_is_transient() in dlock/error.h),
 * such as a restart, an election, a server that is still loading its data, or too many requests:
 *
 * - With a deadline, retry until the deadline.  If it has already passed, one attempt is still
 *   made.
 * - Without a deadline, retry forever, but give up after STORE_SILENCE_NS if no server has ever
 *   replied.
 *
 * Pure.  Times are arguments and come from clock_mono_ns().
 */
#ifndef SHOAL_DLOCK_STORE_RETRY_H
#define SHOAL_DLOCK_STORE_RETRY_H

#include <stdint.h>

#include "base/err.h"

#define STORE_SILENCE_NS INT64_C(10000000000)

struct store_retry {
	int64_t deadline_ns; /* The deadline, or INT64_MAX if there is none. */
	/* When to give up if there is no deadline and no server has replied. */
	int64_t no_reply_deadline_ns;
	bool has_replied;  /* A server has replied at least once. */
	uint32_t failures; /* Number of consecutive failures. */
};

void store_retry_begin(struct store_retry *p, int64_t now_ns, int64_t until_ns);

/* Records that a request succeeded, which resets the backoff. */
void store_retry_succeeded(struct store_retry *p);

/*
 * Records that a request failed with *e.  Returns the time of the next attempt, or 0 to give up.
 * When the time for retries runs out, e->code summarizes all attempts: LOCK_BUSY if a server ever
 * replied, and otherwise LOCK_UNREACHABLE.  `random` is 64 random bits for the jitter.
 */
int64_t store_retry_next(struct store_retry *p, struct err *e, int64_t now_ns, uint64_t random);

#endif

/*
 * lease: computes when an expiring lock must be renewed, and when its command must be stopped.
 *
 * A lease is a lock that the store grants for a limited time, ttl_ns.  When that time has passed
 * without a renewal, the store may grant the lock to another process, even if it cannot reach the
 * holder.  The holder must therefore stop its command before then, relying only on its own clock.
 *
 * The store may start counting as soon as the request is sent.  The holder therefore counts from
 * the moment before it sent the last successful request, not from the reply, and subtracts a margin
 * for the drift between the two clocks.  The lease has these phases:
 *
 *	sent       renew_ns (ttl / 5)           stop_ns        kill_ns         end_ns
 *	|----------|----------------------------|--------------|---------------|
 *	 command    command runs; renewals are   command was    command was
 *	 runs       sent until one succeeds      sent SIGTERM   sent SIGKILL
 *
 * Each successful renewal restarts this timeline.  If the store stops replying, the command has
 * ended before another process can get the lock.  This cannot help if the holder itself is
 * suspended; fencing tokens cover that case (dlock/fence.h).
 *
 * All times are arguments and come from clock_boot_ns(), which keeps counting while the machine
 * sleeps.
 *
 * Pure.  A struct lease owns no resources.
 */
#ifndef SHOAL_DLOCK_LEASE_H
#define SHOAL_DLOCK_LEASE_H

#include <stdint.h>

#define LEASE_TTL_MIN_NS INT64_C(500000000)      /* Half a second. */
#define LEASE_TTL_MAX_NS INT64_C(86400000000000) /* A day, which is also Consul's limit. */

struct lease {
	int64_t ttl_ns;
	int64_t kill_after_ns; /* Grace period of the command between SIGTERM and SIGKILL. */

	/* Callers may read the following times. */
	int64_t renew_ns; /* When the next renewal request is due. */
	int64_t stop_ns;  /* When the command must be sent SIGTERM. */
	int64_t kill_ns;  /* When the command must be sent SIGKILL. */
	int64_t end_ns;   /* When the store may grant the lock to another process. */
};

/* The action that the holder of a lease must take at a given time. */
enum lease_action {
	LEASE_HOLD,  /* Do nothing until lease_next_action_ns(). */
	LEASE_RENEW, /* Send a renewal request. */
	LEASE_STOP,  /* It is too late to renew: stop the command, and kill it at kill_ns. */
};

/*
 * Returns the longest grace period between SIGTERM and SIGKILL that fits into a lease, which is two
 * fifths of ttl_ns.
 */
int64_t lease_kill_after_max(int64_t ttl_ns);

/*
 * Starts or extends a lease after the store has granted a request that was sent at sent_ns.  ttl_ns
 * is the granted duration, which may differ from the requested duration.  If it is too short for
 * kill_after_ns, the grace period is shortened.
 */
void lease_begin(struct lease *l, int64_t ttl_ns, int64_t kill_after_ns, int64_t sent_ns);

/*
 * Schedules the next renewal, after a short pause, when a renewal request has failed without a
 * reply at now_ns.
 */
void lease_schedule_retry(struct lease *l, int64_t now_ns);

/* Returns the deadline for a renewal request that is sent at now_ns. */
int64_t lease_request_deadline(const struct lease *l, int64_t now_ns);

/* Returns the action that the holder must take at now_ns. */
enum lease_action lease_due_action(const struct lease *l, int64_t now_ns);

/* Returns the time from which lease_due_action() returns something other than LEASE_HOLD. */
int64_t lease_next_action_ns(const struct lease *l);

#endif

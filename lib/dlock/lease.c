#include "dlock/lease.h"

#include <assert.h>
#include <sys/param.h>

/*
 * Each period of a lease is its duration divided by one of these numbers.  The time between the
 * first renewal (1/5) and the earliest possible stop (1 - 2/5 - 1/20 - 1/100 = 0.54) leaves room
 * for two requests that time out and a third.  An outage of 1/5 is therefore always survived.
 */
#define RENEW_DIVISOR   5
#define REQUEST_DIVISOR 10
#define PAUSE_DIVISOR   50
#define EXIT_DIVISOR    20  /* Time for all processes to exit after SIGKILL. */
#define DRIFT_DIVISOR   100 /* Margin for two clocks whose rates differ by 1%. */
#define DRIFT_FIXED_NS  INT64_C(2000000)

int64_t lease_kill_after_max(int64_t ttl_ns)
{
	return ttl_ns / 5 * 2;
}

void lease_begin(struct lease *l, int64_t ttl_ns, int64_t kill_after_ns, int64_t sent_ns)
{
	assert(ttl_ns > 0 && kill_after_ns >= 0);
	l->ttl_ns = ttl_ns;
	l->kill_after_ns = MIN(kill_after_ns, lease_kill_after_max(ttl_ns));
	l->end_ns = sent_ns + ttl_ns - ttl_ns / DRIFT_DIVISOR - DRIFT_FIXED_NS;
	l->kill_ns = l->end_ns - ttl_ns / EXIT_DIVISOR;
	l->stop_ns = l->kill_ns - l->kill_after_ns;
	l->renew_ns = sent_ns + ttl_ns / RENEW_DIVISOR;
}

void lease_schedule_retry(struct lease *l, int64_t now_ns)
{
	l->renew_ns = now_ns + l->ttl_ns / PAUSE_DIVISOR;
}

int64_t lease_request_deadline(const struct lease *l, int64_t now_ns)
{
	return MIN(now_ns + l->ttl_ns / REQUEST_DIVISOR, l->stop_ns);
}

enum lease_action lease_due_action(const struct lease *l, int64_t now_ns)
{
	if (now_ns >= l->stop_ns)
		return LEASE_STOP;
	return now_ns >= l->renew_ns ? LEASE_RENEW : LEASE_HOLD;
}

int64_t lease_next_action_ns(const struct lease *l)
{
	return MIN(l->renew_ns, l->stop_ns);
}

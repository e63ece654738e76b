/* lease: the timing rules, tested in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dlock/lease.h"
#include "seeded.h"

#define MS INT64_C(1000000)
#define S  (1000 * MS)

static void lease_starts_when_the_request_is_sent(void **state)
{
	struct lease l;

	(void)state;
	lease_begin(&l, 10 * S, 4 * S, 1000 * S);
	assert_true(l.end_ns < 1010 * S);
	assert_true(l.end_ns > 1009 * S);
	/* After a renewal, the lease counts from the time of the renewal request. */
	lease_begin(&l, 10 * S, 4 * S, 1003 * S);
	assert_true(l.end_ns < 1013 * S && l.end_ns > 1012 * S);
}

static void command_gets_its_grace_period_and_is_killed_before_expiry(void **state)
{
	struct lease l;

	(void)state;
	for (int64_t ttl = LEASE_TTL_MIN_NS; ttl <= LEASE_TTL_MAX_NS; ttl *= 3) {
		int64_t grace = lease_kill_after_max(ttl);

		lease_begin(&l, ttl, grace, 7 * S);
		assert_true(l.kill_after_ns == grace);
		assert_true(l.kill_ns - l.stop_ns == grace);
		assert_true(l.end_ns - l.kill_ns >= ttl / 20);
		/* Two requests can time out before the command has to be stopped. */
		assert_true(l.stop_ns - l.renew_ns >= 2 * (ttl / 10));
	}
}

static void an_aging_lease_is_first_held_then_renewed_then_given_up(void **state)
{
	struct lease l;

	(void)state;
	lease_begin(&l, 10 * S, 1 * S, 0);
	assert_int_equal(lease_due_action(&l, 0), LEASE_HOLD);
	assert_int_equal(lease_due_action(&l, lease_next_action_ns(&l) - 1), LEASE_HOLD);
	assert_int_equal(lease_due_action(&l, lease_next_action_ns(&l)), LEASE_RENEW);
	assert_int_equal(lease_due_action(&l, l.stop_ns - 1), LEASE_RENEW);
	assert_int_equal(lease_due_action(&l, l.stop_ns), LEASE_STOP);
	assert_int_equal(lease_due_action(&l, l.end_ns + 100 * S), LEASE_STOP);
}

/* If the store does not reply, requests are repeated, and none runs past the stop time. */
static void renewal_is_retried_until_the_stop_time(void **state)
{
	struct lease l;
	int64_t now;
	int tries = 0;

	(void)state;
	lease_begin(&l, 10 * S, 4 * S, 0);
	for (now = lease_next_action_ns(&l); lease_due_action(&l, now) == LEASE_RENEW;
	     now = lease_next_action_ns(&l)) {
		now = lease_request_deadline(&l, now);
		assert_true(now <= l.stop_ns);
		lease_schedule_retry(&l, now);
		tries++;
	}
	assert_true(tries >= 2);
	assert_true(now == l.stop_ns);
	assert_true(l.end_ns < 10 * S);
}

/* During the outage, each request is either refused at some point or never gets a reply. */
static void check_outage(int64_t ttl, int64_t grace, int64_t outage, uint64_t *r)
{
	struct lease l;
	int64_t repair;

	lease_begin(&l, ttl, grace, 0);
	repair = l.renew_ns + outage;
	while (l.renew_ns < repair) {
		const int64_t limit = lease_request_deadline(&l, l.renew_ns);

		assert_int_equal(lease_due_action(&l, l.renew_ns), LEASE_RENEW);
		lease_schedule_retry(&l, seeded_below(r, 2) == 0 ? limit : l.renew_ns);
	}
	assert_true(l.stop_ns - l.renew_ns >= ttl / 100);
}

static void the_documented_store_outage_durations_do_not_stop_the_command(void **state)
{
	uint64_t r = seeded();

	(void)state;
	for (int i = 0; i < 1000; i++) {
		const int64_t ttl = LEASE_TTL_MIN_NS + (int64_t)seeded_below(&r, 60 * S);

		check_outage(ttl, lease_kill_after_max(ttl), ttl / 5, &r);
		check_outage(60 * S, 5 * S, 30 * S, &r);
	}
}

/* Consul grants a longer TTL under load, and may be configured to grant a shorter TTL. */
static void lease_uses_the_ttl_that_the_store_granted(void **state)
{
	struct lease l;

	(void)state;
	lease_begin(&l, 10 * S, 4 * S, 0);
	lease_begin(&l, 20 * S, 4 * S, 0);
	assert_true(l.end_ns > 19 * S && l.kill_ns - l.stop_ns == 4 * S);
	lease_begin(&l, 5 * S, 4 * S, 0);
	assert_true(l.end_ns < 5 * S);
	assert_true(l.kill_ns - l.stop_ns == 2 * S);
	assert_true(l.stop_ns > l.renew_ns);
}

/*
 * A randomized test.  The store starts a lease when the request arrives, and replies late or never.
 * The holder follows lease_due_action().  The lease must never expire in the store while the
 * command may still be running.
 */
static void no_command_outlives_its_lease(void **state)
{
	uint64_t r = seeded();

	(void)state;
	for (int i = 0; i < 20000; i++) {
		int64_t ttl = LEASE_TTL_MIN_NS + (int64_t)seeded_below(&r, 60 * S);
		int64_t grace = (int64_t)seeded_below(&r, (uint64_t)lease_kill_after_max(ttl) + 1);
		int64_t now = (int64_t)seeded_below(&r, 1000 * S);
		int64_t free_at = now + ttl; /* the earliest expiry in the store */
		struct lease l;

		lease_begin(&l, ttl, grace, now);
		for (int turns = 0; turns < 20; turns++) {
			int64_t sent =
			    lease_next_action_ns(&l) + (int64_t)seeded_below(&r, ttl / 10);
			int64_t until;

			now = sent;
			if (lease_due_action(&l, now) != LEASE_RENEW)
				break;
			until = lease_request_deadline(&l, now);
			now += (int64_t)seeded_below(&r, ttl / 5);
			if (now <= until) {
				free_at = sent + ttl;
				lease_begin(&l, ttl, grace, sent);
			} else {
				lease_schedule_retry(&l, until);
			}
		}
		assert_true(l.kill_ns < free_at);
		assert_true(l.kill_ns - l.stop_ns == grace);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lease_starts_when_the_request_is_sent),
	    cmocka_unit_test(command_gets_its_grace_period_and_is_killed_before_expiry),
	    cmocka_unit_test(an_aging_lease_is_first_held_then_renewed_then_given_up),
	    cmocka_unit_test(renewal_is_retried_until_the_stop_time),
	    cmocka_unit_test(the_documented_store_outage_durations_do_not_stop_the_command),
	    cmocka_unit_test(lease_uses_the_ttl_that_the_store_granted),
	    cmocka_unit_test(no_command_outlives_its_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* raft: the cluster's clock, which the state machine uses for expiry. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft_net.h"

/* Advances the time without sending ticks to the nodes. */
static void sleep_ms(struct raft_net *net, uint64_t ms)
{
	net->now += ms * NET_MS;
}

static uint64_t clock_of(const struct raft_net *net, uint64_t n)
{
	return raft_clock(net->node[n].raft, net->now);
}

static void clock_runs_only_while_there_is_a_leader(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	uint64_t was;

	(void)state;
	assert_int_equal(clock_of(net, 1), 0);
	assert_true(net_elect(net, 1));
	was = clock_of(net, 1);
	sleep_ms(net, 40);
	assert_int_equal(clock_of(net, 1), was + 40 * NET_MS);
	net_free(net);
}

/*
 * The clock of a suspended leader keeps running, independently of its successor's.  When it leads
 * again, the entries that the successor stamped must not appear older than they are.
 */
static void suspended_leader_does_not_make_the_clock_jump(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	uint64_t stamp, at;

	(void)state;
	assert_true(net_elect(net, 1));
	net_isolate(net, 1, true);
	sleep_ms(net, 5000);
	assert_true(net_elect(net, 2));
	assert_int_equal(net_propose(net, 2, "renew"), RAFT_OK);
	net_settle(net);
	stamp = clock_of(net, 2);
	at = net->now;
	net_isolate(net, 1, false);
	net_run(net, 500 * NET_MS);
	assert_int_equal(net_leader(net), 2);
	assert_int_equal(net_transfer(net, 2, 1), RAFT_OK);
	net_settle(net);
	assert_int_equal(net_leader(net), 1);
	assert_true(clock_of(net, 1) >= stamp);
	assert_true(clock_of(net, 1) - stamp <= net->now - at);
	net_free(net);
}

/*
 * Node 2 follows the isolated leader, so its clock runs ahead of the new leader's. When node 2
 * leads, the entries that the new leader stamped must not appear older than they are.
 */
static void cluster_clock_does_not_jump_when_a_follower_of_an_old_leader_takes_over(void **state)
{
	struct raft_net *net = net_new(5, NULL);
	uint64_t stamp, at;

	(void)state;
	assert_true(net_elect(net, 1));
	for (uint64_t n = 3; n <= 5; n++)
		net->cut[n][1] = net->cut[1][n] = net->cut[n][2] = net->cut[2][n] = true;
	sleep_ms(net, 280);
	net_tick(net, 1); /* a last heartbeat, which reaches only node 2 */
	net_settle(net);
	assert_true(net_elect(net, 3));
	assert_int_equal(net_propose(net, 3, "renew"), RAFT_OK);
	net_settle(net);
	stamp = clock_of(net, 3);
	at = net->now;
	assert_true(clock_of(net, 2) > stamp);
	for (uint64_t n = 3; n <= 5; n++)
		net->cut[n][1] = net->cut[1][n] = net->cut[n][2] = net->cut[2][n] = false;
	net_run(net, 200 * NET_MS);
	assert_int_equal(net_leader(net), 3);
	assert_int_equal(net_transfer(net, 3, 2), RAFT_OK);
	net_settle(net);
	assert_int_equal(net_leader(net), 2);
	assert_true(clock_of(net, 2) >= stamp);
	assert_true(clock_of(net, 2) - stamp <= net->now - at);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(clock_runs_only_while_there_is_a_leader),
	    cmocka_unit_test(suspended_leader_does_not_make_the_clock_jump),
	    cmocka_unit_test(
		cluster_clock_does_not_jump_when_a_follower_of_an_old_leader_takes_over),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

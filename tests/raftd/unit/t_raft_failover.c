/* raft: early elections after the leader's connections have closed, in simulated time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft_net.h"

static void disconnect_from(struct raft_net *net, uint64_t n, uint64_t peer)
{
	net_step(net, n, (struct raft_event){.type = RAFT_DISCONNECTED, .node = peer});
}

/* A set of followers has one bit for each follower, starting with node 2. */
static bool is_in_set(unsigned set, uint64_t n)
{
	return (set >> (n - 2) & 1) != 0;
}

static void disconnect_followers(struct raft_net *net, unsigned set)
{
	for (uint64_t n = 2; n <= net->count; n++)
		if (is_in_set(set, n))
			disconnect_from(net, n, 1);
}

/* Returns a cluster whose leader has died before its last entry reached the `lagging` set. */
static struct raft_net *cluster_with_dead_leader(unsigned count, unsigned lagging)
{
	struct raft_net *net = net_led(count, NULL);

	for (uint64_t n = 2; n <= count; n++)
		net->cut[1][n] = is_in_set(lagging, n);
	assert_int_equal(net_propose(net, 1, "x"), RAFT_OK);
	net_settle(net);
	net_crash(net, 1);
	return net;
}

static void assert_one_election(const struct raft_net *net)
{
	assert_true(net_leader(net) > 1);
	assert_int_equal(net_view(net, net_leader(net)).term, 3);
}

/* The `late` set sees its connections close 5 ms later, and no disk syncs for the first 45 ms. */
static void check_failover(unsigned count, unsigned lagging, unsigned late)
{
	struct raft_net *net = cluster_with_dead_leader(count, lagging);

	for (uint64_t n = 2; n <= count; n++)
		net->node[n].disk_waits = true;
	disconnect_followers(net, ~late);
	net_run(net, 5 * NET_MS);
	disconnect_followers(net, late);
	net_run(net, 40 * NET_MS);
	for (uint64_t n = 2; n <= count; n++) {
		net->node[n].disk_waits = false;
		net_sync_all(net, n);
	}
	net_settle(net);
	assert_one_election(net);
	net_free(net);
}

static void failover_takes_one_election_even_with_lagging_and_late_followers(void **state)
{
	(void)state;
	for (unsigned count = 3; count <= 5; count++)
		for (unsigned lagging = 0; lagging < 1u << (count - 1); lagging++)
			for (unsigned late = 0; late < 1u << (count - 1); late++)
				check_failover(count, lagging, late);
}

static void only_one_follower_requests_votes_when_all_time_out_together(void **state)
{
	(void)state;
	for (unsigned lagging = 0; lagging < 16; lagging++) {
		struct raft_net *net = cluster_with_dead_leader(5, lagging);

		net->sent[RAFT_VOTE] = 0;
		disconnect_followers(net, ~0u);
		net->now += 40 * NET_MS;
		for (uint64_t n = 5; n >= 2; n--)
			net_tick(net, n);
		net_settle(net);
		assert_one_election(net);
		assert_int_equal(net->sent[RAFT_VOTE], 4);
		net_free(net);
	}
}

static void the_next_voter_campaigns_if_the_first_is_down(void **state)
{
	struct raft_net *net = cluster_with_dead_leader(5, 0);

	(void)state;
	net_crash(net, 2);
	disconnect_followers(net, ~1u);
	net_run(net, 11 * NET_MS);
	assert_int_equal(net_leader(net), 3);
	net_free(net);
}

static void the_timeout_elects_a_leader_if_the_best_candidate_dies(void **state)
{
	struct raft_net *net = cluster_with_dead_leader(5, 0);

	(void)state;
	net->node[2].disk_waits = true;
	disconnect_followers(net, ~0u);
	net_run(net, NET_MS);
	net_crash(net, 2);
	net_run(net, 1200 * NET_MS);
	assert_true(net_leader(net) > 2);
	net_free(net);
}

/* Node 3 does not notice that its connection to the leader has closed. */
static void election_is_delayed_if_a_voter_does_not_notice_the_leader_disconnect(void **state)
{
	struct raft_net *net = cluster_with_dead_leader(3, 0);

	(void)state;
	disconnect_from(net, 2, 1);
	net_run(net, 299 * NET_MS);
	assert_int_equal(net_leader(net), 0);
	net_run(net, 2 * NET_MS);
	assert_one_election(net);
	net_free(net);
}

static void flapping_links_of_a_minority_do_not_depose_the_leader(void **state)
{
	struct raft_net *net = net_led(5, NULL);

	(void)state;
	for (uint64_t ms = 1; ms < 100; ms++) {
		disconnect_from(net, 2, 1);
		disconnect_from(net, 3, 1);
		disconnect_from(net, 4, 2);
		disconnect_from(net, 1, 2);
		net_run(net, ms * NET_MS);
	}
	assert_int_equal(net_leader(net), 1);
	assert_int_equal(net_view(net, 1).term, 2);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(failover_takes_one_election_even_with_lagging_and_late_followers),
	    cmocka_unit_test(only_one_follower_requests_votes_when_all_time_out_together),
	    cmocka_unit_test(the_next_voter_campaigns_if_the_first_is_down),
	    cmocka_unit_test(the_timeout_elects_a_leader_if_the_best_candidate_dies),
	    cmocka_unit_test(election_is_delayed_if_a_voter_does_not_notice_the_leader_disconnect),
	    cmocka_unit_test(flapping_links_of_a_minority_do_not_depose_the_leader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

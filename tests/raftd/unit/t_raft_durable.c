/* raft: votes and acknowledgements are sent only after the state is durable. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "raft_net.h"

/* The test network (raft_net) aborts if a granted vote is sent before it is durable. */
static void vote_is_sent_only_after_it_is_durable(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = net_message(net, RAFT_VOTE, 2, 1, 2);

	(void)state;
	net->now += 1000 * NET_MS;
	net->node[1].disk_waits = true;
	m.prev = (struct raft_point){1, 1};
	m.context = 5;
	net_receive(net, &m);
	assert_int_equal(net->sent[RAFT_VOTE_REPLY], 0);
	assert_int_equal(net_view(net, 1).vote, 2);
	assert_int_equal(net_view(net, 1).durable_vote, 0);
	net_sync_all(net, 1);
	assert_int_equal(net->sent[RAFT_VOTE_REPLY], 1);
	/* A repeated request gets an immediate reply, because the vote is already durable. */
	net_receive(net, &m);
	assert_int_equal(net->sent[RAFT_VOTE_REPLY], 2);
	net_free(net);
}

static void vote_that_is_not_yet_durable_is_not_sent_once_the_term_has_advanced(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = net_message(net, RAFT_VOTE, 2, 1, 2);

	(void)state;
	net->now += 1000 * NET_MS;
	net->node[1].disk_waits = true;
	m.prev = (struct raft_point){1, 1};
	net_receive(net, &m);
	net_append(net, (struct net_leader){3, 3}, (struct raft_point){1, 1}, NULL, 0);
	net_sync_all(net, 1);
	assert_int_equal(net->sent[RAFT_VOTE_REPLY], 0);
	net_free(net);
}

static void a_candidate_counts_its_own_vote_when_it_is_on_disk(void **state)
{
	struct raft_net *net = net_new(1, NULL);

	(void)state;
	net->node[1].disk_waits = true;
	/* A sole voter campaigns immediately. */
	assert_true(raft_deadline(net->node[1].raft) <= net->now);
	net_tick(net, 1);
	assert_int_equal(net_view(net, 1).role, RAFT_CANDIDATE);
	net_sync_all(net, 1);
	assert_int_equal(net_view(net, 1).role, RAFT_LEADER);
	assert_int_equal(net_view(net, 1).commit, 0);
	net_sync_all(net, 1);
	assert_int_equal(net_view(net, 1).commit, 2);
	assert_int_equal(net_propose(net, 1, "a"), RAFT_OK);
	assert_int_equal(net_view(net, 1).commit, 2);
	net_sync_all(net, 1);
	assert_int_equal(net_view(net, 1).commit, 3);
	net_free(net);
}

/* The leader sends entries at once, but counts itself toward the quorum only after its sync. */
static void leader_counts_itself_toward_the_quorum_only_after_its_own_sync(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->node[1].disk_waits = net->node[3].disk_waits = true;
	assert_int_equal(net_propose(net, 1, "a"), RAFT_OK);
	net_settle(net);
	assert_int_equal(net_view(net, 2).durable, 3);
	assert_int_equal(net_view(net, 1).commit, 2);
	net_sync_all(net, 1);
	assert_int_equal(net_view(net, 1).commit, 3);
	/* Two followers are a quorum without the leader. */
	assert_int_equal(net_propose(net, 1, "b"), RAFT_OK);
	net_settle(net);
	net_sync_all(net, 3);
	net_settle(net);
	assert_int_equal(net_view(net, 1).commit, 4);
	assert_int_equal(net_view(net, 1).durable, 3);
	net_free(net);
}

static void a_follower_acknowledges_as_its_writes_become_durable(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_view v;

	(void)state;
	net->node[2].disk_waits = true;
	net_propose(net, 1, "a");
	net_propose(net, 1, "b");
	net_settle(net);
	v = net_view(net, 1);
	assert_int_equal(net_peer(&v, 2)->match, 2);
	net_sync(net, 2, 1);
	net_settle(net);
	v = net_view(net, 1);
	assert_int_equal(net_peer(&v, 2)->match, 3);
	net_run(net, 60 * NET_MS); /* the heartbeat reply reports only durable entries */
	v = net_view(net, 1);
	assert_int_equal(net_peer(&v, 2)->match, 3);
	net_sync_all(net, 2);
	net_settle(net);
	v = net_view(net, 1);
	assert_int_equal(net_peer(&v, 2)->match, 4);
	net_free(net);
}

/* The ABA race: a sync report for an overwritten entry must not mark its replacement as durable. */
static void sync_of_an_overwritten_entry_does_not_mark_its_replacement_durable(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry old[3] = {net_entry(2, 2), net_entry(3, 2), net_entry(4, 2)};
	struct raft_entry new[3] = {net_entry(2, 3), net_entry(3, 3), net_entry(4, 3)};

	(void)state;
	net->node[1].disk_waits = true;
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, old, 3);
	net_append(net, (struct net_leader){3, 3}, (struct raft_point){1, 1}, new, 3);
	assert_int_equal(net_unsynced(net, 1), 2);
	net_sync(net, 1, 1);
	assert_int_equal(net_view(net, 1).durable, 1);
	assert_int_equal(net->sent[RAFT_APPEND_REPLY], 0);
	net_sync(net, 1, 1);
	assert_int_equal(net_view(net, 1).durable, 4);
	assert_int_equal(net->sent[RAFT_APPEND_REPLY], 1);
	net_free(net);
}

static void many_pending_writes_are_never_reported_durable_too_early(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->node[2].disk_waits = true;
	for (int i = 0; i < 200; i++) {
		net_propose(net, 1, "a");
		net_settle(net);
	}
	assert_int_equal(net_unsynced(net, 2), 200);
	net_sync(net, 2, 100);
	assert_int_equal(net_view(net, 2).durable, 102);
	net_sync(net, 2, 50);
	assert_uint_in_range(net_view(net, 2).durable, 129, 152);
	net_sync(net, 2, 50);
	assert_int_equal(net_view(net, 2).durable, 202);
	net_free(net);
}

static void committed_entries_survive_the_loss_of_unsynced_writes(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	for (int i = 0; i < 20; i++) {
		net_propose(net, 1, "a");
		net_settle(net);
	}
	for (uint64_t n = 1; n <= 3; n++)
		net_crash(net, n);
	for (uint64_t n = 1; n <= 3; n++)
		net_start(net, n);
	net_run(net, 2000 * NET_MS);
	assert_int_not_equal(net_leader(net), 0);
	assert_true(net_view(net, net_leader(net)).commit >= 23);
	net_free(net);
}

/* A leader with a hung disk still sends heartbeats, so it must step down by itself. */
static void leader_with_a_hung_disk_transfers_leadership(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->node[1].disk_waits = true;
	net_propose(net, 1, "a");
	net_run(net, 500 * NET_MS);
	assert_int_equal(net_leader(net), 1);
	net_run(net, 250 * NET_MS);
	assert_int_not_equal(net_leader(net), 1);
	assert_int_not_equal(net_leader(net), 0);
	assert_true(net->sent[RAFT_TIMEOUT_NOW] >= 1);
	assert_true(net_view(net, 1).stalled_ns > 600 * NET_MS);
	/* The node does not campaign while its disk hangs. */
	net_isolate(net, 1, true);
	net_run(net, 2000 * NET_MS);
	assert_int_equal(net_view(net, 1).role, RAFT_FOLLOWER);
	net_free(net);
}

static void node_with_a_hung_disk_grants_no_pre_vote(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_PREVOTE, 3, 2, 3);

	(void)state;
	net->node[2].disk_waits = true;
	net_propose(net, 1, "a");
	net_settle(net);
	net->now += 1000 * NET_MS;
	m.prev = (struct raft_point){9, 2};
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STICKY);
	net_sync_all(net, 2);
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_NOT_DROPPED);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(vote_is_sent_only_after_it_is_durable),
	    cmocka_unit_test(vote_that_is_not_yet_durable_is_not_sent_once_the_term_has_advanced),
	    cmocka_unit_test(a_candidate_counts_its_own_vote_when_it_is_on_disk),
	    cmocka_unit_test(leader_counts_itself_toward_the_quorum_only_after_its_own_sync),
	    cmocka_unit_test(a_follower_acknowledges_as_its_writes_become_durable),
	    cmocka_unit_test(sync_of_an_overwritten_entry_does_not_mark_its_replacement_durable),
	    cmocka_unit_test(many_pending_writes_are_never_reported_durable_too_early),
	    cmocka_unit_test(committed_entries_survive_the_loss_of_unsynced_writes),
	    cmocka_unit_test(leader_with_a_hung_disk_transfers_leadership),
	    cmocka_unit_test(node_with_a_hung_disk_grants_no_pre_vote),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

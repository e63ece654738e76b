/* raft: leadership transfer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft_net.h"

static void target_of_a_leadership_transfer_becomes_leader_at_once(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	assert_int_equal(net_transfer(net, 1, 3), RAFT_OK);
	net_settle(net);
	assert_int_equal(net_leader(net), 3);
	assert_int_equal(net_view(net, 3).term, 3);
	assert_int_equal(net_view(net, 1).leader, 3);
	assert_int_equal(net_view(net, 1).transfer_to, 0);
	assert_int_equal(net_propose(net, 3, "a"), RAFT_OK);
	net_free(net);
}

static void default_target_is_the_most_up_to_date_peer(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->cut[1][2] = true;
	net_propose(net, 1, "a");
	net_settle(net);
	assert_int_equal(net_transfer(net, 1, 0), RAFT_OK);
	assert_int_equal(net_view(net, 1).transfer_to, 3);
	net_free(net);
}

static void transfer_waits_until_the_target_has_the_whole_log(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->node[3].disk_waits = true;
	net_propose(net, 1, "a");
	net_settle(net);
	assert_int_equal(net_transfer(net, 1, 3), RAFT_OK);
	net_settle(net);
	assert_int_equal(net->sent[RAFT_TIMEOUT_NOW], 0);
	assert_int_equal(net_leader(net), 1);
	net_sync_all(net, 3);
	net->node[3].disk_waits = false;
	net_settle(net);
	assert_int_equal(net_leader(net), 3);
	net_free(net);
}

static void requests_are_refused_during_a_transfer(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_change add = {.type = RAFT_ADD, .id = 4};

	(void)state;
	assert_int_equal(net_transfer(net, 1, 3), RAFT_OK);
	assert_int_equal(net_propose(net, 1, "a"), RAFT_TRANSFERRING);
	assert_int_equal(net_change(net, 1, add), RAFT_TRANSFERRING);
	assert_int_equal(net_transfer(net, 1, 2), RAFT_TRANSFERRING);
	assert_int_equal(net_ask(net, 1, 1), RAFT_OK);
	net_free(net);
}

static void transfer_is_aborted_after_an_election_timeout(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net_isolate(net, 3, true);
	assert_int_equal(net_transfer(net, 1, 3), RAFT_OK);
	net_run(net, 299 * NET_MS);
	assert_int_equal(net_propose(net, 1, "a"), RAFT_TRANSFERRING);
	net_run(net, 2 * NET_MS);
	assert_int_equal(net_propose(net, 1, "a"), RAFT_OK);
	assert_true(net->sent[RAFT_TIMEOUT_NOW] > 1); /* the message was sent again */
	net_free(net);
}

static void invalid_transfers_are_refused(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_net *one = net_led(1, NULL);

	(void)state;
	assert_int_equal(net_transfer(net, 2, 3), RAFT_NOT_LEADER);
	assert_int_equal(net_transfer(net, 1, 1), RAFT_INVALID);
	assert_string_equal(net->node[1].why, "the node is already the leader");
	assert_int_equal(net_transfer(net, 1, 9), RAFT_INVALID);
	assert_string_equal(net->node[1].why, "the node is not a voter");
	assert_int_equal(net_transfer(one, 1, 0), RAFT_BUSY);
	net_free(net);
	net_free(one);
}

static void timeout_now_message_from_a_non_leader_is_dropped(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_TIMEOUT_NOW, 3, 2, 2);

	(void)state;
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_INVALID);
	m.term = 1;
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STALE);
	m.to = 1;
	m.term = 2;
	net_receive(net, &m);
	assert_int_equal(net->node[1].drop, RAFT_DROP_INVALID);
	net_settle(net);
	assert_int_equal(net_leader(net), 1);
	net_free(net);
}

static void transfer_to_a_removed_peer_is_refused(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_change remove = {.type = RAFT_REMOVE, .id = 3};

	(void)state;
	assert_int_equal(net_change(net, 1, remove), RAFT_OK);
	assert_int_equal(net_transfer(net, 1, 3), RAFT_INVALID);
	net_settle(net);
	assert_int_equal(net_propose(net, 1, "a"), RAFT_OK);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(target_of_a_leadership_transfer_becomes_leader_at_once),
	    cmocka_unit_test(default_target_is_the_most_up_to_date_peer),
	    cmocka_unit_test(transfer_waits_until_the_target_has_the_whole_log),
	    cmocka_unit_test(requests_are_refused_during_a_transfer),
	    cmocka_unit_test(transfer_is_aborted_after_an_election_timeout),
	    cmocka_unit_test(invalid_transfers_are_refused),
	    cmocka_unit_test(timeout_now_message_from_a_non_leader_is_dropped),
	    cmocka_unit_test(transfer_to_a_removed_peer_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

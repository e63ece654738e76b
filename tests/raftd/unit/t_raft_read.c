/* raft: a read sees every write that was acknowledged before the read was requested. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft_net.h"

static void leader_grants_a_read_after_a_heartbeat_round(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net_propose(net, 1, "a");
	net_settle(net);
	assert_int_equal(net_ask(net, 1, 7), RAFT_OK);
	assert_int_equal(net->node[1].reads, 0);
	net_settle(net);
	assert_int_equal(net->node[1].reads_granted, 1);
	assert_int_equal(net->node[1].read.context, 7);
	assert_int_equal(net->node[1].read.index, 3);
	net_free(net);
}

static void sole_voter_grants_a_read_at_once(void **state)
{
	struct raft_net *net = net_led(1, NULL);

	(void)state;
	assert_int_equal(net_ask(net, 1, 7), RAFT_OK);
	assert_int_equal(net->node[1].reads_granted, 1);
	net_free(net);
}

static void pending_reads_share_the_next_heartbeat_round(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	unsigned before = net->sent[RAFT_APPEND];

	(void)state;
	for (uint64_t i = 0; i < 100; i++)
		assert_int_equal(net_ask(net, 1, i), RAFT_OK);
	net_settle(net);
	assert_int_equal(net->node[1].reads_granted, 100);
	assert_int_equal(net->sent[RAFT_APPEND] - before, 4); /* two rounds to two peers */
	net_free(net);
}

/* A reply to a heartbeat round that began before the read does not confirm the read. */
static void reply_to_a_heartbeat_sent_before_a_read_does_not_confirm_the_read(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_APPEND_REPLY, 2, 1, 2);

	(void)state;
	net->mute[RAFT_APPEND] = true;
	net_ask(net, 1, 1);
	m.granted = true;
	m.prev = (struct raft_point){2, 2};
	m.context = net->newest[RAFT_APPEND].context - 1;
	net_receive(net, &m);
	assert_int_equal(net->node[1].reads, 0);
	m.context++;
	net_receive(net, &m);
	assert_int_equal(net->node[1].reads_granted, 1);
	/* A reply to a round that has not started yet is invalid. */
	m.context = 1000;
	net_receive(net, &m);
	assert_int_equal(net->node[1].drop, RAFT_DROP_INVALID);
	net_free(net);
}

/* A leader does not know the commit index until it has committed an entry of its term. */
static void read_waits_for_a_commit_in_the_current_term(void **state)
{
	struct raft_net *net = net_new(3, NULL);

	(void)state;
	net->node[1].disk_waits = false;
	net->mute[RAFT_APPEND] = true;
	assert_true(net_elect(net, 1));
	assert_int_equal(net_ask(net, 1, 1), RAFT_OK);
	net->mute[RAFT_APPEND] = false;
	net_settle(net);
	assert_int_equal(net->node[1].reads, 0);
	net_run(net, 120 * NET_MS);
	assert_int_equal(net->node[1].reads_granted, 1);
	assert_int_equal(net->node[1].read.index, 2);
	net_free(net);
}

static void deposed_leader_grants_no_read(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net_isolate(net, 1, true);
	assert_int_equal(net_ask(net, 1, 1), RAFT_OK);
	net_run(net, 1500 * NET_MS);
	assert_int_not_equal(net_leader(net), 1);
	assert_int_equal(net->node[1].reads, 1);
	assert_false(net->node[1].read.granted);
	assert_int_equal(net_ask(net, 1, 1), RAFT_NOT_LEADER);
	net_free(net);
}

static void follower_requests_the_read_index_from_its_leader(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net_propose(net, 1, "a");
	net_settle(net);
	for (uint64_t i = 0; i < 10; i++)
		assert_int_equal(net_ask(net, 2, i), RAFT_OK);
	net_settle(net);
	assert_int_equal(net->node[2].reads_granted, 10);
	assert_int_equal(net->node[2].read.index, 3);
	assert_int_equal(net->sent[RAFT_READ], 2); /* the first read, then the rest as one batch */
	net_free(net);
}

static void lost_read_request_is_retried_and_then_fails(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->mute[RAFT_READ] = true;
	net_ask(net, 2, 1);
	net_run(net, 20 * NET_MS);
	net->mute[RAFT_READ] = false;
	net_run(net, 60 * NET_MS);
	assert_int_equal(net->node[2].reads_granted, 1);
	net->mute[RAFT_READ_REPLY] = true;
	net_ask(net, 2, 2);
	net_run(net, 400 * NET_MS);
	assert_int_equal(net->node[2].reads, 2);
	assert_false(net->node[2].read.granted);
	net_free(net);
}

static void unsolicited_read_reply_is_dropped(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_READ_REPLY, 1, 2, 2);

	(void)state;
	m.granted = true;
	m.context = 1;
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STALE);
	net->mute[RAFT_READ] = true;
	net_ask(net, 2, 1);
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STALE);
	m.context = net->newest[RAFT_READ].context;
	m.from = 3; /* Node 3 is not the leader. */
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STALE);
	assert_int_equal(net->node[2].reads, 0);
	net_free(net);
}

static void non_leader_refuses_a_read_request(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_READ, 3, 2, 2);

	(void)state;
	m.context = 5;
	net_receive(net, &m);
	assert_false(net->newest[RAFT_READ_REPLY].granted);
	assert_int_equal(net->newest[RAFT_READ_REPLY].context, 5);
	/* A leader refuses a read request from a non-member. */
	m.to = 1;
	m.from = 6;
	net_receive(net, &m);
	assert_false(net->newest[RAFT_READ_REPLY].granted);
	net_free(net);
}

static void reads_beyond_the_limit_of_pending_reads_are_refused(void **state)
{
	const struct raft_config cfg = {.reads = 3};
	struct raft_net *net = net_led(3, &cfg);
	struct raft_message m = net_message(net, RAFT_READ, 3, 1, 2);

	(void)state;
	for (uint64_t i = 0; i < 3; i++)
		assert_int_equal(net_ask(net, 1, i), RAFT_OK);
	assert_int_equal(net_ask(net, 1, 4), RAFT_BUSY);
	net_receive(net, &m);
	assert_false(net->newest[RAFT_READ_REPLY].granted);
	net_settle(net);
	assert_int_equal(net->node[1].reads_granted, 3);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(leader_grants_a_read_after_a_heartbeat_round),
	    cmocka_unit_test(sole_voter_grants_a_read_at_once),
	    cmocka_unit_test(pending_reads_share_the_next_heartbeat_round),
	    cmocka_unit_test(reply_to_a_heartbeat_sent_before_a_read_does_not_confirm_the_read),
	    cmocka_unit_test(read_waits_for_a_commit_in_the_current_term),
	    cmocka_unit_test(deposed_leader_grants_no_read),
	    cmocka_unit_test(follower_requests_the_read_index_from_its_leader),
	    cmocka_unit_test(lost_read_request_is_retried_and_then_fails),
	    cmocka_unit_test(unsolicited_read_reply_is_dropped),
	    cmocka_unit_test(non_leader_refuses_a_read_request),
	    cmocka_unit_test(reads_beyond_the_limit_of_pending_reads_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

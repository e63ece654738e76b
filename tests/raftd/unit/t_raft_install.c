/* raft: receiving a snapshot, message by message.  Node 1 follows node 2 or 3. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

#include "raft_net.h"

static struct raft_conf three(void)
{
	struct raft_conf c = {.count = 3};

	for (unsigned i = 0; i < 3; i++)
		c.member[i] = (struct raft_member){.id = i + 1, .voter = true, .was_voter = true};
	return c;
}

static struct raft_message chunk(struct raft_net *net, struct raft_point point,
                                 const struct raft_conf *conf)
{
	struct raft_message m = net_message(net, RAFT_SNAPSHOT, 2, 1, 3);

	m.prev = point;
	m.conf = conf;
	m.size = 10;
	m.sum = net->state[point.index] = 99;
	m.data = (struct span){"0123456789", 10};
	return m;
}

static struct raft_net *with_log(unsigned count, uint64_t term)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry e[8];

	for (unsigned i = 0; i < count; i++)
		e[i] = net_entry(2 + i, term);
	net_append(net, (struct net_leader){3, term}, (struct raft_point){1, 1}, e, count);
	return net;
}

/* If the log has another term at the snapshot's index, the whole log is invalid. */
static void log_that_conflicts_with_the_snapshot_is_dropped(void **state)
{
	struct raft_net *net = with_log(8, 2);
	struct raft_conf conf = three();
	struct raft_message m = chunk(net, (struct raft_point){5, 3}, &conf);

	(void)state;
	net_receive(net, &m);
	assert_int_equal(net->node[1].resets, 1);
	assert_int_equal(net_view(net, 1).last.index, 5);
	assert_int_equal(net_view(net, 1).last.term, 3);
	assert_int_equal(net_view(net, 1).durable, 5);
	assert_true(net->newest[RAFT_SNAPSHOT_REPLY].granted);
	net_free(net);
}

/*
 * If the log has the snapshot's term at its index, the later entries are kept and the snapshot is
 * not fetched.
 */
static void log_that_matches_the_snapshot_is_kept(void **state)
{
	struct raft_net *net = with_log(8, 2);
	struct raft_conf conf = three();
	struct raft_message m = chunk(net, (struct raft_point){5, 2}, &conf);

	(void)state;
	net->state[5] = 0;
	net_receive(net, &m);
	assert_int_equal(net->node[1].resets, 0);
	assert_int_equal(net_view(net, 1).last.index, 9);
	assert_int_equal(net_view(net, 1).commit, 5);
	assert_true(net->newest[RAFT_SNAPSHOT_REPLY].granted);
	net_free(net);
}

/* Entries that arrive while the snapshot is being loaded are kept too. */
static void installed_snapshot_keeps_the_later_entries(void **state)
{
	struct raft_net *net = with_log(8, 2);
	struct raft_snapshot s = {.point = {5, 2}, .conf = three(), .sum = 99};

	(void)state;
	net->node[1].applied = net->node[1].commit = 5;
	net->node[1].snapshot = s;
	net->node[1].has_snapshot = true;
	net_step(net, 1, (struct raft_event){.type = RAFT_INSTALLED, .snapshot = &s});
	assert_int_equal(net->node[1].resets, 0);
	assert_int_equal(net_view(net, 1).last.index, 9);
	assert_int_equal(net_view(net, 1).snapshot.index, 5);
	/* A snapshot from before the commit index changes nothing. */
	s.point = (struct raft_point){3, 2};
	net_step(net, 1, (struct raft_event){.type = RAFT_INSTALLED, .snapshot = &s});
	assert_int_equal(net_view(net, 1).snapshot.index, 5);
	net_free(net);
}

static void snapshot_older_than_the_commit_index_is_not_fetched(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_conf conf = three();
	struct raft_message m;

	(void)state;
	for (unsigned i = 0; i < 5; i++) {
		net_propose(net, 1, "a");
		net_settle(net);
	}
	net_run(net, 60 * NET_MS);
	m = chunk(net, (struct raft_point){3, 2}, &conf);
	m.from = 1;
	m.to = 2;
	m.term = 2;
	net_receive(net, &m);
	assert_true(net->newest[RAFT_SNAPSHOT_REPLY].granted);
	assert_int_equal(net_view(net, 2).last.index, 7);
	assert_int_equal(net->node[2].received, 0);
	net_free(net);
}

/* A node neither appends nor commits entries while it loads a snapshot. */
static void nothing_is_appended_while_a_snapshot_is_loaded(void **state)
{
	struct raft_net *net = with_log(0, 3);
	struct raft_conf conf = three();
	struct raft_message m = chunk(net, (struct raft_point){5, 3}, &conf);
	struct raft_entry e = net_entry(2, 3);

	(void)state;
	m.from = 3;
	net->node[1].keeps_chunks = true;
	net_receive(net, &m);
	net_append(net, (struct net_leader){3, 3}, (struct raft_point){1, 1}, &e, 1);
	assert_int_equal(net_view(net, 1).last.index, 1);
	assert_int_equal(net->node[1].drop, RAFT_NOT_DROPPED);
	/* The node does not campaign either, and it replies to a duplicate chunk. */
	net_receive(net, &m);
	net->now += 2000 * NET_MS;
	net_tick(net, 1);
	assert_int_equal(net_view(net, 1).role, RAFT_FOLLOWER);
	net_store(net, 1);
	assert_int_equal(net_view(net, 1).last.index, 5);
	net_free(net);
}

static void out_of_order_chunk_gets_a_reply_with_the_current_offset(void **state)
{
	struct raft_net *net = with_log(0, 3);
	struct raft_conf conf = three();
	struct raft_message m = chunk(net, (struct raft_point){5, 3}, &conf);

	(void)state;
	m.from = 3;
	m.data.len = 4;
	net_receive(net, &m);
	assert_int_equal(net->newest[RAFT_SNAPSHOT_REPLY].offset, 4);
	m.offset = 6;
	net_receive(net, &m);
	assert_int_equal(net->node[1].received, 4);
	assert_int_equal(net->newest[RAFT_SNAPSHOT_REPLY].offset, 4);
	m.offset = 4;
	net_receive(net, &m);
	m.offset = 8;
	m.data.len = 2;
	net_receive(net, &m);
	assert_int_equal(net->node[1].applied, 5);
	net_free(net);
}

static void invalid_chunks_are_dropped(void **state)
{
	struct raft_net *net = with_log(0, 3);
	struct raft_conf conf = three();
	struct raft_message good = chunk(net, (struct raft_point){5, 3}, &conf);
	struct raft_message bad[6];

	(void)state;
	good.from = 3;
	for (int i = 0; i < 6; i++)
		bad[i] = good;
	bad[0].offset = 11;
	bad[1].offset = 3; /* The chunk's 10 bytes now end beyond the snapshot. */
	bad[2].conf = NULL;
	bad[3].prev = (struct raft_point){0, 0};
	bad[4].prev.term = 4;
	bad[5].size = UINT64_MAX;
	for (int i = 0; i < 6; i++) {
		net_step(net, 1, (struct raft_event){.type = RAFT_RECEIVE, .message = &bad[i]});
		assert_int_equal(net->node[1].drop, RAFT_DROP_INVALID);
	}
	good.from = 2; /* Node 2 is not the leader. */
	net_receive(net, &good);
	assert_int_equal(net->node[1].drop, RAFT_DROP_INVALID);
	net_free(net);
}

/* After a crash between saving the snapshot and resetting the log, the log ends too early. */
static void node_whose_log_ends_before_its_snapshot_starts_from_the_snapshot(void **state)
{
	struct raft_net *net = with_log(3, 2);
	struct net_node *node = &net->node[1];

	(void)state;
	net_crash(net, 1);
	node->snapshot = (struct raft_snapshot){.point = {9, 3}, .conf = three(), .sum = 5};
	node->has_snapshot = true;
	net_start(net, 1);
	assert_int_equal(net_view(net, 1).last.index, 9);
	assert_int_equal(net_view(net, 1).term, 3);
	net_tick(net, 1);
	assert_int_equal(node->resets, 1);
	assert_int_equal(node->disk.base.index, 9);
	assert_int_equal(node->disk.term, 3);
	net_free(net);
}

static void snapshot_of_uncommitted_entries_stops_the_node(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_snapshot s = {.point = {9, 2}, .conf = three()};

	(void)state;
	net_step(net, 1, (struct raft_event){.type = RAFT_SNAPSHOT_TAKEN, .snapshot = &s});
	assert_true(net->node[1].stopped);
	assert_int_equal(net->node[1].failure.code, EINVAL);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(log_that_conflicts_with_the_snapshot_is_dropped),
	    cmocka_unit_test(log_that_matches_the_snapshot_is_kept),
	    cmocka_unit_test(installed_snapshot_keeps_the_later_entries),
	    cmocka_unit_test(snapshot_older_than_the_commit_index_is_not_fetched),
	    cmocka_unit_test(nothing_is_appended_while_a_snapshot_is_loaded),
	    cmocka_unit_test(out_of_order_chunk_gets_a_reply_with_the_current_offset),
	    cmocka_unit_test(invalid_chunks_are_dropped),
	    cmocka_unit_test(node_whose_log_ends_before_its_snapshot_starts_from_the_snapshot),
	    cmocka_unit_test(snapshot_of_uncommitted_entries_stops_the_node),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* raft: entries reach a quorum, and are committed once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>

#include "raft_net.h"

static void proposals_are_committed_on_all_nodes(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	for (int i = 0; i < 10; i++)
		assert_int_equal(net_propose(net, 1, "hello"), RAFT_OK);
	net_settle(net);
	for (unsigned n = 1; n <= 3; n++)
		assert_int_equal(net_view(net, n).commit, 12);
	assert_int_equal(net_propose(net, 2, "no"), RAFT_NOT_LEADER);
	net_free(net);
}

static void appends_are_pipelined(void **state)
{
	const struct raft_config cfg = {.inflight = 4};
	struct raft_net *net = net_led(3, &cfg);
	struct raft_view v;

	(void)state;
	for (int i = 0; i < 10; i++)
		assert_int_equal(net_propose(net, 1, "hello"), RAFT_OK);
	v = net_view(net, 1);
	assert_int_equal(v.peers[0].state, RAFT_REPLICATE);
	assert_int_equal(v.peers[0].inflight, 4);
	assert_int_equal(v.peers[0].next, 7);
	net_settle(net);
	v = net_view(net, 1);
	assert_int_equal(v.commit, 12);
	assert_int_equal(v.peers[0].inflight, 0);
	assert_int_equal(v.peers[0].inflight_bytes, 0);
	net_free(net);
}

/* This is the scenario of figure 8 in the Raft paper. */
static void old_term_entry_commits_only_with_an_entry_of_the_current_term(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message ack;

	(void)state;
	net->mute[RAFT_APPEND] = true;
	assert_int_equal(net_propose(net, 1, "old"), RAFT_OK); /* index 3, term 2 */
	net_crash(net, 1);
	net_start(net, 1);
	net_run(net, 300 * NET_MS);
	assert_true(net_elect(net, 1)); /* its log is the longest; the no-op is index 4, term 3 */
	ack = net_message(net, RAFT_APPEND_REPLY, 2, 1, 3);
	ack.granted = true;
	ack.prev = (struct raft_point){3, 2};
	net_receive(net, &ack);
	assert_int_equal(net_view(net, 1).commit, 0);
	assert_int_equal(raft_term_at(net->node[1].raft, 3), 2);
	ack.prev = (struct raft_point){4, 3};
	net_receive(net, &ack);
	assert_int_equal(net_view(net, 1).commit, 4);
	net_free(net);
}

/* Truncating the log on a delayed append would lose acknowledged entries. */
static void late_shorter_append_truncates_nothing(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry e[3] = {net_entry(2, 2), net_entry(3, 2), net_entry(4, 2)};

	(void)state;
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, e, 3);
	assert_int_equal(net_view(net, 1).last.index, 4);
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, e, 1);
	assert_int_equal(net->node[1].drop, RAFT_NOT_DROPPED);
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, NULL, 0);
	assert_int_equal(net_view(net, 1).last.index, 4);
	/* A new leader that has the same entries truncates nothing either. */
	net_append(net, (struct net_leader){3, 3}, (struct raft_point){1, 1}, e, 1);
	assert_int_equal(net->node[1].drop, RAFT_NOT_DROPPED);
	assert_int_equal(net_view(net, 1).last.index, 4);
	assert_int_equal(net->node[1].truncates, 0);
	net_free(net);
}

static void conflict_truncates_from_the_first_differing_term(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry old[3] = {net_entry(2, 2), net_entry(3, 2), net_entry(4, 2)};
	struct raft_entry new[2] = {net_entry(2, 2), net_entry(3, 3)};

	(void)state;
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, old, 3);
	net_append(net, (struct net_leader){2, 3}, (struct raft_point){1, 1}, new, 2);
	assert_int_equal(net_view(net, 1).last.index, 3);
	assert_int_equal(net_view(net, 1).last.term, 3);
	assert_int_equal(raft_term_at(net->node[1].raft, 2), 2);
	assert_int_equal(net->node[1].truncates, 1);
	assert_int_equal(net->node[1].disk.count, 3);
	net_free(net);
}

/* Leftover entries from an older leader must not be committed. */
static void follower_commits_only_entries_that_match_the_leader(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry old[3] = {net_entry(2, 2), net_entry(3, 2), net_entry(4, 2)};
	struct raft_message m;

	(void)state;
	net_append(net, (struct net_leader){2, 2}, (struct raft_point){1, 1}, old, 3);
	m = net_message(net, RAFT_APPEND, 2, 1, 3);
	m.prev = (struct raft_point){2, 2};
	/* This index refers to the new leader's log, where entries 3 and 4 may differ. */
	m.commit = 4;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).commit, 2);
	net_free(net);
}

/* Committed entries count as matching, even after a compaction. */
static void append_before_the_commit_index_gets_a_reply_and_changes_nothing(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m;
	unsigned sent;

	(void)state;
	net_propose(net, 1, "a");
	net_run(net, 60 * NET_MS);
	assert_int_equal(net_view(net, 2).commit, 3);
	sent = net->sent[RAFT_APPEND_REPLY];
	m = net_message(net, RAFT_APPEND, 1, 2, 2);
	m.context = 1;
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_NOT_DROPPED);
	assert_int_equal(net->sent[RAFT_APPEND_REPLY], sent + 1);
	assert_int_equal(net_view(net, 2).commit, 3);
	assert_int_equal(net_view(net, 2).last.index, 3);
	net_free(net);
}

static void follower_stops_if_its_leader_contradicts_a_committed_entry(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_entry e = net_entry(2, 3);
	struct raft_message m = net_message(net, RAFT_APPEND, 2, 3, 3);

	(void)state;
	net_run(net, 60 * NET_MS);
	assert_int_equal(net_view(net, 3).commit, 2);
	m.prev = (struct raft_point){1, 1};
	m.entries = &e;
	m.count = 1;
	net_receive(net, &m);
	assert_true(net->node[3].stopped);
	assert_int_equal(net->node[3].failure.code, EBADMSG);
	net_free(net);
}

/* In the search for the last matching entry, both leader and follower skip a term in one step. */
static void conflict_backtracking_skips_whole_terms(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_entry mine[20];
	unsigned before;

	(void)state;
	/* Node 1 has ten entries of term 2 and ten of term 3 that nobody else has. */
	for (int i = 0; i < 20; i++)
		mine[i] = net_entry(2 + i, i < 10 ? 2 : 3);
	net_append(net, (struct net_leader){2, 3}, (struct raft_point){1, 1}, mine, 20);
	net_isolate(net, 1, true);
	for (uint64_t n = 2; n <= 3; n++) {
		struct raft_message m = net_message(net, RAFT_APPEND_REPLY, 1, n, 5);

		net_receive(net, &m);
	}
	net_run(net, 1000 * NET_MS);
	assert_int_not_equal(net_leader(net), 0);
	for (int i = 0; i < 30; i++)
		net_propose(net, net_leader(net), "x");
	net_settle(net);
	net_crash(net, 1);
	net_isolate(net, 1, false);
	net_start(net, 1);
	before = net->sent[RAFT_APPEND_REPLY];
	net_run(net, 300 * NET_MS);
	assert_int_equal(net_view(net, 1).last.index, net_view(net, 2).last.index);
	assert_true(net->sent[RAFT_APPEND_REPLY] - before < 40);
	net_free(net);
}

static void lost_appends_are_sent_again(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net->mute[RAFT_APPEND] = true;
	net_propose(net, 1, "a");
	net_propose(net, 1, "b");
	net->mute[RAFT_APPEND] = false;
	net_run(net, 100 * NET_MS);
	assert_int_equal(net_view(net, 3).commit, 4);
	/* Lost replies are tolerated too. */
	net->mute[RAFT_APPEND_REPLY] = true;
	net_propose(net, 1, "c");
	net_settle(net);
	net->mute[RAFT_APPEND_REPLY] = false;
	net_run(net, 100 * NET_MS);
	assert_int_equal(net_view(net, 1).commit, 5);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(proposals_are_committed_on_all_nodes),
	    cmocka_unit_test(appends_are_pipelined),
	    cmocka_unit_test(old_term_entry_commits_only_with_an_entry_of_the_current_term),
	    cmocka_unit_test(late_shorter_append_truncates_nothing),
	    cmocka_unit_test(conflict_truncates_from_the_first_differing_term),
	    cmocka_unit_test(follower_commits_only_entries_that_match_the_leader),
	    cmocka_unit_test(append_before_the_commit_index_gets_a_reply_and_changes_nothing),
	    cmocka_unit_test(follower_stops_if_its_leader_contradicts_a_committed_entry),
	    cmocka_unit_test(conflict_backtracking_skips_whole_terms),
	    cmocka_unit_test(lost_appends_are_sent_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

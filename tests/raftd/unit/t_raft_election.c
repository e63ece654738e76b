/* raft: leader election. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "raft_net.h"

static const struct raft_point first = {1, 1};

static struct raft_message ask(const struct raft_net *net, enum raft_message_type type,
                               uint64_t from, uint64_t term)
{
	struct raft_message m = net_message(net, type, from, 1, term);

	m.prev = first;
	m.context = 9;
	return m;
}

static void first_node_to_time_out_becomes_leader(void **state)
{
	struct raft_net *net = net_new(3, NULL);

	(void)state;
	assert_true(net_elect(net, 2));
	assert_int_equal(net_view(net, 1).leader, 2);
	assert_int_equal(net_view(net, 3).leader, 2);
	assert_int_equal(net_view(net, 1).commit, 2);
	net_free(net);
}

static void undisturbed_cluster_elects_a_stable_leader(void **state)
{
	struct raft_net *net = net_new(5, NULL);
	uint64_t leader;
	uint64_t term;

	(void)state;
	net_run(net, 3000 * NET_MS);
	leader = net_leader(net);
	assert_int_not_equal(leader, 0);
	term = net_view(net, leader).term;
	net_run(net, 10000 * NET_MS);
	assert_int_equal(net_view(net, leader).term, term);
	assert_int_equal(net_leader(net), leader);
	net_free(net);
}

static void single_node_becomes_leader_at_once(void **state)
{
	struct raft_net *net = net_new(1, NULL);

	(void)state;
	net_run(net, 0);
	assert_int_equal(net_leader(net), 1);
	assert_int_equal(net_view(net, 1).commit, 2);
	assert_true(raft_deadline(net->node[1].raft) == UINT64_MAX);
	net_free(net);
}

static void node_without_a_configuration_does_not_campaign(void **state)
{
	struct raft_net *net = net_new(1, NULL);
	uint64_t n = net_join(net);

	(void)state;
	assert_true(raft_deadline(net->node[n].raft) == UINT64_MAX);
	net->now += 10000 * NET_MS;
	net_tick(net, n);
	assert_int_equal(net_view(net, n).role, RAFT_FOLLOWER);
	assert_int_equal(net_view(net, n).term, 0);
	net_free(net);
}

/* Nodes with equal timeouts would split the vote in every election. */
static void election_timeout_is_randomized_each_time(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	uint64_t seen[8];

	(void)state;
	net_isolate(net, 1, true);
	for (int i = 0; i < 8; i++) {
		uint64_t at = raft_deadline(net->node[1].raft);

		seen[i] = at - net->now;
		assert_uint_in_range(seen[i], 300 * NET_MS, 600 * NET_MS);
		for (int j = 0; j < i; j++)
			assert_int_not_equal(seen[i], seen[j]);
		net->now = at;
		net_tick(net, 1);
	}
	net_free(net);
}

/*
 * With pre-vote, an isolated node keeps its term, so it does not disrupt the cluster on its return.
 */
static void a_node_that_was_cut_off_does_not_raise_the_term(void **state)
{
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	net_isolate(net, 3, true);
	net_run(net, 5000 * NET_MS);
	assert_int_equal(net_view(net, 3).role, RAFT_PRECANDIDATE);
	assert_int_equal(net_view(net, 3).term, 2);
	net_isolate(net, 3, false);
	net_run(net, 1000 * NET_MS);
	assert_int_equal(net_leader(net), 1);
	assert_int_equal(net_view(net, 1).term, 2);
	assert_int_equal(net_view(net, 3).leader, 1);
	net_free(net);
}

static void a_pre_vote_changes_neither_term_nor_vote(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = ask(net, RAFT_PREVOTE, 2, 7);

	(void)state;
	net->now += 1000 * NET_MS;
	net_receive(net, &m);
	assert_int_equal(net->node[1].drop, RAFT_NOT_DROPPED);
	assert_int_equal(net_view(net, 1).term, 1);
	assert_int_equal(net_view(net, 1).vote, 0);
	net_free(net);
}

/* A late reply to a pre-vote must not count as a vote. */
static void vote_reply_that_matches_no_current_request_is_dropped(void **state)
{
	struct raft_net *net = net_new(5, NULL);
	struct raft_message m;

	(void)state;
	net->mute[RAFT_VOTE] = true;
	net_elect(net, 1);
	assert_int_equal(net_view(net, 1).role, RAFT_CANDIDATE);
	for (uint64_t from = 2; from <= 5; from++) {
		m = ask(net, RAFT_VOTE_REPLY, from, 2);
		m.granted = true;
		net_receive(net, &m);
		assert_int_equal(net->node[1].drop, RAFT_DROP_STALE);
		m.type = RAFT_PREVOTE_REPLY;
		net_receive(net, &m);
		assert_int_equal(net->node[1].drop, RAFT_DROP_STALE);
	}
	assert_int_equal(net_view(net, 1).role, RAFT_CANDIDATE);
	net_free(net);
}

static void follower_with_a_live_leader_ignores_vote_requests(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_VOTE, 3, 2, 9);

	(void)state;
	m.prev = (struct raft_point){9, 8};
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STICKY);
	assert_int_equal(net_view(net, 2).term, 2);
	m.type = RAFT_PREVOTE;
	net_receive(net, &m);
	assert_int_equal(net->node[2].drop, RAFT_DROP_STICKY);
	/* A leader that is in contact with a quorum also ignores vote requests. */
	m.type = RAFT_VOTE;
	m.to = 1;
	net_receive(net, &m);
	assert_int_equal(net->node[1].drop, RAFT_DROP_STICKY);
	/* A vote request for a leadership transfer is not ignored. */
	m.forced = true;
	m.to = 2;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 2).vote, 3);
	net_free(net);
}

/* The node may have heard from a leader just before it restarted. */
static void newly_started_node_ignores_vote_requests(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = ask(net, RAFT_VOTE, 2, 2);

	(void)state;
	net->now += 299 * NET_MS;
	net_receive(net, &m);
	assert_int_equal(net->node[1].drop, RAFT_DROP_STICKY);
	net->now += 1 * NET_MS;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).vote, 2);
	net_free(net);
}

static void vote_requires_an_up_to_date_log(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	const struct raft_entry own[2] = {net_entry(2, 2), net_entry(3, 2)};
	const struct {
		struct raft_point last;
		bool good;
	} cases[] = {
	    {{2, 2}, false}, {{9, 1}, false}, {{3, 2}, true}, {{4, 2}, true}, {{1, 3}, true},
	};

	(void)state;
	net_append(net, (struct net_leader){2, 2}, first, own, 2);
	for (unsigned i = 0; i < 5; i++) {
		struct raft_message m = ask(net, RAFT_VOTE, 3, 10 + i);

		net->now += 1000 * NET_MS;
		m.prev = cases[i].last;
		net_receive(net, &m);
		assert_int_equal(net_view(net, 1).term, 10 + i);
		assert_int_equal(net_view(net, 1).vote, cases[i].good ? 3 : 0);
	}
	net_free(net);
}

static void node_votes_once_per_term(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = ask(net, RAFT_VOTE, 2, 5);

	(void)state;
	net->now += 1000 * NET_MS;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).vote, 2);
	m.from = 3;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).vote, 2);
	/* A restart does not allow a second vote. */
	net_crash(net, 1);
	net_start(net, 1);
	net->now += 1000 * NET_MS;
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).vote, 2);
	net_free(net);
}

/* A candidate that lost its log in a crash asks again in the same term. */
static void repeated_vote_request_is_checked_against_the_log_again(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	const struct raft_entry own = net_entry(2, 2);
	struct raft_message m = ask(net, RAFT_VOTE, 2, 5);
	unsigned before;

	(void)state;
	net_append(net, (struct net_leader){3, 2}, first, &own, 1);
	net->now += 1000 * NET_MS;
	m.prev = (struct raft_point){2, 2};
	net_receive(net, &m);
	assert_int_equal(net_view(net, 1).vote, 2);
	before = net->sent[RAFT_VOTE_REPLY];
	m.prev = first;
	net_receive(net, &m);
	assert_int_equal(net->sent[RAFT_VOTE_REPLY], before + 1);
	assert_false(net->newest[RAFT_VOTE_REPLY].granted);
	net_free(net);
}

static void a_leader_that_hears_no_quorum_steps_down(void **state)
{
	struct raft_net *net = net_led(5, NULL);

	(void)state;
	net_isolate(net, 1, true);
	net->now += 310 * NET_MS;
	net_tick(net, 1);
	assert_int_equal(net_view(net, 1).role, RAFT_FOLLOWER);
	assert_int_equal(net_view(net, 1).term, 2);
	assert_int_equal(net_view(net, 1).leader, 0);
	net_free(net);
}

/* The node has a higher term than the leader, and reports that term in its reply. */
static void node_with_a_higher_term_rejoins_the_cluster(void **state)
{
	struct raft_net *net = net_led(3, NULL);
	struct raft_message m = net_message(net, RAFT_VOTE_REPLY, 2, 3, 9);

	(void)state;
	net_isolate(net, 3, true);
	net_receive(net, &m);
	assert_int_equal(net_view(net, 3).term, 9);
	net_run(net, 3000 * NET_MS);
	assert_int_equal(net_leader(net), 1);
	net_isolate(net, 3, false);
	net_run(net, 3000 * NET_MS);
	assert_int_not_equal(net_leader(net), 0);
	assert_true(net_view(net, 1).term >= 10);
	assert_int_equal(net_view(net, 3).leader, net_leader(net));
	net_free(net);
}

/* The node with the highest term has the worst log; those with good logs learn its term. */
static void node_with_a_higher_term_but_an_older_log_does_not_become_leader(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	struct raft_message m = net_message(net, RAFT_VOTE_REPLY, 2, 1, 9);
	const struct raft_entry good = net_entry(2, 2);

	(void)state;
	for (uint64_t n = 2; n <= 3; n++) {
		struct raft_message a = net_message(net, RAFT_APPEND, 5 - n, n, 2);

		a.prev = first;
		a.entries = &good;
		a.count = 1;
		net_receive(net, &a);
	}
	net_receive(net, &m);
	net->cut[2][3] = net->cut[3][2] = true;
	net_run(net, 5000 * NET_MS);
	assert_int_not_equal(net_leader(net), 0);
	assert_int_not_equal(net_leader(net), 1);
	assert_true(net_view(net, 1).term >= 10);
	net_free(net);
}

static void stale_requests_get_a_reply_with_the_new_term(void **state)
{
	const enum raft_message_type asks[] = {RAFT_PREVOTE, RAFT_VOTE, RAFT_APPEND, RAFT_READ};
	const enum raft_message_type answers[] = {RAFT_PREVOTE_REPLY, RAFT_VOTE_REPLY,
	                                          RAFT_APPEND_REPLY, RAFT_READ_REPLY};
	struct raft_net *net = net_led(3, NULL);

	(void)state;
	for (int i = 0; i < 4; i++) {
		struct raft_message m = ask(net, asks[i], 3, 1);
		unsigned before = net->sent[answers[i]];

		net_receive(net, &m);
		assert_int_equal(net->sent[answers[i]], before + 1);
		net_settle(net);
		assert_int_equal(net_leader(net), 1);
	}
	net_free(net);
}

static void candidate_gives_up_a_lost_election(void **state)
{
	struct raft_net *net = net_new(3, NULL);
	const struct raft_entry good = net_entry(2, 2);

	(void)state;
	for (uint64_t n = 2; n <= 3; n++) {
		struct raft_message a = net_message(net, RAFT_APPEND, 5 - n, n, 2);

		a.prev = first;
		a.entries = &good;
		a.count = 1;
		net_receive(net, &a);
	}
	net->now += 1000 * NET_MS;
	assert_false(net_elect(net, 1));
	assert_int_equal(net_view(net, 1).role, RAFT_FOLLOWER);
	assert_int_equal(net_view(net, 1).term, 2);
	net_free(net);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(first_node_to_time_out_becomes_leader),
	    cmocka_unit_test(undisturbed_cluster_elects_a_stable_leader),
	    cmocka_unit_test(single_node_becomes_leader_at_once),
	    cmocka_unit_test(node_without_a_configuration_does_not_campaign),
	    cmocka_unit_test(election_timeout_is_randomized_each_time),
	    cmocka_unit_test(a_node_that_was_cut_off_does_not_raise_the_term),
	    cmocka_unit_test(a_pre_vote_changes_neither_term_nor_vote),
	    cmocka_unit_test(vote_reply_that_matches_no_current_request_is_dropped),
	    cmocka_unit_test(follower_with_a_live_leader_ignores_vote_requests),
	    cmocka_unit_test(newly_started_node_ignores_vote_requests),
	    cmocka_unit_test(vote_requires_an_up_to_date_log),
	    cmocka_unit_test(node_votes_once_per_term),
	    cmocka_unit_test(repeated_vote_request_is_checked_against_the_log_again),
	    cmocka_unit_test(a_leader_that_hears_no_quorum_steps_down),
	    cmocka_unit_test(node_with_a_higher_term_rejoins_the_cluster),
	    cmocka_unit_test(node_with_a_higher_term_but_an_older_log_does_not_become_leader),
	    cmocka_unit_test(stale_requests_get_a_reply_with_the_new_term),
	    cmocka_unit_test(candidate_gives_up_a_lost_election),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

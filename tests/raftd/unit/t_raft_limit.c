/*
 * raft: terms and indexes at their limit, from peers and from disk.  There is no overflow and no
 * busy loop, and values beyond the limit are refused.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <string.h>

#include "raft_net.h"
#include "raftd/raft/raft_impl.h"

#define LAST (RAFT_NUMBER_MAX - 1)

/* Node 1 of three, without running peers.  Its writes are durable at once. */
struct limited_node {
	struct raft *raft;
	struct raft_config cfg;
	struct raft_output out;
	struct raft_view view;
	uint64_t now;
	unsigned sent[16]; /* the count and the newest message of each type */
	struct raft_message newest[16];
	struct err e;
};

static void step(struct limited_node *n, struct raft_event event)
{
	event.now = n->now;
	assert_int_equal(raft_step(n->raft, &event, &n->out, &n->e), 0);
	for (size_t i = 0; i < n->out.message_count; i++) {
		const struct raft_message *m = &n->out.messages[i];

		assert_true(raft_message_is_valid(m));
		n->sent[m->type]++;
		n->newest[m->type] = *m;
	}
	raft_get_view(n->raft, &n->view);
	if (n->out.write != 0)
		step(n, (struct raft_event){.type = RAFT_DURABLE, .write = n->out.write});
}

static struct limited_node begin(unsigned voters, uint64_t term)
{
	struct limited_node n = {.cfg = {.cluster = 1, .self = 1, .seed = 7}};
	struct raft_conf conf = {.count = voters};
	struct raft_start start = {.term = term, .count = 1};
	struct raft_entry first;
	struct buf room = {0};

	for (unsigned i = 0; i < voters; i++)
		conf.member[i] =
		    (struct raft_member){.id = i + 1, .voter = true, .was_voter = true};
	first = raft_bootstrap_entry(&conf, &room);
	start.entries = &first;
	n.raft = raft_new(&n.cfg, &start, &n.e);
	assert_non_null(n.raft);
	buf_done(&room);
	raft_get_view(n.raft, &n.view);
	return n;
}

static struct raft_message message(enum raft_message_type type, uint64_t term)
{
	return (struct raft_message){
	    .type = type, .cluster = 1, .from = 2, .to = 1, .term = term, .prev = {1, 1}};
}

static enum raft_drop receive(struct limited_node *n, struct raft_message m)
{
	enum raft_drop drop;
	struct raft_event event = {.type = RAFT_RECEIVE, .now = n->now, .message = &m};

	assert_int_equal(raft_step(n->raft, &event, &n->out, &n->e), 0);
	drop = n->out.drop;
	raft_get_view(n->raft, &n->view);
	if (n->out.write != 0)
		step(n, (struct raft_event){.type = RAFT_DURABLE, .write = n->out.write});
	return drop;
}

/* Each deadline must be later than the previous deadline, or the node would tick in a busy loop. */
static void pass_time(struct limited_node *n, unsigned ticks)
{
	for (unsigned i = 0; i < ticks; i++) {
		uint64_t at = raft_deadline(n->raft);

		assert_true(at >= n->now && at != UINT64_MAX);
		n->now = at;
		step(n, (struct raft_event){.type = RAFT_TICK});
		assert_true(raft_deadline(n->raft) > at);
	}
}

static void term_or_index_beyond_the_limit_is_refused_in_every_message(void **state)
{
	static const uint64_t beyond[] = {RAFT_NUMBER_MAX, RAFT_NUMBER_MAX + 1, UINT64_MAX};
	struct limited_node n = begin(3, 5);

	(void)state;
	for (unsigned type = RAFT_PREVOTE; type <= RAFT_READ_REPLY; type++) {
		for (unsigned i = 0; i < 3; i++) {
			struct raft_message m = message((enum raft_message_type)type, beyond[i]);

			assert_int_equal(receive(&n, m), RAFT_DROP_INVALID);
			m = message((enum raft_message_type)type, 5);
			m.prev.index = beyond[i];
			assert_int_equal(receive(&n, m), RAFT_DROP_INVALID);
			m = message((enum raft_message_type)type, 5);
			m.prev.term = beyond[i];
			assert_int_equal(receive(&n, m), RAFT_DROP_INVALID);
		}
	}
	assert_int_equal(n.view.term, 5);
	assert_int_equal(n.view.last.index, 1);
	raft_free(n.raft);
}

/* A node in the maximum term still follows and votes, but never starts an election. */
static void node_in_the_maximum_term_neither_campaigns_nor_spins(void **state)
{
	struct limited_node n = begin(3, 5);

	(void)state;
	n.now = 1000 * NET_MS;
	assert_int_equal(receive(&n, message(RAFT_VOTE, LAST)), RAFT_NOT_DROPPED);
	assert_true(n.view.term == LAST && n.view.vote == 2);
	assert_int_equal(receive(&n, message(RAFT_APPEND, LAST)), RAFT_NOT_DROPPED);
	assert_int_equal(n.view.leader, 2);
	assert_int_equal(receive(&n, message(RAFT_TIMEOUT_NOW, LAST)), RAFT_NOT_DROPPED);
	memset(n.sent, 0, sizeof(n.sent));
	pass_time(&n, 1000);
	assert_int_equal(n.view.role, RAFT_FOLLOWER);
	assert_int_equal(n.view.leader, 0);
	assert_true(n.view.term == LAST);
	assert_int_equal(n.sent[RAFT_PREVOTE] + n.sent[RAFT_VOTE], 0);
	raft_free(n.raft);
	/* Even a sole voter, which needs no other votes, does not campaign in this term. */
	n = begin(1, LAST);
	pass_time(&n, 1000);
	assert_int_equal(n.view.role, RAFT_FOLLOWER);
	assert_true(n.view.term == LAST);
	raft_free(n.raft);
}

static void election_into_the_maximum_term_is_possible(void **state)
{
	struct limited_node n = begin(3, LAST - 1);
	struct raft_message m;

	(void)state;
	pass_time(&n, 1);
	assert_int_equal(n.sent[RAFT_PREVOTE], 2);
	assert_true(n.newest[RAFT_PREVOTE].term == LAST);
	m = message(RAFT_PREVOTE_REPLY, LAST);
	m.granted = true;
	m.context = n.newest[RAFT_PREVOTE].context;
	assert_int_equal(receive(&n, m), RAFT_NOT_DROPPED);
	assert_int_equal(n.view.role, RAFT_CANDIDATE);
	assert_true(n.view.term == LAST);
	raft_free(n.raft);
	n = begin(1, LAST - 1);
	pass_time(&n, 1);
	assert_int_equal(n.view.role, RAFT_LEADER);
	assert_true(n.view.term == LAST && n.view.commit == 2);
	raft_free(n.raft);
}

/* A snapshot can move the log close to the limit, and the log may then grow up to the limit. */
static void entry_indexes_stop_at_the_limit(void **state)
{
	struct limited_node n = begin(3, 5);
	struct raft_snapshot s = {.point = {LAST - 2, 5}, .size = 0, .sum = 1};
	struct raft_message m = message(RAFT_SNAPSHOT, 5);
	struct raft_entry e[3];

	(void)state;
	s.conf = *n.view.conf;
	m.prev = s.point;
	m.sum = s.sum;
	m.conf = &s.conf;
	assert_int_equal(receive(&n, m), RAFT_NOT_DROPPED);
	step(&n, (struct raft_event){.type = RAFT_INSTALLED, .snapshot = &s});
	assert_true(n.view.commit == LAST - 2 && n.view.last.index == LAST - 2);
	for (unsigned i = 0; i < 3; i++)
		e[i] = net_entry(LAST - 1 + i, 5);
	m = message(RAFT_APPEND, 5);
	m.prev = s.point;
	m.entries = e;
	m.commit = UINT64_MAX;
	m.count = 3;
	assert_int_equal(receive(&n, m), RAFT_DROP_INVALID);
	assert_true(n.view.last.index == LAST - 2);
	m.count = 2;
	assert_int_equal(receive(&n, m), RAFT_NOT_DROPPED);
	assert_true(n.view.last.index == LAST && n.view.commit == LAST);
	raft_free(n.raft);
}

static void expect_refused(struct raft_start start)
{
	const struct raft_config cfg = {.cluster = 1, .self = 1};
	struct err e;

	assert_null(raft_new(&cfg, &start, &e));
	assert_int_equal(e.code, EBADMSG);
	assert_non_null(strstr(e.msg, "too large to be valid"));
}

/* With the term UINT64_MAX, a node would start an election for term 0. */
static void stored_number_beyond_the_limit_is_refused(void **state)
{
	static const uint64_t beyond[] = {RAFT_NUMBER_MAX, UINT64_MAX};

	(void)state;
	for (unsigned i = 0; i < 2; i++) {
		uint64_t bad = beyond[i];
		struct raft_snapshot s = {.point = {bad, 1}};
		struct raft_entry e = net_entry(1, bad);

		expect_refused((struct raft_start){.term = bad});
		expect_refused((struct raft_start){.term = 1, .entries = &e, .count = 1});
		expect_refused((struct raft_start){.term = 1, .snapshot = &s});
		expect_refused((struct raft_start){.term = 1, .base = {bad, 1}, .snapshot = &s});
		s.point = (struct raft_point){1, bad};
		expect_refused((struct raft_start){.term = 1, .snapshot = &s});
		expect_refused((struct raft_start){.term = 1, .base = {1, bad}, .snapshot = &s});
		s.point = (struct raft_point){LAST, 1};
		e = net_entry(RAFT_NUMBER_MAX, 1);
		expect_refused((struct raft_start){
		    .term = 1, .base = {LAST, 1}, .snapshot = &s, .entries = &e, .count = 1});
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(term_or_index_beyond_the_limit_is_refused_in_every_message),
	    cmocka_unit_test(node_in_the_maximum_term_neither_campaigns_nor_spins),
	    cmocka_unit_test(election_into_the_maximum_term_is_possible),
	    cmocka_unit_test(entry_indexes_stop_at_the_limit),
	    cmocka_unit_test(stored_number_beyond_the_limit_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

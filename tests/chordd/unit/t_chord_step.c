/* Drives a single node event by event.  The test sends the messages of its peers. */
#include "chordd/ring/chord.h"

#include <stdlib.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "chord_ring.h"

#define MS UINT64_C(1000000)

/* Nodes are named by the first word of their id.  The node under test is 10. */
struct stepped_node {
	struct chord_config cfg;
	struct chord *c;
	struct chord_output out;
	uint64_t now;
};

static struct chord_peer peer(uint64_t name)
{
	return (struct chord_peer){.id = chord_ring_id(name), .port = 1};
}

static void begin(struct stepped_node *n, uint16_t known)
{
	struct chord_peer members[] = {peer(10), peer(20), peer(30), peer(40), peer(50)};
	struct err e;

	memset(n, 0, sizeof(*n));
	chord_defaults(&n->cfg);
	n->cfg.ring = 7;
	n->cfg.successors = 2;
	n->cfg.known = known;
	n->cfg.fingers_per_round = 0;
	n->now = 1000 * MS;
	n->c = chord_init(malloc(chord_size(&n->cfg)), &n->cfg, &members[0], 1);
	assert_int_equal(chord_create_ring(n->c, members, 5, n->now, &e), 0);
}

static void done(struct stepped_node *n)
{
	free(n->c);
}

static void tick(struct stepped_node *n)
{
	uint64_t at = chord_deadline(n->c);
	struct chord_event e = {.type = CHORD_TICK};

	n->now = at > n->now ? at : n->now;
	e.now = n->now;
	chord_step(n->c, &e, &n->out);
}

static void receive(struct stepped_node *n, struct chord_message m)
{
	struct chord_event e = {.type = CHORD_RECEIVE, .now = n->now, .message = &m};

	m.ring = m.ring == 0 ? 7 : m.ring;
	if (chord_id_equal(&m.to.id, &(struct chord_id){{0}}))
		m.to = peer(10);
	chord_step(n->c, &e, &n->out);
}

/* Asserts the type and recipient of message number `i` of the last step. */
static void assert_says(const struct stepped_node *n, size_t i, enum chord_message_type type,
                        uint64_t to)
{
	assert_true(n->out.count > i);
	assert_string_equal(chord_message_name(n->out.messages[i].type), chord_message_name(type));
	assert_int_equal(n->out.messages[i].to.id.w[0], to);
}

static uint64_t successor(const struct stepped_node *n, size_t i)
{
	const struct chord_view v = chord_get_view(n->c);

	return i < v.successor_count ? v.successors[i].id.w[0] : 0;
}

static uint64_t predecessor(const struct stepped_node *n)
{
	const struct chord_view v = chord_get_view(n->c);

	return v.pred != NULL ? v.pred->id.w[0] : 0;
}

/* Node `from` replies to the last request with its predecessor (0 for none) and two successors. */
static void answer_state(struct stepped_node *n, uint64_t from, uint64_t pred, uint64_t a,
                         uint64_t b)
{
	struct chord_peer peers[] = {peer(a), peer(b)};

	assert_says(n, n->out.count - 1, CHORD_STATE, from);
	receive(n, (struct chord_message){.type = CHORD_STATE_REPLY,
	                                  .context = n->out.messages[n->out.count - 1].context,
	                                  .from = peer(from),
	                                  .has_pred = pred != 0,
	                                  .pred = peer(pred),
	                                  .peers = peers,
	                                  .count = 2});
}

static void answer(struct stepped_node *n, enum chord_message_type type, uint64_t from)
{
	receive(n, (struct chord_message){.type = type,
	                                  .context = n->out.messages[n->out.count - 1].context,
	                                  .from = peer(from)});
}

static void hear(struct stepped_node *n, enum chord_message_type type, uint64_t from)
{
	receive(n, (struct chord_message){.type = type, .context = 99, .from = peer(from)});
}

static void stabilization_round_ends_by_notifying_the_successor(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	answer_state(&n, 20, 0, 30, 40); /* Node 20 has no predecessor, so it must be notified. */
	assert_says(&n, 0, CHORD_NOTIFY, 20);
	done(&n);
}

static void closer_successor_is_queried_before_it_is_adopted(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	answer_state(&n, 20, 15, 30, 40);
	assert_int_equal(successor(&n, 0), 20);
	answer_state(&n, 15, 10, 20, 30);
	assert_int_equal(successor(&n, 0), 15);
	assert_int_equal(successor(&n, 1), 20);
	assert_true(n.out.changed);
	assert_says(&n, 0, CHORD_NOTIFY, 15);
	done(&n);
}

static void dead_node_is_not_adopted_as_successor(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	answer_state(&n, 20, 15, 30, 40);
	tick(&n); /* Node 15 does not reply. */
	assert_int_equal(successor(&n, 0), 20);
	assert_says(&n, 0, CHORD_NOTIFY, 20);
	assert_false(n.out.changed);
	done(&n);
}

static void dead_successor_is_replaced_by_the_next(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	assert_says(&n, 0, CHORD_STATE, 20);
	tick(&n);
	assert_says(&n, 0, CHORD_STATE, 30);
	answer_state(&n, 30, 20, 40, 50); /* Node 30 does not know yet that node 20 is dead. */
	assert_says(&n, 0, CHORD_STATE, 20);
	tick(&n);
	assert_says(&n, 0, CHORD_NOTIFY, 30);
	assert_int_equal(successor(&n, 0), 30);
	assert_int_equal(successor(&n, 1), 40);
	done(&n);
}

/* To other nodes, a request and the state change that follows from it must appear atomic. */
static void node_replies_busy_while_its_own_request_is_pending(void **state)
{
	struct chord_message question;
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	hear(&n, CHORD_STATE, 50);
	assert_says(&n, 0, CHORD_STATE_REPLY, 50);
	assert_int_equal(n.out.messages[0].context, 99);
	tick(&n);
	question = n.out.messages[0];
	hear(&n, CHORD_STATE, 50);
	assert_says(&n, 0, CHORD_BUSY, 50);
	hear(&n, CHORD_PING, 50);
	assert_says(&n, 0, CHORD_PONG, 50);
	hear(&n, CHORD_FIND, 50);
	assert_says(&n, 0, CHORD_FIND_REPLY, 50);
	n.out.messages[0] = question;
	answer_state(&n, 20, 10, 30, 40);
	hear(&n, CHORD_STATE, 50);
	assert_says(&n, 0, CHORD_STATE_REPLY, 50);
	done(&n);
}

static void busy_successor_is_kept_and_retried_soon(void **state)
{
	struct stepped_node n;
	uint64_t before;

	(void)state;
	begin(&n, 0);
	tick(&n);
	before = n.now;
	answer(&n, CHORD_BUSY, 20);
	assert_int_equal(n.out.count, 0);
	assert_int_equal(successor(&n, 0), 20);
	tick(&n);
	assert_says(&n, 0, CHORD_STATE, 20);
	assert_uint_in_range(n.now - before, 1, 2 * n.cfg.busy_ns);
	done(&n);
}

static void successor_list_is_cut_at_the_first_misordered_entry(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	answer_state(&n, 20, 10, 10, 30); /* the list wraps around to the node itself */
	assert_int_equal(successor(&n, 0), 20);
	assert_int_equal(successor(&n, 1), 0);
	hear(&n, CHORD_PING, 50); /* keeps the node from pinging its predecessor */
	tick(&n);
	answer_state(&n, 20, 10, 20, 30); /* Node 20 appears twice in the successor list. */
	assert_int_equal(successor(&n, 1), 0);
	hear(&n, CHORD_PING, 50);
	tick(&n);
	answer_state(&n, 20, 10, 35, 30);
	assert_int_equal(successor(&n, 1), 35);
	done(&n);
}

static void node_adopts_a_closer_predecessor_and_notifies_the_old_predecessor(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	hear(&n, CHORD_NOTIFY, 60);
	assert_int_equal(predecessor(&n), 60);
	assert_says(&n, 0, CHORD_STABILIZE_NOW, 50);
	assert_true(n.out.changed);
	done(&n);
}

static void farther_predecessor_is_adopted_if_the_current_one_is_dead(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	hear(&n, CHORD_NOTIFY, 45);
	assert_says(&n, 0, CHORD_PING, 50);
	answer(&n, CHORD_PONG, 50);
	assert_int_equal(predecessor(&n), 50);
	hear(&n, CHORD_NOTIFY, 45);
	tick(&n); /* 50 does not reply, so the node pings 45 */
	assert_int_equal(predecessor(&n), 0);
	assert_says(&n, 0, CHORD_PING, 45);
	answer(&n, CHORD_PONG, 45);
	assert_int_equal(predecessor(&n), 45);
	done(&n);
}

static void notify_is_deferred_while_a_request_is_pending(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	tick(&n);
	hear(&n, CHORD_NOTIFY, 60);
	assert_int_equal(n.out.count, 0);
	assert_int_equal(predecessor(&n), 50);
	tick(&n); /* 20 times out, so the node queries 30 */
	answer_state(&n, 30, 10, 40, 50);
	assert_says(&n, 0, CHORD_NOTIFY, 30);
	assert_says(&n, 1, CHORD_PING, 60);
	answer(&n, CHORD_PONG, 60);
	assert_int_equal(predecessor(&n), 60);
	done(&n);
}

static void stale_replies_and_notifications_from_invalid_senders_are_ignored(void **state)
{
	struct chord_peer peers[] = {peer(12), peer(13)};
	struct chord_message old = {
	    .type = CHORD_STATE_REPLY, .from = peer(20), .peers = peers, .count = 2};
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	receive(&n, (struct chord_message){.type = CHORD_NOTIFY, .from = peer(60), .ring = 8});
	assert_int_equal(predecessor(&n), 50);
	hear(&n, CHORD_NOTIFY, 10); /* a message from the node itself */
	assert_int_equal(predecessor(&n), 50);
	/* A sender without an address is a client. */
	receive(&n,
	        (struct chord_message){.type = CHORD_NOTIFY, .from = {.id = chord_ring_id(60)}});
	assert_int_equal(predecessor(&n), 50);
	tick(&n);
	old.context = n.out.messages[0].context - 1;
	receive(&n, old);
	assert_int_equal(successor(&n, 1), 30);
	done(&n);
}

/* A different node may have taken over an address. */
static void request_addressed_to_a_different_node_id_gets_the_reply_gone(void **state)
{
	struct stepped_node n;

	(void)state;
	begin(&n, 0);
	receive(&n, (struct chord_message){.type = CHORD_PING, .from = peer(50), .to = peer(11)});
	assert_says(&n, 0, CHORD_GONE, 50);
	receive(&n, (struct chord_message){.type = CHORD_NOTIFY, .from = peer(60), .to = peer(11)});
	assert_int_equal(n.out.count, 0);
	assert_int_equal(predecessor(&n), 50);
	tick(&n);
	answer(&n, CHORD_GONE, 20);
	/* The node queries its next successor without waiting for a timeout. */
	assert_says(&n, 0, CHORD_STATE, 30);
	done(&n);
}

static void unreachable_successor_is_replaced_without_waiting_for_a_timeout(void **state)
{
	struct chord_peer dead = peer(20);
	struct stepped_node n;
	struct chord_event e = {.type = CHORD_UNREACHABLE, .peers = &dead, .count = 1};

	(void)state;
	begin(&n, 0);
	tick(&n);
	e.now = n.now;
	chord_step(n.c, &e, &n.out);
	assert_says(&n, 0, CHORD_STATE, 30);
	done(&n);
}

/* A death report from another node only triggers a check.  It does not remove the successor. */
static void successor_that_is_reported_dead_is_queried_before_it_is_dropped(void **state)
{
	struct stepped_node n;
	uint64_t before;

	(void)state;
	begin(&n, 0);
	before = n.now;
	receive(&n, (struct chord_message){
			.type = CHORD_DEAD, .from = peer(60), .has_pred = true, .pred = peer(20)});
	assert_int_equal(successor(&n, 0), 20);
	tick(&n);
	assert_int_equal(n.now, before);
	assert_says(&n, 0, CHORD_STATE, 20);
	done(&n);
}

static enum chord_find_result found_for(const struct stepped_node *n, uint64_t key,
                                        enum chord_find_mode how, uint64_t *first)
{
	struct chord_peer room[CHORD_PEERS_MAX];
	struct chord_id id = chord_ring_id(key);
	struct chord_message m = {.count = 0};

	chord_find_local(n->c, &id, how, &m, room);
	*first = m.count > 0 ? m.peers[0].id.w[0] : 0;
	return m.found;
}

static void find_reply_names_the_owner_or_closer_nodes(void **state)
{
	struct stepped_node n;
	uint64_t first;

	(void)state;
	begin(&n, 0);
	assert_int_equal(found_for(&n, 55, CHORD_FIND_OWNER, &first), CHORD_MINE);
	assert_int_equal(found_for(&n, 10, CHORD_FIND_OWNER, &first), CHORD_MINE);
	assert_int_equal(found_for(&n, 11, CHORD_FIND_OWNER, &first), CHORD_OWNER);
	assert_int_equal(first, 20);
	assert_int_equal(found_for(&n, 30, CHORD_FIND_OWNER, &first), CHORD_OWNER);
	assert_int_equal(first, 30);
	assert_int_equal(found_for(&n, 45, CHORD_FIND_OWNER, &first), CHORD_NEARER);
	assert_int_equal(first, 30);
	assert_int_equal(found_for(&n, 30, CHORD_FIND_ALL, &first), CHORD_NEARER);
	assert_int_equal(first, 20);
	assert_int_equal(found_for(&n, 20, CHORD_FIND_ALL, &first), CHORD_OWNER);
	assert_int_equal(found_for(&n, 45, CHORD_FIND_CONFIRM, &first), CHORD_BEFORE);
	assert_int_equal(first, 50);
	done(&n);
}

static void recently_seen_nodes_shorten_lookups(void **state)
{
	struct stepped_node n;
	struct chord_view v;
	uint64_t first;

	(void)state;
	begin(&n, 3);
	hear(&n, CHORD_PING, 43);
	assert_int_equal(found_for(&n, 45, CHORD_FIND_OWNER, &first), CHORD_NEARER);
	assert_int_equal(first, 43);
	hear(&n, CHORD_PING, 44);
	hear(&n, CHORD_PING, 43);
	hear(&n, CHORD_PING, 41);
	hear(&n, CHORD_PING, 42); /* evicts 44, the least recently seen node */
	v = chord_get_view(n.c);
	assert_int_equal(v.known_count, 3);
	found_for(&n, 45, CHORD_FIND_OWNER, &first);
	assert_int_equal(first, 43);
	receive(&n, (struct chord_message){
			.type = CHORD_DEAD, .from = peer(60), .has_pred = true, .pred = peer(43)});
	found_for(&n, 45, CHORD_FIND_OWNER, &first);
	assert_int_equal(first, 42);
	done(&n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(stabilization_round_ends_by_notifying_the_successor),
	    cmocka_unit_test(closer_successor_is_queried_before_it_is_adopted),
	    cmocka_unit_test(dead_node_is_not_adopted_as_successor),
	    cmocka_unit_test(dead_successor_is_replaced_by_the_next),
	    cmocka_unit_test(node_replies_busy_while_its_own_request_is_pending),
	    cmocka_unit_test(busy_successor_is_kept_and_retried_soon),
	    cmocka_unit_test(successor_list_is_cut_at_the_first_misordered_entry),
	    cmocka_unit_test(node_adopts_a_closer_predecessor_and_notifies_the_old_predecessor),
	    cmocka_unit_test(farther_predecessor_is_adopted_if_the_current_one_is_dead),
	    cmocka_unit_test(notify_is_deferred_while_a_request_is_pending),
	    cmocka_unit_test(stale_replies_and_notifications_from_invalid_senders_are_ignored),
	    cmocka_unit_test(request_addressed_to_a_different_node_id_gets_the_reply_gone),
	    cmocka_unit_test(unreachable_successor_is_replaced_without_waiting_for_a_timeout),
	    cmocka_unit_test(successor_that_is_reported_dead_is_queried_before_it_is_dropped),
	    cmocka_unit_test(find_reply_names_the_owner_or_closer_nodes),
	    cmocka_unit_test(recently_seen_nodes_shorten_lookups),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

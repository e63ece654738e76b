#include "chordd/ring/lookup.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "chord_ring.h"
#include "seeded.h"

static const struct chord_lookup_config cfg = {
    .ring = 7, .timeout_ns = 50, .retry_ns = 20, .limit_ns = 1000};

static struct chord_peer peer(uint64_t name)
{
	return (struct chord_peer){.id = chord_ring_id(name), .port = 1};
}

/* Returns a reply that names up to two nodes. */
static struct chord_message send_lookup_reply(enum chord_find_result found, uint64_t from,
                                              uint64_t a, uint64_t b)
{
	static struct chord_peer peers[2];

	peers[0] = peer(a);
	peers[1] = peer(b);
	return (struct chord_message){.type = CHORD_FIND_REPLY,
	                              .from = peer(from),
	                              .found = found,
	                              .peers = peers,
	                              .count = (a != 0) + (b != 0)};
}

struct lookup_world {
	struct chord_lookup l;
	struct chord_lookup_output out;
	uint64_t now;
};

/* Node 10 looks for the owner of key 100, which is 110. */
static void start(struct lookup_world *w, const struct chord_lookup_config *with, uint64_t a,
                  uint64_t b)
{
	struct chord_peer self = peer(10);
	struct chord_id key = chord_ring_id(100);
	struct chord_message known = send_lookup_reply(CHORD_NEARER, 10, a, b);

	w->now = 1;
	chord_lookup_init(&w->l, with, &self, &key, 5);
	assert_int_equal(w->l.state, CHORD_LOOKUP_NEEDS_START);
	chord_lookup_start(&w->l, w->now, &known, &w->out);
}

static void assert_asks(const struct lookup_world *w, uint64_t whom, enum chord_find_mode how)
{
	const struct chord_message *m = &w->out.messages[w->out.count - 1];

	assert_int_equal(w->l.state, CHORD_LOOKUP_RUNNING);
	assert_true(w->out.count > 0);
	assert_int_equal(m->type, CHORD_FIND);
	assert_int_equal(m->to.id.w[0], whom);
	assert_int_equal(m->how, how);
	assert_int_equal(m->ring, 7);
}

static void assert_tells(const struct lookup_world *w, uint64_t whom, uint64_t dead)
{
	const struct chord_message *m = &w->out.messages[0];

	assert_true(w->out.count > 0);
	assert_int_equal(m->type, CHORD_DEAD);
	assert_int_equal(m->to.id.w[0], whom);
	assert_int_equal(m->pred.id.w[0], dead);
}

static void answer(struct lookup_world *w, struct chord_message m)
{
	m.context = w->l.context;
	chord_lookup_receive(&w->l, w->now, &m, &w->out);
}

static void pass(struct lookup_world *w)
{
	w->now = w->l.deadline;
	chord_lookup_tick(&w->l, w->now, false, &w->out);
}

static void lookup_ends_only_when_the_owner_confirms(void **state)
{
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 50, 0);
	assert_asks(&w, 50, CHORD_FIND_OWNER);
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 90, 80));
	assert_asks(&w, 90, CHORD_FIND_OWNER);
	answer(&w, send_lookup_reply(CHORD_OWNER, 90, 120, 130));
	assert_asks(&w, 120, CHORD_FIND_CONFIRM);
	answer(&w, send_lookup_reply(CHORD_BEFORE, 120, 110, 0)); /* Node 110 has just joined. */
	assert_asks(&w, 110, CHORD_FIND_CONFIRM);
	answer(&w, send_lookup_reply(CHORD_MINE, 110, 120, 130));
	assert_int_equal(w.l.state, CHORD_LOOKUP_FOUND);
	assert_int_equal(w.l.owner.id.w[0], 110);
	/* The lookup of the Chord paper would have returned this node. */
	assert_int_equal(w.l.first_named_owner.id.w[0], 120);
	assert_int_equal(w.l.hops, 2);
	assert_int_equal(w.l.requests, 4);
	assert_int_equal(w.l.timeouts, 0);
}

static void lookup_ignores_nodes_that_make_no_progress(void **state)
{
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 50, 0);
	/* Node 40 precedes the sender, and node 105 is past the key. */
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 40, 105));
	assert_asks(&w, 50, CHORD_FIND_ALL);
	answer(&w, send_lookup_reply(CHORD_OWNER, 50, 110, 0));
	answer(&w, send_lookup_reply(CHORD_BEFORE, 110, 120, 0));
	assert_int_equal(w.out.count, 0);
}

static void lookup_reports_a_dead_node_to_the_peer_that_suggested_it(void **state)
{
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 50, 30);
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 90, 80));
	pass(&w);
	assert_tells(&w, 50, 90);
	assert_asks(&w, 80, CHORD_FIND_OWNER);
	/* Node 90 has timed out, so the lookup does not query it again. */
	answer(&w, send_lookup_reply(CHORD_NEARER, 80, 90, 85));
	assert_asks(&w, 85, CHORD_FIND_OWNER);
	answer(&w, (struct chord_message){.type = CHORD_GONE, .from = peer(85)});
	assert_tells(&w, 80, 85);
	assert_asks(&w, 80, CHORD_FIND_ALL); /* The closest node may know others. */
	answer(&w, send_lookup_reply(CHORD_NEARER, 80, 85, 0));
	assert_asks(&w, 30, CHORD_FIND_OWNER);
	assert_int_equal(w.l.timeouts, 2);
}

/* The owner has died in the meantime, and the requesting node is its successor. */
static void lookup_returns_the_requesting_node_if_it_has_become_the_owner(void **state)
{
	struct chord_message known;
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 90, 0);
	answer(&w, send_lookup_reply(CHORD_OWNER, 90, 120, 0));
	w.l.from = peer(110);
	answer(&w, send_lookup_reply(CHORD_BEFORE, 120, 110, 0));
	assert_int_equal(w.l.state, CHORD_LOOKUP_NEEDS_START);
	assert_int_equal(w.l.how, CHORD_FIND_CONFIRM);
	known = send_lookup_reply(CHORD_MINE, 110, 120, 0);
	chord_lookup_start(&w.l, w.now, &known, &w.out);
	assert_int_equal(w.l.owner.id.w[0], 110);
}

/* The lookup asks the closest node that replied, and after a delay the local node again. */
static void lookup_requests_more_candidates_when_all_are_dead(void **state)
{
	struct chord_message known;
	struct lookup_world w;
	uint64_t before;

	(void)state;
	start(&w, &cfg, 50, 0);
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 90, 80));
	chord_lookup_tick(&w.l, w.now, true, &w.out); /* the transport reports the failure */
	chord_lookup_tick(&w.l, w.now, true, &w.out);
	assert_asks(&w, 50, CHORD_FIND_ALL);
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 80, 70));
	assert_asks(&w, 70, CHORD_FIND_OWNER);
	pass(&w);
	assert_int_equal(w.l.state, CHORD_LOOKUP_RUNNING);
	before = w.now;
	pass(&w);
	assert_int_equal(w.now - before, cfg.retry_ns);
	assert_int_equal(w.l.state, CHORD_LOOKUP_NEEDS_START);
	assert_int_equal(w.l.how, CHORD_FIND_ALL);
	known = send_lookup_reply(CHORD_NEARER, 10, 30, 0);
	chord_lookup_start(&w.l, w.now, &known, &w.out);
	assert_asks(&w, 30, CHORD_FIND_OWNER);
	assert_int_equal(w.l.timeouts, 3);
}

/* Node 110 is dead.  Node 120 first names it as its predecessor, and later owns the key itself. */
static void lookup_finds_the_next_owner_if_the_owner_is_dead(void **state)
{
	struct chord_message known;
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 90, 0);
	answer(&w, send_lookup_reply(CHORD_OWNER, 90, 110, 120));
	pass(&w);
	assert_tells(&w, 90, 110);
	assert_asks(&w, 120, CHORD_FIND_CONFIRM);
	answer(&w, send_lookup_reply(CHORD_BEFORE, 120, 110, 0));
	assert_tells(&w, 120, 110);
	assert_int_equal(w.out.count, 1);
	pass(&w);
	assert_asks(&w, 120, CHORD_FIND_CONFIRM);
	answer(&w, send_lookup_reply(CHORD_UNSURE, 120, 0, 0));
	assert_int_equal(w.out.count, 0);
	/* The key's predecessor may not know of the death either, so the lookup notifies it. */
	pass(&w);
	assert_int_equal(w.l.state, CHORD_LOOKUP_NEEDS_START);
	assert_int_equal(w.l.how, CHORD_FIND_ALL);
	known = send_lookup_reply(CHORD_NEARER, 10, 95, 0);
	chord_lookup_start(&w.l, w.now, &known, &w.out);
	assert_asks(&w, 95, CHORD_FIND_ALL);
	answer(&w, send_lookup_reply(CHORD_OWNER, 95, 110, 120));
	pass(&w);
	assert_tells(&w, 95, 110);
	answer(&w, send_lookup_reply(CHORD_MINE, 120, 130, 0));
	assert_int_equal(w.l.owner.id.w[0], 120);
}

static void lookup_fails_at_its_time_limit(void **state)
{
	struct chord_message known;
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 90, 0);
	while (w.l.state == CHORD_LOOKUP_RUNNING || w.l.state == CHORD_LOOKUP_NEEDS_START)
		if (w.l.state == CHORD_LOOKUP_NEEDS_START) {
			known = send_lookup_reply(CHORD_OWNER, 10, 110, 0);
			chord_lookup_start(&w.l, w.now, &known, &w.out);
		} else {
			answer(&w, send_lookup_reply(CHORD_UNSURE, 110, 0, 0));
			pass(&w);
		}
	assert_int_equal(w.l.state, CHORD_LOOKUP_FAILED);
	assert_uint_in_range(w.now, cfg.limit_ns, 2 * cfg.limit_ns);
	assert_uint_in_range(w.l.requests, 2, CHORD_LOOKUP_REQUESTS_MAX);
}

/*
 * In the Chord papers, a lookup ends at the key's predecessor, without confirmation by the owner.
 */
static void lookup_with_skip_confirmation_accepts_the_first_live_owner_candidate(void **state)
{
	struct chord_lookup_config believes = cfg;
	struct lookup_world w;

	(void)state;
	believes.skip_confirmation = true;
	start(&w, &believes, 50, 0);
	assert_asks(&w, 50, CHORD_FIND_ALL);
	answer(&w, send_lookup_reply(CHORD_NEARER, 50, 90, 0));
	answer(&w, send_lookup_reply(CHORD_OWNER, 90, 110, 120));
	pass(&w);
	answer(&w, send_lookup_reply(CHORD_BEFORE, 120, 110, 0));
	assert_int_equal(w.l.state, CHORD_LOOKUP_FOUND);
	assert_int_equal(w.l.owner.id.w[0], 120);
	assert_int_equal(w.l.hops, 2);
}

static void unrelated_messages_are_ignored(void **state)
{
	struct chord_message m = send_lookup_reply(CHORD_MINE, 50, 0, 0);
	struct lookup_world w;

	(void)state;
	start(&w, &cfg, 50, 0);
	/* This reply is ignored, because its context is not that of the request. */
	chord_lookup_receive(&w.l, w.now, &m, &w.out);
	assert_int_equal(w.l.state, CHORD_LOOKUP_RUNNING);
	answer(&w, (struct chord_message){.type = CHORD_PONG, .from = peer(50)});
	/* CHORD_UNSURE is ignored, because it is valid only in reply to CHORD_FIND_CONFIRM. */
	answer(&w, send_lookup_reply(CHORD_UNSURE, 50, 0, 0));
	assert_int_equal(w.l.state, CHORD_LOOKUP_RUNNING);
	assert_false(w.l.retry_pending);
}

/* Each lookup must end at the key's owner, although nodes die and join. */
static void lookups_are_right_while_the_ring_changes(void **state)
{
	uint64_t random = seeded();

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(20); round++) {
		struct chord_ring r = {.count = 0};

		chord_ring_begin(&r, 20, random);
		for (unsigned i = 0; i < 40; i++) {
			struct chord_id key = {{seeded_next(&random)}};
			unsigned n = (unsigned)seeded_below(&random, 20);

			if (i % 4 == 0)
				chord_ring_join(&r, 0);
			if (i % 8 == 1 && n != 0)
				r.dead[n] = true;
			chord_ring_find(&r, 0, &key);
			if (r.lookup.state != CHORD_LOOKUP_FOUND)
				fail_msg("lookup %u has no owner", i);
			assert_false(r.dead[r.lookup.owner.ip[15]]);
			chord_ring_run(&r, CHORD_RING_S);
			chord_ring_find(&r, 0, &key);
			assert_int_equal(r.lookup.owner.ip[15], chord_ring_owner(&r, &key));
		}
		chord_ring_done(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lookup_ends_only_when_the_owner_confirms),
	    cmocka_unit_test(lookup_ignores_nodes_that_make_no_progress),
	    cmocka_unit_test(lookup_reports_a_dead_node_to_the_peer_that_suggested_it),
	    cmocka_unit_test(lookup_requests_more_candidates_when_all_are_dead),
	    cmocka_unit_test(lookup_returns_the_requesting_node_if_it_has_become_the_owner),
	    cmocka_unit_test(lookup_finds_the_next_owner_if_the_owner_is_dead),
	    cmocka_unit_test(lookup_fails_at_its_time_limit),
	    cmocka_unit_test(lookup_with_skip_confirmation_accepts_the_first_live_owner_candidate),
	    cmocka_unit_test(unrelated_messages_are_ignored),
	    cmocka_unit_test(lookups_are_right_while_the_ring_changes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

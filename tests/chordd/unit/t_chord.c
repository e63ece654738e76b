/* The ring: one test for each known flaw of textbook Chord, and tests of recovery from failures. */
#include "chordd/ring/chord.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "chord_ring.h"
#include "seeded.h"

static uint64_t seed;

/* Stabilization rounds are at most 1.5 s apart, and recovery from a death takes several rounds. */
#define HEALS (10 * CHORD_RING_S)

static void assert_heals(struct chord_ring *r)
{
	const char *why = "";

	for (uint64_t ns = 0; ns < HEALS && why != NULL; ns += CHORD_RING_S) {
		chord_ring_run(r, CHORD_RING_S);
		why = chord_ring_wrong(r);
	}
	if (why != NULL)
		fail_msg("after %d s: %s", (int)(HEALS / CHORD_RING_S), why);
}

static struct chord_view view_of(const struct chord_ring *r, unsigned i)
{
	const struct chord_view v = chord_get_view(r->node[i]);

	return v;
}

static unsigned follower(const struct chord_ring *r, unsigned i)
{
	struct chord_id next = chord_id_add_pow2(&r->peer[i].id, 0);

	return chord_ring_owner(r, &next);
}

static void ring_created_together_is_correct_and_stable(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_ring_begin(&r, 8, seed);
	assert_null(chord_ring_wrong(&r));
	chord_ring_run(&r, 60 * CHORD_RING_S);
	assert_null(chord_ring_wrong(&r));
	for (unsigned i = 0; i < r.count; i++)
		assert_int_equal(r.changes[i], 0);
	chord_ring_done(&r);
}

/* Without notify, the other nodes would never learn about a node that has joined. */
static void a_join_becomes_visible_to_both_neighbours(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned n, next;

	(void)state;
	chord_ring_begin(&r, 5, seed);
	n = chord_ring_join(&r, 0);
	assert_heals(&r);
	next = follower(&r, n);
	assert_true(chord_id_equal(&view_of(&r, next).pred->id, &r.peer[n].id));
	assert_true(r.changes[next] > 0 && r.changes[n] > 0);
	chord_ring_done(&r);
}

static void joining_node_receives_a_full_successor_list(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned n;

	(void)state;
	chord_ring_begin(&r, 9, seed);
	n = chord_ring_join(&r, 3);
	while (view_of(&r, n).state != CHORD_MEMBER)
		chord_ring_run(&r, 1000);
	assert_int_equal(view_of(&r, n).successor_count, r.cfg.successors);
	chord_ring_done(&r);
}

static void many_nodes_can_join_at_once(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_ring_begin(&r, 4, seed);
	for (unsigned i = 0; i < 40; i++)
		chord_ring_join(&r, i % 4);
	assert_heals(&r);
	assert_int_equal(r.count, 44);
	chord_ring_done(&r);
}

/*
 * A single node would be its own successor, and two nodes that join it may never find each other.
 */
static void ring_of_one_node_is_refused_by_default(void **state)
{
	struct chord_ring r = {.count = 0};
	struct err e = {.code = 0};
	unsigned i;

	(void)state;
	chord_ring_begin(&r, 4, seed);
	i = chord_ring_add(&r);
	assert_int_equal(chord_create_ring(r.node[i], &r.peer[i], 1, 1, &e), -1);
	assert_int_equal(e.code, EINVAL);
	assert_string_equal(e.msg, "a ring must start with 4 nodes, not 1");
	chord_ring_done(&r);
}

static void ring_of_one_node_works_with_allow_small_ring(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_defaults(&r.cfg);
	r.cfg.allow_small_ring = true;
	chord_ring_begin(&r, 1, seed);
	chord_ring_find(&r, 0, &r.peer[0].id);
	assert_int_equal(r.lookup.state, CHORD_LOOKUP_FOUND);
	chord_ring_join(&r, 0);
	assert_heals(&r);
	chord_ring_join(&r, 1);
	assert_heals(&r);
	r.dead[1] = r.dead[2] = true;
	assert_heals(&r); /* the last node knows that it is alone */
	chord_ring_find(&r, 0, &r.peer[1].id);
	assert_true(chord_id_equal(&r.lookup.owner.id, &r.peer[0].id));
	chord_ring_done(&r);
}

static void initial_members_with_the_same_id_are_refused(void **state)
{
	struct chord_peer twins[5] = {{.port = 1}};
	struct chord_config cfg;
	struct err e;
	void *memory;

	(void)state;
	chord_defaults(&cfg);
	cfg.successors = 3;
	for (unsigned i = 0; i < 5; i++)
		twins[i] = (struct chord_peer){.id = chord_ring_id(i / 2), .port = 1};
	memory = malloc(chord_size(&cfg));
	assert_int_equal(chord_create_ring(chord_init(memory, &cfg, &twins[0], 1), twins, 5, 0, &e),
	                 -1);
	assert_string_equal(e.msg, "two of the initial members have the same id");
	assert_int_equal(chord_create_ring(chord_init(memory, &cfg, &twins[4], 1), twins, 4, 0, &e),
	                 -1);
	assert_string_equal(e.msg, "this node is not in the list of the initial members");
	free(memory);
}

static void two_adjacent_dead_nodes_do_not_cut_the_ring(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned next;

	(void)state;
	chord_ring_begin(&r, 10, seed);
	next = follower(&r, 0);
	r.dead[next] = r.dead[follower(&r, next)] = true;
	assert_heals(&r);
	chord_ring_done(&r);
}

/*
 * All successors of node 0 die. It reaches a live node through its finger table, and follows
 * predecessor pointers from there to its new successor.
 */
static void ring_recovers_when_all_successors_of_a_node_die_at_once(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned next = 0;

	(void)state;
	chord_ring_begin(&r, 40, seed);
	chord_ring_run(&r, CHORD_RING_S);
	for (unsigned i = 0; i < r.cfg.successors; i++) {
		next = follower(&r, 0);
		r.dead[next] = true;
	}
	assert_heals(&r);
	chord_ring_done(&r);
}

static void a_dead_predecessor_is_cleared(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned next;
	struct chord_id dead;

	(void)state;
	chord_ring_begin(&r, 5, seed);
	next = follower(&r, 2);
	dead = r.peer[2].id;
	assert_true(chord_id_equal(&view_of(&r, next).pred->id, &dead));
	/* No other node is left to report the death. */
	for (unsigned i = 0; i < r.count; i++)
		r.dead[i] = i != next;
	r.cfg.allow_small_ring = true;
	chord_ring_run(&r, HEALS);
	assert_null(view_of(&r, next).pred);
	chord_ring_done(&r);
}

static void isolated_node_stops_being_a_member(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_ring_begin(&r, 5, seed);
	for (unsigned i = 1; i < r.count; i++)
		r.dead[i] = true;
	chord_ring_run(&r, HEALS);
	assert_int_equal(view_of(&r, 0).state, CHORD_OUTSIDE);
	assert_true(chord_deadline(r.node[0]) == UINT64_MAX);
	chord_ring_done(&r);
}

static void restarted_node_can_rejoin_immediately(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_ring_begin(&r, 6, seed);
	chord_init(r.node[3], &r.cfg, &r.peer[3], seed + 1);
	chord_ring_enter(&r, 3, 1);
	assert_heals(&r);
	assert_int_equal(view_of(&r, 3).state, CHORD_MEMBER);
	chord_ring_done(&r);
}

/* A node's list of seeds may include the node itself, because all nodes may get the same list. */
static void node_does_not_join_through_itself(void **state)
{
	struct chord_ring r = {.count = 0};
	struct chord_event e = {.type = CHORD_JOIN, .count = 1};
	struct chord_peer seeds[2];
	struct chord_output out;
	unsigned n;

	(void)state;
	chord_ring_begin(&r, 5, seed);
	n = chord_ring_add(&r);
	seeds[0] = r.peer[n];
	seeds[1] = r.peer[2];
	e.peers = seeds;
	chord_step(r.node[n], &e, &out);
	assert_int_equal(view_of(&r, n).state, CHORD_OUTSIDE);
	e.count = 2;
	chord_step(r.node[n], &e, &out);
	assert_heals(&r);
	assert_int_equal(view_of(&r, n).state, CHORD_MEMBER);
	chord_ring_done(&r);
}

static void ring_heals_after_a_leave_without_waiting_for_a_timeout(void **state)
{
	struct chord_ring r = {.count = 0};

	(void)state;
	chord_ring_begin(&r, 8, seed);
	r.cfg.timeout_ns = HEALS;
	chord_ring_quit(&r, 5);
	assert_int_equal(view_of(&r, 5).state, CHORD_OUTSIDE);
	r.dead[5] = true;
	assert_heals(&r);
	chord_ring_done(&r);
}

/* These nodes must find their own fingers, because they were not among the initial members. */
static void joined_nodes_build_their_fingers(void **state)
{
	struct chord_ring r = {.count = 0};
	unsigned hops = 0;

	(void)state;
	chord_ring_begin(&r, 4, seed);
	for (unsigned i = 0; i < 60; i++)
		chord_ring_join(&r, 0);
	assert_heals(&r);
	chord_ring_run(&r, 200 * CHORD_RING_S);
	for (unsigned i = 0; i < r.count; i++) {
		struct chord_id key = {{seeded_next(&r.random)}};
		struct chord_view v = view_of(&r, i);

		for (size_t j = 0; j < v.finger_count; j++) {
			struct chord_id target = chord_id_add_pow2(
			    &r.peer[i].id, chord_octave(&r.peer[i].id, &v.fingers[j].id));

			assert_true(chord_id_equal(&v.fingers[j].id,
			                           &r.peer[chord_ring_owner(&r, &target)].id));
		}
		chord_ring_find(&r, i, &key);
		hops += r.lookup.hops;
	}
	assert_true(hops < 4 * r.count); /* without fingers, the mean would be 32 hops */
	chord_ring_done(&r);
}

static void stable_ring_runs_stabilization_less_often(void **state)
{
	struct chord_ring r = {.count = 0};
	uint64_t before;

	(void)state;
	chord_ring_begin(&r, 10, seed);
	chord_ring_run(&r, 60 * CHORD_RING_S);
	before = view_of(&r, 0).rounds;
	chord_ring_run(&r, 150 * CHORD_RING_S);
	/* Without the slowdown there would be 750 rounds. */
	assert_uint_in_range(view_of(&r, 0).rounds - before, 100, 300);
	chord_ring_done(&r);
}

/* After a period of random joins and deaths, the ring must converge. */
static void ring_heals_after_random_joins_and_deaths(void **state)
{
	uint64_t random = seed;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(30); round++) {
		struct chord_ring r = {.count = 0};

		chord_ring_begin(&r, 12, random);
		for (unsigned i = 0; i < 40; i++) {
			unsigned n = (unsigned)seeded_below(&random, r.count);

			if (i % 2 == 0)
				chord_ring_join(&r, follower(&r, n));
			else if (!r.dead[n] && view_of(&r, n).state == CHORD_MEMBER)
				r.dead[n] = true;
			chord_ring_run(&r, CHORD_RING_S * (1 + seeded_below(&random, 4)));
		}
		/* Retry the joins that failed because their only contact died. */
		for (unsigned i = 0; i < r.count; i++)
			if (!r.dead[i] && view_of(&r, i).state != CHORD_MEMBER)
				chord_ring_enter(&r, i, follower(&r, i));
		assert_heals(&r);
		chord_ring_done(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(ring_created_together_is_correct_and_stable),
	    cmocka_unit_test(a_join_becomes_visible_to_both_neighbours),
	    cmocka_unit_test(joining_node_receives_a_full_successor_list),
	    cmocka_unit_test(many_nodes_can_join_at_once),
	    cmocka_unit_test(ring_of_one_node_is_refused_by_default),
	    cmocka_unit_test(ring_of_one_node_works_with_allow_small_ring),
	    cmocka_unit_test(initial_members_with_the_same_id_are_refused),
	    cmocka_unit_test(two_adjacent_dead_nodes_do_not_cut_the_ring),
	    cmocka_unit_test(ring_recovers_when_all_successors_of_a_node_die_at_once),
	    cmocka_unit_test(a_dead_predecessor_is_cleared),
	    cmocka_unit_test(isolated_node_stops_being_a_member),
	    cmocka_unit_test(restarted_node_can_rejoin_immediately),
	    cmocka_unit_test(node_does_not_join_through_itself),
	    cmocka_unit_test(ring_heals_after_a_leave_without_waiting_for_a_timeout),
	    cmocka_unit_test(joined_nodes_build_their_fingers),
	    cmocka_unit_test(stable_ring_runs_stabilization_less_often),
	    cmocka_unit_test(ring_heals_after_random_joins_and_deaths),
	};

	seed = seeded();
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* chordd/placement: chosen positions balance a ring, and a survey finds all of its nodes. */
#include "chordd/ring/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/prng.h"

#define REPLICAS  3
#define RINGS     401
#define GROUP_MAX 4

static uint64_t random_candidate(const void *seed, uint32_t number)
{
	uint64_t state = *(const uint64_t *)seed + number;

	return prng_next(&state);
}

/* The nodes of a group see the same ring, as if they surveyed it at the same moment. */
static void grow_ring(struct chord_map *m, size_t nodes, size_t group, uint64_t random)
{
	m->count = 0;
	while (m->count < nodes) {
		const size_t count = m->count < REPLICAS ? 1 : group;
		uint64_t chosen[GROUP_MAX];

		for (size_t i = 0; i < count; i++) {
			const uint64_t seed = prng_next(&random);

			chosen[i] = random_candidate(
			    &seed, chord_map_choose(m, REPLICAS, random_candidate, &seed));
		}
		for (size_t i = 0; i < count && m->count < nodes; i++)
			assert_true(chord_map_add(m, chosen[i]));
	}
}

/* Returns true if no node holds more than `limit` times the mean. */
static bool is_balanced(const struct chord_map *m, double limit)
{
	for (size_t i = 0; i < m->count; i++) {
		const uint64_t held = m->position[(i + REPLICAS) % m->count] - m->position[i];

		if ((double)held / (double)UINT64_MAX > limit * REPLICAS / (double)m->count)
			return false;
	}
	return true;
}

static void assert_median_balance(size_t nodes, size_t group, double limit)
{
	struct chord_map m = {.count = 0};
	unsigned balanced = 0;

	for (uint64_t seed = 0; seed < RINGS; seed++) {
		grow_ring(&m, nodes, group, seed);
		balanced += is_balanced(&m, limit);
	}
	assert_uint_in_range(balanced, RINGS / 2 + 1, RINGS);
}

static void sequential_joins_balance_the_ring(void **state)
{
	struct chord_map m = {.count = 0};

	(void)state;
	assert_median_balance(4, 1, 1.25);
	assert_median_balance(10, 1, 1.35);
	assert_median_balance(32, 1, 1.4);
	grow_ring(&m, 1000, 1, 1);
	assert_true(is_balanced(&m, 1.4));
}

/* With random positions, the fullest node would hold 1.70 and 2.21 times the mean. */
static void concurrent_joins_with_chosen_positions_keep_the_ring_balanced(void **state)
{
	(void)state;
	assert_median_balance(10, GROUP_MAX, 1.6);
	assert_median_balance(32, GROUP_MAX, 1.8);
}

/* Builds the reply of the member with this index, which serves as its port. */
static void make_reply(const struct chord_map *ring, size_t index, struct chord_message *ret,
                       struct chord_peer peers[8])
{
	*ret = (struct chord_message){.from.id = {{ring->position[index]}}, .peers = peers};
	for (; ret->count < 8 && ret->count + 1 < ring->count; ret->count++) {
		index = (index + 1) % ring->count;
		peers[ret->count] =
		    (struct chord_peer){.id = {{ring->position[index]}}, .port = (uint16_t)index};
	}
}

static void walk_around_the_ring_finds_each_member_once(void **state)
{
	(void)state;
	for (size_t nodes = 1; nodes < 60; nodes++) {
		struct chord_map ring = {.count = 0}, seen = {.count = 0};
		struct chord_peer peers[8] = {{.port = 0}};
		struct chord_message reply;

		grow_ring(&ring, nodes, 1, nodes);
		for (const struct chord_peer *p = peers; p != NULL;
		     p = chord_map_add_reply(&seen, &reply))
			make_reply(&ring, p->port, &reply, peers);
		assert_memory_equal(&ring, &seen, sizeof(ring));
	}
}

static void member_map_stays_sorted_and_bounded_after_random_replies(void **state)
{
	struct chord_map m = {.count = 0};
	struct chord_peer peer = {.port = 1};
	struct chord_message reply = {.peers = &peer, .count = 1};
	uint64_t random = 1;

	(void)state;
	do {
		reply.from.id.w[0] = prng_next(&random) << 56;
		peer.id.w[0] = prng_next(&random);
	} while (chord_map_add_reply(&m, &reply) != NULL);
	assert_int_equal(m.count, CHORD_MAP_MAX);
	for (size_t i = 1; i < m.count; i++)
		assert_true(m.position[i - 1] - m.position[0] < m.position[i] - m.position[0]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(sequential_joins_balance_the_ring),
	    cmocka_unit_test(concurrent_joins_with_chosen_positions_keep_the_ring_balanced),
	    cmocka_unit_test(walk_around_the_ring_finds_each_member_once),
	    cmocka_unit_test(member_map_stays_sorted_and_bounded_after_random_replies),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The roster: simulated partitions and restarts, the refusal of late merges, and the file. */
#include "chordd/replica/roster.h"

#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chord_ring.h"
#include "chordd/ring/bootstrap.h"
#include "seeded.h"

#define HOUR  UINT64_C(3600000)
#define SPLIT (1000 * HOUR)

static uint64_t random_state;

static unsigned pick(unsigned n)
{
	return (unsigned)seeded_below(&random_state, n);
}

/* Starts a ring with the settings of chordd. */
static void begin_ring(struct chord_ring *r, unsigned count)
{
	chord_defaults(&r->cfg);
	r->cfg.allow_small_ring = true;
	for (unsigned i = 0; i < CHORD_RING_NODES; i++)
		r->has_roster[i] = true;
	chord_ring_begin(r, count, seeded_next(&random_state));
	chord_ring_run_probing(r, 2);
}

/* Repairs the network, and returns the seconds until the ring is correct. */
static unsigned assert_merges(struct chord_ring *r)
{
	unsigned seconds = 0;

	memset(r->part, 0, sizeof(r->part));
	for (; chord_ring_wrong(r) != NULL; seconds++) {
		if (seconds == 30)
			fail_msg("%u nodes: %s", r->count, chord_ring_wrong(r));
		chord_ring_run_probing(r, 1);
	}
	chord_ring_done(r);
	return seconds;
}

static void random_partitions_merge_within_30_seconds(void **state)
{
	unsigned slowest = 0;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(40); round++) {
		struct chord_ring r = {0};
		const unsigned count = 3 + pick(round % 4 == 0 ? 55 : 10), parts = 2 + pick(3);
		unsigned seconds;

		begin_ring(&r, count);
		for (unsigned i = 0; i < count; i++)
			r.part[i] = round % 5 == 0 ? i == 1 : pick(parts);
		r.dead[0] = pick(2);
		chord_ring_run_probing(&r, 1 + pick(20));
		for (unsigned joins = pick(4); joins > 0; joins--) {
			const unsigned by = 1 + pick(count - 1);

			r.part[r.count] = r.part[by];
			chord_ring_join(&r, by);
			chord_ring_run_probing(&r, pick(4));
		}
		seconds = assert_merges(&r);
		slowest = seconds > slowest ? seconds : slowest;
	}
	printf("# the slowest merge took %u s\n", slowest);
}

static void split_ring_merges_if_one_node_remembers_the_former_members(void **state)
{
	(void)state;
	for (unsigned round = 0; round < seeded_rounds(20); round++) {
		struct chord_ring r = {0};

		begin_ring(&r, 4 + pick(6));
		for (unsigned i = 0; i < r.count; i++) {
			r.part[i] = i % 2;
			r.has_roster[i] = false;
		}
		chord_ring_run_probing(&r, 20);
		memset(r.part, 0, sizeof(r.part));
		chord_ring_run_probing(&r, 30);
		assert_non_null(chord_ring_wrong(&r));
		r.has_roster[0] = true;
		assert_merges(&r);
	}
}

/* Restarts a node, which hears from `heard` other nodes.  Returns true if it creates a ring. */
static bool restart_node(struct chord_ring *r, unsigned node, unsigned heard, uint64_t their_ring)
{
	struct chord_peer members[CHORD_BOOTSTRAP_MAX];
	struct chord_bootstrap b;
	uint64_t ring;
	struct err e;

	chord_init(r->node[node], &r->cfg, &r->peer[node], seeded_next(&random_state));
	chord_bootstrap_init(&b, &r->peer[node], 7, 0);
	b.former_peers = r->count - 1;
	for (unsigned i = pick(r->count); b.count < heard; i = pick(r->count))
		if (!r->dead[i])
			chord_bootstrap_receive(&b,
			                        &(struct chord_bootstrap_message){
						    .ring = their_ring, .from = r->peer[i]},
			                        r->now);
	return chord_bootstrap_should_create(&b, r->now) &&
	       chord_create_ring(r->node[node], members,
	                         chord_bootstrap_members(&b, r->now, members, &ring), r->now,
	                         &e) == 0;
}

/* In the worst case, every node creates the ring from a different majority. */
static void stopped_ring_resumes_when_a_majority_of_its_members_restarts(void **state)
{
	(void)state;
	for (unsigned round = 0; round < seeded_rounds(40); round++) {
		struct chord_ring r = {0};
		const unsigned count = 2 + pick(8), dead = pick((count + 1) / 2);

		begin_ring(&r, count);
		for (unsigned i = 0; i < dead; i++)
			r.dead[i] = true;
		for (unsigned i = dead; i < count; i++) {
			assert_false(restart_node(&r, i, count / 2 - 1, 7));
			assert_false(restart_node(&r, i, count / 2, 0));
			assert_true(restart_node(&r, i, count / 2, 7));
		}
		assert_merges(&r);
	}
}

static struct chord_history history_until(uint64_t to_ms)
{
	return (struct chord_history){.synced_ms = to_ms, .run = {{HOUR, to_ms}}, .runs = 1};
}

/* Returns true if node 1, which lost node 2 at the time SPLIT, refuses a link from its address. */
static bool refuses(struct chord_history own, struct chord_history other, const char *roster,
                    unsigned hours)
{
	const struct chord_roster r = {
	    {{.at = {.id = {{2}}, .port = 2}, .seen_ms = SPLIT, .is_missing = true}}, 1};
	const uint64_t now_ms = SPLIT + hours * HOUR;
	struct buf report = {0};
	bool result;

	chord_history_report(&report, &other, now_ms);
	result = chord_roster_has_diverged(
	    &r, &own, 1,
	    &(struct chord_link_reports){{.port = 2}, buf_span(&report), span_str(roster)}, now_ms);
	buf_done(&report);
	return result;
}

static void split_ring_does_not_merge_if_its_deletion_markers_may_have_expired(void **state)
{
	const struct chord_history ran = history_until(SPLIT + 23 * HOUR);
	const struct chord_history stopped = history_until(SPLIT + HOUR / 2);
	struct chord_history deleted = stopped;

	(void)state;
	assert_false(refuses(ran, ran, "2 0", 23));
	assert_true(refuses(ran, ran, "2 0", 25));
	/* Version 0.2.0 sends no roster. */
	assert_true(refuses(ran, ran, "", 25));
	/* The node has dropped its records, or another node has taken its address. */
	assert_false(refuses(ran, (struct chord_history){0}, "2 0", 25));
	assert_false(refuses(ran, ran, "3 3690000000 4", 25));
	/* An unknown node was a neighbour of node 2 long after the split, or only before it. */
	assert_true(refuses(ran, ran, "3 3690000000 4 2", 25));
	assert_false(refuses(ran, ran, "3 3600000000 4 2", 25));
	/* Both partitions were switched off soon after the split. */
	assert_false(refuses(stopped, stopped, "2 0", 500));
	chord_history_note_missed(&deleted, 1, SPLIT, SPLIT + 1);
	chord_history_note_missed(&deleted, 2, SPLIT, SPLIT + 1);
	assert_false(refuses(deleted, deleted, "2 0", 23));
	assert_true(refuses(deleted, stopped, "2 0", 500));
	assert_true(refuses(stopped, deleted, "2 0", 500));
}

static void roster_file_is_read_back_unless_it_is_damaged_or_outdated(void **state)
{
	const struct chord_history current = history_until(SPLIT),
				   later = history_until(SPLIT + HOUR);

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(300); round++) {
		struct chord_roster r = {.count = 1 + pick(CHORD_ROSTER_MAX)}, read;
		struct buf text = {0}, again = {0};
		struct span part;

		for (size_t i = 0; i < r.count; i++)
			r.entry[i] =
			    (struct chord_roster_entry){.at = {{{seeded_next(&random_state)}},
			                                       {1},
			                                       (uint16_t)(1 + pick(65535))},
			                                .seen_ms = SPLIT - pick(1000)};
		chord_roster_encode(&text, &r);
		chord_roster_decode(&read, buf_span(&text), &current);
		chord_roster_encode(&again, &read);
		assert_true(span_is(buf_span(&text), buf_span(&again)));
		chord_roster_decode(&read, buf_span(&text), &later);
		assert_int_equal(read.count, 0);
		text.data[pick((unsigned)text.len)] = (char)pick(256);
		part = (struct span){text.data, 1 + pick((unsigned)text.len)};
		chord_roster_decode(&read, part, &current);
		assert_true(read.count == 0 || part.p[part.len - 1] == '\n');
		assert_false(chord_roster_has_diverged(
		    &r, &current, 1, &(struct chord_link_reports){.history = part, .roster = part},
		    SPLIT));
		buf_done(&text);
		buf_done(&again);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(random_partitions_merge_within_30_seconds),
	    cmocka_unit_test(split_ring_merges_if_one_node_remembers_the_former_members),
	    cmocka_unit_test(stopped_ring_resumes_when_a_majority_of_its_members_restarts),
	    cmocka_unit_test(split_ring_does_not_merge_if_its_deletion_markers_may_have_expired),
	    cmocka_unit_test(roster_file_is_read_back_unless_it_is_damaged_or_outdated),
	};

	random_state = seeded();
	return cmocka_run_group_tests(tests, NULL, NULL);
}

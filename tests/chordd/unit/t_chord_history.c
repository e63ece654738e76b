/* chordd/history: which returning nodes are stale. */
#include "chordd/replica/history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NODE 7

static uint64_t hour(double n)
{
	return UINT64_C(1700000000000) + (uint64_t)(n * 3600000);
}

static struct chord_history ran(struct chord_history h, double from, double to)
{
	chord_history_note_running(&h, hour(from), false);
	chord_history_note_running(&h, hour(to), true);
	return h;
}

/* Returns the history of a node that was in the ring from hour 0 to hour `to`. */
static struct chord_history until(double to)
{
	return ran((struct chord_history){.synced_ms = hour(to)}, 0, to);
}

static bool is_stale(struct chord_history own, struct chord_history other, double now)
{
	struct buf report = {0};
	bool stale;

	chord_history_report(&report, &other, hour(now));
	stale =
	    chord_history_is_stale(&own, NODE, (struct span){report.data, report.len}, hour(now));
	buf_done(&report);
	return stale;
}

static void node_is_stale_after_being_away_from_a_running_ring_for_over_a_day(void **state)
{
	(void)state;
	assert_false(is_stale(until(10), until(33.9), 33.9));
	assert_true(is_stale(until(10), until(34.1), 34.1));
	assert_false(is_stale(until(34.1), until(10), 34.1));
	assert_true(is_stale(until(10), ran(until(12), 99, 100), 100));
	assert_false(is_stale((struct chord_history){0}, until(100), 100));
}

static void node_is_not_stale_if_it_starts_within_a_day_of_the_restarted_ring(void **state)
{
	(void)state;
	assert_false(is_stale(until(10), ran(until(10.5), 100, 123), 123));
	assert_true(is_stale(until(10), ran(until(10.5), 100, 125), 125));
}

static void node_that_missed_a_deletion_is_stale_even_if_the_ring_stopped_soon_after(void **state)
{
	struct chord_history other = until(10.1);

	(void)state;
	assert_true(chord_history_note_missed(&other, NODE + 1, hour(10), hour(10.05)));
	assert_false(chord_history_note_missed(&other, NODE, hour(10), hour(9)));
	assert_false(is_stale(until(10), other, 100));
	assert_true(chord_history_note_missed(&other, NODE, hour(10), hour(10.05)));
	assert_false(chord_history_note_missed(&other, NODE, hour(10), hour(10.06)));
	assert_true(is_stale(until(10), other, 100));
	assert_false(is_stale(until(10.1), other, 100));
	assert_true(chord_history_note_rejoin(&other, NODE));
	assert_false(is_stale(until(10), other, 100));
}

static void of_two_nodes_that_ran_separately_the_node_that_stopped_first_is_stale(void **state)
{
	const struct chord_history early = ran(until(10), 20, 30), late = ran(until(10), 40, 50);

	(void)state;
	assert_true(is_stale(early, late, 100));
	assert_false(is_stale(late, early, 100));
}

static void peer_whose_clock_is_ahead_does_not_make_a_node_stale(void **state)
{
	const struct chord_history own = until(10), other = until(500);
	struct buf report = {0};

	(void)state;
	chord_history_report(&report, &other, hour(500));
	assert_false(
	    chord_history_is_stale(&own, NODE, (struct span){report.data, report.len}, hour(11)));
	buf_done(&report);
}

static void full_uptime_history_still_records_the_longest_downtime(void **state)
{
	struct chord_history h = until(10), got;
	struct buf text = {0};

	(void)state;
	for (unsigned i = 0; i < 3 * CHORD_HISTORY_MAX; i++) {
		h = ran(h, 100 + i / 10.0, 100.05 + i / 10.0);
		assert_true(chord_history_note_missed(&h, 100 + i, hour(100), hour(101)));
	}
	assert_false(is_stale(until(10), h, 110));
	chord_history_encode(&text, &h);
	chord_history_decode(&got, (struct span){text.data, text.len});
	assert_memory_equal(&got, &h, sizeof(h));
	for (size_t len = 0; len < text.len; len++) {
		chord_history_decode(&got, (struct span){text.data, len});
		assert_true(got.synced_ms == 0 || got.synced_ms == h.synced_ms);
	}
	buf_done(&text);
}

static const struct chord_peer former_peer = {.port = 1};
static const struct chord_peer other_peer = {.port = 2};

/*
 * Returns true if a peer with the history `other` shows a node to be stale. That node stopped at
 * hour 10, and has been in a ring again since hour 100.
 */
static bool returned_stale(const struct chord_peer *from, struct chord_history other, double now)
{
	struct chord_history own = until(10);
	struct buf report = {0};
	bool stale;

	assert_true(chord_history_note_absence(&own, hour(100)));
	chord_history_add_awaited(&own, &former_peer);
	chord_history_note_synced(&own, hour(100));
	own = ran(own, 100, now);
	chord_history_note_synced(&own, hour(now));
	chord_history_report(&report, &other, hour(now));
	stale = chord_history_returned_stale(&own, NODE, from,
	                                     (struct span){report.data, report.len}, hour(now));
	buf_done(&report);
	return stale;
}

static void peers_can_declare_a_node_stale_only_within_a_day_of_its_return(void **state)
{
	(void)state;
	assert_true(returned_stale(&former_peer, until(101), 101));
	assert_true(returned_stale(&other_peer, until(20), 101));
	assert_false(returned_stale(&former_peer, until(10.5), 101));
	assert_false(returned_stale(&former_peer, until(20), 125));
	/* This peer started 20 hours earlier, so its deletions were fetched in time. */
	assert_false(returned_stale(&other_peer, ran(until(10), 80, 110), 110));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(node_is_stale_after_being_away_from_a_running_ring_for_over_a_day),
	    cmocka_unit_test(node_is_not_stale_if_it_starts_within_a_day_of_the_restarted_ring),
	    cmocka_unit_test(
		node_that_missed_a_deletion_is_stale_even_if_the_ring_stopped_soon_after),
	    cmocka_unit_test(of_two_nodes_that_ran_separately_the_node_that_stopped_first_is_stale),
	    cmocka_unit_test(peer_whose_clock_is_ahead_does_not_make_a_node_stale),
	    cmocka_unit_test(full_uptime_history_still_records_the_longest_downtime),
	    cmocka_unit_test(peers_can_declare_a_node_stale_only_within_a_day_of_its_return),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Two nodes find the records in which they differ, with traffic proportional to the difference. */
#include "chordd/store/diff.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "seeded.h"

#define NOW UINT64_C(1800000000000)

static struct err e;
static uint64_t rand_state;

/* The indexes of two nodes, and the state and cost of their comparison. */
struct diff_pair {
	struct chord_index own, its;
	struct chord_diff d;
	size_t asked, bytes, moved;
};
static struct diff_pair p;

static struct chord_id any_id(void)
{
	struct chord_id id;

	for (int i = 0; i < 4; i++)
		id.w[i] = seeded_next(&rand_state);
	return id;
}

static void put(struct chord_index *ix, const struct chord_id *id, uint64_t time)
{
	assert_non_null(chord_index_put(ix, &(struct chord_entry){.id = *id, .version = {time, 0}},
	                                span_str("")));
}

static void done(void)
{
	chord_index_done(&p.own);
	chord_index_done(&p.its);
	memset(&p, 0, sizeof(p));
}

/* Passes a request and its reply through the wire encoding. */
static void question(struct chord_request *a)
{
	static struct chord_reply_storage room[2];
	struct chord_reply r;
	struct buf b = {0};

	chord_request_encode(&b, a);
	p.asked++;
	p.bytes += b.len;
	assert_int_equal(chord_request_decode((struct span){b.data, b.len}, a, &e), 0);
	buf_clear(&b);
	chord_diff_build_reply(&p.its, NOW, a, &room[0], &r);
	chord_reply_encode(&b, a->type, &r);
	p.bytes += b.len;
	assert_int_equal(
	    chord_reply_decode((struct span){b.data, b.len}, a->type, &r, &room[1], &e), 0);
	assert_int_equal(chord_diff_handle_reply(&p.d, NOW, &r, &e), 0);
	buf_done(&b);
}

/*
 * Synchronizes the two indexes.  Each record must move only once, to the side that is out of date.
 */
static void level(const struct chord_arc *arc)
{
	enum chord_diff_step step;
	struct chord_diff_found f;

	p.asked = p.bytes = p.moved = 0;
	chord_diff_begin(&p.d, &p.own, arc);
	while ((step = chord_diff_next(&p.d, NOW, &f)) != CHORD_DIFF_DONE) {
		struct chord_index *from = step == CHORD_DIFF_LOCAL_NEWER ? &p.own : &p.its;
		struct chord_index *to = step == CHORD_DIFF_LOCAL_NEWER ? &p.its : &p.own;
		const struct chord_entry *newer, *older;

		if (step == CHORD_DIFF_SEND_REQUEST) {
			question(&f.request);
			continue;
		}
		assert_true(chord_arc_contains(arc, &f.id));
		newer = chord_index_find(from, &f.id);
		older = chord_index_find(to, &f.id);
		assert_non_null(newer);
		assert_true(older == NULL ||
		            chord_version_compare(&newer->version, &older->version) > 0);
		assert_non_null(chord_index_put(to, newer, span_str("")));
		p.moved++;
	}
}

static const struct chord_arc whole = {{{0}}, {{0}}};

static void fill(size_t records)
{
	for (size_t i = 0; i < records; i++) {
		struct chord_id id = any_id();

		put(&p.own, &id, 1);
		put(&p.its, &id, 1);
	}
}

/* Adds records that are only local, only remote, or on both sides with different versions. */
static void differ(size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct chord_id id = any_id();

		put(i % 3 == 0 ? &p.own : &p.its, &id, 1);
		if (i % 3 == 2)
			put(&p.own, &id, 2);
	}
}

static size_t bytes_for(size_t records, size_t differences)
{
	fill(records);
	differ(differences);
	level(&whole);
	assert_int_equal(p.moved, differences);
	printf("# %zu records, %zu differences: %zu questions, %zu bytes\n", records, differences,
	       p.asked, p.bytes);
	return p.bytes;
}

static void sync_traffic_grows_with_the_number_of_differing_records(void **state)
{
	size_t one, one_of_few, none;

	(void)state;
	none = bytes_for(100000, 0);
	one = bytes_for(0, 1);
	assert_true(none < 100);
	assert_true(one < 1024);
	assert_true(bytes_for(0, 10) < 10240);
	assert_true(bytes_for(0, 100) < 102400);
	done();
	one_of_few = bytes_for(1000, 1);
	assert_true(one < one_of_few + 500);
	done();
}

/* If one side has most records, they are listed page by page and not searched for individually. */
static void records_that_only_one_peer_has_are_synced_in_few_requests(void **state)
{
	(void)state;
	fill(10);
	for (size_t i = 0; i < 20000; i++) {
		struct chord_id id = any_id();

		put(&p.its, &id, 1);
	}
	level(&whole);
	assert_int_equal(p.moved, 20000);
	assert_true(p.asked < 200);
	for (size_t i = 0; i < 20000; i++) {
		struct chord_id id = any_id();

		put(&p.own, &id, 1);
	}
	level(&whole);
	assert_int_equal(p.moved, 20000);
	done();
}

/* Returns a random id that often shares a long prefix with other ids. */
static struct chord_id crowded_id(void)
{
	struct chord_id id = any_id();

	switch (seeded_below(&rand_state, 4)) {
	case 0:
		id.w[0] = 7;
		break;
	case 1:
		id.w[0] = id.w[1] = UINT64_MAX;
		id.w[2] = 0;
		break;
	case 2:
		id.w[0] &= 0xfff;
		break;
	default:
		break;
	}
	return id;
}

static void two_random_indexes_are_equal_after_a_sync(void **state)
{
	(void)state;
	for (unsigned round = 0; round < seeded_rounds(200); round++) {
		size_t count = seeded_below(&rand_state, 600);
		struct chord_arc arc = {crowded_id(), crowded_id()};
		struct chord_sum own, its;

		for (size_t i = 0; i < count; i++) {
			struct chord_id id = crowded_id();

			if (i == 0)
				arc.to = id;
			if (seeded_below(&rand_state, 4) > 0)
				put(&p.own, &id, 1 + seeded_below(&rand_state, 2));
			if (seeded_below(&rand_state, 4) > 0)
				put(&p.its, &id, 1 + seeded_below(&rand_state, 2));
		}
		if (round % 3 == 0)
			arc.from = arc.to;
		level(&arc);
		chord_index_sum(&p.own, &arc, NOW, &own);
		chord_index_sum(&p.its, &arc, NOW, &its);
		assert_true(chord_sum_equal(&own, &its));
		level(&arc);
		assert_int_equal(p.moved, 0);
		assert_int_equal(p.asked, 1);
		done();
	}
}

/* The checksum of a bucket must match its entries after any update, removal or expiry. */
static void checksums_match_the_current_entries(void **state)
{
	static struct chord_id id[1000];

	(void)state;
	for (size_t i = 0; i < 1000; i++) {
		struct chord_entry entry = {.id = crowded_id(), .version = {i + 1, 0}};

		id[i] = entry.id;
		if (i % 5 == 0)
			entry.expires_ms = NOW - seeded_below(&rand_state, 2 * CHORD_GRACE_MS);
		assert_non_null(chord_index_put(&p.own, &entry, span_str("")));
		if (i % 7 == 0)
			chord_index_remove(&p.own, chord_index_find(&p.own, &id[i / 2]));
		if (i % 7 == 0)
			put(&p.own, &id[i / 2], 5000 + i);
	}
	for (unsigned round = 0; round < 300; round++) {
		struct chord_arc arc = {crowded_id(), id[seeded_below(&rand_state, 1000)]};
		struct chord_sum wanted = {0};
		struct chord_sum got;

		if (round % 10 == 0)
			arc.from = arc.to;
		for (size_t i = 0; i < 1000; i++) {
			const struct chord_entry *entry = chord_index_find(&p.own, &id[i]);

			if (chord_arc_contains(&arc, &id[i]) &&
			    !chord_is_forgotten(entry->expires_ms, NOW))
				chord_sum_add(&wanted, &id[i], &entry->version);
		}
		chord_index_sum(&p.own, &arc, NOW, &got);
		assert_true(chord_sum_equal(&got, &wanted));
	}
	done();
}

/* If a peer sends arbitrary replies, the number of local records still bounds the requests. */
static void comparison_with_a_lying_peer_terminates(void **state)
{
	(void)state;
	fill(5000);
	for (unsigned round = 0; round < seeded_rounds(20); round++) {
		struct chord_summary list[3];
		struct chord_diff_found f;
		enum chord_diff_step step;
		unsigned asked = 0;
		int heard = 0;

		chord_diff_begin(&p.d, &p.own, &whole);
		while (heard == 0 && (step = chord_diff_next(&p.d, NOW, &f)) != CHORD_DIFF_DONE) {
			struct chord_reply r = {.sum = {1, {2, 3}}, .list = list, .count = 3};

			if (step != CHORD_DIFF_SEND_REQUEST)
				continue;
			assert_true(++asked < 20000);
			for (size_t i = 0; i < CHORD_PARTS; i++)
				r.parts[i] = seeded_next(&rand_state);
			/*
			 * The list is sorted, except late in odd rounds, where it must cause an
			 * error.
			 */
			for (uint64_t i = 0; i < 3; i++) {
				list[i].id = f.request.arc.from;
				list[i].id.w[3] += i + 1;
			}
			if (round % 2 == 1 && asked > 100)
				list[2].id = list[0].id;
			heard = chord_diff_handle_reply(&p.d, NOW, &r, &e);
		}
		assert_int_equal(heard, round % 2 == 1 ? -1 : 0);
	}
	done();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(sync_traffic_grows_with_the_number_of_differing_records),
	    cmocka_unit_test(records_that_only_one_peer_has_are_synced_in_few_requests),
	    cmocka_unit_test(two_random_indexes_are_equal_after_a_sync),
	    cmocka_unit_test(checksums_match_the_current_entries),
	    cmocka_unit_test(comparison_with_a_lying_peer_terminates),
	};

	rand_state = seeded();
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* chordd/large: heads and pieces survive encoding, and only dead uploads are collected. */
#include "chordd/large.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "seeded.h"

static struct chord_version random_version(uint64_t *random)
{
	return (struct chord_version){1 + seeded_below(random, 1000), seeded_next(random)};
}

/* The decoders of heads and labels assert what the decoder of records must have checked. */
static void use_if_valid(struct span bytes)
{
	struct chord_record r;
	struct err e;

	if (chord_record_decode(bytes, &r, &e) < 0)
		return;
	assert_true(chord_value_size(&r) <= CHORD_LARGE_MAX);
	assert_true(!r.is_cached || chord_record_is_large(&r));
	(void)chord_record_id_is_valid(&r);
}

static void heads_and_pieces_round_trip_and_tolerate_damage(void **)
{
	uint64_t random = seeded();

	for (unsigned round = 0; round < seeded_rounds(2000); round++) {
		const struct chord_label label = {random_version(&random), round, span_str("name")};
		const struct chord_head head = {seeded_next(&random) % CHORD_LARGE_MAX,
		                                label.upload};
		const struct chord_group group = chord_group_of_upload(label.name, &label.upload);
		struct chord_record r = {.version = label.upload, .is_cached = round % 3 == 0},
				    back;
		char room[CHORD_LABEL_MAX];
		struct buf b = {0};
		struct err e;

		r.is_head = round % 2 == 0;
		r.kind = r.is_head ? CHORD_NAME : CHORD_PIECE;
		r.name = r.is_head ? label.name : chord_label_encode(room, &label);
		r.value = r.is_head ? chord_head_encode(room, &head) : span_str("bytes");
		r.id = r.is_head ? chord_id_of_name(r.name) : chord_id_of_piece(r.name);
		chord_record_encode(&b, &r);
		assert_int_equal(chord_record_decode(buf_span(&b), &back, &e), 0);
		assert_true(chord_record_id_is_valid(&back) && back.is_cached == r.is_cached);
		assert_int_equal(chord_value_size(&back), r.is_head ? head.size : 5);
		assert_true(r.is_head || chord_group_of_id(&back.id).w[1] == group.w[1]);
		b.data[seeded_below(&random, round % 4 < 2 ? 4 : b.len)] =
		    (char)seeded_below(&random, 8);
		use_if_valid(buf_span(&b));
		buf_done(&b);
	}
}

static void only_a_later_version_shows_that_an_upload_is_dead(void **)
{
	const struct chord_version none = {0}, earlier = {1, 9}, upload = {2, 5}, later = {3, 1};

	assert_int_equal(chord_upload_fate(&upload, &upload, &upload), CHORD_FATE_LIVE);
	assert_int_equal(chord_upload_fate(&upload, &earlier, &upload), CHORD_FATE_LIVE);
	assert_int_equal(chord_upload_fate(&upload, &later, &none), CHORD_FATE_REPLACED);
	assert_int_equal(chord_upload_fate(&upload, &earlier, &earlier), CHORD_FATE_UNREFERENCED);
	assert_int_equal(chord_upload_fate(&upload, &none, &none), CHORD_FATE_UNREFERENCED);
}

static void any_other_observation_restarts_the_wait(void **)
{
	struct chord_watch w = {0};

	assert_false(chord_watch_observe(&w, CHORD_FATE_UNREFERENCED, 0));
	assert_false(chord_watch_observe(&w, CHORD_FATE_UNKNOWN, CHORD_ABANDONED_NS));
	assert_false(chord_watch_observe(&w, CHORD_FATE_UNREFERENCED, CHORD_ABANDONED_NS));
	assert_false(chord_watch_observe(&w, CHORD_FATE_UNREFERENCED, 2 * CHORD_ABANDONED_NS - 1));
	assert_true(chord_watch_observe(&w, CHORD_FATE_UNREFERENCED, 2 * CHORD_ABANDONED_NS));
	w = (struct chord_watch){0};
	assert_false(chord_watch_observe(&w, CHORD_FATE_REPLACED, 1));
	assert_false(chord_watch_observe(&w, CHORD_FATE_REPLACED, CHORD_REPLACED_NS));
	assert_true(chord_watch_observe(&w, CHORD_FATE_REPLACED, CHORD_REPLACED_NS + 1));
	assert_false(chord_watch_observe(&w, CHORD_FATE_LIVE, CHORD_ABANDONED_NS));
	assert_false(chord_watch_observe(&w, CHORD_FATE_LIVE, 9 * CHORD_ABANDONED_NS));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(heads_and_pieces_round_trip_and_tolerate_damage),
	    cmocka_unit_test(only_a_later_version_shows_that_an_upload_is_dead),
	    cmocka_unit_test(any_other_observation_restarts_the_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

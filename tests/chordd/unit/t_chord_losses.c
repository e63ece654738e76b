/* chordd/losses: lost arcs are read back from their file after a restart. */
#include "chordd/replica/losses.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct chord_loss loss_at(uint64_t place)
{
	return (struct chord_loss){
	    {{{place}}, {{place + 1}}}, {{place + 2}}, place << 50, {{place + 3}}};
}

static void newest_losses_are_kept_and_round_trip(void **state)
{
	struct chord_losses l = {.count = 0};
	struct chord_losses again;
	struct buf b = {0};
	struct err e;

	(void)state;
	for (uint64_t i = 0; i <= CHORD_LOSSES_MAX; i++) {
		struct chord_loss loss = loss_at(i);

		chord_losses_add(&l, &loss);
		buf_clear(&b);
		chord_losses_encode(&b, &l);
		assert_int_equal(chord_losses_decode(&again, (struct span){b.data, b.len}, &e), 0);
		assert_int_equal(again.count, l.count);
		assert_memory_equal(again.loss, l.loss, l.count * sizeof(l.loss[0]));
	}
	assert_int_equal(l.count, CHORD_LOSSES_MAX);
	assert_int_equal(l.loss[0].arc.from.w[0], 1);
	chord_losses_remove(&l, 1);
	assert_int_equal(l.loss[1].arc.from.w[0], 3);
	assert_int_equal(l.count, CHORD_LOSSES_MAX - 1);
	buf_done(&b);
}

static void truncated_or_corrupt_file_is_rejected(void **state)
{
	struct chord_losses l = {.count = 0};
	struct chord_loss loss = loss_at(7);
	struct chord_losses again;
	struct buf b = {0};
	struct err e;

	(void)state;
	chord_losses_add(&l, &loss);
	chord_losses_encode(&b, &l);
	for (size_t n = 0; n < b.len; n++) {
		char was = b.data[n];

		if (n != sizeof("chordd-lost 1")) {
			assert_int_equal(chord_losses_decode(&again, (struct span){b.data, n}, &e),
			                 -1);
			assert_int_equal(e.code, EBADMSG);
		}
		b.data[n] = 'X';
		assert_int_equal(chord_losses_decode(&again, (struct span){b.data, b.len}, &e), -1);
		assert_int_equal(again.count, 0);
		b.data[n] = was;
	}
	buf_done(&b);
}

static void forgotten_arcs_round_trip_and_reject_each_damaged_byte(void **state)
{
	struct chord_forgotten f = {.until_ms = UINT64_C(1800000000000)}, again;
	struct buf b = {0};
	struct err e;

	(void)state;
	assert_int_equal(chord_forgotten_decode(&again, buf_span(&b), &e), -1);
	for (uint64_t i = 0; i < CHORD_LOSSES_MAX; i++) {
		const struct chord_loss loss = loss_at(i);

		chord_losses_add(&f.arcs, &loss);
		buf_clear(&b);
		chord_forgotten_encode(&b, &f);
		assert_int_equal(chord_forgotten_decode(&again, buf_span(&b), &e), 0);
		assert_memory_equal(again.arcs.loss, f.arcs.loss, (i + 1) * sizeof(loss));
		assert_true(again.until_ms == f.until_ms && again.arcs.count == i + 1);
	}
	for (size_t n = 0; n < b.len; n++) {
		const char was = b.data[n];

		b.data[n] = 'X';
		assert_int_equal(chord_forgotten_decode(&again, buf_span(&b), &e), -1);
		assert_int_equal(again.arcs.count, 0);
		b.data[n] = was;
	}
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(newest_losses_are_kept_and_round_trip),
	    cmocka_unit_test(truncated_or_corrupt_file_is_rejected),
	    cmocka_unit_test(forgotten_arcs_round_trip_and_reject_each_damaged_byte),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

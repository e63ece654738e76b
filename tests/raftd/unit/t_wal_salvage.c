/*
 * wal_salvage() returns a prefix of a log that wal_open() refuses, whichever byte is damaged, and
 * does not modify the directory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "place.h"
#include "wal_log.h"

static struct wal_recovered salvage(int expected)
{
	struct wal_recovered r;

	buf_clear(&wl.note);
	assert_int_equal(wal_salvage(&wl.cfg, &r, &wl.note, &wl.e), expected);
	return r;
}

static void abandon(void)
{
	wal_abandon(wl.model.w);
	wl.model.w = NULL;
}

static void valid_log_is_read_completely(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	log_batch(3);
	abandon();
	r = salvage(0);
	assert_true(r.count == 3 && r.base.index == 0 && r.entries[2].index == 3);
	assert_int_equal(wl.note.len, 0);
	wal_recovered_done(&r);
	log_goes_on();
	log_end();
}

static void records_before_the_damage_are_salvaged(void **state)
{
	uint64_t from;
	uint64_t to;

	log_begin(state);
	log_batch(1);
	from = log_used();
	log_batch(1);
	log_batch(2);
	to = log_used();
	log_must(wal_write_durable_mark(wl.model.w, &wl.e));
	abandon();
	for (uint64_t at = from; at < to; at++) {
		struct wal_recovered r;

		log_flip(ONE, at);
		r = salvage(1);
		assert_true(r.count > 0 && r.count < 4);
		for (size_t i = 0; i < r.count; i++)
			assert_true(r.entries[i].index == i + 1 && r.entries[i].term == 1);
		assert_non_null(memmem(wl.note.data, wl.note.len, "is damaged at offset", 20));
		wal_recovered_done(&r);
		log_flip(ONE, at);
	}
	log_goes_on();
	log_end();
}

static void snapshot_is_salvaged_if_the_log_is_lost(void **state)
{
	struct wal_recovered r;

	log_begin(state);
	log_fill_segments(2);
	log_must(wal_model_snapshot(&io_os, wl.cfg.dir, (struct raft_point){5, 1}, &wl.e));
	abandon();
	log_flip(ONE, 0);
	r = salvage(1);
	assert_true(r.snapshot.at.index == 5 && r.count == 0 && r.base.index == 5);
	assert_true(span_is(r.snapshot.conf, (struct span){"members", 7}));
	wal_recovered_done(&r);
	log_end();
}

static void salvage_fails_without_the_start_of_the_log(void **state)
{
	log_begin(state);
	log_fill_segments(2);
	abandon();
	log_flip(ONE, 0);
	salvage(-1);
	assert_int_equal(wl.e.code, WAL_DAMAGED);
	log_end();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, place_open_fast, place_close)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(valid_log_is_read_completely),
	    TEST(records_before_the_damage_are_salvaged),
	    TEST(snapshot_is_salvaged_if_the_log_is_lost),
	    TEST(salvage_fails_without_the_start_of_the_log),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

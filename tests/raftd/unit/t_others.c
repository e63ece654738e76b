/*
 * others: the progress that members have seen of each other, in memory, in a file and in a header.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "raftd/replica/others.h"
#include "seeded.h"

static void highest_start_count_and_log_index_of_each_peer_are_kept(void **state)
{
	struct others o = {0};

	(void)state;
	assert_int_equal(others_get_seen(&o, 7).start, 0);
	assert_true(others_record_seen(&o, 7, (struct seen){3, 30, 100}));
	assert_false(others_record_seen(&o, 7, (struct seen){2, 20, 90}));
	assert_int_equal(others_get_seen(&o, 7).start, 3);
	assert_int_equal(others_get_seen(&o, 7).incarnation, 30);
	assert_int_equal(others_get_seen(&o, 7).index, 100);
	/* The start count and the index are updated independently. */
	assert_true(others_record_seen(&o, 7, (struct seen){4, 40, 0}));
	assert_true(others_record_seen(&o, 7, (struct seen){0, 0, 101}));
	assert_int_equal(others_get_seen(&o, 7).start, 4);
	assert_int_equal(others_get_seen(&o, 7).index, 101);
	assert_int_equal(others_get_seen(&o, 8).start, 0);
	for (uint64_t i = 0; i < OTHERS_MAX; i++)
		others_record_seen(&o, 100 + i, (struct seen){1, 1, 1});
	assert_int_equal(o.count, OTHERS_MAX);
	assert_int_equal(others_get_seen(&o, 7).start, 0);
	assert_int_equal(others_get_seen(&o, 100).start, 1);
}

static void node_detects_its_own_rollback_when_a_peer_has_seen_a_later_state(void **state)
{
	const struct seen own = {5, 50, 100};

	(void)state;
	assert_false(seen_is_ahead_of_own((struct seen){0, 0, 0}, own));
	assert_false(seen_is_ahead_of_own((struct seen){5, 50, 100}, own));
	assert_false(seen_is_ahead_of_own((struct seen){4, 40, 99}, own));
	assert_true(seen_is_ahead_of_own((struct seen){6, 60, 0}, own));
	assert_true(seen_is_ahead_of_own((struct seen){0, 0, 101}, own));
	/* Two copies of a directory reach the same start count, but with different incarnations. */
	assert_true(seen_is_ahead_of_own((struct seen){5, 51, 0}, own));
}

static void file_of_peer_progress_round_trips(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = 0; i < seeded_rounds(300); i++) {
		struct others o = {0};
		struct others got;
		struct buf b = {0};

		for (uint64_t n = seeded_below(&rand, OTHERS_MAX + 1); n > 0; n--)
			others_record_seen(&o, 1 + seeded_any_size(&rand) / 2,
			                   (struct seen){1 + seeded_any_size(&rand) / 2,
			                                 seeded_next(&rand),
			                                 seeded_any_size(&rand)});
		others_put(&b, &o);
		assert_true(b.len <= OTHERS_BYTES_MAX);
		assert_true(others_parse(&got, (struct span){b.data, b.len}));
		assert_int_equal(got.count, o.count);
		assert_memory_equal(got.at, o.at, o.count * sizeof(o.at[0]));
		/* A truncated file is either refused or has fewer records. */
		if (b.len > 0 &&
		    others_parse(&got, (struct span){b.data, seeded_below(&rand, b.len)}))
			assert_true(got.count < o.count);
		buf_done(&b);
	}
}

static void malformed_files_are_refused(void **state)
{
	static const char *const junk[] = {
	    "",
	    "raftd-others 2\n",
	    "raftd-others 1",
	    "raftd-others 1\n\n",
	    "raftd-others 1\n0000000000000001 1 0000000000000001\n",
	    "raftd-others 1\n0000000000000001 x 0000000000000001 1\n",
	    "raftd-others 1\n0000000000000001 1 0000000000000001 99999999999999999999\n",
	};
	struct others o;
	struct seen seen = {1, 1, 1};

	(void)state;
	for (size_t i = 0; i < sizeof(junk) / sizeof(junk[0]); i++) {
		assert_false(others_parse(&o, (struct span){junk[i], strlen(junk[i])}));
		assert_int_equal(o.count, 0);
	}
	assert_false(seen_parse(&seen, (struct span){"", 0}));
	assert_int_equal(seen.start, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(highest_start_count_and_log_index_of_each_peer_are_kept),
	    cmocka_unit_test(node_detects_its_own_rollback_when_a_peer_has_seen_a_later_state),
	    cmocka_unit_test(file_of_peer_progress_round_trips),
	    cmocka_unit_test(malformed_files_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/*
 * Tests the header of a cached value (a cell), and the choice among its copies on several nodes.
 * The newest copy wins.  An invalidation mark is a time that invalidates a node's earlier copies.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "dcache/cell.h"
#include "seeded.h"

static void a_value_header_round_trips_and_rejects_truncation_or_a_flipped_bit(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(1000); i > 0; i--) {
		struct cell was = {seeded_next(&rand),          seeded_next(&rand),
		                   seeded_next(&rand),          seeded_any_size(&rand),
		                   seeded_any_size(&rand),      (uint32_t)seeded_next(&rand),
		                   (uint32_t)seeded_next(&rand)};
		char bytes[CELL_LEN + 3];
		struct cell is;

		memset(bytes, 'x', sizeof(bytes));
		cell_encode(bytes, &was);
		assert_true(cell_decode((struct span){bytes, sizeof(bytes)}, &is));
		assert_memory_equal(&is, &was,
		                    offsetof(struct cell, took_ms) + sizeof(was.took_ms));
		assert_false(cell_decode((struct span){bytes, CELL_LEN - 1}, &is));
		bytes[seeded_below(&rand, CELL_LEN)] ^= (char)(1 << seeded_below(&rand, 8));
		assert_false(cell_decode((struct span){bytes, sizeof(bytes)}, &is));
	}
}

/*
 * Each copy has a version, a write time, and the time up to which its node's copies are invalid.
 * Version 0 means no copy, and -1 means no reply.  `found` is the index of the winner, or -1.
 */
struct copies_row {
	int64_t copy[3][3];
	int found;
};

static void take_row(const struct copies_row *r, struct cell_copy to[3])
{
	for (size_t i = 0; i < 3; i++)
		to[i] = (struct cell_copy){.is_known = r->copy[i][0] >= 0,
		                           .exists = r->copy[i][0] > 0,
		                           .cell = {.version = (uint64_t)r->copy[i][0],
		                                    .stamp = (uint64_t)r->copy[i][1],
		                                    .size = 1},
		                           .invalid_to = (uint64_t)r->copy[i][2]};
}

static void newest_copy_wins_unless_it_is_invalidated(void **state)
{
	static const struct copies_row rows[] = {
	    {{{0}, {0}, {0}}, -1},
	    {{{-1}, {-1}, {0}}, -1},
	    {{{1, 1, 0}, {2, 2, 0}, {1, 1, 0}}, 1},
	    {{{-1}, {2, 2, 0}, {3, 3, 0}}, 2},
	    /* The first node was unreachable, so its copies up to time 5 are invalid. */
	    {{{1, 1, 5}, {0}, {0}}, -1},
	    {{{1, 1, 5}, {2, 2, 0}, {0}}, 1},
	    /* Copies that are older than an invalidated copy do not count either. */
	    {{{3, 3, 5}, {2, 2, 0}, {0}}, -1},
	    /* A copy that was rewritten after the invalidation time is valid again. */
	    {{{3, 6, 5}, {2, 2, 0}, {0}}, 0},
	    {{{3, 3, 5}, {3, 3, 0}, {3, 3, 5}}, 1},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct cell_copy copies[3];
		int found;

		take_row(&rows[i], copies);
		found = cell_find_current(copies, 3);
		if (found != rows[i].found)
			fail_msg("row %zu: %d", i, found);
		for (size_t k = 0; found >= 0 && k < 3; k++)
			if (cell_needs_repair(&copies[k], &copies[found].cell))
				assert_int_not_equal(k, found);
	}
}

/*
 * New versions and invalidation times exceed all earlier values, even if the local clock is slow.
 */
static void a_new_version_number_is_higher_than_the_version_of_every_copy(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned i = seeded_rounds(1000); i > 0; i--) {
		uint64_t now = seeded_below(&rand, 100);
		uint64_t mark = 0;
		struct cell_copy copies[3] = {{.is_known = true}};

		for (size_t k = 0; k < 3; k++) {
			copies[k].exists = seeded_below(&rand, 4) > 0;
			copies[k].cell.version = seeded_below(&rand, 100);
			copies[k].invalid_to = seeded_below(&rand, 100);
			if (copies[k].invalid_to > mark)
				mark = copies[k].invalid_to;
		}
		for (size_t k = 0; k < 3; k++)
			if (copies[k].exists)
				assert_true(cell_next_version(copies, 3, now) >
				            copies[k].cell.version);
		assert_true(cell_next_stamp(copies, 3, now) > mark);
		/*
		 * The new invalidation time must also cover a copy that was rewritten just after
		 * the old invalidation time.
		 */
		assert_true(cell_next_mark(mark, now) > mark + 1);
		assert_true(cell_next_mark(mark, now) >= now + CELL_SKEW_US);
	}
}

/* Fetching a fresh result may take as long as its command took to run. */
static void read_timeout_of_a_fresh_result_grows_with_the_commands_run_time(void **state)
{
	static const struct {
		uint64_t size;
		uint32_t took_ms;
		bool is_fresh;
		int64_t ms;
	} rows[] = {
	    {5000000, 60000, true, 50000}, /* at 100 kB/s */
	    {5000000, 3000, true, 3000},   {5000000, 100, true, 500},
	    {5000000, 0, true, 500},       {5000000, 60000, false, 500},
	};
	const struct cell c = {.version = 7000000, .took_ms = 2000};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct cell one = {.size = rows[i].size, .took_ms = rows[i].took_ms};

		assert_int_equal(cell_read_timeout_ns(&one, rows[i].is_fresh),
		                 rows[i].ms * 1000000);
	}
	assert_true(cell_is_fresh(&c, 8000000, 0)); /* the reader's clock is behind */
	assert_true(cell_is_fresh(&c, 9999999, 1000000000));
	assert_false(cell_is_fresh(&c, 10000000, 1000000000));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_value_header_round_trips_and_rejects_truncation_or_a_flipped_bit),
	    cmocka_unit_test(newest_copy_wins_unless_it_is_invalidated),
	    cmocka_unit_test(a_new_version_number_is_higher_than_the_version_of_every_copy),
	    cmocka_unit_test(read_timeout_of_a_fresh_result_grows_with_the_commands_run_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

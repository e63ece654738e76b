/* chordd/notes: the arcs that their owners have announced to this node, and what they cover. */
#include "chordd/replica/notes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct chord_id at(uint64_t place)
{
	return (struct chord_id){{place}};
}

static void note(struct chord_notes *n, uint64_t from, uint64_t to, uint64_t when)
{
	chord_notes_add(n, &(struct chord_note){.arc = {at(from), at(to)}, .received_ns = when});
}

/* Returns the start of the covered part of (from, to].  The node's own arc is (70, 80]. */
static uint64_t cover(const struct chord_notes *n, uint64_t from, uint64_t to)
{
	const struct chord_arc own = {at(70), at(80)};

	return chord_notes_covered_from(n, &own, &(struct chord_arc){at(from), at(to)}).w[0];
}

static void adjacent_key_ranges_announced_by_their_owners_are_merged(void **state)
{
	struct chord_notes n = {.count = 0};

	(void)state;
	assert_int_equal(cover(&n, 60, 80), 70);
	assert_int_equal(cover(&n, 60, 70), 70);
	note(&n, 50, 60, 1);
	assert_int_equal(cover(&n, 40, 80), 70);
	note(&n, 60, 70, 1);
	assert_int_equal(cover(&n, 40, 80), 50);
	assert_int_equal(cover(&n, 55, 80), 55);
	/* Coverage wraps around the end of the ring, and can span the whole ring. */
	note(&n, 90, 50, 1);
	assert_int_equal(cover(&n, 95, 80), 95);
	note(&n, 80, 90, 1);
	assert_int_equal(cover(&n, 80, 80), 80);
}

/*
 * An owner that no longer keeps copies on this node withdraws the announcement of its arc, and the
 * announcements of the arcs that it has taken over.
 */
static void key_range_withdrawn_by_its_owner_is_no_longer_covered(void **state)
{
	struct chord_notes n = {.count = 0};

	(void)state;
	note(&n, 50, 60, 1);
	note(&n, 60, 70, 1);
	chord_notes_remove(&n, &(struct chord_arc){at(50), at(70)});
	assert_int_equal(n.count, 0);
	note(&n, 50, 60, 1);
	note(&n, 60, 70, 1);
	note(&n, 40, 60, 2);
	assert_int_equal(n.count, 2);
	assert_int_equal(cover(&n, 30, 80), 40);
	chord_notes_remove(&n, &(struct chord_arc){at(60), at(70)});
	assert_int_equal(cover(&n, 30, 80), 70);
}

static void oldest_announced_key_range_is_evicted_when_the_list_is_full(void **state)
{
	struct chord_notes n = {.count = 0};
	struct chord_id key = at(105);

	(void)state;
	for (uint64_t i = 0; i < CHORD_NOTES_MAX; i++)
		note(&n, 100 + 10 * i, 110 + 10 * i, 1 + i);
	assert_true(chord_notes_contain_key(&n, &key, 1));
	assert_false(chord_notes_contain_key(&n, &key, 2));
	note(&n, 1, 2, 99);
	assert_int_equal(n.count, CHORD_NOTES_MAX);
	assert_false(chord_notes_contain_key(&n, &key, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(adjacent_key_ranges_announced_by_their_owners_are_merged),
	    cmocka_unit_test(key_range_withdrawn_by_its_owner_is_no_longer_covered),
	    cmocka_unit_test(oldest_announced_key_range_is_evicted_when_the_list_is_full),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

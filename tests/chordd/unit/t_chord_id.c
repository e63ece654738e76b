#include "chordd/id.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "seeded.h"

static const struct chord_id a = {{1}}, b = {{5}}, c = {{9}};

static struct chord_id random_id(uint64_t *random)
{
	struct chord_id id;

	for (int i = 0; i < 4; i++) /* include small numbers, so that some words are equal */
		id.w[i] = seeded_below(random, 2) ? seeded_next(random) : seeded_below(random, 3);
	return id;
}

/* See Zave, section III.  A 32-bit hash or a string comparison would fail this test or the next. */
static void id_interval_wraps_around_the_ring_and_excludes_its_ends(void **state)
{
	(void)state;
	assert_true(chord_between(&a, &b, &c));
	assert_false(chord_between(&a, &c, &b));
	assert_true(chord_between(&c, &a, &b));
	assert_true(chord_between(&b, &c, &a));
	assert_false(chord_between(&c, &b, &a));
	assert_true(chord_between(&a, &b, &a));
	assert_false(chord_between(&a, &a, &b));
	assert_false(chord_between(&b, &a, &a));
	assert_false(chord_between(&a, &a, &a));
}

static void ownership_includes_the_end_of_the_arc(void **state)
{
	(void)state;
	assert_true(chord_owns(&a, &c, &b));
	assert_true(chord_owns(&a, &c, &c));
	assert_false(chord_owns(&a, &c, &a));
	assert_true(chord_owns(&c, &a, &a));
	assert_false(chord_owns(&c, &a, &b));
	assert_true(chord_owns(&b, &b, &a)); /* a single node owns everything */
}

static void ids_sort_like_their_bytes(void **state)
{
	uint64_t random = seeded();

	(void)state;
	for (int i = 0; i < 10000; i++) {
		struct chord_id x = random_id(&random);
		struct chord_id y = random_id(&random);
		unsigned char p[2][CHORD_ID_BYTES];
		struct chord_id back;

		chord_id_to_bytes(p[0], &x);
		chord_id_to_bytes(p[1], &y);
		assert_int_equal(memcmp(p[0], p[1], sizeof(p[0])) < 0, chord_id_less(&x, &y));
		assert_int_equal(memcmp(p[0], p[1], sizeof(p[0])) == 0, chord_id_equal(&x, &y));
		back = chord_id_from_bytes(p[0]);
		assert_true(chord_id_equal(&x, &back));
		assert_int_equal(chord_id_parse(span_str(chord_id_format(&x).text), &back), 0);
		assert_true(chord_id_equal(&x, &back));
	}
}

/* The expected id is the output of `printf hello | b2sum -l 256`. */
static void value_ids_match_b2sum(void **state)
{
	static const char hello[] =
	    "324dcf027dd4a30a932c441f365a25e86b173defa4b8e58948253471b81b72cf";
	struct chord_id id = chord_id_of_value(span_str("hello"));

	(void)state;
	assert_string_equal(chord_id_format(&id).text, hello);
}

static void node_id_is_the_hash_of_its_key_and_place_number(void **state)
{
	static const unsigned char key[32] = {7};
	char bytes[34] = {7};
	struct chord_id first = chord_id_of_node(key, 0);
	struct chord_id last = chord_id_of_node(key, 0x102);
	struct chord_id same;

	(void)state;
	assert_false(chord_id_equal(&first, &last));
	bytes[32] = 1;
	bytes[33] = 2;
	same = chord_id_of_value((struct span){bytes, sizeof(bytes)});
	assert_true(chord_id_equal(&last, &same));
}

static void distance_is_the_inverse_of_add_pow2(void **state)
{
	uint64_t random = seeded();

	(void)state;
	for (int i = 0; i < 10000; i++) {
		struct chord_id x = random_id(&random);
		unsigned e = (unsigned)seeded_below(&random, 256);
		struct chord_id y = chord_id_add_pow2(&x, e);
		struct chord_id d = chord_id_distance(&x, &y);
		struct chord_id back = chord_id_distance(&y, &x);

		assert_int_equal(chord_octave(&x, &y), e);
		d.w[3 - e / 64] -= UINT64_C(1) << e % 64;
		assert_true(d.w[0] == 0 && d.w[1] == 0 && d.w[2] == 0 && d.w[3] == 0);
		/* The distance in the other direction is 2^256 - 2^e. */
		back = chord_id_add_pow2(&back, e);
		assert_true(chord_id_equal(&back, &d));
	}
}

static void malformed_ids_are_rejected(void **state)
{
	static const char *const bad[] = {
	    "",
	    "324d",
	    "324DCF027dd4a30a932c441f365a25e86b173defa4b8e58948253471b81b72cf",
	    "324dcf027dd4a30a932c441f365a25e86b173defa4b8e58948253471b81b72cf0",
	    "324dcf027dd4a30a932c441f365a25e86b173defa4b8e58948253471b81b72c ",
	    "../../27dd4a30a932c441f365a25e86b173defa4b8e58948253471b81b72cfff"};
	struct chord_id id = a;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(chord_id_parse(span_str(bad[i]), &id), -1);
	assert_true(chord_id_equal(&id, &a));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(id_interval_wraps_around_the_ring_and_excludes_its_ends),
	    cmocka_unit_test(ownership_includes_the_end_of_the_arc),
	    cmocka_unit_test(ids_sort_like_their_bytes),
	    cmocka_unit_test(value_ids_match_b2sum),
	    cmocka_unit_test(node_id_is_the_hash_of_its_key_and_place_number),
	    cmocka_unit_test(distance_is_the_inverse_of_add_pow2),
	    cmocka_unit_test(malformed_ids_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

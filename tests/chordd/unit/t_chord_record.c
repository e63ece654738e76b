#include "chordd/record.h"

#include <errno.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chordd/store/index.h"
#include "seeded.h"

static struct err e;

static struct chord_record a_name(const char *name, const char *value)
{
	return (struct chord_record){.kind = CHORD_NAME,
	                             .id = chord_id_of_name(span_str(name)),
	                             .version = {5, 6},
	                             .name = span_str(name),
	                             .value = span_str(value)};
}

static void records_round_trip(void **state)
{
	struct chord_record r = a_name("a", "some value");
	struct chord_record back;
	struct buf b = {0};

	(void)state;
	r.expires_ms = 77;
	chord_record_encode(&b, &r);
	assert_int_equal(chord_record_decode((struct span){b.data, b.len}, &back, &e), 0);
	assert_true(chord_id_equal(&back.id, &r.id));
	assert_int_equal(chord_version_compare(&back.version, &r.version), 0);
	assert_int_equal(back.expires_ms, 77);
	assert_true(span_is(back.name, r.name) && span_is(back.value, r.value));
	assert_true(chord_record_id_is_valid(&back));
	for (size_t n = 0; n < b.len; n++)
		assert_int_equal(chord_record_decode((struct span){b.data, n}, &back, &e), -1);
	b.data[0] = 2;
	assert_int_equal(chord_record_decode((struct span){b.data, b.len}, &back, &e), -1);
	assert_int_equal(e.code, EPROTONOSUPPORT);
	buf_done(&b);
}

/* Each record must be rejected, although its lengths are valid. */
static void inconsistent_records_are_rejected(void **state)
{
	struct chord_record bad[] = {a_name("a", "v"), a_name("a", "v"), a_name("a", "v"),
	                             a_name("a", "v"), a_name("a", "v"), a_name("a", "")};
	struct chord_record back;

	(void)state;
	bad[0].kind = CHORD_VALUE;          /* a value record with a name */
	bad[1].name = (struct span){"", 0}; /* a name record without a name */
	bad[2].version.time = 0;            /* no version */
	bad[3].version.time = UINT64_C(1) << 63;
	bad[4].deleted = true; /* a deletion with a value */
	bad[5].deleted = true; /* a deletion without an expiry time */
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct buf b = {0};

		chord_record_encode(&b, &bad[i]);
		assert_int_equal(chord_record_decode((struct span){b.data, b.len}, &back, &e), -1);
		assert_int_equal(e.code, EBADMSG);
		buf_done(&b);
	}
}

static void id_must_match_the_value_or_name(void **state)
{
	struct chord_record v = {.kind = CHORD_VALUE, .value = span_str("hello")};
	struct chord_record n = a_name("hello", "x");

	(void)state;
	v.id = chord_id_of_value(v.value);
	/* The expected prefix comes from `printf hello | b2sum -l 256`. */
	assert_memory_equal(chord_id_format(&v.id).text, "324dcf02", 8);
	assert_true(chord_record_id_is_valid(&v));
	assert_false(chord_id_equal(&v.id, &n.id));
	v.value = span_str("hullo");
	assert_false(chord_record_id_is_valid(&v));
	n.name = span_str("hullo");
	assert_false(chord_record_id_is_valid(&n));
}

static void version_text_round_trips_and_sorts_in_order(void **state)
{
	const struct chord_version a = {1, UINT64_MAX};
	const struct chord_version b = {2, 0};
	struct chord_version back;
	char x[CHORD_VERSION_TEXT];
	char y[CHORD_VERSION_TEXT];

	(void)state;
	memcpy(x, chord_version_format(&a).text, sizeof(x));
	memcpy(y, chord_version_format(&b).text, sizeof(y));
	assert_true(memcmp(x, y, sizeof(x)) < 0 && chord_version_compare(&a, &b) < 0);
	assert_int_equal(chord_version_parse((struct span){x, sizeof(x)}, &back), 0);
	assert_int_equal(chord_version_compare(&a, &back), 0);
	assert_int_equal(chord_version_parse((struct span){x, sizeof(x) - 1}, &back), -1);
	x[3] = 'x';
	assert_int_equal(chord_version_parse((struct span){x, sizeof(x)}, &back), -1);
}

static void version_clock_increases_even_if_the_wall_clock_is_set_back(void **state)
{
	uint64_t clock = 0;
	uint64_t first = chord_clock_next(&clock, 1000);

	(void)state;
	assert_int_equal(first, 1000 << 16);
	assert_true(chord_clock_next(&clock, 900) > first);
	chord_clock_observe(&clock, UINT64_C(5000) << 16);
	assert_int_equal(chord_clock_next(&clock, 1001), (UINT64_C(5000) << 16) + 1);
	assert_int_equal(chord_clock_next(&clock, 5001), UINT64_C(5001) << 16);
}

static void expired_records_are_forgotten_after_the_grace_period(void **state)
{
	(void)state;
	assert_false(chord_has_expired(0, UINT64_MAX));
	assert_false(chord_has_expired(10, 9));
	assert_true(chord_has_expired(10, 10));
	assert_false(chord_is_forgotten(10, 9 + CHORD_GRACE_MS));
	assert_true(chord_is_forgotten(10, 10 + CHORD_GRACE_MS));
	assert_false(chord_is_forgotten(0, UINT64_MAX));
}

/* ---- The index. */

static struct chord_id random_id(uint64_t *random)
{
	struct chord_id id;

	for (int i = 0; i < 4; i++)
		id.w[i] = seeded_next(random);
	/* Half of the ids share a few prefixes, so that they land in the same buckets. */
	if (seeded_below(random, 2) == 0)
		id.w[0] &= UINT64_C(0xf) << 60;
	return id;
}

#define ENTRIES 500

/* A walk over an arc must return exactly the entries of that arc, in order. */
static void index_iterates_over_the_ids_of_an_arc_in_ring_order(void **state)
{
	static struct chord_index ix;
	struct chord_id id[ENTRIES];
	uint64_t random = seeded();

	(void)state;
	for (size_t i = 0; i < ENTRIES; i++) {
		id[i] = random_id(&random);
		assert_non_null(
		    chord_index_put(&ix, &(struct chord_entry){.id = id[i]}, span_str("")));
	}
	assert_int_equal(ix.count, ENTRIES);
	for (unsigned round = 0; round < seeded_rounds(200); round++) {
		struct chord_arc arc = {random_id(&random), random_id(&random)};
		const struct chord_entry *at;
		size_t wanted = 0;
		size_t found = 0;

		if (round % 3 == 0)
			arc.to = id[seeded_below(&random, ENTRIES)];
		if (round % 4 == 0)
			arc.from = round % 8 == 0 ? arc.to : id[seeded_below(&random, ENTRIES)];
		for (size_t i = 0; i < ENTRIES; i++)
			wanted += chord_arc_contains(&arc, &id[i]);
		for (at = chord_index_first(&ix, &arc); at != NULL; found++) {
			struct chord_id before = at->id;

			assert_true(chord_arc_contains(&arc, &at->id));
			at = chord_index_next(&ix, &arc, &before);
			if (at != NULL)
				assert_true(chord_between(&before, &at->id, &arc.to) ||
				            chord_id_equal(&at->id, &arc.to));
		}
		assert_int_equal(found, wanted);
	}
	for (size_t i = 0; i < ENTRIES; i++) {
		assert_non_null(chord_index_find(&ix, &id[i]));
		chord_index_remove(&ix, chord_index_find(&ix, &id[i]));
		assert_null(chord_index_find(&ix, &id[i]));
	}
	assert_int_equal(ix.count, 0);
	chord_index_done(&ix);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(records_round_trip),
	    cmocka_unit_test(inconsistent_records_are_rejected),
	    cmocka_unit_test(id_must_match_the_value_or_name),
	    cmocka_unit_test(version_text_round_trips_and_sorts_in_order),
	    cmocka_unit_test(version_clock_increases_even_if_the_wall_clock_is_set_back),
	    cmocka_unit_test(expired_records_are_forgotten_after_the_grace_period),
	    cmocka_unit_test(index_iterates_over_the_ids_of_an_arc_in_ring_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

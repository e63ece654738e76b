/* The index finds the same names for a prefix as a scan of all entries does. */
#include "chordd/store/index.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fail_alloc.h"
#include "seeded.h"

#define RECORDS  60
#define NAME_LEN 4

static uint64_t rand_state;
static struct chord_index ix;
/* The name that each record should have, or "" if it has no name. */
static char expected_name[RECORDS][NAME_LEN + 1];

/* The ids share four buckets, including the first and the last.  w[1] is the record's number. */
static struct chord_id random_id(void)
{
	static const uint64_t buckets[] = {0, 1, 2000, CHORD_INDEX_BUCKETS - 1};
	uint64_t number = seeded_below(&rand_state, RECORDS);

	return (struct chord_id){{buckets[number % 4] << 52, number, 0, 0}};
}

static void random_name(char name[NAME_LEN + 1])
{
	size_t len = seeded_below(&rand_state, NAME_LEN + 1);

	memset(name, 0, NAME_LEN + 1);
	for (size_t i = 0; i < len; i++)
		name[i] = "ab\xff"[seeded_below(&rand_state, 3)];
}

static void change_random_record(void)
{
	const struct chord_entry entry = {.id = random_id()};
	struct chord_entry *old = chord_index_find(&ix, &entry.id);
	size_t count = ix.count;
	char name[NAME_LEN + 1];
	bool is_stored;

	if (old != NULL && seeded_below(&rand_state, 2) == 0) {
		chord_index_remove(&ix, old);
		return;
	}
	random_name(name);
	fail_alloc_at(seeded_below(&rand_state, 8));
	is_stored = chord_index_put(&ix, &entry, span_str(name)) != NULL;
	assert_int_equal(fail_alloc_end(), !is_stored);
	if (is_stored)
		memcpy(expected_name[entry.id.w[1]], name, sizeof(name));
	else
		assert_int_equal(ix.count, count);
}

static const struct chord_entry *scan_for_prefix(const struct chord_arc *arc, const char *prefix)
{
	const struct chord_entry *at = chord_index_first(&ix, arc);

	for (; at != NULL; at = chord_index_next(&ix, arc, &at->id)) {
		const char *name = expected_name[at->id.w[1]];

		if (name[0] != '\0' && strncmp(name, prefix, strlen(prefix)) == 0)
			break;
	}
	return at;
}

static void prefix_search_finds_the_same_record_as_a_full_scan(void **state)
{
	(void)state;
	for (unsigned round = 0; round < seeded_rounds(10000); round++) {
		const struct chord_arc arc = {random_id(), random_id()};
		char prefix[NAME_LEN + 1];

		change_random_record();
		random_name(prefix);
		assert_ptr_equal(chord_index_first_named(&ix, &arc, span_str(prefix)),
		                 scan_for_prefix(&arc, prefix));
		if (round % 300 == 0)
			chord_index_done(&ix);
	}
	chord_index_done(&ix);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(prefix_search_finds_the_same_record_as_a_full_scan),
	};

	rand_state = seeded();
	return cmocka_run_group_tests(tests, NULL, NULL);
}

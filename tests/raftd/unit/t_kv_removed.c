/* kv/removed: keys that a restore removes are reported as deletions to readers of changes. */
#include "raftd/kv/removed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"
#include "raftd/kv/changes.h"
#include "raftd/kv/offset.h"
#include "seeded.h"

static struct kv_run r;
static struct buf got;

static int begin_run(void **state)
{
	(void)state;
	kv_run_begin(&r);
	return 0;
}

static int end_run(void **state)
{
	(void)state;
	kv_run_end(&r);
	buf_done(&got);
	return 0;
}

/* Replaces all keys with one key for each letter of `keys`. */
static void restore_keys(struct kv_run *run, const char *keys)
{
	struct kv_command c = {.type = KV_STAGE, .stage.id = {1}};

	for (; keys[c.op_count] != '\0'; c.op_count++)
		c.ops[c.op_count] = (struct kv_op){
		    .verb = KV_SET, .key = {keys + c.op_count, 1}, .value = {"new", 3}};
	if (c.op_count > 0)
		assert_int_equal(kv_run_command(run, &c), KV_OK);
	c = (struct kv_command){.type = KV_REPLACE,
	                        .stage = {.id = {1}, .piece = c.op_count > 0 ? 1 : 0}};
	assert_int_equal(kv_run_command(run, &c), KV_OK);
}

/* Raises the index offset, as a client does before a restore, so that indexes keep increasing. */
static void raise_offset(uint64_t offset)
{
	struct kv_command c;

	kv_offset_init_command(&c, KV_OFFSET_INDEX);
	(void)kv_run_command(&r, &c);
	kv_offset_set_command(&c, KV_OFFSET_INDEX, offset);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
}

static uint64_t number(void)
{
	return kv_offset_to_client(kv_offset_get(r.kv).index, r.index);
}

/* Returns the changed keys, with "-" before each deleted key. */
static const char *tell_changes(const char *prefix, uint64_t since)
{
	struct kv_changes *c = kv_changes_begin(r.kv, text_span(prefix), since);
	struct kv_change change;

	assert_non_null(c);
	buf_clear(&got);
	while (kv_changes_next(c, &change)) {
		if (change.kind == KV_CHANGE_PAUSE)
			continue;
		if (change.kind == KV_CHANGE_DELETION)
			buf_add_char(&got, '-');
		buf_add(&got, change.entry.key.p, change.entry.key.len);
	}
	buf_add_char(&got, '\0');
	kv_changes_end(c);
	return got.data;
}

static void change_list_reports_keys_removed_by_a_restore_as_deleted(void **state)
{
	struct kv_changes_since s;
	uint64_t before;

	(void)state;
	kv_run_set(&r, "a", "old");
	kv_run_set(&r, "b", "old");
	kv_run_set(&r, "x", "old");
	kv_run_delete(&r, "x");
	before = number();
	kv_run_delete(&r, "b");
	raise_offset(1000);
	kv_run_set(&r, "c", "old");
	restore_keys(&r, "ad");
	s = kv_changes_find_start(r.kv, before);
	assert_true(s.is_replaced);
	assert_false(s.misses_deletions);
	/* x is not reported, because the reader has already seen its deletion. */
	assert_string_equal(tell_changes("", s.index), "ad-b-c");
	assert_string_equal(tell_changes("c", s.index), "-c");
	/* An up-to-date reader sees no deletions, and neither does a new reader. */
	s = kv_changes_find_start(r.kv, number());
	assert_false(s.is_replaced || s.misses_deletions);
	assert_string_equal(tell_changes("", s.index), "");
	assert_string_equal(tell_changes("", kv_changes_find_start(r.kv, 0).index), "ad");
}

static void recreated_key_is_not_reported_as_deleted(void **state)
{
	uint64_t before;

	(void)state;
	kv_run_set(&r, "a", "old");
	kv_run_set(&r, "b", "old");
	before = number();
	restore_keys(&r, "");
	assert_string_equal(tell_changes("", before), "-a-b");
	kv_run_set(&r, "a", "new");
	kv_run_set(&r, "b", "new");
	kv_run_delete(&r, "b");
	assert_string_equal(tell_changes("", before), "a-b");
}

static void change_list_includes_the_keys_removed_by_two_consecutive_restores(void **state)
{
	uint64_t before;
	uint64_t between;

	(void)state;
	kv_run_set(&r, "a", "old");
	before = number();
	restore_keys(&r, "b");
	between = number();
	restore_keys(&r, "c");
	assert_string_equal(tell_changes("", kv_changes_find_start(r.kv, before).index), "c-a-b");
	assert_string_equal(tell_changes("", kv_changes_find_start(r.kv, between).index), "c-b");
	assert_false(kv_changes_find_start(r.kv, before).misses_deletions);
}

static void reader_is_warned_of_missed_deletions_after_tombstones_expire(void **state)
{
	uint64_t before;

	(void)state;
	kv_run_set(&r, "a", "old");
	kv_run_set(&r, "b", "old");
	before = number();
	kv_run_delete(&r, "b");
	kv_run_tick(&r, KV_TOMBSTONE_TTL_NS);
	restore_keys(&r, "c");
	assert_true(kv_changes_find_start(r.kv, before).misses_deletions);
	before = r.index - 2;
	assert_false(kv_changes_find_start(r.kv, before).misses_deletions);
	kv_run_tick(&r, KV_TOMBSTONE_TTL_NS);
	assert_true(kv_changes_find_start(r.kv, before).misses_deletions);
	/* An index that this store never issued must come from another store. */
	raise_offset(1000);
	assert_true(kv_changes_find_start(r.kv, 999).is_replaced);
	assert_int_equal(kv_changes_find_start(r.kv, 999).index, 0);
	assert_int_equal(kv_changes_find_start(r.kv, 5000).index, 0);
}

/* Picks a random set of letters, in alphabetical order. */
static void draw_keys(uint64_t *rand, char to[27])
{
	size_t n = 0;

	for (int k = 'a'; k <= 'z'; k++)
		if (seeded_below(rand, 2) == 0)
			to[n++] = (char)k;
	to[n] = '\0';
}

static void expect_difference(const char *was, const char *is, uint64_t before)
{
	struct buf expected = {0};

	buf_add_str(&expected, is);
	for (; *was != '\0'; was++)
		if (strchr(is, *was) == NULL)
			buf_printf(&expected, "-%c", *was);
	buf_add_char(&expected, '\0');
	assert_string_equal(tell_changes("", before), expected.data);
	assert_false(kv_changes_find_start(r.kv, before).misses_deletions);
	buf_done(&expected);
}

/* The outcome does not depend on when the deferred work runs. */
static void random_restores_report_exactly_the_removed_keys(void **state)
{
	uint64_t rand = seeded();
	struct err e;
	char was[27];
	char is[27];

	(void)state;
	kv_enable_deferred_work(r.kv);
	r.unchecked = true;
	for (unsigned round = 0; round < seeded_rounds(200); round++) {
		uint64_t before;

		kv_run_delete_tree(&r, "");
		draw_keys(&rand, was);
		for (const char *k = was; *k != '\0'; k++)
			kv_run_set(&r, (const char[]){*k, '\0'}, "old");
		before = number();
		draw_keys(&rand, is);
		restore_keys(&r, is);
		while (kv_pending_work(r.kv) != KV_PENDING_NOTHING && seeded_below(&rand, 4) != 0)
			assert_int_equal(kv_run_deferred(r.kv, 1 + seeded_below(&rand, 50), &e), 0);
		expect_difference(was, is, before);
	}
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin_run, end_run)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(change_list_reports_keys_removed_by_a_restore_as_deleted),
	    TEST(recreated_key_is_not_reported_as_deleted),
	    TEST(change_list_includes_the_keys_removed_by_two_consecutive_restores),
	    TEST(reader_is_warned_of_missed_deletions_after_tombstones_expire),
	    TEST(random_restores_report_exactly_the_removed_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* kv: the indexes of keys and prefixes, and scans. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <errno.h>

#include <cmocka.h>

#include "kv_run.h"
#include "raftd/kv/changes.h"
#include "seeded.h"

static struct kv_run r;

/* ---- Indexes. */

static void absent_key_reports_the_latest_index_and_existing_key_its_modify_index(void **state)
{
	(void)state;
	assert_int_equal(kv_key_index(r.kv, text_span("a")), 1);
	kv_run_set(&r, "b", "");
	kv_run_set(&r, "a", "");
	kv_run_set(&r, "b", "x");
	assert_int_equal(kv_key_index(r.kv, text_span("a")), 2);
	assert_int_equal(kv_key_index(r.kv, text_span("none")), 3);
}

static void prefix_index_includes_deletions(void **state)
{
	(void)state;
	assert_int_equal(kv_prefix_index(r.kv, text_span("")), 1);
	kv_run_set(&r, "a/1", "");
	kv_run_set(&r, "a/2", "");
	kv_run_set(&r, "b", "");
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/")), 2);
	kv_run_delete(&r, "a/2");
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/")), 4);
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/1")), 1);
	kv_run_delete_tree(&r, "a/");
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/")), 5);
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/1")), 5);
	assert_int_equal(kv_prefix_index(r.kv, text_span("b")), 3);
	kv_run_set(&r, "c", "");
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/")), 5);
	assert_int_equal(kv_prefix_index(r.kv, text_span("none")), 6);
	assert_int_equal(kv_prefix_index(r.kv, text_span("")), 6);
}

static void prefix_index_does_not_decrease_when_tombstones_expire(void **state)
{
	struct kv_stat stat;

	(void)state;
	kv_run_set(&r, "a/1", "");
	kv_run_set(&r, "a/2", "");
	kv_run_delete(&r, "a/2");
	kv_run_tick(&r, KV_TOMBSTONE_TTL_NS - 1);
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.tombstones, 1);
	assert_true(kv_next_expiry(r.kv) == KV_TOMBSTONE_TTL_NS);
	kv_run_tick(&r, 1);
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.tombstones, 0);
	assert_true(kv_next_expiry(r.kv) == UINT64_MAX);
	assert_int_equal(kv_prefix_index(r.kv, text_span("a/")), 3);
}

static void tombstone_limit_evicts_the_oldest_first(void **state)
{
	struct kv_stat stat;
	char key[16];
	struct err e;

	(void)state;
	r.unchecked = true;
	for (unsigned i = 0; i < KV_TOMBSTONES_MAX + 2; i++) {
		snprintf(key, sizeof(key), "k%u", i);
		kv_run_set(&r, key, "");
		r.clock_ns++;
		kv_run_delete(&r, key);
	}
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.tombstones, KV_TOMBSTONES_MAX);
	assert_int_equal(kv_check(r.kv, &e), 0);
	/* The tombstones up to entry 4 (k1) were evicted.  Later tombstones are still known. */
	assert_int_equal(kv_prefix_index(r.kv, text_span("k2/")), r.index);
	assert_int_equal(kv_prefix_index(r.kv, text_span("k2999")), 60000);
}

/* ---- Scans. */

static unsigned count(const char *prefix)
{
	struct kv_cursor c;
	struct kv_entry e;
	unsigned n = 0;

	kv_scan(r.kv, text_span(prefix), &c);
	for (; kv_cursor_next(&c, &e); n++)
		assert_true(e.key.len >= strlen(prefix));
	assert_false(kv_cursor_next(&c, &e));
	kv_cursor_done(&c);
	return n;
}

static void scan_returns_a_prefix_in_byte_order(void **state)
{
	static const char *const keys[] = {"b", "a/\xff", "a/b", "a", "a/b/c", "a0"};
	static const char *const in_order[] = {"a", "a/b", "a/b/c", "a/\xff", "a0"};
	struct kv_cursor c;
	struct kv_entry e;

	(void)state;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		kv_run_set(&r, keys[i], "");
	kv_scan(r.kv, text_span("a"), &c);
	for (size_t i = 0; i < sizeof(in_order) / sizeof(in_order[0]); i++) {
		assert_true(kv_cursor_next(&c, &e));
		assert_true(span_is(e.key, text_span(in_order[i])));
	}
	assert_false(kv_cursor_next(&c, &e));
	kv_cursor_done(&c);
	assert_int_equal(count(""), 6);
	assert_int_equal(count("a/b"), 2);
	assert_int_equal(count("none"), 0);
}

static void scan_is_isolated_from_later_writes(void **state)
{
	struct kv_cursor c;
	struct kv_entry e;
	unsigned n = 0;

	(void)state;
	for (char key[] = "a0"; key[1] <= '9'; key[1]++)
		kv_run_set(&r, key, "old");
	kv_scan(r.kv, text_span("a"), &c);
	for (; kv_cursor_next(&c, &e); n++) {
		assert_true(span_is(e.value, text_span("old")));
		kv_run_delete_tree(&r, "");
		kv_run_set(&r, "a5", "new");
	}
	assert_int_equal(n, 10);
	kv_cursor_done(&c);
	assert_int_equal(count(""), 1);
}

static void assert_keys(const char *prefix, const char *separator, const char *want)
{
	struct kv_cursor c;
	struct buf b = {0};
	struct span key;

	kv_scan(r.kv, text_span(prefix), &c);
	while (kv_cursor_next_key(&c, text_span(separator), &key)) {
		buf_add(&b, key.p, key.len);
		buf_add_char(&b, ' ');
	}
	kv_cursor_done(&c);
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, want);
	buf_done(&b);
}

static void keys_are_truncated_after_the_first_separator_past_the_prefix(void **state)
{
	static const char *const keys[] = {"a/1", "a/2", "b", "c/d/1", "c/d/2", "c/e", "c0", "/"};

	(void)state;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		kv_run_set(&r, keys[i], "");
	assert_keys("", "/", "/ a/ b c/ c0 ");
	assert_keys("c/", "/", "c/d/ c/e ");
	assert_keys("c", "/", "c/ c0 ");
	assert_keys("", "", "/ a/1 a/2 b c/d/1 c/d/2 c/e c0 ");
	assert_keys("c/d/", "/", "c/d/1 c/d/2 ");
	assert_keys("", "/d", "/ a/1 a/2 b c/d c/e c0 ");
	assert_keys("x", "/", "");
}

static void key_listing_works_with_the_byte_0xff_as_separator(void **state)
{
	(void)state;
	kv_run_set(&r,
	           "a\xff"
	           "1",
	           "");
	kv_run_set(&r,
	           "a\xff"
	           "2",
	           "");
	kv_run_set(&r, "b", "");
	assert_keys("", "\xff", "a\xff b ");
	kv_run_set(&r,
	           "\xff\xff"
	           "1",
	           "");
	kv_run_set(&r,
	           "\xff\xff"
	           "2",
	           "");
	assert_keys("\xff", "\xff", "\xff\xff ");
}

/* ---- Changes. */

/* Writes "key@index" for each changed key, and "-key@index" for each deleted key. */
static void changes(const char *prefix, uint64_t since, struct buf *ret)
{
	struct kv_changes *c = kv_changes_begin(r.kv, text_span(prefix), since);
	struct kv_change change;

	assert_non_null(c);
	buf_clear(ret);
	while (kv_changes_next(c, &change))
		buf_printf(ret, "%s%.*s@%ju ", change.kind == KV_CHANGE_DELETION ? "-" : "",
		           (int)change.entry.key.len, change.entry.key.p,
		           (uintmax_t)change.entry.modify);
	buf_add_char(ret, '\0');
	kv_changes_end(c);
}

static void list_of_changes_since_an_index_includes_deletions(void **state)
{
	struct buf got = {0};

	(void)state;
	kv_run_set(&r, "a/1", "");
	kv_run_set(&r, "a/2", "");
	kv_run_set(&r, "b", "");
	kv_run_delete(&r, "a/1");
	kv_run_set(&r, "a/3", "");
	changes("a/", 0, &got);
	assert_string_equal(got.data, "a/2@2 a/3@5 -a/1@4 ");
	changes("a/", 2, &got);
	assert_string_equal(got.data, "a/3@5 -a/1@4 ");
	changes("a/", 4, &got);
	assert_string_equal(got.data, "a/3@5 ");
	changes("", 5, &got);
	assert_string_equal(got.data, "");
	kv_run_set(&r, "a/1", "");
	changes("a/", 3, &got);
	assert_string_equal(got.data, "a/1@6 a/3@5 ");
	assert_false(kv_changes_find_start(r.kv, 1).misses_deletions);
	kv_run_delete(&r, "b");
	kv_run_tick(&r, KV_TOMBSTONE_TTL_NS);
	assert_true(kv_changes_find_start(r.kv, 6).misses_deletions);
	assert_false(kv_changes_find_start(r.kv, 7).misses_deletions);
	buf_done(&got);
}

/* Skipping the unchanged nodes of the tree must give the same result as checking every key. */
static void keys_changed_since_a_random_index_match_a_full_scan(void **state)
{
	uint64_t rand = seeded();
	struct buf got = {0}, want = {0};

	(void)state;
	r.unchecked = true;
	for (unsigned i = 0; i < 3000; i++) {
		char key[16];

		snprintf(key, sizeof(key), "%03u", (unsigned)seeded_below(&rand, 1000));
		kv_run_set(&r, key, i % 2 == 0 ? "x" : "y");
	}
	for (unsigned i = seeded_rounds(100); i > 0; i--) {
		static const char *const prefixes[] = {"", "0", "12", "9", "999", "none"};
		const char *prefix = prefixes[seeded_below(&rand, 6)];
		uint64_t since = r.index - seeded_any_size(&rand) % r.index;
		struct kv_cursor cursor;
		struct kv_entry entry;

		buf_clear(&want);
		kv_scan(r.kv, text_span(prefix), &cursor);
		while (kv_cursor_next(&cursor, &entry))
			if (entry.modify > since)
				buf_printf(&want, "%.*s@%ju ", (int)entry.key.len, entry.key.p,
				           (uintmax_t)entry.modify);
		kv_cursor_done(&cursor);
		buf_add_char(&want, '\0');
		changes(prefix, since, &got);
		assert_string_equal(got.data, want.data);
	}
	buf_done(&got);
	buf_done(&want);
}

int main(void)
{
#define TEST(f) KV_RUN_TEST(f, &r)
	const struct CMUnitTest tests[] = {
	    TEST(absent_key_reports_the_latest_index_and_existing_key_its_modify_index),
	    TEST(prefix_index_includes_deletions),
	    TEST(prefix_index_does_not_decrease_when_tombstones_expire),
	    TEST(tombstone_limit_evicts_the_oldest_first),
	    TEST(scan_returns_a_prefix_in_byte_order),
	    TEST(scan_is_isolated_from_later_writes),
	    TEST(keys_are_truncated_after_the_first_separator_past_the_prefix),
	    TEST(key_listing_works_with_the_byte_0xff_as_separator),
	    KV_RUN_TEST(list_of_changes_since_an_index_includes_deletions, &r),
	    KV_RUN_TEST(keys_changed_since_a_random_index_match_a_full_scan, &r),
	};

	return cmocka_run_group_tests_name("kv_read", tests, NULL, NULL);
}

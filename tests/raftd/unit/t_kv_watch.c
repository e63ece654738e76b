/* kv: a watch is woken by the changes that it waits for, and by nothing else. */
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
#include "seeded.h"

#define S UINT64_C(1000000000)

static struct kv_run r;

static struct kv_watch *last;

/* Adds a watch.  Returns 1 if it is already due. */
static int watch(enum kv_watch_kind kind, const char *key, uint64_t since, uint64_t cookie)
{
	struct kv_watch_spec spec = {
	    .kind = kind, .key = text_span(key), .since = since, .cookie = cookie};
	struct err e = {0};

	return kv_watch_add(r.kv, &spec, &last, &e);
}

/* Checks the cookies of the watches that the last apply woke, in order. */
static void assert_woke(const char *want)
{
	char text[200] = "";

	for (size_t i = 0; i < kv_output_triggered_count(&r.out); i++)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%u ",
		         (unsigned)kv_output_triggered_watch(&r.out, i));
	assert_string_equal(text, want);
}

static void watch_fires_at_once_if_the_key_has_already_changed(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	kv_run_set(&r, "b/1", "1");
	kv_run_set(&r, "b/2", "1");
	assert_int_equal(watch(KV_WATCH_KEY, "a", 0, 1), 1);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b/", 2, 1), 1);
	assert_int_equal(watch(KV_WATCH_KEY, "a", 1, 1), 0);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b/", 3, 2), 0);
	assert_int_equal(watch(KV_WATCH_PREFIX, "", 2, 3), 1);
	/* The key "none" has never existed. */
	assert_int_equal(watch(KV_WATCH_KEY, "none", 1, 3), 0);
	assert_int_equal(watch(KV_WATCH_KEY, "none", 0, 3), 1);
	assert_int_equal(watch(KV_WATCH_PREFIX, "none", 1, 3), 0);
}

static void a_watch_is_woken_by_its_key_once(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	watch(KV_WATCH_KEY, "a", 1, 7);
	kv_run_set(&r, "b", "1");
	kv_run_set(&r, "aa", "1");
	assert_woke("");
	kv_run_set(&r, "a", "2");
	assert_woke("7 ");
	kv_run_set(&r, "a", "3");
	assert_woke("");
}

static void write_that_changes_nothing_wakes_no_watch(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	watch(KV_WATCH_KEY, "a", 1, 1);
	watch(KV_WATCH_PREFIX, "", 1, 2);
	kv_run_set(&r, "a", "1");
	assert_woke("");
	kv_run_cas(&r, "a", "2", 99);
	assert_woke("");
	kv_run_delete(&r, "b");
	assert_woke("");
}

static void prefix_watch_is_woken_by_keys_under_it(void **state)
{
	(void)state;
	kv_run_tick(&r, 0);
	watch(KV_WATCH_PREFIX, "a/b", 1, 1);
	watch(KV_WATCH_PREFIX, "a/", 1, 2);
	watch(KV_WATCH_PREFIX, "a/b/c", 1, 3);
	watch(KV_WATCH_PREFIX, "a/c", 1, 4);
	watch(KV_WATCH_PREFIX, "", 1, 5);
	watch(KV_WATCH_PREFIX, "a/b/d", 1, 6);
	watch(KV_WATCH_KEY, "a/b", 1, 7);
	watch(KV_WATCH_KEY, "a/bb", 1, 8);
	watch(KV_WATCH_PREFIX, "a/bbb", 1, 9);
	kv_run_set(&r, "0", "");
	assert_woke("5 ");
	kv_run_set(&r, "a/bb", "");
	assert_woke("8 1 2 ");
	kv_run_set(&r, "a/b/cc", "");
	assert_woke("3 ");
}

static void deletion_wakes_watches(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	kv_run_set(&r, "b/1", "1");
	watch(KV_WATCH_KEY, "a", 2, 1);
	watch(KV_WATCH_PREFIX, "b", 2, 2);
	watch(KV_WATCH_KEY, "c", 2, 3);
	kv_run_delete(&r, "a");
	assert_woke("1 ");
	kv_run_delete_tree(&r, "b");
	assert_woke("2 ");
}

/* The watch is added after the deletion, with an index from before it. */
static void watch_fires_at_once_for_a_deletion_after_its_index(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	kv_run_set(&r, "b/1", "1");
	kv_run_set(&r, "b/2", "1");
	kv_run_delete(&r, "a");
	kv_run_delete(&r, "b/2");
	assert_int_equal(watch(KV_WATCH_KEY, "a", 1, 1), 1);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b/", 3, 1), 1);
	assert_int_equal(watch(KV_WATCH_KEY, "a", kv_key_index(r.kv, text_span("a")), 1), 0);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b/", kv_prefix_index(r.kv, text_span("b/")), 2),
	                 0);
}

static void watch_fires_at_once_if_it_may_have_missed_an_expired_deletion_marker(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	kv_run_set(&r, "b/1", "1");
	kv_run_delete(&r, "a");
	kv_run_tick(&r, KV_TOMBSTONE_TTL_NS);
	assert_int_equal(watch(KV_WATCH_KEY, "a", 1, 1), 1);
	assert_int_equal(watch(KV_WATCH_KEY, "none", 2, 1), 1);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b", 2, 1), 1);
	/* An existing key has its own index, so it needs no tombstones. */
	assert_int_equal(watch(KV_WATCH_KEY, "b/1", 2, 1), 0);
	assert_int_equal(watch(KV_WATCH_KEY, "a", kv_key_index(r.kv, text_span("a")), 1), 0);
	assert_int_equal(watch(KV_WATCH_PREFIX, "b", kv_prefix_index(r.kv, text_span("b")), 2), 0);
}

static void watch_waits_for_a_future_index(void **state)
{
	(void)state;
	watch(KV_WATCH_KEY, "a", 3, 1);
	watch(KV_WATCH_KEY, "a", UINT64_MAX, 2);
	for (int i = 0; i < 3; i++) {
		kv_run_set(&r, "a", i % 2 ? "x" : "y");
		assert_woke("");
	}
	kv_run_set(&r, "a", "4");
	assert_woke("1 ");
}

static void transaction_wakes_each_watch_once_and_only_on_success(void **state)
{
	struct kv_command c = {.type = KV_TXN,
	                       .op_count = 3,
	                       .ops = {{.verb = KV_SET, .key = text_span("a")},
	                               {.verb = KV_DELETE, .key = text_span("a")},
	                               {.verb = KV_GET, .key = text_span("a")}}};

	(void)state;
	watch(KV_WATCH_KEY, "a", 1, 1);
	watch(KV_WATCH_PREFIX, "a", 1, 2);
	kv_run_tick(&r, 0);
	assert_int_equal(kv_run_command(&r, &c), KV_TXN_FAILED);
	assert_woke("");
	c.op_count = 2;
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	assert_woke("1 2 ");
}

static void lock_release_by_expiry_wakes_watches(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 10 * S, 5 * S);
	kv_run_lock(&r, "a", "", 's');
	watch(KV_WATCH_KEY, "a", r.index, 1);
	kv_run_renew(&r, 's');
	kv_run_tick(&r, 9 * S);
	assert_woke("");
	kv_run_tick(&r, S);
	assert_woke("1 ");
	/* The end of the delay changes no entry. */
	watch(KV_WATCH_KEY, "a", r.index, 2);
	kv_run_tick(&r, 5 * S);
	assert_woke("");
}

static void sessions_can_be_watched_singly_or_together(void **state)
{
	static const char s[] = "ssssssssssssssss";
	static const char t[] = "tttttttttttttttt";

	(void)state;
	kv_run_tick(&r, 0);
	assert_int_equal(watch(KV_WATCH_SESSION, s, 1, 1), 0);
	assert_int_equal(watch(KV_WATCH_SESSION, t, 1, 2), 0);
	assert_int_equal(watch(KV_WATCH_SESSIONS, "", 1, 3), 0);
	kv_run_session(&r, 's', 10 * S, 0);
	assert_woke("1 3 ");
	assert_int_equal(watch(KV_WATCH_SESSION, s, 1, 1), 1);
	assert_int_equal(watch(KV_WATCH_SESSIONS, "", 1, 1), 1);
	assert_int_equal(watch(KV_WATCH_SESSION, s, 2, 1), 0);
	assert_int_equal(watch(KV_WATCH_SESSIONS, "ignored", 2, 3), 0);
	kv_run_renew(&r, 's');
	assert_woke("");
	kv_run_tick(&r, 10 * S);
	assert_woke("1 3 ");
	/* For a session that has ended, the index of the session table applies. */
	assert_int_equal(watch(KV_WATCH_SESSION, s, 2, 1), 1);
	assert_int_equal(watch(KV_WATCH_SESSION, s, kv_sessions_index(r.kv), 1), 0);
}

static void a_watch_that_was_removed_is_not_woken(void **state)
{
	struct kv_watch *w[3];
	struct kv_stat stat;

	(void)state;
	for (unsigned i = 0; i < 3; i++) {
		watch(KV_WATCH_KEY, "a", 1, i);
		w[i] = last;
	}
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.watches, 3);
	kv_watch_remove(r.kv, w[1]);
	kv_run_tick(&r, 0);
	kv_run_set(&r, "a", "");
	assert_woke("0 2 ");
	watch(KV_WATCH_PREFIX, "a", 2, 4);
	kv_watch_remove(r.kv, last);
	watch(KV_WATCH_PREFIX, "a", 2, 5);
	w[0] = last;
	watch(KV_WATCH_PREFIX, "a", 2, 6);
	kv_watch_remove(r.kv, last);
	kv_watch_remove(r.kv, w[0]);
	kv_run_set(&r, "a", "2");
	assert_woke("");
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.watches, 0);
}

static void restore_wakes_all_watches(void **state)
{
	struct kv_restore *restore = kv_restore_begin();
	struct buf b = kv_run_snapshot(r.kv, 100);
	struct kv_stat stat;
	struct err e;

	(void)state;
	watch(KV_WATCH_KEY, "a", 1, 1);
	watch(KV_WATCH_PREFIX, "b", 1, 2);
	watch(KV_WATCH_SESSIONS, "", 1, 3);
	watch(KV_WATCH_KEY, "a", UINT64_MAX, 4);
	assert_int_equal(kv_restore_write(restore, b.data, b.len, &e), 0);
	assert_int_equal(kv_restore_commit(restore, r.kv, &r.out, &e), 0);
	assert_int_equal(kv_output_triggered_count(&r.out), 4);
	for (uint64_t i = 1; i <= 4; i++)
		assert_true(kv_run_woke(&r, i));
	assert_false(kv_run_woke(&r, 5));
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.watches, 0);
	buf_done(&b);
}

static void watch_on_an_oversized_key_is_refused(void **state)
{
	char *key = calloc(1, KV_KEY_MAX + 1);
	struct kv_watch_spec spec = {.key = {key, KV_KEY_MAX + 1}, .since = 1};
	struct err e;

	(void)state;
	assert_int_equal(kv_watch_add(r.kv, &spec, &last, &e), -1);
	assert_int_equal(e.code, EMSGSIZE);
	spec.key.len--;
	assert_int_equal(kv_watch_add(r.kv, &spec, &last, &e), 0);
	free(key);
}

/* ---- Comparison with a plain list of all watches. */

#define WATCHES 300

static void random_text(char to[8], uint64_t *rand)
{
	size_t n = seeded_below(rand, 6);

	for (size_t i = 0; i < n; i++)
		to[i] = (char)('a' + seeded_below(rand, 3));
	to[n] = '\0';
}

static void exactly_the_matching_watches_are_woken(void **state)
{
	uint64_t rand = seeded();
	struct {
		bool is_on, is_prefix;
		char key[8];
		struct kv_watch *w;
	} all[WATCHES] = {0};

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(4000); round++) {
		unsigned n = (unsigned)seeded_below(&rand, WATCHES);
		char key[8];

		if (all[n].is_on && seeded_below(&rand, 4) == 0) {
			kv_watch_remove(r.kv, all[n].w);
			all[n].is_on = false;
		} else if (!all[n].is_on) {
			random_text(all[n].key, &rand);
			all[n].is_prefix = seeded_below(&rand, 2) == 0;
			all[n].is_on = watch(all[n].is_prefix ? KV_WATCH_PREFIX : KV_WATCH_KEY,
			                     all[n].key, r.index + 1, n) == 0;
			all[n].w = last;
		}
		kv_run_tick(&r, 0);
		random_text(key, &rand);
		if (key[0] == 0)
			continue;
		kv_run_set(&r, key, round % 2 ? "1" : "2");
		for (unsigned i = 0; i < WATCHES; i++) {
			bool matches = all[i].is_prefix
			                   ? strncmp(key, all[i].key, strlen(all[i].key)) == 0
			                   : strcmp(key, all[i].key) == 0;
			bool is_due =
			    all[i].is_on && matches && kv_run_get(&r, key).modify == r.index;

			assert_int_equal(kv_run_woke(&r, i), is_due);
			all[i].is_on = all[i].is_on && !is_due;
		}
	}
}

int main(void)
{
#define TEST(f) KV_RUN_TEST(f, &r)
	const struct CMUnitTest tests[] = {
	    TEST(watch_fires_at_once_if_the_key_has_already_changed),
	    TEST(a_watch_is_woken_by_its_key_once),
	    TEST(write_that_changes_nothing_wakes_no_watch),
	    TEST(prefix_watch_is_woken_by_keys_under_it),
	    TEST(deletion_wakes_watches),
	    TEST(watch_fires_at_once_for_a_deletion_after_its_index),
	    TEST(watch_fires_at_once_if_it_may_have_missed_an_expired_deletion_marker),
	    TEST(watch_waits_for_a_future_index),
	    TEST(transaction_wakes_each_watch_once_and_only_on_success),
	    TEST(lock_release_by_expiry_wakes_watches),
	    TEST(sessions_can_be_watched_singly_or_together),
	    TEST(a_watch_that_was_removed_is_not_woken),
	    TEST(restore_wakes_all_watches),
	    TEST(watch_on_an_oversized_key_is_refused),
	    TEST(exactly_the_matching_watches_are_woken),
	};

	return cmocka_run_group_tests_name("kv_watch", tests, NULL, NULL);
}

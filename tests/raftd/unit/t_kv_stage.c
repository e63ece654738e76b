/* kv/stage: a staged restore replaces all keys atomically, with the same result on every node. */
#include "raftd/kv/stage.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"

#define S UINT64_C(1000000000)

static struct kv_run r;

/*
 * Stages piece `number` of the restore `id`. Each letter of `keys` is a key, whose value is that
 * letter in upper case.
 */
static uint8_t piece(struct kv_run *run, char id, uint64_t number, const char *keys)
{
	struct kv_command c = {.type = KV_STAGE, .stage.piece = number};
	char values[16];

	memset(c.stage.id, id, ID_LEN);
	for (; keys[c.op_count] != '\0'; c.op_count++) {
		values[c.op_count] = (char)(keys[c.op_count] - 'a' + 'A');
		c.ops[c.op_count] = (struct kv_op){.verb = KV_SET,
		                                   .key = {keys + c.op_count, 1},
		                                   .value = {values + c.op_count, 1},
		                                   .flags = number};
	}
	return kv_run_command(run, &c);
}

static uint8_t replace(struct kv_run *run, char id, uint64_t pieces)
{
	struct kv_command c = {.type = KV_REPLACE, .stage.piece = pieces};

	memset(c.stage.id, id, ID_LEN);
	return kv_run_command(run, &c);
}

static void expect_keys(const char *keys)
{
	struct kv_cursor cursor;
	struct kv_entry entry;

	kv_scan(r.kv, text_span(""), &cursor);
	for (; *keys != '\0'; keys++) {
		assert_true(kv_cursor_next(&cursor, &entry));
		assert_int_equal(entry.key.len, 1);
		assert_int_equal(entry.key.p[0], *keys);
	}
	assert_false(kv_cursor_next(&cursor, &entry));
	kv_cursor_done(&cursor);
}

static void staged_keys_become_visible_atomically(void **state)
{
	struct kv_entry b;

	(void)state;
	kv_run_set(&r, "a", "old");
	kv_run_set(&r, "z", "old");
	kv_run_delete(&r, "a");
	assert_int_equal(piece(&r, 'i', 0, "ab"), KV_OK);
	expect_keys("z");
	kv_run_set(&r, "y", "written meanwhile");
	assert_int_equal(piece(&r, 'i', 1, "cd"), KV_OK);
	expect_keys("yz");
	assert_int_equal(replace(&r, 'i', 2), KV_OK);
	expect_keys("abcd");
	b = kv_run_get(&r, "b");
	assert_memory_equal(b.value.p, "B", 1);
	assert_int_equal(kv_run_get(&r, "d").flags, 1);
	/* A cas with an index from before the restore cannot match by accident. */
	assert_true(b.modify > 3 && b.create == b.modify);
	assert_int_equal(kv_prefix_index(r.kv, text_span("")), r.index);
	assert_int_equal(kv_key_index(r.kv, text_span("z")), r.index);
}

static void empty_restore_deletes_all_keys(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "old");
	assert_int_equal(replace(&r, 'i', 0), KV_OK);
	expect_keys("");
	assert_int_equal(kv_run_set(&r, "a", "new"), KV_OK);
}

static void out_of_order_or_unrelated_chunk_of_a_restore_is_refused(void **state)
{
	(void)state;
	kv_run_set(&r, "z", "old");
	assert_int_equal(piece(&r, 'i', 1, "a"), KV_STALE);
	assert_int_equal(replace(&r, 'i', 1), KV_STALE);
	assert_int_equal(piece(&r, 'i', 0, "a"), KV_OK);
	assert_int_equal(piece(&r, 'i', 2, "b"), KV_STALE);
	assert_int_equal(piece(&r, 'j', 1, "b"), KV_STALE);
	assert_int_equal(replace(&r, 'i', 2), KV_STALE);
	assert_int_equal(replace(&r, 'j', 1), KV_STALE);
	expect_keys("z");
	/* The first piece of another restore replaces the staged restore. */
	assert_int_equal(piece(&r, 'j', 0, "c"), KV_OK);
	assert_int_equal(replace(&r, 'i', 1), KV_STALE);
	assert_int_equal(replace(&r, 'j', 1), KV_OK);
	expect_keys("c");
	assert_int_equal(replace(&r, 'j', 1), KV_STALE);
}

static void abandoned_restore_expires(void **state)
{
	struct kv_stat before;
	struct kv_stat after;

	(void)state;
	kv_run_set(&r, "z", "old");
	kv_get_stat(r.kv, &before);
	piece(&r, 'i', 0, "abc");
	assert_int_equal(kv_next_expiry(r.kv), r.clock_ns + KV_STAGE_TTL_NS);
	kv_run_tick(&r, KV_STAGE_TTL_NS - 1);
	/* Each piece restarts the TTL. */
	assert_int_equal(piece(&r, 'i', 1, "d"), KV_OK);
	kv_run_tick(&r, KV_STAGE_TTL_NS);
	assert_int_equal(replace(&r, 'i', 2), KV_STALE);
	kv_get_stat(r.kv, &after);
	assert_int_equal(after.bytes, before.bytes);
	assert_int_equal(kv_next_expiry(r.kv), UINT64_MAX);
	expect_keys("z");
}

static void watch(enum kv_watch_kind kind, const char *key, uint64_t cookie)
{
	struct kv_watch_spec spec = {kind, text_span(key), r.index, cookie};
	struct kv_watch *w;
	struct err e;

	assert_int_equal(kv_watch_add(r.kv, &spec, &w, &e), 0);
}

static void restore_ends_sessions_and_wakes_all_watches(void **state)
{
	(void)state;
	kv_run_session(&r, 's', 0, 5 * S);
	assert_int_equal(kv_run_lock(&r, "a", "mine", 's'), KV_OK);
	piece(&r, 'i', 0, "ab");
	watch(KV_WATCH_KEY, "a", 1);
	watch(KV_WATCH_KEY, "none", 2);
	watch(KV_WATCH_PREFIX, "x", 3);
	watch(KV_WATCH_SESSION, "ssssssssssssssss", 4);
	watch(KV_WATCH_SESSIONS, "", 5);
	assert_int_equal(replace(&r, 'i', 1), KV_OK);
	assert_int_equal(kv_output_triggered_count(&r.out), 5);
	assert_int_equal(kv_run_renew(&r, 's'), KV_NO_SESSION);
	assert_true(id_is_zero(kv_run_get(&r, "a").session));
	/* The lock-delay applies, because the old holder may not know yet that it lost the lock. */
	kv_run_session(&r, 't', 0, 0);
	assert_int_equal(kv_run_lock(&r, "a", "mine", 't'), KV_DELAYED);
	kv_run_tick(&r, 5 * S);
	assert_int_equal(kv_run_lock(&r, "a", "mine", 't'), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").fence, r.index);
}

/* A node that joins during a restore must complete it with the same result as the other nodes. */
static void snapshot_includes_staged_pieces(void **state)
{
	struct kv_run joined;
	struct buf bytes;
	struct kv_restore *restore = kv_restore_begin();
	struct err e;

	(void)state;
	kv_run_begin(&joined);
	kv_run_set(&r, "z", "old");
	piece(&r, 'i', 0, "abc");
	bytes = kv_run_snapshot(r.kv, 100);
	assert_int_equal(kv_restore_write(restore, bytes.data, bytes.len, &e), 0);
	assert_int_equal(kv_restore_commit(restore, joined.kv, &joined.out, &e), 0);
	buf_done(&bytes);
	joined.index = r.index;
	joined.clock_ns = r.clock_ns;
	assert_int_equal(kv_hash(joined.kv), kv_hash(r.kv));
	for (int i = 0; i < 2; i++) {
		struct kv_run *run = i == 0 ? &r : &joined;

		assert_int_equal(piece(run, 'i', 1, "d"), KV_OK);
		assert_int_equal(replace(run, 'i', 2), KV_OK);
	}
	assert_int_equal(kv_hash(joined.kv), kv_hash(r.kv));
	expect_keys("abcd");
	kv_run_end(&joined);
}

#define TEST(f) KV_RUN_TEST(f, &r)

int main(void)
{
	const struct CMUnitTest tests[] = {
	    TEST(staged_keys_become_visible_atomically),
	    TEST(empty_restore_deletes_all_keys),
	    TEST(out_of_order_or_unrelated_chunk_of_a_restore_is_refused),
	    TEST(abandoned_restore_expires),
	    TEST(restore_ends_sessions_and_wakes_all_watches),
	    TEST(snapshot_includes_staged_pieces),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* kv: the operations on keys, with one test for each guarantee. */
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

static struct kv_run r;

static void assert_value(const char *key, const char *value)
{
	assert_true(span_is(kv_run_get(&r, key).value, text_span(value)));
}

/* ---- set */

static void set_creates_a_key_and_a_second_set_replaces_its_value(void **state)
{
	struct kv_entry e;

	(void)state;
	assert_int_equal(kv_run_set(&r, "a", "1"), KV_OK);
	assert_int_equal(r.result.modify, 1);
	assert_int_equal(kv_run_set(&r, "b", "x"), KV_OK);
	assert_int_equal(kv_run_set(&r, "a", "2"), KV_OK);
	assert_int_equal(r.result.modify, 3);
	e = kv_run_get(&r, "a");
	assert_int_equal(e.create, 1);
	assert_int_equal(e.modify, 3);
	assert_int_equal(e.lock, 0);
	assert_int_equal(e.fence, 0);
	assert_true(e.has_value);
	assert_value("a", "2");
}

static void keys_and_values_may_contain_any_bytes(void **state)
{
	static const char longest[KV_KEY_MAX] = {[7] = 'x'};
	char *value = calloc(1, KV_VALUE_MAX);
	struct kv_op op = {.verb = KV_SET, .key = {longest, KV_KEY_MAX}};
	struct kv_entry e;

	(void)state;
	value[KV_VALUE_MAX - 1] = 'v';
	op.value = (struct span){value, KV_VALUE_MAX};
	assert_int_equal(kv_run_op(&r, &op), KV_OK);
	assert_true(kv_get(r.kv, op.key, &e));
	assert_true(span_is(e.value, op.value));
	op.key = (struct span){"\0", 1};
	op.value = (struct span){"", 0};
	assert_int_equal(kv_run_op(&r, &op), KV_OK);
	assert_true(kv_get(r.kv, op.key, &e));
	assert_int_equal(e.value.len, 0);
	free(value);
}

static void flags_have_64_bits(void **state)
{
	struct kv_op op = {.verb = KV_SET, .key = text_span("a"), .flags = 3304740253564472344};

	(void)state;
	assert_int_equal(kv_run_op(&r, &op), KV_OK);
	assert_true(kv_run_get(&r, "a").flags == 3304740253564472344);
}

static void write_that_changes_nothing_keeps_the_index(void **state)
{
	struct kv_op op = {.verb = KV_SET, .key = text_span("a"), .value = text_span("1")};

	(void)state;
	kv_run_set(&r, "a", "1");
	assert_int_equal(kv_run_set(&r, "a", "1"), KV_OK);
	assert_int_equal(r.result.modify, 1);
	assert_int_equal(kv_run_get(&r, "a").modify, 1);
	assert_int_equal(kv_table_index(r.kv), 1);
	assert_int_equal(kv_run_cas(&r, "a", "1", 1), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").modify, 1);
	/* Different flags count as a change. */
	op.flags = 1;
	kv_run_op(&r, &op);
	assert_int_equal(kv_run_get(&r, "a").modify, r.index);
}

static void a_plain_set_works_on_a_locked_key_and_keeps_its_holder_and_indexes(void **state)
{
	struct kv_entry e;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_lock(&r, "a", "1", 's');
	assert_int_equal(kv_run_set(&r, "a", "2"), KV_OK);
	e = kv_run_get(&r, "a");
	assert_int_equal(e.session[0], 's');
	assert_int_equal(e.lock, 1);
	assert_int_equal(e.fence, 2);
	assert_int_equal(e.modify, 3);
	assert_int_equal(kv_run_cas(&r, "a", "3", 3), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").lock, 1);
}

/* ---- cas */

static void cas_compares_the_modify_index(void **state)
{
	(void)state;
	assert_int_equal(kv_run_cas(&r, "a", "1", 7), KV_STALE);
	assert_false(kv_run_has(&r, "a"));
	assert_int_equal(kv_run_cas(&r, "a", "1", 0), KV_OK);
	assert_int_equal(kv_run_cas(&r, "a", "2", 0), KV_STALE);
	assert_int_equal(kv_run_cas(&r, "a", "2", 1), KV_STALE);
	assert_value("a", "1");
	assert_int_equal(r.result.modify, 2);
	assert_int_equal(kv_run_cas(&r, "a", "2", 2), KV_OK);
	assert_value("a", "2");
}

/* ---- delete */

static void delete_of_an_absent_key_succeeds(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	assert_int_equal(kv_run_delete(&r, "a"), KV_OK);
	assert_int_equal(r.result.modify, 0);
	assert_false(kv_run_has(&r, "a"));
	assert_int_equal(kv_table_index(r.kv), 2);
	assert_int_equal(kv_run_delete(&r, "a"), KV_OK);
	assert_int_equal(kv_table_index(r.kv), 2);
}

static void delete_cas_needs_the_current_index_unless_the_key_is_absent(void **state)
{
	struct kv_op op = {.verb = KV_DELETE_CAS, .key = text_span("a"), .index = 5};

	(void)state;
	assert_int_equal(kv_run_op(&r, &op), KV_OK);
	kv_run_set(&r, "a", "1");
	assert_int_equal(kv_run_op(&r, &op), KV_STALE);
	op.index = 0;
	assert_int_equal(kv_run_op(&r, &op), KV_STALE);
	assert_true(kv_run_has(&r, "a"));
	op.index = 2;
	assert_int_equal(kv_run_op(&r, &op), KV_OK);
	assert_false(kv_run_has(&r, "a"));
}

static void delete_tree_removes_every_key_that_starts_with_the_prefix(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "");
	kv_run_set(&r, "ab", "");
	kv_run_set(&r, "a/b", "");
	kv_run_set(&r, "b", "");
	assert_int_equal(kv_run_delete_tree(&r, "a/"), KV_OK);
	assert_false(kv_run_has(&r, "a/b"));
	assert_int_equal(kv_run_delete_tree(&r, "a"), KV_OK);
	assert_false(kv_run_has(&r, "a"));
	assert_false(kv_run_has(&r, "ab"));
	assert_true(kv_run_has(&r, "b"));
	assert_int_equal(kv_run_delete_tree(&r, "none"), KV_OK);
	assert_int_equal(kv_run_delete_tree(&r, ""), KV_OK);
	assert_false(kv_run_has(&r, "b"));
}

static void deleting_a_locked_key_keeps_its_session(void **state)
{
	struct kv_session s;
	struct kv_stat stat;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	assert_int_equal(kv_run_delete(&r, "a"), KV_OK);
	assert_true(kv_session_get(r.kv, (const unsigned char *)"ssssssssssssssss", &s));
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.held, 0);
}

/* ---- Locks. */

static void lock_needs_an_existing_session(void **state)
{
	(void)state;
	assert_int_equal(kv_run_lock(&r, "a", "", '\0'), KV_MISSING_SESSION);
	assert_int_equal(kv_run_lock(&r, "a", "", 's'), KV_INVALID_SESSION);
	assert_int_equal(kv_run_unlock(&r, "a", "", '\0'), KV_MISSING_SESSION);
	assert_false(kv_run_has(&r, "a"));
}

static void lock_is_exclusive_and_reentrant(void **state)
{
	struct kv_entry e;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_session(&r, 't', 0, 0);
	assert_int_equal(kv_run_lock(&r, "a", "1", 's'), KV_OK);
	assert_int_equal(r.result.fence, 3);
	assert_int_equal(kv_run_lock(&r, "a", "2", 't'), KV_HELD);
	assert_value("a", "1");
	/* Locking again as the holder changes the value, but keeps the fence and the lock index. */
	assert_int_equal(kv_run_lock(&r, "a", "3", 's'), KV_OK);
	assert_int_equal(r.result.fence, 3);
	e = kv_run_get(&r, "a");
	assert_int_equal(e.lock, 1);
	assert_int_equal(e.create, 3);
	assert_int_equal(e.modify, 5);
	assert_value("a", "3");
	/* Locking again with the same value writes nothing. */
	assert_int_equal(kv_run_lock(&r, "a", "3", 's'), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").modify, 5);
}

static void existing_key_can_be_locked(void **state)
{
	(void)state;
	kv_run_set(&r, "a", "1");
	kv_run_session(&r, 's', 0, 0);
	assert_int_equal(kv_run_lock(&r, "a", "1", 's'), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").create, 1);
	assert_int_equal(kv_run_get(&r, "a").lock, 1);
}

static void only_the_holder_can_unlock_and_the_value_is_written(void **state)
{
	struct kv_entry e;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_session(&r, 't', 0, 0);
	assert_int_equal(kv_run_unlock(&r, "a", "", 's'), KV_NOT_HELD);
	kv_run_set(&r, "a", "0");
	assert_int_equal(kv_run_unlock(&r, "a", "", 's'), KV_NOT_HELD);
	kv_run_lock(&r, "a", "1", 's');
	assert_int_equal(kv_run_unlock(&r, "a", "", 't'), KV_NOT_HELD);
	assert_value("a", "1");
	assert_int_equal(kv_run_unlock(&r, "a", "", 's'), KV_OK);
	e = kv_run_get(&r, "a");
	assert_int_equal(e.session[0], 0);
	assert_int_equal(e.lock, 1);
	assert_int_equal(e.value.len, 0);
	assert_int_equal(kv_run_lock(&r, "a", "", 't'), KV_OK);
	assert_int_equal(kv_run_get(&r, "a").lock, 2);
}

static void fence_increases_even_after_the_key_was_deleted(void **state)
{
	uint64_t first;
	uint64_t second;

	(void)state;
	kv_run_session(&r, 's', 0, 0);
	kv_run_session(&r, 't', 0, 0);
	kv_run_lock(&r, "a", "", 's');
	first = r.result.fence;
	kv_run_unlock(&r, "a", "", 's');
	kv_run_lock(&r, "a", "", 't');
	second = r.result.fence;
	assert_true(second > first);
	kv_run_delete(&r, "a");
	kv_run_lock(&r, "a", "", 's');
	assert_true(r.result.fence > second);
	assert_int_equal(kv_run_get(&r, "a").lock, 1);
	assert_true(kv_run_get(&r, "a").fence == r.result.fence);
}

/* ---- Results. */

static void invalid_command_is_refused_but_advances_the_applied_index(void **state)
{
	uint64_t before;

	(void)state;
	kv_run_set(&r, "a", "1");
	before = kv_hash(r.kv);
	assert_int_equal(kv_run_bytes(&r, text_span("\1junk")), KV_BAD_COMMAND);
	assert_int_equal(kv_run_bytes(&r, (struct span){"\0", 1}), KV_BAD_COMMAND);
	assert_int_equal(kv_applied_index(r.kv), 3);
	assert_true(kv_hash(r.kv) != before);
}

static void command_of_a_newer_format_version_fails_and_changes_nothing(void **state)
{
	struct kv_input in = {.index = 1, .clock_ns = 5, .command = text_span("\2whatever")};
	uint64_t before = kv_hash(r.kv);
	struct err e;

	(void)state;
	assert_int_equal(kv_apply(r.kv, &in, &r.out, &e), -1);
	assert_int_equal(e.code, ENOTSUP);
	assert_true(kv_hash(r.kv) == before);
	in.command.len = 0;
	in.index = 0;
	assert_int_equal(kv_apply(r.kv, &in, &r.out, &e), -1);
	assert_int_equal(e.code, EINVAL);
}

static void clock_never_goes_backwards(void **state)
{
	(void)state;
	kv_run_tick(&r, 100);
	r.clock_ns = 50;
	kv_run_set(&r, "a", "");
	assert_int_equal(kv_clock_ns(r.kv), 100);
}

/* ---- Memory. */

static void store_keeps_failing_after_an_apply_ran_out_of_memory(void **state)
{
	struct kv_restore *restore = kv_restore_begin();
	struct kv_command c = {
	    .type = KV_ONE, .op_count = 1, .ops = {{.verb = KV_SET, .key = text_span("k")}}};
	struct buf b = kv_run_encode(&c);
	struct buf bytes;
	struct kv_watch *w;
	struct kv_watch_spec watch = {.kind = KV_WATCH_KEY, .key = text_span("b"), .since = 1};
	struct kv_stat stat;
	struct err e;

	(void)state;
	bytes = kv_run_snapshot(r.kv, 100);
	kv_run_set(&r, "a", "1");
	kv_get_stat(r.kv, &stat);
	kv_set_bytes_max(r.kv, stat.bytes + 10);
	/* Watches are not replicated state, so failing to allocate a watch is not fatal. */
	assert_int_equal(kv_watch_add(r.kv, &watch, &w, &e), -1);
	kv_set_bytes_max(r.kv, stat.bytes + 60);
	assert_int_equal(kv_watch_add(r.kv, &watch, &w, &e), -1);
	assert_int_equal(e.code, ENOMEM);
	kv_set_bytes_max(r.kv, stat.bytes + 10);
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(
		    kv_apply(r.kv, &(struct kv_input){.index = 2 + i, .command = {b.data, b.len}},
		             &r.out, &e),
		    -1);
		assert_int_equal(e.code, ENOMEM);
		kv_set_bytes_max(r.kv, UINT64_MAX);
	}
	assert_int_equal(kv_watch_add(r.kv, &watch, &w, &e), -1);
	assert_int_equal(kv_restore_write(restore, bytes.data, bytes.len, &e), 0);
	assert_int_equal(kv_restore_commit(restore, r.kv, &r.out, &e), -1);
	kv_restore_abort(restore);
	buf_done(&bytes);
	buf_done(&b);
}

int main(void)
{
#define TEST(f) KV_RUN_TEST(f, &r)
	const struct CMUnitTest tests[] = {
	    TEST(set_creates_a_key_and_a_second_set_replaces_its_value),
	    TEST(keys_and_values_may_contain_any_bytes),
	    TEST(flags_have_64_bits),
	    TEST(write_that_changes_nothing_keeps_the_index),
	    TEST(a_plain_set_works_on_a_locked_key_and_keeps_its_holder_and_indexes),
	    TEST(cas_compares_the_modify_index),
	    TEST(delete_of_an_absent_key_succeeds),
	    TEST(delete_cas_needs_the_current_index_unless_the_key_is_absent),
	    TEST(delete_tree_removes_every_key_that_starts_with_the_prefix),
	    TEST(deleting_a_locked_key_keeps_its_session),
	    TEST(lock_needs_an_existing_session),
	    TEST(lock_is_exclusive_and_reentrant),
	    TEST(existing_key_can_be_locked),
	    TEST(only_the_holder_can_unlock_and_the_value_is_written),
	    TEST(fence_increases_even_after_the_key_was_deleted),
	    TEST(invalid_command_is_refused_but_advances_the_applied_index),
	    TEST(command_of_a_newer_format_version_fails_and_changes_nothing),
	    TEST(clock_never_goes_backwards),
	    TEST(store_keeps_failing_after_an_apply_ran_out_of_memory),
	};

	return cmocka_run_group_tests_name("kv_entry", tests, NULL, NULL);
}

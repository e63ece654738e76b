/* kv/offset: the offsets that raise the indexes and fences that clients see. */
#include "raftd/kv/offset.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"

#define S UINT64_C(1000000000)

static struct kv_run r;

static uint8_t set(enum kv_offset_kind kind, uint64_t offset)
{
	struct kv_command c;

	kv_offset_init_command(&c, kind);
	(void)kv_run_command(&r, &c);
	kv_offset_set_command(&c, kind, offset);
	return kv_run_command(&r, &c);
}

static void expect(uint64_t index, uint64_t fence)
{
	struct kv_offset o = kv_offset_get(r.kv);

	assert_int_equal(o.index, index);
	assert_int_equal(o.fence, fence);
}

static void index_and_fencing_token_offsets_start_at_zero(void **state)
{
	struct kv_command c;

	(void)state;
	expect(0, 0);
	kv_offset_init_command(&c, KV_OFFSET_INDEX);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	expect(0, 0);
}

static void index_and_fencing_token_offsets_never_decrease(void **state)
{
	(void)state;
	assert_int_equal(set(KV_OFFSET_FENCE, 100), KV_OK);
	expect(0, 100);
	assert_int_equal(set(KV_OFFSET_INDEX, 70), KV_OK);
	expect(70, 100);
	assert_int_equal(set(KV_OFFSET_INDEX, 50), KV_FORGOTTEN);
	expect(70, 100);
	/* A fence is an index, so the fence offset is never below the index offset. */
	assert_int_equal(set(KV_OFFSET_INDEX, 200), KV_OK);
	expect(200, 200);
	assert_int_equal(set(KV_OFFSET_INDEX, KV_OFFSET_MAX), KV_OK);
	expect(KV_OFFSET_MAX, KV_OFFSET_MAX);
}

static void index_and_fence_offsets_survive_ticks_restores_and_snapshots(void **state)
{
	struct kv_command c = {.type = KV_STAGE, .op_count = 1, .stage.id = "x"};
	struct kv_restore *restore = kv_restore_begin();
	struct buf bytes;
	struct err e;

	(void)state;
	assert_int_equal(set(KV_OFFSET_INDEX, 70), KV_OK);
	kv_run_tick(&r, UINT64_C(1000000000) * S);
	c.ops[0] = (struct kv_op){.verb = KV_SET, .key = text_span("k"), .value = text_span("v")};
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	c.type = KV_REPLACE;
	c.op_count = 0;
	c.stage.piece = 1;
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	expect(70, 70);
	bytes = kv_run_snapshot(r.kv, 100);
	assert_int_equal(kv_restore_write(restore, bytes.data, bytes.len, &e), 0);
	assert_int_equal(kv_restore_commit(restore, r.kv, &r.out, &e), 0);
	expect(70, 70);
	buf_done(&bytes);
}

static void index_round_trips_through_adding_and_removing_the_offset(void **state)
{
	static const uint64_t numbers[] = {1, 69, 71, 72, 1000, UINT64_MAX};

	(void)state;
	assert_int_equal(kv_offset_to_client(70, 0), 0);
	assert_int_equal(kv_offset_from_client(70, 0), 0);
	assert_int_equal(kv_offset_to_client(70, 1), 71);
	assert_int_equal(kv_offset_from_client(70, 71), 1);
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		assert_int_equal(kv_offset_from_client(0, numbers[i]), numbers[i]);
		assert_int_equal(kv_offset_to_client(70, kv_offset_from_client(70, numbers[i])),
		                 numbers[i]);
	}
	/* A number from before the offset maps to an impossible index, and not to 0 ("absent"). */
	for (uint64_t n = 1; n <= 70; n++)
		assert_true(kv_offset_from_client(70, n) > KV_OFFSET_MAX);
}

static void offsets_are_added_to_the_indexes_and_the_fencing_token_of_an_entry(void **state)
{
	struct kv_offset o = {.index = 70, .fence = 100};
	struct kv_entry entry = {.create = 1, .modify = 2};

	(void)state;
	kv_offset_translate_entry(&o, &entry);
	assert_int_equal(entry.create, 71);
	assert_int_equal(entry.modify, 72);
	assert_int_equal(entry.fence, 0);
	entry.fence = 2;
	kv_offset_translate_entry(&o, &entry);
	assert_int_equal(entry.fence, 102);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    KV_RUN_TEST(index_and_fencing_token_offsets_start_at_zero, &r),
	    KV_RUN_TEST(index_and_fencing_token_offsets_never_decrease, &r),
	    KV_RUN_TEST(index_and_fence_offsets_survive_ticks_restores_and_snapshots, &r),
	    cmocka_unit_test(index_round_trips_through_adding_and_removing_the_offset),
	    cmocka_unit_test(offsets_are_added_to_the_indexes_and_the_fencing_token_of_an_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

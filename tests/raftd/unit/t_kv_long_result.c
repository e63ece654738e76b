/* kv: a long result has the same bytes and the same limit as a result that is encoded at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "kv_run.h"

static struct kv_run eager, deferring;
static struct kv_command txn;
static char value[KV_VALUE_MAX];

static void add_op(enum kv_verb verb, const char *key, size_t value_len)
{
	txn.ops[txn.op_count++] = (struct kv_op){
	    .verb = (uint8_t)verb, .key = text_span(key), .value = {value, value_len}};
}

static void fill_store(struct kv_run *r)
{
	char key[16];

	kv_run_begin(r);
	r->unchecked = true;
	for (unsigned i = 0; i < 3000; i++) {
		snprintf(key, sizeof(key), "k/%u", i * 7 % 2500);
		kv_run_op(r, &(struct kv_op){.verb = KV_SET,
		                             .key = text_span(key),
		                             .value = {value, i % 200},
		                             .flags = i % 3});
	}
}

static int open_stores(void **state)
{
	(void)state;
	fill_store(&eager);
	fill_store(&deferring);
	kv_enable_deferred_work(deferring.kv);
	txn = (struct kv_command){.type = KV_TXN};
	return 0;
}

static int close_stores(void **state)
{
	(void)state;
	kv_run_end(&eager);
	kv_run_end(&deferring);
	return 0;
}

/* Runs the transaction in both stores, and compares their states. */
static void apply_txn(enum kv_code want)
{
	struct buf bytes = kv_run_encode(&txn);
	struct kv_input in = {++deferring.index, deferring.clock_ns, buf_span(&bytes)};
	struct err e;

	assert_int_equal(kv_run_command(&eager, &txn), want);
	assert_int_equal(kv_apply(deferring.kv, &in, &deferring.out, &e), 0);
	assert_int_equal(kv_hash(deferring.kv), kv_hash(eager.kv));
	assert_int_equal(deferring.out.long_result != NULL, want == KV_OK);
	if (want != KV_OK)
		assert_true(span_is(buf_span(&deferring.out.result), buf_span(&eager.out.result)));
	buf_done(&bytes);
}

static void assert_same_result_after_deletion(void)
{
	struct kv_long_result *l = kv_long_result_retain(deferring.out.long_result);
	struct buf bytes = {0};
	struct err e;

	kv_run_delete_tree(&deferring, "");
	assert_int_equal(kv_run_deferred(deferring.kv, SIZE_MAX, &e), 0);
	while (kv_long_result_encode(l, &bytes, bytes.len + 1000, &e) == 1)
		;
	assert_true(span_is(buf_span(&bytes), buf_span(&eager.out.result)));
	kv_long_result_drop(l);
	buf_done(&bytes);
}

static void read_in_a_transaction_sees_only_the_operations_before_it(void **state)
{
	(void)state;
	add_op(KV_GET_TREE, "k/", 0);
	add_op(KV_GET_TREE, "absent/", 0);
	add_op(KV_SET, "k/2", KV_SHORT_RESULT_MAX);
	add_op(KV_GET, "k/2", 0);
	add_op(KV_GET_TREE, "k/1", 0);
	add_op(KV_DELETE_TREE, "k/1", 0);
	add_op(KV_GET_OR_EMPTY, "k/1", 0);
	add_op(KV_GET_TREE, "", 0);
	add_op(KV_GET_TREE, "k/33", 0);
	apply_txn(KV_OK);
	assert_same_result_after_deletion();
}

static void failed_transaction_returns_only_errors(void **state)
{
	(void)state;
	add_op(KV_DELETE_TREE, "k/1", 0);
	add_op(KV_GET_TREE, "", 0);
	add_op(KV_GET, "k/1", 0);
	apply_txn(KV_TXN_FAILED);
}

static void idempotent_transaction_is_refused_if_its_result_is_too_large_to_store(void **state)
{
	(void)state;
	txn.has_once = true;
	txn.once =
	    (struct kv_once){.client = {1}, .seq = 1, .first_outstanding = 1, .ttl_ns = 1000000000};
	add_op(KV_GET_TREE, "", 0);
	apply_txn(KV_TOO_LARGE);
}

static void result_of_the_maximum_size_is_accepted_and_one_more_byte_is_refused(void **state)
{
	size_t copies;

	(void)state;
	add_op(KV_SET, "padding", 0);
	add_op(KV_GET_TREE, "", 0);
	apply_txn(KV_OK);
	for (copies = KV_RESULT_MAX / eager.out.result.len; copies > 1; copies--)
		add_op(KV_GET_TREE, "k/", 0);
	apply_txn(KV_OK);
	txn.ops[0].value.len = KV_RESULT_MAX - eager.out.result.len + 1;
	apply_txn(KV_TOO_LARGE);
	txn.ops[0].value.len--;
	apply_txn(KV_OK);
	assert_int_equal(eager.out.result.len, KV_RESULT_MAX);
	assert_same_result_after_deletion();
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_stores, close_stores)
	const struct CMUnitTest tests[] = {
	    TEST(read_in_a_transaction_sees_only_the_operations_before_it),
	    TEST(failed_transaction_returns_only_errors),
	    TEST(idempotent_transaction_is_refused_if_its_result_is_too_large_to_store),
	    TEST(result_of_the_maximum_size_is_accepted_and_one_more_byte_is_refused),
	};

	return cmocka_run_group_tests_name("kv_long_result", tests, NULL, NULL);
}

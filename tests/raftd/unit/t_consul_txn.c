/* consul/txn: parsing request bodies into commands, and formatting results as Consul's replies. */
#include "raftd/consul/txn.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "kv_run.h"

#define SESSION "73737373-7373-7373-7373-737373737373" /* the id of session 's' in kv_run */

static struct consul_txn t;
static struct kv_run run;
static struct err e;

static void take(const char *body)
{
	if (consul_txn_parse(&t, span_str(body), CONSUL_TXN_BODY_MAX, &e) < 0)
		fail_msg("%s: %s", body, e.msg);
}

static void assert_refused(const char *body, size_t body_max, int status, const char *want)
{
	if (consul_txn_parse(&t, span_str(body), body_max, &e) == 0)
		fail_msg("%s was taken", body);
	if (e.code != status || strstr(e.msg, want) == NULL)
		fail_msg("%s: %d %s", body, e.code, e.msg);
}

static void assert_json(struct buf *json, const char *want)
{
	if (!span_is((struct span){json->data, json->len}, span_str(want)))
		fail_msg("%.*s\nnot\n%s", (int)json->len, json->data, want);
	buf_done(json);
}

/* Applies the request body to the store, and checks the reply. */
static void expect(const char *body, int status, const char *want)
{
	struct buf json = {0};

	take(body);
	assert_int_equal(t.errors.len, 0);
	(void)kv_run_command(&run, &t.command);
	assert_int_equal(consul_txn_put_reply(
			     &json, &t, (struct span){run.out.result.data, run.out.result.len}, &e),
	                 status);
	assert_json(&json, want);
}

static void every_field_is_copied_to_the_command(void **state)
{
	const struct kv_op *op = &t.command.ops[0];

	(void)state;
	take(
	    "[{\"kv\":{\"VERB\":\"cas\",\"key\":\"a\\u0000b\",\"value\":\"dGVzdA==\","
	    "\"flags\":\"18446744073709551615\",\"Index\":7,\"Session\":\"\"}},"
	    "{\"KV\":{\"Verb\":\"lock\",\"KeyBase64\":\"/w==\",\"Key\":\"x\",\"Session\":\"" SESSION
	    "\"}}]");
	assert_int_equal(t.command.type, KV_TXN);
	assert_int_equal(t.command.op_count, 2);
	assert_false(t.reads);
	assert_int_equal(op->verb, KV_CAS);
	assert_true(span_is(op->key, (struct span){"a\0b", 3}));
	assert_true(span_is(op->value, span_str("test")));
	assert_true(op->flags == UINT64_MAX && op->index == 7);
	assert_int_equal(op[1].verb, KV_LOCK);
	assert_true(span_is(op[1].key, span_str("\xff")));
	assert_int_equal(op[1].session[15], 's');
}

static void empty_list_has_no_operations(void **state)
{
	(void)state;
	take("[]");
	assert_true(t.reads && t.command.op_count == 0 && t.errors.len == 0);
	take("null");
	assert_int_equal(t.command.op_count, 0);
	take("[{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}}]");
	assert_true(t.reads);
}

static void invalid_bodies_are_refused(void **state)
{
	static const char *const bad[][2] = {
	    {"", "Failed to parse body"},
	    {"{}", "Failed to parse body: not an array"},
	    {"[1]", "operation 0 is not a KV operation"},
	    {"[{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}},{\"Node\":{}}]",
	     "operation 1 is not a KV operation"},
	    {"[{\"KV\":{\"Verb\":\"set\",\"Key\":1}}]", "operation 0: Key is not a string"},
	    {"[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Value\":\"x\"}}]", "Value is not base64"},
	    {"[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Flags\":-1}}]",
	     "Flags is not a whole number of 64 bits"},
	    {"[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Index\":1.5}}]",
	     "Index is not a whole number of 64 bits"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_refused(bad[i][0], CONSUL_TXN_BODY_MAX, 400, bad[i][1]);
}

static void oversized_requests_are_refused(void **state)
{
	static const char one[] =
	    "[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Value\":\"dGVzdA==\"}}]";
	struct buf many = {0};

	(void)state;
	assert_refused(one, 10, 413, "max size: 10 bytes");
	buf_printf(&many, "[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Value\":\"%0*d\"}}]%c",
	           1 << 20, 0, '\0');
	assert_refused(many.data, many.len, 413,
	               "Value for key \"a\" is too large (786432 > 524288 bytes)");
	buf_clear(&many);
	for (int i = 0; i <= KV_OPS_MAX; i++)
		buf_add_str(&many, i == 0 ? "[{\"KV\":{}}" : ",{\"KV\":{}}");
	buf_add(&many, "]", 2);
	assert_refused(many.data, CONSUL_TXN_BODY_MAX, 413, "too many operations (129 > 128)");
	buf_done(&many);
}

/* All errors are reported at once, without sending the command to the store. */
static void invalid_operations_are_reported(void **state)
{
	struct buf json = {0};

	(void)state;
	take("[{\"KV\":{\"Verb\":\"fly\",\"Key\":\"a\"}},{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}},"
	     "{\"KV\":{\"Verb\":\"get\"}},{\"KV\":{\"Verb\":\"lock\",\"Key\":\"a\",\"Session\":"
	     "\"s\"}}]");
	consul_txn_put_errors(&json, &t);
	assert_json(&json, "{\"Results\":null,\"Errors\":["
	                   "{\"OpIndex\":0,\"What\":\"unknown KV verb \\\"fly\\\"\"},"
	                   "{\"OpIndex\":2,\"What\":\"Must provide key\"},"
	                   "{\"OpIndex\":3,\"What\":\"invalid session \\\"s\\\"\"}]}");
}

static void transaction_reply_lists_the_results_or_the_errors(void **state)
{
	(void)state;
	kv_run_begin(&run);
	expect("[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Value\":\"dGVzdA==\",\"Flags\":5}},"
	       "{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}},{\"KV\":{\"Verb\":\"delete\",\"Key\":"
	       "\"b\"}}]",
	       200,
	       "{\"Results\":[{\"KV\":{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":5,\"Value\":null,"
	       "\"CreateIndex\":1,\"ModifyIndex\":1}},"
	       "{\"KV\":{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":5,\"Value\":\"dGVzdA==\","
	       "\"CreateIndex\":1,\"ModifyIndex\":1}}],\"Errors\":null}");
	expect("[{\"KV\":{\"Verb\":\"set\",\"Key\":\"c\"}},"
	       "{\"KV\":{\"Verb\":\"cas\",\"Key\":\"a\",\"Index\":9}},"
	       "{\"KV\":{\"Verb\":\"get\",\"Key\":\"no\"}}]",
	       409,
	       "{\"Results\":null,\"Errors\":["
	       "{\"OpIndex\":1,\"What\":\"failed to set key \\\"a\\\", index is stale\"},"
	       "{\"OpIndex\":2,\"What\":\"key \\\"no\\\" doesn't exist\"}]}");
	assert_false(kv_run_has(&run, "c"));
	kv_run_end(&run);
}

static void malformed_result_returns_500(void **state)
{
	struct buf json = {0};

	(void)state;
	take("[{\"KV\":{\"Verb\":\"get\",\"Key\":\"a\"}}]");
	assert_int_equal(consul_txn_put_reply(&json, &t, span_str("x"), &e), -1);
	assert_int_equal(e.code, 500);
	buf_done(&json);
}

static int free_txn(void **state)
{
	(void)state;
	consul_txn_done(&t);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(every_field_is_copied_to_the_command),
	    cmocka_unit_test(empty_list_has_no_operations),
	    cmocka_unit_test(invalid_bodies_are_refused),
	    cmocka_unit_test(oversized_requests_are_refused),
	    cmocka_unit_test(invalid_operations_are_reported),
	    cmocka_unit_test(transaction_reply_lists_the_results_or_the_errors),
	    cmocka_unit_test(malformed_result_returns_500),
	};

	return cmocka_run_group_tests(tests, NULL, free_txn);
}

/* consul/entry: entries and keys as Consul's JSON. */
#include "raftd/consul/entry.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/json/json.h"
#include "kv_run.h"

static struct kv_run r;

static void expect(struct buf *b, const char *text)
{
	struct json_doc doc;
	struct err e;

	if (json_scan(b->data, b->len, &doc, &e) < 0)
		fail_msg("%.*s: %s", (int)b->len, b->data, e.msg);
	buf_add_char(b, '\0');
	assert_int_equal(buf_ok(b, &e), 0);
	assert_string_equal(b->data, text);
	buf_done(b);
}

static void expect_entry(const char *key, const char *text)
{
	struct kv_entry entry = kv_run_get(&r, key);
	struct buf b = {0};

	consul_entry_put(&b, &entry);
	expect(&b, text);
}

static void entry_has_the_same_fields_as_in_consul(void **state)
{
	struct kv_op op = {.verb = KV_SET,
	                   .key = text_span("zip"),
	                   .value = text_span("test"),
	                   .flags = UINT64_C(3304740253564472344)};

	(void)state;
	kv_run_op(&r, &op);
	expect_entry("zip", "{\"LockIndex\":0,\"Key\":\"zip\",\"Flags\":3304740253564472344,"
	                    "\"Value\":\"dGVzdA==\",\"CreateIndex\":1,\"ModifyIndex\":1}");
	op.flags = UINT64_MAX;
	op.value.len = 0;
	kv_run_op(&r, &op);
	expect_entry("zip", "{\"LockIndex\":0,\"Key\":\"zip\",\"Flags\":18446744073709551615,"
	                    "\"Value\":null,\"CreateIndex\":1,\"ModifyIndex\":2}");
}

static void locked_entry_includes_its_session_and_fence(void **state)
{
	(void)state;
	kv_run_session(&r, 'a', 0, 0);
	kv_run_lock(&r, "k", "v", 'a');
	expect_entry("k", "{\"LockIndex\":1,\"Key\":\"k\",\"Flags\":0,\"Value\":\"dg==\","
	                  "\"Session\":\"61616161-6161-6161-6161-616161616161\","
	                  "\"CreateIndex\":2,\"ModifyIndex\":2,\"Fence\":2}");
	kv_run_unlock(&r, "k", "w", 'a');
	expect_entry("k", "{\"LockIndex\":1,\"Key\":\"k\",\"Flags\":0,\"Value\":\"dw==\","
	                  "\"CreateIndex\":2,\"ModifyIndex\":3,\"Fence\":2}");
}

static void entry_returned_without_its_value_has_a_null_value_in_json(void **state)
{
	struct kv_entry entry = {.key = text_span("k"), .value = text_span("v")};
	struct buf b = {0};

	(void)state;
	consul_entry_put(&b, &entry);
	expect(&b, "{\"LockIndex\":0,\"Key\":\"k\",\"Flags\":0,\"Value\":null,"
	           "\"CreateIndex\":0,\"ModifyIndex\":0}");
}

/* Writes a whole list in chunks of n bytes, and returns the number of items. */
static size_t put_list(struct buf *to, const char *prefix, struct consul_list how, size_t n)
{
	struct consul_list l;
	size_t count;

	consul_list_begin(&l, r.kv, text_span(prefix));
	l.keys = how.keys;
	l.base64 = how.base64;
	l.separator = how.separator;
	while (consul_list_put(&l, to, n))
		;
	count = l.count;
	consul_list_end(&l);
	return count;
}

static size_t put_entries(struct buf *to, const char *prefix)
{
	return put_list(to, prefix, (struct consul_list){0}, SIZE_MAX);
}

static size_t put_keys(struct buf *to, const char *prefix, const char *separator, bool base64)
{
	return put_list(
	    to, prefix,
	    (struct consul_list){.keys = true, .base64 = base64, .separator = text_span(separator)},
	    SIZE_MAX);
}

static void keys_may_contain_any_bytes(void **state)
{
	static const char bytes[] = "a\xff\0\"\xc3\xbc";
	struct kv_op op = {.verb = KV_SET, .key = {bytes, sizeof(bytes) - 1}};
	struct buf b = {0};

	(void)state;
	kv_run_op(&r, &op);
	put_entries(&b, "");
	expect(&b, "[{\"LockIndex\":0,\"Key\":\"a\xef\xbf\xbd\\u0000\\\"\xc3\xbc\","
	           "\"KeyBase64\":\"Yf8AIsO8\",\"Flags\":0,\"Value\":null,"
	           "\"CreateIndex\":1,\"ModifyIndex\":1}]");
	put_keys(&b, "", "", false);
	expect(&b, "[\"a\xef\xbf\xbd\\u0000\\\"\xc3\xbc\"]");
	put_keys(&b, "", "", true);
	expect(&b, "[\"Yf8AIsO8\"]");
}

static void lists_are_in_byte_order(void **state)
{
	struct buf b = {0};

	(void)state;
	assert_int_equal(put_entries(&b, ""), 0);
	expect(&b, "[]");
	assert_int_equal(put_keys(&b, "", "/", false), 0);
	expect(&b, "[]");
	kv_run_set(&r, "b", "");
	kv_run_set(&r, "a", "");
	kv_run_set(&r, "c", "");
	assert_int_equal(put_entries(&b, ""), 3);
	expect(&b, "[{\"LockIndex\":0,\"Key\":\"a\",\"Flags\":0,\"Value\":null,"
	           "\"CreateIndex\":2,\"ModifyIndex\":2},"
	           "{\"LockIndex\":0,\"Key\":\"b\",\"Flags\":0,\"Value\":null,"
	           "\"CreateIndex\":1,\"ModifyIndex\":1},"
	           "{\"LockIndex\":0,\"Key\":\"c\",\"Flags\":0,\"Value\":null,"
	           "\"CreateIndex\":3,\"ModifyIndex\":3}]");
	assert_int_equal(put_entries(&b, "x"), 0);
	expect(&b, "[]");
}

static void key_listing_truncates_each_key_after_the_separator(void **state)
{
	static const char *const keys[] = {"a",     "a/",    "a/b", "a/b/c",
	                                   "a/d/e", "a/d/f", "ab",  "b//c"};
	struct buf b = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
		kv_run_set(&r, keys[i], "");
	put_keys(&b, "", "/", false);
	expect(&b, "[\"a\",\"a/\",\"ab\",\"b/\"]");
	put_keys(&b, "a/", "/", false);
	expect(&b, "[\"a/\",\"a/b\",\"a/b/\",\"a/d/\"]");
	put_keys(&b, "a/", "", false);
	expect(&b, "[\"a/\",\"a/b\",\"a/b/c\",\"a/d/e\",\"a/d/f\"]");
	put_keys(&b, "b", "//", true);
	expect(&b, "[\"Yi8v\"]");
}

/*
 * The output is the same for any chunk size, also when pretty-printed and while the store changes.
 */
static void chunked_list_equals_the_whole_list(void **state)
{
	struct buf whole = {0};
	struct buf pretty = {0};

	(void)state;
	for (int i = 0; i < 40; i++) {
		char key[20];

		snprintf(key, sizeof(key), "k%d/%d", i % 7, i);
		kv_run_set(&r, key, i % 3 == 0 ? "" : "a,\"]b");
	}
	assert_int_equal(put_entries(&whole, "k"), 40);
	consul_pretty_put(&pretty, (struct span){whole.data, whole.len});
	for (size_t n = 1; n < 2 * whole.len; n = n * 3 / 2 + 1) {
		struct buf all = {0};
		struct buf made = {0};
		struct buf piece = {0};
		struct consul_list l;
		unsigned depth = 0;
		bool more = true;

		consul_list_begin(&l, r.kv, text_span("k"));
		while (more) {
			buf_clear(&piece);
			more = consul_list_put(&l, &piece, n);
			buf_add(&all, piece.data, piece.len);
			consul_pretty_piece(&made, (struct span){piece.data, piece.len}, &depth);
			kv_run_set(&r, "k9", "later");
			kv_run_op(&r,
			          &(struct kv_op){.verb = KV_DELETE_TREE, .key = text_span("k9")});
		}
		buf_add_char(&made, '\n');
		consul_list_end(&l);
		assert_true(span_is((struct span){all.data, all.len},
		                    (struct span){whole.data, whole.len}));
		assert_true(span_is((struct span){made.data, made.len},
		                    (struct span){pretty.data, pretty.len}));
		buf_done(&all);
		buf_done(&made);
		buf_done(&piece);
	}
	buf_done(&whole);
	buf_done(&pretty);
}

static void expect_pretty(const char *json, const char *text)
{
	struct buf b = {0};

	consul_pretty_put(&b, text_span(json));
	buf_add_char(&b, '\0');
	assert_string_equal(b.data, text);
	buf_done(&b);
}

static void pretty_output_indents_by_four_and_ends_with_a_newline(void **state)
{
	(void)state;
	expect_pretty("true", "true\n");
	expect_pretty("[]", "[]\n");
	expect_pretty("{\"a\":{},\"b\":[]}", "{\n    \"a\": {},\n    \"b\": []\n}\n");
	expect_pretty("[{\"K\":\"a,:{[\\\"]\\\\\",\"V\":null},1]",
	              "[\n    {\n        \"K\": \"a,:{[\\\"]\\\\\",\n        \"V\": null\n    },\n"
	              "    1\n]\n");
	/* Invalid JSON does not crash the formatter. */
	expect_pretty("\"\\", "\"\\\n");
	expect_pretty("]]", "]]\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    KV_RUN_TEST(entry_has_the_same_fields_as_in_consul, &r),
	    KV_RUN_TEST(locked_entry_includes_its_session_and_fence, &r),
	    KV_RUN_TEST(entry_returned_without_its_value_has_a_null_value_in_json, &r),
	    KV_RUN_TEST(keys_may_contain_any_bytes, &r),
	    KV_RUN_TEST(lists_are_in_byte_order, &r),
	    KV_RUN_TEST(key_listing_truncates_each_key_after_the_separator, &r),
	    KV_RUN_TEST(chunked_list_equals_the_whole_list, &r),
	    cmocka_unit_test(pretty_output_indents_by_four_and_ends_with_a_newline),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

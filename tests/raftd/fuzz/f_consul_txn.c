/*
 * consul_txn: any body is refused with a status, has invalid operations, or yields a command that
 * the store accepts.  Any result, even arbitrary bytes, is formatted as valid JSON or refused.
 */
#include <string.h>

#include "base/json/json.h"
#include "fuzz.h"
#include "raftd/consul/txn.h"
#include "raftd/kv/kv.h"

static void check_json(struct buf *json)
{
	struct json_doc d;
	struct err e;

	CHECK(json_scan(json->data, json->len, &d, &e) == 0);
	CHECK(d.value.type == JSON_OBJECT);
	buf_clear(json);
}

static void check_done(const struct consul_txn *t, struct buf *json)
{
	struct kv_input in = {.index = 5, .clock_ns = 5};
	struct kv_output out = {0};
	struct buf bytes = {0};
	struct kv *kv = kv_new();
	struct err e;
	int status;

	CHECK(kv != NULL && kv_command_put(&bytes, &t->command, &e) == 0);
	in.command = (struct span){bytes.data, bytes.len};
	CHECK(kv_apply(kv, &in, &out, &e) == 0);
	status = consul_txn_put_reply(json, t, (struct span){out.result.data, out.result.len}, &e);
	CHECK(status == 200 || status == 409);
	check_json(json);
	kv_output_done(&out);
	kv_free(kv);
	buf_done(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct consul_txn t;
	struct span text = {(const char *)data, size};
	struct buf json = {0};
	struct err e;

	if (consul_txn_parse(&t, text, CONSUL_TXN_BODY_MAX, &e) < 0) {
		CHECK(e.code == 400 || e.code == 413);
	} else if (t.errors.len > 0) {
		consul_txn_put_errors(&json, &t);
		check_json(&json);
	} else if (t.command.op_count > 0) {
		check_done(&t, &json);
	}
	if (consul_txn_put_reply(&json, &t, text, &e) < 0)
		CHECK(e.code == 500);
	buf_done(&json);
	consul_txn_done(&t);
	memset(&t, 0, sizeof(t));
	return 0;
}

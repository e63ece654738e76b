/*
 * consul_session: any body is either refused with a status, or yields a session that the store
 * accepts.  A session with any note is formatted as valid JSON.
 */
#include "base/json/json.h"
#include "fuzz.h"
#include "raftd/consul/session.h"

static void check_told(const struct kv_session_spec *spec)
{
	struct kv_session s = {.spec = *spec, .create = 1, .modify = 1};
	struct buf json = {0};
	struct json_doc d;
	struct err e;

	consul_session_put(&json, &s);
	CHECK(json_scan(json.data, json.len, &d, &e) == 0);
	CHECK(d.value.type == JSON_OBJECT);
	buf_done(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct consul_session_rules rules = {.node = {"n", 1},
	                                           .ttl_min_ns = CONSUL_TTL_MIN_NS};
	struct span text = {(const char *)data, size};
	struct kv_command c = {.type = KV_SESSION_CREATE};
	struct buf room = {0};
	struct buf bytes = {0};
	struct err e;

	if (consul_session_parse(text, &rules, &room, &c.session, &e) == 0) {
		c.session.id[0] = 1;
		CHECK(kv_command_put(&bytes, &c, &e) == 0);
		check_told(&c.session);
	} else {
		CHECK(e.code == 400 || e.code == 500);
	}
	check_told(&(struct kv_session_spec){.behavior = KV_RELEASE, .note = text});
	buf_done(&room);
	buf_done(&bytes);
	return 0;
}

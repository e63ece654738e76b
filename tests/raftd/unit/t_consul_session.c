/* consul/session: parsing request bodies, error messages, and formatting sessions as JSON. */
#include "raftd/consul/session.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"

#define S UINT64_C(1000000000)

static const struct consul_session_rules rules = {.node = {"here", 4},
                                                  .ttl_min_ns = CONSUL_TTL_MIN_NS};
static struct buf room;
static struct err e;

static struct kv_session_spec take(const char *body)
{
	struct kv_session_spec s;

	if (consul_session_parse(span_str(body), &rules, &room, &s, &e) < 0)
		fail_msg("%s: %s", body, e.msg);
	return s;
}

static void assert_text(struct span s, const char *want)
{
	if (!span_is(s, span_str(want)))
		fail_msg("'%.*s', not '%s'", (int)s.len, s.p, want);
}

static void empty_body_uses_all_defaults(void **state)
{
	static const char *const bodies[] = {"", "{}", "null", "{\"TTL\":null,\"Other\":[1]}",
	                                     "{\"TTL\":\"\",\"Behavior\":\"\",\"Node\":\"\"}"};

	(void)state;
	for (size_t i = 0; i < COUNT(bodies); i++) {
		struct kv_session_spec s = take(bodies[i]);

		assert_int_equal(s.ttl_ns, 0);
		assert_int_equal(s.lock_delay_ns, CONSUL_LOCK_DELAY_DEFAULT_NS);
		assert_int_equal(s.behavior, KV_RELEASE);
		assert_text(s.name, "");
		assert_text(s.node, "here");
		assert_text(s.note, "");
		assert_true(id_is_zero(s.id));
	}
}

static void field_names_ignore_case_and_the_last_duplicate_wins(void **state)
{
	struct kv_session_spec s =
	    take("{\"ttl\":\"20s\",\"TtL\":\"30s\",\"lockdelay\":\"0s\","
	         "\"NAME\":\"a\\u00e9\",\"node\":\"n\",\"bEHAVIOR\":\"delete\"}");

	(void)state;
	assert_int_equal(s.ttl_ns, 30 * S);
	assert_int_equal(s.lock_delay_ns, 0);
	assert_int_equal(s.behavior, KV_DELETE_KEYS);
	assert_text(s.name, "a\xc3\xa9");
	assert_text(s.node, "n");
}

/* A number below 1000 counts seconds, as in Consul; Go's client sends nanoseconds. */
static void lock_delay_is_parsed_from_a_string_or_number_and_capped_at_60_seconds(void **state)
{
	static const struct {
		const char *value;
		uint64_t want_ns;
	} delays[] = {
	    {"\"1m\"", 60 * S},    {"\"5m\"", 60 * S}, {"\"15000ms\"", 15 * S},
	    {"3", 3 * S},          {"0", 0},           {"2.5", 2 * S},
	    {"2000000000", 2 * S}, {"1e99", 60 * S},   {"61000000000", 60 * S},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(delays); i++) {
		char body[80];

		snprintf(body, sizeof(body), "{\"LockDelay\":%s}", delays[i].value);
		if (take(body).lock_delay_ns != delays[i].want_ns)
			fail_msg("%s", body);
	}
}

static void invalid_bodies_get_the_messages_that_clients_expect(void **state)
{
	static const struct {
		const char *body;
		int status;
		const char *want;
	} bad[] = {
	    {"{", 400, "Request decode failed"},
	    {"[]", 400, "Request decode failed: not an object"},
	    {"{\"Name\":1}", 400, "Request decode failed: Name is not a string"},
	    {"{\"LockDelay\":\"x\"}", 400, "Request decode failed: LockDelay is not a duration"},
	    {"{\"LockDelay\":-1}", 400, "Request decode failed: LockDelay is negative"},
	    {"{\"LockDelay\":[]}", 400, "Request decode failed: LockDelay is not a string"},
	    {"{\"Checks\":{}}", 400, "Request decode failed: Checks is not an array"},
	    {"{\"NodeChecks\":[1]}", 400, "has an element that is not a string"},
	    {"{\"ServiceChecks\":[\"\"]}", 400, "has an element that is not an object"},
	    {"{\"Checks\":[\"serfHealth\",\"no\\u0070e\"]}", 500,
	     "Missing check 'nope' registration"},
	    {"{\"NodeChecks\":[\"nope\"]}", 500, "Missing check 'nope' registration"},
	    {"{\"ServiceChecks\":[{\"ID\":\"nope\"}]}", 500, "Missing check 'nope' registration"},
	    {"{\"ServiceChecks\":[{}]}", 500, "Missing check '' registration"},
	    {"{\"Behavior\":\"keep\"}", 500, "Invalid Behavior setting 'keep'"},
	    {"{\"TTL\":\"x\"}", 500, "Session TTL 'x' invalid: time: invalid duration \"x\""},
	    {"{\"TTL\":\"5s\"}", 500,
	     "Invalid Session TTL '5000000000', must be between [10s=24h0m0s]"},
	    {"{\"TTL\":\"25h\"}", 500, "Invalid Session TTL '90000000000000', must be"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(bad); i++) {
		struct kv_session_spec s;

		if (consul_session_parse(span_str(bad[i].body), &rules, &room, &s, &e) == 0)
			fail_msg("%s was taken", bad[i].body);
		if (e.code != bad[i].status || strstr(e.msg, bad[i].want) == NULL)
			fail_msg("%s: %d %s", bad[i].body, e.code, e.msg);
	}
}

/* Returns a body with n filler bytes between `before` and `after`. */
static struct buf body_of(const char *before, size_t n, const char *after)
{
	struct buf b = {0};

	buf_add_str(&b, before);
	for (size_t i = 0; i < n; i++)
		buf_add_char(&b, 'x');
	buf_add(&b, after, strlen(after) + 1);
	return b;
}

static void names_and_checks_have_limits(void **state)
{
	struct buf bodies[] = {
	    body_of("{\"Name\":\"", KV_NAME_MAX + 1, "\"}"),
	    body_of("{\"ServiceChecks\":[{\"ID\":\"serfHealth\",\"Namespace\":\"", KV_NOTE_MAX,
	            "\"}]}"),
	    body_of("{\"Name\":\"", KV_NAME_MAX, "\"}")};
	struct kv_session_spec s;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(
		    consul_session_parse(span_str(bodies[i].data), &rules, &room, &s, &e), -1);
		assert_int_equal(e.code, 400);
	}
	assert_int_equal(take(bodies[2].data).name.len, KV_NAME_MAX);
	for (size_t i = 0; i < COUNT(bodies); i++)
		buf_done(&bodies[i]);
}

static void session_json_reports_the_requested_settings(void **state)
{
	static const struct {
		const char *body, *want;
	} told[] = {
	    {"",
	     "\"Name\":\"\",\"Node\":\"here\",\"LockDelay\":15000000000,\"Behavior\":\"release\","
	     "\"TTL\":\"\",\"NodeChecks\":[\"serfHealth\"],\"ServiceChecks\":null,"},
	    {"{\"TTL\":\"15.0s\",\"Behavior\":\"delete\",\"Name\":\"a\\\"b\"}",
	     "\"Name\":\"a\\\"b\",\"Node\":\"here\",\"LockDelay\":15000000000,\"Behavior\":"
	     "\"delete\","
	     "\"TTL\":\"15.0s\",\"NodeChecks\":[\"serfHealth\"],\"ServiceChecks\":null,"},
	    {"{\"TTL\":\"15s\",\"Checks\":[ \"serfHealth\" "
	     "],\"ServiceChecks\":[{\"ID\":\"serfHealth\"}]}",
	     "\"Name\":\"\",\"Node\":\"here\",\"LockDelay\":15000000000,\"Behavior\":\"release\","
	     "\"TTL\":\"15s\",\"NodeChecks\":[\"serfHealth\"],\"ServiceChecks\":[{\"ID\":"
	     "\"serfHealth\"}],\"Checks\":[\"serfHealth\"],"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(told); i++) {
		struct kv_session s = {.spec = take(told[i].body), .create = 7, .modify = 8};
		struct buf json = {0};
		char want[512];

		s.spec.id[0] = 0xab;
		consul_session_put(&json, &s);
		snprintf(want, sizeof(want),
		         "{\"ID\":\"ab000000-0000-0000-0000-000000000000\",%s"
		         "\"CreateIndex\":7,\"ModifyIndex\":8}",
		         told[i].want);
		assert_text((struct span){json.data, json.len}, want);
		buf_done(&json);
	}
}

/* The settings are stored in the session's `note`, which another client may have written. */
static void session_with_unparsable_stored_settings_is_shown_with_defaults(void **state)
{
	static const char *const notes[] = {"x", "[]",
	                                    "{\"TTL\":1,\"Checks\":\"\",\"Name\":\"n\"}"};

	(void)state;
	for (size_t i = 0; i < COUNT(notes); i++) {
		struct kv_session s = {
		    .spec = {.behavior = KV_RELEASE, .note = span_str(notes[i])}};
		struct buf json = {0};

		consul_session_put(&json, &s);
		buf_add_char(&json, '\0');
		assert_non_null(strstr(json.data, "\"Name\":\"\",\"Node\":\"\",\"LockDelay\":0,"
		                                  "\"Behavior\":\"release\",\"TTL\":\"\","
		                                  "\"NodeChecks\":[\"serfHealth\"],"));
		buf_done(&json);
	}
}

static int free_room(void **state)
{
	(void)state;
	buf_done(&room);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(empty_body_uses_all_defaults),
	    cmocka_unit_test(field_names_ignore_case_and_the_last_duplicate_wins),
	    cmocka_unit_test(lock_delay_is_parsed_from_a_string_or_number_and_capped_at_60_seconds),
	    cmocka_unit_test(invalid_bodies_get_the_messages_that_clients_expect),
	    cmocka_unit_test(names_and_checks_have_limits),
	    cmocka_unit_test(session_json_reports_the_requested_settings),
	    cmocka_unit_test(session_with_unparsable_stored_settings_is_shown_with_defaults),
	};

	return cmocka_run_group_tests(tests, NULL, free_room);
}

/*
 * Tests the HTTP requests that a lock sends to Consul, and its handling of the replies.  Both
 * follow Consul's documentation (session, kv, blocking queries), including the whitespace in the
 * JSON.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/text.h"
#include "dlock/lock.h"
#include "os/clock.h"
#include "os/wait.h"
#include "script_server.h"

#define SESSION  "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
#define OTHER    "11111111-882b-9ddc-4a9d-5b6758e4159e"
#define KEY      "/v1/kv/dlock%2Fnightly"
#define BODY_MAX 1024

static const char created[] = "{\n  \"ID\": \"" SESSION "\"\n}\n";
static const char renewed[] =
    "[\n  {\n    \"ID\": \"" SESSION "\",\n    \"Name\": \"test-session\",\n"
    "    \"Node\": \"raja-laptop-02\",\n    \"LockDelay\": 1.5e10,\n    \"Behavior\": "
    "\"release\",\n"
    "    \"TTL\": \"15s\",\n    \"NodeChecks\": [\"serfHealth\"],\n    \"ServiceChecks\": null,\n"
    "    \"CreateIndex\": 1086449,\n    \"ModifyIndex\": 1086449\n  }\n]\n";

/* The reply for a key that the session holds.  The value is {"name":"x"}. */
#define HELD(session)                                                                         \
	"[\n  {\n    \"CreateIndex\": 100,\n    \"ModifyIndex\": 200,\n    \"LockIndex\": 3," \
	"\n    \"Key\": \"dlock/nightly\",\n    \"Flags\": 0,\n"                              \
	"    \"Value\": \"eyJuYW1lIjoieCJ9\",\n    \"Session\": \"" session "\"\n  }\n]\n"
#define FREE                                                                                   \
	"[{\"CreateIndex\":100,\"ModifyIndex\":201,\"LockIndex\":3,\"Key\":\"dlock/nightly\"," \
	"\"Flags\":0,\"Value\":\"eyJuYW1lIjoieCJ9\"}]"

/* Replies to a transaction. */
#define DONE                                                                                     \
	"{\"Results\":[{\"KV\":{\"LockIndex\":3,\"Key\":\"dlock/nightly\",\"Flags\":0,"          \
	"\"Value\":null,\"Session\":\"" SESSION "\",\"CreateIndex\":100,\"ModifyIndex\":200}}]," \
	"\"Errors\":null}"
#define HELD_BY_OTHERS                                  \
	"{\"Results\":null,\"Errors\":[{\"OpIndex\":1," \
	"\"What\":\"failed to lock key \\\"dlock/nightly\\\", lock is already held\"}]}"

static const char *answer(const char *status, const char *body)
{
	static char text[SCRIPT_LINES_MAX][BODY_MAX];
	static size_t next;
	char *to = text[next++ % SCRIPT_LINES_MAX];

	snprintf(to, BODY_MAX,
	         "HTTP/1.1 %s\r\nContent-Type: application/json\r\nX-Consul-Index: 200\r\n"
	         "X-Consul-Knownleader: true\r\nX-Consul-Lastcontact: 0\r\nContent-Length: %zu\r\n"
	         "\r\n%s",
	         status, strlen(body), body);
	return to;
}

/* A lock whose store is a mock server with scripted replies. */
struct raftd_world {
	struct script_server server;
	struct url store;
	struct lock *lock;
	struct err e;
};

/* The URL of the store is `store`, followed by the port of the server and `others`. */
static void begin_at(struct raftd_world *w, const struct script *script, const char *store,
                     const char *others, int64_t ttl_ns)
{
	char text[96];

	script_server_start(&w->server, NULL, script, 1);
	snprintf(text, sizeof(text), "%s%u%s", store, w->server.port, others);
	if (url_parse(&w->store, text, &w->e) < 0)
		fail_msg("%s", w->e.msg);
	w->lock = lock_open(&w->store,
	                    &(struct lock_options){.name = "nightly",
	                                           .owner = "0123456789abcdef0123456789abcdef",
	                                           .ttl_ns = ttl_ns,
	                                           .holder = span_str("{\"name\":\"x\"}")},
	                    &w->e);
	if (w->lock == NULL)
		fail_msg("%s", w->e.msg);
}

static void begin(struct raftd_world *w, const struct script *script)
{
	begin_at(w, script, "http://127.0.0.1:", "", 15 * CLOCK_NS_PER_SEC);
}

/* Afterwards w->server.seen holds the requests that the server received. */
static void end(struct raftd_world *w)
{
	lock_close(w->lock);
	url_done(&w->store);
	script_server_stop(&w->server);
}

/* Checks the request line of each request, and its body if `want` lists a JSON body after it. */
static void expect_calls(struct script_server *s, const char *const *want)
{
	const char *at;

	buf_add_char(&s->seen, '\0');
	at = s->seen.data;
	for (; *want != NULL; want++) {
		size_t len = strcspn(at, "\r");

		if (len != strlen(*want) || memcmp(at, *want, len) != 0)
			fail_msg("'%.*s' in the place of '%s'", (int)len, at, *want);
		at = strstr(at, "\r\n\r\n");
		assert_non_null(at);
		at += 4;
		if (want[1] != NULL && strchr("{[", want[1][0]) != NULL) {
			want++;
			if (strncmp(at, *want, strlen(*want)) != 0)
				fail_msg("%s\nhas no %s", at, *want);
			at += strlen(*want);
		}
	}
	assert_string_equal(at, "");
}

static void lock_is_acquired_renewed_and_released(void **state)
{
	const struct script script = {{answer("404 Not Found", ""), answer("200 OK", created),
	                               answer("200 OK", DONE), answer("200 OK", renewed),
	                               answer("200 OK", HELD(SESSION)),
	                               answer("200 OK", HELD(SESSION)), answer("200 OK", "true\n")},
	                              SCRIPT_LINGER,
	                              false,
	                              NULL};
	struct raftd_world w;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 1);
	assert_int_equal(w.lock->token, 200);
	assert_int_equal(lock_renew(w.lock, WAIT_FOREVER, &w.e), 1);
	assert_int_equal(lock_release(w.lock, WAIT_FOREVER, &w.e), 1);
	end(&w);
	expect_calls(&w.server,
	             (const char *[]){
			 "GET " KEY "?consistent HTTP/1.1",
			 "PUT /v1/session/create?for=dlock%2Fnightly HTTP/1.1",
			 "{\"Name\":\"dlock {\\\"name\\\":\\\"x\\\"}\",\"TTL\":\"15s\","
			 "\"LockDelay\":\"0s\",\"NodeChecks\":[]}",
			 "PUT /v1/txn HTTP/1.1",
			 "[{\"KV\":{\"Verb\":\"check-not-exists\",\"Key\":\"dlock/nightly,\"}},"
			 "{\"KV\":{\"Verb\":\"lock\",\"Key\":\"dlock/nightly\","
			 "\"Value\":\"eyJuYW1lIjoieCJ9\",\"Session\":\"" SESSION "\"}}]",
			 "PUT /v1/session/renew/" SESSION " HTTP/1.1",
			 "GET " KEY "?consistent HTTP/1.1",
			 "GET " KEY "?consistent HTTP/1.1",
			 "PUT /v1/session/destroy/" SESSION " HTTP/1.1",
			 NULL,
		     });
	script_server_done(&w.server);
}

/* Returns a reply that lists the queue of "nightly", with SESSION as the last waiter. */
static const char *queue_of(const char *before)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	char name[33];
	static char text[BODY_MAX];

	hash_blake2b_256("nightly", 7, hash);
	for (size_t i = 0; i < 16; i++)
		text_put_hex(name + 2 * i, hash[i], 2);
	name[32] = '\0';
	snprintf(text, sizeof(text), "[%s%s%s \"dlock,queue/%s/x00000000000001086449\" ]",
	         before != NULL ? "\"dlock,queue/" : "", before != NULL ? name : "",
	         before != NULL ? before : "", name);
	return text;
}

static const char *place(void)
{
	return answer("200 OK", queue_of(NULL));
}

static void waiter_blocks_until_the_index_of_the_key_changes(void **state)
{
	const struct script script = {
	    {answer("200 OK", HELD(OTHER)), answer("200 OK", created), answer("200 OK", renewed),
	     answer("200 OK", "true\n"), place(), answer("200 OK", HELD(OTHER)),
	     answer("200 OK", FREE), answer("200 OK", "true\n"), answer("200 OK", "true\n")},
	    SCRIPT_LINGER,
	    false,
	    NULL};
	struct raftd_world w;
	const char *wait;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 0);
	assert_int_equal(lock_wait(w.lock, WAIT_FOREVER, &w.e), 0);
	end(&w);
	buf_add_char(&w.server.seen, '\0');
	assert_non_null(strstr(w.server.seen.data, "GET " KEY " HTTP/1.1\r\n"));
	wait = strstr(w.server.seen.data, "GET " KEY "?index=200&wait=");
	assert_non_null(wait);
	assert_non_null(strstr(wait, "ms HTTP/1.1\r\n"));
	script_server_done(&w.server);
}

/* The session was created before the wait, so the lease ends earlier than a new session's would. */
static void lease_of_a_waiter_starts_with_its_session(void **state)
{
	const struct script script = {
	    {answer("200 OK", HELD(OTHER)), answer("200 OK", created), answer("200 OK", renewed),
	     answer("200 OK", "true\n"), place(), answer("200 OK", HELD(OTHER)),
	     answer("200 OK", FREE), answer("200 OK", DONE), answer("200 OK", "true\n")},
	    SCRIPT_LINGER,
	    false,
	    NULL};
	struct raftd_world w;
	int64_t took_ns;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 0);
	assert_int_equal(lock_wait(w.lock, WAIT_FOREVER, &w.e), 0);
	took_ns = clock_boot_ns();
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 1);
	assert_true(w.lock->since_ns > 0 && w.lock->since_ns < took_ns);
	end(&w);
	script_server_done(&w.server);
}

/* The second waiter does not query the lock until the first waiter has left the queue. */
static void waiter_waits_for_its_predecessor(void **state)
{
	const char *before = "/x00000000000000000007\",";
	const struct script script = {
	    {answer("200 OK", HELD(OTHER)), answer("200 OK", created), answer("200 OK", renewed),
	     answer("200 OK", "true\n"), answer("200 OK", queue_of(before)),
	     answer("200 OK", HELD(OTHER)), answer("404 Not Found", ""), place(),
	     answer("200 OK", FREE), answer("200 OK", "true\n"), answer("200 OK", "true\n")},
	    SCRIPT_LINGER,
	    false,
	    NULL};
	const char *first;
	const char *lock;
	struct raftd_world w;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 0);
	assert_int_equal(lock_wait(w.lock, WAIT_FOREVER, &w.e), 0);
	end(&w);
	buf_add_char(&w.server.seen, '\0');
	first = strstr(w.server.seen.data, "x00000000000000000007?index=200&wait=");
	lock = strstr(w.server.seen.data, "GET " KEY " HTTP/1.1\r\n");
	assert_non_null(first);
	assert_non_null(lock);
	assert_true(first < lock);
	script_server_done(&w.server);
}

static void waiter_without_queue_permission_is_refused(void **state)
{
	const struct script script = {
	    {answer("200 OK", HELD(OTHER)), answer("200 OK", created), answer("200 OK", renewed),
	     answer("403 Forbidden", "Permission denied"), answer("200 OK", "true\n")},
	    SCRIPT_LINGER,
	    false,
	    NULL};
	struct raftd_world w;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 0);
	assert_int_equal(lock_wait(w.lock, WAIT_FOREVER, &w.e), -1);
	assert_int_equal(w.e.code, EPERM);
	end(&w);
	script_server_done(&w.server);
}

/*
 * The owner id selects the second of three hosts to be tried first.  That host does not reply, as
 * if it had hung.  The wait does not fail, and the next request goes to another host.
 */
static void blocking_query_spends_its_whole_timeout_on_one_host(void **state)
{
	const struct script script = {{answer("200 OK", HELD(OTHER)), answer("200 OK", created),
	                               answer("200 OK", renewed), answer("200 OK", "true\n"),
	                               place(), answer("200 OK", HELD(OTHER)), ""},
	                              SCRIPT_LINGER,
	                              false,
	                              NULL};
	const int64_t ttl_ns = CLOCK_NS_PER_SEC;
	struct raftd_world w;
	int64_t from_ns;

	(void)state;
	begin_at(&w, &script, "http://127.0.0.1:1,127.0.0.1:", ",127.0.0.1:1", ttl_ns);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 0);
	from_ns = clock_mono_ns();
	if (lock_wait(w.lock, WAIT_FOREVER, &w.e) < 0)
		fail_msg("%s", w.e.msg);
	assert_true(clock_mono_ns() - from_ns >= ttl_ns / 5 * 2);
	end(&w);
	script_server_done(&w.server);
}

static void expect_lost(const struct script *script)
{
	struct raftd_world w;

	begin(&w, script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 1);
	assert_int_equal(lock_renew(w.lock, WAIT_FOREVER, &w.e), 0);
	end(&w);
	script_server_done(&w.server);
}

static void lock_is_lost_when_its_session_ends(void **state)
{
	const struct script script = {
	    {answer("200 OK", FREE), answer("200 OK", created), answer("200 OK", DONE),
	     answer("404 Not Found", "Session id '" SESSION "' not found")},
	    SCRIPT_LINGER,
	    false,
	    NULL};

	(void)state;
	expect_lost(&script);
}

static void lock_is_lost_when_another_session_holds_its_key(void **state)
{
	const struct script script = {{answer("200 OK", FREE), answer("200 OK", created),
	                               answer("200 OK", DONE), answer("200 OK", renewed),
	                               answer("200 OK", HELD(OTHER)), answer("200 OK", "true\n")},
	                              SCRIPT_LINGER,
	                              false,
	                              NULL};

	(void)state;
	expect_lost(&script);
}

/* Consul rejects some names in a URL path, but accepts them in a transaction. */
static void lock_is_read_by_a_transaction_if_the_server_rejects_its_url(void **state)
{
	static const char nothing[] = "{\"Results\":[],\"Errors\":null}";
	const char *const refusals[] = {"301 Moved Permanently", "400 Bad Request"};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		const struct script script = {{answer(refusals[i], "no"), answer("200 OK", nothing),
		                               answer("200 OK", created), answer("200 OK", DONE),
		                               answer("200 OK", "true\n")},
		                              SCRIPT_LINGER,
		                              false,
		                              NULL};
		struct raftd_world w;

		begin(&w, &script);
		if (lock_try_acquire(w.lock, WAIT_FOREVER, &w.e) != 1)
			fail_msg("%s", w.e.msg);
		end(&w);
		buf_add_char(&w.server.seen, '\0');
		assert_non_null(strstr(w.server.seen.data, "\"Verb\":\"get-tree\""));
		script_server_done(&w.server);
	}
}

static void data_attached_to_a_lock_is_written_only_while_it_is_held(void **state)
{
	const struct script script = {{answer("200 OK", FREE), answer("200 OK", created),
	                               answer("200 OK", DONE), answer("200 OK", DONE),
	                               answer("409 Conflict", HELD_BY_OTHERS),
	                               answer("200 OK", "true\n")},
	                              SCRIPT_LINGER,
	                              false,
	                              NULL};
	struct raftd_world w;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), 1);
	assert_int_equal(lock_write_text(w.lock, LOCK_NOTE, span_str("1"), WAIT_FOREVER, &w.e), 1);
	assert_int_equal(lock_write_text(w.lock, LOCK_NOTE, span_str("2"), WAIT_FOREVER, &w.e), 0);
	end(&w);
	script_server_done(&w.server);
}

static void ttl_rejected_by_consul_is_reported(void **state)
{
	const struct script script = {
	    {answer("200 OK", FREE),
	     answer("500 Internal Server Error",
	            "Invalid Session TTL '1000000000', must be between [10s=24h0m0s]")},
	    SCRIPT_LINGER,
	    false,
	    NULL};
	struct raftd_world w;

	(void)state;
	begin(&w, &script);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), -1);
	assert_int_equal(w.e.code, LOCK_UNSUPPORTED);
	assert_non_null(strstr(w.e.msg, "must be between"));
	end(&w);
	script_server_done(&w.server);
}

/* The error is permanent, because waiting does not help if the store is another cluster. */
static void server_that_does_not_confirm_the_cluster_name_is_rejected(void **state)
{
	const struct script script = {{answer("200 OK", created)}, SCRIPT_LINGER, false, NULL};
	struct raftd_world w;

	(void)state;
	begin_at(&w, &script, "http://127.0.0.1:", "?cluster=prod", 15 * CLOCK_NS_PER_SEC);
	assert_int_equal(lock_try_acquire(w.lock, WAIT_FOREVER, &w.e), -1);
	assert_int_equal(w.e.code, LOCK_WRONG_STORE);
	end(&w);
	script_server_done(&w.server);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lock_is_acquired_renewed_and_released),
	    cmocka_unit_test(waiter_blocks_until_the_index_of_the_key_changes),
	    cmocka_unit_test(lease_of_a_waiter_starts_with_its_session),
	    cmocka_unit_test(waiter_waits_for_its_predecessor),
	    cmocka_unit_test(waiter_without_queue_permission_is_refused),
	    cmocka_unit_test(blocking_query_spends_its_whole_timeout_on_one_host),
	    cmocka_unit_test(lock_is_lost_when_its_session_ends),
	    cmocka_unit_test(lock_is_lost_when_another_session_holds_its_key),
	    cmocka_unit_test(lock_is_read_by_a_transaction_if_the_server_rejects_its_url),
	    cmocka_unit_test(data_attached_to_a_lock_is_written_only_while_it_is_held),
	    cmocka_unit_test(ttl_rejected_by_consul_is_reported),
	    cmocka_unit_test(server_that_does_not_confirm_the_cluster_name_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

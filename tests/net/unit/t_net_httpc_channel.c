/* Tests httpc with the cluster key against the HTTP server, which runs in its own thread. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <pthread.h>
#include <string.h>

#include "base/crypt.h"
#include "httpc_check.h"
#include "net/server/http_server.h"

static const unsigned char cluster_key[CRYPT_KEY_LEN] = "the key of this cluster";
static const unsigned char other_key[CRYPT_KEY_LEN] = "the key of another cluster";

struct served {
	uv_loop_t loop;
	uv_async_t stop;
	struct http_server *server;
	pthread_t thread;
	uint16_t port;
	/* The test reads the following fields only after the server's thread has ended. */
	struct http_server_stat stat;
	int encrypted;
};

/* Echoes the body.  /last closes the connection after the reply, and /cut in the middle of it. */
static void on_request(void *ctx, struct http_call *c)
{
	struct served *s = ctx;
	const struct http_in *in = http_call_request(c);
	struct http_server_reply a = {.status = 200, .body = http_in_body(in)};
	struct span target = http_in_target(in);

	s->encrypted += http_call_has_cluster_key(c);
	if (span_is(target, span_str("/cut"))) {
		http_call_begin(c, &a);
		http_call_abort(c);
		return;
	}
	if (span_is(target, span_str("/last")))
		http_server_drain(s->server);
	http_call_reply(c, &a);
}

static void on_gone(void *ctx, struct http_call *c)
{
	(void)ctx;
	(void)c;
}

static void on_stop(uv_async_t *a)
{
	struct served *s = a->data;

	http_server_get_stat(s->server, &s->stat);
	http_server_close(s->server, NULL);
	uv_close((uv_handle_t *)a, NULL);
}

static void *run_server_thread(void *arg)
{
	struct served *s = arg;

	uv_run(&s->loop, UV_RUN_DEFAULT);
	return NULL;
}

static void start_test_server(struct served *s, const unsigned char *key)
{
	const struct http_server_config cfg = {
	    .loop = &s->loop, .key = key, .request = on_request, .gone = on_gone, .ctx = s};
	struct err e;

	*s = (struct served){.port = 0};
	assert_int_equal(uv_loop_init(&s->loop), 0);
	uv_async_init(&s->loop, &s->stop, on_stop);
	s->stop.data = s;
	s->server = http_server_new(&cfg, &e);
	assert_non_null(s->server);
	assert_int_equal(http_server_listen(s->server, "127.0.0.1:0", &s->port, &e), 0);
	assert_int_equal(pthread_create(&s->thread, NULL, run_server_thread, s), 0);
}

static void stop_client_and_server(struct served *s, struct checked_client *k)
{
	client_done(k);
	uv_async_send(&s->stop);
	assert_int_equal(pthread_join(s->thread, NULL), 0);
	assert_int_equal(uv_loop_close(&s->loop), 0);
}

static void encrypted_requests_share_one_connection(void **state)
{
	static char large[500000];
	struct served s;
	struct checked_client k = {.in = NULL};

	(void)state;
	memset(large, 'x', sizeof(large) - 1);
	start_test_server(&s, cluster_key);
	client_open_port_with(&k, s.port, cluster_key);
	expect_http_reply(&k, make_put_request("/a", "one"), 200, "one");
	expect_http_reply(&k, make_get_request("/b"), 200, "");
	expect_http_reply(&k, make_put_request("/c", large), 200, large);
	stop_client_and_server(&s, &k);
	assert_int_equal(s.encrypted, 3);
	assert_int_equal(s.stat.accepted, 1);
}

static void clean_close_is_distinguished_from_truncation(void **state)
{
	struct served s;
	struct checked_client k = {.in = NULL};

	(void)state;
	start_test_server(&s, cluster_key);
	client_open_port_with(&k, s.port, cluster_key);
	expect_failure(&k, make_put_request("/cut", "half"), ECONNRESET, HTTPC_UNKNOWN);
	expect_http_reply(&k, make_put_request("/last", "all"), 200, "all");
	/* The server no longer listens. */
	expect_failure(&k, make_put_request("/x", ""), ECONNREFUSED, HTTPC_NOT_DONE);
	stop_client_and_server(&s, &k);
}

static void request_with_the_wrong_key_is_not_executed(void **state)
{
	struct served s;
	struct checked_client k = {.in = NULL};

	(void)state;
	start_test_server(&s, cluster_key);
	client_open_port_with(&k, s.port, other_key);
	expect_failure(&k, make_put_request("/x", "x"), EKEYREJECTED, HTTPC_NOT_DONE);
	assert_non_null(strstr(k.e.msg, "another cluster key"));
	stop_client_and_server(&s, &k);
	assert_int_equal(s.stat.requests, 0);
}

static void encrypted_request_to_a_server_without_a_key_is_not_executed(void **state)
{
	struct served s;
	struct checked_client k = {.in = NULL};

	(void)state;
	start_test_server(&s, NULL);
	client_open_port_with(&k, s.port, cluster_key);
	expect_failure(&k, make_put_request("/x", "x"), EPROTO, HTTPC_NOT_DONE);
	stop_client_and_server(&s, &k);
	assert_int_equal(s.stat.requests, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(encrypted_requests_share_one_connection),
	    cmocka_unit_test(clean_close_is_distinguished_from_truncation),
	    cmocka_unit_test(request_with_the_wrong_key_is_not_executed),
	    cmocka_unit_test(encrypted_request_to_a_server_without_a_key_is_not_executed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

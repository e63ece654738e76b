/* httpc: which of several hosts gets a request, and when the client moves on to the next host. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "httpc_check.h"
#include "net/dial.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tmp_dir.h"

/* Reserves a port without listening on it.  The port stays reserved until the fd is closed. */
static int dead_port(uint16_t *ret)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t len = sizeof(at);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&at, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
	*ret = ntohs(at.sin_port);
	return fd;
}

static void open_two(struct checked_client *k, uint16_t first, uint16_t second, uint32_t start)
{
	char text[128];

	snprintf(text, sizeof(text), "http://127.0.0.1:%u,127.0.0.1:%u", first, second);
	client_open(k, text, start);
}

static void request_is_reported_as_not_executed_if_the_connection_is_refused(void **state)
{
	struct checked_client k = {.in = NULL};
	uint16_t port;
	int fd = dead_port(&port);

	(void)state;
	client_open_port(&k, port);
	expect_failure(&k, make_put_request("/a", "x"), ECONNREFUSED, HTTPC_NOT_DONE);
	client_done(&k);
	open_two(&k, port, port, 1);
	expect_failure(&k, make_put_request("/a", "x"), ECONNREFUSED, HTTPC_NOT_DONE);
	assert_non_null(strstr(k.e.msg, "; '127.0.0.1:"));
	client_done(&k);
	client_open(&k, "unix:/nowhere/at.sock", 0);
	expect_failure(&k, make_put_request("/a", "x"), ENOENT, HTTPC_NOT_DONE);
	client_done(&k);
	close(fd);
}

/* This checks only the socket options.  examples/fleet tests a host that loses power. */
static void connection_uses_tcp_keepalive(void **state)
{
	struct url url = {0};
	char text[64];
	uint16_t port;
	int listener = dead_port(&port);
	int on = 0;
	int idle_s = 0;
	struct err e;
	int fd;

	(void)state;
	assert_int_equal(listen(listener, 1), 0);
	snprintf(text, sizeof(text), "http://127.0.0.1:%u", port);
	assert_int_equal(url_parse(&url, text, &e), 0);
	fd = dial_host(&(struct name_lookup){0}, &url, 0, 0, 60000, WAIT_FOREVER, &e);
	assert_true(fd >= 0);
	assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, &(socklen_t){sizeof(on)}),
	                 0);
	assert_int_equal(
	    getsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, &(socklen_t){sizeof(idle_s)}), 0);
	assert_int_equal(on, 1);
	assert_int_equal(idle_s, DIAL_KEEPALIVE_IDLE_S);
	close(fd);
	close(listener);
	url_done(&url);
}

static void next_host_is_tried_when_a_host_is_down(void **state)
{
	uint16_t dead;
	int fd = dead_port(&dead);

	(void)state;

	for (uint32_t start = 0; start < 2; start++) {
		const struct script both = {
		    {OK("1", "a"), OK("1", "b")}, SCRIPT_LINGER, false, NULL};
		struct script_server s;
		struct checked_client k = (struct checked_client){.in = NULL};

		script_server_start(&s, NULL, &both, 1);
		open_two(&k, dead, s.port, start);
		expect_http_reply(&k, make_put_request("/a", "x"), 200, "a");
		expect_http_reply(&k, make_put_request("/b", "x"), 200, "b");
		stop_server_and_client(&s, &k, 1);
		script_server_done(&s);
	}
	close(fd);
}

/* The error lists the hosts in the order in which they were given up. */
static void a_host_that_drops_packets_is_tried_last(void **state)
{
	struct httpc_request put = make_put_request("/a", "x");
	struct checked_client k = {.in = NULL};
	uint16_t dropping, refusing;
	const int listener = dead_port(&dropping), closed = dead_port(&refusing);
	char last[32];
	int queued;

	(void)state;
	open_two(&k, dropping, refusing, 0);
	/* Linux drops requests for a connection while the listener's queue is full. */
	assert_int_equal(listen(listener, 0), 0);
	queued = dial_host(&(struct name_lookup){0}, &k.url, 0, 0, 60000, WAIT_FOREVER, &k.e);
	assert_true(queued >= 0);
	put.deadline_ns = wait_deadline_ms(60000);
	expect_failure(&k, put, ETIMEDOUT, HTTPC_NOT_DONE);
	snprintf(last, sizeof(last), "; '127.0.0.1:%u'", dropping);
	assert_non_null(strstr(k.e.msg, last));
	client_done(&k);
	close(queued);
	close(closed);
	close(listener);
}

static void two_servers(struct script_server *a, const struct script *of_a, struct script_server *b,
                        const struct script *of_b)
{
	script_server_start(a, NULL, of_a, 1);
	script_server_start(b, NULL, of_b, 1);
}

static void next_host_is_tried_after_the_per_host_timeout(void **state)
{
	const struct script silent = {{""}, SCRIPT_LINGER, false, NULL};
	const struct script good = {{OK("1", "b")}, SCRIPT_LINGER, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};
	struct httpc_request r = make_get_request("/x");

	(void)state;
	two_servers(&a, &silent, &b, &good);
	open_two(&k, a.port, b.port, 0);
	r.deadline_ns = WAIT_FOREVER;
	r.answer_ns = SHORT_MS * CLOCK_NS_PER_MS;
	expect_http_reply(&k, r, 200, "b");
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	expect_seen(&a, "GET /x");
	script_server_done(&a);
	script_server_done(&b);
}

/* The first of two hosts is silent.  It gets all of hold_ns, which is more than half the time. */
static void client_waits_at_least_the_hold_time_before_it_tries_the_next_host(void **state)
{
	const struct script silent = {{""}, SCRIPT_LINGER, false, NULL};
	const struct script good = {{OK("1", "b")}, SCRIPT_LINGER, false, NULL};
	struct checked_client k = {.in = NULL};
	struct script_server a;
	struct script_server b;
	struct httpc_request r = make_get_request("/a");
	int64_t from_ns = clock_mono_ns();

	(void)state;
	two_servers(&a, &silent, &b, &good);
	open_two(&k, a.port, b.port, 0);
	r.deadline_ns = from_ns + 300 * CLOCK_NS_PER_MS;
	r.hold_ns = 250 * CLOCK_NS_PER_MS;
	(void)client_call(&k, r); /* On a busy machine, no time is left for the second host. */
	assert_true(clock_mono_ns() - from_ns >= r.hold_ns);
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	script_server_done(&a);
	script_server_done(&b);
}

static void timeout_is_reported_if_one_host_is_silent_and_the_other_refuses(void **state)
{
	const struct script silent = {{""}, SCRIPT_LINGER, false, NULL};
	struct httpc_request r = make_get_request("/x");
	uint16_t dead;
	int fd = dead_port(&dead);

	(void)state;
	r.deadline_ns = WAIT_FOREVER;
	r.answer_ns = SHORT_MS * CLOCK_NS_PER_MS;
	for (uint32_t start = 0; start < 2; start++) {
		struct script_server s;
		struct checked_client k = {.in = NULL};

		script_server_start(&s, NULL, &silent, 1);
		open_two(&k, s.port, dead, start);
		expect_failure(&k, r, ETIMEDOUT, HTTPC_UNKNOWN);
		stop_server_and_client(&s, &k, 1);
		script_server_done(&s);
	}
	close(fd);
}

static void write_without_a_reply_is_not_sent_to_another_host(void **state)
{
	const struct script lost = {{""}, SCRIPT_CLOSE, false, NULL};
	const struct script good = {{OK("1", "b"), OK("1", "c")}, SCRIPT_LINGER, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};

	(void)state;
	two_servers(&a, &lost, &b, &good);
	open_two(&k, a.port, b.port, 0);
	assert_int_equal(client_call(&k, make_put_request("/x", "1")), -1);
	assert_int_equal(k.outcome, HTTPC_UNKNOWN);
	/* A new request may go to the other host. */
	expect_http_reply(&k, make_put_request("/y", "1"), 200, "b");
	httpc_next_host(k.c);
	httpc_next_host(k.c);
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	assert_int_equal(count_seen(&b, "PUT /x"), 0);
	script_server_done(&a);
	script_server_done(&b);
}

#define REFUSAL(outcome)                                                  \
	"HTTP/1.1 500 Internal Server Error\r\nX-Raftd-Outcome: " outcome \
	"\r\nContent-Length: 9\r\n\r\nno leader"

static void write_refused_with_500_is_retried_on_the_next_host(void **state)
{
	const struct script none = {{REFUSAL("none")}, SCRIPT_LINGER, false, NULL};
	const struct script good = {{OK("1", "b")}, SCRIPT_LINGER, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};

	(void)state;
	two_servers(&a, &none, &b, &good);
	open_two(&k, a.port, b.port, 0);
	expect_http_reply(&k, make_put_request("/x", "1"), 200, "b");
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	assert_int_equal(count_seen(&a, "PUT /x"), 1);
	assert_int_equal(count_seen(&b, "PUT /x"), 1);
	script_server_done(&a);
	script_server_done(&b);
}

/* A read may be repeated, whatever its outcome was. */
static void write_with_an_unknown_outcome_is_not_repeated_elsewhere(void **state)
{
	const struct script unknown = {
	    {REFUSAL("unknown"), REFUSAL("unknown")}, SCRIPT_LINGER, false, NULL};
	const struct script good = {{OK("1", "b")}, SCRIPT_LINGER, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};

	(void)state;
	two_servers(&a, &unknown, &b, &good);
	open_two(&k, a.port, b.port, 0);
	expect_http_reply(&k, make_put_request("/x", "1"), 500, "no leader");
	assert_int_equal(k.outcome, HTTPC_UNKNOWN);
	expect_http_reply(&k, make_get_request("/x"), 200, "b");
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	assert_int_equal(count_seen(&b, "PUT /x"), 0);
	script_server_done(&a);
	script_server_done(&b);
}

static void write_that_every_host_refuses_is_reported_as_not_executed(void **state)
{
	const struct script none = {{REFUSAL("none")}, SCRIPT_LINGER, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};
	uint16_t dead;
	int fd = dead_port(&dead);

	(void)state;
	two_servers(&a, &none, &b, &none);
	open_two(&k, a.port, dead, 0);
	expect_failure(&k, make_put_request("/x", "1"), EAGAIN, HTTPC_NOT_DONE);
	assert_non_null(strstr(k.e.msg, "': 500 no leader; '"));
	client_done(&k);
	open_two(&k, dead, b.port, 0);
	expect_http_reply(&k, make_put_request("/x", "1"), 500, "no leader");
	assert_int_equal(k.outcome, HTTPC_NOT_DONE);
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	script_server_done(&a);
	script_server_done(&b);
	close(fd);
}

static void caller_can_switch_to_the_next_host(void **state)
{
	const struct script one = {{OK("1", "a")}, SCRIPT_CLOSE, false, NULL};
	const struct script other = {{OK("1", "b")}, SCRIPT_CLOSE, false, NULL};
	struct script_server a, b;
	struct checked_client k = {.in = NULL};

	(void)state;
	two_servers(&a, &one, &b, &other);
	open_two(&k, a.port, b.port, 0);
	expect_http_reply(&k, make_put_request("/x", "1"), 200, "a");
	httpc_next_host(k.c);
	expect_http_reply(&k, make_put_request("/x", "1"), 200, "b");
	client_done(&k);
	script_server_stop(&a);
	script_server_stop(&b);
	script_server_done(&a);
	script_server_done(&b);
}

static void unix_socket_can_be_the_host(void **state)
{
	const struct script one = {{OK("1", "a"), OK("1", "b")}, SCRIPT_LINGER, false, NULL};
	char *dir = tmp_dir_new();
	struct checked_client k = {.in = NULL};
	struct script_server s;
	char path[100], text[110];

	(void)state;
	snprintf(path, sizeof(path), "%s/s", dir);
	snprintf(text, sizeof(text), "unix:%s", path);
	script_server_start(&s, path, &one, 1);
	client_open(&k, text, 7);
	expect_http_reply(&k, make_put_request("/x", "1"), 200, "a");
	expect_http_reply(&k, make_put_request("/y", "1"), 200, "b");
	assert_string_equal(httpc_host(k.c), path);
	stop_server_and_client(&s, &k, 1);
	expect_seen(&s, "Host: localhost\r\n");
	script_server_done(&s);
	tmp_dir_free(dir);
}

static void a_host_name_in_the_url_is_resolved(void **state)
{
	START({{OK("1", "a")}, SCRIPT_LINGER, false, NULL});
	char text[64];

	client_done(&k);
	k = (struct checked_client){.in = NULL};
	snprintf(text, sizeof(text), "http://localhost:%u", s.port);
	client_open(&k, text, 0);
	expect_http_reply(&k, make_get_request("/a"), 200, "a");
	stop_server_and_client(&s, &k, 1);
	script_server_done(&s);
}

static void a_url_with_a_non_http_scheme_is_refused(void **state)
{
	struct httpc_config cfg = {.port = 1};
	struct url u;
	struct err e;

	(void)state;
	assert_int_equal(url_parse(&u, "etcd://a", &e), 0);
	cfg.url = &u;
	assert_null(httpc_new(&cfg, &e));
	assert_int_equal(e.code, EINVAL);
	url_done(&u);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(request_is_reported_as_not_executed_if_the_connection_is_refused),
	    cmocka_unit_test(connection_uses_tcp_keepalive),
	    cmocka_unit_test(next_host_is_tried_when_a_host_is_down),
	    cmocka_unit_test(a_host_that_drops_packets_is_tried_last),
	    cmocka_unit_test(next_host_is_tried_after_the_per_host_timeout),
	    cmocka_unit_test(client_waits_at_least_the_hold_time_before_it_tries_the_next_host),
	    cmocka_unit_test(timeout_is_reported_if_one_host_is_silent_and_the_other_refuses),
	    cmocka_unit_test(write_without_a_reply_is_not_sent_to_another_host),
	    cmocka_unit_test(write_refused_with_500_is_retried_on_the_next_host),
	    cmocka_unit_test(write_with_an_unknown_outcome_is_not_repeated_elsewhere),
	    cmocka_unit_test(write_that_every_host_refuses_is_reported_as_not_executed),
	    cmocka_unit_test(caller_can_switch_to_the_next_host),
	    cmocka_unit_test(unix_socket_can_be_the_host),
	    cmocka_unit_test(a_host_name_in_the_url_is_resolved),
	    cmocka_unit_test(a_url_with_a_non_http_scheme_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

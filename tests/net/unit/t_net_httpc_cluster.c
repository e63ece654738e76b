/*
 * httpc: only replies from one cluster are accepted.  If the hosts belong to two clusters, a write
 * fails before it is sent.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "httpc_check.h"
#include "net/client/httpc_probe.h"

#define ONE   "0123456789abcdef"
#define OTHER "fedcba9876543210"

#define FROM(status, id, body)                                                             \
	"HTTP/1.1 " status "\r\nX-Raftd-Cluster: " id "\r\nX-Raftd-Cluster-Name: prod\r\n" \
	"Content-Length: 1\r\n\r\n" body

struct cluster_world {
	struct script_server a, b;
	struct checked_client k;
};

/* Starts two hosts.  The client tries the first host first. */
static void begin(struct cluster_world *w, const struct script *of_a, size_t count_a,
                  const struct script *of_b, size_t count_b, const char *cluster)
{
	char text[128];

	w->k = (struct checked_client){.in = NULL};
	script_server_start(&w->a, NULL, of_a, count_a);
	script_server_start(&w->b, NULL, of_b, count_b);
	snprintf(text, sizeof(text), "http://127.0.0.1:%u,127.0.0.1:%u", w->a.port, w->b.port);
	client_open_cluster(&w->k, text, cluster);
}

/* Stops the client and both hosts, so that the test can inspect the requests that they received. */
static void end(struct cluster_world *w)
{
	client_done(&w->k);
	script_server_stop(&w->a);
	script_server_stop(&w->b);
}

static void done(struct cluster_world *w)
{
	script_server_done(&w->a);
	script_server_done(&w->b);
}

static void first_read_goes_to_one_host_and_a_cluster_id_probe_to_the_other(void **state)
{
	const struct script a = {
	    {FROM("200 OK", ONE, "a"), FROM("200 OK", ONE, "b")}, SCRIPT_LINGER, false, NULL};
	const struct script b = {{FROM("200 OK", ONE, "l")}, SCRIPT_LINGER, false, NULL};
	struct cluster_world w;

	(void)state;
	begin(&w, &a, 1, &b, 1, NULL);
	expect_http_reply(&w.k, make_get_request("/x"), 200, "a");
	assert_string_equal(httpc_cluster(w.k.c), ONE);
	expect_http_reply(&w.k, make_put_request("/y", "1"), 200, "b");
	end(&w);
	assert_int_equal(count_seen(&w.a, HTTPC_PROBE_PATH), 0);
	assert_int_equal(count_seen(&w.a, "X-Raftd-Cluster: " ONE), 1);
	assert_int_equal(count_seen(&w.b, "HTTP/1.1"), 1);
	done(&w);
}

static void write_is_not_sent_if_the_hosts_are_two_clusters(void **state)
{
	const struct script a = {
	    {FROM("200 OK", ONE, "l"), FROM("200 OK", ONE, "x")}, SCRIPT_LINGER, false, NULL};
	const struct script b = {{FROM("200 OK", OTHER, "l")}, SCRIPT_LINGER, false, NULL};
	struct cluster_world w;

	(void)state;
	begin(&w, &a, 1, &b, 1, NULL);
	w.k.e = (struct err){0};
	assert_int_equal(client_call(&w.k, make_put_request("/x", "1")), -1);
	assert_int_equal(w.k.e.code, EXDEV);
	assert_int_equal(w.k.outcome, HTTPC_NOT_DONE);
	assert_non_null(strstr(w.k.e.msg, ONE));
	assert_non_null(strstr(w.k.e.msg, OTHER));
	assert_string_equal(httpc_cluster(w.k.c), "");
	end(&w);
	assert_int_equal(count_seen(&w.a, "PUT"), 0);
	assert_int_equal(count_seen(&w.b, "PUT"), 0);
	done(&w);
}

/* Consul and older versions name no cluster.  They are accepted unless a cluster is required. */
static void host_without_a_cluster_id_is_accepted_unless_a_cluster_is_required(void **state)
{
	const struct script a[] = {{{OK("1", "l"), OK("1", "a")}, SCRIPT_LINGER, false, NULL},
	                           {{OK("1", "l")}, SCRIPT_LINGER, false, NULL}};
	const struct script b[] = {{{OK("1", "l")}, SCRIPT_CLOSE, false, NULL},
	                           {{OK("1", "l")}, SCRIPT_LINGER, false, NULL}};
	struct cluster_world w;

	(void)state;
	begin(&w, a, 1, b, 1, NULL);
	expect_http_reply(&w.k, make_put_request("/x", "1"), 200, "a");
	end(&w);
	done(&w);
	begin(&w, a, 2, b, 2, "prod");
	expect_failure(&w.k, make_put_request("/x", "1"), EXDEV, HTTPC_NOT_DONE);
	end(&w);
	assert_int_equal(count_seen(&w.a, "PUT"), 0);
	done(&w);
}

static void hosts_of_other_clusters_are_skipped(void **state)
{
	const struct script a = {
	    {FROM("421 Misdirected Request", OTHER, "x")}, SCRIPT_LINGER, false, NULL};
	const struct script b[] = {
	    {{FROM("200 OK", ONE, "l")}, SCRIPT_CLOSE, false, NULL},
	    {{FROM("200 OK", ONE, "b"), FROM("200 OK", ONE, "c")}, SCRIPT_LINGER, false, NULL}};
	struct cluster_world w;

	(void)state;
	begin(&w, &a, 1, b, 2, ONE);
	expect_http_reply(&w.k, make_put_request("/x", "1"), 200, "c");
	end(&w);
	assert_int_equal(count_seen(&w.a, "PUT"), 0);
	assert_int_equal(count_seen(&w.b, "PUT"), 1);
	done(&w);
}

/* The first server is gone, and a server of another cluster has taken over its address. */
static void later_reply_from_another_cluster_is_rejected(void **state)
{
	START({{FROM("200 OK", ONE, "a")}, SCRIPT_CLOSE, false, NULL},
	      {{FROM("200 OK", OTHER, "b")}, SCRIPT_LINGER, false, NULL},
	      {{FROM("200 OK", OTHER, "c")}, SCRIPT_LINGER, false, NULL});
	char text[64];

	client_done(&k);
	k = (struct checked_client){.in = NULL};
	snprintf(text, sizeof(text), "http://127.0.0.1:%u", s.port);
	client_open_cluster(&k, text, NULL);
	expect_http_reply(&k, make_get_request("/x"), 200, "a");
	script_server_wait_closed(&s);
	expect_failure(&k, make_get_request("/x"), EXDEV, HTTPC_UNKNOWN);
	httpc_forget_cluster(k.c);
	expect_http_reply(&k, make_get_request("/x"), 200, "c");
	stop_server_and_client(&s, &k, 3);
	script_server_done(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(first_read_goes_to_one_host_and_a_cluster_id_probe_to_the_other),
	    cmocka_unit_test(write_is_not_sent_if_the_hosts_are_two_clusters),
	    cmocka_unit_test(host_without_a_cluster_id_is_accepted_unless_a_cluster_is_required),
	    cmocka_unit_test(hosts_of_other_clusters_are_skipped),
	    cmocka_unit_test(later_reply_from_another_cluster_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

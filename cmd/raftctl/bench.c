/*
 * bench: measures the speed of puts and gets for clients that wait for each reply.  Each put of a
 * client has a new value.  Each client is a thread with its own connection.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "os/rand.h"
#include "raftctl.h"

#define CLIENTS_MAX 256
#define COUNT_MAX   10000000
#define VALUE_MAX   (512u << 10)
#define FOR_NS      (5 * CLOCK_NS_PER_SEC)
#define PREFIX      "raftctl-bench/"

const struct opt bench_options[] = {
    {'n', "count", "COUNT", NULL, "number of puts and of gets (1000)"},
    {OPT_FOR, "for", "DURATION", NULL, "time limit for each phase (5s)"},
    {OPT_CLIENTS, "clients", "N", NULL, "number of parallel clients (1)"},
    {OPT_SIZE, "size", "BYTES", NULL, "size of a value (256)"},
    {OPT_JSON, "json", NULL, NULL, "print lines of JSON"},
    {0},
};

struct bench {
	struct daemon_client st;
	uint64_t count, clients, size;
	int64_t for_ns;
	bool json;
	char run_id[17]; /* Random id of this run, which is part of the names of its keys. */
};

struct bench_client {
	struct bench *b;
	struct remote remote;
	pthread_t thread;
	uint64_t id;
	bool writes;
	int64_t *latency_ns; /* The latency of each request. */
	size_t max_requests, done;
	struct err e; /* The error that stopped the client.  Its code is 0 if there was none. */
};

/* ---- Client threads, which must not call the die functions */

static int send_bench_request(struct bench_client *k, struct buf *target, struct buf *value)
{
	struct remote_request q = {.method = k->writes ? "PUT" : "GET",
	                           .deadline_ns = clock_mono_ns() + k->b->st.timeout_ns};
	const struct http_in *in;
	int n;

	buf_clear(target);
	buf_printf(target, "/v1/kv/" PREFIX "%s/%ju%s", k->b->run_id, (uintmax_t)k->id,
	           k->writes ? "" : "?raw");
	if (k->writes) {
		char number[24];
		int len = snprintf(number, sizeof(number), "%020zu", k->done);

		memcpy(value->data, number, (size_t)len < value->len ? (size_t)len : value->len);
		q.body = buf_span(value);
	}
	q.target = *target;
	n = remote_call(&k->remote, &q, &in, &k->e);
	if (n == 0 && http_in_status(in) != 200)
		return remote_set_reply_error(&k->remote, in, REMOTE_REFUSED, &k->e);
	return n;
}

static void *bench_client_main(void *arg)
{
	struct bench_client *k = arg;
	struct buf target = {0};
	struct buf value = {0};
	int64_t now = clock_mono_ns();
	int64_t end = now + k->b->for_ns;
	char *p = buf_reserve(&value, k->b->size);

	if (p == NULL) {
		(void)buf_ok(&value, &k->e);
		return NULL;
	}
	memset(p, 'x', k->b->size);
	value.len = k->b->size;
	while (k->done < k->max_requests && now < end &&
	       send_bench_request(k, &target, &value) == 0) {
		int64_t then = clock_mono_ns();

		k->latency_ns[k->done++] = then - now;
		now = then;
	}
	buf_done(&target);
	buf_done(&value);
	return NULL;
}

/* ---- Statistics */

static int compare_latencies(const void *a, const void *b)
{
	const int64_t *x = a;
	const int64_t *y = b;

	return (*x > *y) - (*x < *y);
}

static double percentile_ms(const int64_t *latencies, size_t n, unsigned percent)
{
	size_t at = (n - 1) * percent / 100;

	return (double)latencies[at] / 1e6;
}

static void print_bench_result(const struct bench *b, const char *what, int64_t *latencies,
                               size_t n, int64_t ns)
{
	double rate = (double)n * 1e9 / (double)ns;

	qsort(latencies, n, sizeof(*latencies), compare_latencies);
	tool_printf(b->json ? "{\"what\":\"%s\",\"count\":%zu,\"clients\":%ju,\"size\":%ju,"
	                      "\"per_second\":%.1f,\"p50_ms\":%.3f,\"p99_ms\":%.3f,"
	                      "\"max_ms\":%.3f}\n"
	                    : "%s  %zu by %ju of %ju bytes  %.1f/s  p50 %.3f ms  p99 %.3f ms  "
	                      "max %.3f ms\n",
	            what, n, (uintmax_t)b->clients, (uintmax_t)b->size, rate,
	            percentile_ms(latencies, n, 50), percentile_ms(latencies, n, 99),
	            percentile_ms(latencies, n, 100));
}

static void run_bench_phase(struct bench *b, struct bench_client *clients, bool writes)
{
	int64_t *all = tool_alloc(b->count, sizeof(*all));
	int64_t began = clock_mono_ns();
	const struct err *failed = NULL;
	size_t n = 0;
	int64_t ns;

	for (size_t i = 0; i < b->clients; i++) {
		struct bench_client *k = &clients[i];

		k->writes = writes;
		k->done = 0;
		k->latency_ns = all + b->count * i / b->clients;
		k->max_requests = b->count * (i + 1) / b->clients - b->count * i / b->clients;
		if (pthread_create(&k->thread, NULL, bench_client_main, k) != 0)
			tool_dief(TOOL_OSERR, "cannot start a thread for client %zu", i + 1);
	}
	for (size_t i = 0; i < b->clients; i++)
		pthread_join(clients[i].thread, NULL);
	ns = clock_mono_ns() - began;
	for (size_t i = 0; i < b->clients; i++) {
		memmove(all + n, clients[i].latency_ns, clients[i].done * sizeof(*all));
		n += clients[i].done;
		if (clients[i].e.code != 0)
			failed = &clients[i].e;
	}
	if (failed != NULL)
		tool_die(failed->code == EPERM ? TOOL_NOPERM : TOOL_UNAVAILABLE, failed);
	print_bench_result(b, writes ? "put" : "get", all, n, ns);
	free(all);
}

static void remove_bench_keys(struct bench *b)
{
	const struct raftd_write all = {.recurse = true, .repeats = true};
	struct buf prefix = {0};
	struct err e;

	client_restart_timeout(&b->st);
	buf_printf(&prefix, PREFIX "%s", b->run_id);
	out_check_memory(&prefix);
	(void)client_check(raftd_delete(&b->st.remote, buf_span(&prefix), &all, &e), &e);
	buf_done(&prefix);
}

/* ---- The bench verb */

static void parse_bench_options(struct bench *b, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case 'n':
			b->count = opts_u64(o, 1, COUNT_MAX);
			break;
		case OPT_FOR:
			b->for_ns = opts_duration_ns(o);
			break;
		case OPT_CLIENTS:
			b->clients = opts_u64(o, 1, CLIENTS_MAX);
			break;
		case OPT_SIZE:
			b->size = opts_size(o, 20, VALUE_MAX);
			break;
		case OPT_JSON:
			b->json = true;
			break;
		default:
			client_option(&b->st, o, id);
		}
	opts_need(o, 0, 0, NULL);
	if (b->count < b->clients)
		tool_usage("-n is less than --clients: some clients would have nothing to do");
}

int raftctl_bench(struct opts *o)
{
	struct bench b = {.count = 1000, .clients = 1, .size = 256, .for_ns = FOR_NS};
	struct bench_client *clients;
	uint64_t random;
	struct err e;

	parse_bench_options(&b, o);
	raftd_open(&b.st);
	if (rand_bytes(&random, sizeof(random), &e) < 0)
		tool_die(TOOL_OSERR, &e);
	snprintf(b.run_id, sizeof(b.run_id), "%016jx", (uintmax_t)random);
	clients = tool_alloc(b.clients, sizeof(*clients));
	for (size_t i = 0; i < b.clients; i++) {
		clients[i] = (struct bench_client){.b = &b, .id = i};
		clients[i].remote = b.st.remote;
		clients[i].remote.caller_retries = true;
		clients[i].remote.http = client_connection(&b.st, (uint32_t)i);
	}
	run_bench_phase(&b, clients, true);
	run_bench_phase(&b, clients, false);
	remove_bench_keys(&b);
	for (size_t i = 0; i < b.clients; i++)
		httpc_free(clients[i].remote.http);
	free(clients);
	client_close(&b.st);
	return TOOL_OK;
}

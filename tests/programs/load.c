/*
 * load: runs clients against raftd or Consul's KV, and checks their history for linearizability.
 *
 * usage: load [-c CLIENTS] [-n OPERATIONS] [-s SECONDS] [-p MS] [-t MS] [-k PREFIX] HISTORY URL...
 *
 * The clients (-c, default 8) each have their own connections.  They put, get, compare-and-set,
 * delete, lock and unlock a few keys, with an average pause of -p MS (1).  They stop after -n
 * operations (no limit), after -s seconds (10), or on SIGTERM.  The URLs (http://HOST:PORT or
 * unix:PATH) are servers of one cluster.  A client moves to the next server after a failed request,
 * or a timeout of -t MS (3000).
 *
 * The outcome is unknown if there is no reply, or the reply has "X-Raftd-Outcome: unknown".  Every
 * second client then retries a write with the same Idempotency-Key until it gets a result, which it
 * records for the original request.
 *
 * The keys begin with PREFIX (-k, "k") and change over time, so that the history of each key stays
 * short enough to check.  At the end, all keys must be read within a minute, which detects lost
 * writes.  HISTORY gets all operations in the format of tests/linearizability/history.h, with times
 * from CLOCK_MONOTONIC.
 *
 * Exits with status 0 if the history is linearizable, 1 if it is not (stdout explains why), and 2
 * on an error such as an unreachable cluster or an invalid reply.  The last line has the counts:
 *
 *      # operations=5210 unknown=12 refused=40 keys=52 silence_ms=310
 *
 * `refused` counts the requests that are known to have had no effect.  `silence_ms` is the longest
 * time between two acknowledged writes.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/id.h"
#include "base/text.h"
#include "lin_check.h"
#include "linearizability/history.h"
#include "net/client/httpc.h"
#include "os/clock.h"
#include "os/file.h"
#include "seeded.h"

#define CLIENTS_MAX    64
#define SERVERS_MAX    16
#define KEYS_AT_A_TIME 5
#define KEY_OPS        100 /* operations of all clients after which the oldest key is replaced */
#define LAST_MS        60000
#define ANSWER_MAX     4096

struct load_client {
	unsigned number; /* counted from 1; identifies the client in the history */
	uint64_t rand;
	struct httpc *server[SERVERS_MAX];
	size_t at;
	char session[ID_UUID_LEN + 1];
	uint64_t written;                 /* counter for unique values and idempotency keys */
	uint64_t version[KEYS_AT_A_TIME]; /* last version read, indexed by key % KEYS_AT_A_TIME */
	struct buf history;
	pthread_t thread;
};

struct load_answer {
	enum { DONE, NOT_DONE, UNKNOWN } outcome;
	unsigned status;
	char body[ANSWER_MAX];
};

static struct {
	uint64_t clients, ops, seconds, pause_ms, answer_ms;
	const char *prefix;
} set = {.prefix = "k",
         .clients = 8,
         .ops = UINT64_MAX,
         .seconds = 10,
         .pause_ms = 1,
         .answer_ms = 3000};

static struct url urls[SERVERS_MAX];
static size_t url_count;
static struct load_client clients[CLIENTS_MAX];
static atomic_uint_fast64_t operations, unknown, refused, written_ns, silence_ns;
static atomic_int ending;

[[noreturn]] static void die(const char *what, const char *why)
{
	fprintf(stderr, "load: %s: %s\n", what, why);
	exit(2);
}

static void on_term(int number)
{
	(void)number;
	ending = 1;
}

static void nap_ms(uint64_t ms)
{
	const struct timespec t = {(time_t)(ms / 1000), (long)(ms % 1000 * 1000000)};

	(void)nanosleep(&t, NULL);
}

/* ---- A request. */

static void read_answer(struct load_answer *a, const struct http_in *in, const char *target)
{
	struct span body = http_in_body(in);
	struct span outcome = http_in_header(in, "X-Raftd-Outcome");

	a->status = http_in_status(in);
	snprintf(a->body, sizeof(a->body), "%.*s", (int)body.len, body.p == NULL ? "" : body.p);
	if (a->status == 200 || a->status == 404)
		a->outcome = DONE;
	else if (span_is(outcome, span_str("unknown")))
		a->outcome = UNKNOWN;
	else if (span_is(outcome, span_str("none")) || a->status == 503)
		a->outcome = NOT_DONE;
	else
		die(target, a->body);
}

/* Sends one request to the client's current server, and moves to the next server on failure. */
static void send_request(struct load_client *c, const char *method, const char *target,
                         const char *once, const char *body, struct load_answer *ret)
{
	const struct http_field field = {span_str("Idempotency-Key"), span_str(once)};
	const struct httpc_request r = {
	    .method = method,
	    .target = span_str(target),
	    .fields = &field,
	    .count = *once != '\0',
	    .body = span_str(body),
	    .deadline_ns = clock_mono_ns() + (int64_t)set.answer_ms * CLOCK_NS_PER_MS,
	};
	const struct http_in *in;
	enum httpc_outcome outcome;
	struct err e;

	if (httpc_call(c->server[c->at], &r, &in, &outcome, &e) == 0)
		read_answer(ret, in, target);
	else
		ret->outcome = outcome == HTTPC_UNKNOWN ? UNKNOWN : NOT_DONE;
	if (ret->outcome == DONE)
		return;
	c->at = (c->at + 1) % url_count;
	nap_ms(10);
}

static void note_write(uint64_t now)
{
	uint64_t before = atomic_exchange(&written_ns, now);
	uint64_t longest = atomic_load(&silence_ns);

	while (before != 0 && now > before && now - before > longest &&
	       !atomic_compare_exchange_weak(&silence_ns, &longest, now - before))
		;
}

/* Performs the operation, and stores its call and return times in *op and its outcome in *a. */
static void act(struct load_client *c, struct lin_op *op, uint64_t key, const char *query,
                struct load_answer *a)
{
	bool insists = c->number % 2 == 0 && op->kind != LIN_GET;
	char target[160];
	char once[48] = "";
	char body[24] = "";
	const char *method = op->kind == LIN_GET ? "GET" : "PUT";

	snprintf(target, sizeof(target), "/v1/kv/%s%" PRIu64 "%s", set.prefix, key, query);
	if (op->kind == LIN_DELETE || op->kind == LIN_DELETE_VERSION)
		method = "DELETE";
	else if (op->kind != LIN_GET)
		snprintf(body, sizeof(body), "%" PRIu64, op->value);
	if (insists)
		snprintf(once, sizeof(once), "%.8s-%" PRIu64, c->session, ++c->written);
	op->call_ns = (uint64_t)clock_mono_ns();
	send_request(c, method, target, once, body, a);
	if (a->outcome == UNKNOWN) {
		while (insists && a->outcome != DONE && !ending)
			send_request(c, method, target, once, body, a);
		/* A refused retry does not show whether the first attempt took effect. */
		if (a->outcome != DONE)
			a->outcome = UNKNOWN;
	}
	op->ret_ns = (uint64_t)clock_mono_ns();
	if (a->outcome == DONE && op->kind != LIN_GET)
		note_write(op->ret_ns);
}

/* ---- Parsing replies. */

static uint64_t number_after(const char *text, const char *name)
{
	const char *p = strstr(text, name);

	return p == NULL ? 0 : strtoull(p + strlen(name), NULL, 10);
}

static uint64_t value_in(const char *text)
{
	const char *p = strstr(text, "\"Value\":\"");
	struct buf b = {0};
	uint64_t value;
	struct err e;

	if (p == NULL)
		die("no value", text);
	p += strlen("\"Value\":\"");
	if (base64_decode(&b, p, strcspn(p, "\""), &e) < 0 ||
	    text_get_u64(b.data, b.len, 1, UINT64_MAX - 1, &value, &e) < 0)
		die(text, e.msg);
	buf_done(&b);
	return value;
}

static uint64_t owner_in(const char *text)
{
	const char *p = strstr(text, "\"Session\":\"");

	if (p == NULL)
		return LIN_NONE;
	for (unsigned i = 0; i < set.clients; i++)
		if (strncmp(p + strlen("\"Session\":\""), clients[i].session, ID_UUID_LEN) == 0)
			return clients[i].number;
	die("the session of nobody", text);
}

static void read_entry(struct load_client *c, struct lin_op *op, uint64_t key,
                       const struct load_answer *a)
{
	if (a->status == 404) {
		op->value = LIN_NONE;
		op->owner = LIN_NONE;
		c->version[key % KEYS_AT_A_TIME] = 0;
		return;
	}
	op->value = value_in(a->body);
	op->version = number_after(a->body, "\"ModifyIndex\":");
	op->owner = owner_in(a->body);
	c->version[key % KEYS_AT_A_TIME] = op->version;
}

static void write_down(struct load_client *c, struct lin_op *op, uint64_t key,
                       const struct load_answer *a)
{
	char name[80];
	int n = snprintf(name, sizeof(name), "%s%" PRIu64, set.prefix, key);

	atomic_fetch_add(a->outcome == NOT_DONE  ? &refused
	                 : a->outcome == UNKNOWN ? &unknown
	                                         : &operations,
	                 1);
	if (a->outcome == NOT_DONE || (a->outcome == UNKNOWN && op->kind == LIN_GET))
		return;
	if (a->outcome == DONE) {
		op->result = strcmp(a->body, "false") == 0 ? LIN_NO : LIN_OK;
		if (op->kind == LIN_GET)
			read_entry(c, op, key, a);
	} else {
		op->ret_ns = LIN_NEVER;
	}
	history_put_op(&c->history, NULL, (struct span){name, (size_t)n}, op);
}

/* ---- A client. */

static void read_key(struct load_client *c, uint64_t key, struct load_answer *a)
{
	struct lin_op op = lin_op(LIN_GET, c->number, 0);

	act(c, &op, key, "", a);
	write_down(c, &op, key, a);
}

static void change_key(struct load_client *c, uint64_t key, struct load_answer *a)
{
	static const enum lin_kind kinds[] = {
	    LIN_PUT,     LIN_PUT,     LIN_PUT,    LIN_CAS_VERSION,    LIN_CAS_VERSION,
	    LIN_ACQUIRE, LIN_RELEASE, LIN_DELETE, LIN_DELETE_VERSION, LIN_CAS_VERSION,
	};
	struct lin_op op =
	    lin_op(kinds[seeded_below(&c->rand, sizeof(kinds) / sizeof(kinds[0]))], c->number, 0);
	uint64_t version = c->version[key % KEYS_AT_A_TIME];
	char query[80] = "";

	op.value = (uint64_t)c->number << 32 | ++c->written;
	if (op.kind == LIN_CAS_VERSION || (op.kind == LIN_DELETE_VERSION && version > 0)) {
		op.expect = version;
		snprintf(query, sizeof(query), "?cas=%" PRIu64, version);
	} else if (op.kind == LIN_DELETE_VERSION) {
		op.kind = LIN_DELETE;
	} else if (op.kind == LIN_ACQUIRE || op.kind == LIN_RELEASE) {
		op.owner = c->number;
		snprintf(query, sizeof(query), "?%s=%s",
		         op.kind == LIN_ACQUIRE ? "acquire" : "release", c->session);
	}
	act(c, &op, key, query, a);
	write_down(c, &op, key, a);
}

/* Retrying is safe, because a session whose reply was lost is never used. */
static void open_session(struct load_client *c)
{
	int64_t until = clock_mono_ns() + LAST_MS * CLOCK_NS_PER_MS;
	struct load_answer a;

	do {
		if (clock_mono_ns() > until)
			die("no session", "no server did it in a minute");
		send_request(c, "PUT", "/v1/session/create", "", "{\"LockDelay\":\"0s\"}", &a);
	} while (a.outcome != DONE);
	if (sscanf(a.body, "{\"ID\":\"%36[0-9a-f-]\"", c->session) != 1)
		die("no session", a.body);
}

static void *run_client(void *arg)
{
	struct load_client *c = arg;
	struct load_answer a;

	while (!ending && atomic_load(&operations) < set.ops) {
		uint64_t key = atomic_load(&operations) / KEY_OPS + seeded_below(&c->rand, 5);

		if (seeded_below(&c->rand, 5) < 2)
			read_key(c, key, &a);
		else
			change_key(c, key, &a);
		nap_ms(seeded_below(&c->rand, 2 * set.pause_ms + 1));
	}
	return NULL;
}

/* ---- The final check. */

static void read_all(struct load_client *c)
{
	int64_t until = clock_mono_ns() + LAST_MS * CLOCK_NS_PER_MS;
	uint64_t keys = atomic_load(&operations) / KEY_OPS + KEYS_AT_A_TIME;
	struct load_answer a;

	for (uint64_t key = 0; key < keys;) {
		read_key(c, key, &a);
		key += a.outcome == DONE;
		if (clock_mono_ns() > until)
			die("the last reads", "no server answered in a minute");
	}
}

static int check_history_file(const char *path)
{
	struct buf all = {0};
	struct buf why = {0};
	struct history h;
	uint64_t steps = 0;
	enum lin_answer verdict;
	struct err e;

	for (unsigned i = 0; i < set.clients; i++)
		buf_add(&all, clients[i].history.data, clients[i].history.len);
	if (buf_ok(&all, &e) < 0 ||
	    file_replace_unsynced(&io_os, AT_FDCWD, path, all.data, all.len, 0600, &e) < 0 ||
	    history_read(&h, all.data, all.len, &e) < 0)
		die(path, e.msg);
	verdict = lin_check_all(&h, &why, &steps);
	if (why.len > 0)
		fwrite(why.data, 1, why.len, stdout);
	printf("# operations=%" PRIu64 " unknown=%" PRIu64 " refused=%" PRIu64
	       " keys=%zu silence_ms=%" PRIu64 "\n",
	       (uint64_t)operations, (uint64_t)unknown, (uint64_t)refused, h.keys_n,
	       (uint64_t)silence_ns / 1000000);
	history_done(&h);
	buf_done(&all);
	buf_done(&why);
	if (verdict == LIN_GAVE_UP)
		die(path, "too hard to check");
	return verdict == LIN_GOOD ? 0 : 1;
}

[[noreturn]] static void usage(void)
{
	die("usage", "load [-c CLIENTS] [-n OPERATIONS] [-s SECONDS] [-p MS] [-t MS] [-k PREFIX] "
	             "HISTORY URL...");
}

static void take_options(int argc, char **argv)
{
	uint64_t *const of[] = {['c'] = &set.clients,
	                        ['n'] = &set.ops,
	                        ['s'] = &set.seconds,
	                        ['p'] = &set.pause_ms,
	                        ['t'] = &set.answer_ms};
	struct err e;

	for (int o; (o = getopt(argc, argv, "c:n:s:p:t:k:")) != -1;)
		if (o == 'k')
			set.prefix = optarg;
		else if (o == '?' || text_u64(optarg, o != 'p', UINT32_MAX, of[o], &e) < 0)
			usage();
	if (argc - optind < 2 || argc - optind - 1 > SERVERS_MAX || set.clients > CLIENTS_MAX)
		usage();
	for (int i = optind + 1; i < argc; i++)
		if (url_parse(&urls[url_count++], argv[i], &e) < 0)
			die(argv[i], e.msg);
}

static void make_client(struct load_client *c, unsigned number, uint64_t *rand)
{
	struct err e;

	*c = (struct load_client){
	    .number = number, .rand = seeded_next(rand), .at = number % url_count};
	for (size_t i = 0; i < url_count; i++) {
		const struct httpc_config cfg = {.url = &urls[i], .port = 8500};

		c->server[i] = httpc_new(&cfg, &e);
		if (c->server[i] == NULL)
			die("client", e.msg);
	}
	open_session(c);
}

int main(int argc, char **argv)
{
	uint64_t rand = seeded();
	int64_t until;
	int verdict;

	take_options(argc, argv);
	(void)signal(SIGTERM, on_term);
	for (unsigned i = 0; i < set.clients; i++)
		make_client(&clients[i], i + 1, &rand);
	until = clock_mono_ns() + (int64_t)set.seconds * CLOCK_NS_PER_SEC;
	for (unsigned i = 0; i < set.clients; i++)
		if (pthread_create(&clients[i].thread, NULL, run_client, &clients[i]) != 0)
			die("client", "no thread");
	while (!ending && operations < set.ops && clock_mono_ns() < until)
		nap_ms(10);
	ending = 1;
	for (unsigned i = 0; i < set.clients; i++)
		pthread_join(clients[i].thread, NULL);
	read_all(&clients[0]);
	verdict = check_history_file(argv[optind]);
	for (unsigned i = 0; i < set.clients; i++) {
		for (size_t k = 0; k < url_count; k++)
			httpc_free(clients[i].server[k]);
		buf_done(&clients[i].history);
	}
	for (size_t i = 0; i < url_count; i++)
		url_done(&urls[i]);
	return verdict;
}

/*
 * cache_load: runs clients on several hosts that share a cache, and checks for stale results.
 *
 * usage: cache_load HOSTS DIR STORE
 *
 * Each of HOSTS processes acts as a host, and records the health of the nodes in its own directory
 * below DIR.  The processes read, write and remove the results of a few keys, until the command
 * "end" or the end of stdin.  Each line of stdin is a command, which is echoed once it applies:
 *
 *      down N  node N of STORE, counted from 0, is about to become unreachable
 *      up N    node N has recovered; echoed after every process has seen that
 *
 * The final line has the counts as JSON.  A read is stale if its result had already been replaced
 * or removed.  It counts as `broken` if all hosts could reach one of the key's nodes ever since the
 * result was computed, and otherwise as `beyond`.  Exits with status 1 if `broken` is not 0.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/prng.h"
#include "dcache/place.h"
#include "dcache/result.h"
#include "dcache/store.h"
#include "os/clock.h"
#include "os/wait.h"

#define HOSTS_MAX  16
#define KEYS       8
#define MADE_MAX   (1u << 22) /* the maximum number of results in a run */
#define COPIES_MAX 8
#define CALL_MS    20000
/* The interval between probes is shorter than the time for which a failed node is skipped. */
#define LOOK_MS    INT64_C(100)
#define KEEP_NS    (600 * CLOCK_NS_PER_SEC)

struct answer_times {
	_Atomic int64_t begin, end; /* when the writer had acquired the key, and when it finished */
};

static struct load_state {
	_Atomic bool is_over;
	_Atomic unsigned epoch, seen[HOSTS_MAX];
	_Atomic int64_t up_since[URL_HOSTS_MAX]; /* INT64_MAX while the node is down */
	_Atomic int64_t missed[URL_HOSTS_MAX];   /* when a host last found it unreachable */
	/* For each key, the latest start time of a completed write and of a completed removal. */
	_Atomic int64_t replaced[KEYS], removed[KEYS];
	_Atomic uint32_t count;
	_Atomic uint64_t reads, hits, writes, removes, failures, broken, beyond;
	struct answer_times made[MADE_MAX];
} * all;

static struct url url;
static struct placement place;
static size_t copies;

static void die(const char *what, const char *why)
{
	fprintf(stderr, "cache_load: %s: %s\n", what, why);
	exit(70);
}

static void raise_to(_Atomic int64_t *at, int64_t value)
{
	int64_t old = atomic_load(at);

	while (old < value && !atomic_compare_exchange_weak(at, &old, value))
		;
}

/* ---- One host. */

struct host {
	unsigned number;
	uint64_t random;
	struct cache *cache;
	int64_t looked_ns;
};

static void put_id(char id[CACHE_ID_LEN + 1], unsigned key)
{
	snprintf(id, CACHE_ID_LEN + 1, "%040x", key * 7919u + 1);
}

static int64_t deadline(void)
{
	return wait_deadline_ms(CALL_MS);
}

/* Probes all nodes.  Returns false if a node is unreachable, or is skipped after a failure. */
static bool sees_all(struct host *h)
{
	struct buf lines = {0};
	struct err e;
	char *line;
	bool all_well = true;

	if (h->cache->store->stat(h->cache, &lines, deadline(), &e) < 0)
		die("nodes", e.msg);
	buf_add_char(&lines, '\0');
	line = lines.data;
	for (size_t i = 0; i < url.hosts && line != NULL; i++) {
		char *end = strchr(line, '\n');

		if (end != NULL)
			*end++ = '\0';
		if (strstr(line, "away") != NULL || strstr(line, "again_ms") != NULL) {
			raise_to(&all->missed[i], clock_mono_ns());
			all_well = false;
		}
		line = end;
	}
	buf_done(&lines);
	h->looked_ns = clock_mono_ns();
	return all_well;
}

/*
 * Returns true if all hosts could reach one of the key's nodes ever since the given time.  On a
 * busy machine a host may give up on a healthy node, so this waits for the probes of all hosts.
 */
static bool had_node(struct host *h, const char *id, int64_t since)
{
	char key[64];
	size_t nodes[COPIES_MAX];
	int len = snprintf(key, sizeof(key), CACHE_OWN_KEY "%s", id);
	size_t n = place_find_nodes(&place, (struct span){key, (size_t)len}, copies, nodes);
	bool was_up[COPIES_MAX];
	struct err e;

	for (size_t i = 0; i < n; i++)
		was_up[i] = atomic_load(&all->up_since[nodes[i]]) < since;
	(void)sees_all(h);
	(void)wait_ready(NULL, 0, wait_deadline_ms(5 * LOOK_MS), &e);
	for (size_t i = 0; i < n; i++)
		if (was_up[i] && atomic_load(&all->missed[nodes[i]]) < since)
			return true;
	return false;
}

/*
 * Builds a result whose body repeats its number.  A few results are large enough to be stored in
 * pieces.
 */
static void put_answer(struct host *h, uint32_t number, struct buf *ret)
{
	size_t size = prng_below(&h->random, 200) == 0 ? 2500000 : 100;
	struct err e;

	for (size_t i = 0; i < RESULT_HEADER_LEN; i += 4)
		buf_add(ret, "head", 4);
	for (size_t i = 0; i < size; i += sizeof(number))
		buf_add(ret, &number, sizeof(number));
	if (buf_ok(ret, &e) < 0)
		die("an answer", e.msg);
}

static bool get_number(struct span blob, uint32_t *ret)
{
	size_t size = blob.len - RESULT_HEADER_LEN;

	if (blob.len <= RESULT_HEADER_LEN || size % sizeof(*ret) != 0)
		return false;
	memcpy(ret, blob.p + RESULT_HEADER_LEN, sizeof(*ret));
	return *ret < MADE_MAX &&
	       memcmp(blob.p + RESULT_HEADER_LEN, blob.p + RESULT_HEADER_LEN + sizeof(*ret),
	              size - sizeof(*ret)) == 0;
}

static void judge_answer(struct host *h, unsigned key, const char *id, struct span blob,
                         int64_t replaced, int64_t removed)
{
	const struct answer_times *made;
	uint32_t number;
	bool promised;

	if (!get_number(blob, &number))
		die("a read", "the answer is damaged");
	made = &all->made[number];
	if (atomic_load(&made->end) >= replaced && atomic_load(&made->begin) >= removed)
		return;
	promised = had_node(h, id, atomic_load(&made->begin));
	atomic_fetch_add(promised ? &all->broken : &all->beyond, 1);
	if (promised)
		fprintf(stderr,
		        "host %u, key %u: answer %llu, made from %lld to %lld, is given at "
		        "%lld "
		        "after one was made at %lld and removed at %lld\n",
		        h->number, key, (unsigned long long)number, (long long)made->begin,
		        (long long)made->end, (long long)clock_mono_ns(), (long long)replaced,
		        (long long)removed);
}

static void read_one(struct host *h, unsigned key)
{
	int64_t replaced = atomic_load(&all->replaced[key]);
	int64_t removed = atomic_load(&all->removed[key]);
	struct buf blob = {0};
	char id[CACHE_ID_LEN + 1];
	struct err e;
	int r;

	put_id(id, key);
	r = h->cache->store->read(h->cache, id, &blob, NULL, deadline(), &e);
	atomic_fetch_add(&all->reads, 1);
	if (r == 1) {
		atomic_fetch_add(&all->hits, 1);
		judge_answer(h, key, id, (struct span){blob.data, blob.len}, replaced, removed);
	} else if (r < 0) {
		atomic_fetch_add(&all->failures, 1);
	}
	buf_done(&blob);
}

static void make_one(struct host *h, unsigned key)
{
	int64_t begin = clock_mono_ns();
	struct buf blob = {0};
	char id[CACHE_ID_LEN + 1];
	struct err e;
	uint32_t number;

	put_id(id, key);
	if (h->cache->store->acquire(h->cache, id, deadline(), &e) != 1)
		return;
	number = atomic_fetch_add(&all->count, 1);
	if (number >= MADE_MAX)
		die("the history", "too many answers");
	atomic_store(&all->made[number].end, INT64_MAX);
	atomic_store(&all->made[number].begin, clock_mono_ns());
	put_answer(h, number, &blob);
	(void)wait_ready(NULL, 0, clock_mono_ns() + (int64_t)prng_below(&h->random, 2000000), &e);
	if (h->cache->store->write(h->cache, &blob, &(struct cache_archive){0}, KEEP_NS, deadline(),
	                           &e) == 0) {
		atomic_fetch_add(&all->writes, 1);
		atomic_store(&all->made[number].end, clock_mono_ns());
		raise_to(&all->replaced[key], begin);
	} else {
		atomic_fetch_add(&all->failures, 1);
		atomic_store(&all->made[number].end, clock_mono_ns());
	}
	buf_done(&blob);
}

static void remove_one(struct host *h, unsigned key)
{
	int64_t begin = clock_mono_ns();
	char id[CACHE_ID_LEN + 1];
	struct err e;

	put_id(id, key);
	if (h->cache->store->remove(h->cache, id, deadline(), &e) < 0) {
		atomic_fetch_add(&all->failures, 1);
		return;
	}
	atomic_fetch_add(&all->removes, 1);
	raise_to(&all->removed[key], begin);
}

static void run_host(unsigned number, const char *dir)
{
	char path[4096];
	struct cache_options options = {.needs = CACHE_NEEDS_RESULTS, .host_dir = path};
	struct host h = {.number = number, .random = (uint64_t)clock_mono_ns() + number};
	struct err e;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	snprintf(path, sizeof(path), "%s/host%u", dir, number);
	h.cache = cache_open(&url, &options, &e);
	if (h.cache == NULL)
		die("open", e.msg);
	while (!atomic_load(&all->is_over)) {
		unsigned epoch = atomic_load(&all->epoch);
		unsigned key = (unsigned)prng_below(&h.random, KEYS);
		uint64_t dice = prng_below(&h.random, 100);

		if ((atomic_load(&all->seen[number]) != epoch ||
		     clock_mono_ns() - h.looked_ns > LOOK_MS * CLOCK_NS_PER_MS) &&
		    sees_all(&h))
			atomic_store(&all->seen[number], epoch);
		if (dice < 10)
			make_one(&h, key);
		else if (dice < 14)
			remove_one(&h, key);
		else
			read_one(&h, key);
		(void)wait_ready(NULL, 0, clock_mono_ns() + CLOCK_NS_PER_MS, &e);
	}
	cache_close(h.cache);
	exit(0);
}

/* ---- The commands. */

static void wait_until_seen(unsigned hosts)
{
	unsigned epoch = atomic_fetch_add(&all->epoch, 1) + 1;
	struct err e;

	for (unsigned i = 0; i < hosts; i++)
		while (atomic_load(&all->seen[i]) != epoch)
			(void)wait_ready(NULL, 0, wait_deadline_ms(2), &e);
}

static void obey(unsigned hosts)
{
	char line[80];

	while (fgets(line, sizeof(line), stdin) != NULL && strcmp(line, "end\n") != 0) {
		bool is_up = strncmp(line, "up ", 3) == 0;
		size_t node = strtoul(line + (is_up ? 3 : 5), NULL, 10);

		if ((!is_up && strncmp(line, "down ", 5) != 0) || node >= url.hosts)
			die("a command", line);
		if (is_up) {
			wait_until_seen(hosts);
			atomic_store(&all->up_since[node], clock_mono_ns());
		} else {
			atomic_store(&all->up_since[node], INT64_MAX);
		}
		fputs(line, stdout);
		fflush(stdout);
	}
}

static void prepare_store(const char *store)
{
	struct place_node nodes[URL_HOSTS_MAX];
	const char *param;
	struct err e;

	if (url_parse(&url, store, &e) < 0)
		die("the store", e.msg);
	param = url_param(&url, "copies");
	copies = param != NULL ? strtoul(param, NULL, 10) : 1;
	for (size_t i = 0; i < url.hosts; i++)
		nodes[i] = (struct place_node){url.host[i].name, url.host[i].port, 1};
	if (place_init(&place, PLACE_RENDEZVOUS, nodes, url.hosts, &e) < 0)
		die("place", e.msg);
	all = mmap(NULL, sizeof(*all), PROT_READ | PROT_WRITE,
	           MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	if (all == MAP_FAILED)
		die("mmap", "out of memory");
}

int main(int argc, char **argv)
{
	unsigned hosts = argc == 4 ? (unsigned)strtoul(argv[1], NULL, 10) : 0;
	bool failed = false;
	int status;

	if (hosts == 0 || hosts > HOSTS_MAX) {
		fputs("usage: cache_load HOSTS DIR STORE\n", stderr);
		return 64;
	}
	prepare_store(argv[3]);
	for (unsigned i = 0; i < hosts; i++)
		if (fork() == 0)
			run_host(i, argv[2]);
	obey(hosts);
	atomic_store(&all->is_over, true);
	while (wait(&status) > 0)
		failed |= status != 0;
	printf("{\"reads\":%llu,\"hits\":%llu,\"writes\":%llu,\"removes\":%llu,"
	       "\"failures\":%llu,"
	       "\"broken\":%llu,\"beyond\":%llu}\n",
	       (unsigned long long)all->reads, (unsigned long long)all->hits,
	       (unsigned long long)all->writes, (unsigned long long)all->removes,
	       (unsigned long long)all->failures, (unsigned long long)all->broken,
	       (unsigned long long)all->beyond);
	return failed || all->broken > 0;
}

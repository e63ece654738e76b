/*
 * health: tracks which servers are down, in state that all processes of a user on this host share.
 *
 * A node that has timed out gets a file with a circuit breaker.  No process contacts the node while
 * its breaker is open, and afterwards a single process probes it.  A dead node therefore costs one
 * timeout at first, and one more for each probe.  A node that has never failed has no file.
 *
 * While a command is running, giving up on the servers would cause it to run a second time.  The
 * lease holder and the processes that wait for it therefore ignore the circuit breakers if all
 * servers of the key would be skipped.  When they wait for the result or write it, they allow 2
 * seconds for the first reply.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"
#include "dcache/nodes/nodes_impl.h"
#include "guard/breaker_file.h"
#include "os/clock.h"
#include "os/file.h"

static const struct breaker_rules rules = {
    .in_a_row = 1,
    .calls_max = 1,
    .window_ns = 60 * CLOCK_NS_PER_SEC,
    .open_ns = CLOCK_NS_PER_SEC,
    .open_max_ns = 5 * CLOCK_NS_PER_SEC,
};

/* Builds the name of a node's breaker from a readable form of the node's name and its hash. */
static void make_node_breaker_name(const struct cache_nodes *n, size_t i,
                                   char ret[STATE_NAME_MAX + 1])
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	char name[NODES_NAME_MAX];
	size_t len = 0;

	nodes_format_name(n, i, name);
	hash_blake2b_256(name, strlen(name), sum);
	for (const char *p = name; *p != '\0' && len < 40; p++)
		ret[len++] = *p == '[' ? 'v' : strchr(":]%", *p) != NULL ? '_' : *p;
	snprintf(ret + len, STATE_NAME_MAX + 1 - len, "-%08x", le_get32(sum));
}

/* ---- The directory of breakers, which is created at the first failure. */

static int create_health_dirs(const char *path, struct err *e)
{
	char part[PATH_MAX];
	size_t len = strlen(path);

	for (size_t i = 1; i <= len; i++) {
		if (path[i] != '/' && path[i] != '\0')
			continue;
		memcpy(part, path, i);
		part[i] = '\0';
		if (io_os.mkdirat(AT_FDCWD, part, 0700) < 0 && errno != EEXIST && i == len)
			return err_sys(e, "create directory '%s'", part);
	}
	return 0;
}

static int open_health_dir(struct cache_nodes *n, bool create)
{
	char path[PATH_MAX];
	struct err ignored;

	if (n->health_dir >= 0 || n->host_dir == NULL)
		return n->health_dir;
	if (snprintf(path, sizeof(path), "%s/nodes", n->host_dir) >= (int)sizeof(path) ||
	    (create && create_health_dirs(path, &ignored) < 0))
		return -1;
	n->health_dir = open(path, O_DIRECTORY | O_RDONLY | O_CLOEXEC);
	return n->health_dir;
}

void health_open(struct cache_nodes *n, const char *host_dir)
{
	n->host_dir = host_dir;
	n->health_dir = -1;
	for (size_t i = 0; i < URL_HOSTS_MAX; i++)
		n->health[i].probe = -1;
}

static void end_node_probe(struct cache_nodes *n, size_t i)
{
	file_close(&io_os, n->health[i].probe);
	n->health[i].probe = -1;
}

void health_close(struct cache_nodes *n)
{
	for (size_t i = 0; i < URL_HOSTS_MAX; i++)
		end_node_probe(n, i);
	file_close(&io_os, n->health_dir);
	n->health_dir = -1;
}

/* ---- The breaker of a node. */

/* Opens and locks the breaker of node i.  Returns false if it does not exist or cannot be used. */
static bool lock_node_breaker(struct cache_nodes *n, size_t i, bool create, struct breaker_file *f)
{
	char name[STATE_NAME_MAX + 1];
	struct err ignored;

	if (open_health_dir(n, create) < 0)
		return false;
	make_node_breaker_name(n, i, name);
	if (breaker_open(f, n->health_dir, name, create, &ignored) < 0)
		return false;
	if (breaker_lock(f, &ignored) == 0)
		return true;
	breaker_close(f);
	return false;
}

bool health_allows(struct cache_nodes *n, size_t i)
{
	struct breaker_ticket ticket;
	struct breaker_file f;
	struct err ignored;
	enum breaker_decision decision;
	int64_t wait_ns;

	if (n->health[i].probe >= 0)
		return true;
	if (clock_mono_ns() < n->health[i].skip_until_ns)
		return false;
	if (!lock_node_breaker(n, i, false, &f))
		return true;
	decision = breaker_decide(&f.b, clock_boot_ns(), &ticket, &wait_ns);
	if (decision == BREAKER_PROBE && breaker_claim_probe(&f, &ignored) != 1)
		decision = BREAKER_REFUSED;
	(void)breaker_unlock(&f, decision == BREAKER_PROBE, &ignored);
	if (decision == BREAKER_PROBE)
		n->health[i].probe = f.fd;
	else
		breaker_close(&f);
	return decision != BREAKER_REFUSED;
}

void health_record(struct cache_nodes *n, size_t i, bool has_replied)
{
	struct breaker_ticket ticket;
	struct breaker_file f;
	struct err ignored;
	int64_t wait_ns;
	bool is_probe = n->health[i].probe >= 0;

	n->health[i].skip_until_ns = has_replied ? 0 : clock_mono_ns() + rules.open_ns / 2;
	if (has_replied && !is_probe)
		return;
	if (lock_node_breaker(n, i, true, &f)) {
		struct breaker_time at = {clock_boot_ns(), clock_wall_ns(), nodes_random(n)};
		/*
		 * Count the failure only once, although all processes with concurrent requests have
		 * seen it.
		 */
		bool counts =
		    breaker_decide(&f.b, at.boot_ns, &ticket, &wait_ns) != BREAKER_REFUSED;

		if (counts)
			(void)breaker_record(&f.b, &rules, &ticket, !has_replied, &at);
		(void)breaker_unlock(&f, counts, &ignored);
		breaker_close(&f);
	}
	end_node_probe(n, i);
}

int64_t health_retry_delay_ns(struct cache_nodes *n, size_t i)
{
	struct breaker_ticket ticket;
	struct breaker_file f;
	struct err ignored;
	int64_t wait_ns;

	if (!lock_node_breaker(n, i, false, &f))
		return 0;
	(void)breaker_decide(&f.b, clock_boot_ns(), &ticket, &wait_ns);
	(void)breaker_unlock(&f, false, &ignored);
	breaker_close(&f);
	return wait_ns;
}

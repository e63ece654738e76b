/*
 * lease: lets one process compute a result on the servers while the others wait.
 *
 * The lease is a cell on the same nodes as the result.  Its holder increments a heartbeat counter
 * in the cell every BEAT_NS, and waiters poll the cell.  If the counter does not change for
 * DEAD_NS, the holder is considered dead.  The clocks of the servers therefore do not matter, and
 * memcached's expiry in whole seconds is no obstacle.
 *
 * A renewal waits 100 ms for the servers to reply.  The store's timeout parameter changes this
 * wait, up to one second.
 */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "dcache/nodes/nodes_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define BEAT_NS      (300 * CLOCK_NS_PER_MS)
#define DEAD_NS      (1600 * CLOCK_NS_PER_MS)
/* Time after which the servers drop the lease of a dead holder. */
#define KEPT_NS      (30 * CLOCK_NS_PER_SEC)
#define RACES_MAX    32 /* Maximum races lost in a row without ever seeing a holder. */
#define PAUSE_MIN_NS (5 * CLOCK_NS_PER_MS)
#define PAUSE_MAX_NS (120 * CLOCK_NS_PER_MS)
#define ALL_COPIES   (~0u)

static struct span make_lease_key(char to[NODES_KEY_MAX], const char *id)
{
	return (struct span){
	    to, (size_t)snprintf(to, NODES_KEY_MAX, CACHE_OWN_KEY "%.*s:lease", CACHE_ID_LEN, id)};
}

/* ---- Observing a lease. */

/*
 * Returns true if the last replies show a lease holder whose heartbeat has changed within DEAD_NS.
 * Remembers the heartbeats for the next call.
 */
static bool has_live_lease_holder(struct cache_nodes *n, const struct copies_view *v)
{
	int64_t now_ns = clock_mono_ns();
	bool found = false;

	for (size_t i = 0; i < v->count; i++) {
		const struct node_op *op = &n->op[v->node[i]][0];
		struct seen_heartbeat *seen = &n->seen[i];
		struct cell c;

		if (op->result != NODE_YES || !cell_decode(op->value, &c)) {
			seen->since_ns = 0;
			continue;
		}
		if (seen->since_ns == 0 || seen->writer != c.writer || seen->beat != c.stamp)
			*seen = (struct seen_heartbeat){c.writer, c.stamp, now_ns};
		found |= now_ns - seen->since_ns < DEAD_NS;
	}
	if (found) {
		n->rides_out_pauses = true;
		n->lost_races = 0;
	}
	return found;
}

static void place_result_copies(struct cache_nodes *n, const char *id, struct copies_view *v)
{
	char text[NODES_KEY_MAX];

	*v = (struct copies_view){.count = 0};
	v->count = place_find_nodes(&n->place, nodes_result_key(text, id), n->copies, v->node);
	if (strncmp(n->seen_id, id, CACHE_ID_LEN) != 0)
		memset(n->seen, 0, sizeof(n->seen));
	memcpy(n->seen_id, id, CACHE_ID_LEN);
}

uint64_t nodes_holder_version(struct cache_nodes *n, const char *id, int64_t deadline_ns)
{
	char text[NODES_KEY_MAX];
	uint64_t version = 0;
	struct copies_view v;
	struct cell c;

	place_result_copies(n, id, &v);
	nodes_send_to_copies(n, &v, ALL_COPIES, NODE_LOOK, make_lease_key(text, id), deadline_ns);
	for (size_t i = 0; i < v.count; i++) {
		const struct node_op *op = &n->op[v.node[i]][0];

		if (op->result == NODE_YES && cell_decode(op->value, &c) && c.version > version)
			version = c.version;
	}
	return version;
}

/*
 * Reads the lease from its nodes.  If the servers were slow to reply, the holder could not renew
 * either, so that time does not count towards DEAD_NS.
 */
static int poll_leases(struct cache_nodes *n, const struct copies_view *v, struct span key,
                       int64_t deadline_ns)
{
	const int64_t began_ns = clock_mono_ns();
	const unsigned replied =
	    nodes_send_to_copies(n, v, ALL_COPIES, NODE_LOOK, key, deadline_ns);
	const int64_t took_ns = clock_mono_ns() - began_ns;

	for (size_t i = 0; i < v->count && replied == v->count && took_ns > BEAT_NS; i++)
		if (n->seen[i].since_ns != 0)
			n->seen[i].since_ns += took_ns;
	return replied > 0 ? 0 : -1;
}

int nodes_wait_for_lease(struct cache *cache, const char *id, int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	int64_t pause_ns = PAUSE_MIN_NS;
	char text[NODES_KEY_MAX];
	struct copies_view v;

	place_result_copies(n, id, &v);
	for (;;) {
		/*
		 * Sleep between half and all of the interval, so that the waiters do not poll in
		 * step.
		 */
		int64_t until_ns = clock_mono_ns() + pause_ns / 2 +
		                   (int64_t)(nodes_random(n) % (uint64_t)(pause_ns / 2));

		if (until_ns >= deadline_ns)
			return wait_ready(NULL, 0, deadline_ns, e);
		if (wait_ready(NULL, 0, until_ns, e) < 0)
			return -1;
		if (poll_leases(n, &v, make_lease_key(text, id), deadline_ns) < 0)
			return clock_mono_ns() >= deadline_ns ? 0 : nodes_fail_unavailable(n, e);
		if (!has_live_lease_holder(n, &v))
			return 1;
		pause_ns = MIN(pause_ns * 3 / 2, PAUSE_MAX_NS);
	}
}

/* ---- Acquiring and renewing a lease. */

/*
 * Writes the lease with compare-and-swap to the copies in the bit mask `to`.  Returns the mask of
 * those that stored it.  *ret_taken gets those whose CAS token did not match.
 */
static unsigned write_lease_copies(struct cache_nodes *n, unsigned to, unsigned *ret_taken,
                                   int64_t deadline_ns)
{
	struct node_lease *l = &n->lease;
	char packet[CELL_LEN];
	const struct node_op put = {
	    NODE_PUT, span_str(l->lease_key), {packet, CELL_LEN}, .ttl_ns = KEPT_NS};

	cell_encode(packet,
	            &(struct cell){.version = l->version, .writer = l->writer, .stamp = l->beat});
	nodes_write_to_copies(n, &l->view, to, put, l->token, deadline_ns);
	*ret_taken = nodes_select_copies(n, &l->view, to, NODE_NO);
	return nodes_select_copies(n, &l->view, to, NODE_YES);
}

static void save_lease_cas_tokens(struct cache_nodes *n)
{
	struct node_lease *l = &n->lease;

	for (size_t i = 0; i < l->view.count; i++) {
		const struct node_op *op = &n->op[l->view.node[i]][0];

		l->token[i].is_set = false;
		if (op->result == NODE_YES)
			l->token[i] = op->token;
	}
}

static unsigned copies_with_cas_token(const struct node_lease *l)
{
	unsigned known = 0;

	for (size_t i = 0; i < l->view.count; i++)
		known |= (unsigned)l->token[i].is_set << i;
	return known;
}

/*
 * Counts a lost race for the lease, and fails after RACES_MAX of them.  A server on which no CAS
 * token ever matches would otherwise keep the caller trying forever.
 */
static int count_lost_lease_race(struct cache_nodes *n, struct err *e)
{
	n->rides_out_pauses = true;
	if (++n->lost_races <= RACES_MAX)
		return 0;
	return err_set(e, CACHE_UNAVAILABLE,
	               "the servers do not grant the lease, although no process holds it");
}

/*
 * The lease is written to the first reachable node, and to the others only if that succeeds.  Of
 * several simultaneous callers, one therefore wins.
 */
int nodes_acquire_lease(struct cache *cache, const char *id, int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	struct node_lease *l = &n->lease;
	unsigned known, taken;

	nodes_release_lease(cache);
	(void)nodes_result_key(l->key, id);
	place_result_copies(n, id, &l->view);
	if (nodes_send_to_copies(n, &l->view, ALL_COPIES, NODE_RESERVE,
	                         make_lease_key(l->lease_key, id), deadline_ns) == 0)
		return nodes_fail_unavailable(n, e);
	if (has_live_lease_holder(n, &l->view))
		return 0;
	save_lease_cas_tokens(n);
	if (nodes_read_copies(n, span_str(l->key), true, &l->view, deadline_ns, e) < 0)
		return -1;
	l->version = cell_next_version(l->view.copy, l->view.count, nodes_now_us());
	l->writer = nodes_random(n);
	l->beat = 1;
	known = copies_with_cas_token(l);
	if (write_lease_copies(n, known & -known, &taken, deadline_ns) == 0)
		return taken != 0 ? count_lost_lease_race(n, e) : nodes_fail_unavailable(n, e);
	l->is_held = true;
	(void)write_lease_copies(n, known & (known - 1), &taken, deadline_ns);
	if (taken != 0) {
		nodes_release_lease(cache);
		return count_lost_lease_race(n, e);
	}
	n->cache.renew_at_ns = clock_boot_ns() + BEAT_NS;
	return 1;
}

/*
 * Writes the lease again to the nodes that have lost it or were unreachable.  Returns false if
 * another process holds it.
 */
static bool restore_lease_copies(struct cache_nodes *n, unsigned missing, int64_t deadline_ns)
{
	struct node_lease *l = &n->lease;
	unsigned taken;

	(void)nodes_send_to_copies(n, &l->view, missing, NODE_RESERVE, span_str(l->lease_key),
	                           deadline_ns);
	for (size_t i = 0; i < l->view.count; i++) {
		const struct node_op *op = &n->op[l->view.node[i]][0];
		struct cell c;

		if ((missing >> i & 1) == 0)
			continue;
		if (op->result != NODE_YES)
			missing &= ~(1u << i);
		else if (cell_decode(op->value, &c) && c.writer != l->writer)
			return false;
		else
			l->token[i] = op->token;
	}
	(void)write_lease_copies(n, missing, &taken, deadline_ns);
	return taken == 0;
}

void nodes_renew_lease(struct cache *cache, int64_t deadline_ns)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	struct node_lease *l = &n->lease;
	unsigned all = (1u << l->view.count) - 1;
	const bool rode_out_pauses = n->rides_out_pauses;
	unsigned done, taken;
	bool is_ours;

	if (!l->is_held)
		return;
	l->beat++;
	n->is_renewing = n->rides_out_pauses = true;
	done = write_lease_copies(n, copies_with_cas_token(l), &taken, deadline_ns);
	is_ours = done == all || restore_lease_copies(n, all & ~done, deadline_ns);
	n->is_renewing = false;
	n->rides_out_pauses = rode_out_pauses;
	if (is_ours)
		n->cache.renew_at_ns = clock_boot_ns() + BEAT_NS;
	else
		nodes_release_lease(cache);
}

void nodes_release_lease(struct cache *cache)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	struct node_lease *l = &n->lease;
	const struct node_op drop = {.verb = NODE_DROP, .key = span_str(l->lease_key)};

	n->cache.renew_at_ns = INT64_MAX;
	if (!l->is_held)
		return;
	l->is_held = false;
	nodes_write_to_copies(n, &l->view, copies_with_cas_token(l), drop, l->token,
	                      clock_mono_ns() + n->timeout_ns);
}

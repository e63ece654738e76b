/* batch: sends a batch of commands to several servers in parallel, and collects their replies. */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "dcache/nodes/nodes_impl.h"
#include "os/clock.h"
#include "os/wait.h"

void nodes_begin_batch(struct cache_nodes *n)
{
	n->kind->begin(n);
	for (size_t i = 0; i < n->count; i++)
		n->ops[i] = 0;
}

struct node_op *nodes_add_command(struct cache_nodes *n, size_t i, enum node_verb verb,
                                  struct span key)
{
	struct node_op *op = &n->op[i][n->ops[i]++];

	assert(n->ops[i] <= NODES_OPS_MAX);
	*op = (struct node_op){.verb = verb, .key = key, .result = NODE_SILENT, .left_ns = -1};
	return op;
}

static void send_node_batch(struct cache_nodes *n, size_t i)
{
	n->links->is_single = false;
	for (unsigned k = 0; k < n->ops[i]; k++) {
		struct node_op op = n->op[i][k];
		char key[CACHE_KEY_MAX];

		/* The keys of plain values have their prefix already; see dcache/store.h. */
		if (cache_is_own_key(op.key))
			op.key = cache_join_key(key, n->cache.prefix, op.key);
		n->kind->put(n, i, &op);
		n->links->is_single |= n->op[i][k].verb == NODE_INCR;
	}
	n->kind->send(n, i, n->ops[i]);
}

/* ---- Timeouts.  A node that is slow gets more time, but a node that is silent does not. */

/* Extra time for each byte that was transferred, which corresponds to 10 MB/s. */
#define BYTE_NS           100
/* Extra time for each byte that was sent, since it may still be in a buffer on its way. */
#define IN_FLIGHT_BYTE_NS 1000

/* The most round trips of a first request: TCP, TLS and a login for a Sentinel and its primary. */
#define CONNECT_STEPS_MAX 12

struct node_progress {
	bool is_sent;
	/* Extra time for a new connection, as long as the node is not silent. */
	int64_t connect_ns;
	int64_t start;       /* The link's count of transferred bytes when the request was sent. */
	int64_t moved;       /* That count when it last increased. */
	int64_t progress_ns; /* Time of that increase, by clock_mono_ns(). */
};

static bool has_any_node_replied(const struct cache_nodes *n)
{
	for (size_t i = 0; i < n->count; i++)
		if (n->ops[i] > 0 && n->links->servers[i].state == LINK_REPLIED)
			return true;
	return false;
}

static int64_t current_node_timeout_ns(const struct cache_nodes *n)
{
	const bool waits_longer = n->rides_out_pauses && n->timeout_ns < NODES_PAUSE_NS;

	return waits_longer && !has_any_node_replied(n) ? NODES_PAUSE_NS : n->timeout_ns;
}

/* Returns the time at which a node counts as unreachable if it transfers nothing more. */
static int64_t node_silence_deadline(const struct cache_nodes *n, size_t i,
                                     const struct node_progress *p)
{
	int64_t way_ns =
	    n->is_renewing ? 0 : (int64_t)n->links->servers[i].sent * IN_FLIGHT_BYTE_NS;

	return p->progress_ns + current_node_timeout_ns(n) + way_ns;
}

/* Returns the time until which to wait for the outstanding replies, or 0 if there are none. */
static int64_t batch_wait_deadline(const struct cache_nodes *n,
                                   struct node_progress progress[URL_HOSTS_MAX],
                                   int64_t deadline_ns)
{
	int64_t byte_ns = n->is_renewing ? 0 : n->byte_ns > 0 ? n->byte_ns : BYTE_NS;
	int64_t now_ns = clock_mono_ns();
	int64_t latest_ns = 0;

	for (size_t i = 0; i < n->count; i++) {
		struct node_progress *p = &progress[i];
		int64_t moved = links_bytes_transferred(n->links, i);
		int64_t most_ns = deadline_ns;
		int64_t end_ns;

		if (n->links->servers[i].state != LINK_PENDING)
			continue;
		if (moved > p->moved) {
			p->moved = moved;
			p->progress_ns = now_ns;
		}
		if (p->moved > p->start && deadline_ns < WAIT_FOREVER / 2)
			most_ns += p->connect_ns + (p->moved - p->start) * byte_ns;
		end_ns = node_silence_deadline(n, i, p);
		if (end_ns > most_ns)
			end_ns = most_ns;
		if (end_ns > latest_ns)
			latest_ns = end_ns;
	}
	if (n->cache.limit_ns != 0 && n->cache.limit_ns < latest_ns && !n->is_renewing)
		return n->cache.limit_ns;
	return latest_ns;
}

/* ---- Results. */

#define REASON_MAX 200

/*
 * Records a node's error reply as the last error.  The code CACHE_UNSUPPORTED means that the node
 * can never serve as a store.
 */
static void record_node_error(struct cache_nodes *n, size_t i, int code, struct span reason)
{
	const int len = (int)(reason.len < REASON_MAX ? reason.len : REASON_MAX);
	char name[NODES_NAME_MAX];

	nodes_format_name(n, i, name);
	n->was_refused = true;
	if (code == CACHE_UNSUPPORTED)
		err_set(&n->why, code, "'%s' cannot be used as a store: %.*s", name, len, reason.p);
	else
		err_set(&n->why, code, "'%s' has refused a request: %.*s", name, len,
		        len > 0 ? reason.p : "");
}

/* Records why a node has not replied, unless a more specific error is already known. */
static void record_missing_reply(struct cache_nodes *n, size_t i, const char *reason)
{
	char name[NODES_NAME_MAX];

	if (n->why.code != 0)
		return;
	nodes_format_name(n, i, name);
	err_set(&n->why, CACHE_UNAVAILABLE, "'%s': %s", name, reason);
}

static void parse_node_replies(struct cache_nodes *n, size_t i)
{
	for (unsigned k = 0; k < n->ops[i]; k++) {
		struct node_op *op = &n->op[i][k];

		n->kind->get(n, i, k, op);
		if (op->result == NODE_REFUSED)
			record_node_error(
			    n, i, op->is_unfit ? CACHE_UNSUPPORTED : CACHE_UNAVAILABLE, op->value);
	}
}

/*
 * Processes the replies, updates the health of the nodes, and returns the number that have replied.
 * Only a full timeout counts against a node.  A node that refuses connections costs no time, so all
 * processes keep trying it.  A node that was not given its full time, or is still transferring, may
 * be healthy.
 */
static unsigned collect_node_results(struct cache_nodes *n,
                                     const struct node_progress progress[URL_HOSTS_MAX])
{
	int64_t now_ns = clock_mono_ns();
	unsigned replied = 0;

	for (size_t i = 0; i < n->count; i++) {
		const struct links_server *k = &n->links->servers[i];
		bool had_time = now_ns >= node_silence_deadline(n, i, &progress[i]);

		if (!progress[i].is_sent) {
			if (n->ops[i] > 0)
				record_missing_reply(n, i, "skipped after a recent timeout");
			continue;
		}
		if (k->state == LINK_PENDING && !had_time)
			record_missing_reply(n, i, "no complete reply before the deadline");
		if (k->state == LINK_FAILED || (k->state == LINK_PENDING && had_time))
			n->was_refused = false;
		if (k->state == LINK_FAILED)
			n->why = k->why;
		if (k->state == LINK_PENDING && had_time)
			err_set(&n->why, CACHE_UNAVAILABLE, "'%s': no reply within %lld ms%s",
			        k->host->name,
			        (long long)(current_node_timeout_ns(n) / CLOCK_NS_PER_MS),
			        links_timeout_detail(n->links, i));
		if (k->state != LINK_PENDING || had_time)
			health_record(n, i, k->state != LINK_PENDING);
		if (k->state != LINK_REPLIED)
			continue;
		replied++;
		parse_node_replies(n, i);
	}
	return replied;
}

/* Sends the queued commands, and returns the number of nodes that were contacted. */
static unsigned send_node_batches(struct cache_nodes *n,
                                  struct node_progress progress[URL_HOSTS_MAX], bool skips_down)
{
	const int64_t now_ns = clock_mono_ns();
	unsigned sent = 0;

	for (size_t i = 0; i < n->count; i++) {
		if (n->ops[i] == 0 || (skips_down && !health_allows(n, i)))
			continue;
		progress[i] = (struct node_progress){.is_sent = true, .progress_ns = now_ns};
		progress[i].start = progress[i].moved = links_bytes_transferred(n->links, i);
		if (n->kind == &node_redis && !n->links->servers[i].has_replied && !n->is_renewing)
			progress[i].connect_ns = CONNECT_STEPS_MAX * n->timeout_ns;
		send_node_batch(n, i);
		sent++;
	}
	return sent;
}

unsigned nodes_run_batch(struct cache_nodes *n, int64_t deadline_ns)
{
	const int64_t patience_ns = clock_mono_ns() + current_node_timeout_ns(n);
	struct node_progress progress[URL_HOSTS_MAX] = {{0}};
	int64_t until_ns;
	unsigned sent, replied;

	if (deadline_ns < patience_ns &&
	    (n->has_user_timeout || n->rides_out_pauses || n->all_replied) && !n->is_renewing)
		deadline_ns = patience_ns;
	sent = send_node_batches(n, progress, true);
	if (sent == 0 && n->rides_out_pauses)
		sent = send_node_batches(n, progress, false);
	while ((until_ns = batch_wait_deadline(n, progress, deadline_ns)) > clock_mono_ns())
		if (!links_poll(n->links, until_ns) && clock_mono_ns() < until_ns)
			break;
	replied = collect_node_results(n, progress);
	if (sent > 0)
		n->all_replied = replied == sent;
	/*
	 * If no node has replied even within the extended timeout, they are down, so stop extending
	 * it.
	 */
	for (size_t i = 0; i < n->count && replied == 0; i++)
		if (progress[i].is_sent)
			n->rides_out_pauses = false;
	return replied;
}

unsigned nodes_send_to_copies(struct cache_nodes *n, const struct copies_view *v, unsigned to,
                              enum node_verb verb, struct span key, int64_t deadline_ns)
{
	nodes_begin_batch(n);
	for (size_t i = 0; i < v->count; i++)
		if ((to >> i & 1) != 0)
			nodes_add_command(n, v->node[i], verb, key);
	return nodes_run_batch(n, deadline_ns);
}

void nodes_write_to_copies(struct cache_nodes *n, const struct copies_view *v, unsigned to,
                           struct node_op op, struct node_cas_token *tokens, int64_t deadline_ns)
{
	nodes_begin_batch(n);
	for (size_t i = 0; i < v->count; i++) {
		if (tokens != NULL)
			op.token = tokens[i];
		if ((to >> i & 1) != 0)
			*nodes_add_command(n, v->node[i], op.verb, op.key) = op;
	}
	(void)nodes_run_batch(n, deadline_ns);
	for (size_t i = 0; tokens != NULL && i < v->count; i++)
		if ((to >> i & 1) != 0 && n->op[v->node[i]][0].result == NODE_YES)
			tokens[i] = n->op[v->node[i]][0].token;
}

unsigned nodes_select_copies(const struct cache_nodes *n, const struct copies_view *v,
                             unsigned among, enum node_result result)
{
	unsigned selected = 0;

	for (size_t i = 0; i < v->count; i++)
		selected |= (unsigned)(n->op[v->node[i]][0].result == result) << i;
	return selected & among;
}

int nodes_fail_unavailable(const struct cache_nodes *n, struct err *e)
{
	/* A single node of a Cluster would cache a few keys and seem to work, so it is refused. */
	if (n->why.code == EOPNOTSUPP && strstr(n->why.msg, "Redis Cluster") != NULL)
		return err_set(e, CACHE_UNSUPPORTED, "%s", n->why.msg);
	if (n->was_refused || n->why.code == EPERM || n->why.code == EOPNOTSUPP)
		return err_set(e, n->why.code, "%s", n->why.msg);
	return err_set(e, CACHE_UNAVAILABLE, "no node of the cache replies%s%s",
	               n->why.code != 0 ? ": " : "", n->why.code != 0 ? n->why.msg : "");
}

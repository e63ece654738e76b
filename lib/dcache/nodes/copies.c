/*
 * copies: reads and compares the copies of a key, and writes them by the rules of dcache/cell.h.
 *
 * An invalidation mark is one minute ahead of the writer's clock, since clocks differ.  Servers
 * rarely evict these marks, because every reader requests them.
 *
 * If a server has no copy and has evicted items, the reader ignores the other servers' copies.  A
 * server without evictions must have been restarted, and the reader writes the missing copy to it
 * again.
 */
#include <errno.h>

#include "dcache/nodes/nodes_impl.h"

/* ---- Reading. */

static void parse_copy_reply(struct copies_view *v, size_t i, const struct node_op *op)
{
	v->copy[i].is_known = op->result == NODE_YES || op->result == NODE_NO;
	if (op->result != NODE_YES)
		return;
	v->token[i] = op->token;
	v->value[i] = op->value;
	v->copy[i].exists = cell_decode(op->value, &v->copy[i].cell);
}

/*
 * Applies the invalidation marks that the node of copy i holds for the nodes of the other copies.
 */
static void apply_invalidation_marks(const struct cache_nodes *n, struct copies_view *v, size_t i)
{
	const struct node_op *op = &n->op[v->node[i]][1];
	struct cell mark;

	for (size_t k = 0; k < v->count; k++) {
		if (k == i)
			continue;
		if (op->result == NODE_YES && cell_decode(op->value, &mark) &&
		    mark.version > v->copy[k].invalid_to)
			v->copy[k].invalid_to = mark.version;
		op++;
	}
}

static int fetch_copies_and_marks(struct cache_nodes *n, struct span key, bool reserve,
                                  struct copies_view *v, int64_t deadline_ns, struct err *e)
{
	bool is_known = false;

	*v = (struct copies_view){.key = key};
	v->count = place_find_nodes(&n->place, key, n->copies, v->node);
	nodes_begin_batch(n);
	for (size_t i = 0; i < v->count; i++) {
		nodes_add_command(n, v->node[i], reserve ? NODE_RESERVE : NODE_LOOK, key);
		for (size_t k = 0; k < v->count; k++)
			if (k != i)
				nodes_add_command(n, v->node[i], NODE_LOOK,
				                  span_str(n->mark_key[v->node[k]]));
	}
	(void)nodes_run_batch(n, deadline_ns);
	for (size_t i = 0; i < v->count; i++) {
		parse_copy_reply(v, i, &n->op[v->node[i]][0]);
		is_known |= v->copy[i].is_known;
	}
	for (size_t i = 0; i < v->count; i++)
		apply_invalidation_marks(n, v, i);
	return is_known ? 0 : nodes_fail_unavailable(n, e);
}

/* Returns a bit mask of the copies that are missing although another node has a valid copy. */
static unsigned find_missing_copies(const struct copies_view *v)
{
	const int found = cell_find_current(v->copy, v->count);
	unsigned missing = 0;

	for (size_t i = 0; i < v->count && found >= 0; i++)
		missing |= (unsigned)(v->copy[i].is_known && !v->copy[i].exists) << i;
	return missing;
}

/*
 * Asks the nodes of the missing copies whether they have evicted items.  Returns false without a
 * request if that is already known.
 */
static bool query_node_evictions(struct cache_nodes *n, const struct copies_view *v,
                                 unsigned missing, int64_t deadline_ns)
{
	unsigned asked = 0;

	for (size_t i = 0; i < v->count; i++)
		if ((missing >> i & 1) != 0 && n->evictions[v->node[i]] == EVICTIONS_UNKNOWN)
			asked |= 1u << i;
	if (asked == 0)
		return false;
	(void)nodes_send_to_copies(n, v, asked, NODE_INFO, (struct span){NULL, 0}, deadline_ns);
	for (size_t i = 0; i < v->count; i++)
		if ((asked >> i & 1) != 0)
			n->evictions[v->node[i]] =
			    nodes_has_evicted(n, v->node[i]) ? EVICTIONS_SOME : EVICTIONS_NONE;
	return true;
}

/*
 * A node that evicts items may have lost a newer copy together with the mark that invalidates the
 * remaining copies, so those copies are not trusted.  A node that was only restarted is repaired
 * instead.
 */
int nodes_read_copies(struct cache_nodes *n, struct span key, bool reserve, struct copies_view *v,
                      int64_t deadline_ns, struct err *e)
{
	bool may_be_outdated = false;
	unsigned missing;

	if (fetch_copies_and_marks(n, key, reserve, v, deadline_ns, e) < 0)
		return -1;
	/* A further request invalidates the values in the view, so they are read again. */
	if (query_node_evictions(n, v, find_missing_copies(v), deadline_ns) &&
	    fetch_copies_and_marks(n, key, reserve, v, deadline_ns, e) < 0)
		return -1;
	missing = find_missing_copies(v);
	for (size_t i = 0; i < v->count; i++)
		may_be_outdated |=
		    (missing >> i & 1) != 0 && n->evictions[v->node[i]] == EVICTIONS_SOME;
	for (size_t i = 0; i < v->count && may_be_outdated; i++)
		if (v->copy[i].exists && v->copy[i].invalid_to < v->copy[i].cell.stamp)
			v->copy[i].invalid_to = v->copy[i].cell.stamp;
	return 0;
}

/* ---- Writing. */

/*
 * Deletes the old value from the nodes that refused the new value, so that it is not served any
 * more.  Returns the mask of the copies where that failed.
 */
static unsigned delete_refused_copies(struct cache_nodes *n, const struct copies_view *v,
                                      unsigned refused, int64_t deadline_ns)
{
	(void)nodes_send_to_copies(n, v, refused, NODE_DROP, v->key, deadline_ns);
	return nodes_select_copies(n, v, refused, NODE_SILENT) |
	       nodes_select_copies(n, v, refused, NODE_REFUSED);
}

/*
 * Deletes the pieces of the cells that were replaced.  Nothing refers to them, but they could stay
 * for days.
 */
static void delete_replaced_pieces(struct cache_nodes *n, const struct copies_view *v,
                                   unsigned replaced, struct span packet, int64_t deadline_ns)
{
	struct cell written = {0};

	(void)cell_decode(packet, &written);
	for (size_t i = 0; i < v->count; i++) {
		const struct cell *old = &v->copy[i].cell;

		if ((replaced >> i & 1) != 0 && v->copy[i].exists &&
		    (old->version != written.version || old->writer != written.writer))
			pieces_delete(n, v, 1u << i, old, deadline_ns);
	}
}

unsigned nodes_write_copies(struct cache_nodes *n, struct copies_view *v, unsigned to,
                            struct span packet, int64_t ttl_ns, unsigned *ret_unreachable,
                            unsigned *ret_refused, int64_t deadline_ns)
{
	const struct node_op put = {NODE_PUT, v->key, packet, .ttl_ns = ttl_ns};
	unsigned done;

	nodes_write_to_copies(n, v, to, put, v->token, deadline_ns);
	done = nodes_select_copies(n, v, to, NODE_YES);
	*ret_unreachable = nodes_select_copies(n, v, to, NODE_SILENT);
	*ret_refused = nodes_select_copies(n, v, to, NODE_REFUSED);
	if (*ret_refused != 0) {
		unsigned unreachable = delete_refused_copies(n, v, *ret_refused, deadline_ns);

		*ret_unreachable |= unreachable;
		*ret_refused &= ~unreachable;
	}
	delete_replaced_pieces(n, v, done | *ret_refused, packet, deadline_ns);
	return done;
}

/* ---- Invalidation marks. */

/*
 * Raises the invalidation mark for the node `unreachable` on the node `on`.  Returns false if that
 * fails too.  It is enough if another process has raised the mark in the meantime, since any reader
 * that sees that mark also sees our earlier write.
 */
static bool raise_invalidation_mark(struct cache_nodes *n, size_t unreachable, size_t on,
                                    int64_t deadline_ns)
{
	struct span key = span_str(n->mark_key[unreachable]);
	uint64_t old = UINT64_MAX;

	for (int tries = 0; tries < NODES_TRIES; tries++) {
		struct cell mark = {.version = 0};
		struct node_cas_token token;
		struct node_op *op;
		char packet[CELL_LEN];

		nodes_begin_batch(n);
		op = nodes_add_command(n, on, NODE_RESERVE, key);
		nodes_run_batch(n, deadline_ns);
		if (op->result != NODE_YES)
			return false;
		if (cell_decode(op->value, &mark) && mark.version > old)
			return true;
		old = mark.version;
		mark.version = cell_next_mark(mark.version, nodes_now_us());
		mark.writer = nodes_random(n);
		cell_encode(packet, &mark);
		token = op->token;
		nodes_begin_batch(n);
		op = nodes_add_command(n, on, NODE_PUT, key);
		op->token = token;
		op->data = (struct span){packet, CELL_LEN};
		nodes_run_batch(n, deadline_ns);
		if (op->result == NODE_YES)
			return true;
		if (op->result != NODE_NO)
			return false;
	}
	return false;
}

bool nodes_invalidate_copies(struct cache_nodes *n, const struct copies_view *v,
                             unsigned unreachable, unsigned on, int64_t deadline_ns)
{
	unsigned lost;

	/*
	 * A node that cannot store a mark counts as unreachable too, and needs its own mark on the
	 * remaining nodes.
	 */
	do {
		lost = 0;
		for (size_t i = 0; i < v->count; i++)
			for (size_t k = 0; k < v->count && (on & ~lost) >> i & 1; k++)
				if ((unreachable >> k & 1) != 0 &&
				    !raise_invalidation_mark(n, v->node[k], v->node[i],
				                             deadline_ns))
					lost |= 1u << i;
		on &= ~lost;
		unreachable |= lost;
	} while (lost != 0 && on != 0);
	return on != 0;
}

/* ---- Removing. */

uint64_t nodes_write_tombstone(struct cache_nodes *n, struct span key, uint64_t above,
                               bool only_new, bool *ret_existed, int64_t deadline_ns, struct err *e)
{
	*ret_existed = false;
	for (int tries = 0; tries < NODES_TRIES; tries++) {
		struct cell tombstone = {.writer = nodes_random(n)};
		unsigned all, known = 0, done, unreachable, refused;
		char packet[CELL_LEN];
		struct copies_view v;
		int found;

		if (nodes_read_copies(n, key, true, &v, deadline_ns, e) < 0)
			return 0;
		found = cell_find_current(v.copy, v.count);
		if (found >= 0 && only_new)
			return v.copy[found].cell.version;
		*ret_existed |= found >= 0 && v.copy[found].cell.size > 0;
		tombstone.version = cell_next_version(v.copy, v.count, nodes_now_us());
		if (tombstone.version <= above)
			tombstone.version = above + 1;
		tombstone.stamp = cell_next_stamp(v.copy, v.count, nodes_now_us());
		cell_encode(packet, &tombstone);
		for (size_t i = 0; i < v.count; i++)
			known |= (unsigned)v.copy[i].is_known << i;
		all = (1u << v.count) - 1;
		done = nodes_write_copies(n, &v, known, (struct span){packet, CELL_LEN},
		                          NODES_TOMBSTONE_NS, &unreachable, &refused, deadline_ns);
		unreachable |= all & ~known;
		if ((done | unreachable | refused) != all)
			continue; /* Another process has written the key, so retry. */
		if (unreachable == 0 ||
		    nodes_invalidate_copies(n, &v, unreachable, done | refused, deadline_ns))
			return tombstone.version;
		(void)nodes_fail_unavailable(n, e);
		return 0;
	}
	err_set(e, EAGAIN, "too many other processes are writing the same key");
	return 0;
}

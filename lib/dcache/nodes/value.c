/*
 * value: plain values on the servers, in the form in which any other client reads and writes them.
 *
 * Plain values have no version.  With several copies, a value is written to all of its nodes, and a
 * read uses the first node that has it.
 */
#include <errno.h>

#include "dcache/nodes/nodes_impl.h"

#define BATCH_MAX  32         /* Maximum requests in one batch. */
#define BYTES_MAX  (8u << 20) /* A batch ends when its values add up to this many bytes. */
#define REASON_MAX 200

static const enum node_verb verbs[] = {
    [CACHE_GET] = NODE_GET,     [CACHE_SET] = NODE_SET,   [CACHE_DEL] = NODE_DEL,
    [CACHE_TOUCH] = NODE_TOUCH, [CACHE_INCR] = NODE_INCR, [CACHE_STAT] = NODE_MEASURE};

/* The nodes of a request, and its position in the batch of each node. */
struct placed_value {
	size_t count;
	size_t node[NODES_COPIES_MAX];
	unsigned at[NODES_COPIES_MAX];
};

static void queue_value_request(struct cache_nodes *n, const struct cache_op *op,
                                struct placed_value *p)
{
	p->count = place_find_nodes(&n->place, op->key, n->copies, p->node);
	for (size_t i = 0; i < p->count; i++) {
		struct node_op *to;

		p->at[i] = n->ops[p->node[i]];
		to = nodes_add_command(n, p->node[i], verbs[op->verb], op->key);
		to->data = op->value;
		to->ttl_ns = op->ttl_ns;
		to->number = op->add;
	}
}

static void copy_value_reply(struct cache_op *op, const struct node_op *from)
{
	op->result = 1;
	op->number = from->number;
	op->left_ns = from->left_ns;
	if (op->verb != CACHE_GET)
		return;
	buf_add(&op->value_got, from->value.p, from->value.len);
	if (buf_ok(&op->value_got, &op->err) < 0)
		op->result = -1;
}

static void set_value_op_error(struct cache_op *op, const struct node_op *from)
{
	struct span why = from->value;
	int len = (int)(why.len < REASON_MAX ? why.len : REASON_MAX);
	bool is_size = op->verb == CACHE_SET && span_contains(why, "too large");
	int code = op->verb == CACHE_INCR ? EINVAL : ENOSPC;

	op->result = -1;
	err_set(&op->err, is_size ? EMSGSIZE : code, "'%.*s': %.*s", (int)op->key.len, op->key.p,
	        len, why.len > 0 ? why.p : "");
}

static void describe_failed_removal(const struct cache_nodes *n, size_t i, struct err *e)
{
	const struct links_server *server = &n->links->servers[i];
	char name[NODES_NAME_MAX];

	nodes_format_name(n, i, name);
	err_set(e, e->code, "the value may remain on '%s' (%s); retry when that server is up", name,
	        server->state == LINK_FAILED ? server->why.msg : "no reply in time");
}

/*
 * Combines the replies of a request's nodes into its result.  An unreachable node keeps its old
 * value, so a removal succeeds only if all nodes have replied.  A full Redis also keeps its old
 * value, so a write succeeds only if no node has refused it.
 */
static void combine_value_replies(struct cache_nodes *n, struct cache_op *op,
                                  const struct placed_value *p)
{
	const struct node_op *refused = NULL;
	size_t silent = 0, failed_node = 0;

	op->result = 0;
	for (size_t i = 0; i < p->count; i++) {
		const struct node_op *from = &n->op[p->node[i]][p->at[i]];

		if (from->result == NODE_SILENT && silent++ == 0)
			failed_node = p->node[i];
		if (from->result == NODE_REFUSED)
			refused = from;
		if (from->result == NODE_YES && op->result == 0)
			copy_value_reply(op, from);
	}
	if (refused != NULL && (op->result == 0 || op->verb == CACHE_SET)) {
		set_value_op_error(op, refused);
	} else if (silent == p->count || (silent > 0 && op->verb == CACHE_DEL)) {
		op->result = -1;
		(void)nodes_fail_unavailable(n, &op->err);
		if (silent < p->count)
			describe_failed_removal(n, failed_node, &op->err);
	}
}

/* Executes as many requests as fit into one batch, and returns their number. */
static size_t execute_value_ops_batch(struct cache_nodes *n, struct cache_op *ops, size_t count,
                                      int64_t deadline_ns)
{
	struct placed_value placed[BATCH_MAX] = {{.count = 0}};
	size_t bytes = 0;
	size_t some = 0;

	nodes_begin_batch(n);
	for (; some < count && some < BATCH_MAX && bytes < BYTES_MAX; some++) {
		bytes += ops[some].value.len;
		queue_value_request(n, &ops[some], &placed[some]);
	}
	/* Allow a slow transfer, because a value cannot be recomputed like a cached result. */
	n->byte_ns = CELL_SLOW_NS;
	(void)nodes_run_batch(n, deadline_ns);
	n->byte_ns = 0;
	for (size_t i = 0; i < some; i++)
		combine_value_replies(n, &ops[i], &placed[i]);
	return some;
}

void nodes_execute_ops(struct cache *cache, struct cache_op *ops, size_t count, int64_t deadline_ns)
{
	for (size_t from = 0; from < count;)
		from += execute_value_ops_batch((struct cache_nodes *)cache, ops + from,
		                                count - from, deadline_ns);
}

/*
 * memcached: translates the commands of the distributed cache to the meta protocol of memcached 1.6
 * and newer.
 *
 * For a conditional write, `mg KEY N86400` reserves a key, and `ms KEY ...  C<cas>` stores the
 * value only if the key has not been written or removed since then.
 */
#include <inttypes.h>

#include "base/text.h"
#include "dcache/nodes/nodes_impl.h"
#include "os/clock.h"

/* The server interprets a greater TTL as a Unix time. */
#define RELATIVE_MAX_S (30 * INT64_C(86400))

static int open_node_links(struct cache_nodes *n, struct err *)
{
	memcache_links_open(&n->by.memcache, n->url);
	n->links = &n->by.memcache.all;
	return 0;
}

static void close_node_links(struct cache_nodes *n)
{
	links_close(n->links);
}

static void begin_node_batch(struct cache_nodes *n)
{
	links_begin(n->links);
}

/*
 * Converts a TTL to memcached's expiry field.  A second is added, because the server's clock
 * advances in whole seconds and an item could otherwise expire early.  The protocol has no times
 * after 2038, so such an item gets no expiry time.
 */
static int64_t memcached_expiry_field(int64_t ttl_ns)
{
	int64_t s = ttl_ns / CLOCK_NS_PER_SEC + (ttl_ns % CLOCK_NS_PER_SEC != 0) + (ttl_ns > 0);

	if (s > RELATIVE_MAX_S)
		s += clock_wall_ns() / CLOCK_NS_PER_SEC;
	return s > INT32_MAX ? 0 : s;
}

static void put_cas_flag(struct buf *to, const struct node_op *op)
{
	if (op->token.is_set)
		buf_printf(to, " C%" PRIu64, op->token.cas);
}

static void encode_node_command(struct cache_nodes *n, size_t i, const struct node_op *op)
{
	struct buf *to = links_request_buf(n->links, i);
	static const char *const verbs[] = {
	    [NODE_LOOK] = "mg", [NODE_RESERVE] = "mg", [NODE_PUT] = "ms",    [NODE_DROP] = "md",
	    [NODE_SET] = "ms",  [NODE_GET] = "mg",     [NODE_DEL] = "md",    [NODE_TOUCH] = "mg",
	    [NODE_INCR] = "ma", [NODE_MEASURE] = "mg", [NODE_INFO] = "stats"};
	int64_t ttl_s = memcached_expiry_field(op->ttl_ns);

	buf_add_str(to, verbs[op->verb]);
	if (op->verb != NODE_INFO)
		buf_add_char(to, ' ');
	buf_add(to, op->key.p, op->key.len);
	switch (op->verb) {
	case NODE_LOOK:
		buf_add_str(to, " v c");
		break;
	case NODE_RESERVE:
		buf_printf(to, " v c N%d", NODES_RESERVED_S);
		break;
	case NODE_PUT:
		buf_printf(to, " %zu T%" PRId64 " c", op->data.len, ttl_s);
		put_cas_flag(to, op);
		break;
	case NODE_DROP:
		put_cas_flag(to, op);
		break;
	case NODE_SET:
		buf_printf(to, " %zu T%" PRId64, op->data.len, ttl_s);
		break;
	case NODE_GET:
		buf_add_str(to, " v");
		break;
	case NODE_TOUCH:
		buf_printf(to, " T%" PRId64, ttl_s);
		break;
	case NODE_INCR:
		buf_printf(to, " v N%" PRId64 " J%" PRIu64 " D%" PRIu64, ttl_s, op->number,
		           op->number);
		break;
	case NODE_MEASURE:
		buf_add_str(to, " s t");
		break;
	case NODE_DEL:
	case NODE_INFO:
		break;
	}
	buf_add_str(to, "\r\n");
	if (op->verb == NODE_PUT || op->verb == NODE_SET) {
		buf_add(to, op->data.p, op->data.len);
		buf_add_str(to, "\r\n");
	}
}

static void send_node_commands(struct cache_nodes *n, size_t i, unsigned count)
{
	links_send_request(n->links, i, count);
}

static void parse_memcached_size_ttl(struct node_op *op, const struct memcache_reply *r)
{
	uint64_t left_s = memcache_flag_number(r, 't', UINT64_MAX);

	op->number = memcache_flag_number(r, 's', 0);
	op->left_ns =
	    left_s > INT64_MAX / CLOCK_NS_PER_SEC ? -1 : (int64_t)left_s * CLOCK_NS_PER_SEC;
}

static void parse_cas_token(struct node_op *op, const struct memcache_reply *r)
{
	op->token.cas = memcache_flag_number(r, 'c', 0);
	op->token.is_set = op->token.cas != 0;
	if (op->token.is_set)
		return;
	op->result = NODE_REFUSED;
	op->is_unfit = true;
	op->value = span_str("it has compare-and-swap turned off: start memcached without -C");
}

static void parse_node_reply(struct cache_nodes *n, size_t i, unsigned k, struct node_op *op)
{
	static const enum node_result results[] = {
	    [MEMCACHE_DONE] = NODE_YES,      [MEMCACHE_MISS] = NODE_NO,
	    [MEMCACHE_NOT_STORED] = NODE_NO, [MEMCACHE_REFUSED] = NODE_REFUSED,
	    [MEMCACHE_STATS] = NODE_YES,     [MEMCACHE_OTHER] = NODE_REFUSED,
	};
	struct memcache_reply r;
	struct err ignored;

	if (!memcache_links_reply(&n->by.memcache, i, k, &r))
		return;
	op->result = results[r.status];
	op->value = op->result == NODE_REFUSED ? r.line : r.value;
	if (op->result != NODE_YES)
		return;
	if (op->verb == NODE_LOOK || op->verb == NODE_RESERVE || op->verb == NODE_PUT) {
		parse_cas_token(op, &r);
	} else if (op->verb == NODE_MEASURE) {
		parse_memcached_size_ttl(op, &r);
	} else if (op->verb == NODE_INCR &&
	           text_get_u64(r.value.p, r.value.len, 0, UINT64_MAX, &op->number, &ignored) < 0) {
		op->result = NODE_REFUSED;
	}
}

static const char *const info[] = {
    "version",    "version",        "curr_items", "items",     "bytes",
    "bytes",      "limit_maxbytes", "bytes_max",  "get_hits",  "hits",
    "get_misses", "misses",         "evictions",  "evictions", NULL};

NODE_KIND(node_memcached, 11211);

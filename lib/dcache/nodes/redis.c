/* redis: translates the commands of the distributed cache for Redis and compatible servers. */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "dcache/nodes/nodes_impl.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"

#define ARGS_MAX 8

/*
 * These scripts emulate compare-and-swap.  The CAS token is the beginning of the value, which
 * differs for every write: a cell has a stamp, and a reservation is a random number.
 */
static const char reserve_script[] = "local v = redis.call('GET', KEYS[1]) "
				     "if v then return v end "
				     "redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) "
				     "return ARGV[1]";

#define FITS "redis.call('GETRANGE', KEYS[1], 0, #ARGV[1] - 1) == ARGV[1] "

static const char put_script[] = "if ARGV[1] ~= '' and not (" FITS ") then return 0 end "
				 "if ARGV[3] == '0' then redis.call('SET', KEYS[1], ARGV[2]) "
				 "else redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3]) end "
				 "return 1";

static const char drop_script[] = "if ARGV[1] ~= '' and not (" FITS ") then return 0 end "
				  "return redis.call('DEL', KEYS[1])";

static const char touch_script[] =
    "if ARGV[1] ~= '0' then return redis.call('PEXPIRE', KEYS[1], ARGV[1]) end "
    "redis.call('PERSIST', KEYS[1]) "
    "return redis.call('EXISTS', KEYS[1])";

/* Returns the counter as text, because a Lua number has only 53 bits of precision. */
static const char incr_script[] =
    "local is_new = redis.call('EXISTS', KEYS[1]) == 0 "
    "redis.call('INCRBY', KEYS[1], ARGV[1]) "
    "if is_new and ARGV[2] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end "
    "return redis.call('GET', KEYS[1])";

static const char measure_script[] =
    "return {redis.call('STRLEN', KEYS[1]), redis.call('PTTL', KEYS[1])}";

static int open_node_links(struct cache_nodes *n, struct err *e)
{
	n->links = &n->by.redis.all;
	n->by.redis.return_error_replies = true;
	if (redis_links_open(&n->by.redis, n->url, e) == 0)
		return 0;
	if (e->code == EOPNOTSUPP)
		e->code = CACHE_UNSUPPORTED;
	return -1;
}

static void close_node_links(struct cache_nodes *n)
{
	redis_links_close(&n->by.redis);
}

static void begin_node_batch(struct cache_nodes *n)
{
	redis_links_clear(&n->by.redis);
}

static void send_node_commands(struct cache_nodes *n, size_t i, unsigned)
{
	redis_links_send(&n->by.redis, i);
}

/* ---- Commands. */

struct redis_args {
	struct span args[ARGS_MAX];
	size_t count;
};

static void add_arg(struct redis_args *c, struct span arg)
{
	c->args[c->count++] = arg;
}

static void begin_redis_eval(struct redis_args *c, const char *script, struct span key)
{
	add_arg(c, span_str("EVAL"));
	add_arg(c, span_str(script));
	add_arg(c, span_str("1"));
	add_arg(c, key);
}

static struct span redis_cas_token(const struct node_op *op)
{
	return (struct span){op->token.head, op->token.is_set ? op->token.head_len : 0};
}

static void add_plain_redis_command(struct redis_args *c, const struct node_op *op, struct span ttl)
{
	static const char *const verbs[] = {
	    [NODE_LOOK] = "GET", [NODE_SET] = "SET", [NODE_GET] = "GET", [NODE_DEL] = "DEL"};

	add_arg(c, span_str(verbs[op->verb]));
	add_arg(c, op->key);
	if (op->verb != NODE_SET)
		return;
	add_arg(c, op->data);
	if (op->ttl_ns > 0) {
		add_arg(c, span_str("PX"));
		add_arg(c, ttl);
	}
}

/*
 * Queues INFO and CLUSTER INFO.  NODE_INFO is always alone in its batch, so it can have two
 * replies.
 */
static void put_info_commands(struct cache_nodes *n, size_t i)
{
	redis_links_add_optional(&n->by.redis, i, (struct span[]){span_str("INFO")}, 1);
	if (n->url->topology != URL_CLUSTER)
		redis_links_add_optional(&n->by.redis, i,
		                         (struct span[]){span_str("CLUSTER"), span_str("INFO")}, 2);
}

static void encode_redis_command(struct cache_nodes *n, size_t i, const struct node_op *op)
{
	int64_t ttl_ms = (op->ttl_ns + CLOCK_NS_PER_MS - 1) / CLOCK_NS_PER_MS;
	struct redis_args c = {.count = 0};
	char ttl_text[24];
	char number[24];
	struct span ttl = {ttl_text,
	                   (size_t)snprintf(ttl_text, sizeof(ttl_text), "%" PRId64, ttl_ms)};

	switch (op->verb) {
	case NODE_RESERVE:
		begin_redis_eval(&c, reserve_script, op->key);
		add_arg(&c, (struct span){number, 16});
		text_put_hex(number, nodes_random(n), 16);
		add_arg(&c, span_str("86400000"));
		break;
	case NODE_PUT:
		begin_redis_eval(&c, put_script, op->key);
		add_arg(&c, redis_cas_token(op));
		add_arg(&c, op->data);
		add_arg(&c, ttl);
		break;
	case NODE_DROP:
		begin_redis_eval(&c, drop_script, op->key);
		add_arg(&c, redis_cas_token(op));
		break;
	case NODE_TOUCH:
		begin_redis_eval(&c, touch_script, op->key);
		add_arg(&c, ttl);
		break;
	case NODE_INCR:
		begin_redis_eval(&c, incr_script, op->key);
		add_arg(&c, (struct span){number, text_put_u64(number, op->number)});
		add_arg(&c, ttl);
		break;
	case NODE_MEASURE:
		begin_redis_eval(&c, measure_script, op->key);
		break;
	case NODE_LOOK:
	case NODE_SET:
	case NODE_GET:
	case NODE_DEL:
		add_plain_redis_command(&c, op, ttl);
		break;
	case NODE_INFO:
		put_info_commands(n, i);
		return;
	}
	redis_links_add(&n->by.redis, i, c.args, c.count);
}

static void encode_node_command(struct cache_nodes *n, size_t i, const struct node_op *op)
{
	char key[REDIS_KEY_PREFIX_MAX + CACHE_KEY_MAX];
	const char *prefix = redis_key_prefix(n->url);
	char *end = mempcpy(key, prefix, strlen(prefix));
	struct node_op prefixed = *op;

	assert(op->key.len <= CACHE_KEY_MAX);
	if (op->key.len > 0)
		end = mempcpy(end, op->key.p, op->key.len);
	prefixed.key = (struct span){key, (size_t)(end - key)};
	encode_redis_command(n, i, &prefixed);
}

/* ---- Results. */

static void set_redis_cas_token(struct node_op *op, struct span value)
{
	op->token.is_set = true;
	op->token.head_len = value.len < CELL_LEN ? value.len : CELL_LEN;
	memcpy(op->token.head, value.p, op->token.head_len);
}

static void parse_redis_size_ttl(struct node_op *op, const redisReply *r)
{
	if (r->elements != 2 || r->element[0]->type != REDIS_REPLY_INTEGER ||
	    r->element[1]->type != REDIS_REPLY_INTEGER) {
		op->result = NODE_REFUSED;
		return;
	}
	op->number = (uint64_t)r->element[0]->integer;
	op->left_ns = r->element[1]->integer < 0 ? -1 : r->element[1]->integer * CLOCK_NS_PER_MS;
	op->result = r->element[1]->integer == -2 ? NODE_NO : NODE_YES;
}

static bool has_info_line(const redisReply *r, const char *line)
{
	return r != NULL && r->type == REDIS_REPLY_STRING && r->str != NULL &&
	       strstr(r->str, line) != NULL;
}

/*
 * Interprets the replies to INFO and CLUSTER INFO.  `cluster` is NULL if the URL names a Cluster.
 * A Cluster of one node has all keys, so it also works as a single server.
 */
static void parse_redis_info(struct node_op *op, const redisReply *info, const redisReply *cluster)
{
	op->result = NODE_REFUSED;
	op->value = (struct span){info->str, info->str != NULL ? (size_t)info->len : 0};
	if (has_info_line(info, "_mode:sentinel\r")) {
		op->value =
		    span_str("it is a Redis Sentinel, which needs redis+sentinel://HOST/NAME");
	} else if (has_info_line(cluster, "\ncluster_size:") &&
	           !has_info_line(cluster, "\ncluster_size:1\r")) {
		op->value = span_str(REDIS_CLUSTER_ADVICE);
	} else if (info->type == REDIS_REPLY_STRING) {
		op->result = NODE_YES;
	} else if (info->type == REDIS_REPLY_ERROR &&
	           (redis_classify_error(info->str) == REDIS_ERROR_RIGHTS ||
	            redis_classify_error(info->str) == REDIS_ERROR_COMMAND)) {
		op->result = NODE_YES; /* The server works; it only refuses INFO. */
		op->value = span_str("");
	}
}

static void parse_node_reply(struct cache_nodes *n, size_t i, unsigned k, struct node_op *op)
{
	const redisReply *r = redis_links_reply(&n->by.redis, i, k);
	struct err ignored;

	if (r == NULL)
		return;
	if (op->verb == NODE_INFO) {
		parse_redis_info(op, r, redis_links_reply(&n->by.redis, i, k + 1));
		return;
	}
	switch (r->type) {
	case REDIS_REPLY_STRING:
		op->result = NODE_YES;
		op->value = (struct span){r->str, (size_t)r->len};
		if (op->verb == NODE_LOOK || op->verb == NODE_RESERVE)
			set_redis_cas_token(op, op->value);
		if (op->verb == NODE_INCR && text_get_u64(op->value.p, op->value.len, 0, UINT64_MAX,
		                                          &op->number, &ignored) < 0)
			op->result = NODE_REFUSED;
		break;
	case REDIS_REPLY_INTEGER:
		op->result = r->integer > 0 ? NODE_YES : NODE_NO;
		if (op->verb == NODE_PUT && op->result == NODE_YES)
			set_redis_cas_token(op, op->data);
		break;
	case REDIS_REPLY_STATUS:
		op->result = NODE_YES;
		break;
	case REDIS_REPLY_ARRAY:
		parse_redis_size_ttl(op, r);
		break;
	case REDIS_REPLY_NIL:
		op->result = NODE_NO;
		break;
	default:
		op->result = NODE_REFUSED;
		op->value = (struct span){r->str, r->str != NULL ? (size_t)r->len : 0};
		break;
	}
}

static const char *const info[] = {"redis_version", "version",      "used_memory",
                                   "bytes",         "maxmemory",    "bytes_max",
                                   "keyspace_hits", "hits",         "keyspace_misses",
                                   "misses",        "evicted_keys", "evictions",
                                   "role",          "role",         NULL};

NODE_KIND(node_redis, REDIS_PORT);

/*
 * nodes: opens the store on several memcached or Redis servers, and implements its tags and
 * statistics.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json_out.h"
#include "base/prng.h"
#include "base/text.h"
#include "dcache/nodes/nodes_impl.h"
#include "os/clock.h"
#include "os/rand.h"

#define TIMEOUT_NS     (250 * CLOCK_NS_PER_MS)
#define TIMEOUT_MAX_NS (60 * CLOCK_NS_PER_SEC)
#define INFO_LINE_MAX  60

void nodes_format_name(const struct cache_nodes *n, size_t i, char ret[NODES_NAME_MAX])
{
	const struct url_host *h = &n->url->host[i];

	snprintf(ret, NODES_NAME_MAX, strchr(h->name, ':') != NULL ? "[%s]:%u" : "%s:%u", h->name,
	         h->port != 0 ? h->port : n->kind->port);
}

uint64_t nodes_random(struct cache_nodes *n)
{
	return prng_next(&n->random) | 1;
}

uint64_t nodes_now_us(void)
{
	return (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_US);
}

/* ---- Parameters of the URL. */

static int fail_param(const char *name, const char *value, const char *want, struct err *e)
{
	return err_set(e, CACHE_UNSUPPORTED, "?%s=%s: expected %s", name, value, want);
}

static int parse_copies_param(struct cache_nodes *n, struct err *e)
{
	const char *text = url_param(n->url, "copies");
	struct err ignored;
	uint64_t copies = 1;

	if (text != NULL && text_u64(text, 1, NODES_COPIES_MAX, &copies, &ignored) < 0)
		return fail_param("copies", text, "1 to 4", e);
	if (copies > n->count)
		return err_set(e, CACHE_UNSUPPORTED, "?copies=%s: the URL lists only %zu server%s",
		               text, n->count, n->count == 1 ? "" : "s");
	n->copies = copies;
	return 0;
}

static int parse_timeout_param(struct cache_nodes *n, struct err *e)
{
	const char *text = url_param(n->url, "timeout");
	struct err ignored;
	uint64_t ns = TIMEOUT_NS;

	if (text != NULL &&
	    (text_duration_ns(text, &ns, &ignored) < 0 || ns == 0 || ns > TIMEOUT_MAX_NS))
		return fail_param("timeout", text, "a duration of up to a minute", e);
	n->timeout_ns = (int64_t)ns;
	n->has_user_timeout = text != NULL;
	n->cache.user_timeout_ns = text != NULL ? n->timeout_ns : 0;
	return 0;
}

static int parse_hash_param(const struct cache_nodes *n, enum place_hash *ret, struct err *e)
{
	static const char *const names[] = {[PLACE_RENDEZVOUS] = "rendezvous",
	                                    [PLACE_KETAMA] = "ketama",
	                                    [PLACE_KETAMA_PLAIN] = "ketama-plain",
	                                    [PLACE_MODULA] = "modula"};
	const char *text = url_param(n->url, "hash");

	for (size_t i = 0; i < COUNT(names); i++)
		if (strcmp(text != NULL ? text : names[PLACE_RENDEZVOUS], names[i]) == 0) {
			*ret = (enum place_hash)i;
			return 0;
		}
	return fail_param("hash", text, "rendezvous, ketama, ketama-plain or modula", e);
}

/* Parses the parameter `weights`, such as "1,2,3", which has one number for each node. */
static int parse_weights_param(const struct cache_nodes *n, struct place_node *nodes, struct err *e)
{
	const char *text = url_param(n->url, "weights");
	const char *at = text;

	for (size_t i = 0; at != NULL && i < n->count; i++) {
		size_t len = strcspn(at, ",");
		struct err ignored;
		uint64_t weight;

		if (text_get_u64(at, len, 1, PLACE_WEIGHT_MAX, &weight, &ignored) < 0 ||
		    (at[len] == '\0') != (i + 1 == n->count))
			return fail_param("weights", text, "a number for each node, such as 1,2,3",
			                  e);
		nodes[i].weight = (uint32_t)weight;
		at += len + 1;
	}
	return 0;
}

static int check_nodes_url(const struct cache_nodes *n, struct err *e)
{
	if (n->count > 1 && url_param(n->url, "socket") != NULL)
		return err_set(e, CACHE_UNSUPPORTED, "?socket requires a URL with only one server");
	for (size_t i = 0; i < n->count; i++)
		for (size_t k = 0; k < i; k++)
			if (n->url->host[i].port == n->url->host[k].port &&
			    strcmp(n->url->host[i].name, n->url->host[k].name) == 0)
				return err_set(e, CACHE_UNSUPPORTED,
				               "the node '%s' is listed twice",
				               n->url->host[i].name);
	return 0;
}

static int init_key_placement(struct cache_nodes *n, struct err *e)
{
	struct place_node nodes[URL_HOSTS_MAX];
	enum place_hash hash = PLACE_RENDEZVOUS;

	for (size_t i = 0; i < n->count; i++) {
		const struct url_host *h = &n->url->host[i];

		nodes[i] = (struct place_node){h->name, h->port != 0 ? h->port : n->kind->port, 1};
	}
	if (parse_weights_param(n, nodes, e) < 0 || parse_hash_param(n, &hash, e) < 0)
		return -1;
	return place_init(&n->place, hash, nodes, n->count, e);
}

/* ---- Opening and closing. */

#define MARK_NAME_MAX 199

/*
 * Builds the key of each node's invalidation mark.  A name that is too long for a key is replaced
 * by its hash.
 */
static void build_mark_keys(struct cache_nodes *n, size_t prefix_len)
{
	for (size_t i = 0; n->copies > 1 && i < n->count; i++) {
		unsigned char sum[HASH_BLAKE2B_LEN];
		char name[NODES_NAME_MAX];
		char *to = n->mark_key[i];

		nodes_format_name(n, i, name);
		if (prefix_len + strlen(name) <= MARK_NAME_MAX) {
			snprintf(to, NODES_KEY_MAX, CACHE_OWN_KEY "void:%.*s", MARK_NAME_MAX, name);
			continue;
		}
		hash_blake2b_256(name, strlen(name), sum);
		memcpy(to, CACHE_OWN_KEY "void:", sizeof(CACHE_OWN_KEY "void:"));
		to += strlen(to);
		for (size_t k = 0; k < sizeof(sum); k++)
			text_put_hex(to + 2 * k, sum[k], 2);
	}
}

static void close_nodes_cache(struct cache *cache)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;

	if (n->links != NULL) {
		nodes_release_lease(cache);
		n->kind->end(n);
	}
	health_close(n);
	place_done(&n->place);
	free(n);
}

static int configure_nodes(struct cache_nodes *n, const struct cache_options *options,
                           struct err *e)
{
	if (check_nodes_url(n, e) < 0 || parse_copies_param(n, e) < 0 ||
	    parse_timeout_param(n, e) < 0)
		return -1;
	if (n->copies > 1 && (options->needs & CACHE_NEEDS_INCR) != 0)
		return err_set(e, CACHE_UNSUPPORTED,
		               "counters are not supported with copies=%zu, because the copies "
		               "could differ: use a store with copies=1, or a directory",
		               n->copies);
	if (rand_bytes(&n->random, sizeof(n->random), e) < 0 || init_key_placement(n, e) < 0)
		return -1;
	build_mark_keys(n, options->prefix.len);
	return n->kind->start(n, e);
}

static struct cache *open_nodes_cache(const struct url *url, const struct cache_options *options,
                                      struct err *e)
{
	struct cache_nodes *n = calloc(1, sizeof(*n));

	if (n == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	n->cache = (struct cache){.renew_at_ns = INT64_MAX};
	n->url = url;
	n->count = url_server_count(url);
	n->kind = url->scheme == URL_REDIS ? &node_redis : &node_memcached;
	health_open(n, options->host_dir);
	if (configure_nodes(n, options, e) == 0)
		return &n->cache;
	close_nodes_cache(&n->cache);
	return NULL;
}

/* ---- Tags. */

/*
 * Returns the number of a tag, or 0 on error.  A tag is stored as a tombstone, whose version is the
 * number.  Unless only_new is set, the tag gets a new number.
 */
static uint64_t get_or_renew_tag_number(struct cache_nodes *n, const char *name, bool only_new,
                                        int64_t deadline_ns, struct err *e)
{
	char key[NODES_KEY_MAX];
	bool ignored;

	snprintf(key, sizeof(key), CACHE_OWN_KEY "tag:%s", name);
	if (only_new) {
		struct copies_view v;
		int found;

		if (nodes_read_copies(n, span_str(key), false, &v, deadline_ns, e) < 0)
			return 0;
		found = cell_find_current(v.copy, v.count);
		if (found >= 0)
			return v.copy[found].cell.version;
	}
	return nodes_write_tombstone(n, span_str(key), 0, only_new, &ignored, deadline_ns, e);
}

static int nodes_get_tag_numbers(struct cache *c, const char *const *names, size_t count,
                                 uint64_t *ret, int64_t deadline_ns, struct err *e)
{
	for (size_t i = 0; i < count; i++) {
		ret[i] = get_or_renew_tag_number((struct cache_nodes *)c, names[i], true,
		                                 deadline_ns, e);
		if (ret[i] == 0)
			return -1;
	}
	return 0;
}

static int nodes_invalidate_tag(struct cache *c, const char *name, int64_t deadline_ns,
                                struct err *e)
{
	return get_or_renew_tag_number((struct cache_nodes *)c, name, false, deadline_ns, e) == 0
	           ? -1
	           : 0;
}

/* ---- Statistics and health of the nodes. */

/* Returns the value of the line "STAT NAME VALUE" or "NAME:VALUE" in a server's statistics. */
static struct span find_server_statistic(struct span lines, const char *name)
{
	char start[2][INFO_LINE_MAX];

	snprintf(start[0], INFO_LINE_MAX, "STAT %s ", name);
	snprintf(start[1], INFO_LINE_MAX, "\n%s:", name);
	for (size_t i = 0; i < 2; i++) {
		const char *at = memmem(lines.p, lines.len, start[i], strlen(start[i]));
		const char *end;

		if (at == NULL)
			continue;
		at += strlen(start[i]);
		end = memchr(at, '\r', lines.len - (size_t)(at - lines.p));
		if (end != NULL)
			return (struct span){at, (size_t)(end - at)};
	}
	return (struct span){NULL, 0};
}

static void put_server_statistics(struct buf *ret, const struct node_kind *kind, struct span lines)
{
	for (size_t i = 0; kind->info[i] != NULL; i += 2) {
		struct span value = find_server_statistic(lines, kind->info[i]);
		struct err ignored;
		uint64_t number;

		if (value.p == NULL)
			continue;
		if (text_get_u64(value.p, value.len, 0, UINT64_C(1) << 53, &number, &ignored) == 0)
			json_add_u64(ret, kind->info[i + 1], number);
		else
			json_add_span(ret, kind->info[i + 1], value);
	}
}

bool nodes_has_evicted(const struct cache_nodes *n, size_t i)
{
	const struct node_op *op = &n->op[i][0];

	for (const char *const *info = n->kind->info; *info != NULL; info += 2)
		if (op->result == NODE_YES && strcmp(info[1], "evictions") == 0) {
			const struct span count = find_server_statistic(op->value, info[0]);

			return count.len > 0 && !span_is(count, span_str("0"));
		}
	return false;
}

/* Returns the reason why a node cannot be used, or a NULL span if no reason is known. */
static struct span find_node_error(const struct cache_nodes *n, size_t i)
{
	const struct node_op *op = &n->op[i][0];

	if (n->links->servers[i].state == LINK_FAILED)
		return span_str(n->links->servers[i].why.msg);
	if (op->verb == NODE_INFO && op->result == NODE_YES &&
	    span_is(find_server_statistic(op->value, "slave_read_only"), span_str("1")))
		return span_str("it is a read-only replica; use the primary");
	return op->result == NODE_REFUSED ? op->value : (struct span){NULL, 0};
}

static void put_node_status_json(struct cache_nodes *n, size_t i, struct buf *ret)
{
	const struct node_op *op = &n->op[i][0];
	const struct span error = find_node_error(n, i);
	const bool has_looked_up =
	    op->verb == NODE_MEASURE && (op->result == NODE_YES || op->result == NODE_NO);
	const bool is_up = (has_looked_up || op->result == NODE_YES) && error.p == NULL;
	int64_t retry_ns = health_retry_delay_ns(n, i);
	char name[NODES_NAME_MAX];

	nodes_format_name(n, i, name);
	buf_add_char(ret, '{');
	json_add_str(ret, "node",
	             n->url->topology == URL_DIRECT ? name : redis_links_address(&n->by.redis, 0));
	json_add_str(ret, "state", is_up ? "up" : "away");
	if (has_looked_up)
		json_add_bool(ret, "found", op->result == NODE_YES);
	else if (op->result == NODE_YES)
		put_server_statistics(ret, n->kind, op->value);
	if (error.p != NULL)
		json_add_span(ret, "error", error);
	if (retry_ns > 0)
		json_add_u64(ret, "again_ms", (uint64_t)(retry_ns / CLOCK_NS_PER_MS));
	buf_add_str(ret, "}\n");
}

static int nodes_list_servers(struct cache *cache, struct buf *ret, int64_t deadline_ns,
                              struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;

	do {
		nodes_begin_batch(n);
		for (size_t i = 0; i < n->count; i++)
			nodes_add_command(n, i, NODE_INFO, (struct span){NULL, 0});
		(void)nodes_run_batch(n, deadline_ns);
		for (size_t i = 0; i < n->count; i++)
			put_node_status_json(n, i, ret);
	} while (n->url->topology == URL_CLUSTER && redis_links_next_primary(&n->by.redis));
	return buf_ok(ret, e);
}

static int nodes_locate_key(struct cache *cache, struct span key, struct buf *ret,
                            int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	char joined[CACHE_KEY_MAX];
	struct copies_view v = {.key = cache_join_key(joined, cache->prefix, key)};

	v.count = place_find_nodes(&n->place, v.key, n->copies, v.node);
	(void)nodes_send_to_copies(n, &v, ~0u, NODE_MEASURE, v.key, deadline_ns);
	for (size_t i = 0; i < v.count; i++)
		put_node_status_json(n, v.node[i], ret);
	return buf_ok(ret, e);
}

#define CALLS                                                                                     \
	.make = open_nodes_cache, .close = close_nodes_cache, .read = nodes_read_result,          \
	.acquire = nodes_acquire_lease, .renew = nodes_renew_lease, .wait = nodes_wait_for_lease, \
	.write = nodes_write_result, .release = nodes_release_lease,                              \
	.remove = nodes_remove_result, .tags = nodes_get_tag_numbers,                             \
	.invalidate_tag = nodes_invalidate_tag, .values = nodes_execute_ops,                      \
	.stat = nodes_list_servers, .locate = nodes_locate_key,                                   \
	.features = CACHE_NEEDS_RESULTS | CACHE_NEEDS_VALUES | CACHE_NEEDS_INCR |                 \
	            CACHE_NEEDS_TAGS | CACHE_NEEDS_NODES

const struct cache_store cache_memcached_store = {
    .schemes = 1u << URL_MEMCACHED, .name = "memcached://", CALLS};

const struct cache_store cache_redis_store = {
    .schemes = 1u << URL_REDIS, .name = "redis://", CALLS};

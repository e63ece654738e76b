#include "dcache/store.h"

#include <errno.h>
#include <stdlib.h>

#include "base/count.h"

#define CACHE_STORE_ADDRESS(store) &(store),

static const struct cache_store *const stores[] = {CACHE_STORES(CACHE_STORE_ADDRESS)};

/* ---- Errors for unknown stores and missing features. */

/*
 * Appends the names of the stores that support all of `needs`, such as "a directory, memcached://
 * and redis://".
 */
static void put_capable_stores(struct buf *to, unsigned needs, const char *conjunction)
{
	const char *last = NULL;

	for (size_t i = 0; i < COUNT(stores); i++) {
		if ((stores[i]->features & needs) != needs)
			continue;
		if (last != NULL)
			buf_printf(to, "%s%s", to->len > 0 ? ", " : "", last);
		last = stores[i]->name;
	}
	buf_printf(to, "%s%s%c", to->len > 0 ? conjunction : "", last != NULL ? last : "", '\0');
}

static const struct cache_store *find_cache_backend(enum url_scheme scheme, struct err *e)
{
	struct buf names = {0};

	for (size_t i = 0; i < COUNT(stores); i++)
		if ((stores[i]->schemes >> scheme & 1) != 0)
			return stores[i];
	put_capable_stores(&names, 0, " or ");
	if (buf_ok(&names, e) == 0)
		err_set(e, CACHE_UNSUPPORTED, "%s: cannot be used as a cache: use %s",
		        url_scheme_name(scheme), names.data);
	buf_done(&names);
	return NULL;
}

static int check_cache_features(const struct cache_store *store, unsigned needs, struct err *e)
{
	static const struct {
		unsigned need;
		const char *lacks, *others;
	} table[] = {
	    {CACHE_NEEDS_RESULTS, "does not cache the results of commands", "do"},
	    {CACHE_NEEDS_VALUES, "does not keep plain values", "do"},
	    {CACHE_NEEDS_INCR, "has no counters", "can count"},
	    {CACHE_NEEDS_TAGS, "has no tags", "have them"},
	    {CACHE_NEEDS_NODES, "has no nodes", "have them"},
	    {CACHE_NEEDS_KEYS, "does not list keys", "does"},
	    {CACHE_NEEDS_LIST, "does not list results", "do"},
	};
	struct buf names = {0};
	size_t i = 0;

	while (i < COUNT(table) && (needs & ~store->features & table[i].need) == 0)
		i++;
	if (i == COUNT(table))
		return 0;
	put_capable_stores(&names, (needs & CACHE_NEEDS_NODES) != 0 ? needs : table[i].need,
	                   " and ");
	if (buf_ok(&names, e) == 0)
		err_set(e, CACHE_UNSUPPORTED, "this store %s; %s %s", table[i].lacks, names.data,
		        table[i].others);
	buf_done(&names);
	return -1;
}

struct cache *cache_open(const struct url *url, const struct cache_options *options, struct err *e)
{
	const struct cache_store *store = find_cache_backend(url->scheme, e);
	struct cache *c;

	if (store == NULL || check_cache_features(store, options->needs, e) < 0)
		return NULL;
	c = store->make(url, options, e);
	if (c == NULL)
		return NULL;
	c->store = store;
	c->prefix = options->prefix;
	return c;
}

void cache_close(struct cache *c)
{
	if (c != NULL)
		c->store->close(c);
}

/* ---- Plain values under the prefix. */

struct prefixed_key {
	struct span original;
	char joined[CACHE_KEY_MAX];
};

int cache_execute(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns,
                  struct err *e)
{
	struct prefixed_key *keys = calloc(count, sizeof(*keys));

	if (keys == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < count; i++) {
		keys[i].original = ops[i].key;
		ops[i].key = cache_join_key(keys[i].joined, c->prefix, ops[i].key);
	}
	c->store->values(c, ops, count, deadline_ns);
	for (size_t i = 0; i < count; i++)
		ops[i].key = keys[i].original;
	free(keys);
	return 0;
}

int cache_list_keys(struct cache *c, struct span start, struct buf *ret, struct err *e)
{
	char joined[CACHE_KEY_MAX];
	struct buf keys = {0};
	struct err ignored;
	int r;

	if (c->prefix.len + start.len > CACHE_KEY_MAX)
		return 0;
	r = c->store->keys(c, cache_join_key(joined, c->prefix, start), &keys, e);
	for (const char *key = NULL; r >= 0 && span_next_name(buf_span(&keys), &key);) {
		const struct span rest = span_str(key + c->prefix.len);

		/* A user without the prefix can create keys that are invalid with it. */
		if (cache_check_key(rest, &ignored) == 0)
			buf_add(ret, rest.p, rest.len + 1);
	}
	buf_done(&keys);
	return r < 0 ? -1 : buf_ok(ret, e);
}

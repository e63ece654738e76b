#include "net/memcache/memcache_links.h"

#include "base/container_of.h"

#define PORT_DEFAULT 11211

static int read_memcache_reply(struct links *all, size_t i, enum links_reply what, struct err *e)
{
	struct memcache_links *l = container_of(all, struct memcache_links, all);
	struct memcache_replies *a = &l->replies[i];
	struct links_server *k = &all->servers[i];
	struct memcache_reply reply;
	ssize_t n;

	n = memcache_parse_reply((struct span){k->in.data + k->in_used, k->in.len - k->in_used},
	                         &reply, e);
	if (n <= 0)
		return (int)n;
	if (what == LINKS_WANTED)
		a->at[a->count++] = k->in_used;
	k->in_used += (size_t)n;
	return 1;
}

static void clear_memcache_replies(struct links *all, size_t i)
{
	container_of(all, struct memcache_links, all)->replies[i].count = 0;
}

static const struct links_kind memcache_kind = {
    .port = PORT_DEFAULT,
    .read = read_memcache_reply,
    .free_replies = clear_memcache_replies,
    .reset = clear_memcache_replies,
};

void memcache_links_open(struct memcache_links *l, const struct url *url)
{
	links_open(&l->all, &memcache_kind, url);
	for (size_t i = 0; i < URL_HOSTS_MAX; i++)
		l->replies[i].count = 0;
}

bool memcache_links_reply(const struct memcache_links *l, size_t i, unsigned n,
                          struct memcache_reply *ret)
{
	const struct links_server *k = &l->all.servers[i];
	struct err ignored;
	size_t at;

	if (k->state != LINK_REPLIED || n >= l->replies[i].count)
		return false;
	at = l->replies[i].at[n];
	return memcache_parse_reply((struct span){k->in.data + at, k->in.len - at}, ret, &ignored) >
	       0;
}

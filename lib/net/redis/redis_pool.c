/* redis_pool: links that are pointed at whichever servers a router needs. */
#include "net/redis/redis_router.h"

void redis_pool_init(struct redis_pool *p, const struct redis_links *owner)
{
	struct links *all = &p->links.all;

	p->url = (struct url){.scheme = URL_REDIS, .path = "", .hosts = URL_HOSTS_MAX};
	for (size_t i = 0; i < URL_HOSTS_MAX; i++)
		p->url.host[i].name = p->address[i].host;
	p->links.is_pool = true;
	links_open(all, &redis_kind, &p->url);
	/* The router decides whether, and where, a request is sent again. */
	all->is_single = true;
	all->tls = owner->all.tls;
	all->tls_name = owner->all.tls_name;
	/* Servers often announce IP addresses, while their certificate has a name in the URL. */
	all->tls_aliases = owner->all.url;
}

int redis_pool_link(struct redis_pool *p, const struct redis_address *address)
{
	for (size_t i = 0; i < URL_HOSTS_MAX; i++)
		if (redis_address_is(&p->address[i], address))
			return (int)i;
	for (size_t tries = 0; tries < URL_HOSTS_MAX; tries++) {
		const size_t i = p->next_victim++ % URL_HOSTS_MAX;

		if (p->links.commands[i] > 0)
			continue;
		links_disconnect(&p->links.all, i);
		dial_done(&p->links.all.servers[i].dial);
		p->address[i] = *address;
		p->url.host[i].port = address->port;
		return (int)i;
	}
	return -1;
}

bool redis_pool_has_pending(const struct redis_pool *p)
{
	return redis_links_count(&p->links).pending > 0;
}

void redis_pool_abandon(struct redis_pool *p)
{
	for (size_t i = 0; i < p->links.all.count; i++)
		if (p->links.all.servers[i].state == LINK_PENDING)
			links_disconnect(&p->links.all, i);
	redis_links_clear(&p->links);
}

int64_t redis_pool_bytes_transferred(const struct redis_pool *p)
{
	int64_t sum = 0;

	for (size_t i = 0; i < p->links.all.count; i++)
		sum += links_bytes_transferred(&p->links.all, i);
	return sum;
}

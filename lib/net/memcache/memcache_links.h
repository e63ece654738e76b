/*
 * memcache_links: sends a request to several memcached servers in parallel (net/links.h).
 *
 *	links_begin(&l.all)
 *	write commands to links_request_buf(&l.all, i)
 *	links_send_request(&l.all, i, number of commands)
 *	links_poll(&l.all, deadline_ns) until enough servers have replied
 *	memcache_links_reply(), whose results are valid until
 *	links_end(&l.all)
 */
#ifndef SHOAL_NET_MEMCACHE_MEMCACHE_LINKS_H
#define SHOAL_NET_MEMCACHE_MEMCACHE_LINKS_H

#include "net/links.h"
#include "net/memcache/memcache.h"

#define MEMCACHE_LINKS_REPLIES 64 /* Maximum number of replies to one request. */

struct memcache_links {
	struct links all;
	struct memcache_replies {
		/* Offset of each reply in the `in` buffer of the server's link. */
		size_t at[MEMCACHE_LINKS_REPLIES];
		unsigned count;
	} replies[URL_HOSTS_MAX];
};

/*
 * Initializes a link to each host of the URL, which is borrowed.  Release the links with
 * links_close(&l->all).
 */
void memcache_links_open(struct memcache_links *l, const struct url *url);

/*
 * Gets reply number n from server i.  Returns false if the server has not sent all its replies, or
 * there is no such reply.
 */
bool memcache_links_reply(const struct memcache_links *l, size_t i, unsigned n,
                          struct memcache_reply *ret);

#endif

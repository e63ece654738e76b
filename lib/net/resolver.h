/*
 * resolver: finds the addresses of a host without blocking.
 *
 * getaddrinfo(3) may wait half a minute for a name server, so it runs in a thread.  A cancelled
 * lookup leaves its thread to end by itself or with the process.  A numeric address or a Unix
 * socket needs no thread.
 */
#ifndef SHOAL_NET_RESOLVER_H
#define SHOAL_NET_RESOLVER_H

#include <netinet/in.h>
#include <pthread.h>
#include <sys/un.h>

#include "base/err.h"
#include "base/url/url.h"

#define RESOLVER_ADDRESSES_MAX 8

struct net_address {
	union {
		struct sockaddr any;
		struct sockaddr_in in4;
		struct sockaddr_in6 in6;
		struct sockaddr_un un;
	};
	socklen_t len;
};

struct net_addresses {
	size_t count;
	struct net_address at[RESOLVER_ADDRESSES_MAX];
};

/* A zeroed lookup is not in progress. */
struct name_lookup {
	pid_t owner; /* The process that has the thread, or 0. */
	pthread_t thread;
	int fd; /* Becomes readable when the result is ready. */
};

/*
 * Starts to resolve the URL's host with index `host`; `port` is the default port.  Returns 1 if
 * *ret already has the addresses, 0 if the lookup is in progress, or -1 on error.
 *
 * An earlier lookup in l must be for the same host, and is continued.  getaddrinfo(3) asks the
 * second name server only after 5 seconds, so retries with shorter lookups would all fail.
 */
int resolver_begin(struct name_lookup *l, const struct url *url, size_t host, uint16_t port,
                   struct net_addresses *ret, struct err *e);

/*
 * Waits for a lookup.  Returns 1 if *ret has the addresses, 0 at the deadline, or -1 with ENXIO if
 * the name does not exist, or EHOSTUNREACH if it cannot be resolved at the moment.
 */
int resolver_await(struct name_lookup *l, int64_t deadline_ns, struct net_addresses *ret,
                   struct err *e);

/* Abandons the lookup, if it is in progress. */
void resolver_cancel(struct name_lookup *l);

#endif

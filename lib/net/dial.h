/*
 * dial: connects to one host of a URL without blocking.  All clients of stores use it.
 *
 * If an address has not accepted the connection after DIAL_NEXT_MS, the host's next address is
 * tried beside it, and the first connection wins (RFC 8305).
 *
 *	dial_begin()
 *	while dial_continue() returns DIAL_PENDING: poll the descriptors from dial_get_polls()
 */
#ifndef SHOAL_NET_DIAL_H
#define SHOAL_NET_DIAL_H

#include <poll.h>

#include "net/resolver.h"

#define DIAL_NEXT_MS   200
#define DIAL_POLLS_MAX RESOLVER_ADDRESSES_MAX
#define DIAL_PENDING   (-2)

/*
 * TCP keepalive settings: the idle time before the first probe, the interval between probes, and
 * the number of unanswered probes that ends the connection.
 */
#define DIAL_KEEPALIVE_IDLE_S     5
#define DIAL_KEEPALIVE_INTERVAL_S 2
#define DIAL_KEEPALIVE_PROBES     3

/* A zeroed dial is not in progress. */
struct dial {
	struct name_lookup lookup;
	struct net_addresses to;
	size_t next;     /* The index of the next address to try. */
	int64_t next_ns; /* When to try it. */
	struct pollfd attempts[DIAL_POLLS_MAX];
	size_t attempt_count;
};

/* Starts or restarts a dial, with the arguments and errors of resolver_begin(). */
int dial_begin(struct dial *d, const struct url *url, size_t host, uint16_t port, struct err *e);

/*
 * Returns DIAL_PENDING, or ends the dial with a connected, non-blocking, close-on-exec socket or
 * with -1.  The error is that of resolver_await() or of the last address that failed, such as
 * ECONNREFUSED, or ENOENT for a missing Unix socket.
 */
int dial_continue(struct dial *d, struct err *e);

/*
 * Stores the descriptors to poll, at most DIAL_POLLS_MAX, and returns their number.  Lowers
 * *wake_ns if dial_continue() has to be called earlier.
 */
size_t dial_get_polls(const struct dial *d, struct pollfd *ret, int64_t *wake_ns);

bool dial_is_pending(const struct dial *d);
bool dial_is_resolving(const struct dial *d);
/* Closes the attempts to connect, but keeps a lookup for the next dial_begin(). */
void dial_stop(struct dial *d);
void dial_done(struct dial *d); /* Also cancels the lookup. */

/*
 * Dials and waits.  Fails with ETIMEDOUT at the deadline, or connect_ms after the addresses are
 * known.  The caller keeps *lookup for its next dial of this host, and finally cancels it.
 */
int dial_host(struct name_lookup *lookup, const struct url *url, size_t host, uint16_t port,
              int64_t connect_ms, int64_t deadline_ns, struct err *e);

#endif

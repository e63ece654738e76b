/*
 * resolver: resolves a host name with a deadline.
 *
 * getaddrinfo(3) may wait half a minute for a name server, so it runs in a thread.  If the deadline
 * passes, the thread is abandoned, and ends by itself or with the process.  A numeric address needs
 * no thread.
 */
#ifndef SHOAL_NET_RESOLVER_H
#define SHOAL_NET_RESOLVER_H

#include "net/client/httpc_dial.h"

/*
 * Like httpc_resolve(), but fails with ETIMEDOUT at deadline_ns, which is on the clock_mono_ns()
 * clock.
 */
int resolver_resolve(const struct url *url, size_t host, uint16_t port, int64_t deadline_ns,
                     struct httpc_address ret[HTTPC_ADDRESSES_MAX], struct err *e);

#endif

/* httpc_dial: connects to one host of a URL, for httpc.c. */
#ifndef SHOAL_NET_CLIENT_HTTPC_DIAL_H
#define SHOAL_NET_CLIENT_HTTPC_DIAL_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/err.h"
#include "base/url/url.h"
#include "net/client/httpc.h"

/* Formats a host of the URL as "name:port", "[::1]:port" or the path of a Unix socket. */
void httpc_host_name(char to[HTTPC_HOST_MAX], const struct url *url, size_t host, uint16_t port);

/*
 * TCP keepalive settings: the idle time before the first probe, the interval between probes, and
 * the number of unanswered probes that ends the connection.
 */
#define HTTPC_KEEPALIVE_IDLE_S     5
#define HTTPC_KEEPALIVE_INTERVAL_S 2
#define HTTPC_KEEPALIVE_PROBES     3

/*
 * Connects to the URL's host with index `host`, trying each of its addresses.  `port` is the
 * default port.  Returns a non-blocking, close-on-exec stream socket, or -1 with an error such as
 * ETIMEDOUT, ECONNREFUSED, ENOENT (the Unix socket does not exist), EHOSTUNREACH (also if the name
 * cannot be resolved at the moment) or ENXIO (the name does not exist).
 */
int httpc_dial(const struct url *url, size_t host, uint16_t port, int64_t deadline_ns,
               struct err *e);

/* ---- The steps of httpc_dial(), for opening several connections in parallel. */

#define HTTPC_ADDRESSES_MAX 8 /* Maximum number of addresses that are tried for one host. */

struct httpc_address {
	struct sockaddr_storage to;
	socklen_t len;
};

/*
 * Resolves a host of the URL.  Returns the number of addresses, which is at least 1, or -1 with an
 * error as for httpc_dial().
 */
int httpc_resolve(const struct url *url, size_t host, uint16_t port,
                  struct httpc_address ret[HTTPC_ADDRESSES_MAX], struct err *e);
/*
 * Starts connecting to an address, and returns the socket or -1.  Once the socket is writable,
 * httpc_dial_end() returns the result.
 */
int httpc_dial_begin(const struct httpc_address *to, struct err *e);
int httpc_dial_end(int fd, struct err *e);

#endif

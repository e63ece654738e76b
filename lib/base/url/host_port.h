/*
 * host_port: checks the syntax of a HOST:PORT address.
 *
 *	127.0.0.1:8500  db1.example.org:8500  [2001:db8::1]:8500
 *
 * Host names are not resolved, so a valid address may name a host that does not exist.  Pure.
 */
#ifndef SHOAL_BASE_URL_HOST_PORT_H
#define SHOAL_BASE_URL_HOST_PORT_H

#include "base/err.h"

/*
 * Checks that the text has the form HOST:PORT.  Otherwise fails with EINVAL and a message such as
 * "'8500' is not HOST:PORT: the host is missing, as in 127.0.0.1:8500".
 */
int host_port_check(const char *text, struct err *e);

/*
 * Returns true if the text has the form HOST:PORT[,HOST:PORT]..., like a store's URL without a
 * scheme or a path.
 */
bool host_port_is_list(const char *text);

/* Returns true if a host, without brackets and port, is an IP address and not a name. */
bool host_is_numeric(const char *host);

/* Returns true if such a host is localhost, or a loopback address, 0.0.0.0 or ::. */
bool host_is_loopback(const char *host);

#endif

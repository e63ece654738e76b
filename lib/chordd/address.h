/*
 * address: converts a node's network address to and from text such as 10.0.0.1:8510 or
 * [2001:db8::1]:8510.  Pure.
 */
#ifndef SHOAL_CHORDD_ADDRESS_H
#define SHOAL_CHORDD_ADDRESS_H

#include "chordd/ring/message.h"

struct sockaddr;

#define CHORD_ADDRESS_MAX         56
/* The placeholder address of a node that listens only on a Unix socket. */
#define CHORD_PLACEHOLDER_ADDRESS "127.0.0.1:1"

struct chord_address {
	char text[CHORD_ADDRESS_MAX];
};

/* Returns the peer's IP address and port.  The id is not included. */
struct chord_address chord_address_format(const struct chord_peer *p);
/*
 * Parses a numeric IP address and a nonzero port.  Host names are not accepted.  Returns 0, or -1
 * if the text is invalid.
 */
int chord_address_parse(struct span text, struct chord_peer *ret);
/* Copies the IP address and port from a socket address, such as a result of getaddrinfo(3). */
void chord_address_from_sockaddr(struct chord_peer *ret, const struct sockaddr *from);
bool chord_address_equal(const struct chord_peer *a, const struct chord_peer *b);

#endif

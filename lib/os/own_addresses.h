/* own_addresses: lists the IP addresses at which other hosts can reach this host. */
#ifndef SHOAL_OS_OWN_ADDRESSES_H
#define SHOAL_OS_OWN_ADDRESSES_H

#include <stddef.h>

/*
 * Writes the addresses as a C string, separated by spaces, and omits those that do not fit.
 * Loopback and link-local addresses are not listed.  The list is empty after an error.
 */
void own_addresses_list(char *ret, size_t size);

#define OWN_ADDRESS_MAX 64

enum address_place { ADDRESS_ELSEWHERE, ADDRESS_OWN, ADDRESS_LOOPBACK };

/*
 * Finds out whether a name or an address belongs to this host.  If so, writes the numeric address
 * to `ret`.  A name that cannot be resolved is elsewhere.
 */
enum address_place own_addresses_locate(const char *host, char ret[OWN_ADDRESS_MAX]);

#endif

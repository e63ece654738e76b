/* own_addresses: lists the IP addresses at which other hosts can reach this host. */
#ifndef SHOAL_OS_OWN_ADDRESSES_H
#define SHOAL_OS_OWN_ADDRESSES_H

#include <stddef.h>

/*
 * Writes the addresses as a C string, separated by spaces, and omits those that do not fit.
 * Loopback and link-local addresses are not listed.  The list is empty after an error.
 */
void own_addresses_list(char *ret, size_t size);

#endif

#include "os/own_addresses.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

void own_addresses_list(char *ret, size_t size)
{
	struct ifaddrs *all;
	size_t len = 0;

	*ret = '\0';
	if (getifaddrs(&all) < 0)
		return;
	for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next) {
		char text[NI_MAXHOST];

		if (a->ifa_addr == NULL ||
		    (a->ifa_addr->sa_family != AF_INET && a->ifa_addr->sa_family != AF_INET6) ||
		    getnameinfo(a->ifa_addr,
		                a->ifa_addr->sa_family == AF_INET ? sizeof(struct sockaddr_in)
		                                                  : sizeof(struct sockaddr_in6),
		                text, sizeof(text), NULL, 0, NI_NUMERICHOST) != 0)
			continue;
		if (strncmp(text, "127.", 4) != 0 && strncmp(text, "fe80:", 5) != 0 &&
		    strcmp(text, "::1") != 0 && len + 1 + strlen(text) < size)
			len += (size_t)snprintf(ret + len, size - len, "%s%s", len > 0 ? " " : "",
			                        text);
	}
	freeifaddrs(all);
}

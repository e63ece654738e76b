#include "os/own_addresses.h"

#include <ifaddrs.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/span.h"
#include "base/url/host_port.h"

#define LIST_MAX 65536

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
		if (!host_is_loopback(text) && strncmp(text, "fe80:", 5) != 0 &&
		    len + 1 + strlen(text) < size)
			len += (size_t)snprintf(ret + len, size - len, "%s%s", len > 0 ? " " : "",
			                        text);
	}
	freeifaddrs(all);
}

enum address_place own_addresses_locate(const char *host, char ret[OWN_ADDRESS_MAX])
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
	enum address_place place = ADDRESS_ELSEWHERE;
	struct addrinfo *all;
	char own[LIST_MAX];

	*ret = '\0';
	if (getaddrinfo(host, NULL, &hints, &all) != 0)
		return ADDRESS_ELSEWHERE;
	own_addresses_list(own, sizeof(own));
	for (const struct addrinfo *a = all; a != NULL && place == ADDRESS_ELSEWHERE;
	     a = a->ai_next) {
		if (getnameinfo(a->ai_addr, a->ai_addrlen, ret, OWN_ADDRESS_MAX, NULL, 0,
		                NI_NUMERICHOST) != 0)
			continue;
		if (host_is_loopback(ret))
			place = ADDRESS_LOOPBACK;
		for (struct span rest = span_str(own); rest.len > 0;)
			if (span_is(span_cut(&rest, ' '), span_str(ret)))
				place = ADDRESS_OWN;
	}
	freeaddrinfo(all);
	return place;
}

#include "chordd/address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"

#define IP4_AT 12 /* Offset of the IPv4 address within its IPv6-mapped form, ::ffff:a.b.c.d. */

static const unsigned char mapped[IP4_AT] = {[10] = 0xff, [11] = 0xff};

struct chord_address chord_address_format(const struct chord_peer *p)
{
	bool is_ip4 = memcmp(p->ip, mapped, IP4_AT) == 0;
	char ip[INET6_ADDRSTRLEN] = "";
	struct chord_address a = {""};

	(void)inet_ntop(is_ip4 ? AF_INET : AF_INET6, p->ip + (is_ip4 ? IP4_AT : 0), ip, sizeof(ip));
	snprintf(a.text, sizeof(a.text), is_ip4 ? "%s:%u" : "[%s]:%u", ip, p->port);
	return a;
}

int chord_address_parse(struct span text, struct chord_peer *ret)
{
	const char *colon = text.len > 0 ? memrchr(text.p, ':', text.len) : NULL;
	size_t len = colon == NULL ? 0 : (size_t)(colon - text.p);
	bool is_ip6 = len > 2 && text.p[0] == '[' && text.p[len - 1] == ']';
	char ip[INET6_ADDRSTRLEN + 2];
	uint64_t port;
	struct err ignored;

	if (len == 0 || len >= sizeof(ip) ||
	    text_get_u64(colon + 1, text.len - len - 1, 1, UINT16_MAX, &port, &ignored) < 0)
		return -1;
	memcpy(ip, text.p + is_ip6, len);
	ip[len - 2 * (size_t)is_ip6] = '\0';
	memcpy(ret->ip, mapped, IP4_AT);
	ret->port = (uint16_t)port;
	return inet_pton(is_ip6 ? AF_INET6 : AF_INET, ip, ret->ip + (is_ip6 ? 0 : IP4_AT)) == 1
	           ? 0
	           : -1;
}

void chord_address_from_sockaddr(struct chord_peer *ret, const struct sockaddr *from)
{
	if (from->sa_family == AF_INET6) {
		struct sockaddr_in6 in;

		memcpy(&in, from, sizeof(in));
		memcpy(ret->ip, &in.sin6_addr, sizeof(ret->ip));
		ret->port = ntohs(in.sin6_port);
	} else {
		struct sockaddr_in in;

		memcpy(&in, from, sizeof(in));
		memcpy(ret->ip, mapped, IP4_AT);
		memcpy(ret->ip + IP4_AT, &in.sin_addr, 4);
		ret->port = ntohs(in.sin_port);
	}
}

bool chord_address_equal(const struct chord_peer *a, const struct chord_peer *b)
{
	return a->port == b->port && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

/*
 * resolver_preload: simulates faults of a name server.
 *
 * usage: [FAULT_NAMES=none|first-dead|slow] LD_PRELOAD=resolver_preload.so COMMAND
 *
 * Each lookup fails with EAI_AGAIN after two minutes.  With "none", it fails at once with
 * EAI_NONAME.  With "first-dead", each name has an address that drops all packets, followed by
 * 127.0.0.1.  "slow" gives these addresses after 5.5 seconds, as if a name server were down.
 */
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct two_addresses {
	struct addrinfo info[2];
	struct sockaddr_in at[2];
};

/* Linux drops requests for a connection while the listener's queue is full. */
static bool open_dead_port(struct sockaddr_in *at)
{
	const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	const int client = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof(*at);

	return bind(listener, (struct sockaddr *)at, len) == 0 && listen(listener, 0) == 0 &&
	       getsockname(listener, (struct sockaddr *)at, &len) == 0 &&
	       connect(client, (struct sockaddr *)at, len) == 0;
}

static int resolve_with_dead_address(const char *service, struct addrinfo **ret)
{
	struct two_addresses *both = calloc(1, sizeof(*both));

	if (both == NULL)
		return EAI_MEMORY;
	for (size_t i = 0; i < 2; i++) {
		both->at[i] = (struct sockaddr_in){.sin_family = AF_INET,
		                                   .sin_addr = {htonl(INADDR_LOOPBACK)}};
		both->info[i] = (struct addrinfo){.ai_family = AF_INET,
		                                  .ai_socktype = SOCK_STREAM,
		                                  .ai_addrlen = sizeof(both->at[i]),
		                                  .ai_addr = (struct sockaddr *)&both->at[i]};
	}
	both->info[0].ai_next = &both->info[1];
	both->at[1].sin_port = htons((uint16_t)strtoul(service, NULL, 10));
	if (!open_dead_port(&both->at[0]))
		abort();
	*ret = both->info;
	return 0;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **ret)
{
	const char *fault = getenv("FAULT_NAMES");

	(void)name, (void)hints;
	if (fault != NULL && strcmp(fault, "slow") == 0)
		usleep(5500000);
	if (fault != NULL)
		return strcmp(fault, "none") == 0 ? EAI_NONAME
		                                  : resolve_with_dead_address(service, ret);
	sleep(120);
	return EAI_AGAIN;
}

void freeaddrinfo(struct addrinfo *all)
{
	free(all);
}

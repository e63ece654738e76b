/*
 * resolver_preload: simulates a name server that times out, or that knows no names.
 *
 * usage: [FAULT_NAMES=none] LD_PRELOAD=resolver_preload.so COMMAND
 *
 * Each lookup fails with EAI_AGAIN after two minutes.  With FAULT_NAMES=none, it fails at once with
 * EAI_NONAME.
 */
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **ret)
{
	(void)name, (void)service, (void)hints, (void)ret;
	if (getenv("FAULT_NAMES") != NULL)
		return EAI_NONAME;
	sleep(120);
	return EAI_AGAIN;
}

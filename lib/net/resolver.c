#include "net/resolver.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/thread.h"
#include "os/wait.h"

/* The thread owns the query and replies through a pipe, so it shares no memory with its caller. */
struct name_query {
	int reply_fd;
	char name[URL_HOST_LEN_MAX + 1];
	char port[8];
};

struct name_reply {
	int status; /* The result of getaddrinfo(3). */
	struct net_addresses found;
};

static_assert(sizeof(struct name_reply) <= PIPE_BUF, "the reply is written in one piece");

static void *run_name_query(void *arg)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct name_query *q = arg;
	struct addrinfo *all = NULL;
	struct name_reply reply;

	memset(&reply, 0, sizeof(reply));
	reply.status = getaddrinfo(q->name, q->port, &hints, &all);
	for (const struct addrinfo *a = all;
	     a != NULL && reply.found.count < RESOLVER_ADDRESSES_MAX; a = a->ai_next) {
		struct net_address *to = &reply.found.at[reply.found.count++];

		memcpy(to, a->ai_addr, a->ai_addrlen);
		to->len = a->ai_addrlen;
	}
	if (all != NULL)
		freeaddrinfo(all);
	(void)wait_write(q->reply_fd, &reply, sizeof(reply));
	close(q->reply_fd);
	free(q);
	return NULL;
}

/* The thread blocks all signals, including the SIGPIPE of its reply after a cancellation. */
static int start_lookup_thread(struct name_lookup *l, const char *name, uint16_t port,
                               struct err *e)
{
	struct name_query *q = calloc(1, sizeof(*q));
	int ends[2], r;

	if (q == NULL || pipe2(ends, O_CLOEXEC) < 0) {
		free(q);
		return err_sys(e, "start a DNS lookup");
	}
	q->reply_fd = ends[1];
	snprintf(q->name, sizeof(q->name), "%s", name);
	snprintf(q->port, sizeof(q->port), "%u", port);
	r = thread_start(&l->thread, run_name_query, q);
	if (r != 0) {
		close(ends[0]);
		close(ends[1]);
		free(q);
		return err_set(e, EHOSTUNREACH, "start a DNS lookup: %s", strerror(r));
	}
	l->fd = ends[0];
	l->owner = getpid();
	return 0;
}

int resolver_begin(struct name_lookup *l, const struct url *url, size_t host, uint16_t port,
                   struct net_addresses *ret, struct err *e)
{
	const struct url_host *h = &url->host[host];
	struct net_address *to = &ret->at[0];

	/* A forked child lacks the thread of its parent's lookup. */
	if (l->owner != 0 && l->owner == getpid()) {
		const int r = resolver_await(l, 0, ret, e);

		if (r >= 0)
			return r;
	}
	resolver_cancel(l);
	memset(to, 0, sizeof(*to));
	if (h->port != 0)
		port = h->port;
	if (url->scheme == URL_UNIX) {
		assert(strlen(url->path) < sizeof(to->un.sun_path));
		memcpy(to->un.sun_path, url->path, strlen(url->path));
		to->un.sun_family = AF_UNIX;
		to->len = sizeof(to->un);
	} else if (inet_pton(AF_INET, h->name, &to->in4.sin_addr) == 1) {
		to->in4.sin_family = AF_INET;
		to->in4.sin_port = htons(port);
		to->len = sizeof(to->in4);
	} else if (inet_pton(AF_INET6, h->name, &to->in6.sin6_addr) == 1) {
		to->in6.sin6_family = AF_INET6;
		to->in6.sin6_port = htons(port);
		to->len = sizeof(to->in6);
	} else {
		return start_lookup_thread(l, h->name, port, e);
	}
	ret->count = 1;
	return 1;
}

int resolver_await(struct name_lookup *l, int64_t deadline_ns, struct net_addresses *ret,
                   struct err *e)
{
	const int ready = wait_readable(l->fd, deadline_ns, e);
	struct name_reply reply = {.status = EAI_FAIL};

	if (ready <= 0)
		return ready;
	(void)wait_read(l->fd, &reply, sizeof(reply));
	pthread_join(l->thread, NULL);
	close(l->fd);
	l->owner = 0;
	*ret = reply.found;
	if (reply.status == 0)
		return 1;
	return err_set(
	    e, reply.status == EAI_NONAME || reply.status == EAI_NODATA ? ENXIO : EHOSTUNREACH,
	    "%s%s", gai_strerror(reply.status),
	    access("/etc/resolv.conf", F_OK) < 0
		? ": there is no /etc/resolv.conf here; create it, or use an IP address"
		: "");
}

void resolver_cancel(struct name_lookup *l)
{
	if (l->owner == 0)
		return;
	if (l->owner == getpid())
		pthread_detach(l->thread);
	close(l->fd);
	l->owner = 0;
}

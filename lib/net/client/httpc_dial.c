#include "net/client/httpc_dial.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/wait.h"

/*
 * Delay before retrying connect() when a Unix socket's listen queue is full.  There is no way to
 * wait for the queue to have room.
 */
#define FULL_QUEUE_PAUSE_MS 5

void httpc_host_name(char to[HTTPC_HOST_MAX], const struct url *url, size_t host, uint16_t port)
{
	const struct url_host *h = &url->host[host];

	if (url->scheme == URL_UNIX)
		snprintf(to, HTTPC_HOST_MAX, "%s", url->path);
	else
		snprintf(to, HTTPC_HOST_MAX, strchr(h->name, ':') != NULL ? "[%s]:%u" : "%s:%u",
		         h->name, h->port != 0 ? h->port : port);
}

int httpc_dial_end(int fd, struct err *e)
{
	socklen_t len = sizeof(int);
	int why = 0;

	if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &why, &len) < 0)
		return err_sys(e, "connect");
	errno = why;
	return why == 0 ? 0 : err_sys(e, "connect");
}

/*
 * Waits for a non-blocking connect() to finish.  Returns 0 if the connection is established, or -1
 * on error.
 */
static int await_connection(int fd, int64_t deadline_ns, struct err *e)
{
	struct pollfd p = {.fd = fd, .events = POLLOUT};
	int n = wait_ready(&p, 1, deadline_ns, e);

	if (n == 0)
		return err_set(e, ETIMEDOUT, "connect: timed out");
	return n < 0 ? -1 : httpc_dial_end(fd, e);
}

static int connect_socket(int fd, const struct sockaddr *to, socklen_t len, int64_t deadline_ns,
                          struct err *e)
{
	while (connect(fd, to, len) < 0) {
		if (errno == EINPROGRESS || errno == EINTR)
			return await_connection(fd, deadline_ns, e);
		if (errno != EAGAIN)
			return err_sys(e, "connect");
		if (clock_mono_ns() >= deadline_ns)
			return err_set(e, ETIMEDOUT,
			               "connect: the server's connection queue is full");
		if (wait_ready(NULL, 0, wait_deadline_ms(FULL_QUEUE_PAUSE_MS), e) < 0)
			return -1;
	}
	return 0;
}

/* ---- Addresses. */

static void set_unix_address(struct httpc_address *to, const char *path)
{
	struct sockaddr_un *at = (struct sockaddr_un *)&to->to;
	size_t len = strlen(path);

	assert(len < sizeof(at->sun_path));
	at->sun_family = AF_UNIX;
	memcpy(at->sun_path, path, len + 1);
	to->len = sizeof(*at);
}

/*
 * Parses a numeric IPv4 or IPv6 address, and returns false if `name` is neither.  This avoids
 * getaddrinfo(3), which opens files and a socket even for a numeric address.
 */
static bool parse_numeric_address(struct httpc_address *to, const char *name, uint16_t port)
{
	struct sockaddr_in *in4 = (struct sockaddr_in *)&to->to;
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&to->to;

	if (inet_pton(AF_INET, name, &in4->sin_addr) == 1) {
		in4->sin_family = AF_INET;
		in4->sin_port = htons(port);
		to->len = sizeof(*in4);
		return true;
	}
	if (inet_pton(AF_INET6, name, &in6->sin6_addr) != 1)
		return false;
	in6->sin6_family = AF_INET6;
	in6->sin6_port = htons(port);
	to->len = sizeof(*in6);
	return true;
}

static int resolve_name(struct httpc_address to[HTTPC_ADDRESSES_MAX], const char *name,
                        uint16_t port, struct err *e)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *all = NULL;
	char service[8];
	int count = 0;
	int why;

	snprintf(service, sizeof(service), "%u", port);
	why = getaddrinfo(name, service, &hints, &all);
	if (why != 0)
		return err_set(
		    e, why == EAI_NONAME || why == EAI_NODATA ? ENXIO : EHOSTUNREACH, "%s%s",
		    gai_strerror(why),
		    access("/etc/resolv.conf", F_OK) < 0
			? ": there is no /etc/resolv.conf here; create it, or use an IP address"
			: "");
	for (struct addrinfo *a = all; a != NULL && count < HTTPC_ADDRESSES_MAX; a = a->ai_next) {
		memcpy(&to[count].to, a->ai_addr, a->ai_addrlen);
		to[count++].len = a->ai_addrlen;
	}
	freeaddrinfo(all);
	return count;
}

int httpc_resolve(const struct url *url, size_t host, uint16_t port,
                  struct httpc_address ret[HTTPC_ADDRESSES_MAX], struct err *e)
{
	const struct url_host *h = &url->host[host];

	ret[0] = (struct httpc_address){.len = 0};
	if (url->scheme == URL_UNIX) {
		set_unix_address(&ret[0], url->path);
		return 1;
	}
	if (h->port != 0)
		port = h->port;
	return parse_numeric_address(&ret[0], h->name, port) ? 1
	                                                     : resolve_name(ret, h->name, port, e);
}

/* ---- Connections. */

/*
 * Enables TCP keepalive.  A host that loses power or its network does not close its connections,
 * and a long poll sends nothing that would reveal the loss.  Errors are ignored; the call then
 * relies on its deadline alone.
 */
static void enable_tcp_keepalive(int fd)
{
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){HTTPC_KEEPALIVE_IDLE_S},
	                 sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){HTTPC_KEEPALIVE_INTERVAL_S},
	                 sizeof(int));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){HTTPC_KEEPALIVE_PROBES}, sizeof(int));
}

static int open_socket(const struct httpc_address *to, struct err *e)
{
	int fd = socket(to->to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return err_sys(e, "socket");
	if (to->to.ss_family != AF_UNIX) {
		(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
		enable_tcp_keepalive(fd);
	}
	return fd;
}

int httpc_dial_begin(const struct httpc_address *to, struct err *e)
{
	int fd = open_socket(to, e);

	if (fd < 0 || connect(fd, (const struct sockaddr *)&to->to, to->len) == 0 ||
	    errno == EINPROGRESS)
		return fd;
	(void)err_sys(e, "connect");
	close(fd);
	return -1;
}

int httpc_dial(const struct url *url, size_t host, uint16_t port, int64_t deadline_ns,
               struct err *e)
{
	struct httpc_address to[HTTPC_ADDRESSES_MAX];
	int count = httpc_resolve(url, host, port, to, e);

	for (int i = 0; i < count; i++) {
		int fd = open_socket(&to[i], e);

		if (fd < 0)
			return -1;
		if (connect_socket(fd, (const struct sockaddr *)&to[i].to, to[i].len, deadline_ns,
		                   e) == 0)
			return fd;
		close(fd);
	}
	return -1;
}

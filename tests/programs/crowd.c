/*
 * crowd: opens many idle or slow connections to a local port.
 *
 * usage: crowd [-s | -t] COUNT PORT
 *
 * Opens COUNT connections to 127.0.0.1:PORT in sequence, and then prints "COUNT connected".  By
 * default they send nothing.  With -s, each sends the start of an HTTP request, and then another
 * header byte every ROUND_MS.  -t does the same with a TLS handshake.  The connections stay open
 * until SIGTERM or the end of stdin.  Connections that the server closes are not reported.
 */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "os/limit.h"

#define ROUND_MS 200

static const char head[] = "PUT /v1/kv/x HTTP/1.1\r\nHost: a\r\nX-Slow: ";
/* The start of a TLS record of 256 bytes, which holds a ClientHello of 252 bytes. */
static const char hello[] = "\x16\3\1\1\0\1\0\0\xfc\3\3";

/* The source address changes every 20000 connections, to avoid running out of ephemeral ports. */
static int connect_to_port(int port, size_t i)
{
	const struct sockaddr_in from = {.sin_family = AF_INET,
	                                 .sin_addr.s_addr = htonl(0x7f000002u + i / 20000)};
	const struct sockaddr_in to = {.sin_family = AF_INET,
	                               .sin_port = htons((uint16_t)port),
	                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || bind(fd, (const struct sockaddr *)&from, sizeof(from)) < 0 ||
	    connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0) {
		perror("crowd");
		exit(1);
	}
	return fd;
}

int main(int argc, char **argv)
{
	bool tls = argc == 4 && strcmp(argv[1], "-t") == 0;
	bool slow = tls || (argc == 4 && strcmp(argv[1], "-s") == 0);
	struct pollfd in = {.fd = 0, .events = POLLIN};
	size_t count;
	int port;
	int *fds;

	if (argc != 3 + slow) {
		fputs("usage: crowd [-s | -t] COUNT PORT\n", stderr);
		return 64;
	}
	count = strtoul(argv[1 + slow], NULL, 10);
	port = (int)strtol(argv[2 + slow], NULL, 10);
	if (limit_raise_files() < count + 10) {
		fprintf(stderr, "crowd: too few descriptors for %zu connections\n", count);
		return 71;
	}
	fds = calloc(count, sizeof(*fds));
	if (fds == NULL)
		return 71;
	for (size_t i = 0; i < count; i++) {
		fds[i] = connect_to_port(port, i);
		if (slow)
			(void)send(fds[i], tls ? hello : head,
			           (tls ? sizeof(hello) : sizeof(head)) - 1,
			           MSG_NOSIGNAL | MSG_DONTWAIT);
	}
	printf("%zu connected\n", count);
	fflush(stdout);
	while (poll(&in, 1, slow ? ROUND_MS : -1) == 0)
		for (size_t i = 0; i < count; i++)
			(void)send(fds[i], "x", 1, MSG_NOSIGNAL | MSG_DONTWAIT);
	free(fds);
	return 0;
}

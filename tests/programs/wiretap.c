/*
 * wiretap: forwards TCP connections, and records the bytes in both directions.
 *
 * usage: wiretap PORT-FILE TARGET-PORT
 *
 * It listens on a port of 127.0.0.1, which it writes to PORT-FILE, and forwards one connection at a
 * time.  For connection N, counted from 0, the file up.N gets the client's bytes and down.N the
 * server's bytes.  Both files are complete when the client sees the connection close.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define MUST(x)                                 \
	do {                                    \
		if (!(x)) {                     \
			perror("wiretap: " #x); \
			exit(71);               \
		}                               \
	} while (0)

static int listen_somewhere(const char *port_file)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	FILE *f;

	MUST(fd >= 0 && bind(fd, (struct sockaddr *)&a, len) == 0 && listen(fd, 8) == 0);
	MUST(getsockname(fd, (struct sockaddr *)&a, &len) == 0);
	MUST((f = fopen("wiretap.tmp", "we")) != NULL);
	fprintf(f, "%u\n", ntohs(a.sin_port));
	MUST(fclose(f) == 0 && rename("wiretap.tmp", port_file) == 0);
	return fd;
}

static int connect_to_port(unsigned long port)
{
	struct sockaddr_in a = {.sin_family = AF_INET,
	                        .sin_port = htons((uint16_t)port),
	                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	MUST(fd >= 0 && connect(fd, (struct sockaddr *)&a, sizeof(a)) == 0);
	return fd;
}

static int open_recording(const char *way, unsigned n)
{
	char name[32];
	int fd;

	snprintf(name, sizeof(name), "%s.%u", way, n);
	fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	MUST(fd >= 0);
	return fd;
}

/* Records and forwards the available bytes.  Returns 0 if either side has closed. */
static int forward_bytes(int from, int to, int file)
{
	char bytes[65536];
	ssize_t n = recv(from, bytes, sizeof(bytes), 0);

	if (n > 0)
		MUST(write(file, bytes, (size_t)n) == n);
	/* A failed send is not an error, because the receiver may have closed. */
	return n > 0 && send(to, bytes, (size_t)n, MSG_NOSIGNAL) == n;
}

int main(int argc, char **argv)
{
	int listener;

	if (argc != 3) {
		fputs("usage: wiretap PORT-FILE TARGET-PORT\n", stderr);
		return 64;
	}
	listener = listen_somewhere(argv[1]);
	for (unsigned n = 0;; n++) {
		int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
		int server = connect_to_port(strtoul(argv[2], NULL, 10));
		int up = open_recording("up", n);
		int down = open_recording("down", n);
		struct pollfd p[2] = {{.fd = client, .events = POLLIN},
		                      {.fd = server, .events = POLLIN}};

		MUST(client >= 0);
		do {
			MUST(poll(p, 2, -1) > 0);
		} while ((p[0].revents == 0 || forward_bytes(client, server, up)) &&
		         (p[1].revents == 0 || forward_bytes(server, client, down)));
		close(up);
		close(down);
		close(server);
		close(client);
	}
}

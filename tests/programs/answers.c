/*
 * answers: an HTTP server that sends the replies listed in a file.
 *
 * usage: answers PORT SCRIPT LOG
 *
 * It listens on a port of 127.0.0.1, and then writes its number to the file PORT.  Each request
 * takes the next line of SCRIPT, and the last line repeats for all later requests:
 *
 *	201 {"id":7}              a status, and the body
 *	429 Retry-After: 1        a status, and a header (recognized by a ':' before any brace)
 *	reset                     the request is read, then the connection is reset
 *	hang                      no reply; waits until the client closes
 *	file NAME                 the bytes of this file, whatever they are
 *	late 201 {"id":7}         replies after the file SCRIPT is removed
 *	keep 201 {"id":7}         the connection stays open for the next request
 *
 * LOG gets a line for each request before the reply: method, target, Idempotency-Key and body.
 * With $ANSWERS_LOG_AUTHORIZATION that header follows on a line of its own.
 * The server runs until it is killed.
 */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/http/http.h"

#define LINES_MAX 100
#define LINE_SIZE 1000

static char lines[LINES_MAX][LINE_SIZE];
static size_t line_count;

[[noreturn]] static void die(const char *what)
{
	perror(what);
	exit(1);
}

static void read_script(const char *path)
{
	FILE *f = fopen(path, "re");

	if (f == NULL)
		die(path);
	while (line_count < LINES_MAX && fgets(lines[line_count], LINE_SIZE, f) != NULL) {
		lines[line_count][strcspn(lines[line_count], "\n")] = '\0';
		line_count++;
	}
	fclose(f);
	if (line_count == 0)
		die("an empty script");
}

static int listen_on(const char *port_file)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t len = sizeof(at);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char name[LINE_SIZE];
	FILE *f;

	if (bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 || listen(fd, 16) < 0 ||
	    getsockname(fd, (struct sockaddr *)&at, &len) < 0)
		die("listen");
	snprintf(name, sizeof(name), "%s.new", port_file);
	f = fopen(name, "we");
	if (f == NULL || fprintf(f, "%d\n", ntohs(at.sin_port)) < 0 || fclose(f) != 0 ||
	    rename(name, port_file) < 0)
		die(port_file);
	return fd;
}

static bool read_request(int fd, struct http_in *in)
{
	char bytes[4096];
	struct err e;

	while (!http_in_is_complete(in)) {
		ssize_t n = recv(fd, bytes, sizeof(bytes), 0);

		if (n <= 0 || http_in_feed(in, bytes, (size_t)n, &e) < 0)
			return false;
	}
	return true;
}

static void log_request(const char *path, const struct http_in *in)
{
	struct span method = http_in_method(in);
	struct span target = http_in_target(in);
	struct span key = http_in_header(in, "Idempotency-Key");
	struct span secret = http_in_header(in, "Authorization");
	struct span body = http_in_body(in);
	FILE *f = fopen(path, "ae");

	if (f == NULL)
		die(path);
	fprintf(f, "%.*s %.*s %.*s %.*s\n", (int)method.len, method.p, (int)target.len, target.p,
	        (int)key.len, key.len > 0 ? key.p : "", (int)body.len, body.len > 0 ? body.p : "");
	if (secret.len > 0 && getenv("ANSWERS_LOG_AUTHORIZATION") != NULL)
		fprintf(f, "Authorization: %.*s\n", (int)secret.len, secret.p);
	fclose(f);
}

static void answer_request(int fd, const char *line, bool keeps)
{
	const char *rest = line + strcspn(line, " ");
	const char *colon = strchr(rest, ':');
	const char *brace = strpbrk(rest, "{[\"");
	char text[2 * LINE_SIZE];
	bool header = colon != NULL && (brace == NULL || colon < brace);
	int n;

	rest += *rest == ' ';
	n = snprintf(text, sizeof(text), "HTTP/1.1 %.3s x\r\n%sContent-Length: %zu\r\n%s%s\r\n%s",
	             line, keeps ? "" : "Connection: close\r\n", header ? 0 : strlen(rest),
	             header ? rest : "", header ? "\r\n" : "", header ? "" : rest);
	if (send(fd, text, (size_t)n, MSG_NOSIGNAL) < 0)
		perror("send");
}

static void send_file(int fd, const char *path)
{
	FILE *f = fopen(path, "re");
	char bytes[4096];
	size_t n;

	if (f == NULL)
		die(path);
	do
		n = fread(bytes, 1, sizeof(bytes), f);
	while (send(fd, bytes, n, MSG_NOSIGNAL) == (ssize_t)sizeof(bytes));
	fclose(f);
}

/* Returns the connection if it stays open, or -1. */
static int serve_request(int fd, const char *line, const char *script, const char *log)
{
	static const char late[] = "late ";
	static const char keep[] = "keep ";
	bool keeps = strncmp(line, keep, sizeof(keep) - 1) == 0;
	struct http_in *in = http_in_new(HTTP_REQUESTS, &(struct http_limits){0});
	const struct linger now = {.l_onoff = 1};

	line += keeps ? sizeof(keep) - 1 : 0;
	if (read_request(fd, in)) {
		log_request(log, in);
		if (strncmp(line, late, sizeof(late) - 1) == 0) {
			line += sizeof(late) - 1;
			while (access(script, F_OK) == 0)
				(void)poll(NULL, 0, 10);
		}
		if (strcmp(line, "reset") == 0)
			(void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &now, sizeof(now));
		else if (strcmp(line, "hang") == 0)
			(void)poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, -1);
		else if (strncmp(line, "file ", strlen("file ")) == 0)
			send_file(fd, line + strlen("file "));
		else
			answer_request(fd, line, keeps);
	}
	http_in_free(in);
	if (keeps)
		return fd;
	close(fd);
	return -1;
}

/* Returns true if another request arrives on a kept-alive connection.  Otherwise closes it. */
static bool has_more(int fd)
{
	char first;

	if (fd < 0 || recv(fd, &first, 1, MSG_PEEK) == 1)
		return fd >= 0;
	close(fd);
	return false;
}

int main(int argc, char **argv)
{
	int client = -1;
	int fd;

	if (argc != 4)
		return 64;
	read_script(argv[2]);
	fd = listen_on(argv[1]);
	for (size_t i = 0;; i += i + 1 < line_count) {
		if (!has_more(client))
			client = accept4(fd, NULL, NULL, SOCK_CLOEXEC);
		if (client < 0)
			die("accept");
		client = serve_request(client, lines[i], argv[2], argv[3]);
	}
}

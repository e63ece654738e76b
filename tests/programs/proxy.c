/*
 * proxy: TCP links on 127.0.0.1 that a test can cut, black-hole, delay and throttle.
 *
 * usage: proxy PORTS NAME=TARGET...
 *
 * Each link listens on a port of its own and goes to its TARGET, HOST:PORT (an IPv4 address) or
 * unix:PATH, which need not exist yet.  The file PORTS gets a line "NAME PORT" for each, when
 * all of them listen.  The proxy reads one command per line until the end of stdin, and echoes each
 * command after applying it:
 *
 *	pass LINK                  forward normally
 *	cut LINK                   reset existing and new connections
 *	drop LINK [up|down]        discard the bytes; connecting works
 *	hold LINK [up|down]        queue the bytes until another command releases them
 *	delay=MS LINK [up|down]    delay each byte by MS milliseconds
 *	slow=BYTES LINK [up|down]  limit the rate to BYTES per second
 *
 * LINK is a name or a shell pattern ("*").  "up" is towards the target, and the default is both
 * directions.  "from TEXT" at the end of a command selects only connections that have TEXT
 * in the first bytes from their client: "drop b up from X-Raftd-Name: a" drops the bytes that a
 * sends to b.  The last matching command applies, and "pass" without "from" cancels all earlier
 * commands for its links.  A connection that has lost bytes is reset when forwarding resumes,
 * because its stream has a gap.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

#define LINKS_MAX   64
#define CONNS_MAX   1024
#define RULES_MAX   256
#define HEAD_MAX    1024        /* first bytes that "from" looks at */
#define QUEUE_MAX   (4u << 20)  /* queued bytes at which the proxy stops reading */
#define PIECE       (64u << 10) /* maximum size of one read */
#define FROM_MAX    80
#define COUNT_OF(a) (sizeof(a) / sizeof((a)[0]))

enum mode { PASS, CUT, DROP, HOLD, DELAY, SLOW };
static const char *const mode_names[] = {"pass", "cut", "drop", "hold", "delay", "slow"};

struct proxy_link {
	const char *name, *target;
	int fd;
	uint16_t port;
};

struct proxy_rule {
	enum mode mode;
	bool way[2]; /* up, down */
	uint64_t number;
	char link[64];
	char from[FROM_MAX]; /* empty to match any client */
};

struct proxy_piece {
	struct proxy_piece *next;
	int64_t due_ns;
	size_t at, len;
	char data[];
};

/* The state of one direction of a connection, including its queued bytes. */
struct flow {
	struct proxy_piece *first, *last;
	size_t queued;
	int64_t last_due_ns;
	bool has_ended; /* the sender has shut down its side */
	bool has_told;  /* the shutdown was forwarded to the receiver */
	bool has_hole;
};

enum proxy_way { UP, DOWN };

struct conn {
	const struct proxy_link *link;
	int fd[2];           /* the sources of UP and DOWN: client and target */
	struct flow flow[2]; /* UP, DOWN */
	char head[HEAD_MAX + 1];
	size_t head_len;
};

static struct proxy_link links[LINKS_MAX];
static size_t link_count;
static struct proxy_rule rules[RULES_MAX];
static size_t rule_count;
static struct conn *conns[CONNS_MAX];
static size_t conn_count;

[[noreturn]] static void die(const char *what, const char *why)
{
	fprintf(stderr, "proxy: %s: %s\n", what, why);
	exit(1);
}

/* ---- Rules. */

static const struct proxy_rule *rule_of(const struct conn *c, enum proxy_way way)
{
	static const struct proxy_rule none = {.mode = PASS};

	for (size_t i = rule_count; i > 0; i--) {
		const struct proxy_rule *r = &rules[i - 1];

		if (r->way[way] && fnmatch(r->link, c->link->name, 0) == 0 &&
		    (r->from[0] == '\0' || strstr(c->head, r->from) != NULL))
			return r;
	}
	return &none;
}

/* Removes the rules that a plain "pass" cancels.  Patterns other than "*" are compared as text. */
static void forget_rules(const struct proxy_rule *by)
{
	size_t kept = 0;

	for (size_t i = 0; i < rule_count; i++)
		if (strcmp(by->link, "*") != 0 && strcmp(by->link, rules[i].link) != 0)
			rules[kept++] = rules[i];
	rule_count = kept;
}

static bool read_mode(const char *word, struct proxy_rule *r)
{
	const char *value = strchrnul(word, '=');
	struct err e;

	for (size_t i = 0; i < COUNT_OF(mode_names); i++) {
		if (strlen(mode_names[i]) != (size_t)(value - word) ||
		    strncmp(mode_names[i], word, (size_t)(value - word)) != 0)
			continue;
		r->mode = (enum mode)i;
		if (r->mode < DELAY)
			return *value == '\0';
		return *value == '=' && text_u64(value + 1, 1, UINT32_MAX, &r->number, &e) == 0;
	}
	return false;
}

static void obey(char *line)
{
	struct proxy_rule r = {.way = {true, true}};
	char *from = strstr(line, " from ");
	char word[32] = "";
	char way[8] = "";
	int n;

	printf("%s\n", line);
	if (from != NULL) {
		snprintf(r.from, sizeof(r.from), "%s", from + strlen(" from "));
		*from = '\0';
	}
	n = sscanf(line, "%31s %63s %7s", word, r.link, way);
	if (n < 2 || !read_mode(word, &r) ||
	    (n == 3 && strcmp(way, "up") != 0 && strcmp(way, "down") != 0))
		die(line, "no command");
	r.way[UP] = strcmp(way, "down") != 0;
	r.way[DOWN] = strcmp(way, "up") != 0;
	if (r.mode == PASS && r.from[0] == '\0' && n == 2)
		forget_rules(&r);
	if (rule_count == RULES_MAX)
		die(line, "too many commands that were not followed by a pass");
	rules[rule_count++] = r;
	fflush(stdout);
}

/* ---- Connections. */

static void reset_connection(struct conn *c)
{
	const struct linger hard = {.l_onoff = 1, .l_linger = 0};

	for (int i = 0; i < 2; i++) {
		if (c->fd[i] >= 0) {
			(void)setsockopt(c->fd[i], SOL_SOCKET, SO_LINGER, &hard, sizeof(hard));
			close(c->fd[i]);
		}
		for (struct proxy_piece *p = c->flow[i].first, *next; p != NULL; p = next) {
			next = p->next;
			free(p);
		}
	}
	free(c);
}

static int connect_to_target(const char *target)
{
	struct sockaddr_un un = {.sun_family = AF_UNIX};
	struct sockaddr_in in = {.sin_family = AF_INET};
	const char *colon = strrchr(target, ':');
	bool is_unix = strncmp(target, "unix:", 5) == 0;
	char host[INET_ADDRSTRLEN];
	uint64_t port = 0;
	struct err e;
	int r;
	int fd = socket(is_unix ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (is_unix) {
		snprintf(un.sun_path, sizeof(un.sun_path), "%s", target + 5);
		r = connect(fd, (struct sockaddr *)&un, sizeof(un));
	} else {
		snprintf(host, sizeof(host), "%.*s", (int)(colon - target), target);
		if (text_u64(colon + 1, 1, UINT16_MAX, &port, &e) < 0 ||
		    inet_pton(AF_INET, host, &in.sin_addr) != 1)
			die(target, "no address");
		in.sin_port = htons((uint16_t)port);
		r = connect(fd, (struct sockaddr *)&in, sizeof(in));
	}
	if (r == 0 || errno == EINPROGRESS)
		return fd;
	close(fd);
	return -1;
}

static void take_client(const struct proxy_link *l)
{
	int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	struct conn *c;

	if (fd < 0)
		return;
	c = calloc(1, sizeof(*c));
	if (c == NULL || conn_count == CONNS_MAX)
		die(l->name, "too many connections");
	*c = (struct conn){.link = l, .fd = {fd, -1}};
	c->fd[1] = rule_of(c, UP)->mode == CUT ? -1 : connect_to_target(l->target);
	/* Nagle's algorithm would hold back the second of two small messages for 40 ms. */
	for (int end = 0; end < 2; end++)
		(void)setsockopt(c->fd[end], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
	if (c->fd[1] < 0)
		reset_connection(c);
	else
		conns[conn_count++] = c;
}

/* ---- Flows. */

static void queue(struct flow *f, const struct proxy_rule *r, const char *p, size_t n)
{
	struct proxy_piece *piece = malloc(sizeof(*piece) + n);
	int64_t now = clock_mono_ns();

	if (piece == NULL)
		die("queue", "out of memory");
	memcpy(piece->data, p, n);
	*piece = (struct proxy_piece){.due_ns = now, .len = n};
	if (r->mode == DELAY)
		piece->due_ns += (int64_t)r->number * CLOCK_NS_PER_MS;
	if (piece->due_ns < f->last_due_ns)
		piece->due_ns = f->last_due_ns;
	if (r->mode == SLOW)
		piece->due_ns += (int64_t)(n * CLOCK_NS_PER_SEC / r->number);
	f->last_due_ns = piece->due_ns;
	if (f->last != NULL)
		f->last->next = piece;
	else
		f->first = piece;
	f->last = piece;
	f->queued += n;
}

/* Reads from one end, and queues or drops the bytes.  Returns false if the connection must end. */
static bool take_bytes(struct conn *c, enum proxy_way way)
{
	static char room[PIECE];
	struct flow *f = &c->flow[way];
	ssize_t n = recv(c->fd[way], room, sizeof(room), 0);
	const struct proxy_rule *r;

	if (n < 0)
		return errno == EAGAIN || errno == EINTR || errno == ENOTCONN;
	if (n == 0) {
		f->has_ended = true;
		return true;
	}
	if (way == UP && c->head_len < HEAD_MAX) {
		size_t part =
		    (size_t)n < HEAD_MAX - c->head_len ? (size_t)n : HEAD_MAX - c->head_len;

		memcpy(c->head + c->head_len, room, part);
		c->head_len += part;
	}
	r = rule_of(c, way);
	if (r->mode == DROP)
		f->has_hole = true;
	else
		queue(f, r, room, (size_t)n);
	return r->mode != CUT;
}

static bool give_bytes(struct conn *c, enum proxy_way way)
{
	struct flow *f = &c->flow[way];
	int to = c->fd[1 - way];
	int64_t now = clock_mono_ns();

	while (f->first != NULL && f->first->due_ns <= now) {
		struct proxy_piece *p = f->first;
		ssize_t n = send(to, p->data + p->at, p->len - p->at, MSG_NOSIGNAL);

		if (n < 0)
			return errno == EAGAIN || errno == EINTR || errno == ENOTCONN;
		p->at += (size_t)n;
		f->queued -= (size_t)n;
		if (p->at < p->len)
			return true;
		f->first = p->next;
		if (f->first == NULL)
			f->last = NULL;
		free(p);
	}
	if (f->has_ended && !f->has_told && f->first == NULL) {
		f->has_told = true;
		(void)shutdown(to, SHUT_WR);
	}
	return true;
}

/* Forwards queued bytes if the current rule allows.  Returns false if the connection must end. */
static bool forward_queued(struct conn *c, enum proxy_way way)
{
	const struct proxy_rule *r = rule_of(c, way);
	struct flow *f = &c->flow[way];

	if (r->mode == CUT || (f->has_hole && r->mode != DROP))
		return false;
	if (r->mode == DROP && f->first != NULL) {
		f->has_hole = true;
		return true;
	}
	return r->mode == HOLD || r->mode == DROP || give_bytes(c, way);
}

/* ---- The loop. */

/* An end with no wanted events is left out, because poll() would keep reporting its POLLHUP. */
static struct pollfd to_poll(const struct conn *c, int end)
{
	const struct flow *in = &c->flow[end];
	const struct flow *out = &c->flow[1 - end];
	short events = 0;

	if (!in->has_ended && in->queued < QUEUE_MAX)
		events |= POLLIN;
	if (out->first != NULL && out->first->due_ns <= clock_mono_ns() &&
	    rule_of(c, 1 - end)->mode != HOLD && rule_of(c, 1 - end)->mode != DROP)
		events |= POLLOUT;
	return (struct pollfd){.fd = events == 0 ? -1 : c->fd[end], .events = events};
}

static int64_t next_due(void)
{
	int64_t now = clock_mono_ns();
	int64_t next = WAIT_FOREVER;

	for (size_t i = 0; i < conn_count; i++)
		for (int way = UP; way <= DOWN; way++) {
			const struct proxy_piece *p = conns[i]->flow[way].first;

			if (p != NULL && p->due_ns > now && p->due_ns < next)
				next = p->due_ns;
		}
	return next;
}

static bool serve_connection(struct conn *c, const struct pollfd fds[2])
{
	for (int end = 0; end < 2; end++)
		if ((fds[end].revents & (POLLIN | POLLHUP | POLLERR)) != 0 &&
		    !c->flow[end].has_ended && !take_bytes(c, (enum proxy_way)end))
			return false;
	return forward_queued(c, UP) && forward_queued(c, DOWN) &&
	       !(c->flow[UP].has_told && c->flow[DOWN].has_told);
}

/* Reads stdin and applies each complete command.  Returns false at the end of the input. */
static bool take_commands(struct buf *in)
{
	char *room = buf_reserve(in, PIECE);
	ssize_t n = room == NULL ? 0 : read(STDIN_FILENO, room, PIECE);
	char *end;

	if (n <= 0)
		return false;
	in->len += (size_t)n;
	while ((end = memchr(in->data, '\n', in->len)) != NULL) {
		*end = '\0';
		obey(in->data);
		buf_consume(in, (size_t)(end + 1 - in->data));
	}
	return true;
}

static void run_proxy(void)
{
	static struct pollfd fds[1 + LINKS_MAX + 2 * CONNS_MAX];
	struct buf in = {0};
	struct err e;

	for (bool goes_on = true; goes_on;) {
		size_t n = 0;
		size_t served = conn_count;
		size_t kept = 0;

		fds[n++] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
		for (size_t i = 0; i < link_count; i++)
			fds[n++] = (struct pollfd){.fd = links[i].fd, .events = POLLIN};
		for (size_t i = 0; i < conn_count; i++)
			for (int end = 0; end < 2; end++)
				fds[n++] = to_poll(conns[i], end);
		if (wait_ready(fds, n, next_due(), &e) < 0)
			die("poll", e.msg);
		if (fds[0].revents != 0)
			goes_on = take_commands(&in);
		for (size_t i = 0; i < served; i++) {
			struct conn *c = conns[i];

			if (serve_connection(c, &fds[1 + link_count + 2 * i]))
				conns[kept++] = c;
			else
				reset_connection(c);
		}
		conn_count = kept;
		for (size_t i = 0; i < link_count; i++)
			if (fds[1 + i].revents != 0)
				take_client(&links[i]);
	}
	buf_done(&in);
}

static void listen_on(struct proxy_link *l)
{
	struct sockaddr_in any = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof(any);

	l->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (l->fd < 0 || bind(l->fd, (struct sockaddr *)&any, len) < 0 || listen(l->fd, 256) < 0 ||
	    getsockname(l->fd, (struct sockaddr *)&any, &len) < 0)
		die(l->name, strerror(errno));
	l->port = ntohs(any.sin_port);
}

int main(int argc, char **argv)
{
	struct buf ports = {0};
	struct err e;

	if (argc < 3 || argc - 2 > LINKS_MAX)
		die("usage", "proxy PORTS NAME=TARGET...");
	for (int i = 2; i < argc; i++) {
		char *target = strchr(argv[i], '=');
		struct proxy_link *l = &links[link_count++];

		if (target == NULL)
			die(argv[i], "no NAME=TARGET");
		*target = '\0';
		*l = (struct proxy_link){.name = argv[i], .target = target + 1};
		listen_on(l);
		buf_printf(&ports, "%s %u\n", l->name, (unsigned)l->port);
	}
	if (buf_ok(&ports, &e) < 0 ||
	    file_replace_unsynced(&io_os, AT_FDCWD, argv[1], ports.data, ports.len, 0600, &e) < 0)
		die("ports", e.msg);
	buf_done(&ports);
	run_proxy();
	for (size_t i = 0; i < conn_count; i++)
		reset_connection(conns[i]);
	return 0;
}

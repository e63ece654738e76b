#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/text.h"
#include "net/server/http_server_impl.h"

#define BACKLOG     1024
#define KEEPALIVE_S 60

/* ---- New connections. */

/* Formats the socket address as text.  Returns true if it is a loopback address. */
static bool format_socket_address(char ret[CONN_PEER_MAX], const struct sockaddr_storage *a)
{
	char host[48];

	if (a->ss_family == AF_INET) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)a;

		uv_ip4_name(in, host, sizeof(host));
		snprintf(ret, CONN_PEER_MAX, "%s:%u", host, ntohs(in->sin_port));
		return ntohl(in->sin_addr.s_addr) >> 24 == 127;
	}
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;
	const struct in6_addr *addr = &in6->sin6_addr;

	uv_ip6_name(in6, host, sizeof(host));
	snprintf(ret, CONN_PEER_MAX, "[%s]:%u", host, ntohs(in6->sin6_port));
	return IN6_IS_ADDR_LOOPBACK(addr) ||
	       (IN6_IS_ADDR_V4MAPPED(addr) && addr->s6_addr[12] == 127);
}

static void record_peer_address(struct http_call *c)
{
	struct sockaddr_storage a;
	int len = sizeof(a);

	c->local = c->uv.handle.type != UV_TCP;
	snprintf(c->peer, sizeof(c->peer), c->local ? "unix" : "unknown");
	if (!c->local && uv_tcp_getpeername(&c->uv.tcp, (struct sockaddr *)&a, &len) == 0)
		c->local = format_socket_address(c->peer, &a);
}

void http_call_address(const struct http_call *c, char ret[HTTP_CALL_ADDRESS_MAX])
{
	struct sockaddr_storage a;
	int len = sizeof(a);

	ret[0] = '\0';
	if (c->uv.handle.type == UV_TCP &&
	    uv_tcp_getsockname(&c->uv.tcp, (struct sockaddr *)&a, &len) == 0)
		(void)format_socket_address(ret, &a);
}

static struct http_call *conn_new(struct http_server *s, bool is_unix)
{
	struct http_call *c = calloc(1, sizeof(*c));

	if (c == NULL)
		return NULL;
	/* Neither init function can fail, because the socket is not created here but by accept. */
	if (is_unix)
		uv_pipe_init(s->cfg.loop, &c->uv.pipe, 0);
	else
		uv_tcp_init(s->cfg.loop, &c->uv.tcp);
	conn_register(c, s);
	/*
	 * A Unix socket connection counts as authenticated, because only the socket's owner can
	 * connect.
	 */
	if (!is_unix)
		conn_register_anonymous(c);
	return c;
}

static void start_serving_client(struct http_call *c)
{
	struct http_server *s = c->server;

	s->stat.accepted++;
	record_peer_address(c);
	if (c->uv.handle.type == UV_TCP) {
		uv_tcp_nodelay(&c->uv.tcp, 1);
		/* Use TCP keepalive to detect clients whose machine has gone away. */
		uv_tcp_keepalive(&c->uv.tcp, 1, KEEPALIVE_S);
	}
	conn_wait(c, CONN_HEAD);
	if (conn_read_start(c) < 0)
		conn_close(c);
}

static void refuse_connection(struct http_call *c)
{
	struct http_server *s = c->server;

	/*
	 * Refused connections have their own limit and deadline, so take this one off the
	 * unauthenticated lists.
	 */
	http_call_trust(c);
	s->stat.refused++;
	s->stat.connections--;
	s->refused++;
	c->refused = true;
	conn_wait(c, CONN_LINGER);
	if (s->cfg.full != NULL)
		s->cfg.full(s->cfg.ctx, s->cfg.connections_max);
	if (conn_read_start(c) < 0)
		conn_close(c);
	else
		conn_send_error_and_close(c, 503, "too many connections; nothing was done");
}

static void on_connection(uv_stream_t *h, int status)
{
	struct conn_listener *l = h->data;
	struct http_server *s = l->server;
	struct http_call *c;

	/* If no file descriptor is free, libuv closes the new connection itself. */
	if (status < 0) {
		s->stat.refused++;
		return;
	}
	/*
	 * A client that is closed without a reply cannot know that nothing was done, so it has to
	 * wait if there is no room even for a refusal.  libuv stops accepting until we retry.
	 */
	c = s->refused < CONN_REFUSED_MAX ? conn_new(s, l->is_unix) : NULL;
	l->accept_pending = c == NULL;
	if (c == NULL) {
		conn_set_timer(s, uv_now(s->cfg.loop) + CONN_RETRY_MS);
		return;
	}
	if (uv_accept(h, &c->uv.stream) < 0)
		conn_close(c);
	else if (s->stat.connections > s->cfg.connections_max && !conn_evict_oldest_anonymous(s, c))
		refuse_connection(c);
	else
		start_serving_client(c);
}

void conn_retry_accept(struct http_server *s)
{
	for (struct conn_listener *l = s->listeners; l != NULL; l = l->next)
		if (l->accept_pending)
			on_connection(&l->uv.stream, 0);
}

/* ---- Listening. */

static void on_listener_closed(uv_handle_t *h)
{
	struct conn_listener *l = h->data;
	struct http_server *s = l->server;

	free(l);
	conn_handle_closed(s);
}

void conn_listener_close(struct conn_listener *l)
{
	uv_close(&l->uv.handle, on_listener_closed);
}

/*
 * Removes the Unix socket at `path` if no server listens on it.  Returns 0 on success, -EADDRINUSE
 * if the path is in use or is not a socket, or another negative errno.
 */
static int remove_stale_socket(const char *path)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	struct stat st;
	int fd;
	int r;

	if (lstat(path, &st) < 0 || !S_ISSOCK(st.st_mode))
		return -EADDRINUSE;
	fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	memcpy(a.sun_path, path, strlen(path));
	r = connect(fd, (struct sockaddr *)&a, sizeof(a)) < 0 ? errno : 0;
	close(fd);
	if (r != ECONNREFUSED)
		return -EADDRINUSE;
	return unlink(path) < 0 ? -errno : 0;
}

static int bind_unix(struct conn_listener *l, const char *path)
{
	struct stat st;
	int r = uv_pipe_init(l->server->cfg.loop, &l->uv.pipe, 0);

	if (r == 0 && lstat(path, &st) == 0)
		r = remove_stale_socket(path);
	if (r == 0)
		r = uv_pipe_bind(&l->uv.pipe, path);
	/* There is no race before chmod(), because no client can connect before listen(). */
	if (r == 0 && chmod(path, 0600) < 0)
		r = -errno;
	return r;
}

/* Parses a listen address such as "127.0.0.1:8500", "[::1]:8500" or "localhost:8500". */
static int parse_listen_address(const char *text, struct sockaddr_storage *ret, struct err *e)
{
	const char *colon = strrchr(text, ':');
	char host[64];
	uint64_t port;
	int r;

	if (colon == NULL || text_u64(colon + 1, 0, UINT16_MAX, &port, e) < 0)
		return err_set(e, EINVAL, "listen on '%s': not ADDRESS:PORT", text);
	if (text[0] == '[' && colon[-1] == ']') {
		snprintf(host, sizeof(host), "%.*s", (int)(colon - text) - 2, text + 1);
		r = uv_ip6_addr(host, (int)port, (struct sockaddr_in6 *)ret);
	} else {
		snprintf(host, sizeof(host), "%.*s", (int)(colon - text), text);
		r = uv_ip4_addr(strcmp(host, "localhost") == 0 ? "127.0.0.1" : host, (int)port,
		                (struct sockaddr_in *)ret);
	}
	if (r < 0)
		return err_set(
		    e, EINVAL,
		    "listen on '%.80s': not an IP address; use 0.0.0.0 for all addresses "
		    "of this machine",
		    text);
	return 0;
}

static int bind_tcp(struct conn_listener *l, const struct sockaddr_storage *a)
{
	int r = uv_tcp_init(l->server->cfg.loop, &l->uv.tcp);

	return r < 0 ? r : uv_tcp_bind(&l->uv.tcp, (const struct sockaddr *)a, 0);
}

static uint16_t listener_port(const struct conn_listener *l)
{
	struct sockaddr_storage a = {0};
	int len = sizeof(a);

	if (l->is_unix || uv_tcp_getsockname(&l->uv.tcp, (struct sockaddr *)&a, &len) < 0)
		return 0;
	/* This works for IPv6 too, because sin6_port is at the same offset as sin_port. */
	return ntohs(((struct sockaddr_in *)&a)->sin_port);
}

int http_server_listen(struct http_server *s, const char *address, uint16_t *ret_port,
                       struct err *e)
{
	bool is_unix = strncmp(address, "unix:", 5) == 0;
	struct sockaddr_storage a;
	struct conn_listener *l;
	int r;

	if (is_unix && (address[5] == '\0' || strlen(address + 5) > 107))
		return err_set(e, EINVAL, "listen on '%s': a socket path must have 1 to 107 bytes",
		               address);
	if (!is_unix && parse_listen_address(address, &a, e) < 0)
		return -1;
	l = calloc(1, sizeof(*l));
	if (l == NULL)
		return err_set(e, ENOMEM, "out of memory");
	l->server = s;
	l->is_unix = is_unix;
	s->handles++;
	r = is_unix ? bind_unix(l, address + 5) : bind_tcp(l, &a);
	l->uv.handle.data = l;
	if (r == 0)
		r = uv_listen(&l->uv.stream, BACKLOG, on_connection);
	if (r < 0) {
		conn_listener_close(l);
		return err_set(e, -r, "listen on '%s': %s", address, uv_strerror(r));
	}
	l->next = s->listeners;
	s->listeners = l;
	*ret_port = listener_port(l);
	return 0;
}

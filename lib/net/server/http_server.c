#include "net/server/http_server.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "net/server/http_server_impl.h"
#include "os/access/socket_owner.h"

#define CONNECTIONS_MAX 20000
#define HEAD_MS         10000
#define BODY_MS         60000
#define IDLE_MS         300000

/* ---- Pools of parsers and buffers. */

struct http_in *conn_acquire_parser(struct http_server *s)
{
	if (s->parser_count > 0)
		return s->parsers[--s->parser_count];
	return http_in_new(HTTP_REQUESTS, &s->cfg.limits);
}

void conn_release_parser(struct http_server *s, struct http_in *in)
{
	if (in == NULL)
		return;
	if (s->parser_count == CONN_POOL_MAX) {
		http_in_free(in);
		return;
	}
	http_in_next(in);
	s->parsers[s->parser_count++] = in;
}

void conn_acquire_buf(struct http_server *s, struct buf *b)
{
	if (b->data == NULL && s->bufs_count > 0)
		*b = s->bufs[--s->bufs_count];
}

void conn_release_buf(struct http_server *s, struct buf *b)
{
	if (b->data == NULL || b->cap > CONN_POOL_BYTES || s->bufs_count == CONN_POOL_MAX) {
		buf_done(b);
		return;
	}
	buf_clear(b);
	s->bufs[s->bufs_count++] = *b;
	*b = (struct buf){0};
}

/* ---- Deadlines.  Each list is sorted by deadline, so one timer serves all lists. */

static void on_deadline_timer(uv_timer_t *t);

static void remove_from_wait_list(struct http_call *c)
{
	struct conn_list *l = &c->server->list[c->wait];

	*(c->prev != NULL ? &c->prev->next : &l->first) = c->next;
	*(c->next != NULL ? &c->next->prev : &l->last) = c->prev;
}

static void append_to_wait_list(struct http_call *c)
{
	struct conn_list *l = &c->server->list[c->wait];

	c->next = NULL;
	c->prev = l->last;
	*(l->last != NULL ? &l->last->next : &l->first) = c;
	l->last = c;
}

void conn_register(struct http_call *c, struct http_server *s)
{
	c->server = s;
	c->uv.handle.data = c;
	c->wait = CONN_IDLE;
	append_to_wait_list(c);
	s->handles++;
	s->stat.connections++;
}

void conn_set_timer(struct http_server *s, uint64_t deadline_ms)
{
	uint64_t now = uv_now(s->cfg.loop);

	if (s->closing || (s->timer_ms != 0 && s->timer_ms <= deadline_ms))
		return;
	s->timer_ms = deadline_ms;
	uv_timer_start(&s->timer, on_deadline_timer, deadline_ms > now ? deadline_ms - now : 0, 0);
}

void conn_wait(struct http_call *c, enum conn_wait wait)
{
	struct http_server *s = c->server;

	remove_from_wait_list(c);
	c->wait = wait;
	append_to_wait_list(c);
	if (wait == CONN_CALL)
		return;
	c->deadline_ms = uv_now(s->cfg.loop) + s->wait_ms[wait];
	c->progress = wait == CONN_BODY ? http_in_body(c->in).len : http_call_queued(c);
	conn_set_timer(s, c->deadline_ms);
}

/*
 * Returns true if the connection may use the long idle timeout.  An unauthenticated client must
 * complete its first request within the short head timeout, whatever else it sends.
 */
static bool may_use_idle_timeout(const struct http_call *c)
{
	return c->received_request || (c->received_input && c->anonymous == CONN_TRUSTED);
}

void conn_update_wait(struct http_call *c)
{
	enum conn_wait wait = may_use_idle_timeout(c) ? CONN_IDLE : CONN_HEAD;

	if (c->closing || c->wait == CONN_LINGER)
		return;
	if (c->send != NULL)
		wait = CONN_WRITE;
	else if (c->in_call)
		wait = CONN_CALL;
	else if (c->in != NULL && http_in_has_begun(c->in))
		wait = http_in_has_head(c->in) ? CONN_BODY : CONN_HEAD;
	else if (conn_has_partial_record(c))
		wait = CONN_HEAD;
	if (wait != c->wait)
		conn_wait(c, wait);
}

static void handle_connection_timeout(struct http_call *c)
{
	switch (c->wait) {
	case CONN_HEAD:
	case CONN_BODY:
		/* The client has not begun a request, so close without sending a 408 reply. */
		if (c->in == NULL) {
			conn_close(c);
			return;
		}
		if (c->wait == CONN_BODY &&
		    http_in_body(c->in).len >= c->progress + CONN_BODY_STEP) {
			conn_wait(c, CONN_BODY);
			return;
		}
		conn_wait(c, CONN_LINGER);
		conn_send_error_and_close(c, 408, "the request took too long");
		return;
	case CONN_WRITE:
		/* A slow client that makes progress gets a new deadline. */
		if (http_call_queued(c) < c->progress)
			conn_wait(c, CONN_WRITE);
		else
			conn_reset(c);
		return;
	default:
		conn_close(c);
	}
}

static void on_deadline_timer(uv_timer_t *t)
{
	struct http_server *s = t->data;
	uint64_t now = uv_now(s->cfg.loop);

	s->timer_ms = 0;
	for (int i = 0; i < CONN_CALL; i++) {
		struct http_call *c;

		while ((c = s->list[i].first) != NULL && c->deadline_ms <= now)
			handle_connection_timeout(c);
		if (c != NULL)
			conn_set_timer(s, c->deadline_ms);
	}
}

/* ---- Work at the end of a loop iteration. */

void conn_schedule_flush(struct http_call *c)
{
	struct http_server *s = c->server;

	if (c->dirty || c->closing)
		return;
	c->dirty = true;
	c->dirty_next = s->dirty;
	s->dirty = c;
}

static void flush_dirty_connections(struct http_server *s)
{
	/* Connections that are scheduled for a flush during this loop are processed too. */
	while (s->dirty != NULL) {
		struct http_call *c = s->dirty;

		s->dirty = c->dirty_next;
		c->dirty = false;
		if (!c->closing)
			conn_flush(c);
	}
}

static void on_prepare(uv_prepare_t *h)
{
	flush_dirty_connections(h->data);
}

static void on_check(uv_check_t *h)
{
	conn_retry_accept(h->data);
	flush_dirty_connections(h->data);
}

/* ---- Closing connections. */

static void on_connection_closed(uv_handle_t *h)
{
	struct http_call *c = h->data;
	struct http_server *s = c->server;

	/* libuv cancels a pending write before it calls the close callback. */
	assert(c->send == NULL);
	if (c->dirty) {
		struct http_call **at = &s->dirty;

		while (*at != c)
			at = &(*at)->dirty_next;
		*at = c->dirty_next;
	}
	conn_release_parser(s, c->in);
	conn_release_buf(s, &c->out);
	conn_release_buf(s, &c->read_ahead);
	conn_release_buf(s, &c->ciphertext);
	channel_free(c->channel);
	tls_stream_free(c->tls);
	free(c->proof);
	free(c);
	conn_handle_closed(s);
}

static void close_or_reset_connection(struct http_call *c, bool reset)
{
	struct http_server *s = c->server;

	if (c->closing)
		return;
	c->closing = true;
	if (c->in_call)
		conn_notify_replied(c, 0);
	remove_from_wait_list(c);
	conn_end_upload(c);
	http_call_trust(c);
	if (c->refused)
		s->refused--;
	else
		s->stat.connections--;
	if (!reset || c->uv.handle.type != UV_TCP ||
	    uv_tcp_close_reset(&c->uv.tcp, on_connection_closed) < 0)
		uv_close(&c->uv.handle, on_connection_closed);
	if (!c->in_call)
		return;
	c->in_call = false;
	if (c->link.data != NULL)
		c->link.gone(c->link.ctx, c);
	else
		s->cfg.gone(s->cfg.ctx, c);
}

void conn_close(struct http_call *c)
{
	close_or_reset_connection(c, false);
}

void conn_reset(struct http_call *c)
{
	close_or_reset_connection(c, true);
}

static void on_server_handle_closed(uv_handle_t *h)
{
	conn_handle_closed(h->data);
}

void conn_handle_closed(struct http_server *s)
{
	void (*closed)(void *ctx) = s->closed;
	void *ctx = s->cfg.ctx;

	if (--s->handles > 0)
		return;
	while (s->parser_count > 0)
		http_in_free(s->parsers[--s->parser_count]);
	while (s->bufs_count > 0)
		buf_done(&s->bufs[--s->bufs_count]);
	tls_close(s->tls);
	free(s);
	if (closed != NULL)
		closed(ctx);
}

/* ---- The server. */

static void set_server_defaults(struct http_server *s)
{
	struct http_server_config *cfg = &s->cfg;

	cfg->connections_max = cfg->connections_max > 0 ? cfg->connections_max : CONNECTIONS_MAX;
	s->wait_ms[CONN_IDLE] = cfg->idle_ms > 0 ? cfg->idle_ms : IDLE_MS;
	s->wait_ms[CONN_HEAD] = cfg->head_ms > 0 ? cfg->head_ms : HEAD_MS;
	s->wait_ms[CONN_BODY] = cfg->body_ms > 0 ? cfg->body_ms : BODY_MS;
	s->wait_ms[CONN_WRITE] = s->wait_ms[CONN_BODY];
	s->wait_ms[CONN_LINGER] = CONN_LINGER_MS;
}

struct http_server *http_server_new(const struct http_server_config *cfg, struct err *e)
{
	struct http_server *s = calloc(1, sizeof(*s));

	if (s == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	s->cfg = *cfg;
	set_server_defaults(s);
	conn_compute_key_ids(s);
	/* These libuv init and start functions cannot fail, so their results are not checked. */
	uv_timer_init(cfg->loop, &s->timer);
	uv_prepare_init(cfg->loop, &s->prepare);
	uv_check_init(cfg->loop, &s->check);
	s->timer.data = s->prepare.data = s->check.data = s;
	uv_prepare_start(&s->prepare, on_prepare);
	uv_check_start(&s->check, on_check);
	uv_unref((uv_handle_t *)&s->timer);
	uv_unref((uv_handle_t *)&s->prepare);
	uv_unref((uv_handle_t *)&s->check);
	s->handles = 3;
	return s;
}

int http_server_set_tls(struct http_server *s, const struct tls_config *cfg, struct err *e)
{
	struct tls *tls = tls_open(cfg, e);

	if (tls == NULL)
		return -1;
	tls_close(s->tls);
	s->tls = tls;
	conn_check_certificates(s);
	return 0;
}

static void close_listeners(struct http_server *s)
{
	for (struct conn_listener *l = s->listeners; l != NULL; l = l->next)
		conn_listener_close(l);
	s->listeners = NULL;
}

void http_server_drain(struct http_server *s)
{
	struct http_call *next;

	s->draining = true;
	close_listeners(s);
	/*
	 * Close all unauthenticated connections.  Otherwise a client that sends nothing, or one
	 * byte at a time, could delay the shutdown.
	 */
	while (conn_evict_oldest_anonymous(s, NULL))
		;
	for (struct http_call *c = s->list[CONN_IDLE].first; c != NULL; c = next) {
		next = c->next;
		if (c->out.len > 0)
			c->last = true;
		else if (c->read_ahead.len == 0)
			conn_close(c);
	}
}

bool http_server_is_sending(const struct http_server *s)
{
	for (size_t i = 0; i < CONN_WAITS; i++)
		for (const struct http_call *c = s->list[i].first; c != NULL; c = c->next)
			if (c->link.data == NULL &&
			    ((c->in_call && c->begun) || c->send != NULL || c->out.len > 0))
				return true;
	return false;
}

void http_server_close(struct http_server *s, void (*closed)(void *ctx))
{
	assert(!s->closing);
	s->closed = closed;
	s->draining = s->closing = true;
	close_listeners(s);
	for (int i = 0; i < CONN_WAITS; i++)
		while (s->list[i].first != NULL)
			conn_close(s->list[i].first);
	uv_close((uv_handle_t *)&s->timer, on_server_handle_closed);
	uv_close((uv_handle_t *)&s->prepare, on_server_handle_closed);
	uv_close((uv_handle_t *)&s->check, on_server_handle_closed);
}

void http_server_set_fields(struct http_server *s, const struct http_field *fields, size_t count)
{
	assert(count <= HTTP_SERVER_FIELDS_MAX);
	s->fields = fields;
	s->field_count = count;
}

void http_server_get_stat(const struct http_server *s, struct http_server_stat *ret)
{
	*ret = s->stat;
}

/* ---- Properties of a call. */

const struct http_in *http_call_request(const struct http_call *c)
{
	return c->in;
}

void http_call_move_body(struct http_call *c, struct buf *to)
{
	http_in_move_body(c->in, to);
}

void http_call_set_user(struct http_call *c, void *user)
{
	c->user = user;
}

void *http_call_user(const struct http_call *c)
{
	return c->user;
}

const char *http_call_peer(const struct http_call *c)
{
	return c->peer;
}

struct http_call_proof *http_call_proof(struct http_call *c)
{
	if (c->proof == NULL)
		c->proof = calloc(1, sizeof(*c->proof));
	return c->proof;
}

void http_call_repeat(struct http_call *c)
{
	c->server->cfg.request(c->server->cfg.ctx, c);
}

bool http_call_is_local(const struct http_call *c)
{
	return c->local;
}

bool http_call_is_unix(const struct http_call *c)
{
	return c->uv.handle.type != UV_TCP;
}

bool http_call_has_cluster_key(const struct http_call *c)
{
	return http_call_key_id(c) != 0;
}

bool http_call_is_encrypted(const struct http_call *c)
{
	return c->channel != NULL || c->tls != NULL;
}

bool http_call_is_own_user(struct http_call *c)
{
	uv_os_fd_t fd;

	if (!c->has_checked_owner)
		c->is_own_user = uv_fileno(&c->uv.handle, &fd) == 0 && socket_peer_is_own_user(fd);
	c->has_checked_owner = true;
	return c->is_own_user;
}

bool http_call_is_tls(const struct http_call *c)
{
	return c->tls != NULL;
}

bool http_call_has_certificate(const struct http_call *c)
{
	return c->tls != NULL && tls_has_client_certificate(c->tls);
}

#include "net/server/http_server_impl.h"

#include <errno.h>

/* ---- Errors in a request. */

void conn_send_error_and_close(struct http_call *c, unsigned status, const char *why)
{
	struct http_server *s = c->server;
	struct http_field fields[2 + HTTP_SERVER_FIELDS_MAX] = {
	    {span_str("Content-Type"), span_str("text/plain; charset=utf-8")},
	    {span_str("X-Raftd-Outcome"), span_str("none")}};
	size_t count = c->refused ? 2 : 1;

	if (!c->refused)
		s->stat.bad_requests++;
	conn_count_error(s, status);
	conn_acquire_buf(s, &c->out);
	for (size_t i = 0; i < s->field_count; i++)
		fields[count++] = s->fields[i];
	http_put_response(&c->out, status, fields, count, (int64_t)strlen(why), HTTP_PUT_CLOSE);
	buf_add_str(&c->out, why);
	c->last = true;
	conn_schedule_flush(c);
}

/* ---- Requests. */

static void send_100_continue(struct http_call *c)
{
	static const char text[] = "HTTP/1.1 100 Continue\r\n\r\n";

	if (c->continue_sent || http_in_is_complete(c->in) || !http_in_has_head(c->in) ||
	    !http_in_expects_continue(c->in))
		return;
	c->continue_sent = true;
	/* A client that sends the body anyway does not wait for 100 (Continue). */
	if (http_in_body(c->in).len > 0)
		return;
	conn_acquire_buf(c->server, &c->out);
	buf_add(&c->out, text, sizeof(text) - 1);
	conn_schedule_flush(c);
}

static void begin_call(struct http_call *c)
{
	c->in_call = true;
	c->begun = c->chunked = false;
	c->user = NULL;
	if (c->call_start_ns == 0 && c->server->cfg.replied != NULL)
		c->call_start_ns = uv_hrtime();
	c->head_only = span_is(http_in_method(c->in), span_str("HEAD"));
}

static void dispatch_to_daemon(struct http_call *c)
{
	struct http_server *s = c->server;

	s->stat.requests++;
	c->received_request = true;
	c->admitted = false;
	begin_call(c);
	conn_wait(c, CONN_CALL);
	if (c->revoked)
		/* conn_flush() gives a revoked connection its short deadline. */
		conn_schedule_flush(c);
	s->cfg.request(s->cfg.ctx, c);
}

/*
 * Asks the daemon, once the head is complete, whether to accept the request body.  If the daemon
 * refuses, put_reply_head() in http_server_out.c makes its reply the last on this connection.
 */
static bool admit_request_body(struct http_call *c)
{
	struct http_server *s = c->server;

	if (c->admitted || s->cfg.admit == NULL || !http_in_has_head(c->in))
		return true;
	begin_call(c);
	c->admitted = s->cfg.admit(s->cfg.ctx, c);
	if (c->admitted) {
		c->in_call = false;
		conn_begin_upload(c);
	}
	return c->admitted;
}

bool conn_may_handle_request(const struct http_call *c)
{
	size_t max = c->anonymous == CONN_TRUSTED ? CONN_OUT_MAX : 1;

	return !c->in_call && !c->closing && !c->last && http_call_queued(c) < max;
}

/*
 * Parses requests from these bytes and passes them to the daemon, for as long as the connection may
 * handle requests.  Returns the number of bytes consumed.
 */
static size_t dispatch_requests(struct http_call *c, const char *p, size_t n)
{
	const char *too_large = c->server->cfg.too_large;
	size_t at = 0;
	struct err e;

	while (at < n && conn_may_handle_request(c)) {
		ssize_t consumed;

		if (c->in == NULL)
			c->in = conn_acquire_parser(c->server);
		if (c->in == NULL) {
			conn_send_error_and_close(c, 503, "out of memory");
			break;
		}
		consumed = http_in_feed(c->in, p + at, n - at, &e);
		if (consumed < 0) {
			conn_send_error_and_close(c, e.code == ENOMEM ? 503 : (unsigned)e.code,
			                          e.code == 413 && too_large != NULL ? too_large
			                                                             : e.msg);
			break;
		}
		at += (size_t)consumed;
		if (http_in_is_complete(c->in))
			dispatch_to_daemon(c);
		else if (admit_request_body(c))
			send_100_continue(c);
	}
	return at;
}

/*
 * Returns the parser to the pool if no call is in progress and no byte of the next request has
 * arrived.
 */
static void release_idle_parser(struct http_call *c)
{
	if (c->in != NULL && !c->in_call && !http_in_has_begun(c->in)) {
		conn_release_parser(c->server, c->in);
		c->in = NULL;
	}
	conn_reclassify_anonymous(c);
}

static void pause_or_resume_reading(struct http_call *c)
{
	size_t max = c->anonymous == CONN_TRUSTED ? CONN_READ_AHEAD_MAX : CONN_ANONYMOUS_READ_SIZE;
	bool pause = c->awaits_upload || c->read_ahead.len - c->read_ahead_offset >= max;

	if (c->closing || c->eof || pause == c->paused)
		return;
	c->paused = pause;
	if (pause)
		uv_read_stop(&c->uv.stream);
	else if (conn_read_start(c) < 0)
		conn_close(c);
}

static void process_read_ahead(struct http_call *c)
{
	c->read_ahead_offset += dispatch_requests(c, c->read_ahead.data + c->read_ahead_offset,
	                                          c->read_ahead.len - c->read_ahead_offset);
	if (c->read_ahead_offset == c->read_ahead.len || c->last) {
		conn_release_buf(c->server, &c->read_ahead);
		c->read_ahead_offset = 0;
	}
}

/*
 * Passes the input that was buffered after the upgrade request to the link's data() callback.
 *
 * The link may close c in its callback, so the buffer is detached from c first.
 */
static void conn_feed_link(struct http_call *c)
{
	struct buf ahead = c->read_ahead;
	size_t at = c->read_ahead_offset;

	c->read_ahead = (struct buf){0};
	c->read_ahead_offset = 0;
	c->link.data(c->link.ctx, c, (struct span){ahead.data + at, ahead.len - at});
	conn_release_buf(c->server, &ahead);
}

void conn_resume(struct http_call *c)
{
	if (c->link.data != NULL) {
		if (c->read_ahead.len > 0)
			conn_feed_link(c);
		return;
	}
	if (c->read_ahead.len > 0 && (c->last || conn_may_handle_request(c)))
		process_read_ahead(c);
	if (c->closing)
		return;
	release_idle_parser(c);
	pause_or_resume_reading(c);
	conn_update_wait(c);
}

static void append_read_ahead(struct http_call *c, const char *p, size_t n)
{
	if (c->read_ahead_offset > 0) {
		buf_consume(&c->read_ahead, c->read_ahead_offset);
		c->read_ahead_offset = 0;
	}
	conn_acquire_buf(c->server, &c->read_ahead);
	buf_add(&c->read_ahead, p, n);
	if (c->read_ahead.failed)
		conn_close(c);
}

static void handle_plain_input(struct http_call *c, const char *p, size_t n)
{
	size_t consumed = 0;

	if (c->link.data != NULL && c->read_ahead.len == 0) {
		c->link.data(c->link.ctx, c, (struct span){p, n});
		return;
	}
	if (c->read_ahead.len == 0)
		consumed = dispatch_requests(c, p, n);
	if (consumed < n && !c->closing && !c->last)
		append_read_ahead(c, p + consumed, n - consumed);
	if (!c->closing)
		conn_resume(c);
}

/* ---- Reading from the socket. */

static void on_conn_alloc(uv_handle_t *h, size_t size, uv_buf_t *ret)
{
	struct http_call *c = h->data;

	(void)size;
	*ret =
	    uv_buf_init(c->server->read_buf,
	                c->anonymous == CONN_TRUSTED ? CONN_READ_SIZE : CONN_ANONYMOUS_READ_SIZE);
}

static void handle_client_eof(struct http_call *c, bool orderly)
{
	c->eof = true;
	uv_read_stop(&c->uv.stream);
	/*
	 * A call in progress is abandoned when the client disconnects.  After an orderly shutdown,
	 * replies that are already queued are still sent.
	 */
	if (!orderly || c->in_call || http_call_queued(c) == 0) {
		conn_close(c);
		return;
	}
	c->last = true;
	conn_schedule_flush(c);
}

static void handle_encrypted_input(struct http_call *c, const char *p, size_t n)
{
	struct http_server *s = c->server;
	struct buf plain = {0};

	if (conn_decrypt_input(c, (struct span){p, n}, &plain)) {
		if (plain.len > 0)
			handle_plain_input(c, plain.data, plain.len);
		if (!c->closing && conn_received_final_record(c))
			handle_client_eof(c, true);
	}
	conn_release_buf(s, &plain);
}

static void on_conn_read(uv_stream_t *h, ssize_t n, const uv_buf_t *b)
{
	struct http_call *c = h->data;

	if (n == 0 || c->closing)
		return;
	if (n < 0) {
		handle_client_eof(c, n == UV_EOF);
		return;
	}
	c->server->stat.bytes_in += (uint64_t)n;
	if (c->last)
		return;
	if (!conn_detect_encryption(c, b->base[0])) {
		conn_close(c);
		return;
	}
	c->received_input = true;
	if (http_call_is_encrypted(c))
		handle_encrypted_input(c, b->base, (size_t)n);
	else
		handle_plain_input(c, b->base, (size_t)n);
}

int conn_read_start(struct http_call *c)
{
	return uv_read_start(&c->uv.stream, on_conn_alloc, on_conn_read);
}

#include "net/server/http_server_impl.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* ---- Writing. */

static void on_conn_written(uv_write_t *req, int status)
{
	struct conn_send *send = req->data;
	struct http_call *c = req->handle->data;

	conn_release_buf(c->server, &send->data);
	free(send);
	c->send = NULL;
	if (c->closing)
		return;
	if (status < 0) {
		conn_close(c);
		return;
	}
	/* The next request may be waiting for this write, and the deadline has to be renewed. */
	conn_update_wait(c);
	conn_schedule_flush(c);
}

static bool queue_write(struct http_call *c, struct buf *wire, size_t sent)
{
	struct conn_send *send = calloc(1, sizeof(*send));
	uv_buf_t b;

	if (send == NULL)
		return false;
	send->data = *wire;
	send->req.data = send;
	*wire = (struct buf){0};
	b = uv_buf_init(send->data.data + sent, (unsigned)(send->data.len - sent));
	c->send = send;
	if (uv_write(&send->req, &c->uv.stream, &b, 1, on_conn_written) == 0)
		return true;
	c->send = NULL;
	buf_done(&send->data);
	free(send);
	return false;
}

/*
 * Writes the pending output, and queues the part that the kernel does not accept at once.  Returns
 * false if the connection was closed.
 */
static bool write_pending_output(struct http_call *c)
{
	struct buf *wire = c->out.failed || c->send != NULL ? &c->out : conn_encrypt_output(c);
	size_t len = wire->len;
	uv_buf_t b = uv_buf_init(wire->data, (unsigned)len);
	int r;

	if (wire->failed) {
		conn_reset(c);
		return false;
	}
	if (len == 0 || c->send != NULL)
		return true;
	r = uv_try_write(&c->uv.stream, &b, 1);
	if (r < 0 && r != UV_EAGAIN) {
		conn_close(c);
		return false;
	}
	c->server->stat.bytes_out += len;
	if (r == (int)len) {
		conn_release_buf(c->server, wire);
		return true;
	}
	if (queue_write(c, wire, r > 0 ? (size_t)r : 0))
		return true;
	conn_close(c);
	return false;
}

/*
 * Ends the stream after all output is sent.  Shuts down only the sending side and lingers, because
 * closing a socket with unread input sends a reset, which could destroy the reply before the client
 * reads it.
 */
static void shutdown_and_linger(struct http_call *c)
{
	int fd;

	if (conn_put_final_record(c) && (!write_pending_output(c) || c->send != NULL))
		return;
	if (c->eof || uv_fileno(&c->uv.handle, &fd) < 0 || shutdown(fd, SHUT_WR) < 0) {
		conn_close(c);
		return;
	}
	if (c->wait != CONN_LINGER)
		conn_wait(c, CONN_LINGER);
}

void conn_flush(struct http_call *c)
{
	if (c->revoked && conn_close_revoked(c))
		return;
	/* This loop terminates, because each pass consumes some of the buffered input. */
	do {
		conn_resume(c);
		if (c->closing || !write_pending_output(c))
			return;
	} while (c->read_ahead.len > 0 && c->send == NULL && conn_may_handle_request(c));
	if ((c->server->draining || c->revoked) && !c->in_call && c->in == NULL &&
	    c->read_ahead.len == 0)
		c->last = true;
	if (c->send == NULL && c->last && !c->in_call)
		shutdown_and_linger(c);
	conn_update_wait(c);
	conn_reclassify_anonymous(c);
}

size_t http_call_queued(const struct http_call *c)
{
	return c->out.len + c->ciphertext.len + uv_stream_get_write_queue_size(&c->uv.stream);
}

bool http_call_is_sending(const struct http_call *c)
{
	return c->send != NULL;
}

/* ---- Replies. */

#define REPLY_FIELDS_MAX 16

static bool reply_has_header(const struct http_server_reply *a, struct span name)
{
	for (size_t i = 0; i < a->count; i++)
		if (span_is(a->fields[i].name, name))
			return true;
	return false;
}

/*
 * Copies the reply's headers to `to`, followed by the server-wide headers that the reply lacks.
 * Returns the number of headers.
 */
static size_t merge_reply_headers(const struct http_server *s, const struct http_server_reply *a,
                                  struct http_field to[REPLY_FIELDS_MAX])
{
	size_t count = a->count;

	assert(count + s->field_count <= REPLY_FIELDS_MAX);
	if (count > 0)
		memcpy(to, a->fields, count * sizeof(*to));
	for (size_t i = 0; i < s->field_count; i++)
		if (!reply_has_header(a, s->fields[i].name))
			to[count++] = s->fields[i];
	return count;
}

static void put_reply_head(struct http_call *c, const struct http_server_reply *a, int64_t length)
{
	struct http_field fields[REPLY_FIELDS_MAX];
	/*
	 * Keep the connection only if the whole request was read.  Otherwise the rest of its body
	 * would be parsed as new requests.
	 */
	bool keep =
	    http_in_keeps_alive(c->in) && length != HTTP_UNTIL_CLOSE && http_in_is_complete(c->in);
	unsigned flags = http_in_is_http10(c->in) ? HTTP_PUT_KEEP_ALIVE : 0;

	if (!keep || c->server->draining || c->revoked) {
		c->last = true;
		flags = HTTP_PUT_CLOSE;
	}
	c->status = a->status;
	conn_count_error(c->server, a->status);
	conn_acquire_buf(c->server, &c->out);
	/* cppcheck-suppress uninitvar ; the next argument fills the array. */
	http_put_response(&c->out, a->status, fields, merge_reply_headers(c->server, a, fields),
	                  length, flags);
}

void conn_notify_replied(struct http_call *c, unsigned status)
{
	uint64_t from_ns = c->call_start_ns;

	c->call_start_ns = 0;
	if (from_ns != 0 && c->anonymous == CONN_TRUSTED)
		c->server->cfg.replied(c->server->cfg.ctx, c, status,
		                       (int64_t)(uv_hrtime() - from_ns));
}

static void end_call(struct http_call *c)
{
	conn_notify_replied(c, c->status);
	conn_end_upload(c);
	c->in_call = false;
	c->continue_sent = false;
	http_in_next(c->in);
	conn_schedule_flush(c);
	/* Restart the idle timeout. */
	if (c->wait == CONN_CALL)
		conn_update_wait(c);
}

void http_call_reply(struct http_call *c, const struct http_server_reply *a)
{
	bool has_no_body = a->status == 204 || a->status == 304;

	assert(c->in_call && !c->begun);
	put_reply_head(c, a, has_no_body ? 0 : (int64_t)a->body.len);
	if (!c->head_only && !has_no_body)
		buf_add(&c->out, a->body.p, a->body.len);
	end_call(c);
}

void http_call_begin(struct http_call *c, const struct http_server_reply *a)
{
	assert(c->in_call && !c->begun);
	c->begun = true;
	c->chunked = !http_in_is_http10(c->in);
	put_reply_head(c, a, c->chunked ? HTTP_CHUNKED : HTTP_UNTIL_CLOSE);
	conn_schedule_flush(c);
	http_call_write(c, a->body);
}

void http_call_begin_sized(struct http_call *c, const struct http_server_reply *a, uint64_t length)
{
	assert(c->in_call && !c->begun);
	c->begun = true;
	put_reply_head(c, a, (int64_t)length);
	conn_schedule_flush(c);
}

void http_call_write(struct http_call *c, struct span data)
{
	assert(c->in_call && c->begun);
	if (c->head_only || data.len == 0)
		return;
	conn_acquire_buf(c->server, &c->out);
	if (c->chunked)
		http_put_chunk(&c->out, data);
	else
		buf_add(&c->out, data.p, data.len);
	conn_schedule_flush(c);
}

void http_call_end(struct http_call *c)
{
	assert(c->in_call && c->begun);
	conn_acquire_buf(c->server, &c->out);
	if (c->chunked && !c->head_only)
		http_put_last_chunk(&c->out);
	end_call(c);
}

void http_call_upgrade(struct http_call *c, const struct http_field *fields, size_t count,
                       const struct http_link *link)
{
	assert(c->in_call && !c->begun);
	http_call_trust(c);
	conn_acquire_buf(c->server, &c->out);
	http_put_response(&c->out, 101, fields, count, 0, 0);
	c->call_start_ns = 0;
	c->link = *link;
	conn_release_parser(c->server, c->in);
	c->in = NULL;
	conn_schedule_flush(c);
}

void http_link_close(struct http_call *c)
{
	c->in_call = false;
	conn_close(c);
}

void http_call_abort(struct http_call *c)
{
	assert(c->in_call && c->begun);
	conn_notify_replied(c, 0);
	c->in_call = false;
	if (!write_pending_output(c))
		return;
	/*
	 * Without chunked encoding, a normal close would look like the end of the body, so send a
	 * reset.
	 */
	if (c->chunked)
		conn_close(c);
	else
		conn_reset(c);
}

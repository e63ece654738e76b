#include "api_stream.h"

#include <stdlib.h>

#include "api_access.h"
#include "raftd/consul/entry.h"

static void on_api_stream_handle_closed(uv_handle_t *handle)
{
	struct api_stream *s = handle->data;

	if (--s->handles == 0)
		free(s);
}

static void free_api_stream(struct api_wait *w)
{
	struct api_stream *s = (struct api_stream *)(void *)w;

	s->done(s);
	uv_close((uv_handle_t *)&s->check, on_api_stream_handle_closed);
	uv_close((uv_handle_t *)&s->idle, on_api_stream_handle_closed);
}

static void on_api_stream_idle(uv_idle_t *)
{
	/* An active idle handle is enough to keep the loop from blocking. */
}

static void finish_api_stream(struct api_stream *s, enum api_chunk_result how)
{
	bool headers_sent = s->headers_sent;
	struct http_call *c = api_wait_end(&s->wait);

	if (!headers_sent)
		api_reply_text(c, 500, "out of memory, or the access token was removed");
	else if (how == API_CHUNK_END)
		http_call_end(c);
	else
		http_call_abort(c);
}

static enum api_chunk_result write_next_stream_chunk(struct api_stream *s)
{
	if (s->is_head_request)
		return API_CHUNK_END;
	if (loop_turn_should_skip(&s->wait.api->serve->turn, &s->was_skipped))
		return API_CHUNK_MORE;
	if (api_grant(s->wait.api, s->wait.call).right == GRANT_NOTHING)
		return API_CHUNK_ABORT;
	if (http_call_queued(s->wait.call) < API_STREAM_AHEAD)
		return s->write_chunk(s);
	/*
	 * Wait only if a write is in progress, whose completion wakes the loop.  Queued bytes that
	 * are not being written yet may be sent at once without any event, so poll in that case.
	 */
	return http_call_is_sending(s->wait.call) ? API_CHUNK_WAIT : API_CHUNK_MORE;
}

/*
 * Advances the stream once per loop iteration.  The loop wakes up whenever the client has read data
 * or an entry was applied, so no other notification is needed.
 */
static void on_api_stream_check(uv_check_t *check)
{
	struct api_stream *s = check->data;
	enum api_chunk_result p = write_next_stream_chunk(s);

	if (p == API_CHUNK_MORE)
		uv_idle_start(&s->idle, on_api_stream_idle);
	else
		uv_idle_stop(&s->idle);
	if (p == API_CHUNK_END || p == API_CHUNK_ABORT)
		finish_api_stream(s, p);
}

void *api_stream_new(const struct api_request *r, size_t size,
                     enum api_chunk_result (*write_chunk)(struct api_stream *s),
                     void (*done)(struct api_stream *s))
{
	struct api_stream *s = api_wait_new(r, size);

	if (s == NULL)
		return NULL;
	s->wait.free = free_api_stream;
	s->write_chunk = write_chunk;
	s->done = done;
	/* These libuv initializations cannot fail. */
	(void)uv_check_init(&r->serve->loop, &s->check);
	(void)uv_idle_init(&r->serve->loop, &s->idle);
	s->check.data = s->idle.data = s;
	s->handles = 2;
	return s;
}

void api_stream_send_headers(struct api_stream *s, const struct api_head *h)
{
	struct http_call *c = s->wait.call;

	s->headers_sent = true;
	s->is_head_request = span_is(http_in_method(http_call_request(c)), span_str("HEAD"));
	http_call_begin(c, &(struct http_server_reply){200, h->fields, h->count, {"", 0}});
}

void api_stream_begin(struct api_stream *s)
{
	uv_check_start(&s->check, on_api_stream_check);
	uv_idle_start(&s->idle, on_api_stream_idle);
}

struct span api_json_chunk_format(struct api_json_chunk *c, bool is_last)
{
	if (!c->is_pretty)
		return buf_span(&c->json);
	buf_clear(&c->pretty);
	consul_pretty_piece(&c->pretty, buf_span(&c->json), &c->depth);
	if (is_last)
		buf_add_char(&c->pretty, '\n');
	c->json.failed = c->json.failed || c->pretty.failed;
	return buf_span(&c->pretty);
}

enum api_chunk_result api_json_chunk_write(struct api_stream *s, struct api_json_chunk *c,
                                           bool has_more)
{
	const struct span bytes = api_json_chunk_format(c, !has_more);

	if (c->json.failed)
		return API_CHUNK_ABORT;
	http_call_write(s->wait.call, bytes);
	return has_more ? API_CHUNK_MORE : API_CHUNK_END;
}

void api_json_chunk_done(struct api_json_chunk *c)
{
	buf_done(&c->json);
	buf_done(&c->pretty);
}

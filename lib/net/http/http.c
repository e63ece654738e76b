#include "net/http/http.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "net/http/http_impl.h"

#define HEAD_MAX    (32u << 10)
#define HEADERS_MAX 100

/*
 * Buffers up to this size, which is enough for a typical message, are reused for the next message.
 * Larger buffers are freed.
 */
#define KEEP_MAX 4096

bool http_in_fail(struct http_in *in, unsigned status, const char *why)
{
	in->state = FAILED;
	in->status = status;
	in->why = why;
	return false;
}

static void reset_message_state(struct http_in *in)
{
	http_syntax_reset(in->syntax);
	in->summary = (struct http_summary){.method = ""};
	in->head.len = 0;
	in->body.len = 0;
	in->count = 0;
	in->target_len = 0;
	in->line_len = 0;
	in->state = IN_HEAD;
	in->body_max = in->limits.body_max;
	in->body_tail = 0;
	in->has_first_line = false;
	in->in_value = true;
	in->chunks = (struct http_chunks){0};
}

struct http_in *http_in_new(enum http_side side, const struct http_limits *limits)
{
	struct http_in *in = calloc(1, sizeof(*in));

	if (in == NULL)
		return NULL;
	if (limits != NULL)
		in->limits = *limits;
	if (in->limits.head_max == 0)
		in->limits.head_max = HEAD_MAX;
	if (in->limits.headers_max == 0)
		in->limits.headers_max = HEADERS_MAX;
	if (in->limits.body_max == 0)
		in->limits.body_max = HTTP_BODY_MAX;
	assert(in->limits.head_max <= HTTP_HEAD_HARD_MAX);
	in->side = side;
	in->syntax = http_syntax_new(in);
	if (in->syntax == NULL) {
		free(in);
		return NULL;
	}
	reset_message_state(in);
	return in;
}

void http_in_free(struct http_in *in)
{
	if (in == NULL)
		return;
	buf_done(&in->head);
	buf_done(&in->body);
	http_syntax_free(in->syntax);
	free(in->headers);
	free(in);
}

void http_in_next(struct http_in *in)
{
	if (in->head.cap > KEEP_MAX)
		buf_done(&in->head);
	if (in->body.cap > KEEP_MAX)
		buf_done(&in->body);
	reset_message_state(in);
}

/* ---- The body. */

static bool append_body_bytes(struct http_in *in, const char *p, size_t n)
{
	if (n > in->body_max - in->body.len)
		return http_in_fail(in, 413, "the body is too large");
	buf_add(&in->body, p, n);
	/*
	 * Drop the front only when the body is twice the size of the needed tail, so that each byte
	 * is moved at most once.
	 */
	if (in->body_tail > 0 && in->body.len > 2 * in->body_tail) {
		size_t dropped = in->body.len - in->body_tail;

		buf_consume(&in->body, dropped);
		in->body_max -= dropped;
	}
	return !in->body.failed || http_in_fail(in, ENOMEM, "out of memory");
}

static size_t feed_fixed_length_body(struct http_in *in, const char *p, size_t n)
{
	size_t consumed = n < in->left ? n : (size_t)in->left;

	if (!append_body_bytes(in, p, consumed))
		return 0;
	in->left -= consumed;
	if (in->left == 0)
		in->state = COMPLETE;
	return consumed;
}

static size_t feed_chunked_body(struct http_in *in, const char *p, size_t n)
{
	struct span data;
	const char *why = NULL;
	ssize_t consumed = http_chunks_feed(&in->chunks, p, n, &data, &why);

	if (consumed < 0) {
		http_in_fail(in, 400, why);
		return 0;
	}
	if (!append_body_bytes(in, data.p, data.len))
		return 0;
	/*
	 * Check the limit only when the chunk size is complete, so that the result does not depend
	 * on how the input was split.
	 */
	if (in->side == HTTP_REQUESTS && http_chunks_has_size(&in->chunks) &&
	    in->chunks.left > in->body_max - in->body.len) {
		http_in_fail(in, 413, "the body is too large");
		return 0;
	}
	if (http_chunks_is_complete(&in->chunks))
		in->state = COMPLETE;
	return (size_t)consumed;
}

static size_t feed_current_state(struct http_in *in, const char *p, size_t n)
{
	switch (in->state) {
	case IN_HEAD:
		return http_in_feed_head(in, p, n);
	case IN_LENGTH:
		return feed_fixed_length_body(in, p, n);
	case IN_CHUNKS:
		return feed_chunked_body(in, p, n);
	case UNTIL_END:
		return append_body_bytes(in, p, n) ? n : 0;
	default:
		return 0;
	}
}

static void handle_end_of_stream(struct http_in *in)
{
	if (in->state == UNTIL_END)
		in->state = COMPLETE;
	else if (in->state != COMPLETE && in->state != FAILED && http_in_has_begun(in))
		http_in_fail(in, 400, "the connection ended in the middle of an HTTP message");
}

ssize_t http_in_feed(struct http_in *in, const char *p, size_t n, struct err *e)
{
	size_t consumed = 0;

	if (n == 0)
		handle_end_of_stream(in);
	while (consumed < n && in->state < COMPLETE)
		consumed += feed_current_state(in, p + consumed, n - consumed);
	if (in->state == FAILED)
		return err_set(e, (int)in->status, "%s", in->why);
	return (ssize_t)consumed;
}

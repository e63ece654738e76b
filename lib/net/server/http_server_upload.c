/* http_server_upload: bounds the memory for large request bodies, and serves them in order. */
#include "base/text.h"
#include "net/server/http_server_impl.h"

void conn_begin_upload(struct http_call *c)
{
	struct http_server *s = c->server;
	const struct span length = http_in_header(c->in, "Content-Length");
	struct conn_list *queue = &s->awaiting_uploads;
	uint64_t size;
	struct err e;

	if (s->cfg.uploads_max == 0 ||
	    (length.len > 0 &&
	     text_get_u64(length.p, length.len, 0, CONN_READ_SIZE, &size, &e) == 0))
		return;
	c->is_upload = s->uploads < s->cfg.uploads_max;
	c->awaits_upload = !c->is_upload;
	s->uploads += c->is_upload;
	if (c->is_upload)
		return;
	c->upload_next = NULL;
	*(queue->first != NULL ? &queue->last->upload_next : &queue->first) = c;
	queue->last = c;
}

static void leave_upload_queue(struct http_call *c)
{
	struct conn_list *queue = &c->server->awaiting_uploads;
	struct http_call *before = NULL;

	for (struct http_call *at = queue->first; at != c; at = at->upload_next)
		before = at;
	*(before != NULL ? &before->upload_next : &queue->first) = c->upload_next;
	if (queue->last == c)
		queue->last = before;
	c->awaits_upload = false;
}

void conn_end_upload(struct http_call *c)
{
	struct http_call *next = c->server->awaiting_uploads.first;

	if (c->awaits_upload)
		leave_upload_queue(c);
	if (!c->is_upload)
		return;
	c->is_upload = false;
	if (next == NULL) {
		c->server->uploads--;
		return;
	}
	leave_upload_queue(next);
	next->is_upload = true;
	conn_schedule_flush(next);
}

/*
 * api_import: executes a batch of writes concurrently, so that they share their disk syncs.
 *
 * The body is a sequence of SET requests (request.h), each preceded by its length in 4 bytes.  The
 * reply has one byte for each request: its enum chord_status.
 */
#include <stdlib.h>

#include "api/api.h"
#include "api/client_request.h"
#include "base/le_buf.h"

struct write_batch {
	struct pending_call wait; /* Must be the first member. */
	struct buf body;          /* The requests point into this buffer. */
	size_t count, finished;
	char status[CHORD_BATCH_MAX]; /* 0 while the write is running. */
	struct batched_write {
		struct client_request client; /* Must be the first member. */
		struct write_batch *batch;
	} write[CHORD_BATCH_MAX];
};

static void free_write_batch(struct pending_call *w)
{
	struct write_batch *b = (struct write_batch *)w;

	for (size_t i = 0; i < b->count; i++)
		if (b->write[i].batch != NULL && b->status[i] == 0)
			client_request_cancel(&b->write[i].client);
	buf_done(&b->body);
	free(b);
}

static void on_batched_write_done(struct client_request *e, const struct chord_reply *r)
{
	struct batched_write *w = (struct batched_write *)e;
	struct write_batch *b = w->batch;
	struct api_head h = {0};

	b->status[w - b->write] = (char)(r != NULL ? r->status : CHORD_NO_QUORUM);
	if (++b->finished < b->count)
		return;
	http_call_set_user(b->wait.call, NULL);
	api_head_add(&h, "Content-Type", "application/octet-stream");
	api_send(b->wait.call, 200, &h, (struct span){b->status, b->count});
	free_write_batch(&b->wait);
}

static bool decode_write_batch(struct write_batch *b)
{
	struct le_reader in = {b->body.data, b->body.len, false};
	struct err ignored;

	while (in.left > 0 && b->count < CHORD_BATCH_MAX) {
		struct chord_request *a = &b->write[b->count++].client.request;

		if (chord_request_decode(le_read_span(&in, CHORD_VALUE_MAX), a, &ignored) < 0 ||
		    a->type != CHORD_REQ_SET || a->record.deleted ||
		    chord_record_is_large(&a->record) ||
		    (a->record.kind == CHORD_NAME && !chord_name_is_valid(a->record.name)))
			return false;
	}
	return b->count > 0 && le_is_done(&in);
}

void api_import(const struct api_request *r)
{
	struct write_batch *b = calloc(1, sizeof(*b));

	if (b == NULL) {
		api_reply_text(r->call, 500, "out of memory");
		return;
	}
	b->wait = (struct pending_call){.call = r->call, .cancel = free_write_batch};
	http_call_move_body(r->call, &b->body);
	if (!decode_write_batch(b)) {
		api_reply_textf(r->call, 400,
		                "the body is not a batch of 1 to %u writes; use 'chordctl import'",
		                CHORD_BATCH_MAX);
		free_write_batch(&b->wait);
		return;
	}
	http_call_set_user(r->call, b);
	for (size_t i = 0; i < b->count; i++) {
		b->write[i].batch = b;
		b->write[i].client.done = on_batched_write_done;
		client_request_start(&b->write[i].client, chordd_api_of(r)->node);
	}
}

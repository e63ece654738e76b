/*
 * api_snapshot: serves GET /v1/snapshot, which sends a backup of the store.  PUT is in
 * api_restore.c.
 *
 * The state is frozen at one moment while writes continue.  It is then read twice, first to measure
 * it and then to send it, because a tar header gives a file's size before its contents.
 */
#include <stdlib.h>

#include "api_restore.h"
#include "api_stream.h"
#include "node/offset_raise.h"
#include "os/clock.h"
#include "raftd/consul/archive.h"

struct backup_call {
	struct api_stream stream;
	struct consul_query query;
	/* Raw log index of the backup.  meta.index is the same index as clients see it. */
	uint64_t index;
	struct consul_archive_meta meta;
	/* Two snapshots of the same state: one to measure the size, and one to send. */
	struct kv_snapshot *counted, *sent;
	/* The archive being written, or NULL while the size is still being measured. */
	struct consul_archive_out *archive;
	struct buf out;
};

/* ---- PUT /v1/snapshot/fences raises the fencing tokens for keys that were imported */

struct raise_request {
	struct api_wait wait;
	struct offset_raise offsets;
};

static void free_raise_request(struct api_wait *w)
{
	struct raise_request *r = (struct raise_request *)(void *)w;

	offset_raise_cancel(&r->offsets);
	free(r);
}

static void on_raise_request_done(void *arg, enum node_outcome outcome)
{
	struct raise_request *r = arg;
	const bool has_indexes = r->offsets.above.index > 0;
	struct http_call *c = api_wait_end(&r->wait);
	struct api_head h = {0};

	api_head_add(&h, API_HEADER_NUMBERS, "raised");
	if (outcome == NODE_DONE && has_indexes)
		api_send(c, 200, &h, span_str(""));
	else if (outcome == NODE_DONE)
		api_reply_text(c, 200, "true");
	else
		api_reply_outcome(c, outcome);
}

/*
 * Serves PUT /v1/snapshot/fences, which raises the fencing tokens above those of any earlier
 * cluster (offset_raise.h).  With ?above=N, indexes and fencing tokens both have to exceed N, as
 * after a restore.
 */
static void api_serve_fences(const struct api_request *r)
{
	const uint64_t now = offset_raise_now_ms();
	struct kv_offset above = {0};
	const int found = api_get_number_param(r, "above", KV_OFFSET_MAX, &above.fence);
	struct raise_request *n = found < 0 ? NULL : api_wait_new(r, sizeof(*n));

	if (n == NULL)
		return;
	if (above.fence < now)
		above.fence = now;
	if (found > 0)
		above.index = above.fence;
	n->wait.free = free_raise_request;
	n->offsets = (struct offset_raise){
	    .node = raftd_api_of(r)->node, .above = above, .done = on_raise_request_done, .arg = n};
	offset_raise_start(&n->offsets);
}

/* ---- Snapshots */

static void free_backup_stream(struct api_stream *stream)
{
	struct backup_call *b = (struct backup_call *)(void *)stream;

	if (b->counted != NULL)
		kv_snapshot_end(b->counted);
	if (b->sent != NULL)
		kv_snapshot_end(b->sent);
	consul_archive_out_free(b->archive);
	buf_done(&b->out);
}

static void send_backup_headers(struct backup_call *b)
{
	struct api_head h = {0};

	api_head_add(&h, "Content-Type", CONSUL_ARCHIVE_TYPE);
	api_add_read_headers(&h, b->stream.wait.api, &b->query, b->index);
	api_stream_send_headers(&b->stream, &h);
}

static enum api_chunk_result measure_backup_chunk(struct backup_call *b)
{
	char chunk[API_STREAM_CHUNK];
	struct err e;
	int64_t n = kv_snapshot_read(b->counted, chunk, sizeof(chunk), &e);

	if (n < 0)
		return API_CHUNK_ABORT;
	b->meta.size += (uint64_t)n;
	if (n > 0)
		return API_CHUNK_MORE;
	b->archive = consul_archive_begin(&b->meta, &b->out);
	if (b->archive == NULL)
		return API_CHUNK_ABORT;
	send_backup_headers(b);
	return API_CHUNK_MORE;
}

/*
 * Freezes the state for the backup.  After a large deletion, this waits until the store has
 * finished its deferred work.
 */
static enum api_chunk_result capture_backup_state(struct backup_call *b)
{
	struct raftd_node *node = b->stream.wait.api->node;
	struct kv *kv = node_kv(node);

	if (kv_pending_work(kv) >= KV_PENDING_HASH)
		return API_CHUNK_MORE;
	b->index = kv_applied_index(kv);
	b->meta.index = api_client_index(b->stream.wait.api, b->index);
	b->meta.term = raft_term_at(node_raft(node), b->index);
	b->meta.made_ns = clock_wall_ns();
	b->counted = kv_snapshot_begin(kv);
	b->sent = kv_snapshot_begin(kv);
	return b->counted == NULL || b->sent == NULL ? API_CHUNK_ABORT : API_CHUNK_MORE;
}

static enum api_chunk_result write_backup_chunk(struct api_stream *stream)
{
	struct backup_call *b = (struct backup_call *)(void *)stream;
	char chunk[API_STREAM_CHUNK];
	struct err e;
	int64_t n;

	if (b->sent == NULL)
		return capture_backup_state(b);
	if (b->archive == NULL)
		return measure_backup_chunk(b);
	n = kv_snapshot_read(b->sent, chunk, sizeof(chunk), &e);
	if (n > 0)
		consul_archive_put(b->archive, chunk, (size_t)n, &b->out);
	else if (n == 0)
		consul_archive_end(b->archive, &b->out);
	if (n < 0 || b->out.failed)
		return API_CHUNK_ABORT;
	http_call_write(stream->wait.call, buf_span(&b->out));
	buf_clear(&b->out);
	return n > 0 ? API_CHUNK_MORE : API_CHUNK_END;
}

static void start_backup_stream(const struct api_request *r)
{
	struct backup_call *b =
	    api_stream_new(r, sizeof(*b), write_backup_chunk, free_backup_stream);

	if (b == NULL)
		return;
	b->query = r->query;
	b->query.index = 0; /* A backup is never a blocking query. */
	api_stream_begin(&b->stream);
}

static void serve_snapshot_get(const struct api_request *r)
{
	struct api_request request = *r;

	/* A node that has not caught up would send a valid backup that lacks keys. */
	request.query.stale = r->query.stale && node_has_caught_up(raftd_api_of(r)->node);
	api_confirm_read(&request, start_backup_stream);
}

const struct route api_snapshot_routes[] = {
    {"", "GET", ROUTE_ADMIN, serve_snapshot_get},
    {"", "PUT", ROUTE_ADMIN, api_serve_restore},
    {"fences", "PUT", ROUTE_WRITE, api_serve_fences},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

/*
 * The large limit for a restore is safe, because the client's access rights are checked before any
 * of the body is read.
 */
uint64_t api_body_max(void *, const struct http_in *in)
{
	struct span path;
	struct span query;

	http_target_split(http_in_target(in), &path, &query);
	return span_is(path, span_str("/v1/snapshot")) ? API_RESTORE_MAX : API_BODY_MAX;
}

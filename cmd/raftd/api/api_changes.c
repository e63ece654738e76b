/*
 * api_changes: serves GET /v1/changes/PREFIX, which lists the changes under a prefix since an
 * index.
 *
 *	?since=N&wait=D
 *
 * With `wait`, the request blocks like a blocking query with ?index=N; otherwise the reply is
 * immediate.  Without `since`, the reply is empty.  The reply is an array of entries like those of
 * /v1/kv, in which a deleted key appears as {"Key":"a","ModifyIndex":9,"Deleted":true}.
 * X-Consul-Index is the `since` for the next request.  It is the index of the whole store rather
 * than of the prefix, so that the deletions after it stay known as long as possible.
 *
 * X-Raftd-Missed reports an incomplete reply.  The value "deletions" means that some deletions have
 * been forgotten.  The value "all" means that `since` belongs to another store or predates a
 * restore, and the reply then lists all existing keys.  If "X-Raftd-Removed: told" is also present,
 * the reply includes the keys that the restore has removed.
 */
#include "api_route.h"
#include "api_stream.h"
#include "raftd/consul/entry.h"
#include "raftd/kv/changes.h"
#include "raftd/kv/offset.h"

struct changes_call {
	struct api_read read; /* read.watch.key is the prefix. */
	bool has_since;
	uint64_t since; /* The value of ?since as the client sent it, including the offset. */
};

struct changes_stream {
	struct api_stream stream;
	struct kv_changes *changes;
	struct kv_offset offset;
	struct buf json;
	uint64_t count;
};

#define HEADER_MISSED  "X-Raftd-Missed"
#define HEADER_REMOVED "X-Raftd-Removed"

/* ---- The reply */

static void free_changes_stream(struct api_stream *stream)
{
	struct changes_stream *s = (struct changes_stream *)(void *)stream;

	if (s->changes != NULL)
		kv_changes_end(s->changes);
	buf_done(&s->json);
}

static enum api_chunk_result write_changes_chunk(struct api_stream *stream)
{
	struct changes_stream *s = (struct changes_stream *)(void *)stream;
	struct kv_change change;
	bool more = true;

	buf_clear(&s->json);
	/*
	 * Start later chunks with a space.  The buffer is then not empty, so the next entry is
	 * preceded by a comma.
	 */
	buf_add_char(&s->json, s->count == 0 ? '[' : ' ');
	while (s->json.len < API_STREAM_CHUNK &&
	       (more = s->changes != NULL && kv_changes_next(s->changes, &change)) &&
	       change.kind != KV_CHANGE_PAUSE) {
		kv_offset_translate_entry(&s->offset, &change.entry);
		s->count++;
		if (change.kind == KV_CHANGE_DELETION)
			consul_deletion_put(&s->json, &change.entry);
		else
			consul_entry_put(&s->json, &change.entry);
	}
	if (!more)
		buf_add_char(&s->json, ']');
	if (s->json.failed)
		return API_CHUNK_ABORT;
	if (more && s->count == 0)
		return API_CHUNK_MORE;
	http_call_write(stream->wait.call, buf_span(&s->json));
	return more ? API_CHUNK_MORE : API_CHUNK_END;
}

static void add_missed_headers(struct api_head *h, const struct kv_changes_since *since)
{
	if (since->is_replaced)
		api_head_add(h, HEADER_MISSED, "all");
	else if (since->misses_deletions)
		api_head_add(h, HEADER_MISSED, "deletions");
	if (since->is_replaced && !since->misses_deletions)
		api_head_add(h, HEADER_REMOVED, "told");
}

static void start_changes_reply(struct api_read *read)
{
	struct changes_call *c = (struct changes_call *)(void *)read;
	struct raftd_api *api = read->wait.api;
	struct kv *kv = node_kv(api->node);
	struct kv_changes *changes = NULL;
	struct changes_stream *s;
	struct api_request r = {.api = api, .serve = api->serve};
	struct api_head h = {0};
	struct kv_changes_since since = {0};
	bool failed = false;

	if (c->has_since) {
		since = kv_changes_find_start(kv, c->since);
		changes = kv_changes_begin(kv, read->watch.key, since.index);
		failed = changes == NULL;
	}
	api_add_read_headers(&h, api, &read->query, kv_applied_index(kv));
	api_head_add(&h, "Content-Type", "application/json");
	add_missed_headers(&h, &since);
	r.call = api_wait_end(&read->wait);
	s = failed ? NULL
	           : api_stream_new(&r, sizeof(*s), write_changes_chunk, free_changes_stream);
	if (s == NULL) {
		if (failed)
			api_reply_text(r.call, 500, "out of memory");
		if (changes != NULL)
			kv_changes_end(changes);
		return;
	}
	s->changes = changes;
	s->offset = kv_offset_get(kv);
	api_stream_send_headers(&s->stream, &h);
	api_stream_begin(&s->stream);
}

/* ---- The request */

static void serve_changes(const struct api_request *r)
{
	struct changes_call *c = NULL;
	struct buf room = {0};
	struct span prefix;
	uint64_t since = 0;
	int found = api_get_number_param(r, "since", UINT64_MAX, &since);

	if (found >= 0 && api_decode_path(r, r->rest, &room, &prefix) == 0) {
		if (prefix.len > KV_KEY_MAX)
			api_reply_text(r->call, 400, "Key is too long");
		else
			c = api_read_new(r, sizeof(*c));
	}
	if (c == NULL) {
		buf_done(&room);
		return;
	}
	c->read.room = room;
	c->has_since = found > 0;
	c->since = since;
	c->read.query.index = consul_query_has(&r->query, "wait") ? since : 0;
	c->read.watch.kind = KV_WATCH_PREFIX;
	c->read.watch.key = prefix;
	c->read.needs = KV_PENDING_REMOVED;
	if (since > api_client_index(r->api, kv_applied_index(node_kv(raftd_api_of(r)->node)))) {
		/*
		 * Either this node lags, or `since` belongs to another store and no change would
		 * ever reach it.  Do a linearizable read without blocking to find out.
		 */
		c->read.query.stale = false;
		c->read.query.index = 0;
	}
	c->read.reply = start_changes_reply;
	api_read_begin(&c->read);
}

const struct route api_changes_routes[] = {
    {"?", "GET", ROUTE_READ_KEYS, serve_changes},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

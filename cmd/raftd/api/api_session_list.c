#include "api_session_list.h"

#include "api_access.h"
#include "api_stream.h"
#include "base/json/json_out.h"
#include "raftd/consul/session.h"
#include "raftd/kv/offset.h"

/* Limits the work for one chunk if few sessions belong to the requested node. */
#define VISITS_PER_CHUNK 4096

/* The cluster clock and the index offset at the time of a read. */
struct session_view {
	uint64_t clock_ns, offset;
};

struct session_list {
	struct api_stream stream;
	struct kv_cursor cursor;
	struct session_view view;
	struct buf node;
	struct api_json_chunk chunk;
	uint64_t count;
};

static struct session_view current_session_view(struct raftd_node *node)
{
	return (struct session_view){raft_clock(node_raft(node), node_now()),
	                             kv_offset_get(node_kv(node)).index};
}

static void put_session_json(struct buf *to, struct session_view view, const struct kv_session *s)
{
	struct kv_session shown = *s;
	uint64_t now = view.clock_ns;

	shown.create = kv_offset_to_client(view.offset, s->create);
	shown.modify = kv_offset_to_client(view.offset, s->modify);
	consul_session_put(to, &shown);
	if (s->expires_ns == UINT64_MAX || to->len == 0)
		return;
	to->len--; /* Remove the closing brace in order to add a field. */
	json_add_u64(to, "LeftMs", s->expires_ns > now ? (s->expires_ns - now) / 1000000 : 0);
	buf_add_char(to, '}');
}

void api_put_session(struct buf *to, struct raftd_node *node, const struct kv_session *s)
{
	put_session_json(to, current_session_view(node), s);
}

/* Builds the next chunk in l->chunk.json.  Returns true if more chunks follow. */
static bool build_session_chunk(struct session_list *l)
{
	const struct grant g = api_grant(l->stream.wait.api, l->stream.wait.call);
	struct buf *to = &l->chunk.json;
	struct kv_session s;

	buf_clear(to);
	for (int i = 0; i < VISITS_PER_CHUNK && to->len < API_STREAM_CHUNK; i++) {
		if (!kv_cursor_next_session(&l->cursor, &s)) {
			buf_add_str(to, l->count > 0 ? "]" : "[]");
			return false;
		}
		if (!api_may_use_session(&g, GRANT_READ, &s) ||
		    (l->node.len > 0 && !span_is(s.spec.node, buf_span(&l->node))))
			continue;
		buf_add_char(to, l->count++ > 0 ? ',' : '[');
		put_session_json(to, l->view, &s);
	}
	return true;
}

static enum api_chunk_result write_session_chunk(struct api_stream *stream)
{
	struct session_list *l = (struct session_list *)(void *)stream;

	return api_json_chunk_write(stream, &l->chunk, build_session_chunk(l));
}

static void free_session_list(struct api_stream *stream)
{
	struct session_list *l = (struct session_list *)(void *)stream;

	kv_cursor_done(&l->cursor);
	buf_done(&l->node);
	api_json_chunk_done(&l->chunk);
}

/* Sends a short list as an ordinary reply, or starts the stream of a long list. */
static void send_first_session_chunk(struct session_list *l, const struct api_head *h)
{
	bool more = build_session_chunk(l);
	struct span bytes = api_json_chunk_format(&l->chunk, !more);

	if (l->chunk.json.failed) {
		api_reply_text(api_wait_end(&l->stream.wait), 500, "out of memory");
	} else if (more) {
		api_stream_send_headers(&l->stream, h);
		http_call_write(l->stream.wait.call, bytes);
		api_stream_begin(&l->stream);
	} else {
		/* The bytes must outlive the list, which api_wait_end() frees. */
		struct api_json_chunk chunk = l->chunk;

		l->chunk = (struct api_json_chunk){0};
		api_send(api_wait_end(&l->stream.wait), 200, h, bytes);
		api_json_chunk_done(&chunk);
	}
}

void api_reply_session_list(struct api_read *r)
{
	struct raftd_api *api = r->wait.api;
	struct api_request request = {.api = api, .serve = api->serve, .query = r->query};
	struct buf node = r->room;
	struct api_head h = {0};
	struct session_list *l;

	r->room = (struct buf){0};
	request.call = api_wait_end(&r->wait);
	l = api_stream_new(&request, sizeof(*l), write_session_chunk, free_session_list);
	if (l == NULL) {
		buf_done(&node);
		return;
	}
	l->node = node;
	l->view = current_session_view(api->node);
	l->chunk.is_pretty = request.query.pretty;
	kv_scan_sessions(node_kv(api->node), &l->cursor);
	api_add_read_headers(&h, api, &request.query, kv_sessions_index(node_kv(api->node)));
	api_head_add(&h, "Content-Type", "application/json");
	send_first_session_chunk(l, &h);
}

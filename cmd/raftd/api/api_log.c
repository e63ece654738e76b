/*
 * api_log: serves /v1/log, which streams the committed entries as JSON lines.
 *
 * Nothing is buffered for a slow client: each line is built from the Raft log when the client is
 * ready for it.  If the client's next entry has already been compacted, the client gets an error
 * line and the stream ends.
 */
#include <inttypes.h>

#include "api_route.h"
#include "api_stream.h"
#include "raftd/consul/logline.h"

struct log_stream {
	struct api_stream stream;
	uint64_t next;
	/* Index of the last entry to send, or UINT64_MAX to follow the log indefinitely. */
	uint64_t last;
	bool needs_leader; /* The stream ends when the node becomes isolated. */
	struct buf lines;
};

static void free_log_stream(struct api_stream *stream)
{
	struct log_stream *s = (struct log_stream *)(void *)stream;

	buf_done(&s->lines);
}

/* Appends the error line that ends the stream when the client's next entry has been compacted. */
static void put_compacted_error(struct log_stream *s)
{
	buf_printf(&s->lines,
	           "{\"Error\":\"index %" PRIu64 " is compacted: this reader was too slow\"}\n",
	           s->next);
}

static enum api_chunk_result write_log_chunk(struct api_stream *stream)
{
	struct log_stream *s = (struct log_stream *)(void *)stream;
	struct raftd_node *node = s->stream.wait.api->node;
	uint64_t applied = kv_applied_index(node_kv(node));
	uint64_t upto = applied < s->last ? applied : s->last;
	enum api_chunk_result p = API_CHUNK_WAIT;

	/* A stopping node waits for its replies to end, and this reply has no end. */
	if (s->last == UINT64_MAX && s->next > upto && s->stream.wait.api->serve->is_draining &&
	    http_call_queued(s->stream.wait.call) == 0)
		return API_CHUNK_ABORT;
	buf_clear(&s->lines);
	while (s->next <= upto && s->lines.len < API_STREAM_CHUNK && p == API_CHUNK_WAIT) {
		const struct raft_entry *entry = raft_entry(node_raft(node), s->next);

		if (entry == NULL) {
			put_compacted_error(s);
			p = API_CHUNK_END;
		} else {
			consul_logline_put(&s->lines, entry);
			s->next++;
		}
	}
	if (s->needs_leader && s->next > upto && node_is_isolated(node)) {
		buf_add_str(&s->lines, "{\"Error\":\"No cluster leader\"}\n");
		p = API_CHUNK_END;
	}
	if (s->lines.failed)
		return API_CHUNK_ABORT;
	http_call_write(s->stream.wait.call, buf_span(&s->lines));
	if (p == API_CHUNK_END || s->next > s->last)
		return API_CHUNK_END;
	return s->next <= upto ? API_CHUNK_MORE : API_CHUNK_WAIT;
}

static void start_log_stream(const struct api_request *r, uint64_t from, uint64_t last)
{
	struct log_stream *s = api_stream_new(r, sizeof(*s), write_log_chunk, free_log_stream);
	struct api_head h = {0};

	if (s == NULL)
		return;
	s->next = from;
	s->last = last;
	s->needs_leader = last == UINT64_MAX && !r->query.stale;
	api_head_add(&h, "Content-Type", "application/x-ndjson");
	api_stream_send_headers(&s->stream, &h);
	api_stream_begin(&s->stream);
}

static void serve_raft_log(const struct api_request *r)
{
	uint64_t applied = kv_applied_index(node_kv(raftd_api_of(r)->node));
	bool follows = consul_query_has(&r->query, "follow");
	uint64_t from = r->query.index;
	struct raft_view v;

	raft_get_view(node_raft(raftd_api_of(r)->node), &v);
	if (from == 0)
		from = follows ? applied + 1 : v.base.index + 1;
	if (from <= v.base.index)
		api_reply_textf(r->call, 410,
		                "index %" PRIu64
		                " is compacted; the oldest available index is %" PRIu64,
		                from, v.base.index + 1);
	else
		start_log_stream(r, from, follows ? UINT64_MAX : applied);
}

const struct route api_log_routes[] = {
    {"", "GET", ROUTE_READ, serve_raft_log},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

#include "api_list.h"

#include <errno.h>

#include "api_stream.h"
#include "raftd/consul/entry.h"

/* The state of a list of entries while it is being sent. */
struct list_reply {
	struct consul_list entries;
	struct buf separator;
	struct api_json_chunk chunk;
};

struct list_call {
	struct api_stream stream;
	struct list_reply list;
};

static void free_list_reply(struct list_reply *l)
{
	consul_list_end(&l->entries);
	buf_done(&l->separator);
	api_json_chunk_done(&l->chunk);
}

/* Builds the next chunk of the list in l->chunk.json.  Returns true if more chunks follow. */
static bool build_list_chunk(struct list_reply *l)
{
	buf_clear(&l->chunk.json);
	return consul_list_put(&l->entries, &l->chunk.json, API_STREAM_CHUNK);
}

static enum api_chunk_result write_list_chunk(struct api_stream *stream)
{
	struct list_reply *l = &((struct list_call *)(void *)stream)->list;

	return api_json_chunk_write(stream, &l->chunk, build_list_chunk(l));
}

static void free_list_stream(struct api_stream *stream)
{
	free_list_reply(&((struct list_call *)(void *)stream)->list);
}

/*
 * Sends the first chunk of a long list and streams the rest.  Takes ownership of the contents of l.
 */
static void start_list_stream(struct raftd_api *api, struct http_call *c, const struct api_head *h,
                              struct list_reply *l, struct span chunk)
{
	const struct api_request r = {.api = api, .serve = api->serve, .call = c};
	struct list_call *s = api_stream_new(&r, sizeof(*s), write_list_chunk, free_list_stream);

	if (s == NULL) {
		free_list_reply(l);
		return;
	}
	s->list = *l;
	api_stream_send_headers(&s->stream, h);
	if (!s->stream.is_head_request)
		http_call_write(c, chunk);
	api_stream_begin(&s->stream);
}

/* Parses the options of ?keys.  Returns 0, or -1 on error. */
static int parse_keys_params(struct list_reply *l, const struct consul_query *q, struct err *e)
{
	int got = consul_query_value(q, "separator", &l->separator, e);

	l->entries.keys = true;
	l->entries.base64 = consul_query_has(q, "base64");
	l->entries.separator = buf_span(&l->separator);
	return got < 0 ? -1 : 0;
}

void api_reply_kv_list(struct api_read *r)
{
	struct raftd_api *api = r->wait.api;
	struct kv *kv = node_kv(api->node);
	const struct consul_query *q = &r->query;
	bool keys = consul_query_has(q, "keys");
	struct list_reply l = {.chunk.is_pretty = q->pretty};
	struct api_head h = {0};
	struct http_call *c;
	struct span chunk;
	struct err e = {0};
	bool failed;
	bool more;

	consul_list_begin(&l.entries, kv, r->watch.key);
	failed = keys && parse_keys_params(&l, q, &e) < 0;
	more = !failed && build_list_chunk(&l);
	chunk = api_json_chunk_format(&l.chunk, !more);
	api_add_read_headers(&h, api, q, kv_prefix_index(kv, r->watch.key));
	/*
	 * An empty list gives status 404, except that ?keys with an empty prefix returns an empty
	 * array.
	 */
	if (l.entries.count == 0 && !(keys && r->watch.key.len == 0))
		chunk.len = 0;
	c = api_wait_end(&r->wait);
	if (failed) {
		api_reply_text(c, e.code == ENOMEM ? 500 : 400, e.msg);
	} else if (l.chunk.json.failed) {
		api_reply_text(c, 500, "out of memory");
	} else if (chunk.len == 0) {
		api_send(c, 404, &h, chunk);
	} else {
		api_head_add(&h, "Content-Type", "application/json");
		if (more) {
			start_list_stream(api, c, &h, &l, chunk);
			return;
		}
		api_send(c, 200, &h, chunk);
	}
	free_list_reply(&l);
}

/*
 * api_txn: serves /v1/txn, which runs several operations atomically.
 *
 * A read-only transaction is handled like any other read and adds no entry to the log.  A long
 * result (raftd/kv/long_result.h) is streamed in chunks.
 */
#include <stdlib.h>

#include "api_access.h"
#include "api_route.h"
#include "api_stream.h"
#include "raftd/consul/txn.h"

struct txn {
	/* Transactions that write also use read.wait to wait for their proposal. */
	struct api_read read;
	struct api_request request;
	struct consul_txn parsed;
};

static void free_txn(struct api_wait *w)
{
	struct txn *t = (struct txn *)(void *)w;

	consul_txn_done(&t->parsed);
	free(t);
}

struct txn_stream {
	struct api_stream stream;
	struct consul_txn_pieces pieces;
	struct api_json_chunk chunk;
};

static enum api_chunk_result write_txn_chunk(struct api_stream *stream)
{
	struct txn_stream *s = (struct txn_stream *)(void *)stream;
	struct err e;
	int more;

	buf_clear(&s->chunk.json);
	more = consul_txn_put_piece(&s->chunk.json, &s->pieces, API_STREAM_CHUNK, &e);
	return more < 0 ? API_CHUNK_ABORT : api_json_chunk_write(stream, &s->chunk, more > 0);
}

static void free_txn_stream(struct api_stream *stream)
{
	struct txn_stream *s = (struct txn_stream *)(void *)stream;

	kv_long_result_drop(s->pieces.result);
	api_json_chunk_done(&s->chunk);
}

static void stream_txn_reply(struct txn *t, struct api_head *h, struct kv_long_result *result)
{
	struct api_request r = t->request;
	struct kv_offset offset = t->parsed.offset;
	struct txn_stream *s;

	api_wait_end(&t->read.wait);
	s = api_stream_new(&r, sizeof(*s), write_txn_chunk, free_txn_stream);
	if (s == NULL)
		return;
	s->pieces.result = kv_long_result_retain(result);
	s->pieces.offset = offset;
	s->chunk.is_pretty = r.query.pretty;
	api_head_add(h, "Content-Type", "application/json");
	api_stream_send_headers(&s->stream, h);
	api_stream_begin(&s->stream);
}

static void send_txn_reply(struct txn *t, struct span result, struct kv_long_result *long_result)
{
	struct api_request r = t->request;
	struct api_head h = {0};
	struct buf json = {0};
	struct err e;
	int status;

	/*
	 * An entry before this transaction may have raised the offsets since the request arrived.
	 */
	t->parsed.offset = kv_offset_get(node_kv(raftd_api_of(&r)->node));
	/* Omit X-Consul-Index, because a client cannot block on a transaction. */
	if (t->parsed.reads)
		api_add_read_headers(&h, r.api, &r.query, 0);
	if (long_result != NULL) {
		stream_txn_reply(t, &h, long_result);
		return;
	}
	status = consul_txn_put_reply(&json, &t->parsed, result, &e);
	api_wait_end(&t->read.wait);
	if (status < 0)
		api_reply_err(&r, &e);
	else
		api_reply_json_headers(r.call, &r.query, (unsigned)status, &h, buf_span(&json));
	buf_done(&json);
}

static void on_txn_applied(void *arg, enum node_outcome outcome, uint64_t, struct span result)
{
	struct txn *t = arg;
	struct kv_long_result *long_result = node_long_result(t->read.wait.ticket);

	t->read.wait.ticket = NULL;
	if (outcome == NODE_DONE)
		send_txn_reply(t, result, long_result);
	else
		api_reply_outcome(api_wait_end(&t->read.wait), outcome);
}

static void reply_to_read_only_txn(struct api_read *read)
{
	struct txn *t = (struct txn *)(void *)read;
	struct kv_output out = {0};
	struct err e;

	if (api_refuse_command(&read->wait, &t->parsed.command))
		return;
	if (kv_query(node_kv(raftd_api_of(&t->request)->node), &t->parsed.command, &out, &e) == 0)
		send_txn_reply(t, buf_span(&out.result), out.long_result);
	else
		api_reply_text(api_wait_end(&t->read.wait), 500, e.msg);
	kv_output_done(&out);
}

static void start_read_only_txn(struct txn *t)
{
	t->read.query = t->request.query;
	t->read.query.index = 0;                /* A transaction is never a blocking query. */
	t->read.watch.kind = KV_WATCH_SESSIONS; /* This kind has no key for api_read to check. */
	t->read.reply = reply_to_read_only_txn;
	api_read_begin(&t->read);
}

/*
 * Replies without consulting the store, because the list of operations is empty or has invalid
 * operations.
 */
static void reply_to_empty_or_invalid_txn(struct txn *t)
{
	struct api_request r = t->request;
	struct buf json = {0};
	bool failed = t->parsed.errors.len > 0;

	if (failed)
		consul_txn_put_errors(&json, &t->parsed);
	else
		buf_add_str(&json, "{\"Results\":[],\"Errors\":null}");
	api_wait_end(&t->read.wait);
	api_reply_json_buf(&r, failed ? 409 : 200, 0, &json);
}

static void serve_txn(const struct api_request *r)
{
	struct txn *t = api_wait_new(r, sizeof(*t));
	struct err e;

	if (t == NULL)
		return;
	t->read.wait.free = free_txn;
	t->request = *r;
	t->parsed.offset = kv_offset_get(node_kv(raftd_api_of(r)->node));
	if (consul_txn_parse(&t->parsed, r->body, CONSUL_TXN_BODY_MAX, &e) < 0) {
		api_wait_end(&t->read.wait);
		api_reply_err(r, &e);
	} else if (t->parsed.errors.len > 0 || t->parsed.command.op_count == 0) {
		reply_to_empty_or_invalid_txn(t);
	} else if (t->parsed.reads) {
		start_read_only_txn(t);
	} else {
		api_apply_idempotency_key(r, &t->parsed.command);
		api_propose(&t->read.wait, &t->parsed.command, on_txn_applied);
	}
}

/* Each operation is checked, so a token that may only read can run a read-only transaction. */
const struct route api_txn_routes[] = {
    {"?", "PUT", ROUTE_READ_KEYS, serve_txn},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

/*
 * api_session: serves /v1/session/..., which creates, renews, destroys and lists sessions.
 *
 * A session's random id is generated here, before the command enters the log, so that all nodes get
 * the same id.  Each renewal is also a log entry, because all nodes must expire a session at the
 * same point, by the cluster's clock.
 */
#include <string.h>

#include "api_access.h"
#include "api_route.h"
#include "api_session_list.h"
#include "os/rand.h"
#include "raftd/consul/entry.h"
#include "raftd/consul/session.h"
#include "raftd/kv/token.h"

/* ---- Proposing session commands and replying with their results */

struct session_write {
	struct api_wait wait;
	struct api_request request;
	unsigned char id[ID_LEN];
	uint8_t type; /* Type of the proposed command, such as KV_SESSION_CREATE. */
};

static void send_session_created(const struct api_request *r, const unsigned char id[ID_LEN])
{
	struct buf json = {0};

	buf_add_char(&json, '{');
	consul_add_uuid(&json, "ID", id);
	buf_add_char(&json, '}');
	api_reply_json_buf(r, 200, 0, &json);
}

static void send_session_not_found(const struct api_request *r, struct span id)
{
	struct buf text = {0};

	buf_add_str(&text, "Session id '");
	buf_add(&text, id.p, id.len);
	buf_add_str(&text, "' not found");
	api_reply_text_buf(r->call, 404, &text);
}

/*
 * Replies to a successful renewal with the session.  The status is 404 if a later log entry has
 * already ended the session.
 */
static void send_session_renewed(const struct api_request *r, const unsigned char id[ID_LEN])
{
	struct kv_session s;
	struct buf json = {0};

	if (!kv_session_get(node_kv(raftd_api_of(r)->node), id, &s)) {
		send_session_not_found(r, r->rest);
		return;
	}
	buf_add_char(&json, '[');
	api_put_session(&json, raftd_api_of(r)->node, &s);
	buf_add_char(&json, ']');
	api_reply_json_buf(r, 200, 0, &json);
}

static void send_session_result(const struct api_request *r, const struct session_write *w,
                                uint8_t code)
{
	struct buf text = {0};

	if (code != KV_OK) {
		kv_code_text(&text, code, w->id);
		api_reply_text_buf(r->call, code == KV_NO_SESSION ? 404 : 500, &text);
	} else if (w->type == KV_SESSION_CREATE) {
		send_session_created(r, w->id);
	} else if (w->type == KV_SESSION_RENEW) {
		send_session_renewed(r, w->id);
	} else {
		buf_add_str(&text, "true");
		api_reply_json_buf(r, 200, 0, &text);
	}
}

/*
 * Replies to a renewal after this node has caught up with the leader, and so has applied the
 * renewal.
 */
static void on_renewal_caught_up(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct session_write *w = arg;
	struct session_write saved = *w;

	w->wait.ticket = NULL;
	api_wait_end(&w->wait);
	if (outcome == NODE_DONE)
		send_session_renewed(&saved.request, saved.id);
	else
		api_reply_outcome(saved.request.call, NODE_UNKNOWN);
}

static void on_session_command_applied(void *arg, enum node_outcome outcome, uint64_t index,
                                       struct span result)
{
	struct session_write *w = arg;
	struct session_write saved = *w;
	struct raftd_node *node = raftd_api_of(&w->request)->node;
	struct kv_result kr;
	struct err e;

	w->wait.ticket = NULL;
	/*
	 * The leader has applied the renewal, but this node has not.  The reply is built from the
	 * local store, so catch up first.
	 */
	if (outcome == NODE_DONE && w->type == KV_SESSION_RENEW &&
	    index > kv_applied_index(node_kv(node))) {
		api_wait_for(&w->wait, node_read(node, on_renewal_caught_up, w));
		return;
	}
	api_wait_end(&w->wait);
	if (outcome != NODE_DONE)
		api_reply_outcome(saved.request.call, outcome);
	else if (kv_result_get(&kr, result, &e) < 0)
		api_reply_err(&saved.request, &e);
	else
		send_session_result(&saved.request, &saved, kr.code);
}

static void propose_session_command(const struct api_request *r, uint8_t type,
                                    const struct kv_session_spec *spec)
{
	const struct kv_command c = {.type = type, .session = *spec};
	struct session_write *w = api_wait_new(r, sizeof(*w));

	if (w == NULL)
		return;
	w->request = *r;
	w->type = type;
	memcpy(w->id, spec->id, ID_LEN);
	api_propose(&w->wait, &c, on_session_command_applied);
}

/* ---- Routes that write */

/*
 * Parses the session id in the path.  Returns 1 if it is valid, 0 if it is malformed, or -1 after
 * sending an error reply because it is missing.
 */
static int parse_path_session_id(const struct api_request *r, unsigned char ret[ID_LEN])
{
	struct err e;

	if (r->rest.len == 0) {
		api_reply_text(r->call, 400, "Missing session");
		return -1;
	}
	if (!id_is_uuid(r->rest.p, r->rest.len) || id_parse(r->rest.p, r->rest.len, ret, &e) < 0 ||
	    kv_is_token_id(ret))
		memset(ret, 0, ID_LEN);
	return !id_is_zero(ret);
}

static void serve_session_create(const struct api_request *r)
{
	const struct consul_session_rules rules = {
	    .node = span_str(raftd_api_of(r)->self->name),
	    .ttl_min_ns = raftd_api_of(r)->session_ttl_min_ns,
	    .user_agent = http_in_header(http_call_request(r->call), "User-Agent"),
	};
	unsigned char id[ID_LEN];
	struct kv_session_spec spec;
	struct buf room = {0}, note = {0};
	struct err e;

	if (rand_bytes(id, ID_LEN, &e) < 0 ||
	    consul_session_parse(r->body, &rules, &room, &spec, &e) < 0) {
		api_reply_err(r, &e);
	} else if (!span_is(spec.node, rules.node)) {
		api_reply_text(r->call, 500, "Missing node registration");
	} else if (api_scope_session(r, spec.note, &note)) {
		spec.note = buf_span(&note);
		id_make_uuid4(id);
		memcpy(spec.id, id, ID_LEN);
		propose_session_command(r, KV_SESSION_CREATE, &spec);
	}
	buf_done(&note);
	buf_done(&room);
}

static void serve_session_destroy(const struct api_request *r)
{
	struct kv_session_spec spec = {0};
	struct buf json = {0};
	int got = parse_path_session_id(r, spec.id);

	if (got > 0) {
		propose_session_command(r, KV_SESSION_DESTROY, &spec);
	} else if (got == 0) {
		buf_add_str(&json, "true");
		api_reply_json_buf(r, 200, 0, &json);
	}
}

static void serve_session_renew(const struct api_request *r)
{
	struct kv_session_spec spec = {0};
	int got = parse_path_session_id(r, spec.id);

	if (got > 0)
		propose_session_command(r, KV_SESSION_RENEW, &spec);
	else if (got == 0)
		send_session_not_found(r, r->rest);
}

/* ---- Routes that read */

struct session_read {
	struct api_read read;
	struct api_request request;
	/*
	 * The session that /v1/session/info asks for.  All zero if the id was malformed, which
	 * matches no session.
	 */
	unsigned char id[ID_LEN];
};

static void send_session_info(struct api_read *read)
{
	struct session_read *l = (struct session_read *)(void *)read;
	struct api_request r = l->request;
	struct kv *kv = node_kv(raftd_api_of(&r)->node);
	uint64_t index = kv_sessions_index(kv);
	struct buf json = {0};
	struct kv_session s;

	buf_add_char(&json, '[');
	if (kv_session_get(kv, l->id, &s)) {
		index = s.modify;
		api_put_session(&json, raftd_api_of(&r)->node, &s);
	}
	buf_add_char(&json, ']');
	api_wait_end(&read->wait);
	api_reply_json_buf(&r, 200, index > 0 ? index : 1, &json);
}

static struct session_read *new_session_read(const struct api_request *r, enum kv_watch_kind kind)
{
	struct session_read *l = api_read_new(r, sizeof(*l));

	if (l == NULL)
		return NULL;
	l->request = *r;
	l->read.watch = (struct kv_watch_spec){.kind = kind, .key = {(const char *)l->id, ID_LEN}};
	l->read.reply = kind == KV_WATCH_SESSIONS ? api_reply_session_list : send_session_info;
	return l;
}

static void serve_session_info(const struct api_request *r)
{
	unsigned char id[ID_LEN];
	struct session_read *l;

	if (parse_path_session_id(r, id) < 0 || (l = new_session_read(r, KV_WATCH_SESSION)) == NULL)
		return;
	memcpy(l->id, id, ID_LEN);
	api_read_begin(&l->read);
}

static void serve_session_list(const struct api_request *r)
{
	struct session_read *l = new_session_read(r, KV_WATCH_SESSIONS);

	if (l != NULL)
		api_read_begin(&l->read);
}

static void serve_sessions_of_node(const struct api_request *r)
{
	struct session_read *l;
	struct err e;

	if (r->rest.len == 0) {
		api_reply_text(r->call, 400, "Missing node name");
		return;
	}
	l = new_session_read(r, KV_WATCH_SESSIONS);
	if (l == NULL)
		return;
	if (http_percent_decode(&l->read.room, r->rest, false, &e) < 0)
		api_reply_text(api_wait_end(&l->read.wait), 400, "invalid URL escape");
	else
		api_read_begin(&l->read);
}

const struct route api_session_routes[] = {
    {"create", "PUT", ROUTE_WRITE_KEYS, serve_session_create},
    {"destroy/?", "PUT", ROUTE_WRITE_KEYS, serve_session_destroy},
    {"renew/?", "PUT", ROUTE_WRITE_KEYS, serve_session_renew},
    {"info/?", "GET", ROUTE_READ_KEYS, serve_session_info},
    {"list", "GET", ROUTE_READ_KEYS, serve_session_list},
    {"node/?", "GET", ROUTE_READ_KEYS, serve_sessions_of_node},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

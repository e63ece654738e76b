#include "api_access.h"

#include <string.h>

#include "api_route.h"
#include "api_token.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "raftd/client/token.h"
#include "raftd/kv/token.h"

/* Largest body that is read from a client whose token this node does not know yet. */
#define UNKNOWN_TOKEN_BODY_MAX 16384

/* ---- Admitting a request */

/* As in Consul, the order of precedence is ?token=, X-Consul-Token, Authorization: Bearer. */
static struct span find_access_token(const struct http_call *c, struct buf *room)
{
	const struct http_in *in = http_call_request(c);
	struct consul_query q = {0};
	struct span token;
	struct err e;

	http_target_split(http_in_target(in), &token, &q.text);
	if (q.text.len > 0 && consul_query_value(&q, "token", room, &e) > 0 && room->len > 0)
		return buf_span(room);
	token = http_in_header(in, "X-Consul-Token");
	return token.len > 0 ? token : api_bearer_token(in);
}

static bool has_cluster_token(const struct http_call *c)
{
	struct buf room = {0};
	const bool has_name = raftd_token_name(find_access_token(c, &room)).len > 0;

	buf_done(&room);
	return has_name;
}

struct grant api_grant(void *state, struct http_call *c)
{
	const struct raftd_api *api = state;
	struct buf room = {0};
	const struct span token = find_access_token(c, &room);
	const struct grant g =
	    raftd_token_name(token).len > 0
		? api_token_grant(api, token)
		: access_grant(&api->serve->access, serve_tokens(api->serve), c, token);

	buf_done(&room);
	return g;
}

static bool has_small_body(const struct http_in *in)
{
	const struct span length = http_in_header(in, "Content-Length");
	uint64_t size;
	struct err e;

	if (length.p == NULL)
		return http_in_header(in, "Transfer-Encoding").p == NULL;
	return text_get_u64(length.p, length.len, 0, UNKNOWN_TOKEN_BODY_MAX, &size, &e) == 0;
}

typedef void admitted_fn(const struct api_request *r, const struct route_found *to);

struct postponed_request {
	struct api_wait wait;
	struct api_request request;
	struct route_found to;
	admitted_fn *on_admitted;
};

/* The body was not read, and the connection ends with this reply. */
static void ask_for_retry(const struct api_request *r, const struct route_found *)
{
	struct api_head h = {0};

	api_head_add(&h, "X-Raftd-Outcome", "none");
	api_send_text(r->call, 503, &h,
	              span_str("The token was new to this node; nothing was done, so retry"));
}

static void on_tokens_current(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct postponed_request *w = arg;
	const struct postponed_request saved = *w;
	const struct grant g = dispatch_grant(&saved.request);

	w->wait.ticket = NULL;
	api_wait_end(&w->wait);
	if (outcome != NODE_DONE)
		api_reply_outcome(saved.request.call, outcome);
	else if (dispatch_admit(&saved.request, &g, saved.to.needed))
		saved.on_admitted(&saved.request, &saved.to);
}

static void admit_with_current_tokens(const struct api_request *r, const struct route_found *to,
                                      admitted_fn *on_admitted)
{
	struct postponed_request *w = api_wait_new(r, sizeof(*w));

	if (w == NULL)
		return;
	w->request = *r;
	w->to = *to;
	w->on_admitted = on_admitted;
	api_wait_for(&w->wait, node_read(w->wait.api->node, on_tokens_current, w));
}

bool api_admit(const struct api_request *r, const struct route_found *to)
{
	const struct http_in *in = http_call_request(r->call);
	const struct grant g = dispatch_grant(r);

	if (g.right != GRANT_NOTHING || to->needed == ROUTE_OPEN || !has_cluster_token(r->call))
		return dispatch_admit(r, &g, to->needed);
	/* The token may be so new that this node has not applied it. */
	if (raftd_api_of(r)->node == NULL)
		api_reply_outcome(r->call, NODE_NO_LEADER);
	else if (http_in_is_complete(in) || has_small_body(in))
		return true;
	else
		admit_with_current_tokens(r, to, ask_for_retry);
	return false;
}

static bool needs_current_tokens(const struct api_request *r, const struct route_found *to)
{
	bool changes = !api_is_safe_method(r->method) || to->needed == ROUTE_ADMIN;

	if (to->needed == ROUTE_OPEN || raftd_api_of(r)->node == NULL)
		return false;
	if (changes && to->needed != ROUTE_ADMIN && node_is_current_leader(raftd_api_of(r)->node))
		changes = false;
	if (has_cluster_token(r->call))
		return changes || dispatch_grant(r).right == GRANT_NOTHING;
	/* A limited token from the file needs the current sessions. */
	return changes && dispatch_grant(r).prefixes.len > 0;
}

bool api_postpone_for_tokens(const struct api_request *r, const struct route_found *to)
{
	if (!needs_current_tokens(r, to))
		return false;
	admit_with_current_tokens(r, to, dispatch_serve);
	return true;
}

struct node_ticket *api_propose_checked(struct api_wait *w, struct span command, node_done_fn *done)
{
	struct node_ticket *t = node_propose(w->api->node, command, done, w);
	struct buf room = {0};

	if (t != NULL && find_access_token(w->call, &room).len > 0 &&
	    node_is_current_leader(w->api->node))
		node_keep_in_term(t);
	buf_done(&room);
	return t;
}

/* ---- Sessions */

static bool get_note_field(const struct kv_session *s, const char *field, struct buf *to)
{
	struct json_doc d;
	struct err e;

	return s->spec.note.len > 0 && json_scan(s->spec.note.p, s->spec.note.len, &d, &e) == 0 &&
	       json_each_text(&d.value, field, to);
}

bool api_may_use_session(const struct grant *g, enum grant_right needed, const struct kv_session *s)
{
	struct buf text = {0};
	bool may_use = false;

	if (kv_is_token_id(s->spec.id) || !grant_has_right(g, needed))
		return false;
	if (g->prefixes.len == 0)
		return true;
	if (get_note_field(s, "For", &text))
		may_use = grant_has_key(g, needed, buf_span(&text));
	else if (get_note_field(s, "Owner", &text))
		may_use = span_is(buf_span(&text), g->name);
	buf_done(&text);
	return may_use;
}

/* Only the part of a key that a prefix can match has to be stored. */
static struct span key_directory(struct span key)
{
	const size_t len = key.len < GRANT_PREFIXES_MAX ? key.len : GRANT_PREFIXES_MAX;
	const char *slash = memrchr(key.p, '/', len);

	return (struct span){key.p, slash != NULL ? (size_t)(slash + 1 - key.p) : 0};
}

bool api_scope_session(const struct api_request *r, struct span note, struct buf *to)
{
	const struct grant g = dispatch_grant(r);
	struct buf key = {0};
	struct err e;
	const bool has_key = consul_query_value(&r->query, "for", &key, &e) > 0 && key.len > 0;
	const bool is_allowed = !has_key || grant_has_key(&g, GRANT_WRITE, buf_span(&key));

	buf_add(to, note.len > 0 ? note.p : "{", note.len > 0 ? note.len - 1 : 1);
	if (!is_allowed)
		dispatch_refuse(r, &g, GRANT_WRITE, buf_span(&key));
	else if (has_key)
		json_add_span(to, "For", key_directory(buf_span(&key)));
	else if (g.prefixes.len > 0)
		json_add_span(to, "Owner", g.name);
	if (to->len > 1)
		buf_add_char(to, '}');
	else
		buf_clear(to);
	buf_done(&key);
	return is_allowed;
}

/* ---- Reads and commands */

/* The key may belong to w, so the reply is sent before w is freed. */
static bool refuse_wait(struct api_wait *w, const struct grant *g, enum grant_right needed,
                        struct span key)
{
	const struct api_request r = {.spec = &raftd_api, .serve = w->api->serve, .call = w->call};

	http_call_set_user(w->call, NULL);
	dispatch_refuse(&r, g, needed, key);
	w->free(w);
	return true;
}

/* A hidden session gives an error, because an empty reply would mean that it has ended. */
static bool refuse_session(struct api_wait *w, const struct grant *g, enum grant_right needed,
                           const unsigned char id[ID_LEN])
{
	struct kv_session s;

	if (!kv_is_token_id(id) &&
	    (!kv_session_get(node_kv(w->api->node), id, &s) || api_may_use_session(g, needed, &s)))
		return false;
	api_reply_text(api_wait_end(w), 403,
	               "Permission denied: the token lacks the right to use this session");
	return true;
}

bool api_refuse_read(struct api_read *r)
{
	const struct grant g = api_grant(r->wait.api, r->wait.call);
	const bool has_key = r->watch.kind == KV_WATCH_KEY || r->watch.kind == KV_WATCH_PREFIX;

	if (has_key ? !grant_has_key(&g, GRANT_READ, r->watch.key)
	            : !grant_has_right(&g, GRANT_READ))
		return refuse_wait(&r->wait, &g, GRANT_READ, has_key ? r->watch.key : span_str(""));
	return r->watch.kind == KV_WATCH_SESSION &&
	       refuse_session(&r->wait, &g, GRANT_READ, (const unsigned char *)r->watch.key.p);
}

static bool refuse_op(struct api_wait *w, const struct grant *g, const struct kv_op *op)
{
	const enum grant_right needed = kv_verb_is_read_only(op->verb) ? GRANT_READ : GRANT_WRITE;

	if (!grant_has_key(g, needed, op->key))
		return refuse_wait(w, g, needed, op->key);
	return op->verb == KV_LOCK && refuse_session(w, g, GRANT_WRITE, op->session);
}

bool api_refuse_command(struct api_wait *w, const struct kv_command *c)
{
	const struct grant g = api_grant(w->api, w->call);
	const bool is_for_session = c->type >= KV_SESSION_CREATE && c->type <= KV_SESSION_RENEW;

	if (c->type == KV_ONE || c->type == KV_TXN) {
		for (size_t i = 0; i < c->op_count; i++)
			if (refuse_op(w, &g, &c->ops[i]))
				return true;
		return false;
	}
	if (is_for_session && !kv_is_token_id(c->session.id))
		return refuse_session(w, &g, GRANT_WRITE, c->session.id);
	return g.right != GRANT_ADMIN && refuse_wait(w, &g, GRANT_ADMIN, span_str(""));
}

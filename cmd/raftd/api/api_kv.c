/* api_kv: serves GET, PUT and DELETE for /v1/kv/KEY. */
#include <errno.h>
#include <string.h>

#include "api_list.h"
#include "api_route.h"
#include "base/crypt.h"
#include "base/hash.h"
#include "base/id.h"
#include "base/json/json_out.h"
#include "raftd/consul/entry.h"
#include "raftd/kv/command.h"
#include "raftd/kv/offset.h"

/* How long an Idempotency-Key is remembered, measured by the cluster's clock. */
#define IDEMPOTENCY_TTL_NS UINT64_C(3600000000000)

/* Maximum number of bytes of an invalid query parameter that are quoted in the error message. */
#define SHOWN_MAX 80

/* ---- Query parameters */

/*
 * Replies with status 400 and returns true if the query has two or more of these mutually exclusive
 * flags.
 */
static bool reject_conflicting_flags(const struct api_request *r, const char *const *flags,
                                     size_t count)
{
	struct buf text = {0};
	size_t found = 0;
	struct err e;

	for (size_t i = 0; i < count; i++)
		found += consul_query_has(&r->query, flags[i]);
	if (found < 2)
		return false;
	buf_add_str(&text, "Conflicting flags: ");
	if (consul_query_put_sorted(&r->query, &text, &e) < 0)
		text.failed = true;
	buf_add_char(&text, '\n');
	api_reply_text_buf(r->call, 400, &text);
	return true;
}

/*
 * Parses a numeric query parameter.  Returns 1 if it is present, 0 if it is absent, or -1 after
 * sending an error reply.  The error text imitates Go's, as Consul would send it.
 */
static int parse_number_param(const struct api_request *r, const char *name, uint64_t *ret)
{
	struct buf text = {0};
	struct buf quoted = {0};
	struct err e;
	int found = dispatch_get_param(r, name, &text);

	if (found > 0 && text_get_u64(text.data, text.len, 0, UINT64_MAX, ret, &e) < 0) {
		json_out_string(&quoted, text.data, text.len < SHOWN_MAX ? text.len : SHOWN_MAX);
		api_reply_textf(r->call, 500, "strconv.ParseUint: parsing %.*s: %s",
		                (int)quoted.len, quoted.data,
		                e.code == ERANGE ? "value out of range" : "invalid syntax");
		found = -1;
	}
	buf_done(&text);
	buf_done(&quoted);
	return found;
}

/*
 * Parses a query parameter that holds a session id.  Returns 1 if it is present, 0 if it is absent,
 * or -1 after sending an error reply.  An empty value is accepted here, because the state machine
 * has an error code for it.
 */
static int parse_session_param(const struct api_request *r, const char *name,
                               unsigned char ret[ID_LEN])
{
	struct buf text = {0};
	struct buf quoted = {0};
	struct err e;
	int found = dispatch_get_param(r, name, &text);

	if (found > 0 && text.len > 0 &&
	    (id_parse(text.data, text.len, ret, &e) < 0 || id_is_zero(ret))) {
		json_out_string(&quoted, text.data, text.len < SHOWN_MAX ? text.len : SHOWN_MAX);
		api_reply_textf(r->call, 500, "invalid session %.*s", (int)quoted.len, quoted.data);
		found = -1;
	}
	buf_done(&text);
	buf_done(&quoted);
	return found;
}

/* ---- GET */

static void send_raw_value(struct http_call *c, struct api_head *h, struct span value)
{
	api_head_add(h, "Content-Type", "text/plain");
	api_head_add(h, "X-Content-Type-Options", "nosniff");
	api_head_add(h, "Content-Security-Policy", "sandbox");
	api_send(c, 200, h, value);
}

static void send_kv_entry(struct api_read *r)
{
	struct kv *kv = node_kv(r->wait.api->node);
	struct consul_query q = r->query;
	struct api_head h = {0};
	struct buf body = {0};
	struct kv_entry entry;
	struct http_call *c;
	struct err e;
	const struct kv_offset offset = kv_offset_get(kv);
	bool found = kv_get(kv, r->watch.key, &entry);

	api_add_read_headers(&h, r->wait.api, &q,
	                     found ? entry.modify : kv_key_index(kv, r->watch.key));
	c = api_wait_end(&r->wait);
	if (found && consul_query_has(&q, "raw")) {
		send_raw_value(c, &h, entry.value);
		return;
	}
	if (!found) {
		api_send(c, 404, &h, (struct span){"", 0});
		return;
	}
	buf_add_char(&body, '[');
	kv_offset_translate_entry(&offset, &entry);
	consul_entry_put(&body, &entry);
	buf_add_char(&body, ']');
	if (buf_ok(&body, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else
		api_reply_json_headers(c, &q, 200, &h, buf_span(&body));
	buf_done(&body);
}

/*
 * Returns true if the key has a valid length.  Otherwise replies with status 400 and returns false.
 */
static bool check_kv_key_length(const struct api_request *r, struct span key, bool may_be_empty)
{
	if (key.len == 0 && !may_be_empty)
		api_reply_text(r->call, 400, "Missing key name");
	else if (key.len > KV_KEY_MAX)
		api_reply_textf(r->call, 400, "Key is too long (%zu > %d bytes)", key.len,
		                KV_KEY_MAX);
	else
		return true;
	return false;
}

static void serve_kv_get(const struct api_request *r)
{
	bool keys = consul_query_has(&r->query, "keys");
	bool tree = keys || consul_query_has(&r->query, "recurse");
	struct buf room = {0};
	struct span key;
	struct api_read *g = NULL;

	if (api_decode_path(r, r->rest, &room, &key) == 0 && check_kv_key_length(r, key, tree))
		g = api_read_new(r, sizeof(*g));
	if (g == NULL) {
		buf_done(&room);
		return;
	}
	g->room = room;
	g->watch.kind = tree ? KV_WATCH_PREFIX : KV_WATCH_KEY;
	g->watch.key = key;
	g->reply = tree ? api_reply_kv_list : send_kv_entry;
	api_read_begin(g);
}

/* ---- PUT and DELETE */

struct kv_write {
	struct api_wait wait;
	struct consul_query query;
	unsigned char session[ID_LEN];
	bool wants_fence;
};

static void send_kv_error(struct http_call *c, uint8_t code, const unsigned char *session)
{
	struct buf text = {0};

	if (code == KV_REUSED) {
		api_reply_text(c, 422, "this Idempotency-Key was used for another request");
		return;
	}
	kv_code_text(&text, code, session);
	api_reply_text_buf(c, 500, &text);
}

static void on_kv_write_applied(void *arg, enum node_outcome outcome, uint64_t, struct span result)
{
	struct kv_write *w = arg;
	struct kv_write saved = *w;
	struct http_call *c;
	struct api_head h = {0};
	struct kv_result kr;
	struct err e;

	w->wait.ticket = NULL;
	c = api_wait_end(&w->wait);
	if (outcome != NODE_DONE) {
		api_reply_outcome(c, outcome);
	} else if (kv_result_get(&kr, result, &e) < 0) {
		api_reply_text(c, 500, e.msg);
	} else if (kv_code_is_unmet_condition(kr.code)) {
		api_reply_json_headers(c, &saved.query, 200, &h, (struct span){"false", 5});
	} else if (kr.code != KV_OK) {
		send_kv_error(c, kr.code, saved.session);
	} else {
		if (saved.wants_fence)
			api_add_fence_header(&h, saved.wait.api, kr.fence);
		api_reply_json_headers(c, &saved.query, 200, &h, (struct span){"true", 4});
	}
}

/*
 * The hash of the header becomes the id of a client that sends only one command.  Each limited
 * token has its own ids, so that one team's keys do not collide with another's.
 */
void api_apply_idempotency_key(const struct api_request *r, struct kv_command *c)
{
	struct span name = http_in_header(http_call_request(r->call), "Idempotency-Key");
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct grant g;

	c->has_once = name.len > 0;
	if (!c->has_once)
		return;
	hash_blake2b_256(name.p, name.len, hash);
	g = dispatch_grant(r);
	if (g.prefixes.len > 0)
		crypt_derive(hash, hash, (char[CRYPT_LABEL_LEN]){"idempotency"}, g.name);
	memcpy(c->once.client, hash, ID_LEN);
	c->once.seq = 1;
	c->once.first_outstanding = 1;
	c->once.ttl_ns = IDEMPOTENCY_TTL_NS;
}

static void propose_kv_op(const struct api_request *r, const struct kv_op *op)
{
	struct kv_write *w = api_wait_new(r, sizeof(*w));
	struct kv_command c;

	if (w == NULL)
		return;
	w->query = r->query;
	w->wants_fence = op->verb == KV_LOCK;
	memcpy(w->session, op->session, ID_LEN);
	/*
	 * Set the members individually instead of zeroing the struct, which is large because it has
	 * room for a whole transaction.
	 */
	c.type = KV_ONE;
	c.op_count = 1;
	c.ops[0] = *op;
	api_apply_idempotency_key(r, &c);
	api_propose(&w->wait, &c, on_kv_write_applied);
}

/*
 * Parses ?cas=N and converts it to a raw log index.  Returns the same values as
 * parse_number_param().
 */
static int parse_cas_param(const struct api_request *r, uint64_t *ret)
{
	int got = parse_number_param(r, "cas", ret);

	*ret = kv_offset_from_client(kv_offset_get(node_kv(raftd_api_of(r)->node)).index, *ret);
	return got;
}

/*
 * Parses ?release=SESSION.  A malformed session id cannot hold any key, so it gets the reply
 * "false" at once.  Returns 0, or -1 if a reply was sent.
 */
static int parse_release_param(const struct api_request *r, struct kv_op *op)
{
	struct buf text = {0};
	struct api_head h = {0};
	struct err e;
	int found = dispatch_get_param(r, "release", &text);
	/*
	 * An empty id is passed on to the state machine, which reports it as an error, as for
	 * parse_session_param().
	 */
	bool is_session = text.len == 0 || (id_parse(text.data, text.len, op->session, &e) == 0 &&
	                                    !id_is_zero(op->session));

	buf_done(&text);
	if (found > 0 && !is_session) {
		api_reply_json_headers(r->call, &r->query, 200, &h, (struct span){"false", 5});
		found = -1;
	} else if (found > 0) {
		op->verb = KV_UNLOCK;
	}
	return found < 0 ? -1 : 0;
}

/*
 * Replies with status 400 and returns true if a write has a condition in the form that chordd
 * accepts on the same path.  Ignoring the condition would overwrite a key.
 */
static bool reject_chordd_conditions(const struct api_request *r, const struct kv_op *op)
{
	const struct http_in *in = http_call_request(r->call);
	const struct span none = http_in_header(in, "If-None-Match");
	/* The request has the same condition in both forms, so nothing is ignored. */
	const bool is_repeated =
	    op->verb == KV_CAS && op->index == 0 && span_is(none, span_str("*"));

	if (http_in_header(in, "If-Match").p == NULL && (none.p == NULL || is_repeated))
		return false;
	api_reply_text(r->call, 400,
	               "raftd does not support If-Match or If-None-Match; use ?cas=INDEX, "
	               "or ?cas=0 to create a key");
	return true;
}

/*
 * Determines from the query parameters which operation a PUT requests.  Returns 0, or -1 if a reply
 * was sent.
 */
static int parse_put_params(const struct api_request *r, struct kv_op *op)
{
	static const char *const exclusive[] = {"cas", "acquire", "release"};
	int got;

	op->verb = KV_SET;
	if (r->query.text.len == 0)
		return 0;
	if (reject_conflicting_flags(r, exclusive, 3) ||
	    parse_number_param(r, "flags", &op->flags) < 0)
		return -1;
	got = parse_cas_param(r, &op->index);
	if (got != 0) {
		op->verb = KV_CAS;
		return got < 0 ? -1 : 0;
	}
	got = parse_session_param(r, "acquire", op->session);
	if (got != 0) {
		op->verb = KV_LOCK;
		return got < 0 ? -1 : 0;
	}
	return parse_release_param(r, op);
}

static void serve_kv_put(const struct api_request *r)
{
	struct kv_op op = {.value = r->body};
	struct buf room = {0};

	if (api_decode_path(r, r->rest, &room, &op.key) == 0 &&
	    check_kv_key_length(r, op.key, false) && parse_put_params(r, &op) == 0 &&
	    !reject_chordd_conditions(r, &op)) {
		if (r->body.len > KV_VALUE_MAX)
			api_reply_textf(
			    r->call, 413,
			    "Request body(%zu bytes) too large, max size: %u bytes. See "
			    "raftd(8).",
			    r->body.len, KV_VALUE_MAX);
		else
			propose_kv_op(r, &op);
	}
	buf_done(&room);
}

static int parse_delete_params(const struct api_request *r, struct kv_op *op)
{
	static const char *const exclusive[] = {"recurse", "cas"};
	int got;

	op->verb = KV_DELETE;
	if (r->query.text.len == 0)
		return 0;
	if (reject_conflicting_flags(r, exclusive, 2))
		return -1;
	if (consul_query_has(&r->query, "recurse")) {
		op->verb = KV_DELETE_TREE;
		return 0;
	}
	got = parse_cas_param(r, &op->index);
	if (got > 0)
		op->verb = KV_DELETE_CAS;
	return got < 0 ? -1 : 0;
}

static void serve_kv_delete(const struct api_request *r)
{
	struct kv_op op = {0};
	struct buf room = {0};

	if (api_decode_path(r, r->rest, &room, &op.key) == 0 && parse_delete_params(r, &op) == 0 &&
	    check_kv_key_length(r, op.key, op.verb == KV_DELETE_TREE) &&
	    !reject_chordd_conditions(r, &op))
		propose_kv_op(r, &op);
	buf_done(&room);
}

const struct route api_kv_routes[] = {
    {"?", "GET", ROUTE_READ_KEYS, serve_kv_get},
    {"?", "PUT", ROUTE_WRITE_KEYS, serve_kv_put},
    {"?", "DELETE", ROUTE_WRITE_KEYS, serve_kv_delete},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

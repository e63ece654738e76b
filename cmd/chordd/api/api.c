#include "api/api.h"

#include <stdio.h>

#include "base/json/json_out.h"
#include "net/secure/channel.h"
#include "raftd/client/token.h"

/* ---- Helpers for requests and replies. */

bool api_get_id(const struct api_request *r, const char *name, struct chord_id *ret)
{
	struct buf text = {0};
	int n = dispatch_get_param(r, name, &text);
	bool is_id = n > 0 && chord_id_parse(buf_span(&text), ret) == 0;

	buf_done(&text);
	if (!is_id && n >= 0)
		api_reply_textf(r->call, 400, "%s: an id must be 64 hex digits in lower case",
		                name != NULL ? name : "path");
	return is_id;
}

bool api_get_arc(const struct api_request *r, struct chord_arc *ret)
{
	return api_get_id(r, "from", &ret->from) && api_get_id(r, "to", &ret->to);
}

bool api_admit_name(const struct api_request *r, enum grant_right needed, struct span name)
{
	const struct grant g = dispatch_grant(r);

	if (grant_has_key(&g, needed, name))
		return true;
	dispatch_refuse(r, &g, needed, name);
	return false;
}

void api_add_etag(struct api_head *h, struct etag *room, const struct chord_version *v)
{
	snprintf(room->text, sizeof(room->text), "\"%s\"", chord_version_format(v).text);
	api_head_add(h, "ETag", room->text);
}

void api_add_expiry(struct api_head *h, char room[TEXT_TIME_LEN], uint64_t expires_ms)
{
	if (expires_ms == 0 || expires_ms >= INT64_MAX / 1000000)
		return;
	text_put_time(room, (int64_t)expires_ms * 1000000);
	api_head_add_span(h, "X-Chordd-Expires", (struct span){room, TEXT_TIME_LEN});
}

void api_put_expiry(struct buf *to, uint64_t expires_ms)
{
	if (expires_ms != 0 && expires_ms < INT64_MAX / 1000000)
		json_add_time(to, "expires", (int64_t)expires_ms * 1000000);
}

void api_send_lines(const struct api_request *r, const struct buf *lines,
                    const struct chord_arc *arc, const struct chord_id *next)
{
	struct api_head h = {0};
	const struct chord_id_text next_id = chord_id_format(next);
	struct err e;

	api_head_add(&h, "Content-Type", "application/x-ndjson");
	if (!chord_id_equal(next, &arc->to))
		api_head_add(&h, "X-Chordd-Next", next_id.text);
	if (!replicator_arc_is_settled(&chordd_api_of(r)->node->replicator, arc))
		api_head_add(&h, "X-Chordd-Partial", "true");
	if (buf_ok(lines, &e) < 0)
		api_reply_text(r->call, 500, e.msg);
	else
		api_send(r->call, 200, &h, buf_span(lines));
}

/* ---- Routes. */

/*
 * An old node that was away during a large put could never fetch its records.  In a ring beyond the
 * list of successors, an old node may also be a member that the put has not queried.
 */
static bool is_returning_old_node(struct ring_node *n, const struct http_call *c)
{

	return http_in_header(http_call_request(c), RING_PEERS_LARGE).len == 0 &&
	       chord_store_has_large_values(n->disk.store) &&
	       ring_get_view(&n->ring).successor_count < n->ring.cfg.successors;
}

static void handle_link_request(const struct api_request *r)
{
	struct ring_node *n = chordd_api_of(r)->node;
	const char *why = access_peer_refusal(&r->serve->access, r->call);

	if (why != NULL)
		api_reply_text(r->call, 403, why);
	else if (is_returning_old_node(n, r->call))
		api_reply_text(r->call, 409, "the ring has large values; upgrade this node");
	else
		ring_peers_accept(n->peers, r->call);
}

static void cancel_leave_call(struct pending_call *p)
{
	p->call = NULL;
}

void chordd_api_confirm_leave(struct chordd_api *api, bool keeps_records)
{
	struct api_head h = {0};

	if (keeps_records)
		api_head_add(&h, "X-Chordd-Alone", "true");
	if (api->leave_request.call != NULL)
		api_send_text(api->leave_request.call, 200, &h,
		              span_str("the node has handed over its records"));
	api->leave_request.call = NULL;
}

/* chordctl waits for the reply, because a node that exits may also have failed or crashed. */
static void handle_leave_request(const struct api_request *r)
{
	struct chordd_api *api = chordd_api_of(r);

	if (api->leave_request.call == NULL &&
	    http_in_header(http_call_request(r->call), "X-Chordd-Wait").len > 0) {
		api->leave_request.call = r->call;
		api->leave_request.cancel = cancel_leave_call;
		http_call_set_user(r->call, &api->leave_request);
	} else {
		api_reply_text(r->call, 202,
		               "the node is handing over its records and will then exit");
	}
	api->node->replicator.is_retiring = true;
	api->leave(api->ctx);
}

static bool has_raftd_token(const struct chordd_api *api, const struct http_call *c)
{
	return api->serve->cfg.has_own_tokens &&
	       raftd_token_name(api_bearer_token(http_call_request(c))).len > 0;
}

/* As in raftd, a request with one of raftd's tokens has only that token's rights. */
static struct grant grant_of_client(void *state, struct http_call *c)
{
	struct chordd_api *api = state;
	const struct span token = api_bearer_token(http_call_request(c));
	const struct grant *found;

	if (!has_raftd_token(api, c))
		return access_grant(&api->serve->access, serve_tokens(api->serve), c, token);
	found = access_find_token(&api->raftd.tokens, c, token);
	return found != NULL && api->raftd.is_valid ? *found : (struct grant){.is_token = true};
}

/* A node that lacks raftd's tokens cannot judge them, so it sends the client to another node. */
static bool admit_client(struct api_request *r, const struct route_found *to)
{
	const struct grant g = dispatch_grant(r);
	struct api_head h = {0};

	if (to->needed == ROUTE_OPEN || chordd_api_of(r)->raftd.is_valid ||
	    !has_raftd_token(r->api, r->call))
		return dispatch_admit(r, &g, to->needed);
	api_head_add(&h, "X-Raftd-Outcome", "none");
	api_send_text(r->call, 503, &h,
	              span_str("this node cannot read the tokens from raftd; see its log"));
	return false;
}

static void find_raftd_token_key(void *state, struct channel *s)
{
	const struct chordd_api *api = state;

	if (!access_try_token_keys(&api->raftd.tokens, s) && api->serve->cfg.has_own_tokens &&
	    !api->raftd.is_valid)
		channel_postpone(s);
}

/*
 * A limited token cannot use content-addressed values, because two teams may store the same value.
 * Nor can it read sums, because the sum of a narrow arc shows whether a name exists.
 */
static const struct route routes[] = {
    {"v1/kv/", "GET", ROUTE_READ_KEYS, api_kv},
    {"v1/kv/", "PUT,DELETE", ROUTE_WRITE_KEYS, api_kv},
    {"v1/large/", "GET", ROUTE_READ_KEYS, api_large},
    {"v1/large/", "POST,PUT", ROUTE_WRITE_KEYS, api_large},
    {"v1/pieces/", "PUT,DELETE", ROUTE_WRITE_KEYS, api_piece},
    {"v1/values", "POST", ROUTE_WRITE, api_add_value},
    {"v1/values/", "GET", ROUTE_READ, api_value},
    {"v1/values/", "DELETE", ROUTE_WRITE, api_value},
    {"v1/node", "GET", ROUTE_STATUS, api_node},
    {"v1/trace", "GET", ROUTE_READ_KEYS, api_trace},
    {"v1/sum", "GET", ROUTE_READ, api_sum},
    {"v1/groups", "GET", ROUTE_READ, api_groups},
    {"v1/names", "GET", ROUTE_READ_KEYS, api_names},
    {"v1/records", "GET", ROUTE_READ, api_export},
    {"v1/export", "GET", ROUTE_READ_KEYS, api_export},
    {"v1/records", "POST", ROUTE_WRITE, api_import},
    {"v1/lost", "DELETE", ROUTE_ADMIN, api_lost},
    {"v1/leave", "POST", ROUTE_ADMIN, handle_leave_request},
    {&RING_PEERS_PATH[1], "GET", ROUTE_NODE, handle_link_request},
    DISPATCH_ROUTES,
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

static const struct route_group groups[] = {{"", routes, 0}, {NULL, NULL, 0}};

const struct api_spec chordd_api = {
    .name = "chordd",
    .routes = groups,
    .page = &page_html,
    .greeting = "chordd: a node of a distributed hash table; see /v1/node",
    .not_found = "no such route; see chordd(8) for the list of routes",
    .checks = api_ready_checks,
    .put_metrics = api_put_metrics,
    .limits = {.body_max = CHORD_VALUE_MAX},
    .too_large = "a request can have at most 1 MiB; store a larger value with 'chordctl put'",
    .uploads_max = 12,
    .admit = admit_client,
    .grant = grant_of_client,
    .find_token_key = find_raftd_token_key,
    .token_advice = "other users need a token; see TOKENS FOR TEAMS in chordd(8)",
};

/*
 * api: maps paths to routes, and implements the helpers for replying and waiting that all routes
 * use.
 */
#include "api.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "api_access.h"
#include "api_route.h"
#include "api_token.h"
#include "metrics.h"
#include "raftd/consul/entry.h"
#include "raftd/kv/offset.h"

#define JSON "application/json"

/* ---- Replies */

/*
 * Upper limit of X-Consul-LastContact.  Clients such as the Go client convert it to nanoseconds,
 * which must fit in 63 bits.
 */
#define CONTACT_MAX_MS (UINT64_C(1) << 43)

static struct kv_offset client_offsets(const struct raftd_api *api)
{
	return kv_offset_get(node_kv(api->node));
}

uint64_t api_client_index(const struct raftd_api *api, uint64_t index)
{
	return kv_offset_to_client(client_offsets(api).index, index);
}

void api_add_read_headers(struct api_head *h, struct raftd_api *api, const struct consul_query *q,
                          uint64_t index)
{
	uint64_t contact = 0;
	bool has_leader = true;

	/*
	 * Only stale and blocking reads need to look up the leader.  For any other read, a leader
	 * has just confirmed the state.
	 */
	if (q->stale || q->index > 0) {
		struct raft_view v;

		raft_get_view(node_raft(api->node), &v);
		has_leader = v.leader != 0;
		contact = node_last_contact_ms(api->node);
	}
	if (index > 0)
		api_head_add_u64(h, "X-Consul-Index", api_client_index(api, index));
	api_head_add(h, "X-Consul-KnownLeader", has_leader ? "true" : "false");
	api_head_add_u64(h, "X-Consul-LastContact",
	                 contact < CONTACT_MAX_MS ? contact : CONTACT_MAX_MS);
	api_head_add(h, "X-Consul-Effective-Consistency",
	             q->stale        ? "stale"
	             : q->consistent ? "consistent"
	                             : "leader");
}

uint64_t api_blocking_index(const struct raftd_api *api, const struct consul_query *q)
{
	uint64_t offset = client_offsets(api).index;

	return q->index > offset ? q->index - offset : 0;
}

void api_add_fence_header(struct api_head *h, struct raftd_api *api, uint64_t fence)
{
	api_head_add_u64(h, "X-Raftd-Fence", kv_offset_to_client(client_offsets(api).fence, fence));
}

void api_reply_json_headers(struct http_call *c, const struct consul_query *q, unsigned status,
                            struct api_head *h, struct span json)
{
	struct buf pretty = {0};
	struct err e;

	api_head_add(h, "Content-Type", JSON);
	if (q->pretty) {
		consul_pretty_put(&pretty, json);
		json = buf_span(&pretty);
	}
	if (buf_ok(&pretty, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else
		api_send(c, status, h, json);
	buf_done(&pretty);
}

void api_reply_outcome(struct http_call *c, enum node_outcome outcome)
{
	static const struct {
		unsigned status;
		char outcome[8], text[48];
	} replies[] = {
	    [NODE_NO_LEADER] = {500, "none", "No cluster leader"},
	    [NODE_BUSY] = {503, "none", "Too many pending requests; nothing was done"},
	    [NODE_REFUSED] = {500, "none", "The cluster refused the request"},
	    [NODE_UNKNOWN] = {500, "unknown", "The request may or may not have taken effect"},
	    [NODE_STOPPED] = {503, "unknown", "The node is stopping"},
	    [NODE_FULL] = {503, "none", "The disk of the store is full; nothing was done"},
	};
	struct api_head h = {0};

	if (outcome == NODE_TERM_ENDED) {
		http_call_repeat(c);
		return;
	}
	assert(outcome > NODE_DONE && outcome <= NODE_FULL);
	api_head_add(&h, "X-Raftd-Outcome", replies[outcome].outcome);
	if (outcome == NODE_NO_LEADER)
		api_head_add(&h, "X-Consul-KnownLeader", "false");
	api_send_text(c, replies[outcome].status, &h, span_str(replies[outcome].text));
}

/* ---- Requests that wait */

static void free_plain_wait(struct api_wait *w)
{
	free(w);
}

void *api_wait_new(const struct api_request *r, size_t size)
{
	struct api_wait *w = calloc(1, size);

	assert(size >= sizeof(*w));
	if (w == NULL) {
		api_reply_text(r->call, 500, "out of memory");
		return NULL;
	}
	*w = (struct api_wait){.api = r->api, .call = r->call, .free = free_plain_wait};
	http_call_set_user(r->call, w);
	return w;
}

struct http_call *api_wait_end(struct api_wait *w)
{
	struct http_call *c = w->call;

	assert(w->ticket == NULL);
	http_call_set_user(c, NULL);
	w->free(w);
	return c;
}

static void on_api_client_gone(void *state, struct http_call *c)
{
	const struct raftd_api *api = state;
	struct api_wait *w = http_call_user(c);

	if (w == NULL)
		return;
	if (w->ticket != NULL)
		node_cancel(api->node, w->ticket);
	w->free(w);
}

/* ---- Dispatch */

/* Handles GET /v1/raft/link, by which another node opens a link to this node. */
static void serve_raft_link(const struct api_request *r)
{
	const char *why = access_peer_refusal(&r->serve->access, r->call);

	if (why != NULL && access_cluster_key(&r->serve->access) != NULL)
		hello_refuse(r->call, raftd_api_of(r)->self, 403, why, NULL);
	else if (why != NULL)
		api_reply_text(r->call, 403, why);
	else
		cluster_handle_hello(raftd_api_of(r)->cluster, r->call);
}

static const struct route raft_routes[] = {
    {"link", "GET", ROUTE_NODE, serve_raft_link},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

/*
 * Flags of a route group.  NEEDS_NODE: the routes fail until this node belongs to a cluster.
 * ANY_CLUSTER: the routes also serve requests that name another cluster.
 */
enum { NEEDS_NODE = 1, ANY_CLUSTER = 2 };

static const struct route page_routes[] = {
    {"", "GET", ROUTE_OPEN, dispatch_page},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
static const struct route healthz_routes[] = {
    {"?", "GET", ROUTE_OPEN, dispatch_healthz},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
static const struct route readyz_routes[] = {
    {"?", "GET", ROUTE_OPEN, dispatch_readyz},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
static const struct route metrics_routes[] = {
    {"?", "GET", ROUTE_METRICS, dispatch_metrics},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

static const struct route_group groups[] = {
    {"/", page_routes, 0},
    {"/healthz", healthz_routes, 0},
    {"/readyz", readyz_routes, 0},
    {"/metrics", metrics_routes, NEEDS_NODE},
    {"/v1/kv", api_kv_routes, NEEDS_NODE},
    {"/v1/session", api_session_routes, NEEDS_NODE},
    {"/v1/txn", api_txn_routes, NEEDS_NODE},
    {"/v1/status", api_status_routes, 0},
    {"/v1/agent", api_agent_routes, NEEDS_NODE},
    {"/v1/operator", api_operator_routes, 0},
    {"/v1/catalog", api_catalog_routes, NEEDS_NODE},
    {"/v1/log", api_log_routes, NEEDS_NODE},
    {"/v1/changes", api_changes_routes, NEEDS_NODE},
    {"/v1/snapshot", api_snapshot_routes, NEEDS_NODE},
    {"/v1/tokens", api_token_routes, NEEDS_NODE},
    {"/v1/self", api_self_routes, NEEDS_NODE},
    {"/v1/raft", raft_routes, ANY_CLUSTER},
    {NULL, NULL, 0},
};

int api_decode_path(const struct api_request *r, struct span text, struct buf *room,
                    struct span *ret_text)
{
	struct err e;

	*ret_text = text;
	if (text.len == 0 || memchr(text.p, '%', text.len) == NULL)
		return 0;
	if (http_percent_decode(room, text, false, &e) < 0) {
		if (e.code == ENOMEM)
			api_reply_text(r->call, 500, "out of memory");
		else
			api_reply_text(r->call, 400, "invalid URL escape");
		return -1;
	}
	*ret_text = buf_span(room);
	return 0;
}

/* Returns true if the query parameter `name` is neither absent, nor empty, nor equal to `own`. */
static bool param_names_other(const struct consul_query *q, const char *name, const char *own)
{
	struct buf value = {0};
	struct err e;
	bool is = q->text.len > 0 && consul_query_value(q, name, &value, &e) != 0 &&
	          (value.len > 0 || value.failed) && !span_is(buf_span(&value), span_str(own));

	buf_done(&value);
	return is;
}

/* Consul's clients select a namespace or a partition with either a parameter or a header. */
static bool names_other_scope(const struct api_request *r, const char *param, const char *header)
{
	const struct span value = http_in_header(http_call_request(r->call), header);

	return param_names_other(&r->query, param, "default") ||
	       (value.len > 0 && !span_is(value, span_str("default")));
}

static bool admit_raftd_request(struct api_request *r, const struct route_found *to)
{
	struct err e;

	if (consul_query_parse(&r->query, r->query.text, &e) < 0) {
		api_reply_text(r->call, e.code == ENOMEM ? 500 : 400, e.msg);
		return false;
	}
	return ((to->group->flags & ANY_CLUSTER) != 0 || !api_reject_wrong_cluster(r)) &&
	       api_admit(r, to);
}

static bool can_serve_raftd_request(const struct api_request *r, const struct route_found *to)
{
	bool has_node = raftd_api_of(r)->node != NULL || (to->group->flags & NEEDS_NODE) == 0;

	if (param_names_other(&r->query, "dc", API_DATACENTER) ||
	    param_names_other(&r->query, "datacenter", API_DATACENTER))
		api_reply_text(r->call, 500, "No path to datacenter");
	else if (names_other_scope(r, "ns", "X-Consul-Namespace") ||
	         names_other_scope(r, "partition", "X-Consul-Partition"))
		api_reply_text(
		    r->call, 400,
		    "raftd has only the namespace and the partition 'default'; remove the "
		    "setting from the client, and use a prefix in the keys instead");
	else if (span_is(r->method, span_str("PUT")) && consul_query_has(&r->query, "ttl"))
		api_reply_text(r->call, 400,
		               "raftd does not support ?ttl; use 'raftctl put --ttl', or ?acquire "
		               "with a session that has a TTL and the behavior 'delete'");
	else if (param_names_other(&r->query, "filter", ""))
		api_reply_text(
		    r->call, 400,
		    "raftd does not support ?filter; leave it out, and filter the reply instead");
	else if (!has_node)
		api_reply_outcome(r->call, NODE_NO_LEADER);
	else
		return !api_postpone_for_tokens(r, to);
	return false;
}

const struct api_spec raftd_api = {
    .name = "raftd",
    .routes = groups,
    .page = &page_html,
    .greeting = "Consul Agent",
    .not_found = "raftd has no such path: it supports the keys, sessions and locks of "
		 "raftd-api(7), but not services, health checks, ACLs or events; see raftd(8)",
    .checks = api_ready_checks,
    .put_metrics = metrics_put_prometheus,
    .limits = {.body_max = API_BODY_MAX, .body_max_of = api_body_max},
    .admit = admit_raftd_request,
    .grant = api_grant,
    .find_token_key = api_find_token_key,
    .token_advice = "ask them to run 'raftctl token add', and set SHOAL_TOKEN_FILE",
    .is_ready = can_serve_raftd_request,
    .gone = on_api_client_gone,
};

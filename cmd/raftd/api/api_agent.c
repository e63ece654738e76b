/* api_agent: serves /v1/agent/..., which describes this node in the way a Consul agent does. */
#include <stdio.h>
#include <string.h>

#include "api_route.h"
#include "base/json/json_out.h"
#include "cluster/members.h"
#include "metrics.h"
#include "os/clock.h"

static void open_agent_object(struct buf *to, const char *name)
{
	json_out_key(to, name);
	buf_add_char(to, '{');
}

/*
 * Appends the member's name.  In the WAN listing, Consul adds the datacenter to the name as a
 * suffix.
 */
static void put_agent_member_name(struct buf *to, const struct member *m, bool is_wan)
{
	char name[sizeof(m->name) + sizeof(API_DATACENTER) + 1];

	snprintf(name, sizeof(name), "%s%s", m->name, is_wan ? "." API_DATACENTER : "");
	json_add_str(to, "Name", name);
}

static void put_agent_member(struct buf *to, const struct raftd_api *api, const struct member *m,
                             bool is_wan)
{
	uint16_t port;

	buf_add_char(to, '{');
	put_agent_member_name(to, m, is_wan);
	json_out_key(to, "Addr");
	port = members_put_host(to, m->address);
	json_add_u64(to, "Port", port);
	open_agent_object(to, "Tags");
	json_add_str(to, "role", "consul");
	json_add_str(to, "dc", API_DATACENTER);
	json_add_str(to, "id", m->id);
	json_add_str(to, "build", SHOAL_VERSION);
	api_put_hex(to, "cluster", api->self->cluster);
	buf_add_char(to, '}');
	/* Consul's status codes: 1 is alive, 4 is failed. */
	json_add_u64(to, "Status", m->link_error[0] == '\0' ? 1 : 4);
	json_add_u64(to, "ProtocolMin", 1);
	json_add_u64(to, "ProtocolMax", 2);
	json_add_u64(to, "ProtocolCur", 2);
	json_add_u64(to, "DelegateMin", 2);
	json_add_u64(to, "DelegateMax", 5);
	json_add_u64(to, "DelegateCur", 4);
	buf_add_char(to, '}');
}

static void put_agent_config(struct buf *to, const struct raftd_api *api)
{
	open_agent_object(to, "Config");
	json_add_str(to, "Datacenter", API_DATACENTER);
	json_add_str(to, "PrimaryDatacenter", API_DATACENTER);
	json_add_str(to, "NodeName", api->self->name);
	json_add_str(to, "NodeID", api->id);
	json_add_bool(to, "Server", true);
	json_add_str(to, "Revision", "");
	json_add_str(to, "Version", SHOAL_VERSION);
	/* Patroni reads this field after the TTL of its session has been refused. */
	json_add_u64(to, "SessionTTLMin", api->session_ttl_min_ns);
	buf_add_char(to, '}');
}

/* Appends the "Stats" object.  All values are strings, as they are in Consul. */
static void put_agent_stats(struct buf *to, const struct raftd_api *api, const struct members *m)
{
	static const char *const roles[] = {
	    [RAFT_FOLLOWER] = "Follower",
	    [RAFT_PRECANDIDATE] = "Candidate",
	    [RAFT_CANDIDATE] = "Candidate",
	    [RAFT_LEADER] = "Leader",
	};
	const struct member *leader = members_leader(m);

	open_agent_object(to, "Stats");
	open_agent_object(to, "consul");
	json_add_str(to, "server", "true");
	json_add_str(to, "leader", m->raft.role == RAFT_LEADER ? "true" : "false");
	json_add_str(to, "leader_addr", leader != NULL ? leader->address : "");
	buf_add_char(to, '}');
	open_agent_object(to, "raft");
	json_add_str(to, "state", roles[m->raft.role]);
	json_add_u64_string(to, "term", m->raft.term);
	json_add_u64_string(to, "last_log_index", m->raft.last.index);
	json_add_u64_string(to, "last_log_term", m->raft.last.term);
	json_add_u64_string(to, "commit_index", m->raft.commit);
	json_add_u64_string(to, "applied_index", kv_applied_index(node_kv(api->node)));
	json_add_u64_string(to, "last_snapshot_index", m->raft.snapshot.index);
	json_add_u64_string(to, "last_snapshot_term", m->raft.snapshot.term);
	json_add_u64_string(to, "num_peers", m->count - 1);
	buf_add_str(to, "}}");
}

static void serve_agent_self(const struct api_request *r)
{
	struct buf json = {0};
	const struct member *self;
	struct members m;

	members_get(r->api, &m);
	self = members_self(&m);
	if (self == NULL) {
		api_reply_text(r->call, 500, "This node was removed from the cluster");
		return;
	}
	buf_add_char(&json, '{');
	put_agent_config(&json, r->api);
	buf_add_str(&json, ",\"DebugConfig\":{},\"Coord\":null");
	json_out_key(&json, "Member");
	put_agent_member(&json, r->api, self, false);
	put_agent_stats(&json, r->api, &m);
	open_agent_object(&json, "Meta");
	buf_add_str(&json, "}}");
	api_reply_json_buf(r, 200, 0, &json);
}

static void serve_agent_members(const struct api_request *r)
{
	bool is_wan = consul_query_has(&r->query, "wan");
	struct buf json = {0};
	struct members m;

	members_get(r->api, &m);
	buf_add_char(&json, '[');
	for (size_t i = 0; i < m.count; i++) {
		if (i > 0)
			buf_add_char(&json, ',');
		put_agent_member(&json, r->api, &m.member[i], is_wan);
	}
	buf_add_char(&json, ']');
	api_reply_json_buf(r, 200, 0, &json);
}

/*
 * Returns true if the request asks for the Prometheus format, by ?format=prometheus or by an Accept
 * header that mentions openmetrics.
 */
static bool wants_prometheus(const struct api_request *r)
{
	struct span accept = http_in_header(http_call_request(r->call), "Accept");
	struct buf format = {0};
	struct err e;
	bool wants = consul_query_value(&r->query, "format", &format, &e) > 0 &&
	             span_is(buf_span(&format), (struct span){"prometheus", 10});

	buf_done(&format);
	return wants || span_contains(accept, "openmetrics");
}

static void serve_agent_metrics(const struct api_request *r)
{
	struct buf json = {0};

	if (wants_prometheus(r)) {
		dispatch_metrics(r);
		return;
	}
	metrics_put_json(&json, r->api, clock_wall_ns());
	api_reply_json_buf(r, 200, 0, &json);
}

const struct route api_agent_routes[] = {
    {"self", "GET", ROUTE_STATUS, serve_agent_self},
    {"members", "GET", ROUTE_STATUS, serve_agent_members},
    {"metrics", "GET", ROUTE_METRICS, serve_agent_metrics},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

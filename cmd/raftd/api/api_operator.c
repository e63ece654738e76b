/*
 * api_operator: serves /v1/operator/..., which reports the members, their votes and their health.
 */
#include "api_member.h"
#include "api_route.h"
#include "base/json/json_out.h"
#include "cluster/members.h"
#include "daemon/keychange.h"
#include "net/http/consul_query.h"

#define NS_PER_MS 1000000

/* Serves /v1/operator/key. */
static void api_serve_key(const struct api_request *r)
{
	struct buf step = {0};

	if (dispatch_get_param(r, "step", &step) >= 0)
		keychange_serve(r->serve, r->call, buf_span(&step));
	buf_done(&step);
}

/* ---- /v1/operator/raft */

static void put_raft_server(struct buf *to, const struct member *m)
{
	buf_add_char(to, '{');
	json_add_str(to, "ID", m->id);
	json_add_str(to, "Node", m->name);
	json_add_str(to, "Address", m->address);
	json_add_bool(to, "Leader", m->is_leader);
	json_add_str(to, "ProtocolVersion", "3");
	json_add_bool(to, "Voter", m->is_voter);
	json_add_u64(to, "LastIndex", m->last_index);
	buf_add_char(to, '}');
}

static void send_raft_configuration(const struct api_request *r)
{
	struct buf json = {0};
	struct members m;

	members_get(r->api, &m);
	buf_add_char(&json, '{');
	members_put_array(&json, "Servers", &m, put_raft_server);
	json_add_u64(&json, "Index", m.raft.conf_index);
	buf_add_char(&json, '}');
	api_reply_json_buf(r, 200, 0, &json);
}

static void serve_raft_configuration(const struct api_request *r)
{
	/*
	 * A node without a cluster has no leader to confirm the read, so it can serve only stale
	 * requests.
	 */
	if (raftd_api_of(r)->node != NULL)
		api_confirm_read(r, send_raft_configuration);
	else if (r->query.stale)
		send_raft_configuration(r);
	else
		api_reply_outcome(r->call, NODE_NO_LEADER);
}

/* ---- /v1/operator/autopilot */

static void serve_autopilot_configuration(const struct api_request *r)
{
	struct buf json = {0};

	if (r->method.p[0] == 'P') {
		api_reply_text(r->call, 501, "These settings cannot be changed");
		return;
	}
	buf_add_str(&json, "{\"CleanupDeadServers\":false,\"LastContactThreshold\":\"200ms\","
	                   "\"MaxTrailingLogs\":250,\"MinQuorum\":0,"
	                   "\"ServerStabilizationTime\":\"10s\",\"CreateIndex\":0,"
	                   "\"ModifyIndex\":0}");
	api_reply_json_buf(r, 200, 0, &json);
}

static void put_server_health(struct buf *to, const struct member *m)
{
	uint64_t contact_ms = m->contact_ms < UINT64_MAX / NS_PER_MS ? m->contact_ms : 0;

	buf_add_char(to, '{');
	json_add_str(to, "ID", m->id);
	json_add_str(to, "Name", m->name);
	json_add_str(to, "Address", m->address);
	json_add_str(to, "SerfStatus", m->is_healthy ? "alive" : "failed");
	json_add_str(to, "Version", SHOAL_VERSION);
	json_add_bool(to, "Leader", m->is_leader);
	json_out_key(to, "LastContact");
	buf_add_char(to, '"');
	consul_duration_put(to, contact_ms * NS_PER_MS);
	buf_add_char(to, '"');
	json_add_u64(to, "LastTerm", m->last_term);
	json_add_u64(to, "LastIndex", m->last_index);
	json_add_bool(to, "Healthy", m->is_healthy);
	json_add_bool(to, "Voter", m->is_voter);
	json_add_time(to, "StableSince", m->started_ns);
	buf_add_char(to, '}');
}

static void serve_autopilot_health(const struct api_request *r)
{
	struct buf json = {0};
	struct members m;
	size_t voters = 0;
	size_t good = 0;
	bool all;

	members_get(r->api, &m);
	all = m.count > 0;
	for (size_t i = 0; i < m.count; i++) {
		voters += m.member[i].is_voter;
		good += m.member[i].is_voter && m.member[i].is_healthy;
		all = all && m.member[i].is_healthy;
	}
	buf_add_char(&json, '{');
	json_add_bool(&json, "Healthy", all);
	json_add_u64(&json, "FailureTolerance",
	             good > voters / 2 + 1 ? good - (voters / 2 + 1) : 0);
	members_put_array(&json, "Servers", &m, put_server_health);
	buf_add_char(&json, '}');
	api_reply_json_buf(r, all ? 200 : 429, 0, &json);
}

const struct route api_operator_routes[] = {
    {"raft/configuration", "GET", ROUTE_STATUS, serve_raft_configuration},
    {"raft/peer", "DELETE", ROUTE_ADMIN, api_member_remove},
    {"raft/promote", "PUT", ROUTE_ADMIN, api_member_promote},
    {"raft/transfer-leader", "PUT,POST", ROUTE_ADMIN, api_member_transfer},
    {"raft/join", "PUT", ROUTE_ADMIN, api_member_join},
    {"autopilot/configuration", "GET", ROUTE_STATUS, serve_autopilot_configuration},
    {"autopilot/configuration", "PUT", ROUTE_ADMIN, serve_autopilot_configuration},
    {"autopilot/health", "GET", ROUTE_STATUS, serve_autopilot_health},
    {"key", "GET", ROUTE_STATUS, api_serve_key},
    {"key", "PUT", ROUTE_ADMIN, api_serve_key},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

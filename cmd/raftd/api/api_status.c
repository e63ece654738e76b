/*
 * api_status: serves /v1/status/..., which reports the members' addresses and this node's view of
 * the cluster.
 *
 * These routes never fail or wait, even if there is no leader.
 */
#include <string.h>

#include "api_route.h"
#include "base/json/json_out.h"
#include "cluster/members.h"
#include "os/clock.h"

static void serve_status_leader(const struct api_request *r)
{
	struct buf json = {0};
	struct members m;
	const struct member *current_leader;
	const char *address = "";

	members_get(r->api, &m);
	current_leader = members_leader(&m);
	if (current_leader != NULL)
		address = current_leader->address;
	json_out_string(&json, address, strlen(address));
	api_reply_json_buf(r, 200, 0, &json);
}

static void serve_status_peers(const struct api_request *r)
{
	struct buf json = {0};
	struct members m;

	members_get(r->api, &m);
	buf_add_char(&json, '[');
	for (size_t i = 0; i < m.count; i++) {
		if (!m.member[i].is_voter)
			continue;
		if (json.len > 1)
			buf_add_char(&json, ',');
		json_out_string(&json, m.member[i].address, strlen(m.member[i].address));
	}
	buf_add_char(&json, ']');
	api_reply_json_buf(r, 200, 0, &json);
}

/* ---- /v1/status/raft */

static void put_status_member(struct buf *to, const struct member *m)
{
	buf_add_char(to, '{');
	json_add_str(to, "ID", m->id);
	json_add_str(to, "Name", m->name);
	json_add_str(to, "Address", m->address);
	json_add_bool(to, "Voter", m->is_voter);
	json_add_bool(to, "Self", m->is_self);
	json_add_bool(to, "Leader", m->is_leader);
	json_add_str(to, "Link", m->link_error[0] == '\0' ? "up" : m->link_error);
	json_out_key(to, "Match");
	if (m->last_index == 0)
		buf_add_str(to, "null");
	else
		json_out_u64_string(to, m->last_index);
	json_out_key(to, "Had");
	if (m->lost_index == 0)
		buf_add_str(to, "null");
	else
		json_out_u64_string(to, m->lost_index);
	json_out_key(to, "HeardMs");
	if (m->contact_ms == UINT64_MAX)
		buf_add_str(to, "null");
	else
		json_out_u64(to, m->contact_ms);
	buf_add_char(to, '}');
}

static const char *raft_state_name(const struct members *m)
{
	if (m->count == 0)
		return "waiting";
	if (m->raft.role == RAFT_LEADER)
		return "leader";
	return m->raft.role == RAFT_FOLLOWER ? "follower" : "candidate";
}

static void put_no_leader_reason(struct buf *to, struct cluster *cl)
{
	struct buf why = {0};

	cluster_explain_no_leader(cl, &why);
	json_add_span(to, "Why", buf_span(&why));
	buf_done(&why);
}

static void put_log_status(struct buf *to, const struct raftd_api *api, const struct raft_view *v)
{
	uint64_t applied = api->node == NULL ? 0 : kv_applied_index(node_kv(api->node));
	struct buf full = {0};

	json_add_u64_string(to, "Term", v->term);
	json_add_u64_string(to, "LastIndex", v->last.index);
	json_add_u64_string(to, "Commit", v->commit);
	json_add_u64_string(to, "Applied", applied);
	json_add_u64_string(to, "Snapshot", v->snapshot.index);
	json_add_u64_string(to, "Index", api->node == NULL ? 0 : api_client_index(api, applied));
	json_add_u64_string(to, "LogBytes", v->log_bytes);
	json_add_u64(to, "StalledMs", v->stalled_ns / CLOCK_NS_PER_MS);
	api_put_disk_full(&full, api);
	json_add_span(to, "DiskFull", buf_span(&full));
	buf_done(&full);
}

/*
 * Appends the most recently rejected peer, which can reveal that this node has lost its directory.
 */
static void put_rejected_peer(struct buf *to, const struct raftd_api *api)
{
	const struct rejected_peer *s = cluster_last_rejected(api->cluster);

	json_out_key(to, "Refused");
	if (s->at_ms == 0) {
		buf_add_str(to, "null");
		return;
	}
	buf_add_char(to, '{');
	json_add_str(to, "Name", s->hello.name);
	json_add_str(to, "Address", s->hello.address);
	api_put_hex(to, "Cluster", s->hello.cluster);
	json_add_str(to, "ClusterName", s->hello.cluster_name);
	json_add_u64(to, "AgoMs", uv_now(&api->serve->loop) + 1 - s->at_ms);
	buf_add_char(to, '}');
}

static void serve_status_raft(const struct api_request *r)
{
	const struct raftd_api *api = r->api;
	struct buf json = {0};
	const struct member *current_leader;
	struct members m;

	members_get(api, &m);
	current_leader = members_leader(&m);
	buf_add_char(&json, '{');
	json_add_str(&json, "ID", api->id);
	json_add_str(&json, "Name", api->self->name);
	json_add_str(&json, "Address", api->self->address);
	api_put_hex(&json, "Cluster", api->self->cluster);
	json_add_str(&json, "ClusterName", api->self->cluster_name);
	json_add_str(&json, "Version", SHOAL_VERSION);
	json_add_time(&json, "Time", clock_wall_ns());
	json_add_str(&json, "State", raft_state_name(&m));
	put_no_leader_reason(&json, api->cluster);
	json_add_str(&json, "Leader", current_leader == NULL ? "" : current_leader->id);
	json_add_str(&json, "LeaderName", current_leader == NULL ? "" : current_leader->name);
	json_add_str(&json, "LeaderAddress", current_leader == NULL ? "" : current_leader->address);
	put_log_status(&json, api, &m.raft);
	members_put_array(&json, "Members", &m, put_status_member);
	put_rejected_peer(&json, api);
	json_out_key(&json, "Elections");
	elections_put_json(&json, &api->elections, &m);
	buf_add_char(&json, '}');
	api_reply_json_buf(r, 200, 0, &json);
}

const struct route api_status_routes[] = {
    {"leader", "GET", ROUTE_OPEN, serve_status_leader},
    {"peers", "GET", ROUTE_OPEN, serve_status_peers},
    {"raft", "GET", ROUTE_STATUS, serve_status_raft},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

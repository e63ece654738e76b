#include "metrics.h"

#include "base/json/json_out.h"
#include "base/text.h"
#include "cluster/members.h"
#include "daemon/prometheus.h"
#include "os/mount/disk_space.h"
#include "raftd/kv/token.h"

enum metric {
	M_TERM,
	M_LAST_INDEX,
	M_COMMIT_INDEX,
	M_APPLIED_INDEX,
	M_SNAPSHOT_INDEX,
	M_IS_LEADER,
	M_HAS_LEADER,
	M_LEADER_CHANGES,
	M_MEMBERS,
	M_UNCOMMITTED_BYTES,
	M_LOG_BYTES,
	M_STALLED,
	M_PROPOSALS,
	M_READS,
	M_SNAPSHOTS,
	M_WAITING_PROPOSALS,
	M_WAITING_READS,
	M_WAITING_WATCHES,
	M_KEYS,
	M_SESSIONS,
	M_LOCKS,
	M_TOMBSTONES,
	M_KV_BYTES,
	M_HEAP_BYTES,
	M_CONNECTIONS,
	M_ACCEPTED,
	M_REFUSED,
	M_REQUESTS,
	M_BAD_REQUESTS,
	M_ENCRYPTION_ERRORS,
	M_BYTES_IN,
	M_BYTES_OUT,
	M_COUNT
};

enum kind { GAUGE, COUNTER };

/*
 * The names and help text of each metric.  All values are integers.  If is_ns is set, the value is
 * in nanoseconds and is reported in seconds.
 */
static const struct description {
	const char *name, *consul, *help;
	enum kind kind;
	bool is_ns;
} descriptions[M_COUNT] = {
    [M_TERM] = {"raftd_raft_term", "raftd.raft.term", "The current term.", GAUGE, false},
    [M_LAST_INDEX] = {"raftd_raft_last_index", "consul.raft.last_index",
                      "The index of the last entry of the log.", GAUGE, false},
    [M_COMMIT_INDEX] = {"raftd_raft_commit_index", "raftd.raft.commit_index",
                        "The index up to which entries are committed.", GAUGE, false},
    [M_APPLIED_INDEX] = {"raftd_raft_applied_index", "consul.raft.applied_index",
                         "The index up to which entries are applied.", GAUGE, false},
    [M_SNAPSHOT_INDEX] = {"raftd_raft_snapshot_index", "raftd.raft.snapshot_index",
                          "The index of the newest snapshot.", GAUGE, false},
    [M_IS_LEADER] = {"raftd_raft_is_leader", "consul.server.isLeader",
                     "1 when this node is the leader.", GAUGE, false},
    [M_HAS_LEADER] = {"raftd_raft_has_leader", "raftd.raft.has_leader",
                      "1 when this node knows a leader.", GAUGE, false},
    [M_LEADER_CHANGES] = {"raftd_raft_leader_changes_total", "raftd.raft.leader_changes",
                          "Times that the leader changed or was lost.", COUNTER, false},
    [M_MEMBERS] = {"raftd_raft_members", "consul.raft.peers", "Members of the cluster.", GAUGE,
                   false},
    [M_UNCOMMITTED_BYTES] = {"raftd_raft_uncommitted_bytes", "raftd.raft.uncommitted_bytes",
                             "Size of the proposals that are not committed yet.", GAUGE, false},
    [M_LOG_BYTES] = {"raftd_raft_log_memory_bytes", "raftd.raft.log_bytes",
                     "Size of the log entries that are in memory.", GAUGE, false},
    [M_STALLED] = {"raftd_disk_stall_seconds", "raftd.disk.stall",
                   "The age of the oldest write that is not on disk yet.", GAUGE, true},
    [M_PROPOSALS] = {"raftd_proposals_total", "consul.raft.apply",
                     "Commands proposed on this node.", COUNTER, false},
    [M_READS] = {"raftd_reads_total", "raftd.reads", "Linearizable reads requested on this node.",
                 COUNTER, false},
    [M_SNAPSHOTS] = {"raftd_snapshots_total", "raftd.snapshots", "Snapshots taken.", COUNTER,
                     false},
    [M_WAITING_PROPOSALS] = {"raftd_waiting_proposals", "raftd.waiting.proposals",
                             "Proposals waiting for their log entry to be applied.", GAUGE, false},
    [M_WAITING_READS] = {"raftd_waiting_reads", "raftd.waiting.reads",
                         "Reads waiting for the leader to confirm its leadership.", GAUGE, false},
    [M_WAITING_WATCHES] = {"raftd_waiting_watches", "consul.rpc.queries_blocking",
                           "Blocking queries that wait for a change.", GAUGE, false},
    [M_KEYS] = {"raftd_kv_keys", "consul.state.kv_entries", "Keys of the store.", GAUGE, false},
    [M_SESSIONS] = {"raftd_kv_sessions", "raftd.kv.sessions", "Sessions.", GAUGE, false},
    [M_LOCKS] = {"raftd_kv_locked_keys", "raftd.kv.locked_keys", "Keys that a session holds.",
                 GAUGE, false},
    [M_TOMBSTONES] = {"raftd_kv_tombstones", "raftd.kv.tombstones",
                      "Deleted keys that still have a tombstone.", GAUGE, false},
    [M_KV_BYTES] = {"raftd_kv_memory_bytes", "raftd.kv.bytes", "Memory used by the store.", GAUGE,
                    false},
    [M_HEAP_BYTES] = {"raftd_heap_bytes", "consul.runtime.alloc_bytes",
                      "Memory that the process has allocated.", GAUGE, false},
    [M_CONNECTIONS] = {"raftd_http_connections", "consul.http.connections",
                       "Open client connections.", GAUGE, false},
    [M_ACCEPTED] = {"raftd_http_connections_accepted_total", "raftd.http.accepted",
                    "Connections that were accepted.", COUNTER, false},
    [M_REFUSED] = {"raftd_http_connections_refused_total", "raftd.http.refused",
                   "Connections refused because of the connection limit.", COUNTER, false},
    [M_REQUESTS] = {"raftd_http_requests_total", "raftd.http.requests", "Requests.", COUNTER,
                    false},
    [M_BAD_REQUESTS] = {"raftd_http_bad_requests_total", "raftd.http.bad_requests",
                        "Malformed requests.", COUNTER, false},
    [M_ENCRYPTION_ERRORS] = {"raftd_http_bad_seals_total", "raftd.http.bad_seals",
                             "Encrypted connections that were refused.", COUNTER, false},
    [M_BYTES_IN] = {"raftd_http_received_bytes_total", "raftd.http.received",
                    "Bytes received from clients.", COUNTER, false},
    [M_BYTES_OUT] = {"raftd_http_sent_bytes_total", "raftd.http.sent", "Bytes sent to clients.",
                     COUNTER, false},
};

static void collect_raft_metrics(const struct raftd_api *api, uint64_t v[M_COUNT])
{
	struct raft_view view;

	raft_get_view(node_raft(api->node), &view);
	v[M_TERM] = view.term;
	v[M_LAST_INDEX] = view.last.index;
	v[M_COMMIT_INDEX] = view.commit;
	v[M_APPLIED_INDEX] = kv_applied_index(node_kv(api->node));
	v[M_SNAPSHOT_INDEX] = view.snapshot.index;
	v[M_IS_LEADER] = view.role == RAFT_LEADER;
	v[M_HAS_LEADER] = view.leader != 0;
	v[M_MEMBERS] = view.conf->count;
	v[M_UNCOMMITTED_BYTES] = view.uncommitted_bytes;
	v[M_LOG_BYTES] = view.log_bytes;
	v[M_STALLED] = view.stalled_ns;
}

static void collect_all_metrics(const struct raftd_api *api, uint64_t v[M_COUNT])
{
	struct raftd_node_stat node;
	struct kv_stat kv;
	struct http_server_stat http;

	collect_raft_metrics(api, v);

	node_get_stat(api->node, &node);
	v[M_LEADER_CHANGES] = node.leader_changes;
	v[M_PROPOSALS] = node.proposals;
	v[M_READS] = node.reads;
	v[M_SNAPSHOTS] = node.snapshots;
	v[M_WAITING_PROPOSALS] = node.waiting_proposals;
	v[M_WAITING_READS] = node.waiting_reads;
	v[M_WAITING_WATCHES] = node.waiting_watches;

	kv_get_stat(node_kv(api->node), &kv);
	v[M_KEYS] = kv.keys;
	v[M_SESSIONS] = kv.sessions - kv_token_count(node_kv(api->node));
	v[M_LOCKS] = kv.held;
	v[M_TOMBSTONES] = kv.tombstones;
	v[M_KV_BYTES] = kv.bytes;
	v[M_HEAP_BYTES] = prometheus_allocated_bytes();

	http_server_get_stat(api->serve->server, &http);
	v[M_CONNECTIONS] = http.connections;
	v[M_ACCEPTED] = http.accepted;
	v[M_REFUSED] = http.refused;
	v[M_REQUESTS] = http.requests;
	v[M_BAD_REQUESTS] = http.bad_requests;
	v[M_ENCRYPTION_ERRORS] = http.encryption_errors;
	v[M_BYTES_IN] = http.bytes_in;
	v[M_BYTES_OUT] = http.bytes_out;
}

static void put_metric_value(struct buf *to, const struct description *d, uint64_t v)
{
	if (d->is_ns)
		prometheus_put_seconds(to, v);
	else
		json_out_u64(to, v);
}

/* ---- Prometheus text format */

static void put_duration_histograms(struct buf *to, const struct raftd_api *api)
{
	struct raftd_node_stat s;

	node_get_stat(api->node, &s);
	prometheus_put_times(to, "raftd_disk_sync_duration_seconds",
	                     "How long a write and sync of the log took.", &s.sync_times);
	prometheus_put_times(to, "raftd_write_duration_seconds",
	                     "Time from proposing a command on this node until it was applied.",
	                     &s.write_times);
	prometheus_put_times(
	    to, "raftd_read_duration_seconds",
	    "How long a linearizable read waited for the leader to confirm its leadership.",
	    &s.read_times);
}

/* The id is needed as a label, because a member that is being replaced shares its name. */
static void put_member_sample(struct buf *to, const char *name, const struct member *m, uint64_t v)
{
	buf_printf(to, "%s{", name);
	prometheus_put_label(to, "member", m->name);
	buf_add_char(to, ',');
	prometheus_put_label(to, "node", m->id);
	buf_printf(to, "} %ju\n", (uintmax_t)v);
}

static void put_member_metrics(struct buf *to, const struct raftd_api *api)
{
	static const char up[] = "raftd_raft_member_up", lag[] = "raftd_raft_member_lag_entries";
	struct members all;
	size_t up_count = 0;

	members_get(api, &all);
	prometheus_put_head(to, up, "gauge", "1 when this node can reach the member.");
	for (const struct member *m = all.member; m < all.member + all.count; m++) {
		up_count += m->link_error[0] == '\0';
		put_member_sample(to, up, m, m->link_error[0] == '\0');
	}
	prometheus_put_value(to, "raftd_raft_members_up", "gauge",
	                     "Members that this node can reach, including itself.", up_count);
	if (all.raft.role != RAFT_LEADER)
		return;
	prometheus_put_head(to, lag, "gauge",
	                    "Log entries that the member has not acknowledged to this leader.");
	for (const struct member *m = all.member; m < all.member + all.count; m++)
		put_member_sample(to, lag, m, all.raft.last.index - m->last_index);
}

static void put_disk_metrics(struct buf *to, const struct raftd_api *api)
{
	struct disk_space disk;
	struct err ignored;

	if (api->dir == NULL || disk_space_read(api->dir, &disk, &ignored) < 0)
		return;
	prometheus_put_value(to, "raftd_disk_free_bytes", "gauge",
	                     "Free space on the file system of the data directory.", disk.free);
	prometheus_put_value(to, "raftd_disk_size_bytes", "gauge",
	                     "Used and free space on the file system of the data directory.",
	                     disk.free + disk.used);
}

void metrics_put_prometheus(struct buf *to, const struct api_request *r)
{
	const struct raftd_api *api = r->api;
	uint64_t v[M_COUNT] = {0};

	collect_all_metrics(api, v);
	prometheus_put_head(to, "raftd_build_info", "gauge",
	                    "Always 1; the labels describe the running build.");
	buf_add_str(to, "raftd_build_info{");
	prometheus_put_label(to, "version", SHOAL_VERSION);
	buf_add_char(to, ',');
	prometheus_put_label(to, "name", api->self->name);
	buf_add_char(to, ',');
	prometheus_put_label(to, "node", api->id);
	buf_add_str(to, "} 1\n");
	for (unsigned m = 0; m < M_COUNT; m++) {
		const struct description *d = &descriptions[m];

		prometheus_put_head(to, d->name, d->kind == GAUGE ? "gauge" : "counter", d->help);
		buf_printf(to, "%s ", d->name);
		put_metric_value(to, d, v[m]);
		buf_add_char(to, '\n');
	}
	put_member_metrics(to, api);
	put_disk_metrics(to, api);
	put_duration_histograms(to, api);
}

/* ---- Consul's JSON format */

/* Consul's counters cover the last ten seconds, whereas ours cover the lifetime of the process. */
static void put_consul_metric(struct buf *to, const struct description *d, uint64_t v)
{
	buf_add_char(to, '{');
	json_add_str(to, "Name", d->consul);
	json_out_key(to, d->kind == GAUGE ? "Value" : "Count");
	put_metric_value(to, d, v);
	if (d->kind == COUNTER) {
		json_out_key(to, "Sum");
		put_metric_value(to, d, v);
		buf_add_str(to, ",\"Min\":0,\"Max\":0,\"Mean\":0,\"Stddev\":0");
	}
	buf_add_str(to, ",\"Labels\":{}}");
}

static void put_consul_metrics(struct buf *to, enum kind kind, const uint64_t v[M_COUNT])
{
	const char *separator = "[";

	for (unsigned m = 0; m < M_COUNT; m++) {
		if (descriptions[m].kind != kind)
			continue;
		buf_add_str(to, separator);
		put_consul_metric(to, &descriptions[m], v[m]);
		separator = ",";
	}
	buf_add_char(to, ']');
}

void metrics_put_json(struct buf *to, const struct raftd_api *api, int64_t wall_ns)
{
	uint64_t v[M_COUNT] = {0};
	char time[TEXT_TIME_LEN];

	collect_all_metrics(api, v);
	/* Convert a time such as 2026-11-23T10:00:00.123456Z to Consul's timestamp format. */
	text_put_time(time, wall_ns);
	buf_printf(to, "{\"Timestamp\":\"%.10s %.8s +0000 UTC\",\"Gauges\":", time, time + 11);
	put_consul_metrics(to, GAUGE, v);
	buf_add_str(to, ",\"Points\":[],\"Counters\":");
	put_consul_metrics(to, COUNTER, v);
	buf_add_str(to, ",\"Samples\":[]}");
}

#include "metrics.h"

#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "cluster/members.h"
#include "daemon/prometheus.h"
#include "os/mount/disk_space.h"
#include "raftd/kv/token.h"

/* Consul's JSON format has one array for the gauges and one for the counters. */
enum metric_format { FORMAT_PROMETHEUS, FORMAT_CONSUL_GAUGES, FORMAT_CONSUL_COUNTERS };

struct metric_output {
	struct buf *to;
	enum metric_format format;
};

/* A duration is given in nanoseconds and reported in seconds. */
static void put_metric_value(struct buf *to, const char *name, uint64_t v)
{
	if (strstr(name, "_seconds") != NULL)
		prometheus_put_seconds(to, v);
	else
		json_out_u64(to, v);
}

/*
 * As is usual in Prometheus, a name with "_total" is a counter.  Consul's counters cover the last
 * ten seconds, whereas these cover the lifetime of the process.
 */
static void put_metric(struct metric_output o, const char *name, const char *consul_name,
                       const char *help, uint64_t v)
{
	const bool is_counter = strstr(name, "_total") != NULL;

	if (o.format == FORMAT_PROMETHEUS) {
		prometheus_put_head(o.to, name, is_counter ? "counter" : "gauge", help);
		buf_printf(o.to, "%s ", name);
		put_metric_value(o.to, name, v);
		buf_add_char(o.to, '\n');
	} else if (is_counter == (o.format == FORMAT_CONSUL_COUNTERS)) {
		buf_add_str(o.to, o.to->len > 0 && o.to->data[o.to->len - 1] == '}' ? ",{" : "{");
		json_add_str(o.to, "Name", consul_name);
		json_out_key(o.to, is_counter ? "Count" : "Value");
		put_metric_value(o.to, name, v);
		if (is_counter)
			buf_printf(o.to, ",\"Sum\":%ju,\"Min\":0,\"Max\":0,\"Mean\":0,\"Stddev\":0",
			           (uintmax_t)v);
		buf_add_str(o.to, ",\"Labels\":{}}");
	}
}

static void put_raft_metrics(struct metric_output o, const struct raftd_api *api)
{
	struct raft_view view;

	raft_get_view(node_raft(api->node), &view);
	put_metric(o, "raftd_raft_term", "raftd.raft.term", "The current term.", view.term);
	put_metric(o, "raftd_raft_last_index", "consul.raft.last_index",
	           "The index of the last entry of the log.", view.last.index);
	put_metric(o, "raftd_raft_commit_index", "raftd.raft.commit_index",
	           "The index up to which entries are committed.", view.commit);
	put_metric(o, "raftd_raft_applied_index", "consul.raft.applied_index",
	           "The index up to which entries are applied.",
	           kv_applied_index(node_kv(api->node)));
	put_metric(o, "raftd_raft_snapshot_index", "raftd.raft.snapshot_index",
	           "The index of the newest snapshot.", view.snapshot.index);
	put_metric(o, "raftd_raft_is_leader", "consul.server.isLeader",
	           "1 when this node is the leader.", view.role == RAFT_LEADER);
	put_metric(o, "raftd_raft_has_leader", "raftd.raft.has_leader",
	           "1 when this node knows a leader.", view.leader != 0);
	put_metric(o, "raftd_raft_members", "consul.raft.peers", "Members of the cluster.",
	           view.conf->count);
	put_metric(o, "raftd_raft_uncommitted_bytes", "raftd.raft.uncommitted_bytes",
	           "Size of the proposals that are not committed yet.", view.uncommitted_bytes);
	put_metric(o, "raftd_raft_log_memory_bytes", "raftd.raft.log_bytes",
	           "Size of the log entries that are in memory.", view.log_bytes);
	put_metric(o, "raftd_disk_stall_seconds", "raftd.disk.stall",
	           "The age of the oldest write that is not on disk yet.", view.stalled_ns);
}

static void put_store_metrics(struct metric_output o, const struct raftd_api *api)
{
	struct raftd_node_stat node;
	struct kv_stat kv;

	node_get_stat(api->node, &node);
	put_metric(o, "raftd_raft_leader_changes_total", "raftd.raft.leader_changes",
	           "Times that the leader changed or was lost.", node.leader_changes);
	put_metric(o, "raftd_proposals_total", "consul.raft.apply",
	           "Commands proposed on this node.", node.proposals);
	put_metric(o, "raftd_reads_total", "raftd.reads",
	           "Linearizable reads requested on this node.", node.reads);
	put_metric(o, "raftd_snapshots_total", "raftd.snapshots", "Snapshots taken.",
	           node.snapshots);
	put_metric(o, "raftd_waiting_proposals", "raftd.waiting.proposals",
	           "Proposals waiting for their log entry to be applied.", node.waiting_proposals);
	put_metric(o, "raftd_waiting_reads", "raftd.waiting.reads",
	           "Reads waiting for the leader to confirm its leadership.", node.waiting_reads);
	put_metric(o, "raftd_waiting_watches", "consul.rpc.queries_blocking",
	           "Blocking queries that wait for a change.", node.waiting_watches);

	kv_get_stat(node_kv(api->node), &kv);
	put_metric(o, "raftd_kv_keys", "consul.state.kv_entries", "Keys of the store.", kv.keys);
	put_metric(o, "raftd_kv_sessions", "raftd.kv.sessions", "Sessions.",
	           kv.sessions - kv_token_count(node_kv(api->node)));
	put_metric(o, "raftd_kv_locked_keys", "raftd.kv.locked_keys", "Keys that a session holds.",
	           kv.held);
	put_metric(o, "raftd_kv_tombstones", "raftd.kv.tombstones",
	           "Deleted keys that still have a tombstone.", kv.tombstones);
	put_metric(o, "raftd_kv_memory_bytes", "raftd.kv.bytes", "Memory used by the store.",
	           kv.bytes);
	put_metric(o, "raftd_heap_bytes", "consul.runtime.alloc_bytes",
	           "Memory that the process has allocated.", prometheus_allocated_bytes());
}

/* Appends the metrics that both formats have. */
static void put_common_metrics(struct metric_output o, const struct raftd_api *api)
{
	struct http_server_stat http;

	put_raft_metrics(o, api);
	put_store_metrics(o, api);
	http_server_get_stat(api->serve->server, &http);
	put_metric(o, "raftd_http_connections", "consul.http.connections",
	           "Open client connections.", http.connections);
	put_metric(o, "raftd_http_connections_accepted_total", "raftd.http.accepted",
	           "Connections that were accepted.", http.accepted);
	put_metric(o, "raftd_http_connections_refused_total", "raftd.http.refused",
	           "Connections refused because of the connection limit.", http.refused);
	put_metric(o, "raftd_http_requests_total", "raftd.http.requests", "Requests.",
	           http.requests);
	put_metric(o, "raftd_http_bad_requests_total", "raftd.http.bad_requests",
	           "Malformed requests.", http.bad_requests);
	put_metric(o, "raftd_http_bad_seals_total", "raftd.http.bad_seals",
	           "Encrypted connections that were refused.", http.encryption_errors);
	put_metric(o, "raftd_http_received_bytes_total", "raftd.http.received",
	           "Bytes received from clients.", http.bytes_in);
	put_metric(o, "raftd_http_sent_bytes_total", "raftd.http.sent", "Bytes sent to clients.",
	           http.bytes_out);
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

	prometheus_put_head(to, "raftd_build_info", "gauge",
	                    "Always 1; the labels describe the running build.");
	buf_add_str(to, "raftd_build_info{");
	prometheus_put_label(to, "version", SHOAL_VERSION);
	buf_add_char(to, ',');
	prometheus_put_label(to, "name", api->self->name);
	buf_add_char(to, ',');
	prometheus_put_label(to, "node", api->id);
	buf_add_str(to, "} 1\n");
	put_common_metrics((struct metric_output){to, FORMAT_PROMETHEUS}, api);
	put_member_metrics(to, api);
	put_disk_metrics(to, api);
	put_duration_histograms(to, api);
}

/* ---- Consul's JSON format */

void metrics_put_json(struct buf *to, const struct raftd_api *api, int64_t wall_ns)
{
	char time[TEXT_TIME_LEN];

	/* Convert a time such as 2026-11-23T10:00:00.123456Z to Consul's timestamp format. */
	text_put_time(time, wall_ns);
	buf_printf(to, "{\"Timestamp\":\"%.10s %.8s +0000 UTC\",\"Gauges\":[", time, time + 11);
	put_common_metrics((struct metric_output){to, FORMAT_CONSUL_GAUGES}, api);
	buf_add_str(to, "],\"Points\":[],\"Counters\":[");
	put_common_metrics((struct metric_output){to, FORMAT_CONSUL_COUNTERS}, api);
	buf_add_str(to, "],\"Samples\":[]}");
}

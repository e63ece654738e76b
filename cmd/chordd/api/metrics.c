/* metrics: the Prometheus metrics of a node, and the readiness checks of /readyz. */
#include "api/api.h"
#include "daemon/prometheus.h"

static void put_ring_metrics(struct buf *b, const struct ring_node *n)
{
	const struct chord_view v = ring_get_view(&n->ring);

	prometheus_put_value(b, "chordd_ring_member", "gauge",
	                     "1 when this node belongs to a ring.", v.state == CHORD_MEMBER);
	prometheus_put_value(b, "chordd_ring_successors", "gauge",
	                     "Successors that this node knows.", v.successor_count);
	prometheus_put_value(b, "chordd_ring_changes_total", "counter",
	                     "Changes of this node's neighbours.", n->replicator.changes);
	prometheus_put_value(b, "chordd_ring_known", "gauge",
	                     "Other nodes that this node has heard of recently.", v.known_count);
	prometheus_put_value(b, "chordd_absent_nodes", "gauge",
	                     "Neighbours that disappeared without leaving the ring properly.",
	                     n->absent.count);
	prometheus_put_value(b, "chordd_links", "gauge",
	                     "Nodes that this node has a connection to.",
	                     ring_peers_count(n->peers));
	prometheus_put_value(b, "chordd_lookups_total", "counter", "Lookups of the owner of a key.",
	                     n->stat.lookups);
	prometheus_put_value(b, "chordd_lookup_hops_total", "counter", "Hops taken by all lookups.",
	                     n->stat.lookup_hops);
}

static void put_record_metrics(struct buf *b, const struct ring_node *n)
{
	const struct chord_store_stat st = chord_store_get_stat(n->disk.store);

	prometheus_put_value(b, "chordd_records", "gauge",
	                     "Records on this node, including deletions.", st.records);
	prometheus_put_value(b, "chordd_disk_bytes", "gauge", "Size of all segment files in bytes.",
	                     st.bytes);
	prometheus_put_value(b, "chordd_disk_used_bytes", "gauge",
	                     "Bytes in segment files that hold current versions of records.",
	                     st.live_bytes);
	prometheus_put_value(b, "chordd_damaged_places_total", "counter",
	                     "Damaged regions found in this node's segment files.", st.damaged);
	prometheus_put_value(b, "chordd_settled", "gauge",
	                     "1 when this node has all records of its arc.",
	                     replicator_is_settled(&n->replicator));
	prometheus_put_value(
	    b, "chordd_copied", "gauge",
	    "1 when all copies of this node's records were found on their holders.",
	    replicator_is_fully_copied(&n->replicator));
	prometheus_put_value(b, "chordd_lost_arcs", "gauge",
	                     "Arcs that were lost because all their holders failed at once.",
	                     n->replicator.losses.count + n->restart.missing.count);
	prometheus_put_value(b, "chordd_moved_total", "counter",
	                     "Records sent or fetched while arcs were compared.", n->stat.moved);
	prometheus_put_value(b, "chordd_compared_bytes_total", "counter",
	                     "Bytes exchanged to find the differences between copies.",
	                     n->stat.compared_bytes);
	prometheus_put_value(b, "chordd_repairs_total", "counter",
	                     "Outdated copies that a read found and sent the current record to.",
	                     n->stat.repairs);
	prometheus_put_value(b, "chordd_strays_total", "counter",
	                     "Records handed over to their owners and removed from this node.",
	                     n->replicator.handoff.handed_off);
}

void api_put_metrics(struct buf *to, const struct api_request *r)
{
	const struct ring_node *n = chordd_api_of(r)->node;

	absent_expire(&chordd_api_of(r)->node->absent, ring_node_wall_ms());
	put_ring_metrics(to, n);
	put_record_metrics(to, n);
	prometheus_put_value(to, "chordd_reads_total", "counter",
	                     "Read requests from this node's clients.", n->stat.reads);
	prometheus_put_value(to, "chordd_writes_total", "counter",
	                     "Write requests from this node's clients.", n->stat.writes);
	prometheus_put_value(to, "chordd_failures_total", "counter",
	                     "Read and write requests from clients that timed out.",
	                     n->stat.failed);
	prometheus_put_times(to, "chordd_disk_sync_duration_seconds", "Duration of disk syncs.",
	                     &n->disk.sync_times);
	dispatch_put_traffic(to, r);
}

/* ---- Readiness checks. */

static void check_not_leaving(const struct api_request *r, struct buf *why)
{
	if (chordd_api_of(r)->leaving)
		buf_add_str(why, "leaving");
}

static void check_ring_membership(const struct api_request *r, struct buf *why)
{
	const struct ring_node *n = chordd_api_of(r)->node;

	if (!ring_is_member(&n->ring))
		ring_describe_wait(&n->ring, why);
}

static void check_arc_settled(const struct api_request *r, struct buf *why)
{
	const struct ring_node *n = chordd_api_of(r)->node;

	if (ring_is_member(&n->ring) && !replicator_is_settled(&n->replicator))
		buf_add_str(why, "the node is fetching the records of its arc");
}

static void check_write_quorum_possible(const struct api_request *r, struct buf *why)
{
	const struct ring_node *n = chordd_api_of(r)->node;
	const size_t nodes = ring_get_view(&n->ring).successor_count + 1;

	if (nodes < n->cfg.write_quorum)
		buf_printf(why, "a write needs %u nodes, but the ring has only %zu",
		           n->cfg.write_quorum, nodes);
}

static void check_record_disk(const struct api_request *r, struct buf *why)
{
	if (chordd_api_of(r)->node->disk.is_full)
		buf_add_str(why, "the disk is full");
}

const struct api_check api_ready_checks[] = {
    {"process", check_not_leaving}, {"ring", check_ring_membership},
    {"keys", check_arc_settled},    {"nodes", check_write_quorum_possible},
    {"disk", check_record_disk},    {NULL, NULL},
};

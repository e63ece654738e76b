/* cluster: fetches one member's view of its cluster from raftd's GET /v1/status/raft. */
#ifndef SHOAL_RAFTCTL_CLUSTER_H
#define SHOAL_RAFTCTL_CLUSTER_H

#include "raftctl.h"

struct member_view {
	struct buf name, id, address;
	struct buf link; /* "up", or the reason why the member is unreachable. */
	bool is_voter, is_leader, is_self;
	/* Highest index up to which the member's log is known to match the leader's. */
	uint64_t match;
	/*
	 * If the member has lost entries that it acknowledged, the highest index that it
	 * acknowledged.  Otherwise 0.
	 */
	uint64_t lost_index;
	/* Milliseconds since the last message from the member, or UINT64_MAX if that is unknown. */
	uint64_t last_contact_ms;
};

struct cluster_view {
	struct buf node_name, id, state; /* Name, id and Raft role of the node that replied. */
	/* The cluster's id, and the reason why there is no leader (if there is none). */
	struct buf name, no_leader_reason;
	struct buf cluster_name; /* The cluster's name, or empty if it has no name. */
	/* The error message if the disk of the node that replied is full.  Empty otherwise. */
	struct buf disk_full;
	/*
	 * Describes a node of another cluster that recently tried to connect to this node.  Empty
	 * if there was none.
	 */
	struct buf refused;
	struct buf refused_address; /* The address of that node. */
	struct buf leader;          /* The leader's name, or empty if there is no leader. */
	struct buf leader_id, leader_address;
	uint64_t term, last, commit, applied, snapshot, log_bytes, stalled_ms;
	struct member_view *members;
	size_t count;
	struct httpc_host_cluster
	    others[URL_HOSTS_MAX]; /* The hosts in the URL that belong to a different cluster. */
	size_t other_host[URL_HOSTS_MAX]; /* For each of these hosts, its index in the URL. */
	size_t other_count;
};

/*
 * Initializes a client like raftd_open(), but accepts hosts of different clusters, so that a split
 * cluster can be diagnosed.
 */
void cluster_view_open(struct daemon_client *st);
/*
 * Fetches the view of any host in the URL, preferably of a host that has joined a cluster.  Exits
 * if the store is not raftd.  The caller must call cluster_view_done().
 */
void cluster_view_get(struct daemon_client *st, struct cluster_view *c);
/*
 * Fetches the view of host number i in the URL, with a timeout of two seconds.  Returns false if
 * the host does not reply; there is nothing to free in that case.
 */
bool cluster_view_host(const struct daemon_client *st, size_t i, struct cluster_view *c);
/*
 * Appends the Prometheus metrics of host number i in the URL, or nothing if the host does not
 * reply.
 */
void cluster_host_metrics(const struct daemon_client *st, size_t i, struct buf *ret);
/* Returns when each host in the URL that replies has applied all writes so far. */
void cluster_await_hosts(const struct daemon_client *st);
void cluster_view_done(struct cluster_view *c);

/*
 * Returns the member with the given id or name, or NULL if there is no such member.  Exits if
 * several members have that name.
 */
const struct member_view *cluster_view_find(const struct cluster_view *c, const char *id_or_name);

#endif

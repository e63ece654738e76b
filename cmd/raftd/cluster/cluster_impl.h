/*
 * cluster_impl: declares the structure and functions that the source files of the cluster module
 * share.
 *
 * cluster.c founds or joins a cluster, and cluster_maintain.c does the ongoing work of a member.
 */
#ifndef SHOAL_RAFTD_CLUSTER_IMPL_H
#define SHOAL_RAFTD_CLUSTER_IMPL_H

#include "bootstrap.h"
#include "cluster.h"
#include "join_checks.h"
#include "joining_nodes.h"
#include "node/offset_raise.h"
#include "node/peers.h"
#include "peer_history.h"

/* Delay before maintenance work that could not be done yet is retried. */
#define CLUSTER_RETRY_MS    100
/* Interval at which a leader records how much of the log each member has. */
#define CLUSTER_PROGRESS_MS 10000
/* Interval at which a node that has not found a leader yet checks whether the reason is new. */
#define CLUSTER_JOIN_LOG_MS 5000

struct cluster {
	struct cluster_config cfg;
	struct cluster_peers *peers;
	/* The local node, or NULL if it does not belong to a cluster yet. */
	struct raftd_node *node;
	/*
	 * The search for a cluster, while `node` is NULL.  Both are NULL if the log could not be
	 * opened and the process is about to exit.
	 */
	struct bootstrap *bootstrap;
	struct joining_nodes joining;
	struct join_checks join_checks;
	/*
	 * Id of the node that added us to the cluster, or 0 if this process did not join an
	 * existing cluster.
	 */
	uint64_t sponsor;
	bool founded; /* True if this process has founded the cluster in a new directory. */
	struct rejected_peer last_rejected; /* The peer that was rejected most recently. */
	struct peer_history history;
	uv_timer_t work_timer, progress_timer, probe_timer, join_log_timer;
	struct buf join_warning; /* The warning that join_log_timer has logged last. */
	int handles;             /* Number of libuv handles that are still open. */
	bool changing;           /* True while a membership change that we proposed is pending. */
	/* Raises the fencing tokens after this node has founded the cluster. */
	struct offset_raise fence_raise;
};

/* Schedules the maintenance work for the next loop iteration. */
void cluster_schedule_work(struct cluster *cl);
/* Schedules the maintenance work to run after CLUSTER_RETRY_MS. */
void cluster_schedule_retry(struct cluster *cl);

/* ---- rollback_check.c */

/* Returns the latest state of the member `id` that this node has seen. */
struct seen cluster_last_seen_state(void *ctx, uint64_t id);
/*
 * Compares the state in which another member has seen this node with our actual state.  Marks the
 * directory as unsure if we have lost data.
 */
void cluster_check_rollback(void *ctx, uint64_t id, struct seen seen);
/*
 * Handles two processes with the same node id: stops this process if it is the duplicate, and logs
 * a warning otherwise.
 */
void cluster_on_duplicate_id(void *ctx, const struct hello *second, const char *address);
/*
 * Records and saves how much of the committed log each member has.  Only a leader has this
 * information.
 */
void cluster_record_progress(struct cluster *cl);
/*
 * Appends the members whose replies this node still needs, while it is unsure whether its directory
 * is current.
 */
void cluster_explain_unsure(struct cluster *cl, const struct raft_view *v, struct buf *to);
/* Updates the data directory if the core has become unsure of this node's data, or sure again. */
void cluster_sync_unsure_flag(struct cluster *cl, const struct raft_view *v);

/* ---- cluster_maintain.c */

/*
 * Dials all members and corrects their addresses in the configuration.  On the leader, also adds
 * joining nodes and removes the members that they replace.
 */
void cluster_maintain(struct cluster *cl);

#endif

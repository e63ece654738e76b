/*
 * cluster: makes this node join or found a cluster, and keeps the cluster's membership up to date.
 *
 * A node starts either as a member, from its data directory, or as a new node (bootstrap.h).  A new
 * node opens its replica as soon as it has a cluster.  This module handles all requests of other
 * nodes for HELLO_PATH.
 *
 * Any node that learns a member's new address proposes it for the Raft configuration.  The leader
 * adds joining nodes as learners, which are promoted to voters automatically.  If a new node has
 * the address of a member that is unreachable there, the new node replaces that member, because it
 * is the same machine with a new disk.
 */
#ifndef SHOAL_RAFTD_CLUSTER_H
#define SHOAL_RAFTD_CLUSTER_H

#include <stddef.h>

#include <uv.h>

#include "base/err.h"
#include "daemon/peer_auth.h"
#include "datadir.h"
#include "net/server/http_server.h"
#include "node/node.h"
#include "raftd/replica/hello.h"

struct cluster;

struct cluster_config {
	uv_loop_t *loop;
	/* The data directory, borrowed for the lifetime of the cluster object. */
	struct datadir *dir;
	/*
	 * This node's hello, borrowed like `dir`.  If its `expect` is 1, a new node founds a
	 * cluster alone.
	 */
	struct hello *self;
	const char *const *join;
	size_t join_count;
	/*
	 * Decides which other nodes are admitted.  Borrowed for the lifetime of the cluster object.
	 */
	struct peer_auth *auth;
	/*
	 * The node's configuration.  This module fills in loop, dir, the ids, boot, peers and
	 * changed.
	 */
	struct raftd_node_config node;
	/*
	 * Called when the role, term, leader or members have changed, or a peer was rejected.  It
	 * is also called as soon as cluster_node() stops returning NULL.  The callback must not
	 * call back into the node.
	 */
	void (*changed)(void *ctx);
	/* Called with a description of the recovery actions, one per line. */
	void (*recovered)(void *ctx, const struct buf *note);
	/* Called with a warning for the operator: one sentence without a full stop. */
	void (*warned)(void *ctx, const char *what);
	void *ctx;
};

/*
 * Error code that node.failed() receives if an address in `join` belongs to another cluster, or if
 * another process has this node's id.
 */
#define CLUSTER_FOREIGN 1310

/*
 * Starts this node's part in the cluster.  Returns NULL on error, with the errors of node_open()
 * and bootstrap_open().
 */
struct cluster *cluster_open(const struct cluster_config *cfg, struct err *e);
/* Closes all links and the node, and frees cl. */
void cluster_close(struct cluster *cl);

/* Reconnects to the other nodes after the cluster key (self->key) has changed. */
void cluster_reconnect(struct cluster *cl);

/* Returns the local node, or NULL if it does not belong to a cluster yet. */
struct raftd_node *cluster_node(const struct cluster *cl);
struct cluster_peers *cluster_get_peers(const struct cluster *cl);
/* Handles and replies to a request for HELLO_PATH, by which another node opens a link. */
void cluster_handle_hello(struct cluster *cl, struct http_call *c);
/*
 * Joins the cluster of the node at `address`, as if the address had been given to --join.  Fails
 * with EEXIST if this node already belongs to a cluster.
 */
int cluster_join_address(struct cluster *cl, struct span address, struct err *e);
/*
 * Returns true if this process has founded the cluster, starting from a directory that had no
 * cluster.
 */
bool cluster_is_new(const struct cluster *cl);

/* A node that we refused because it belongs to another cluster or uses a different cluster name. */
struct rejected_peer {
	struct hello hello;
	uint64_t at_ms; /* Time of the refusal as uv_now() + 1, or 0 if no node has been refused. */
};
const struct rejected_peer *cluster_last_rejected(const struct cluster *cl);

/*
 * Appends the reason why there is no leader, as one sentence without a full stop.  Appends nothing
 * if there is a leader.
 */
void cluster_explain_no_leader(struct cluster *cl, struct buf *to);

#endif

/*
 * peers: carries messages between the nodes of a cluster.
 *
 * Each node dials every other node (net/peer/peer.h) and sends only on these outbound links.  An
 * inbound link reveals the sender's current address, so a node that restarts on another port is
 * found before the cluster has changed its configuration.  Messages may be lost, but they stay in
 * order while a link lasts.
 *
 * Each message is a frame (net/peer/frame.h).
 *
 * A hung process or a proxy keeps its TCP connections alive, so nodes also send each other probes.
 * A node counts as down if no bytes have arrived from it for about four seconds.  Part of a frame
 * is enough, so that a large snapshot on a slow link is not mistaken for silence.
 */
#ifndef SHOAL_RAFTD_PEERS_H
#define SHOAL_RAFTD_PEERS_H

#include <stdint.h>

#include <uv.h>

#include "base/err.h"
#include "base/span.h"
#include "net/server/http_server.h"
#include "raftd/raft/message.h"
#include "raftd/replica/hello.h"

enum frame_type {
	FRAME_RAFT = 1, /* A Raft message; see raftd/raft/message.h. */
	FRAME_FORWARD,  /* A request that a follower forwards to the leader; see node_forward.c. */
	FRAME_FORWARD_REPLY,
	FRAME_END /* Marks the end of the valid frame types. */
};

/*
 * Maximum payload of a frame.  Raft messages are the longest; forwarded commands and their replies
 * are shorter.
 */
#define FRAME_MAX         (RAFT_MESSAGE_BYTES_MAX + 1024)
/* Maximum number of peers: all members, plus some nodes that are joining or leaving. */
#define CLUSTER_PEERS_MAX (RAFT_MEMBERS_MAX + 8)

/*
 * Time that a peer has to reconnect when we test whether it is alive, because a second process
 * claims its node id.
 */
#define CLUSTER_PEERS_PROOF_MS  2000
/* A peer that has proven to be alive by reconnecting is not tested again for this long. */
#define CLUSTER_PEERS_PROVEN_MS 10000

/* A probe is a FRAME_FORWARD with an empty membership change and one of these request ids. */
enum probe_id {
	PROBE_RECEIVING,
	PROBE_NOT_RECEIVING, /* The sender counts the receiver as silent. */
};
#define PROBE_LEN         9
#define PROBE_KIND        2 /* The value of TICKET_CHANGE. */
#define PROBE_INTERVAL_MS 500

bool frame_is_probe(enum frame_type type, struct span payload);

enum link_loss {
	LINK_SEND_FAILED, /* Our link to the node has closed, or its queue has overflowed. */
	/* The node's link to us has closed, after all of its frames that arrived were delivered. */
	LINK_INBOUND_CLOSED,
};

struct cluster_peers;

struct cluster_peers_config {
	uv_loop_t *loop;
	/*
	 * This node's hello, borrowed for the lifetime of the peers.  Its cluster id may be set
	 * later.
	 */
	const struct hello *self;
	uint64_t election_ms; /* The election timeout. */
	/*
	 * Called for each frame from the node `from`.  The payload is borrowed for the duration of
	 * the call.
	 */
	void (*receive)(void *ctx, uint64_t from, enum frame_type type, struct span payload);
	/* Called when the latest messages to or from the node `id` may have been lost. */
	void (*down)(void *ctx, uint64_t id, enum link_loss loss);
	/*
	 * Called when the node `id` has opened a link to us.  cluster_peers_hello() returns its
	 * hello.
	 */
	void (*connected)(void *ctx, uint64_t id);
	/*
	 * seen() returns the latest state of the node `id` that we know of.  was_seen() receives
	 * the latest state of our node that the node `id` knows of.  See raftd/replica/others.h.
	 */
	struct seen (*seen)(void *ctx, uint64_t id);
	void (*was_seen)(void *ctx, uint64_t id, struct seen seen);
	/*
	 * Called when two processes have the same node id.  `second` is the hello of the rejected
	 * process, and the first process is alive at `address`.  If `second` is NULL, our own
	 * process is the duplicate, and the node at `address` has rejected it.
	 */
	void (*duplicate_id)(void *ctx, const struct hello *second, const char *address);
	void *ctx;
};

struct cluster_peers *cluster_peers_new(const struct cluster_peers_config *cfg, struct err *e);
/* Closes all links and frees `peers` immediately. */
void cluster_peers_close(struct cluster_peers *peers);

/*
 * Maintains a link to the node `id`, whose address in the Raft configuration is `address`.  A
 * changed address takes effect unless the node has a link to us.  In that case the address from its
 * hello is used.
 */
void cluster_peers_dial(struct cluster_peers *peers, uint64_t id, const char *address);
/* Forgets every peer for which keep() returns false, unless that peer has a link to us. */
void cluster_peers_prune(struct cluster_peers *peers, bool (*keep)(void *ctx, uint64_t id));

/*
 * Upgrades the call from a node with a valid hello to that node's inbound link, and closes its
 * previous inbound link.  Always replies to the call.
 *
 * If another process with the same node id already has a link, that process keeps the link as long
 * as it is alive.  To test this, we close its link once and give it CLUSTER_PEERS_PROOF_MS to
 * reconnect.
 */
void cluster_peers_accept(struct cluster_peers *peers, struct http_call *c,
                          const struct hello *from);

/* Records the address from the hello of a node of this cluster, without opening an inbound link. */
void cluster_peers_update(struct cluster_peers *peers, const struct hello *from);
/* Returns the hello of the node `id`, or NULL if that node has no link to us. */
const struct hello *cluster_peers_hello(struct cluster_peers *peers, uint64_t id);

/* Sends one frame whose payload is `a` followed by `b`.  Returns false if the frame was dropped. */
bool cluster_peers_send(struct cluster_peers *peers, uint64_t to, enum frame_type type,
                        struct span a, struct span b);
/*
 * Sends the Raft message m, whose encoding is `bytes`.  Drops a repeated snapshot chunk while the
 * link has a backlog.  The core repeats chunks after each election timeout, and on a slow link
 * these copies would fill the queue faster than it drains.
 */
void cluster_peers_send_raft(struct cluster_peers *peers, const struct raft_message *m,
                             struct span bytes);
/* Returns true if the link to the node `id` has a backlog, so that bulk data should wait. */
bool cluster_peers_is_congested(struct cluster_peers *peers, uint64_t id);
/* Writes the queued frames to all links.  Must be called at the end of each loop iteration. */
void cluster_peers_flush(struct cluster_peers *peers);
/* Sends probes and replaces links that deliver nothing.  Must be called every PROBE_INTERVAL_MS. */
void cluster_peers_probe(struct cluster_peers *peers);
/* Reconnects all outbound links.  Must be called after the cluster key has changed. */
void cluster_peers_reconnect(struct cluster_peers *peers);

/*
 * Returns the reason why we cannot send to the node `id`, "" if the link is up, or NULL if the node
 * is not a known peer.
 */
const char *cluster_peers_link_error(struct cluster_peers *peers, uint64_t id);
/* Returns the address that we dial for the node `id`, or NULL if the node is not a known peer. */
const char *cluster_peers_address(struct cluster_peers *peers, uint64_t id);

#endif

/*
 * node: the state that the parts of a chordd node share.
 *
 * - client_request: finds the owner of a client's key and forwards the request, with retries.
 * - owner: coordinates reads and writes of the keys that this node owns.  It orders the writes and
 *   counts the copies.
 * - holder: serves requests about the copies on this node.
 * - replicator: ensures that the holders of this node's arc have complete copies.
 * - ring: tracks membership.  It drives the Chord core in lib/chordd, lookups, and the creation of
 *   a ring.
 * - survey: chooses the position of a new node.
 * - merge: brings records to their owners after a split ring has merged.
 * - rpc: sends requests to other nodes and matches their replies.
 * - stale: stops a node that has missed deletions which the ring has forgotten.
 * - disk: wraps the record store and notifies writers after a sync.
 *
 * Everything runs on one event loop, except for the disk syncs.
 */
#ifndef SHOAL_CHORDD_NODE_H
#define SHOAL_CHORDD_NODE_H

#include <stdint.h>

#include <uv.h>

#include "chordd/replica/absent.h"
#include "daemon/alarm.h"
#include "daemon/peer_auth.h"
#include "node/dir.h"
#include "node/disk.h"
#include "node/merge.h"
#include "node/peers.h"
#include "node/replicator.h"
#include "node/restart.h"
#include "node/ring.h"
#include "node/rpc.h"
#include "node/stale.h"
#include "os/log.h"

struct ring_node_config {
	uv_loop_t *loop;
	const struct log *log;
	struct chord_peer self;
	struct dir *dir; /* The open data directory; borrowed. */
	/*
	 * Number of nodes needed to create a ring, or 0 if this node only joins an existing ring.
	 */
	uint16_t expect;
	unsigned replicas; /* Number of copies of each record. */
	/* Number of copies that must be durable before a write is acknowledged. */
	unsigned write_quorum;
	/* Number of copies, including the owner's, whose versions a read must check. */
	unsigned read_quorum;
	uint64_t compare_ns;      /* Interval between the periodic comparisons with all holders. */
	const unsigned char *key; /* The cluster key, or NULL if there is no key. */
	struct peer_auth *auth;   /* Decides which other nodes may connect; borrowed. */
	/* HOST:PORT addresses of nodes to contact; borrowed for the lifetime of the node. */
	const char *const *join;
	size_t join_count;
	/*
	 * Called when the node is permanently assigned to a ring.  It must save the ring id durably
	 * before it returns.
	 */
	void (*save_ring_id)(void *ctx, uint64_t ring);
	/* Called when the node's neighbours, its membership or its settled arc have changed. */
	void (*changed)(void *ctx);
	/* Called after a fatal error.  The node no longer acknowledges any request. */
	void (*failed)(void *ctx, const struct err *e);
	void *ctx;
};

struct ring_node_stat {
	uint64_t reads, writes; /* Requests received from this node's clients. */
	uint64_t failed;        /* Number of client requests that timed out. */
	uint64_t repairs; /* Number of outdated copies to which a read sent the newest record. */
	uint64_t moved;   /* Number of records sent or fetched during comparisons. */
	/* Bytes of the requests and replies that searched for differences between copies. */
	uint64_t compared_bytes;
	uint64_t lookups, lookup_hops;
};

struct ring_node {
	struct ring_node_config cfg;
	struct alarms alarms;
	struct ring_peers *peers;
	struct ring ring;
	struct ring_rpc_table rpcs;
	struct disk disk;
	struct replicator replicator;
	struct record_merge merge;
	struct absent_nodes absent;
	struct stale_check stale;
	struct restart_check restart;
	struct ring_node_stat stat;
	/* The last sender that used a known id at another address, and the time of its message. */
	struct chord_peer duplicate;
	uint64_t duplicate_ns;
	size_t owner_bytes; /* Total size of the requests that this node is coordinating. */
	uint64_t clock;     /* The hybrid logical clock: the greatest version time seen so far. */
	uint64_t last_iteration_ns; /* Time of the last iteration of the event loop. */
	uv_check_t check;
	uv_prepare_t prepare;
	bool failing;
};

/* Starts the node, which begins to search for other nodes at once.  `n` must be zeroed. */
int ring_node_open(struct ring_node *n, const struct ring_node_config *cfg, struct err *e);
/*
 * Stops the node; this is also needed after a failure.  `n` must stay valid until the event loop
 * has ended.
 */
void ring_node_close(struct ring_node *n);

void ring_node_fail(struct ring_node *n, const struct err *e);

/* Handles a frame from a link.  `from` has the address for replies; its id is 0. */
void ring_node_receive(struct ring_node *n, const struct chord_peer *from, enum ring_frame type,
                       struct span payload);
/* Handles a failed attempt to connect to an address.  The frames queued for it are lost. */
void ring_node_peer_down(struct ring_node *n, const struct chord_peer *at);

/*
 * Remembers a sender that has the id of this node or a neighbour, but another address.  The node
 * may only have moved, so `chordctl check` verifies that both addresses reply.
 */
void ring_node_note_sender(struct ring_node *n, const struct chord_peer *from);

/* Returns the wall-clock time in milliseconds since 1970. */
uint64_t ring_node_wall_ms(void);

#endif

/*
 * bootstrap: lets nodes that are not in a ring find each other and create a new ring.
 *
 * Pure.  Several times a second, each node sends the list of the nodes that it knows to all of
 * them.  A node creates the ring when it has recent messages from at least the expected number of
 * nodes (counting itself), they all list the same nodes, and its own id is the smallest.  It then
 * sends the member list to the others.  A node that misses this message later joins the ring in the
 * usual way.
 *
 * A node that was in a ring before bootstraps only with nodes of the same ring and with nodes that
 * were never in a ring.  It also creates its ring again as soon as a majority of the former members
 * is present.  That needs no agreement: if several nodes do it, the parts merge (see roster.h).
 */
#ifndef SHOAL_CHORDD_RING_BOOTSTRAP_H
#define SHOAL_CHORDD_RING_BOOTSTRAP_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "chordd/ring/message.h"

#define CHORD_BOOTSTRAP_MAX         CHORD_PEERS_MAX
#define CHORD_BOOTSTRAP_INTERVAL_NS UINT64_C(100000000)
/* A node that has been silent for this long is no longer counted. */
#define CHORD_BOOTSTRAP_TIMEOUT_NS  UINT64_C(1000000000)

enum chord_bootstrap_type {
	/*
	 * The sender is not in a ring.  `peers` lists the nodes known to it that are not in a ring
	 * either.
	 */
	CHORD_BOOTSTRAP_HELLO = 1,
	/* The sender has created a ring.  `peers` lists the founding members. */
	CHORD_BOOTSTRAP_CREATE,
	/*
	 * The sender is in a ring.  `peers` has one other member, or is empty if the sender is
	 * alone.
	 */
	CHORD_BOOTSTRAP_MEMBER,
	/* The sender is the only member of its ring and is searching for the other members. */
	CHORD_BOOTSTRAP_ALONE,
};

struct chord_bootstrap_message {
	enum chord_bootstrap_type type;
	uint64_t ring; /* Id of the sender's ring, or 0 if it has never been in a ring. */
	/*
	 * In CHORD_BOOTSTRAP_HELLO, the number of nodes that the sender needs to create a ring, or
	 * 0 if it only joins rings.
	 */
	uint16_t expect;
	struct chord_peer from;
	const struct chord_peer *peers; /* The listed nodes, sorted by id. */
	size_t count;
};

struct chord_bootstrap {
	struct chord_peer me;
	uint64_t ring;
	uint16_t expect;
	/* Number of other nodes that this node remembers from its ring.  The caller sets it. */
	size_t former_peers;
	size_t count;
	struct chord_bootstrap_peer {
		struct chord_peer peer;
		uint64_t ring;
		uint16_t expect;
		uint64_t last_seen;
		uint64_t peer_set_hash; /* A hash of the set of nodes that this peer has listed. */
	} seen[CHORD_BOOTSTRAP_MAX];
};

void chord_bootstrap_init(struct chord_bootstrap *m, const struct chord_peer *me, uint64_t ring,
                          uint16_t expect);

/*
 * Records a CHORD_BOOTSTRAP_HELLO message from another node.  The nodes listed in it are not added;
 * the caller may contact them.
 */
void chord_bootstrap_receive(struct chord_bootstrap *m, const struct chord_bootstrap_message *hello,
                             uint64_t now);

/*
 * Stores the nodes that are currently present, including this node, in `ret`, sorted by id.
 * Returns their number.  Sets *ret_ring to the ring that some of them were in before, or to 0.
 */
size_t chord_bootstrap_members(struct chord_bootstrap *m, uint64_t now,
                               struct chord_peer ret[CHORD_BOOTSTRAP_MAX], uint64_t *ret_ring);

/* Returns how many more members of this node's former ring are needed for a majority. */
size_t chord_bootstrap_awaited(const struct chord_bootstrap *m, uint64_t now);

/*
 * Returns true if this node should now create a ring of the nodes that chord_bootstrap_members()
 * returns.
 */
bool chord_bootstrap_should_create(struct chord_bootstrap *m, uint64_t now);

void chord_bootstrap_encode(struct buf *b, const struct chord_bootstrap_message *m);
/* Decodes a bootstrap message.  Fails with EBADMSG if the bytes are malformed. */
int chord_bootstrap_decode(struct span bytes, struct chord_bootstrap_message *ret,
                           struct chord_message_storage *room, struct err *e);

#endif

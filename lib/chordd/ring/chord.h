/*
 * chord: one node of a Chord ring, implemented as a function from events to messages.
 *
 * Pure.  The core does no I/O, reads no clock, starts no thread and allocates no memory.  The same
 * initial state and events always produce the same messages.
 *
 * Chord places nodes and keys on a ring of ids.  A key is owned by the first node at or after its
 * id.  Each node knows only a few other nodes, yet a lookup finds the owner in O(log N) steps.  See
 * Stoica et al., "Chord: A Scalable Peer-to-peer Lookup Protocol for Internet Applications" (ToN
 * 2003).  The ring of that paper can break, so the ring is maintained as in Zave, "How to Make
 * Chord Correct" (2015) and "Reasoning about Identifier Spaces" (TSE 2017).
 *
 * The caller runs this loop:
 *
 *	chord_step(c, &event, &out)
 *	send out.messages at once; they are valid until this node's next step
 *	wait for a message, or until chord_deadline() and then pass CHORD_TICK
 *
 * A node maintains four kinds of pointers to other nodes:
 *
 * - Successors: the r nodes that follow it.  Only the first is essential; the others replace it if
 *   it fails.  Each stabilization round requests the first successor's predecessor and successor
 *   list.  If that predecessor lies between the two nodes, it has just joined and becomes the new
 *   first successor.  The round ends by notifying the first successor that this node precedes it.
 * - Predecessor: the closest node that has sent such a notification.  It is pinged if it stays
 *   silent.
 * - Fingers: the first node in each octave beyond the successors, refreshed in turn.  Octave i is
 *   the range of distances [2^i, 2^(i+1)).  Fingers only speed up lookups; correctness does not
 *   depend on them.
 * - Known nodes: a cache of members that recently sent a message.  These are only hints, too.
 *
 * A node is accepted as first successor or predecessor only if it has just shown that it is alive.
 * While a node waits for a reply that may change its neighbours, it replies to state requests with
 * CHORD_BUSY.  The request and the resulting change thus appear atomic to all other nodes, which
 * Zave's proof requires.
 *
 * The ring stays correct if it starts with more than r nodes, never shrinks below that size, and no
 * node loses all its successors between two rounds.  If r nodes do fail at once, the fingers help
 * to bridge the gap.
 *
 * Messages may be lost, duplicated, reordered and delayed.  All times are nanoseconds of a
 * monotonic clock.
 */
#ifndef SHOAL_CHORDD_RING_CHORD_H
#define SHOAL_CHORDD_RING_CHORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "chordd/id.h"
#include "chordd/ring/message.h"

#define CHORD_FINGERS_MAX 64
#define CHORD_KNOWN_MAX   4096
/* Maximum number of peers in a CHORD_NEARER reply, unless the request was CHORD_FIND_ALL. */
#define CHORD_NEARER_MAX  3
/* Maximum number of messages that one call of chord_step() produces. */
#define CHORD_OUTPUT_MAX  3

/*
 * The settings of a node.  Nodes borrow this struct and may share it.  Initialize it with
 * chord_defaults().
 */
struct chord_config {
	uint64_t ring; /* Id of the ring.  Messages from another ring are dropped. */
	/* Length r of the successor list, from 1 to CHORD_PEERS_MAX.  The default is 8. */
	uint16_t successors;
	/* Capacity of the finger table, which has one finger per octave.  The default is 32. */
	uint16_t fingers;
	uint16_t known; /* Capacity of the cache of recently seen members.  The default is 1024. */
	/* Number of fingers to refresh after each stabilization round.  The default is 1. */
	uint16_t fingers_per_round;
	/*
	 * Allows a ring of r or fewer nodes, even a single node, although the proof does not cover
	 * it.
	 */
	bool allow_small_ring;
	/*
	 * Interval between stabilization rounds after a change of neighbours.  The default is 200
	 * ms.
	 */
	uint64_t round_ns;
	/*
	 * While nothing changes, the interval between rounds doubles up to this limit.  The default
	 * is 1 s.
	 */
	uint64_t round_max_ns;
	/*
	 * A peer that does not reply within this time is considered dead.  The default is 500 ms.
	 */
	uint64_t timeout_ns;
	/* Delay before retrying a request that got a CHORD_BUSY reply.  The default is 20 ms. */
	uint64_t busy_ns;
};

void chord_defaults(struct chord_config *ret);

enum chord_event_type {
	CHORD_TICK = 1,
	CHORD_RECEIVE, /* A message has arrived; it is in the field `message`. */
	/*
	 * Join a ring through the seed nodes in `peers` and `count`.  Their ids may be 0 if
	 * unknown.  At most r seeds are used.
	 */
	CHORD_JOIN,
	CHORD_QUIT,        /* Notify the neighbours, and leave the ring. */
	CHORD_UNREACHABLE, /* The transport has found that peers[0] cannot be reached. */
};

struct chord_event {
	enum chord_event_type type;
	uint64_t now;
	const struct chord_message *message;
	const struct chord_peer *peers;
	size_t count;
};

struct chord_output {
	struct chord_message messages[CHORD_OUTPUT_MAX];
	size_t count;
	/*
	 * True if the predecessor, a successor or the state changed, so records may have to move.
	 */
	bool changed;
	struct chord_peer room[CHORD_PEERS_MAX];
};

enum chord_state {
	/* The node is not in a ring and takes no part in the protocol until CHORD_JOIN. */
	CHORD_OUTSIDE,
	CHORD_JOINING,
	CHORD_MEMBER,
};

struct chord;

/*
 * chord_init() creates a node that is outside any ring.  `memory` must have chord_size() bytes and
 * be aligned to 8. The node has no pointers into itself, so it can be cloned by copying its bytes.
 * `seed` must differ at each start: it provides jitter, and keeps replies to an earlier run of the
 * node from matching new requests.
 */
size_t chord_size(const struct chord_config *cfg);
struct chord *chord_init(void *memory, const struct chord_config *cfg, const struct chord_peer *me,
                         uint64_t seed);

/*
 * Makes the node a founding member of a new ring.  All founding members receive the same list,
 * sorted by id, so each knows its neighbours from the start.  Fails with EINVAL if the list has r
 * or fewer nodes (unless cfg->allow_small_ring is set), if this node is not in the list, or if a
 * neighbour has the same id.
 */
int chord_create_ring(struct chord *c, const struct chord_peer *members, size_t count, uint64_t now,
                      struct err *e);

/* Returns the number of peers whose id is smaller than `id`, in a list that is sorted by id. */
size_t chord_count_peers_below(const struct chord_peer *peers, size_t count,
                               const struct chord_id *id);

/* Applies one event to the node and fills `out` with the messages to send. */
void chord_step(struct chord *c, const struct chord_event *event, struct chord_output *out);

/*
 * Returns the time at which the next CHORD_TICK is due, or UINT64_MAX if no tick is needed.  A time
 * in the past means that the tick is due at once.
 */
uint64_t chord_deadline(const struct chord *c);

/*
 * Computes this node's reply to a CHORD_FIND request for `key` from its own tables.  The node must
 * be a member.  Sets ret->found, ret->peers and ret->count; ret->peers may point into `room`.  This
 * is the first step of every lookup.
 */
void chord_find_local(const struct chord *c, const struct chord_id *key, enum chord_find_mode how,
                      struct chord_message *ret, struct chord_peer room[CHORD_PEERS_MAX]);

/*
 * The kind of request whose reply the node is waiting for.  The peer is in the field `target_peer`.
 */
enum chord_pending {
	CHORD_IDLE,
	CHORD_PENDING_JOIN, /* A joining node has requested the state of its future successor. */
	/*
	 * The node has requested the state of its successor, or of a node that may be a closer
	 * successor.
	 */
	CHORD_PENDING_STABILIZE,
	/* The node has pinged its predecessor to check that it is alive. */
	CHORD_PENDING_PING_PRED,
	/* The node has pinged a candidate for predecessor to check that it is alive. */
	CHORD_PENDING_PING_CANDIDATE,
};

/* A read-only view of a node's state.  The pointers are valid until the next chord_step(). */
struct chord_view {
	enum chord_state state;
	const struct chord_peer *me;
	const struct chord_peer *pred; /* The predecessor, or NULL if it is unknown. */
	const struct chord_peer *successors;
	size_t successor_count;
	const struct chord_peer *fingers; /* The finger table, nearest node first. */
	size_t finger_count;
	size_t known_count;
	enum chord_pending pending;
	const struct chord_peer *target_peer;
	/*
	 * A node that has notified us that it may be our predecessor and is not checked yet, or
	 * NULL.
	 */
	const struct chord_peer *pred_candidate;
	/* True if `target_peer` is a candidate that may be closer than the first successor. */
	bool probing_closer;
	/* True if the predecessor has sent no message since the last round ended. */
	bool pred_silent;
	/*
	 * The node that the running finger or join lookup has queried, or NULL if no such lookup is
	 * running.
	 */
	const struct chord_peer *walk_peer;
	uint64_t rounds; /* Number of completed stabilization rounds. */
};

struct chord_view chord_get_view(const struct chord *c);

#endif

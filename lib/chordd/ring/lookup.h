/*
 * lookup: finds the owner of a key by querying one node after another (an iterative Chord lookup).
 *
 * Pure.  Both members and clients can run a lookup.  The node that starts it sends every request
 * itself.  Therefore it can display the path, a dead node costs only one timeout, and other nodes
 * only have to reply.
 *
 * - Each reply must lead strictly closer to the key, so a lookup cannot loop.
 * - The node that is named as the owner is asked to confirm that.  It either confirms or names its
 *   predecessor.  This finds a node that has just joined, and corrects a node whose successor is
 *   outdated.
 * - A node that does not reply is skipped from then on, and is reported to the node that referred
 *   us to it.  The caller passes a report addressed to the local node to its own core.
 * - If all candidates are dead, the lookup requests more.  As a last resort, it waits and then
 *   restarts.
 *
 * While l.state is CHORD_LOOKUP_RUNNING, the caller sends out.messages, passes the replies to
 * chord_lookup_receive(), and calls chord_lookup_tick() at l.deadline.
 */
#ifndef SHOAL_CHORDD_RING_LOOKUP_H
#define SHOAL_CHORDD_RING_LOOKUP_H

#include <stddef.h>
#include <stdint.h>

#include "chordd/id.h"
#include "chordd/ring/chord.h"

#define CHORD_LOOKUP_REQUESTS_MAX 64 /* Maximum number of requests in one lookup. */
/* Maximum number of candidates that a lookup keeps for its next hop. */
#define CHORD_CANDIDATES_MAX      CHORD_PEERS_MAX

struct chord_lookup_config {
	uint64_t ring;
	uint64_t timeout_ns; /* A node that does not reply within this time is considered dead. */
	/*
	 * Initial delay before a retry, as after a CHORD_UNSURE reply.  The delay doubles with each
	 * retry, up to 32 times this value.
	 */
	uint64_t retry_ns;
	uint64_t limit_ns; /* Time limit for the whole lookup. */
	/*
	 * Selects the lookup of the Chord papers: go to the last node before the key, and accept
	 * its first live successor as the owner even if that node does not confirm it.  This is for
	 * comparisons, and for rings that do not repair themselves.
	 */
	bool skip_confirmation;
};

enum chord_lookup_state {
	CHORD_LOOKUP_NEEDS_START, /* The caller must call chord_lookup_start() next. */
	CHORD_LOOKUP_RUNNING,
	CHORD_LOOKUP_FOUND,
	/* No owner was found, because no node could be reached or the time limit has passed. */
	CHORD_LOOKUP_FAILED,
};

struct chord_lookup {
	enum chord_lookup_state state;
	uint64_t deadline;       /* The time at which to call chord_lookup_tick(). */
	struct chord_peer owner; /* The result; valid in the state CHORD_LOOKUP_FOUND. */
	/*
	 * The first live node that was named as the owner.  Its port is 0 if there is no such node
	 * yet.
	 */
	struct chord_peer first_named_owner;
	/* Number of nodes that led closer to the key, not counting the starting node. */
	unsigned hops;
	unsigned requests;
	unsigned timeouts;

	/* The remaining fields are private. */
	const struct chord_lookup_config *cfg;
	struct chord_peer from;
	struct chord_id key;
	uint64_t until;
	uint64_t context;
	struct chord_peer target_peer;
	struct chord_peer referrer; /* The node that referred us to `target_peer`. */
	enum chord_find_mode how;
	/*
	 * True if the lookup goes to the last node before the key, instead of taking shortcuts
	 * through successor lists.
	 */
	bool no_shortcuts;
	/*
	 * True while the lookup waits to retry.  At the deadline it queries `target_peer` again,
	 * unless `will_restart` is set.
	 */
	bool retry_pending;
	bool will_restart; /* True if the lookup restarts from the local node at the deadline. */
	struct chord_peer nearest; /* The last node whose reply led closer to the key. */
	bool requested_more; /* True if `nearest` has already been asked for more candidates. */
	unsigned retries;
	size_t candidate_count, owner_candidate_count, dead_count;
	struct chord_candidate {
		struct chord_peer peer, by;
	} candidates[CHORD_CANDIDATES_MAX];
	struct chord_peer owner_candidates[CHORD_PEERS_MAX];
	struct chord_peer owners_referrer;
	struct chord_id dead_ids[CHORD_LOOKUP_REQUESTS_MAX];
};

struct chord_lookup_output {
	struct chord_message messages[2];
	size_t count;
};

/*
 * Initializes a lookup and puts it into the state CHORD_LOOKUP_NEEDS_START.  `context` is a random
 * number from which request ids are derived.  `cfg` is borrowed.
 */
void chord_lookup_init(struct chord_lookup *l, const struct chord_lookup_config *cfg,
                       const struct chord_peer *from, const struct chord_id *key, uint64_t context);

/*
 * Starts or restarts a lookup that is in the state CHORD_LOOKUP_NEEDS_START.  A member passes the
 * result of chord_find_local(node, &l.key, l.how) as `known`, with itself in known->from.  A client
 * passes a list of members to query, with known->found set to CHORD_NEARER and known->from.id set
 * to the key.
 */
void chord_lookup_start(struct chord_lookup *l, uint64_t now, const struct chord_message *known,
                        struct chord_lookup_output *out);
/* Calls chord_lookup_start() with the result of chord_find_local() for the local node. */
void chord_lookup_start_at(struct chord_lookup *l, const struct chord *node, uint64_t now,
                           struct chord_lookup_output *out);

/* Processes a reply.  A message that does not belong to this lookup is ignored. */
void chord_lookup_receive(struct chord_lookup *l, uint64_t now, const struct chord_message *m,
                          struct chord_lookup_output *out);

/*
 * Handles a timeout.  Call it when l.deadline has passed, or with `unreachable` set when the
 * transport knows that no reply will arrive.
 */
void chord_lookup_tick(struct chord_lookup *l, uint64_t now, bool unreachable,
                       struct chord_lookup_output *out);

#endif

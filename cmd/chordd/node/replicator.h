/*
 * replicator: keeps the records of this node's arc complete, and replicated on their holders.
 *
 * The node owns the keys between its predecessor and itself.  The replicator runs whenever the
 * neighbours change, and also periodically.  It has three jobs:
 *
 * - Settle: fetch all records of the arc that any successor has and this node lacks.  A part of the
 *   arc is settled once it has been compared with all successors.  Until then, reads and writes
 *   there query all successors.
 * - Copy: compare the arc with each of its holders, in both directions.
 * - Leave: before the node exits, send the arc to its next owner and that owner's holders.
 *
 * The copies that this node holds for other owners are compared by those owners, which thereby
 * claim them.  A record that has not been claimed for a while is sent to its owner and dropped
 * here; see handoff.h.
 *
 * If several nodes die at once, an arc may pass to a node although no surviving node had a copy of
 * it.  The arc is then reported as lost.  The cause may also be that this node was cut off from the
 * network, so the report is withdrawn when the former owner replies again.  Until then, or until an
 * operator clears it, the node and its holders remember the loss, even across restarts.
 */
#ifndef SHOAL_CHORDD_REPLICATOR_H
#define SHOAL_CHORDD_REPLICATOR_H

#include <stdint.h>

#include "chordd/replica/losses.h"
#include "chordd/replica/notes.h"
#include "chordd/replica/request.h"
#include "chordd/ring/chord.h"
#include "chordd/ring/message.h"
#include "daemon/alarm.h"
#include "node/compare.h"
#include "node/handoff.h"

struct ring_node;

enum replicator_job {
	REPLICATOR_IDLE,
	REPLICATOR_SETTLING,
	REPLICATOR_COPYING,
	REPLICATOR_LEAVING
};

struct replicator {
	struct ring_node *node;
	struct alarm alarm;
	enum replicator_job job;
	struct compare compare;
	uint64_t changes; /* Number of changes of the neighbours so far. */
	/*
	 * The hybrid clock's time of the first change since the arc was last settled, or 0.  This
	 * node's own writes to a gained arc are later, so they do not count as outdated in a loss.
	 */
	uint64_t changed_time;

	/*
	 * If `settled` is true, the arc (settled_from, this node] is settled.  Equal ends mean the
	 * whole ring.
	 */
	bool settled;
	bool was_ever_settled;
	struct chord_id settled_from;
	/*
	 * State of the running job: the arc being settled, the index of the node being compared,
	 * the value of `changes` when the job started, and the id from which some node is known to
	 * have a complete copy of that arc.
	 */
	struct chord_arc gained;
	size_t step;
	uint64_t step_changes;
	struct chord_id complete_from;

	struct replicator_holder {
		struct chord_peer at;
		bool compared;
		/* True if the holder may have missed a write since its comparison started. */
		bool missed;
		bool has_failed; /* The last comparison failed, so the other holders come first. */
	} holder[CHORD_REPLICAS_MAX];
	size_t holders;
	struct chord_id holders_from;
	uint64_t compared_ns; /* When the last periodic comparison with all holders started. */

	struct chord_notes claims; /* The arcs of other owners that rely on this node for a copy. */
	/* The arcs of other owners for which this node has a complete copy. */
	struct chord_notes complete_arcs;
	/*
	 * The value of `changes` when the other successors were last notified that they are not
	 * holders.
	 */
	uint64_t notified_changes;

	struct chord_losses losses;
	struct chord_forgotten forgotten;
	struct record_handoff handoff;
	/*
	 * True if a client has asked the node to leave, so its directory may be deleted.  A signal
	 * hands over less, because stopping a whole ring would otherwise move most of its records.
	 */
	bool is_retiring;
	void (*left)(void *ctx);
	void *ctx;
};

void replicator_open(struct replicator *k, struct ring_node *n);
void replicator_close(struct replicator *k);

/* Notifies the replicator that the predecessor or a successor has changed. */
void replicator_neighbours_changed(struct replicator *k);
/*
 * Marks the whole arc as unsettled and all copies as unverified.  Called after this node was paused
 * for a while, or when its disk is damaged.
 */
void replicator_invalidate(struct replicator *k);

/* Adopts a loss that a neighbour reports, because this node holds or may take over the arc. */
void replicator_inherit_loss(struct replicator *k, const struct chord_loss *loss);
/* Withdraws the losses whose records are available again, because the node `id` is running. */
void replicator_withdraw_losses(struct replicator *k, const struct chord_id *id);

/* Returns true if the key lies in the settled part of this node's arc. */
bool replicator_key_is_settled(const struct replicator *k, const struct chord_id *key);
/*
 * Returns true if this node has taken over the key without a complete copy, and is still searching
 * its successors for such a copy.
 */
bool replicator_key_may_be_lost(const struct replicator *k, const struct chord_id *key);
/* Returns true if `arc` ends at this node and is settled, and no lost arc is known. */
bool replicator_arc_is_settled(const struct replicator *k, const struct chord_arc *arc);
/*
 * replicator_is_settled() returns true if this node's whole arc is settled.
 * replicator_is_fully_copied() also requires the full number of holders, each with a verified copy.
 */
bool replicator_is_settled(const struct replicator *k);
bool replicator_is_fully_copied(const struct replicator *k);
/*
 * Records an owner's notification that this node has a complete copy of the arc or, if `complete`
 * is false, is not a holder of the arc.
 */
void replicator_receive_hold(struct replicator *k, const struct chord_arc *arc, bool complete);
/*
 * Schedules a new comparison with a holder that may have missed a write, because it reported that
 * or failed to acknowledge a write.  This is needed because the holder may be back before the ring
 * notices that it was gone.  If `holder` is NULL, all holders are compared.
 */
void replicator_recheck_holder(struct replicator *k, const struct chord_peer *holder);
/*
 * Returns the id from which this node has a complete copy up to the end of `arc`; see struct
 * chord_reply.
 */
struct chord_id replicator_complete_from(const struct replicator *k, const struct chord_arc *arc);
/* Returns the lost arcs, including those that restart.h reports. */
struct chord_losses replicator_lost_arcs(const struct replicator *k);
/* Returns the forgotten arcs that `chordctl import --lost` may still fill. */
struct chord_losses replicator_forgotten_arcs(const struct replicator *k);
/*
 * Moves the lost arcs to the forgotten arcs at an operator's request.  Returns -1 and keeps the
 * lost arcs if the change cannot be saved.
 */
int replicator_forget_losses(struct replicator *k, struct err *e);

/* Hands all records of this node's arc over to their next holders, and then calls left(ctx). */
void replicator_leave(struct replicator *k, void (*left)(void *ctx), void *ctx);

/*
 * Stores the arc that this node owns in *ret.  Returns false if the node is not a member or does
 * not know its predecessor.
 */
bool replicator_owned_arc(const struct replicator *k, struct chord_arc *ret);

#endif

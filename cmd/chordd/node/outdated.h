/*
 * outdated: keeps the surviving copies in a lost arc from being served as current records.
 *
 * A former holder keeps its copies for some minutes, but receives no more writes.  If the arc is
 * lost in that time, its new owner finds these copies, and cannot know which of them are current.
 * Every copy from before the loss therefore counts as lost.
 *
 * The copies may still be the best that is left, so they stay on disk until an operator restores
 * the record or accepts the loss.  They are then dropped, and not overwritten or deleted with a
 * newer version, because that version would also win over the failed nodes if they return.
 */
#ifndef SHOAL_CHORDD_OUTDATED_H
#define SHOAL_CHORDD_OUTDATED_H

#include "chordd/record.h"
#include "chordd/store/index.h"

struct ring_node;

/* Returns the time before which a copy of the key is outdated, or 0 if the key was not lost. */
uint64_t outdated_before(const struct ring_node *n, const struct chord_id *key);

/* Drops the outdated copies of a key that this node owns, here and on all successors. */
void outdated_discard_key(struct ring_node *n, const struct chord_id *key);

/* Drops this node's outdated copies in the forgotten parts of its own arc. */
void outdated_discard_forgotten(struct ring_node *n);

/*
 * Returns true if another node offers an outdated copy that this node has discarded as its owner.
 * The successors are then asked again to drop that copy.
 */
bool outdated_reject_copy(struct ring_node *n, const struct chord_record *r);

/*
 * Called when an owner has made this node's copy of an arc equal to its own.  The copy may now have
 * old records of a node that has returned, which this node must keep if it takes over the arc.
 */
void outdated_trust_arc(struct ring_node *n, const struct chord_arc *arc);

#endif

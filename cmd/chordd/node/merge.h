/*
 * merge: brings records to their owners after the parts of a split ring have merged.
 *
 * Each part has accepted writes for all keys, so the newest version of a record may be on a node
 * that its owner never compares copies with.  When a missing neighbour returns, a node therefore
 * sends the records outside its arc to their owners, with one comparison for each owner.
 */
#ifndef SHOAL_CHORDD_MERGE_H
#define SHOAL_CHORDD_MERGE_H

#include "node/compare.h"
#include "node/ring.h"

struct record_merge {
	struct alarm alarm;
	struct compare compare;
	struct ring_lookup lookup;
	bool running;
	struct chord_id sent_to; /* The records between this node and this id were sent. */
	uint64_t restart_until;  /* Until this time, any change of neighbours restarts the merge. */
};

/* Handles a change of the neighbours.  `has_returned` is true if a missing node is back. */
void record_merge_neighbours_changed(struct ring_node *n, bool has_returned);
void record_merge_cancel(struct record_merge *m);

#endif

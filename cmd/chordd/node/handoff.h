/*
 * handoff: sends the records that no owner has claimed from this node to their owners, one at a
 * time, and drops them here.
 *
 * Such records are left over when new nodes have joined between the owner and this node, or when
 * this node returns after a long absence.
 */
#ifndef SHOAL_CHORDD_HANDOFF_H
#define SHOAL_CHORDD_HANDOFF_H

#include "node/ring.h"
#include "node/rpc.h"

struct record_handoff {
	struct ring_node *node;
	uint64_t opened_ns;
	struct ring_lookup lookup;
	struct ring_rpc q;
	struct chord_id at; /* Id of the record that is being handed off. */
	bool running;
	uint64_t handed_off; /* Number of records that were handed off and dropped here. */
};

void record_handoff_open(struct record_handoff *s, struct ring_node *n);
void record_handoff_close(struct record_handoff *s);
/*
 * Starts a pass over all records to hand off the unclaimed ones, unless a pass is already running.
 */
void record_handoff_start(struct record_handoff *s);

#endif

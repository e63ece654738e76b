/*
 * restart: finds the arcs whose holders have not returned since all nodes of the ring stopped.
 *
 * The replicator detects only the losses that happen while it runs.  A node therefore saves its
 * successors, and computes their former arcs and holders after a restart.  The saved list does not
 * change until each arc has a holder again, so a second restart finds the same arcs.
 */
#ifndef SHOAL_CHORDD_RESTART_H
#define SHOAL_CHORDD_RESTART_H

#include "chordd/replica/losses.h"
#include "chordd/replica/roster.h"

struct ring_node;

struct restart_check {
	struct chord_roster successors; /* In ring order.  All entries have the same time. */
	struct chord_losses missing;    /* The arcs that still have no holder. */
	bool is_done;
	uint64_t current_ms; /* The last time at which the list was up to date or still awaited. */
	uint64_t earlier_uptime_ms; /* How long the ring had been running when this node started. */
};

enum restart_event {
	RESTART_POLL,
	RESTART_COPIED, /* All holders of this node's arc have verified copies. */
	RESTART_FORGET, /* An operator has accepted the loss. */
};

/* Returns the time since the last full stop, as far as this node knows. */
uint64_t restart_uptime_ms(const struct ring_node *n);

/* Updates the missing arcs and the saved successors.  Does nothing unless the node is a member. */
void restart_update(struct ring_node *n, enum restart_event event);

#endif

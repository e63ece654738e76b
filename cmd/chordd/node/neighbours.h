/*
 * neighbours: logs when a neighbour appears, disappears or changes its address, and detects absent
 * nodes.  In a small ring, all other nodes are neighbours.
 */
#ifndef SHOAL_CHORDD_NEIGHBOURS_H
#define SHOAL_CHORDD_NEIGHBOURS_H

#include <stddef.h>

#include "chordd/ring/chord.h"
#include "daemon/alarm.h"
#include "node/node.h"

#define NEIGHBOURS_MAX (CHORD_PEERS_MAX + 1)

#define NEIGHBOURS_NS UINT64_C(1000000000)

struct neighbours {
	struct alarm alarm; /* Must be the first member. */
	struct ring_node *node;
	bool check_scheduled;
	size_t count;
	/* The neighbours at the last check: the successors, followed by the predecessor. */
	struct chord_peer last[NEIGHBOURS_MAX];
};

/*
 * Schedules a check of the neighbours after a change.  The check runs NEIGHBOURS_NS later, because
 * the successor list often changes in several steps.
 */
void neighbours_schedule_check(struct neighbours *n, struct ring_node *node);

/* Clears the list of absent nodes, including those that a scheduled check would still add. */
void neighbours_forget_absent(struct neighbours *n, struct ring_node *node);

#endif

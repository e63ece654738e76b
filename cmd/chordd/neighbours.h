/*
 * neighbours: tells the log of nodes that come beside this one, go, or are found at another
 * address.  In a small ring these are all others.
 */
#ifndef SHOAL_CHORDD_NEIGHBOURS_H
#define SHOAL_CHORDD_NEIGHBOURS_H

#include <stdbool.h>
#include <stddef.h>

#include "chordd/chord.h"
#include "daemon/alarm.h"
#include "node.h"

#define NEIGHBOURS_MAX (CHORD_PEERS_MAX + 1)

#define NEIGHBOURS_NS UINT64_C(1000000000)

struct neighbours {
	struct alarm alarm; /* first */
	struct ring_node *node;
	bool waits;
	size_t count;
	struct chord_peer
	    last[NEIGHBOURS_MAX]; /* the successors, and behind them the predecessor */
	bool has_pred;
	bool is_round; /* they are all others of the ring: nobody is between those two */
};

/*
 * The node has other neighbours.  The log is told NEIGHBOURS_NS later, as a list is often renewed
 * in several steps.
 */
void neighbours_stir(struct neighbours *n, struct ring_node *node);

/* Forget the nodes that are absent, also those whose turn to be told has not come yet. */
void neighbours_forget_absent(struct neighbours *n, struct ring_node *node);

#endif

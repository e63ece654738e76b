/*
 * collector: deletes the pieces of values that were replaced or abandoned, and cached results when
 * the disk is needed for other values.
 *
 * A node collects the pieces that it owns, with ordinary deletions, so that the copies follow.
 * Each pass reads the name of each upload once, and chordd/large.h decides from the results.  They
 * are kept only in memory, so a restart can delay a deletion but never cause one.
 */
#ifndef SHOAL_CHORDD_COLLECTOR_H
#define SHOAL_CHORDD_COLLECTOR_H

#include "api/client_request.h"
#include "chordd/large.h"

struct piece_collector {
	struct alarm alarm; /* Must be the first member. */
	struct ring_node *node;
	struct client_request request;
	char label[CHORD_LABEL_MAX]; /* The name in `request`. */
	struct chord_version upload; /* The upload whose name is being read. */
	struct chord_id at;          /* The last id that the pass has finished. */
	struct chord_id current;     /* The id for which a request is in progress. */
	/* Trees of tsearch(3), with the uploads of this pass and of the previous pass. */
	void *uploads, *earlier_uploads;
	uint64_t next_pass_ns;
	bool is_running;
	/* The range of the version times of the cached records that the pass has kept so far. */
	uint64_t oldest, newest;
	uint64_t cached_writes; /* The store's count at the start of the pass. */
	uint64_t evict_until;   /* The pass deletes the cached records up to this version time. */
};

void collector_open(struct piece_collector *c, struct ring_node *n);
/* Must be called before the node is closed. */
void collector_close(struct piece_collector *c);

#endif

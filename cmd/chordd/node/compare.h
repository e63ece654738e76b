/*
 * compare: synchronizes the records of an arc between this node and another (anti-entropy).
 *
 * chordd/store/diff.h finds the differences.  While that search continues, records that are newer
 * on the other node are fetched and records that are newer here are sent, several at a time.
 */
#ifndef SHOAL_CHORDD_COMPARE_H
#define SHOAL_CHORDD_COMPARE_H

#include "chordd/store/diff.h"
#include "node/rpc.h"

#define COMPARE_TRANSFERS_MAX 16 /* Maximum number of record transfers in flight. */

enum compare_flags {
	COMPARE_FETCH = 1, /* Fetch the records that are newer on the other node. */
	COMPARE_SEND = 2,  /* Send the records that are newer on this node. */
	/* This node owns the arc, and the other node is one of its holders. */
	COMPARE_AS_OWNER = 4,
};

struct compare_transfer {
	/*
	 * Must be the first member.  Its ctx is the struct compare.  The slot is free unless `busy`
	 * is set.
	 */
	struct ring_rpc q;
	bool busy;
};

struct compare {
	struct ring_node *node;
	struct chord_peer with;
	struct chord_arc arc;
	unsigned flags; /* A combination of the flags in enum compare_flags. */
	/*
	 * Called when the comparison ends, but never from within compare_begin().  `ok` is true if
	 * all differences were transferred, except for records written in the meantime.
	 */
	void (*done)(struct compare *c, bool ok);

	/*
	 * The id from which the other node is known to hold every record up to the end of the arc,
	 * according to its reply.  It equals the end of the arc if no such range is known.
	 */
	struct chord_id complete_from;
	bool running, failed;
	/* True while `q`, the request for the next step of the search, is in flight. */
	bool diff_in_flight;
	struct ring_rpc q;
	struct chord_diff diff;
	struct compare_transfer transfer[COMPARE_TRANSFERS_MAX];
	unsigned transfers_in_flight;
};

/* Starts a comparison.  The caller must have set the fields node and done. */
void compare_begin(struct compare *c, const struct chord_peer *with, const struct chord_arc *arc,
                   unsigned flags);
void compare_cancel(struct compare *c);

#endif

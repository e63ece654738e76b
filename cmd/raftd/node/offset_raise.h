/*
 * offset_raise: raises the indexes and fencing tokens that clients see above given values.
 *
 * It proposes commands that set the offsets of raftd/kv/offset.h.  The values to exceed come from a
 * backup, or from a lost cluster whose numbers clients still remember.  The numbers of a lost
 * cluster are assumed to be less than the current Unix time in milliseconds, because no log
 * receives a thousand entries per second for its whole life.  The locks in Redis rely on the same
 * assumption.
 */
#ifndef SHOAL_RAFTD_OFFSET_RAISE_H
#define SHOAL_RAFTD_OFFSET_RAISE_H

#include <stdint.h>

#include "node.h"
#include "raftd/kv/offset.h"

struct offset_raise {
	/* The caller sets the members from `node` to `arg`. */
	struct raftd_node *node;
	/*
	 * All future numbers will be greater than these values.  A value of 0 leaves that offset
	 * unchanged.
	 */
	struct kv_offset above;
	/*
	 * Called at the end, with NODE_DONE or the reason for the failure.  After a failure, some
	 * offsets may have been raised.
	 */
	void (*done)(void *arg, enum node_outcome outcome);
	void *arg;

	struct node_ticket *ticket; /* Ticket of the pending proposal, or NULL if there is none. */
	unsigned step;
};

/* Returns the current Unix time in milliseconds. */
uint64_t offset_raise_now_ms(void);

/*
 * Starts to raise the offsets.  The members of n that the caller does not set must be zero.  done()
 * may be called before this function returns.
 */
void offset_raise_start(struct offset_raise *n);
/* Cancels the operation, so that done() is never called. */
void offset_raise_cancel(struct offset_raise *n);

#endif

/*
 * checkpoint: records how far a read model has been updated, and by which program.  Pure.
 *
 * A read model stores its checkpoint together with its rows, so the checkpoint stays correct even
 * if the model is copied, restored or removed separately from the store.
 */
#ifndef SHOAL_EVLOG_PROJECTION_CHECKPOINT_H
#define SHOAL_EVLOG_PROJECTION_CHECKPOINT_H

#include <stdint.h>

#include "evlog/cursor/cursor_slot.h"

struct checkpoint {
	uint64_t sequence; /* Sequence of the last event that has been applied to the read model. */
	uint64_t event_ns; /* Recorded time of that event, or 0 if unknown. */
	char program[CURSOR_PROGRAM_LEN + 1]; /* BLAKE2b-128 hash of the program's text, in hex. */
	/* The projection's selector, such as "order-*" or "--all". */
	char selector[CURSOR_SELECTOR_MAX + 1];
	bool is_of_old_store; /* The position refers to the store of --moved-from. */
};

#define CHECKPOINT_MOVE_ADVICE "; if that store has moved here, use --moved-from"

#endif

/*
 * losses: the list of lost arcs, whose holders all failed at the same time, and its file format.
 *
 * Pure.  The file is text.  The first line is "chordd-lost 2".  Each further line has, in hex, the
 * start of an arc, its end, its owner, its holder, and the time of the loss.  Version 1 lacks the
 * last two.
 */
#ifndef SHOAL_CHORDD_REPLICA_LOSSES_H
#define SHOAL_CHORDD_REPLICA_LOSSES_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "chordd/store/index.h"

#define CHORD_LOSSES_MAX 16

struct chord_losses {
	struct chord_loss {
		struct chord_arc arc;
		/* The predecessor that owned the arc and appeared to be dead. */
		struct chord_id owner;
		/*
		 * When the arc was lost, on the hybrid clock, or 0 if that is unknown.  A surviving
		 * copy from before this time is outdated: it may have missed later writes.
		 */
		uint64_t time;
		struct chord_id
		    holder;       /* The holder before `owner`, or zeros if that is unknown. */
	} loss[CHORD_LOSSES_MAX]; /* The lost arcs, oldest first. */
	size_t count;
};

/* The lost arcs that an operator has accepted, but that a backup may still fill for a while. */
struct chord_forgotten {
	struct chord_losses arcs;
	uint64_t until_ms; /* When the whole list expires, in milliseconds since 1970. */
};

/* Appends a lost arc.  If the list is full, the oldest entry is dropped. */
void chord_losses_add(struct chord_losses *l, const struct chord_loss *loss);
void chord_losses_add_all(struct chord_losses *l, const struct chord_losses *more);
void chord_losses_remove(struct chord_losses *l, size_t i);
bool chord_losses_contain_key(const struct chord_losses *l, const struct chord_id *key);
/* Returns the time of the latest loss that contains the key, or 0. */
uint64_t chord_losses_latest_time(const struct chord_losses *l, const struct chord_id *key);

/*
 * Convert the list to and from the text of its file.  Decoding returns -1 with EBADMSG for any text
 * that is not in one of the two versions of the format.
 */
void chord_losses_encode(struct buf *b, const struct chord_losses *l);
int chord_losses_decode(struct chord_losses *ret, struct span text, struct err *e);

/* The file of forgotten arcs has a line with until_ms, followed by a list in the format above. */
void chord_forgotten_encode(struct buf *b, const struct chord_forgotten *f);
int chord_forgotten_decode(struct chord_forgotten *ret, struct span text, struct err *e);

#endif

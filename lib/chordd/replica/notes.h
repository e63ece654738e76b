/*
 * notes: a list of arcs about which their owners have informed this node, such as the arcs of which
 * it should hold a copy.
 *
 * Pure.  A new note replaces the notes whose owners lie within its arc, because those nodes no
 * longer own anything there.
 */
#ifndef SHOAL_CHORDD_REPLICA_NOTES_H
#define SHOAL_CHORDD_REPLICA_NOTES_H

#include <stddef.h>
#include <stdint.h>

#include "chordd/ring/message.h"
#include "chordd/store/index.h"

/* Capacity of the list.  When it is full, a new note replaces the oldest. */
#define CHORD_NOTES_MAX 32

struct chord_notes {
	struct chord_note {
		struct chord_arc arc;
		struct chord_peer owner;
		uint64_t received_ns;
	} note[CHORD_NOTES_MAX];
	size_t count;
};

void chord_notes_add(struct chord_notes *n, const struct chord_note *note);
/* Removes the notes of all owners whose ids lie in the arc. */
void chord_notes_remove(struct chord_notes *n, const struct chord_arc *arc);

/* Returns true if the key lies in the arc of a note that was received at or after since_ns. */
bool chord_notes_contain_key(const struct chord_notes *n, const struct chord_id *key,
                             uint64_t since_ns);

/*
 * Returns the id from which the rest of `arc` is covered without gaps by the notes and by the arc
 * `own`, which may be NULL.  Returns arc->to if the end of the arc is not covered.
 */
struct chord_id chord_notes_covered_from(const struct chord_notes *n, const struct chord_arc *own,
                                         const struct chord_arc *arc);

#endif

/*
 * absent: remembers, for one day, the neighbours that disappeared without leaving the ring
 * properly.
 *
 * Pure.  The ring repairs itself when a node dies, so an operator might otherwise not notice that a
 * machine is missing.  A node is removed from the list when it returns, or when another node takes
 * over its address.
 */
#ifndef SHOAL_CHORDD_REPLICA_ABSENT_H
#define SHOAL_CHORDD_REPLICA_ABSENT_H

#include <stddef.h>
#include <stdint.h>

#include "chordd/ring/chord.h"

#define ABSENT_MAX   16
#define LEFT_MAX     8                     /* Capacity of the list of nodes that left properly. */
#define SUSPECTS_MAX (CHORD_PEERS_MAX + 1) /* All neighbours may disappear at once. */

struct absent_nodes {
	struct absent_node {
		struct chord_peer at;
		uint64_t since_ms; /* When the absence was noticed, in milliseconds since 1970. */
		bool is_new;       /* A suspect that has not been classified yet. */
	} node[ABSENT_MAX];        /* The absent nodes, oldest first. */
	size_t count;
	/* A ring buffer of nodes that recently disappeared, and may have either left or died. */
	struct absent_node suspects[SUSPECTS_MAX];
	size_t suspect_count;
	struct chord_id left[LEFT_MAX];
	size_t left_count;
};

/*
 * Records that a node has announced that it is leaving, so that it will not be reported as absent.
 */
void absent_note_departure(struct absent_nodes *a, const struct chord_id *id);
bool absent_has_left(const struct absent_nodes *a, const struct chord_id *id);

/* Records that a neighbour has disappeared.  Does nothing if it has left properly. */
void absent_add_suspect(struct absent_nodes *a, const struct chord_peer *p, uint64_t now_ms);

/*
 * Decides which suspects are absent.  A leaving node notifies only the two adjacent nodes, so only
 * they can distinguish a death from a departure.  A more distant suspect is assumed to have left or
 * to have been displaced by a new node, unless the nodes between it and us are found dead within a
 * minute.
 */
void absent_classify_suspects(struct absent_nodes *a, const struct chord_view *v, uint64_t now_ms);

/* Forgets all absent nodes and suspects. */
void absent_forget(struct absent_nodes *a);

/*
 * Forgets everything about a node that is a neighbour again.  If it disappears later, it counts as
 * absent even if it once left properly.
 */
void absent_remove(struct absent_nodes *a, const struct chord_peer *p);

/* Removes the nodes that have been absent for more than a day. */
void absent_expire(struct absent_nodes *a, uint64_t now_ms);

#endif

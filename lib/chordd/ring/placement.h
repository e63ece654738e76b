/*
 * placement: chooses the position at which a new node takes load from the fullest nodes.
 *
 * Pure.  A position is the first word of an id.  Keys are hashes, so a node's load follows from the
 * positions alone: the node holds its own arc and those of its nearest predecessors.
 *
 * Nodes that see the same ring would crowd into its fullest part, so each new node first waits for
 * a random time of up to a second.  A node keeps its random id if the survey is incomplete after
 * 1.8 seconds.  So does a node that joins a ring with fewer nodes than copies, because it can take
 * no load there, and writes may be waiting for it.
 */
#ifndef SHOAL_CHORDD_RING_PLACEMENT_H
#define SHOAL_CHORDD_RING_PLACEMENT_H

#include "chordd/ring/message.h"

#define CHORD_MAP_MAX 4096

/* The positions of a ring's members, clockwise from the first member that was added. */
struct chord_map {
	uint64_t position[CHORD_MAP_MAX];
	size_t count;
};

/* Returns false if the map is full or already has this position. */
bool chord_map_add(struct chord_map *m, uint64_t position);
bool chord_map_has(const struct chord_map *m, uint64_t position);

/*
 * Adds the sender of a CHORD_MINE reply and its successors.  Returns the node to query next, or
 * NULL if the replies have covered the whole ring or the map is full.
 */
const struct chord_peer *chord_map_add_reply(struct chord_map *m,
                                             const struct chord_message *reply);

/* A source of candidate positions.  The same number always gives the same position. */
typedef uint64_t chord_candidate_fn(const void *ctx, uint32_t number);

/* Returns the number of the best candidate, or 0 if the ring has fewer nodes than replicas. */
uint32_t chord_map_choose(const struct chord_map *m, unsigned replicas,
                          chord_candidate_fn *candidate, const void *ctx);

#endif

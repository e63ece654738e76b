/*
 * world: a simulated ring of many nodes in one process, each running the same core as a real node.
 *
 * A node's address encodes its number.  Requests are served instantly, which is sufficient to
 * measure path lengths and the effect of dead nodes.  clock.h adds simulated time.
 */
#ifndef SHOAL_CHORDSIM_WORLD_H
#define SHOAL_CHORDSIM_WORLD_H

#include "base/prng.h"
#include "chordd/ring/chord.h"
#include "chordd/ring/lookup.h"

#define WORLD_NODES_MAX 2000000

struct ring_world {
	struct chord_config cfg;
	struct chord_lookup_config lookup;
	uint64_t random;
	size_t node_size;
	char *nodes;
	/* The id and address of each node.  The initial nodes are sorted by id. */
	struct chord_peer *peers;
	bool *dead;
	uint32_t count, room;
	uint32_t *ring; /* The numbers of the live members, sorted by id. */
	uint32_t ring_count;
	uint64_t messages;
	/*
	 * True if reports of dead nodes are delivered.  Otherwise every lookup runs into the dead
	 * nodes again.
	 */
	bool reports_dead;
};

/* Returns the settings for world_begin() that the experiments share, as in the papers. */
struct ring_world world_defaults(uint16_t successors);

/*
 * Creates a ring of n nodes with correct routing tables, and capacity for `room` nodes in total.
 * Exits if out of memory.
 */
void world_begin(struct ring_world *w, uint32_t n, uint32_t room, uint64_t seed);
void world_done(struct ring_world *w);

static inline struct chord *world_node(const struct ring_world *w, uint32_t i)
{
	return (struct chord *)(void *)(w->nodes + i * w->node_size);
}

struct chord_id world_random_id(uint64_t *random);
struct chord_peer world_make_peer(uint32_t number, struct chord_id id);
/* Compares two ids, or two peers by their ids, for qsort(). */
int world_compare_ids(const void *a, const void *b);

/* Adds a node that is not in the ring yet, and returns its number. */
uint32_t world_add_node(struct ring_world *w);

static inline uint32_t world_node_number(const struct chord_peer *p)
{
	uint32_t n;

	memcpy(&n, p->ip + 12, sizeof(n));
	return n;
}

/* Returns the index in w->ring of the member that owns the key. */
uint32_t world_owner_index(const struct ring_world *w, const struct chord_id *key);

/* Insert a node into the list of live members, and remove a node from it. */
void world_add_member(struct ring_world *w, uint32_t node);
void world_remove_member(struct ring_world *w, uint32_t node);

/* A running lookup.  Each step consists of one request and its reply or timeout. */
struct world_lookup {
	struct chord_lookup l;
	struct chord_lookup_output out;
	uint64_t now;
};

void world_lookup_start(struct ring_world *w, struct world_lookup *x, uint32_t from,
                        const struct chord_id *key);

/* Performs one step of a lookup.  Returns false if the lookup has finished. */
bool world_lookup_step(struct ring_world *w, struct world_lookup *x);

#endif

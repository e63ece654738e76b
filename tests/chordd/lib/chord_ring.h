/*
 * chord_ring: a few nodes of the Chord core with a network between them.
 *
 * Every message travels as bytes and takes one to two milliseconds; a dead node never replies.
 *
 *	struct chord_ring r;
 *	chord_ring_begin(&r, 5, seed);          create a stable ring of five
 *	n = chord_ring_join(&r, 0);             join a sixth node through node 0
 *	chord_ring_run(&r, 2 * CHORD_RING_S);   run for two seconds
 *	assert_null(chord_ring_wrong(&r));      check the ring
 */
#ifndef SHOAL_TESTS_LIB_CHORD_RING_H
#define SHOAL_TESTS_LIB_CHORD_RING_H

#include <stdint.h>

#include "base/buf.h"
#include "chordd/replica/roster.h"
#include "chordd/ring/chord.h"
#include "chordd/ring/lookup.h"

#define CHORD_RING_NODES 64
#define CHORD_RING_S     UINT64_C(1000000000)

struct chord_ring {
	/* If cfg.successors is 0, chord_ring_begin() fills in the configuration. */
	struct chord_config cfg;
	uint64_t now, random;
	unsigned count;
	struct chord *node[CHORD_RING_NODES];
	struct chord_peer peer[CHORD_RING_NODES];
	bool dead[CHORD_RING_NODES];
	/* Each node's network partition. Messages between partitions are lost. */
	unsigned part[CHORD_RING_NODES];
	bool has_roster[CHORD_RING_NODES];
	struct chord_roster roster[CHORD_RING_NODES];
	unsigned changes[CHORD_RING_NODES]; /* steps whose output had `changed` set */
	struct chord_ring_letter {
		uint64_t at;
		unsigned to;
		struct buf bytes;
	} * letters;
	size_t letter_count, letter_room;
	uint64_t sent[16]; /* the number of messages sent, by message type */

	struct chord_lookup lookup; /* the result of chord_ring_find() */
};

void chord_ring_begin(struct chord_ring *r, unsigned count, uint64_t seed);
void chord_ring_done(struct chord_ring *r);

/*
 * chord_ring_add() creates a node outside the ring and returns its number.  chord_ring_enter()
 * makes a node join through the node `by`.  chord_ring_join() does both.
 */
unsigned chord_ring_add(struct chord_ring *r);
unsigned chord_ring_join(struct chord_ring *r, unsigned by);
void chord_ring_enter(struct chord_ring *r, unsigned node, unsigned by);

void chord_ring_quit(struct chord_ring *r, unsigned node);
void chord_ring_run(struct chord_ring *r, uint64_t ns);
/* Runs the ring while the nodes with a roster probe their missing neighbours, as chordd does. */
void chord_ring_run_probing(struct chord_ring *r, unsigned seconds);

/* Returns the first live member whose id equals or follows the key. */
unsigned chord_ring_owner(const struct chord_ring *r, const struct chord_id *key);

/*
 * Returns NULL if every live node is a member with the correct predecessor and a full, correct
 * successor list.  Otherwise returns a description of the first error.
 */
const char *chord_ring_wrong(const struct chord_ring *r);

/* Runs the ring until a lookup from the node `from` ends.  The result is in r->lookup. */
void chord_ring_find(struct chord_ring *r, unsigned from, const struct chord_id *key);

/* Returns an id with this first word, and zeros in the rest. */
struct chord_id chord_ring_id(uint64_t first);

#endif

/*
 * place: chooses the servers (nodes) that hold a key.
 *
 * Pure.  The default, PLACE_RENDEZVOUS, is weighted rendezvous hashing: each node gets a
 * pseudo-random score for each key, and the nodes with the best scores hold the key.  A node's
 * share of the keys is proportional to its weight.  All clients that list the same nodes, in any
 * order, choose the same nodes for a key in the same order.  Keys do not move when a node is down,
 * and adding or removing a node moves only that node's share.
 *
 * The other methods place keys where other clients do, so they depend on how the nodes are written:
 *
 *	PLACE_KETAMA        libmemcached with KETAMA_WEIGHTED, and twemproxy
 *	PLACE_KETAMA_PLAIN  libmemcached with KETAMA or CONSISTENT
 *	PLACE_MODULA        libmemcached's default (memccat, memccp); uses the order of the nodes
 */
#ifndef SHOAL_DCACHE_PLACE_H
#define SHOAL_DCACHE_PLACE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define PLACE_WEIGHT_MAX 10000
#define PLACE_COPIES_MAX 8

enum place_hash { PLACE_RENDEZVOUS, PLACE_KETAMA, PLACE_KETAMA_PLAIN, PLACE_MODULA };

struct place_node {
	const char *name;
	uint16_t port;   /* Must not be 0. */
	uint32_t weight; /* From 1 to PLACE_WEIGHT_MAX. */
};

struct place_point {
	uint32_t at;
	uint32_t node;
};

struct placement {
	enum place_hash hash;
	size_t count;
	unsigned char (*seeds)[16]; /* The hash seed of each node. */
	uint32_t *weights;          /* The weight of each node, or NULL if all are equal. */
	struct place_point *ring;
	size_t points;
};

/*
 * Prepares the placement.  `nodes` is not used after the call.  Call place_done() afterwards, even
 * if this fails.
 */
int place_init(struct placement *p, enum place_hash hash, const struct place_node *nodes,
               size_t count, struct err *e);
void place_done(struct placement *p);

/*
 * Stores the indexes of the distinct nodes for a key in `ret`, in order of preference.  Returns
 * their number, which is `copies`, limited by the number of nodes and by PLACE_COPIES_MAX.
 */
size_t place_find_nodes(const struct placement *p, struct span key, size_t copies, size_t *ret);

#endif

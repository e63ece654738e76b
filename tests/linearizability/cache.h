/*
 * cache: the configurations that a search has already visited.
 *
 * Pure.  A configuration is a set of operations and the state that they lead to.  The set is stored
 * as its greatest number and the smaller numbers that are missing.  That list is short, because
 * only overlapping operations can be missing.  (Porcupine's bitset is quadratic for long
 * histories.) Entries are compared in full, so a hash collision cannot prune the search.
 */
#ifndef SHOAL_LINEARIZABILITY_CACHE_H
#define SHOAL_LINEARIZABILITY_CACHE_H

#include <stddef.h>
#include <stdint.h>

#include "model.h"

struct lin_cache {
	uint64_t *slots; /* two words per slot: the entry's hash, and its offset in `words` */
	size_t mask;     /* the number of slots, a power of two, minus 1 */
	size_t slots_cap;
	size_t entries;
	uint32_t *words; /* the entries, packed; offset 0 is unused */
	size_t len;
	size_t cap;
	size_t bytes_max; /* the memory limit for `slots` and `words` together */
};

struct lin_config {
	uint64_t hash; /* the hash of the set, without the state */
	struct lin_state state;
	const uint32_t *missing;
	uint32_t missing_n;
	uint32_t top; /* the greatest number in the set */
};

enum lin_cache_result { LIN_CACHE_NEW, LIN_CACHE_SEEN, LIN_CACHE_FULL };

/* Adds the configuration if it is new. Returns LIN_CACHE_FULL above bytes_max or without memory. */
enum lin_cache_result lin_cache_add(struct lin_cache *c, const struct lin_config *x);

/* Removes all entries, but keeps the memory for reuse. */
void lin_cache_clear(struct lin_cache *c);
void lin_cache_done(struct lin_cache *c);

size_t lin_cache_bytes(const struct lin_cache *c);

#endif

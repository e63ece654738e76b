/*
 * heap: a binary heap that finds the node with the least key, such as the earliest deadline.
 *
 * Pure.  The nodes are embedded in their owners.
 */
#ifndef SHOAL_BASE_HEAP_H
#define SHOAL_BASE_HEAP_H

#include <stddef.h>
#include <stdint.h>

/* A node must be zeroed before its first use. */
struct heap_node {
	uint64_t key;
	size_t
	    index; /* Position in the heap, starting at 1, or 0 if the node is not in the heap. */
};

struct heap {
	struct heap_node **nodes; /* Element 0 is unused. */
	size_t count, cap;
};

/*
 * Makes room for `count` nodes in total, so that adding them cannot fail.  Returns false if memory
 * runs out.
 */
bool heap_reserve(struct heap *h, size_t count);
/* Adds a node with this key.  Returns false if memory runs out. */
bool heap_add(struct heap *h, struct heap_node *n, uint64_t key);
/* Removes a node from the heap.  Does nothing if it is not in the heap. */
void heap_remove(struct heap *h, struct heap_node *n);
/* Returns the node with the least key without removing it, or NULL if the heap is empty. */
struct heap_node *heap_first(const struct heap *h);
void heap_done(struct heap *h);

#endif

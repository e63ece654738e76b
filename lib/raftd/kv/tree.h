/*
 * tree: an ordered map of items, implemented as a reference-counted, copy-on-write B+tree.
 *
 * Pure.  A struct tree is a root.  tree_retain() creates a second root with the same contents in
 * O(1).  A change to either tree then copies the nodes on its path and leaves the other tree
 * unchanged (Rodeh, "B-trees, shadowing, and clones", ACM TOS 2008).  Unshared nodes are changed in
 * place.
 *
 * Each node stores the highest `modify` index and the number and size of the items below it.
 * Finding the highest index under a prefix, seeking an item by its rank, measuring a range and
 * removing a prefix therefore take O(log n).
 *
 * If memory runs out, a change does nothing, an item that was to be inserted is dropped, and the
 * failure is recorded in struct kv_mem.  Neighboring nodes are merged when they fit into three
 * quarters of a node, so exceeding TREE_HEIGHT_MAX would take 8 ^ 15 items.
 */
#ifndef SHOAL_RAFTD_KV_TREE_H
#define SHOAL_RAFTD_KV_TREE_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"
#include "raftd/kv/item.h"

#define TREE_HEIGHT_MAX 16

struct tree {
	struct tree_node *root; /* NULL if the tree is empty. */
	uint64_t count;
};

/* Returns a second reference to the tree's contents.  Both must be released with tree_drop(). */
struct tree tree_retain(const struct tree *t);
/*
 * Releases a tree.  If m->frees_later is set and many nodes become unused, some are left for
 * tree_free_dead().
 */
void tree_drop(struct kv_mem *m, struct tree *t);
/*
 * Does about `n` steps of freeing dropped nodes and items.  Returns the number of unused steps; 0
 * means that work may remain.
 */
size_t tree_free_dead(struct kv_mem *m, size_t n);

/*
 * Return the item with the given key, or the first item.  The result is borrowed until the next
 * change, and is NULL if there is no such item.
 */
struct kv_item *tree_find(const struct tree *t, struct span key);
struct kv_item *tree_first(const struct tree *t);
/* Returns the first item whose key starts with `prefix`, or NULL if there is no such item. */
struct kv_item *tree_first_with_prefix(const struct tree *t, struct span prefix);
/* Returns the last item whose key is at most `key`, or NULL. */
struct kv_item *tree_floor(const struct tree *t, struct span key);

/*
 * Inserts an item, and takes over its reference.  Returns the item that it replaced, which the
 * caller must drop, or NULL.
 */
struct kv_item *tree_put(struct kv_mem *m, struct tree *t, struct kv_item *it);
/*
 * Removes the item with the given key and returns it for the caller to drop.  Returns NULL if there
 * is no such item.
 */
struct kv_item *tree_remove(struct kv_mem *m, struct tree *t, struct span key);

/*
 * Removes all items whose keys start with `prefix`.  The prefix must not point into an item of the
 * tree.
 */
void tree_remove_prefix(struct kv_mem *m, struct tree *t, struct span prefix);

/* A range of items by rank, counting from 0: `begin` is included and `end` is not. */
struct tree_range {
	uint64_t begin, end;
};
/* Returns the range of the items whose keys start with `prefix`. */
struct tree_range tree_prefix_range(const struct tree *t, struct span prefix);
/* Returns the sum of kv_item_data_len() over a range. */
uint64_t tree_range_bytes(const struct tree *t, struct tree_range range);

/*
 * Returns the highest `modify` index among the keys that start with `prefix`, or 0 if there are
 * none.
 */
uint64_t tree_prefix_max_index(const struct tree *t, struct span prefix);

/*
 * An iterator in key order.  The tree must not change while it is in use; hold a reference, or seek
 * again after a change.
 */
struct tree_iter {
	unsigned height; /* Number of elements of `path` in use, or 0 at the end of the tree. */
	struct tree_step {
		const struct tree_node *node;
		uint32_t pos;
	} path[TREE_HEIGHT_MAX];
};

/* Moves the iterator to the first item whose key is at least `key`. */
void tree_seek(struct tree_iter *i, const struct tree *t, struct span key);
/* Moves the iterator to the item with the given rank, counting from 0. */
void tree_seek_rank(struct tree_iter *i, const struct tree *t, uint64_t number);
/* Returns the current item and advances the iterator.  Returns NULL at the end. */
struct kv_item *tree_next(struct tree_iter *i);
/*
 * Returns the next item whose index is greater than `modify`, skipping subtrees that have no such
 * item.  Do not mix this function with tree_next() on the same iterator.
 */
struct kv_item *tree_next_newer(struct tree_iter *i, uint64_t modify);

/*
 * Checks the tree's order, counts, heights, and cached smallest items and highest indexes.  Returns
 * false if anything is wrong.
 */
bool tree_check(const struct tree *t);

#endif

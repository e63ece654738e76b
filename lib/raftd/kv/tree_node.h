/* tree_node: the layout of a tree's nodes, for tree.c and tree_change.c only.  Pure. */
#ifndef SHOAL_RAFTD_KV_TREE_NODE_H
#define SHOAL_RAFTD_KV_TREE_NODE_H

#include "raftd/kv/tree.h"

/*
 * Number of slots in a node.  More slots would make the tree shallower, but would make copying a
 * shared node more expensive, because a copy touches every item of a leaf.
 */
#define TREE_FAN 32

union tree_slot {
	struct tree_node *node; /* A child, in an inner node. */
	struct kv_item *item;   /* An item, in a leaf. */
};

struct tree_node {
	uint32_t refs;
	uint16_t count; /* Slots in use, from 1 to TREE_FAN. */
	uint16_t height;
	union {
		uint64_t max; /* The highest `modify` index in this subtree. */
		/* Link in the list of nodes that are waiting to be freed. */
		struct tree_node *next;
	};
	union tree_slot slot[TREE_FAN];
	/* Number of items in an inner node's subtree.  A leaf uses `count` instead. */
	uint64_t items;
	uint64_t bytes; /* Sum of kv_item_data_len() in this subtree. */
	/*
	 * The smallest item of each child, borrowed from that child.  Leaves do not have this
	 * array.
	 */
	struct kv_item *min[];
};

static inline size_t tree_node_size(unsigned height)
{
	return sizeof(struct tree_node) + (height > 0 ? TREE_FAN * sizeof(void *) : 0);
}

static inline struct kv_item *tree_slot_first_item(const struct tree_node *n, unsigned pos)
{
	return n->height > 0 ? n->min[pos] : n->slot[pos].item;
}

static inline uint64_t tree_slot_bytes(const struct tree_node *n, unsigned pos)
{
	return n->height > 0 ? n->slot[pos].node->bytes : kv_item_data_len(n->slot[pos].item);
}

static inline uint64_t tree_node_item_count(const struct tree_node *n)
{
	return n->height > 0 ? n->items : n->count;
}

/*
 * Returns the number of slots whose key is less than `key`, or less than or equal if `or_equal` is
 * set.
 */
static inline unsigned tree_rank(const struct tree_node *n, struct span key, bool or_equal)
{
	unsigned low = 0;
	unsigned high = n->count;

	while (low < high) {
		unsigned mid = (low + high) / 2;
		int c = span_compare(kv_item_key(tree_slot_first_item(n, mid)), key);

		if (c < 0 || (c == 0 && or_equal))
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

/*
 * Returns the number of slots whose key sorts before the prefix.  With `limit` 1 instead of 0, also
 * counts the keys that start with the prefix.
 */
unsigned tree_prefix_rank(const struct tree_node *n, struct span prefix, int limit);

/* Releases a reference to a node.  An unreferenced node is queued for tree_free_some(). */
void tree_drop_node(struct kv_mem *m, struct tree_node *n);
/* Frees the queued nodes: all of them, or only a limited number if m->frees_later is set. */
void tree_free_some(struct kv_mem *m);

#endif

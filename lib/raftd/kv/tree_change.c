/* tree_change: insertion and removal in the copy-on-write B+tree. */
#include <assert.h>

#include "raftd/kv/tree_node.h"

/*
 * A node with fewer than MERGE_BELOW slots is merged with a neighbor if together they have at most
 * MERGED_MAX slots.
 */
#define MERGE_BELOW (TREE_FAN / 4)
#define MERGED_MAX  (TREE_FAN * 3 / 4)

static struct tree_node *new_tree_node(struct kv_mem *m, unsigned height)
{
	struct tree_node *n = kv_mem_alloc(m, tree_node_size(height));

	if (n != NULL) {
		n->refs = 1;
		n->count = 0;
		n->height = (uint16_t)height;
		n->max = 0;
		n->items = 0;
		n->bytes = 0;
	}
	return n;
}

static uint64_t slot_max_index(const struct tree_node *n, unsigned pos)
{
	return n->height > 0 ? n->slot[pos].node->max : n->slot[pos].item->modify;
}

/* Recomputes a node's highest index, item count and size from its slots. */
static void recompute_node_totals(struct tree_node *n)
{
	n->max = 0;
	n->items = 0;
	n->bytes = 0;
	for (unsigned i = 0; i < n->count; i++) {
		n->bytes += tree_slot_bytes(n, i);
		if (slot_max_index(n, i) > n->max)
			n->max = slot_max_index(n, i);
		if (n->height > 0)
			n->items += tree_node_item_count(n->slot[i].node);
	}
}

/*
 * Updates a node's highest index after the index `removed` has left its subtree and the index
 * `added` has entered it.  `removed` is 0 if nothing was removed, or UINT64_MAX if the removed
 * index is unknown.
 */
static void update_node_max(struct tree_node *n, uint64_t removed, uint64_t added)
{
	if (added >= n->max)
		n->max = added;
	else if (removed >= n->max)
		recompute_node_totals(n);
}

/* Moves `count` slots.  The source and destination may overlap. */
static void move_slots(struct tree_node *to, unsigned to_pos, struct tree_node *from,
                       unsigned from_pos, unsigned count)
{
	memmove(&to->slot[to_pos], &from->slot[from_pos], count * sizeof(to->slot[0]));
	if (to->height > 0)
		memmove(&to->min[to_pos], &from->min[from_pos], count * sizeof(void *));
}

/*
 * Makes the node *at safe to modify, by replacing it with a copy if it is shared.  Returns the
 * node, or NULL if memory runs out.
 */
static struct tree_node *unshare_tree_node(struct kv_mem *m, struct tree_node **at)
{
	struct tree_node *n = *at;
	struct tree_node *copy;

	assert(n != NULL);
	if (n->refs == 1)
		return n;
	copy = new_tree_node(m, n->height);
	if (copy == NULL)
		return NULL;
	move_slots(copy, 0, n, 0, n->count);
	copy->count = n->count;
	copy->max = n->max;
	copy->items = n->items;
	copy->bytes = n->bytes;
	for (unsigned i = 0; i < n->count; i++)
		if (n->height > 0)
			n->slot[i].node->refs++;
		else
			n->slot[i].item->refs++;
	n->refs--;
	*at = copy;
	return copy;
}

struct tree_path {
	/* The nodes from the root to the leaf, all unshared. */
	struct tree_node *node[TREE_HEIGHT_MAX];
	unsigned pos[TREE_HEIGHT_MAX]; /* The slot taken in each node. */
	unsigned last;                 /* Position of the leaf in the path. */
	bool is_right_edge;
	/* Nodes allocated by reserve_split_nodes(). */
	struct tree_node *spare[TREE_HEIGHT_MAX + 1];
	unsigned spares;
};

/*
 * Finds the path to the leaf where `key` belongs, and unshares its nodes.  The tree must not be
 * empty.  Returns false if memory runs out.
 */
static bool find_writable_path(struct kv_mem *m, struct tree *t, struct span key,
                               struct tree_path *w)
{
	struct tree_node **at = &t->root;

	w->is_right_edge = true;
	for (w->last = 0;; w->last++) {
		struct tree_node *n = unshare_tree_node(m, at);
		unsigned rank;

		assert(w->last < TREE_HEIGHT_MAX);
		if (n == NULL)
			return false;
		w->node[w->last] = n;
		if (n->height == 0)
			break;
		rank = tree_rank(n, key, true);
		w->pos[w->last] = rank > 0 ? rank - 1 : 0;
		w->is_right_edge = w->is_right_edge && w->pos[w->last] + 1u == n->count;
		at = &n->slot[w->pos[w->last]].node;
	}
	w->pos[w->last] = tree_rank(w->node[w->last], key, false);
	return true;
}

/* Updates the smallest item and the highest index in the nodes of the path above `level`. */
static void update_ancestor_nodes(struct tree_path *w, unsigned level, uint64_t removed,
                                  uint64_t added)
{
	while (level-- > 0) {
		struct tree_node *n = w->node[level];
		unsigned pos = w->pos[level];

		n->min[pos] = tree_slot_first_item(n->slot[pos].node, 0);
		update_node_max(n, removed, added);
	}
}

/* Updates the size of each node of the path after bytes were removed from or added to its end. */
static void update_path_bytes(struct tree_path *w, uint64_t removed, uint64_t added)
{
	for (unsigned level = 0; level <= w->last; level++)
		w->node[level]->bytes = w->node[level]->bytes - removed + added;
}

/* ---- Insertion */

static void insert_slot(struct tree_node *n, unsigned pos, union tree_slot slot)
{
	assert(n->count < TREE_FAN && pos <= n->count);
	move_slots(n, pos + 1, n, pos, n->count - pos);
	n->slot[pos] = slot;
	if (n->height > 0) {
		n->min[pos] = tree_slot_first_item(slot.node, 0);
		n->items += tree_node_item_count(slot.node);
	}
	n->count++;
	n->bytes += tree_slot_bytes(n, pos);
	if (slot_max_index(n, pos) > n->max)
		n->max = slot_max_index(n, pos);
}

/*
 * Allocates a sibling for each full node from the leaf upward, and a new root if all nodes are
 * full.  This is done before any change, because a split that failed halfway would lose items.
 * Returns false if memory runs out.
 */
static bool reserve_split_nodes(struct kv_mem *m, struct tree_path *w)
{
	w->spares = 0;
	for (unsigned level = w->last; w->node[level]->count == TREE_FAN; level--) {
		w->spare[w->spares++] = new_tree_node(m, w->node[level]->height);
		if (level > 0)
			continue;
		w->spare[w->spares++] = new_tree_node(m, w->node[0]->height + 1u);
		break;
	}
	if (!m->failed)
		return true;
	while (w->spares-- > 0)
		if (w->spare[w->spares] != NULL)
			kv_mem_free(m, w->spare[w->spares],
			            tree_node_size(w->spare[w->spares]->height));
	return false;
}

/*
 * Splits a full node and inserts a slot.  The upper half moves to the new sibling `right`.  If keys
 * are appended in ascending order, nothing moves, so the nodes stay full.
 */
static void split_insert(const struct tree_path *w, unsigned level, union tree_slot slot,
                         struct tree_node *right)
{
	struct tree_node *n = w->node[level];
	unsigned pos = level == w->last ? w->pos[level] : w->pos[level] + 1;
	unsigned keep = w->is_right_edge && pos == TREE_FAN ? TREE_FAN : TREE_FAN / 2;

	right->count = (uint16_t)(TREE_FAN - keep);
	move_slots(right, 0, n, keep, right->count);
	n->count = (uint16_t)keep;
	/*
	 * An inner node needs new totals even if no slot moved, because one of its children has
	 * just been split.
	 */
	if (keep < TREE_FAN || n->height > 0)
		recompute_node_totals(n);
	recompute_node_totals(right);
	if (pos > keep || keep == TREE_FAN)
		insert_slot(right, pos - keep, slot);
	else
		insert_slot(n, pos, slot);
}

/* Inserts an item into the leaf at the end of the path, and splits full nodes from there upward. */
static void insert_item_at_path(struct tree *t, struct tree_path *w, struct kv_item *it)
{
	union tree_slot slot = {.item = it};
	unsigned level = w->last;
	uint64_t items, bytes;

	for (unsigned i = 0; i < w->spares; i++, level--) {
		struct tree_node *n = w->node[level];

		assert(w->spare[i] != NULL);
		split_insert(w, level, slot, w->spare[i]);
		slot.node = w->spare[i];
		if (level == 0) {
			/*
			 * The last spare node becomes the new root, above the old root and its
			 * sibling.
			 */
			t->root = w->spare[i + 1];
			insert_slot(t->root, 0, (union tree_slot){.node = n});
			insert_slot(t->root, 1, slot);
			return;
		}
		/*
		 * The next iteration inserts the new sibling into the parent, after the node that
		 * was split.
		 */
		w->node[level - 1]->min[w->pos[level - 1]] = tree_slot_first_item(n, 0);
	}
	/*
	 * The subtree grows by exactly one item, because a new sibling's other items were already
	 * counted.
	 */
	items = w->node[level]->items + 1;
	bytes = w->node[level]->bytes + kv_item_data_len(it);
	insert_slot(w->node[level], level == w->last ? w->pos[level] : w->pos[level] + 1, slot);
	w->node[level]->items = items;
	w->node[level]->bytes = bytes;
	for (unsigned i = 0; i < level; i++) {
		w->node[i]->items++;
		w->node[i]->bytes += kv_item_data_len(it);
	}
	update_node_max(w->node[level], 0, it->modify);
	update_ancestor_nodes(w, level, 0, it->modify);
}

struct kv_item *tree_put(struct kv_mem *m, struct tree *t, struct kv_item *it)
{
	struct kv_item *old;
	struct tree_node *leaf;
	struct tree_path w;

	if (it == NULL)
		return NULL;
	if (t->root == NULL)
		t->root = new_tree_node(m, 0);
	if (t->root == NULL || !find_writable_path(m, t, kv_item_key(it), &w)) {
		kv_item_drop(m, it);
		return NULL;
	}
	leaf = w.node[w.last];
	old = w.pos[w.last] < leaf->count ? leaf->slot[w.pos[w.last]].item : NULL;
	if (old == NULL || !span_is(kv_item_key(old), kv_item_key(it))) {
		if (reserve_split_nodes(m, &w)) {
			insert_item_at_path(t, &w, it);
			t->count++;
		} else {
			kv_item_drop(m, it);
		}
		return NULL;
	}
	leaf->slot[w.pos[w.last]].item = it;
	update_path_bytes(&w, kv_item_data_len(old), kv_item_data_len(it));
	update_node_max(leaf, old->modify, it->modify);
	update_ancestor_nodes(&w, w.last, old->modify, it->modify);
	return old;
}

/* ---- Removal */

static void remove_slot(struct tree_node *n, unsigned pos)
{
	n->count--;
	move_slots(n, pos, n, pos + 1, n->count - pos);
}

/* Merges the underfull child at `pos` with a neighbor if they fit into one node. */
static void merge_with_neighbor(struct kv_mem *m, struct tree_node *parent, unsigned pos)
{
	unsigned left_pos = pos > 0 ? pos - 1 : 0;
	struct tree_node *left;
	struct tree_node *right;

	if (parent->count < 2 ||
	    parent->slot[left_pos].node->count + parent->slot[left_pos + 1].node->count >
	        MERGED_MAX)
		return;
	left = unshare_tree_node(m, &parent->slot[left_pos].node);
	right = unshare_tree_node(m, &parent->slot[left_pos + 1].node);
	if (left == NULL || right == NULL)
		return;
	move_slots(left, left->count, right, 0, right->count);
	left->count = (uint16_t)(left->count + right->count);
	left->items += right->items;
	left->bytes += right->bytes;
	if (right->max > left->max)
		left->max = right->max;
	kv_mem_free(m, right, tree_node_size(right->height));
	remove_slot(parent, left_pos + 1);
	parent->min[left_pos] = tree_slot_first_item(left, 0);
}

/*
 * Repairs the path after a removal from its last node: frees empty nodes, merges underfull nodes,
 * and updates the cached values.
 */
static void rebalance_after_removal(struct kv_mem *m, struct tree_path *w, uint64_t removed)
{
	update_node_max(w->node[w->last], removed, 0);
	for (unsigned level = w->last; level-- > 0;) {
		struct tree_node *n = w->node[level];
		struct tree_node *child = w->node[level + 1];
		unsigned pos = w->pos[level];

		if (child->count == 0) {
			kv_mem_free(m, child, tree_node_size(child->height));
			remove_slot(n, pos);
		} else {
			n->min[pos] = tree_slot_first_item(child, 0);
			if (child->count < MERGE_BELOW)
				merge_with_neighbor(m, n, pos);
		}
		update_node_max(n, removed, 0);
	}
}

/* Removes root nodes that are empty or have only a single child. */
static void collapse_tree_root(struct kv_mem *m, struct tree *t)
{
	struct tree_node *root = t->root;

	while (root != NULL && (root->count == 0 || (root->height > 0 && root->count == 1))) {
		t->root = root->count == 0 ? NULL : root->slot[0].node;
		if (root->refs == 1) {
			kv_mem_free(m, root, tree_node_size(root->height));
		} else {
			/*
			 * The old root is shared with another tree, so only our reference moves to
			 * its child.
			 */
			root->refs--;
			if (t->root != NULL)
				t->root->refs++;
		}
		root = t->root;
	}
}

struct kv_item *tree_remove(struct kv_mem *m, struct tree *t, struct span key)
{
	struct kv_item *it = tree_find(t, key);
	struct tree_path w;

	if (it == NULL || !find_writable_path(m, t, key, &w))
		return NULL;
	remove_slot(w.node[w.last], w.pos[w.last]);
	for (unsigned level = 0; level < w.last; level++)
		w.node[level]->items--;
	update_path_bytes(&w, kv_item_data_len(it), 0);
	t->count--;
	rebalance_after_removal(m, &w, it->modify);
	collapse_tree_root(m, t);
	return it;
}

/*
 * Drops the slots of the path's last node from `from` up to, but not including, `to`.  Returns the
 * number of items that they held.
 */
static uint64_t drop_slots(struct kv_mem *m, struct tree_path *w, unsigned from, unsigned to)
{
	struct tree_node *n = w->node[w->last];
	uint64_t removed = 0;

	for (unsigned i = from; i < to; i++) {
		update_path_bytes(w, tree_slot_bytes(n, i), 0);
		removed += n->height > 0 ? tree_node_item_count(n->slot[i].node) : 1;
		if (n->height > 0)
			tree_drop_node(m, n->slot[i].node);
		else
			kv_item_drop(m, n->slot[i].item);
	}
	move_slots(n, from, n, to, n->count - to);
	n->count = (uint16_t)(n->count - (to - from));
	return removed;
}

/*
 * Follows the path to the first item with the prefix, and finds the highest node with slots that
 * hold only such items.  Drops those slots, and returns the number of items removed.
 */
static uint64_t drop_prefix_subtrees(struct kv_mem *m, struct tree_path *w, struct span prefix)
{
	bool all = false; /* True if the first key after this node has the prefix. */

	for (unsigned level = 0;; level++) {
		struct tree_node *n = w->node[level];
		unsigned from = w->pos[level];
		unsigned to;
		bool next;

		assert(n != NULL && level <= w->last);
		to = tree_prefix_rank(n, prefix, 1);
		next = from + 1u < n->count ? from + 1 < to : all;
		if (n->height > 0) {
			/*
			 * The last candidate child is fully covered only if the key after it has
			 * the prefix too.
			 */
			if (to < n->count || !all)
				to--;
			if (!next ||
			    !span_has_prefix(kv_item_key(tree_slot_first_item(n, from)), prefix))
				from++;
		}
		if (from < to) {
			w->last = level;
			return drop_slots(m, w, from, to);
		}
		all = next;
	}
}

void tree_remove_prefix(struct kv_mem *m, struct tree *t, struct span prefix)
{
	while (!m->failed) {
		struct kv_item *it = tree_first_with_prefix(t, prefix);
		struct tree_path w = {.last = 0};
		uint64_t removed;

		if (it == NULL || !find_writable_path(m, t, kv_item_key(it), &w))
			break;
		removed = drop_prefix_subtrees(m, &w, prefix);
		for (unsigned level = 0; level <= w.last; level++)
			w.node[level]->items -= w.node[level]->height > 0 ? removed : 0;
		t->count -= removed;
		rebalance_after_removal(m, &w, UINT64_MAX);
		collapse_tree_root(m, t);
	}
	tree_free_some(m);
}

/* ---- Checking invariants */

/* Returns true if a node's counts and cached values agree with its children. */
static bool tree_node_is_valid(const struct tree_node *n, bool is_root)
{
	uint64_t max = 0;
	uint64_t items = 0;
	uint64_t bytes = 0;

	if (n->refs == 0 || n->count > TREE_FAN || n->count < (is_root && n->height > 0 ? 2 : 1))
		return false;
	for (unsigned i = 0; i < n->count; i++) {
		if (n->height > 0 && (n->slot[i].node->height + 1 != n->height ||
		                      n->min[i] != tree_slot_first_item(n->slot[i].node, 0)))
			return false;
		if (slot_max_index(n, i) > max)
			max = slot_max_index(n, i);
		bytes += tree_slot_bytes(n, i);
		items += n->height > 0 ? tree_node_item_count(n->slot[i].node) : 1;
	}
	return max == n->max && items == tree_node_item_count(n) && bytes == n->bytes;
}

bool tree_check(const struct tree *t)
{
	struct tree_iter i;
	struct kv_item *before = NULL;
	uint64_t count = 0;

	tree_seek(&i, t, (struct span){"", 0});
	for (;;) {
		struct kv_item *it;

		/* Check each node when the iterator first enters it. */
		/* cppcheck-suppress arrayIndexOutOfBoundsCond ; the loop ends before h wraps. */
		for (unsigned h = i.height; h-- > 0 && i.path[h].pos == 0;)
			if (!tree_node_is_valid(i.path[h].node, h == 0))
				return false;
		it = tree_next(&i);
		if (it == NULL)
			return count == t->count;
		if (before != NULL && span_compare(kv_item_key(before), kv_item_key(it)) >= 0)
			return false;
		before = it;
		count++;
	}
}

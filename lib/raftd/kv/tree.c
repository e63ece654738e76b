#include "raftd/kv/tree.h"

#include <assert.h>

#include "raftd/kv/tree_node.h"

struct tree tree_retain(const struct tree *t)
{
	if (t->root != NULL)
		t->root->refs++;
	return *t;
}

/* Steps of freeing that are done immediately when a tree is dropped. */
#define FREE_AT_ONCE 256

/* Freeing an item costs one extra step for each VALUE_STEP bytes of its value. */
#define VALUE_STEP (32u << 10)

size_t tree_free_dead(struct kv_mem *m, size_t n)
{
	while (m->dead != NULL && n > 0) {
		struct tree_node *at = m->dead;
		struct kv_item *it;
		struct tree_node *child;
		size_t steps = 1;

		/*
		 * Release the node's slots from last to first, and then the node itself.  A child
		 * that loses its last reference goes to the front of the list and is freed before
		 * its parent.
		 */
		if (at->count == 0) {
			m->dead = at->next;
			kv_mem_free(m, at, tree_node_size(at->height));
		} else if (at->height == 0) {
			it = at->slot[--at->count].item;
			steps += it->value_len / VALUE_STEP;
			kv_item_drop(m, it);
		} else {
			child = at->slot[--at->count].node;
			tree_drop_node(m, child);
		}
		n -= steps < n ? steps : n;
	}
	return n;
}

void tree_drop_node(struct kv_mem *m, struct tree_node *n)
{
	if (--n->refs > 0)
		return;
	n->next = m->dead;
	m->dead = n;
}

void tree_free_some(struct kv_mem *m)
{
	(void)tree_free_dead(m, m->frees_later ? FREE_AT_ONCE : SIZE_MAX);
}

void tree_drop(struct kv_mem *m, struct tree *t)
{
	if (t->root != NULL)
		tree_drop_node(m, t->root);
	tree_free_some(m);
	*t = (struct tree){NULL, 0};
}

struct kv_item *tree_floor(const struct tree *t, struct span key)
{
	const struct tree_node *n = t->root;

	while (n != NULL) {
		unsigned rank = tree_rank(n, key, true);

		if (rank == 0)
			return NULL;
		if (n->height == 0)
			return n->slot[rank - 1].item;
		n = n->slot[rank - 1].node;
	}
	return NULL;
}

struct kv_item *tree_find(const struct tree *t, struct span key)
{
	struct kv_item *it = tree_floor(t, key);

	return it != NULL && span_is(kv_item_key(it), key) ? it : NULL;
}

struct kv_item *tree_first(const struct tree *t)
{
	return t->root != NULL ? tree_slot_first_item(t->root, 0) : NULL;
}

/* ---- Iteration */

/*
 * Moves the iterator to the next valid leaf position, by leaving exhausted nodes and descending
 * into the following child.
 */
static void advance_iter_to_leaf(struct tree_iter *i)
{
	while (i->height > 0) {
		struct tree_step *s = &i->path[i->height - 1];

		assert(s->node != NULL); /* Every used slot of an inner node has a child. */
		if (s->pos < s->node->count) {
			const struct tree_node *n = s->node;

			if (n->height == 0)
				return;
			i->path[i->height++] = (struct tree_step){n->slot[s->pos].node, 0};
		} else if (--i->height > 0) {
			i->path[i->height - 1].pos++;
		}
	}
}

void tree_seek(struct tree_iter *i, const struct tree *t, struct span key)
{
	const struct tree_node *n = t->root;

	i->height = 0;
	while (n != NULL) {
		unsigned rank = tree_rank(n, key, n->height > 0);

		/* In an inner node, descend into the last child that can contain the key. */
		if (n->height > 0 && rank > 0)
			rank--;
		i->path[i->height++] = (struct tree_step){n, rank};
		n = n->height > 0 ? n->slot[rank].node : NULL;
	}
	advance_iter_to_leaf(i);
}

struct kv_item *tree_next(struct tree_iter *i)
{
	struct tree_step *s;
	struct kv_item *it;

	if (i->height == 0)
		return NULL;
	s = &i->path[i->height - 1];
	it = s->node->slot[s->pos++].item;
	advance_iter_to_leaf(i);
	return it;
}

struct kv_item *tree_next_newer(struct tree_iter *i, uint64_t modify)
{
	while (i->height > 0) {
		struct tree_step *s = &i->path[i->height - 1];
		const struct tree_node *n = s->node;

		if (s->pos >= n->count) {
			if (--i->height > 0)
				i->path[i->height - 1].pos++;
		} else if (n->height == 0) {
			struct kv_item *it = n->slot[s->pos++].item;

			if (it->modify > modify)
				return it;
		} else if (n->slot[s->pos].node->max > modify) {
			i->path[i->height++] = (struct tree_step){n->slot[s->pos].node, 0};
		} else {
			s->pos++;
		}
	}
	return NULL;
}

void tree_seek_rank(struct tree_iter *i, const struct tree *t, uint64_t number)
{
	const struct tree_node *n = t->root;

	i->height = 0;
	while (n != NULL) {
		unsigned pos = 0;

		if (n->height == 0) {
			pos = number < n->count ? (unsigned)number : n->count;
		} else {
			for (; pos + 1u < n->count &&
			       number >= tree_node_item_count(n->slot[pos].node);
			     pos++)
				number -= tree_node_item_count(n->slot[pos].node);
		}
		i->path[i->height++] = (struct tree_step){n, pos};
		n = n->height > 0 ? n->slot[pos].node : NULL;
	}
	advance_iter_to_leaf(i);
}

/* ---- Prefix queries */

/*
 * Returns 0 if the key starts with `prefix`, a negative number if it sorts before all such keys, or
 * a positive number if it sorts after them.
 */
static int compare_prefix(struct span key, struct span prefix)
{
	if (key.len > prefix.len)
		key.len = prefix.len;
	return span_compare(key, prefix);
}

unsigned tree_prefix_rank(const struct tree_node *n, struct span prefix, int limit)
{
	unsigned low = 0;
	unsigned high = n->count;

	while (low < high) {
		unsigned mid = (low + high) / 2;

		if (compare_prefix(kv_item_key(tree_slot_first_item(n, mid)), prefix) < limit)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

/*
 * Returns the number of items that sort before the prefix.  With `limit` 1 instead of 0, also
 * counts the items that start with the prefix.
 */
static uint64_t count_items_before_prefix(const struct tree *t, struct span prefix, int limit)
{
	const struct tree_node *n = t->root;
	uint64_t count = 0;

	while (n != NULL) {
		unsigned rank = tree_prefix_rank(n, prefix, limit);

		if (n->height == 0)
			return count + rank;
		if (rank == 0)
			return count;
		for (unsigned i = 0; i + 1 < rank; i++)
			count += tree_node_item_count(n->slot[i].node);
		n = n->slot[rank - 1].node;
	}
	return count;
}

struct kv_item *tree_first_with_prefix(const struct tree *t, struct span prefix)
{
	struct tree_iter i;
	struct kv_item *it;

	tree_seek(&i, t, prefix);
	it = tree_next(&i);
	return it != NULL && span_has_prefix(kv_item_key(it), prefix) ? it : NULL;
}

struct tree_range tree_prefix_range(const struct tree *t, struct span prefix)
{
	return (struct tree_range){count_items_before_prefix(t, prefix, 0),
	                           count_items_before_prefix(t, prefix, 1)};
}

static uint64_t count_bytes_before_rank(const struct tree *t, uint64_t rank)
{
	struct tree_iter i;
	uint64_t bytes = 0;

	if (rank == t->count)
		return t->root != NULL ? t->root->bytes : 0;
	tree_seek_rank(&i, t, rank);
	for (unsigned level = 0; level < i.height; level++)
		for (unsigned pos = 0; pos < i.path[level].pos; pos++)
			bytes += tree_slot_bytes(i.path[level].node, pos);
	return bytes;
}

uint64_t tree_range_bytes(const struct tree *t, struct tree_range range)
{
	return count_bytes_before_rank(t, range.end) - count_bytes_before_rank(t, range.begin);
}

static void update_max_index(uint64_t *max, uint64_t v)
{
	if (v > *max)
		*max = v;
}

uint64_t tree_prefix_max_index(const struct tree *t, struct span prefix)
{
	/*
	 * At most two children of a node are only partly covered by the prefix, which bounds this
	 * stack.
	 */
	const struct tree_node *todo[2 * TREE_HEIGHT_MAX];
	unsigned n = 0;
	uint64_t max = 0;

	if (t->root != NULL)
		todo[n++] = t->root;
	while (n > 0) {
		const struct tree_node *at = todo[--n];
		unsigned begin = tree_prefix_rank(at, prefix, 0);
		unsigned end = tree_prefix_rank(at, prefix, 1);

		if (at->height == 0) {
			for (unsigned i = begin; i < end; i++)
				update_max_index(&max, at->slot[i].item->modify);
			continue;
		}
		/*
		 * If both a child and its next sibling start with a key that has the prefix, all
		 * keys of that child have it, so its cached maximum can be used.
		 */
		for (unsigned i = begin; i + 1 < end; i++)
			update_max_index(&max, at->slot[i].node->max);
		assert(n + 2 <= 2 * TREE_HEIGHT_MAX);
		if (begin > 0)
			todo[n++] = at->slot[begin - 1].node;
		if (end > begin)
			todo[n++] = at->slot[end - 1].node;
	}
	return max;
}

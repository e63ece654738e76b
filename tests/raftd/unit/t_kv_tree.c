/* tree: comparison with a sorted array, shared roots, maximum indexes, and allocation failures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "raftd/kv/tree.h"
#include "seeded.h"

static struct kv_mem mem = {.bytes_max = UINT64_MAX};

static struct span span_of(const char *p)
{
	return (struct span){p, strlen(p)};
}

static void put(struct tree *t, const char *key, uint64_t modify)
{
	struct kv_item_spec spec = {.key = span_of(key), .value = {"", 0}, .modify = modify};

	kv_item_drop(&mem, tree_put(&mem, t, kv_item_new(&mem, &spec)));
}

static void take(struct tree *t, const char *key)
{
	kv_item_drop(&mem, tree_remove(&mem, t, span_of(key)));
}

/* ---- The model: a sorted array. */

#define KEYS_MAX 4000

struct tree_model {
	size_t count;
	struct model_pair {
		char key[12];
		uint64_t modify;
	} pair[KEYS_MAX];
};

static size_t rank_of(const struct tree_model *m, const char *key)
{
	size_t i = 0;

	while (i < m->count && strcmp(m->pair[i].key, key) < 0)
		i++;
	return i;
}

static void model_put(struct tree_model *m, const char *key, uint64_t modify)
{
	size_t i = rank_of(m, key);

	if (i == m->count || strcmp(m->pair[i].key, key) != 0) {
		assert_true(m->count < KEYS_MAX);
		memmove(&m->pair[i + 1], &m->pair[i], (m->count++ - i) * sizeof(m->pair[0]));
	}
	strncpy(m->pair[i].key, key, sizeof(m->pair[i].key) - 1);
	m->pair[i].key[sizeof(m->pair[i].key) - 1] = '\0';
	m->pair[i].modify = modify;
}

static void model_take(struct tree_model *m, const char *key)
{
	size_t i = rank_of(m, key);

	if (i < m->count && strcmp(m->pair[i].key, key) == 0)
		memmove(&m->pair[i], &m->pair[i + 1], (--m->count - i) * sizeof(m->pair[0]));
}

static void model_take_prefix(struct tree_model *m, const char *prefix)
{
	size_t begin = rank_of(m, prefix);
	size_t end = begin;

	while (end < m->count && strncmp(m->pair[end].key, prefix, strlen(prefix)) == 0)
		end++;
	memmove(&m->pair[begin], &m->pair[end], (m->count - end) * sizeof(m->pair[0]));
	m->count -= end - begin;
}

static void assert_same(const struct tree *t, const struct tree_model *m)
{
	struct tree_iter i;

	assert_true(tree_check(t));
	assert_int_equal(t->count, m->count);
	tree_seek(&i, t, span_of(""));
	for (size_t n = 0; n < m->count; n++) {
		struct kv_item *it = tree_next(&i);

		assert_non_null(it);
		assert_true(span_is(kv_item_key(it), span_of(m->pair[n].key)));
		assert_int_equal(it->modify, m->pair[n].modify);
	}
	assert_null(tree_next(&i));
	assert_null(tree_next(&i));
}

static void assert_lookups(const struct tree *t, const struct tree_model *m, const char *key)
{
	size_t n = rank_of(m, key);
	bool is_there = n < m->count && strcmp(m->pair[n].key, key) == 0;
	struct kv_item *floor = tree_floor(t, span_of(key));
	struct tree_range range = tree_prefix_range(t, span_of(key));
	uint64_t max = 0;
	struct tree_iter i;

	assert_int_equal(tree_find(t, span_of(key)) != NULL, is_there);
	if (n + is_there == 0)
		assert_null(floor);
	else
		assert_true(span_is(kv_item_key(floor), span_of(m->pair[n + is_there - 1].key)));
	tree_seek(&i, t, span_of(key));
	if (n == m->count)
		assert_null(tree_next(&i));
	else
		assert_true(span_is(kv_item_key(tree_next(&i)), span_of(m->pair[n].key)));
	assert_int_equal(range.begin, n);
	tree_seek_rank(&i, t, n);
	if (n == m->count)
		assert_null(tree_next(&i));
	else
		assert_true(span_is(kv_item_key(tree_next(&i)), span_of(m->pair[n].key)));
	for (; n < m->count && strncmp(m->pair[n].key, key, strlen(key)) == 0; n++)
		max = m->pair[n].modify > max ? m->pair[n].modify : max;
	assert_int_equal(range.end, n);
	assert_int_equal(tree_prefix_max_index(t, span_of(key)), max);
}

static void random_key(char to[12], uint64_t *rand, unsigned keys)
{
	snprintf(to, 12, "%03u", (unsigned)seeded_below(rand, keys));
	/* Shorten the key, so that some keys are prefixes of others. */
	to[1 + seeded_below(rand, 3)] = '\0';
	if (seeded_below(rand, 2) == 0)
		snprintf(to + strlen(to), 6, "/%u", (unsigned)seeded_below(rand, keys));
}

static void tree_behaves_as_an_ordered_map(void **state)
{
	uint64_t rand = seeded();
	struct tree_model *m = calloc(1, sizeof(*m));

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(30); round++) {
		unsigned keys = 1 + (unsigned)seeded_below(&rand, 120);
		unsigned puts = 1 + (unsigned)seeded_below(&rand, 9);
		struct tree t = {0};

		m->count = 0;
		for (unsigned step = 0; step < 3000; step++) {
			char key[12];

			random_key(key, &rand, keys);
			/* The tree grows for 1500 steps, and then shrinks. */
			if (seeded_below(&rand, 10) < (step < 1500 ? puts : 9 - puts)) {
				uint64_t modify = seeded_below(&rand, 1000);

				put(&t, key, modify);
				model_put(m, key, modify);
			} else {
				take(&t, key);
				model_take(m, key);
			}
			random_key(key, &rand, keys);
			if (seeded_below(&rand, 500) == 0) {
				/* Remove a prefix, which may be empty. */
				key[seeded_below(&rand, 4)] = '\0';
				tree_remove_prefix(&mem, &t, span_of(key));
				model_take_prefix(m, key);
				assert_same(&t, m);
			}
			assert_lookups(&t, m, key);
			if (step % 100 == 0)
				assert_same(&t, m);
		}
		assert_same(&t, m);
		while (m->count > 0) {
			char key[12];

			memcpy(key, m->pair[seeded_below(&rand, m->count)].key, sizeof(key));
			take(&t, key);
			model_take(m, key);
			assert_true(tree_check(&t));
		}
		assert_null(t.root);
		tree_drop(&mem, &t);
	}
	assert_int_equal(mem.bytes, 0);
	free(m);
}

static void retained_version_of_a_tree_is_unaffected_by_later_changes(void **state)
{
	uint64_t rand = seeded();
	struct tree_model *old = calloc(1, sizeof(*old));
	struct tree_model *m = calloc(1, sizeof(*m));
	struct tree t = {0};

	(void)state;
	mem.frees_later = true;
	for (unsigned round = 0; round < seeded_rounds(60); round++) {
		struct tree held = tree_retain(&t);

		*old = *m;
		for (unsigned step = 0; step < 200; step++) {
			char key[12];

			random_key(key, &rand, 100);
			if (seeded_below(&rand, 150) == 0) {
				tree_remove_prefix(&mem, &t, (struct span){key, 1});
				key[1] = '\0';
				model_take_prefix(m, key);
			} else if (seeded_below(&rand, 2) == 0) {
				put(&t, key, step);
				model_put(m, key, step);
			} else {
				take(&t, key);
				model_take(m, key);
			}
		}
		assert_same(&held, old);
		assert_same(&t, m);
		/* Either version may be dropped first. */
		if (seeded_below(&rand, 2) == 0) {
			tree_drop(&mem, &t);
			t = held;
			*m = *old;
			assert_same(&t, m);
		} else {
			tree_drop(&mem, &held);
		}
	}
	tree_drop(&mem, &t);
	while (tree_free_dead(&mem, 1 + seeded_below(&rand, 100)) == 0)
		;
	mem.frees_later = false;
	assert_int_equal(mem.bytes, 0);
	free(old);
	free(m);
}

static void ascending_inserts_use_less_memory_than_descending_inserts(void **state)
{
	struct tree rising = {0};
	struct tree falling = {0};
	uint64_t of_rising;

	(void)state;
	for (unsigned i = 0; i < 20000; i++) {
		char key[12];

		snprintf(key, sizeof(key), "%08u", i);
		put(&rising, key, i);
	}
	assert_true(tree_check(&rising));
	of_rising = mem.bytes;
	for (unsigned i = 20000; i-- > 0;) {
		char key[12];

		snprintf(key, sizeof(key), "%08u", i);
		put(&falling, key, i);
	}
	assert_true(tree_check(&falling));
	/* An item takes 40 bytes here.  A full node adds 8.5 bytes per key, a half-full node 17. */
	assert_true(of_rising < UINT64_C(20000) * 50);
	assert_true(mem.bytes - of_rising > UINT64_C(20000) * 55);
	tree_drop(&mem, &rising);
	tree_drop(&mem, &falling);
	assert_int_equal(mem.bytes, 0);
}

static void underfull_nodes_are_merged(void **state)
{
	struct tree t = {0};
	uint64_t full;
	char key[12];

	(void)state;
	for (unsigned i = 0; i < 20000; i++) {
		snprintf(key, sizeof(key), "%08u", i);
		put(&t, key, i);
	}
	full = mem.bytes;
	for (unsigned i = 0; i < 20000; i++) {
		snprintf(key, sizeof(key), "%08u", i);
		if (i % 20 != 0)
			take(&t, key);
	}
	assert_true(tree_check(&t));
	assert_true(mem.bytes < full / 12);
	tree_drop(&mem, &t);
}

/* A change that runs out of memory leaves the tree intact, and frees the item it was to insert. */
static void failed_allocation_leaves_the_tree_unchanged(void **state)
{
	uint64_t rand = seeded();
	struct tree_model *m = calloc(1, sizeof(*m));
	struct tree t = {0};
	unsigned failed = 0;

	(void)state;
	for (unsigned step = 0; step < 3000; step++) {
		struct tree held = seeded_below(&rand, 3) == 0 ? tree_retain(&t) : (struct tree){0};
		bool puts = seeded_below(&rand, 3) > 0;
		char key[12];

		random_key(key, &rand, 200);
		mem.bytes_max = mem.bytes + seeded_below(&rand, 1200);
		if (puts)
			put(&t, key, step);
		else
			take(&t, key);
		mem.bytes_max = UINT64_MAX;
		if (mem.failed) {
			failed++;
			/* A removal may succeed and only skip the merge that needed memory. */
			if (!puts && tree_find(&t, span_of(key)) == NULL)
				model_take(m, key);
		} else if (puts) {
			model_put(m, key, step);
		} else {
			model_take(m, key);
		}
		mem.failed = false;
		tree_drop(&mem, &held);
		assert_same(&t, m);
	}
	assert_true(failed > 100);
	tree_drop(&mem, &t);
	assert_int_equal(mem.bytes, 0);
	free(m);
}

static void empty_tree_has_no_items(void **state)
{
	struct tree t = {0};
	struct tree_iter i;

	(void)state;
	assert_null(tree_find(&t, span_of("a")));
	assert_null(tree_first(&t));
	assert_null(tree_remove(&mem, &t, span_of("a")));
	assert_int_equal(tree_prefix_max_index(&t, span_of("")), 0);
	tree_seek(&i, &t, span_of(""));
	assert_null(tree_next(&i));
	assert_true(tree_check(&t));
	tree_drop(&mem, &t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(tree_behaves_as_an_ordered_map),
	    cmocka_unit_test(retained_version_of_a_tree_is_unaffected_by_later_changes),
	    cmocka_unit_test(ascending_inserts_use_less_memory_than_descending_inserts),
	    cmocka_unit_test(underfull_nodes_are_merged),
	    cmocka_unit_test(failed_allocation_leaves_the_tree_unchanged),
	    cmocka_unit_test(empty_tree_has_no_items),
	};

	return cmocka_run_group_tests_name("kv_tree", tests, NULL, NULL);
}

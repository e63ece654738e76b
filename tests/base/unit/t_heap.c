/* Tests the heap against a linear search for the least key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/heap.h"
#include "fail_alloc.h"
#include "seeded.h"

#define NODES 200u

static void assert_least_key_is_first(const struct heap *h, const struct heap_node *nodes,
                                      const bool *is_added)
{
	const struct heap_node *first = heap_first(h);
	uint64_t least = UINT64_MAX;
	size_t count = 0;

	for (size_t i = 0; i < NODES; i++) {
		count += is_added[i];
		if (is_added[i] && nodes[i].key < least)
			least = nodes[i].key;
	}
	assert_int_equal(h->count, count);
	assert_true(count == 0 ? first == NULL
	                       : first != NULL && is_added[first - nodes] && first->key == least);
}

static void the_least_key_is_first_after_random_changes(void **state)
{
	struct heap_node nodes[NODES] = {0};
	bool is_added[NODES] = {0};
	uint64_t rand = seeded();
	struct heap h = {0};

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		const bool takes_first = h.count > 0 && seeded_below(&rand, 4) == 0;
		const size_t i =
		    takes_first ? (size_t)(heap_first(&h) - nodes) : seeded_below(&rand, NODES);

		if (is_added[i])
			heap_remove(&h, &nodes[i]);
		else
			assert_true(heap_add(&h, &nodes[i], seeded_any_size(&rand)));
		is_added[i] = !is_added[i];
		assert_least_key_is_first(&h, nodes, is_added);
	}
	heap_done(&h);
}

static void the_order_survives_removals_from_the_middle(void **state)
{
	struct heap_node nodes[NODES] = {0};
	uint64_t rand = seeded();
	struct heap h = {0};
	uint64_t last = 0;

	(void)state;
	for (size_t i = 0; i < NODES; i++)
		assert_true(heap_add(&h, &nodes[i], seeded_below(&rand, NODES)));
	for (size_t i = 0; i < NODES; i += 2) {
		heap_remove(&h, &nodes[i]);
		heap_remove(&h, &nodes[i]); /* A second removal has no effect. */
	}
	assert_int_equal(h.count, NODES / 2);
	for (struct heap_node *first; (first = heap_first(&h)) != NULL; heap_remove(&h, first)) {
		assert_true(first->key >= last);
		last = first->key;
	}
	heap_done(&h);
}

static void adding_nodes_after_heap_reserve_allocates_no_memory(void **state)
{
	struct heap_node nodes[NODES] = {0};
	struct heap h = {0};

	(void)state;
	assert_true(heap_reserve(&h, NODES));
	fail_alloc_at(1);
	for (size_t i = 0; i < NODES; i++)
		assert_true(heap_add(&h, &nodes[i], i));
	assert_false(fail_alloc_end());
	heap_done(&h);
}

static void a_failed_allocation_leaves_the_heap_unchanged(void **state)
{
	struct heap_node nodes[NODES] = {0};
	struct heap h = {0};
	size_t count = 1;

	(void)state;
	assert_true(heap_add(&h, &nodes[0], NODES));
	fail_alloc_at(1);
	while (count < NODES && heap_add(&h, &nodes[count], NODES - count))
		count++;
	assert_true(fail_alloc_end());
	assert_int_equal(h.count, count);
	assert_ptr_equal(heap_first(&h), &nodes[count - 1]);
	heap_done(&h);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_least_key_is_first_after_random_changes),
	    cmocka_unit_test(the_order_survives_removals_from_the_middle),
	    cmocka_unit_test(adding_nodes_after_heap_reserve_allocates_no_memory),
	    cmocka_unit_test(a_failed_allocation_leaves_the_heap_unchanged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* arena: allocations are zeroed, aligned and disjoint, and oversized requests fail. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/arena.h"
#include "seeded.h"

#define PIECES 200

static void allocations_are_zeroed_aligned_and_disjoint(void **state)
{
	uint64_t rand = seeded();
	struct arena a = {0};
	unsigned char *piece[PIECES];
	size_t size[PIECES];
	struct err e;

	(void)state;
	for (size_t i = 0; i < PIECES; i++) {
		size[i] = seeded_any_size(&rand) % 9000;
		piece[i] = arena_alloc(&a, size[i], 1, &e);
		assert_non_null(piece[i]);
		assert_int_equal((uintptr_t)piece[i] % alignof(max_align_t), 0);
		for (size_t k = 0; k < size[i]; k++)
			assert_int_equal(piece[i][k], 0);
		memset(piece[i], (int)(i % 255 + 1), size[i]);
	}
	for (size_t i = 0; i < PIECES; i++)
		for (size_t k = 0; k < size[i]; k++)
			assert_int_equal(piece[i][k], i % 255 + 1);
	assert_string_equal(arena_copy(&a, "abcd", 3, &e), "abc");
	arena_done(&a);
	assert_non_null(arena_alloc(&a, 1, 1, &e));
	arena_done(&a);
}

static void oversized_allocation_fails(void **state)
{
	struct arena a = {0};
	struct err e;

	(void)state;
	assert_null(arena_alloc(&a, SIZE_MAX / 2, 3, &e));
	assert_int_equal(e.code, ENOMEM);
	assert_null(arena_alloc(&a, SIZE_MAX, 1, &e));
	arena_done(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(allocations_are_zeroed_aligned_and_disjoint),
	    cmocka_unit_test(oversized_allocation_fails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

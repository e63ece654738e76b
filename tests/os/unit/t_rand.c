/* rand: random bytes, read directly or from a pool, do not repeat. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "assert_range.h"

#include <stdlib.h>
#include <string.h>

#include "os/rand.h"

static int compare_words(const void *a, const void *b)
{
	return memcmp(a, b, 8);
}

static void exactly_the_requested_bytes_are_filled(void **state)
{
	unsigned char ored[40] = {0};
	struct err e;

	(void)state;
	/*
	 * A byte that stays 0 in 64 tries was not written.  The chance of a false alarm is 10^-154.
	 */
	for (int i = 0; i < 64; i++) {
		unsigned char p[42] = {0};

		p[0] = 0xa5;
		p[41] = 0x5a;
		assert_int_equal(rand_bytes(p + 1, 40, &e), 0);
		assert_int_equal(p[0], 0xa5);
		assert_int_equal(p[41], 0x5a);
		for (size_t k = 0; k < sizeof(ored); k++)
			ored[k] |= p[k + 1];
	}
	for (size_t k = 0; k < sizeof(ored); k++)
		assert_int_not_equal(ored[k], 0);
	assert_int_equal(rand_bytes(NULL, 0, &e), 0);
}

static void a_large_request_is_filled_to_its_end(void **state)
{
	const size_t n = 1 << 20; /* more than the kernel gives in one uninterruptible piece */
	unsigned char *p = calloc(n, 1);
	size_t zeros = 0;
	struct err e;

	(void)state;
	assert_non_null(p);
	assert_int_equal(rand_bytes(p, n, &e), 0);
	for (size_t i = 0; i < n; i++)
		zeros += p[i] == 0;
	/* 4096 expected, standard deviation 64 */
	assert_uint_in_range(zeros, 3000, 5200);
	free(p);
}

static void no_bytes_are_taken_twice_from_a_pool(void **state)
{
	enum { N = 20000 };
	unsigned char(*words)[8] = calloc(N, 8);
	struct rand_pool pool = {0};
	struct err e;

	(void)state;
	assert_non_null(words);
	for (size_t i = 0; i < N; i++) {
		const unsigned char *p = rand_pool_bytes(&pool, 8 + i % 5, &e);

		assert_non_null(p);
		assert_true(p >= pool.bytes && p + 8 + i % 5 <= pool.bytes + RAND_POOL_SIZE);
		memcpy(words[i], p, 8);
	}
	qsort(words, N, 8, compare_words);
	for (size_t i = 1; i < N; i++)
		assert_memory_not_equal(words[i - 1], words[i], 8);
	free(words);
}

static void a_pool_can_be_emptied_by_one_request_and_is_then_refilled(void **state)
{
	struct rand_pool pool = {0};
	unsigned char before[8];
	const unsigned char *p;
	struct err e;

	(void)state;
	p = rand_pool_bytes(&pool, RAND_POOL_SIZE, &e);
	assert_ptr_equal(p, pool.bytes);
	assert_int_equal(pool.left, 0);
	memcpy(before, p, 8);
	p = rand_pool_bytes(&pool, 1, &e);
	assert_non_null(p);
	assert_int_equal(pool.left, RAND_POOL_SIZE - 1);
	assert_memory_not_equal(before, pool.bytes, 8);
}

static void a_pool_that_was_initialised_again_gives_other_bytes(void **state)
{
	struct rand_pool parent = {0};
	struct rand_pool child;
	unsigned char a[16];
	unsigned char b[16];
	struct err e;

	(void)state;
	assert_non_null(rand_pool_bytes(&parent, 1, &e));
	child = parent; /* fork would make such a copy */
	rand_pool_init(&child);
	memcpy(a, rand_pool_bytes(&parent, 16, &e), 16);
	memcpy(b, rand_pool_bytes(&child, 16, &e), 16);
	assert_memory_not_equal(a, b, 16);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(exactly_the_requested_bytes_are_filled),
	    cmocka_unit_test(a_large_request_is_filled_to_its_end),
	    cmocka_unit_test(no_bytes_are_taken_twice_from_a_pool),
	    cmocka_unit_test(a_pool_can_be_emptied_by_one_request_and_is_then_refilled),
	    cmocka_unit_test(a_pool_that_was_initialised_again_gives_other_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

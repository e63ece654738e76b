#include "fail_alloc.h"

#include <errno.h>
#include <stdlib.h>

void *__real_malloc(size_t n);
void *__real_calloc(size_t n, size_t size);
void *__real_realloc(void *p, size_t n);
void *__real_reallocarray(void *p, size_t n, size_t size);
void *__real_aligned_alloc(size_t align, size_t n);

void *__wrap_malloc(size_t n);
void *__wrap_calloc(size_t n, size_t size);
void *__wrap_realloc(void *p, size_t n);
void *__wrap_reallocarray(void *p, size_t n, size_t size);
void *__wrap_aligned_alloc(size_t align, size_t n);

/* Allocations left up to and including the failing one, or 0 if none will fail. */
static thread_local uint64_t left;
static thread_local bool failed;

void fail_alloc_at(uint64_t nth)
{
	left = nth;
	failed = false;
}

bool fail_alloc_end(void)
{
	left = 0;
	return failed;
}

void *fail_alloc_spare(size_t n)
{
	void *p = __real_malloc(n);

	if (p == NULL)
		abort();
	return p;
}

static bool should_fail_allocation(void)
{
	if (left == 0 || --left > 0)
		return false;
	failed = true;
	errno = ENOMEM;
	return true;
}

void *__wrap_malloc(size_t n)
{
	return should_fail_allocation() ? NULL : __real_malloc(n);
}

void *__wrap_calloc(size_t n, size_t size)
{
	return should_fail_allocation() ? NULL : __real_calloc(n, size);
}

void *__wrap_realloc(void *p, size_t n)
{
	return should_fail_allocation() ? NULL : __real_realloc(p, n);
}

void *__wrap_reallocarray(void *p, size_t n, size_t size)
{
	return should_fail_allocation() ? NULL : __real_reallocarray(p, n, size);
}

void *__wrap_aligned_alloc(size_t align, size_t n)
{
	return should_fail_allocation() ? NULL : __real_aligned_alloc(align, n);
}

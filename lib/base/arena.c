#include "base/arena.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* Default size of a block.  Together with malloc's header, a block fits into one page. */
#define BLOCK_SIZE ((size_t)4096 - 64)
#define ALIGN      alignof(max_align_t)

struct arena_block {
	struct arena_block *next;
	size_t size;
	alignas(max_align_t) char bytes[];
};

static int arena_add_block(struct arena *a, size_t size)
{
	struct arena_block *b;

	if (size < BLOCK_SIZE)
		size = BLOCK_SIZE;
	if (size > SIZE_MAX - sizeof(*b))
		return -1;
	b = calloc(1, sizeof(*b) + size);
	if (b == NULL)
		return -1;
	b->next = a->blocks;
	b->size = size;
	a->blocks = b;
	a->left = size;
	return 0;
}

void *arena_alloc(struct arena *a, size_t count, size_t size, struct err *e)
{
	size_t n;
	const bool is_too_large = ckd_mul(&n, count, size) || n > SIZE_MAX - ALIGN;

	n = n == 0 ? ALIGN : (n + ALIGN - 1) / ALIGN * ALIGN;
	if (is_too_large || (n > a->left && arena_add_block(a, n) < 0)) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	a->left -= n;
	return a->blocks->bytes + (a->blocks->size - a->left - n);
}

char *arena_copy(struct arena *a, const char *p, size_t len, struct err *e)
{
	char *to = arena_alloc(a, len + 1, 1, e);

	if (to != NULL && len > 0)
		memcpy(to, p, len);
	return to;
}

void arena_done(struct arena *a)
{
	while (a->blocks != NULL) {
		struct arena_block *b = a->blocks;

		a->blocks = b->next;
		free(b);
	}
	a->left = 0;
}

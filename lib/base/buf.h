/*
 * buf: a growable byte buffer.
 *
 * The contents are data[0..len).  They may include any byte and are not NUL-terminated.  A zeroed
 * struct buf is an empty buffer.
 *
 * The append functions do not return errors.  If memory runs out, the buffer keeps its contents and
 * sets `failed`, so the caller can check a whole series of appends with one call of buf_ok().
 * Pointers into `data` are valid until the next append.
 */
#ifndef SHOAL_BASE_BUF_H
#define SHOAL_BASE_BUF_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"
#include "base/span.h"

struct buf {
	char *data;
	size_t len;
	size_t cap;
	bool failed; /* Set if an append has run out of memory. */
};

/* Frees the buffer's memory.  The buffer is then empty and can be used again. */
void buf_done(struct buf *b);

/*
 * Reallocates the buffer to make room for n more bytes, and returns a pointer to that room.  If out
 * of memory, sets b->failed and returns NULL.
 */
char *buf_grow(struct buf *b, size_t n);

/* Returns 0, or -1 with ENOMEM if any append has failed since the last buf_clear(). */
int buf_ok(const struct buf *b, struct err *e);

void buf_printf(struct buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Sorts a list of names that each end in a NUL, and removes duplicates.  It may set b->failed. */
void buf_sort_names(struct buf *b);
/* Returns true if such a list, sorted or not, contains the name. */
bool buf_has_name(const struct buf *b, const char *name);
/* Compares two pointers to C strings, for qsort(3) and bsearch(3). */
int compare_string_pointers(const void *a, const void *b);

/* Removes the first n bytes and moves the remaining bytes to the front. */
void buf_consume(struct buf *b, size_t n);

static inline void buf_clear(struct buf *b)
{
	b->len = 0;
	b->failed = false;
}

/*
 * Returns a pointer to room for n more bytes, or NULL if out of memory.  The caller writes there
 * and then increases b->len.
 */
static inline char *buf_reserve(struct buf *b, size_t n)
{
	return b->data != NULL && b->cap - b->len >= n ? b->data + b->len : buf_grow(b, n);
}

static inline void buf_add(struct buf *b, const void *p, size_t n)
{
	char *to = buf_reserve(b, n);

	if (to == NULL || n == 0)
		return;
	memcpy(to, p, n);
	b->len += n;
}

static inline void buf_add_str(struct buf *b, const char *s)
{
	buf_add(b, s, strlen(s));
}

static inline void buf_add_char(struct buf *b, char c)
{
	buf_add(b, &c, 1);
}

/* Returns the contents of the buffer.  The span is valid until the buffer changes. */
static inline struct span buf_span(const struct buf *b)
{
	return (struct span){b->data, b->len};
}

#endif

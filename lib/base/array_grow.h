/*
 * array_grow: grows an array and fills the new elements with zeros.
 *
 * A failure is recorded in a flag, so a caller that grows several arrays together has to check only
 * once.  Pure.
 */
#ifndef SHOAL_BASE_ARRAY_GROW_H
#define SHOAL_BASE_ARRAY_GROW_H

#include <stddef.h>

/*
 * Grows an array from `from` to `to` elements of `size` bytes, and returns its new address.  The
 * array must be NULL or come from malloc(3).  If out of memory, returns the unchanged array and
 * sets *failed.  The flag is never cleared.
 */
void *array_grow(void *array, size_t from, size_t to, size_t size, bool *failed);

#endif

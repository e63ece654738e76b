/*
 * fail_alloc: makes a chosen memory allocation fail.
 *
 * In test programs, the linker's --wrap (see the Makefile) redirects malloc, calloc, realloc,
 * reallocarray and aligned_alloc to this module.  That covers calls in lib/ and in the test itself,
 * but not those inside libc.  Each thread has its own count.
 */
#ifndef SHOAL_TESTS_LIB_FAIL_ALLOC_H
#define SHOAL_TESTS_LIB_FAIL_ALLOC_H

#include <stddef.h>
#include <stdint.h>

/*
 * Makes the nth allocation from now fail, and no other.  1 is the next allocation, and 0 disables
 * failures.
 */
void fail_alloc_at(uint64_t nth);

/* Allocates memory for the test's own use.  The call is not counted and never fails. */
void *fail_alloc_spare(size_t n);

/* Disables failures.  Returns true if an allocation has failed since fail_alloc_at(). */
bool fail_alloc_end(void);

#endif

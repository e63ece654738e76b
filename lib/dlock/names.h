/*
 * names: parses the comma-separated list of locks that one command needs, such as "a,b,c".
 *
 * The names are sorted bytewise, and the locks are acquired in that order regardless of how the
 * user wrote them.  This prevents a deadlock in which two processes each hold a lock that the other
 * is waiting for.
 */
#ifndef SHOAL_DLOCK_NAMES_H
#define SHOAL_DLOCK_NAMES_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"

#define LOCK_NAMES_MAX 16

struct lock_names {
	size_t count;
	/* Sorted names without duplicates, each validated by lock_check_name(). */
	const char *name[LOCK_NAMES_MAX];
	struct buf text;
};

/*
 * Parses a comma-separated list of lock names into *n, which the caller frees with
 * lock_names_done().  Fails with EINVAL if the list is invalid.
 */
int lock_names_parse(struct lock_names *n, const char *list, struct err *e);
void lock_names_done(struct lock_names *n);

/*
 * For a directory store, where a name can be a path: sorts such names by their real paths, and
 * keeps one name for each file.
 */
void lock_names_order_paths(struct lock_names *n);

#endif

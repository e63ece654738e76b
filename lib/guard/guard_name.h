/*
 * guard_name: the names of breakers, retry budgets and rate limits, and their files in a directory.
 */
#ifndef SHOAL_GUARD_GUARD_NAME_H
#define SHOAL_GUARD_GUARD_NAME_H

#include "base/buf.h"
#include "base/state_name.h"

/*
 * Checks that a name consists of parts that state_name_check() accepts, joined by '/', and has at
 * most STATE_NAME_MAX characters.  Fails with EINVAL otherwise.
 */
int guard_name_check(const char *name, struct err *e);

/*
 * A guard's file has its name, with '+' in place of each '/', and a suffix.  state_file accepts
 * only the first part as a name, so the other parts belong to the ending.
 */
struct guard_file {
	char name[STATE_NAME_MAX + 16];
	char first_part[STATE_NAME_MAX + 1];
};

struct guard_file guard_file_of(const char *name, const char *suffix);

/* These work like the functions of os/lock/state_file.h, for the name of a guard. */
int guard_file_open(int dir, const char *name, const char *suffix, bool create, struct err *e);
bool guard_file_read(int dir, const char *name, const char *suffix, void *p, size_t size);
int guard_file_list(int dir, const char *suffix, struct buf *ret, struct err *e);

#endif

/*
 * writers: which users can write a file or directory, besides us and root, by its owner and mode.
 *
 * The group's bits include the access control list.  A group with us as its only member, which many
 * systems create for each user, does not count.  Members are also the users whose primary group it
 * is; a directory service that does not list its users hides them.
 */
#ifndef SHOAL_OS_ACCESS_WRITERS_H
#define SHOAL_OS_ACCESS_WRITERS_H

#include <sys/stat.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"

/* WRITERS_DATABASE is for a store on a server, whose users are not known here. */
enum writers_scope { WRITERS_US, WRITERS_USER, WRITERS_GROUP, WRITERS_ALL, WRITERS_DATABASE };

struct writers { /* A zeroed struct means that no other user can write. */
	enum writers_scope scope;
	uid_t user;  /* Set for WRITERS_USER. */
	gid_t group; /* Set for WRITERS_GROUP. */
};

/*
 * Adds the users who can write one more file.  *w describes the widest set of writers seen so far.
 */
void writers_add(struct writers *w, const struct stat *st);

/*
 * Adds the writers of a directory and of all directories above it, because these users could
 * replace it.  A parent directory with the sticky bit counts only its owner.
 */
int writers_add_path(struct writers *w, const char *path, struct err *e);

/* Appends a description of the writers: "user 'ann'", "the group 'shop'" or "everybody". */
void writers_put(struct buf *to, const struct writers *w);

#endif

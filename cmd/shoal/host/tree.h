/*
 * tree: copies and checks directories that other users may change concurrently.
 *
 * All functions work on descriptors and do not follow symbolic links.
 */
#ifndef SHOAL_CMD_SHOAL_HOST_TREE_H
#define SHOAL_CMD_SHOAL_HOST_TREE_H

#include "base/err.h"
#include "host/account.h"
#include "host/store.h"
#include "os/access/writers.h"

/* An open directory, and the user with whose rights it is accessed (NULL for our own). */
struct tree_dir {
	int fd;
	const struct account *as;
};

#define TREE_SUM_SIZE 65

/* tree_each() calls such a function for each entry of a directory, and stops if it returns -1. */
typedef int tree_name_fn(int dir, const char *name, void *arg, struct err *e);
int tree_each(int dir, tree_name_fn *fn, void *arg, struct err *e);

/* Creates a directory with mode 0700, and opens it. */
int tree_make_dir(int parent, const char *name, struct err *e);

/*
 * Copies at most the first `size` bytes of a file and computes their checksum.  If `to` is -1, only
 * the checksum is computed.  The caller has to sync the copy.
 */
int tree_copy_bytes(int from, int to, off_t size, char ret_sum[TREE_SUM_SIZE], struct err *e);

/*
 * Copies the backup of an event store.  A file that is identical in the backup `previous` is
 * hard-linked from there instead of copied.  `previous` may be -1.
 */
int tree_copy_events(struct tree_dir from, struct tree_dir to, int previous, struct err *e);

/*
 * Hard-links the files of an event store's backup into `to`.  Files that cannot be linked are
 * skipped.
 */
void tree_link_events(int from, int to);

/*
 * Adds to *w the users who could have modified a backup.  Segments are skipped, because checksums
 * protect them.
 */
int tree_add_writers(struct writers *w, int backup, struct err *e);

/* Returns a path to an open directory that no other user can redirect, for tools that we start. */
const char *tree_safe_path(int dir);

/* Returns the path of an open file, with symbolic links resolved. */
const char *tree_real_path(int fd);

#endif

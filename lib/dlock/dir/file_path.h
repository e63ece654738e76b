/*
 * file_path: locks the file that a name beginning with "/" or "./" refers to, as flock(1) does.
 *
 * Such a lock is an ordinary lock of the store plus a flock(2) on the file, which is never written.
 * The ordinary lock is named after the file's real path, so all spellings share their holders,
 * waiters and tokens.  Notes and runs belong to the name as it was written.
 *
 * A process that cannot get both locks gives up both before it waits, so waiters cannot deadlock.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_PATH_H
#define SHOAL_DLOCK_DIR_FILE_PATH_H

#include "dlock/dir/file_impl.h"

/*
 * Sets f->lock.real_path if the lock's name is a path.  A missing file is created, unless the
 * handle describes no holder and therefore serves only queries.
 */
int file_path_resolve(struct dir_lock *f, struct err *e);

/* Returns 1 if the file was locked or the name is no path, 0 if it is busy, or -1 on error. */
int file_path_try_lock(struct dir_lock *f, enum file_lock kind, struct err *e);

#endif

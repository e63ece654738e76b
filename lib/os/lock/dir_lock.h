/* dir_lock: lets only one process at a time work on a directory. */
#ifndef SHOAL_OS_LOCK_DIR_LOCK_H
#define SHOAL_OS_LOCK_DIR_LOCK_H

#include "base/err.h"

#define DIR_LOCK_BUSY 1300 /* Error code for struct err: another process holds the lock. */

/*
 * Locks an open directory by locking the file named "lock" in it, and writes our pid into that file
 * for people to read.  Returns the lock's descriptor, which the caller closes to release the lock,
 * or -1 on error.  `path` and `program` are used only in the error message.
 */
int dir_lock(int dir, const char *path, const char *program, struct err *e);

#endif

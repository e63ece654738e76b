/*
 * fence: stores the greatest fencing token that a resource has seen, so that a late write from a
 * process that has lost its lock is refused.
 *
 * A fence is a file of two slots (dlock/file_slot.h), of which the slot with the greater token
 * is current.  Each fence protects one resource and accepts the tokens of one lock.  An admitted
 * process keeps the file locked until it closes the descriptor, so a newer holder cannot enter
 * while an older holder is still writing.
 */
#ifndef SHOAL_DLOCK_FENCE_H
#define SHOAL_DLOCK_FENCE_H

#include <errno.h>
#include <stdint.h>

#include "base/err.h"
#include "os/file.h"

#define FENCE_STALE  1403 /* The fence has already seen a greater token. */
/* This process has inherited the lock on a replaced fence file, and would wait for itself. */
#define FENCE_NESTED EDEADLK

/*
 * `dlock fence` keeps a symbolic link to each fence file in this state directory, so that backups
 * can find the files.
 */
#define FENCE_LIST_DIR    "fence"
#define FENCE_LINK_SUFFIX ".fence"

/*
 * Locks the fence file, creating it if necessary, and checks and records `token`.  Returns the
 * locked descriptor once the token is on disk.  If the file was removed or replaced while a process
 * held it, this also waits for that process.  Fails with FENCE_STALE, FENCE_NESTED, LOCK_DAMAGED,
 * or a system error.
 */
int fence_enter(const struct io *io, const char *path, uint64_t token, struct err *e);

/*
 * Reads the recorded token without locking the file; a new fence has token 0.  Fails with
 * LOCK_DAMAGED if the file is not a fence.
 */
int fence_read(int fd, uint64_t *ret_token, struct err *e);

#endif

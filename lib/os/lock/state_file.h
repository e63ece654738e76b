/*
 * state_file: a small file that the processes of a user share and change in turns.
 *
 * The lock is held for some microseconds, never while a command runs.  The file is written as a
 * whole by one call, within one page, so a process may be killed at any moment.  Nothing is synced:
 * a power cut may leave the file as it was before, or damaged.
 */
#ifndef SHOAL_OS_LOCK_STATE_FILE_H
#define SHOAL_OS_LOCK_STATE_FILE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/state_name.h"

#define STATE_FILE_MAX 4096

/*
 * Opens the file NAME + `ending` in a directory and returns its descriptor, which the caller closes
 * with file_close().  Fails with ENOENT if the file is missing and `create` is false, or with
 * EOPNOTSUPP on a network file system.
 */
int state_file_open(int dir, const char *name, const char *ending, bool create, struct err *e);

/*
 * Appends the sorted names of all state files with the given ending.  Each name has the ending
 * removed and is followed by a NUL.
 */
int state_file_list(int dir, const char *ending, struct buf *ret, struct err *e);
/* `decode` may rewrite each name in place, and returns false to leave the name out. */
int state_file_list_decoded(int dir, const char *ending, bool (*decode)(char *name),
                            struct buf *ret, struct err *e);

/*
 * Locks the file and reads at most `size` bytes.  Returns their number, which is 0 for a new file.
 * If a stopped process holds the lock, this fails with ETIMEDOUT at deadline_ns of clock_mono_ns(),
 * but after at least 0.1 and at most 5 seconds.  The file is not locked after a failure.
 */
int state_file_lock(int fd, void *p, size_t size, int64_t deadline_ns, struct err *e);

/* Writes the new contents, unless p is NULL, and unlocks the file even if the write fails. */
int state_file_unlock(int fd, const void *p, size_t size, struct err *e);

/* Reads a state file under its lock.  Returns false if it is missing, unreadable or too short. */
bool state_file_read(int dir, const char *name, const char *ending, void *p, size_t size);

#endif

/*
 * pipe_lock: lets processes that share a pipe or a socket take turns at writing.
 *
 * The kernel keeps only writes of up to PIPE_BUF bytes in one piece.  Longer lines stay whole if
 * all writers hold this lock while they write.  It is an advisory lock of fcntl(2), so it is
 * released when its process ends.  Where it cannot be had, callers proceed without it.
 */
#ifndef SHOAL_OS_LOCK_PIPE_LOCK_H
#define SHOAL_OS_LOCK_PIPE_LOCK_H

#include <stddef.h>

#define PIPE_LOCK_FAILURES_MAX 5000

/* A zeroed lock is not held. */
struct pipe_lock {
	bool is_held;
	int failures; /* Failed attempts since the lock was last held. */
};

/*
 * Call this when the descriptor is writable.  Returns true if the caller may write, and false after
 * a millisecond if it has to try again.  A holder that leaves a writable pipe unused for several
 * seconds has probably been stopped, and is ignored from then on.
 */
bool pipe_lock_try(struct pipe_lock *l, int fd);

void pipe_lock_release(struct pipe_lock *l, int fd);

/* Releases the lock, or the place in the queue of a caller that stops trying. */
void pipe_lock_cancel(struct pipe_lock *l, int fd);

/* Writes all bytes under the lock, however long that takes.  Returns 0, or -1 with errno. */
int pipe_lock_write(int fd, const void *p, size_t n);

#endif

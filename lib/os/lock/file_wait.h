/*
 * file_wait: waits for a file lock and for other events at the same time.
 *
 * The kernel queues processes that wait in fcntl(2), but a process that waits there cannot wait for
 * anything else.  So a small helper process waits, on a copy of the descriptor: a lock belongs to
 * the open file, so once the helper has ended, the lock is ours.  There is no polling, and locks
 * are granted in order of arrival.  The helper ends with us.
 */
#ifndef SHOAL_OS_LOCK_FILE_WAIT_H
#define SHOAL_OS_LOCK_FILE_WAIT_H

#include "os/file.h"

/*
 * Waits for a lock until a time of clock_mono_ns() or WAIT_FOREVER.  Returns 1 if we got the lock,
 * 0 at the deadline, or -1 on error.  Without a helper process, a suspended caller cannot take the
 * lock.  Other threads must block all signals, because a real-time signal ends the wait.
 */
int file_lock_until(int fd, off_t byte, enum file_lock kind, int64_t deadline_ns, struct err *e);

/* A lock wait in a helper process.  A zeroed struct means that no wait is in progress. */
struct file_wait {
	pid_t pid;
	int pidfd; /* Becomes readable when the wait is over. */
};

/* Starts waiting for a lock in a helper process.  The caller must call file_wait_end() later. */
int file_wait_start(struct file_wait *w, int fd, off_t byte, enum file_lock kind, struct err *e);

/*
 * Stops waiting.  The lock may have been granted at the last moment, so the caller must either
 * confirm it with file_try_lock() or release it with file_unlock().  Fails with ENOLCK if the
 * helper could not wait for the lock; a retry would fail, too.
 */
int file_wait_end(struct file_wait *w, struct err *e);

#endif

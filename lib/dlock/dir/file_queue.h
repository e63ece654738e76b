/*
 * file_queue: serves the waiters for a lock file in the order of their arrival.
 *
 * The kernel gives a free lock to whichever process requests it at that moment.  For a fair order,
 * each waiter locks one byte of the lock file, at an offset that is its arrival time, and yields to
 * the waiters at lower offsets.  When a waiter gives up or dies, the kernel unlocks its byte.  A
 * suspended waiter keeps its byte, but later waiters pass it until it is resumed.  They find its
 * state in /proc, so this works only for the same user in the same container.  A waiter that is
 * suspended just as it gets the lock keeps it, although `dlock who` may name the previous holder.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_QUEUE_H
#define SHOAL_DLOCK_DIR_FILE_QUEUE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

struct dir_lock;

struct file_queue {
	off_t base;          /* Offset at which the byte range of this queue starts. */
	off_t own_byte;      /* Offset of our byte, or 0 if we are not in the queue. */
	off_t previous_byte; /* Offset of the previous waiter's byte, or 0 if we are the first. */
	pid_t previous_pid;  /* Process id of the previous waiter, or 0 if it is unknown. */
	bool is_first;       /* We were found to be the first, which lasts until we leave. */
};

/*
 * Locks SLOT_BYTE, which a slow disk or a stopped process can keep locked for a long time.  Returns
 * 1 on success, 0 at the deadline (a time of clock_mono_ns()), or -1 on error.
 */
int file_queue_lock_slot(int fd, int64_t deadline_ns, struct err *e);

/*
 * Joins the queue unless we are already in it.  Returns 1 if we are the first waiter, 0 if not, or
 * -1 on error.  After a result of 0, q->previous_byte is the byte to wait for, or 0 if the deadline
 * passed before we could join.
 */
int file_queue_is_first(struct file_queue *q, int fd, int64_t deadline_ns, struct err *e);

/* Moves q->previous_byte past suspended waiters.  Returns true if we are then the first waiter. */
bool file_queue_pass_suspended(struct file_queue *q, const struct dir_lock *f);

/* Waits until the previous waiter has left or is suspended, or until the deadline. */
int file_queue_wait(const struct file_queue *q, int fd, int64_t deadline_ns, struct err *e);

/* Returns the time of clock_boot_ns() at which we joined, or the current time if we have not. */
uint64_t file_queue_arrival_ns(const struct file_queue *q);

void file_queue_leave(struct file_queue *q, int fd);

#endif

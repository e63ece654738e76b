/*
 * wait: the event loop of one-shot tools: polls a few descriptors until one is ready or a deadline
 * passes.
 *
 * Descriptors are pipes, sockets, the one of a struct sig, or a pidfd, which is readable when its
 * process has ended.  Deadlines are absolute times of clock_mono_ns(), so that a loop that is woken
 * often keeps its deadline.
 */
#ifndef SHOAL_OS_WAIT_H
#define SHOAL_OS_WAIT_H

#include <poll.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"

#define WAIT_FOREVER INT64_MAX /* no deadline */

/* Returns the deadline that is timeout_ms from now, or WAIT_FOREVER if timeout_ms is negative. */
int64_t wait_deadline_ms(int64_t timeout_ms);

/*
 * Waits until a descriptor is ready.  Returns the number of ready descriptors like poll(2), 0 if
 * the deadline has passed, or -1 on error.  With a deadline in the past it polls once.  An fd of -1
 * is ignored.
 */
int wait_ready(struct pollfd *fds, size_t count, int64_t deadline_ns, struct err *e);

/* Pauses until the deadline, for callers that have no use for an error of wait_ready(). */
void wait_pause(int64_t deadline_ns);

/*
 * Waits for a descriptor to become readable.  Returns 1 if it is readable, 0 at the deadline, or -1
 * on error.
 */
int wait_readable(int fd, int64_t deadline_ns, struct err *e);

/*
 * Returns false if the descriptor is still full at the deadline, or after 250 ms if that is later.
 * With WAIT_FOREVER it returns true at once, and the write does the waiting.
 */
bool wait_until_writable(int fd, int64_t deadline_ns);

/* Calls read(2), and repeats the call if a signal interrupts it. */
ssize_t wait_read(int fd, void *p, size_t n);

/*
 * Writes all bytes, continuing after short writes.  Waits after EAGAIN, because another process
 * that shares the descriptor may have made it non-blocking.  Returns 0, or -1 with errno set.
 */
int wait_write(int fd, const void *p, size_t n);

/*
 * Lets a pipe hold at least `bytes`, so that its writer waits less often.  Does nothing if the
 * descriptor is not a pipe or the system refuses, because a smaller pipe works too.
 */
void wait_enlarge_pipe(int fd, int bytes);

/*
 * Creates a close-on-exec timer descriptor, which becomes readable at a time that wait_set_timer()
 * sets.  The time is that of clock_boot_ns(), which keeps running while the machine is suspended.
 * A new timer is not set, and INT64_MAX means never.
 */
int wait_open_timer(struct err *e);
int wait_set_timer(int timer, int64_t boot_ns, struct err *e);

/* Returns a close-on-exec pidfd for a process.  Fails with ESRCH if there is no such process. */
int wait_open_pid(pid_t pid, struct err *e);

#endif

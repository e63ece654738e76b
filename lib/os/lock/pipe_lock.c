#include "os/lock/pipe_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>

#include "os/wait.h"

#define RETRY_MS 1

/* The next writer holds BYTE_NEXT while it waits, so a busy writer cannot take every turn. */
enum lock_byte { BYTE_WRITER, BYTE_NEXT };

/*
 * Locks or unlocks a byte without waiting.  Returns false only if another process has locked the
 * byte.
 */
static bool set_lock(int fd, enum lock_byte byte, short type)
{
	struct flock lock = {.l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};

	return fcntl(fd, F_SETLK, &lock) == 0 || (errno != EAGAIN && errno != EACCES);
}

bool pipe_lock_try(struct pipe_lock *l, int fd)
{
	if (l->is_held)
		return true;
	if (set_lock(fd, BYTE_NEXT, F_WRLCK) && set_lock(fd, BYTE_WRITER, F_WRLCK)) {
		*l = (struct pipe_lock){.is_held = true};
	} else if (l->failures < PIPE_LOCK_FAILURES_MAX) {
		l->failures++;
		(void)poll(NULL, 0, RETRY_MS);
		return false;
	}
	(void)set_lock(fd, BYTE_NEXT, F_UNLCK);
	return true;
}

void pipe_lock_release(struct pipe_lock *l, int fd)
{
	if (l->is_held)
		(void)set_lock(fd, BYTE_WRITER, F_UNLCK);
	l->is_held = false;
}

void pipe_lock_cancel(struct pipe_lock *l, int fd)
{
	if (l->failures > 0)
		(void)set_lock(fd, BYTE_NEXT, F_UNLCK);
	pipe_lock_release(l, fd);
}

int pipe_lock_write(int fd, const void *p, size_t n)
{
	struct pollfd writable = {.fd = fd, .events = POLLOUT};
	struct pipe_lock lock = {0};
	int result, code;

	while (!pipe_lock_try(&lock, fd))
		(void)poll(&writable, 1, -1);
	result = wait_write(fd, p, n);
	code = errno;
	pipe_lock_release(&lock, fd);
	errno = code;
	return result;
}

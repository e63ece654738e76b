/* file_lock: the byte locks of os/file.h. */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/param.h>
#include <time.h>

#include "os/clock.h"
#include "os/file.h"

#define LOCK_PAUSE_MIN_NS (CLOCK_NS_PER_MS / 5)
#define LOCK_PAUSE_MAX_NS (10 * CLOCK_NS_PER_MS)

static int lock_once(int fd, int op, short type, off_t byte)
{
	struct flock l = {
	    .l_type = type,
	    .l_whence = SEEK_SET,
	    .l_start = byte,
	    .l_len = 1,
	};
	const int kind = type == F_UNLCK ? LOCK_UN : type == F_RDLCK ? LOCK_SH : LOCK_EX;

	if (byte == FILE_FLOCK)
		return flock(fd, op == F_OFD_SETLK ? kind | LOCK_NB : kind);
	return fcntl(fd, op, &l);
}

static int lock_retrying_eintr(int fd, int op, short type, off_t byte)
{
	int r;

	do
		r = lock_once(fd, op, type, byte);
	while (r < 0 && errno == EINTR);
	return r;
}

static short lock_type(enum file_lock kind)
{
	return kind == FILE_LOCK_SHARED ? F_RDLCK : F_WRLCK;
}

int file_try_lock(int fd, off_t byte, enum file_lock kind, struct err *e)
{
	if (lock_retrying_eintr(fd, F_OFD_SETLK, lock_type(kind), byte) == 0)
		return 1;
	if (errno == EAGAIN || errno == EACCES)
		return 0;
	return err_sys(e, "lock byte %lld", (long long)byte);
}

static int poll_for_lock(int fd, off_t byte, enum file_lock kind, int64_t timeout_ms, struct err *e)
{
	const int64_t began_ns = clock_boot_ns();
	int r;

	for (int64_t pause_ns = LOCK_PAUSE_MIN_NS; (r = file_try_lock(fd, byte, kind, e)) == 0;
	     pause_ns = MIN(2 * pause_ns, LOCK_PAUSE_MAX_NS)) {
		if ((clock_boot_ns() - began_ns) / CLOCK_NS_PER_MS >= timeout_ms)
			return err_set(e, ETIMEDOUT, "lock byte %lld: held by another process",
			               (long long)byte);
		(void)nanosleep(&(struct timespec){.tv_nsec = pause_ns}, NULL);
	}
	return r < 0 ? -1 : 0;
}

int file_lock(int fd, off_t byte, enum file_lock kind, int64_t timeout_ms, struct err *e)
{
	if (timeout_ms >= 0)
		return poll_for_lock(fd, byte, kind, timeout_ms, e);
	if (lock_retrying_eintr(fd, F_OFD_SETLKW, lock_type(kind), byte) < 0)
		return err_sys(e, "lock byte %lld", (long long)byte);
	return 0;
}

int file_lock_or_signal(int fd, off_t byte, enum file_lock kind, struct err *e)
{
	if (lock_once(fd, F_OFD_SETLKW, lock_type(kind), byte) < 0)
		return err_sys(e, "lock byte %lld", (long long)byte);
	return 0;
}

static off_t find_conflicting_lock(int fd, enum file_lock kind, off_t from, off_t to)
{
	struct flock l = {
	    .l_type = lock_type(kind),
	    .l_whence = SEEK_SET,
	    .l_start = from,
	    .l_len = to - from, /* A length of 0 would mean "to the end of the file". */
	};

	if (to <= from || fcntl(fd, F_OFD_GETLK, &l) < 0 || l.l_type == F_UNLCK)
		return -1;
	return l.l_start > from ? l.l_start : from;
}

off_t file_find_locked(int fd, off_t from, off_t to)
{
	return find_conflicting_lock(fd, FILE_LOCK_EXCLUSIVE, from, to);
}

off_t file_find_locked_exclusively(int fd, off_t from, off_t to)
{
	return find_conflicting_lock(fd, FILE_LOCK_SHARED, from, to);
}

bool file_is_locked(int fd, off_t byte)
{
	return file_find_locked(fd, byte, byte + 1) >= 0;
}

bool file_is_locked_exclusively(int fd, off_t byte)
{
	return file_find_locked_exclusively(fd, byte, byte + 1) >= 0;
}

void file_unlock(int fd, off_t byte)
{
	(void)lock_retrying_eintr(fd, F_OFD_SETLK, F_UNLCK, byte);
}

void file_unlock_all(int fd)
{
	(void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_UNLCK, .l_whence = SEEK_SET});
}

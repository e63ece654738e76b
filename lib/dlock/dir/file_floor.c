#include "dlock/dir/file_floor.h"

#include <fcntl.h>

#include "base/text.h"
#include "dlock/error.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/mount/tmpfiles.h"

#define FLOOR_SIZE_MAX 64
/* World-readable, because the store's owner must be able to read a floor that root wrote. */
#define FLOOR_MODE     0644

int file_floor_read(int dir, uint64_t *ret, struct err *e)
{
	struct buf text = {0};
	struct stat st;
	int r;

	*ret = 0;
	/* Most stores have no floor, and this check runs for every token. */
	if (fstatat(dir, FILE_FLOOR_NAME, &st, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
		return 0;
	r = untrusted_read(dir, FILE_FLOOR_NAME, FLOOR_SIZE_MAX, &text, e);
	if (text.len > 0 && text.data[text.len - 1] == '\n')
		text.len--;
	if ((r < 0 && e->code == EFBIG) ||
	    (text.len > 0 && text_get_u64(text.data, text.len, 0, UINT64_MAX, ret, e) < 0))
		r = err_set(e, LOCK_DAMAGED,
		            "'" FILE_FLOOR_NAME "' does not hold a number; write one into it "
		            "that is at least the greatest token in use");
	buf_done(&text);
	return r;
}

/*
 * Opens and locks the floor file, and returns its descriptor.  Retries if another writer replaced
 * the file while we waited for the lock.
 */
static int lock_floor_file(const struct io *io, int dir, struct err *e)
{
	for (;;) {
		int fd = untrusted_open(io, dir, FILE_FLOOR_NAME, O_RDWR | O_CREAT, FLOOR_MODE, e);
		struct stat st, named;
		int r;

		if (fd < 0)
			return -1;
		r = file_lock(fd, 0, FILE_LOCK_EXCLUSIVE, -1, e);
		if (r == 0 && (fstat(fd, &st) < 0 || fstatat(dir, FILE_FLOOR_NAME, &named, 0) < 0))
			r = err_sys(e, "stat '" FILE_FLOOR_NAME "'");
		else if (r == 0 && st.st_ino == named.st_ino)
			return fd;
		file_close(io, fd);
		if (r < 0)
			return -1;
	}
}

int file_floor_raise(const struct io *io, int dir, uint64_t floor, struct err *e)
{
	char text[TEXT_U64_LEN + 1];
	int fd = lock_floor_file(io, dir, e);
	uint64_t old;
	int r;

	if (fd < 0)
		return -1;
	r = file_floor_read(dir, &old, e);
	if (r == 0) {
		/* A higher floor is written again because it may not be on disk yet. */
		size_t len = text_put_u64(text, old > floor ? old : floor);

		text[len++] = '\n';
		r = file_replace(io, dir, FILE_FLOOR_NAME, text, len, FLOOR_MODE | TMPFILES_KEEP,
		                 e);
	}
	file_close(io, fd);
	return r;
}

int file_floor_start_at_clock(const char *path, struct err *e)
{
	int dir, r;

	if (io_os.mkdirat(AT_FDCWD, path, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", path);
	dir = file_open_dir(&io_os, AT_FDCWD, path, e);
	if (dir < 0)
		return -1;
	r = file_floor_raise(&io_os, dir, (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS), e);
	file_close(&io_os, dir);
	return r < 0 ? err_wrap(e, "'%s'", path) : 0;
}

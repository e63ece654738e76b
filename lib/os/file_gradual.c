#include "os/file_gradual.h"

#include <fcntl.h>
#include <signal.h>

/*
 * The kernel grants a write lease only if the file is not open elsewhere.  A broken lease raises
 * SIGIO, which would end the process, so SIGURG is selected, which is ignored by default.
 */
bool file_is_only_open_here(int fd)
{
	return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
	       fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

static void close_keeping_errno(const struct io *io, int fd)
{
	int saved = errno;

	file_close(io, fd);
	errno = saved;
}

static int shrink_unlinked_file(const struct io *io, int dir, int fd)
{
	struct stat st;
	int own_dir;
	int r;

	if (fstat(fd, &st) < 0 || st.st_nlink > 0 || st.st_size <= 2 * FILE_GRADUAL_STEP ||
	    !file_is_only_open_here(fd))
		return 0;
	/*
	 * Without this sync, a power loss could bring back the name with a truncated file.  The
	 * directory is opened again, because an error is reported only once per open file, and
	 * another thread that syncs `dir` must see it too.
	 */
	own_dir = io->openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
	if (own_dir < 0)
		return 0;
	r = io->fsync(own_dir);
	close_keeping_errno(io, own_dir);
	for (off_t size = st.st_size - FILE_GRADUAL_STEP; r == 0 && size > 0;
	     size -= FILE_GRADUAL_STEP)
		if (io->ftruncate(fd, size) < 0)
			break;
	return r;
}

int file_unlink_gradually(const struct io *io, int dir, const char *name)
{
	int fd = io->openat(dir, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
	int r = io->unlinkat(dir, name);

	if (r == 0 && fd >= 0)
		r = shrink_unlinked_file(io, dir, fd);
	close_keeping_errno(io, fd);
	return r;
}

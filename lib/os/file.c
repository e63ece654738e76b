#include "os/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/span.h"
#include "os/file_calls.h"
#include "os/linux.h"
#include "os/local_path.h"
#include "os/wait.h"

/* Size of the first read.  Most files are small, and touching more pages costs time. */
#define READ_FIRST 4096
#define READ_CHUNK 65536

static int os_openat(int dir, const char *name, int flags, mode_t mode)
{
	int fd = openat(dir, name, flags | O_CLOEXEC, mode);

	/* An existing file that is not replaced keeps the mode that its owner gave it. */
	if (fd >= 0 && (flags & O_CREAT) != 0 && (flags & (O_EXCL | O_TRUNC)) != 0)
		(void)fchmod(fd, mode);
	return fd;
}

int io_os_linkat(int from_dir, const char *from, int to_dir, const char *to)
{
	return linkat(from_dir, from, to_dir, to, 0);
}

int io_os_unlinkat(int dir, const char *name)
{
	return unlinkat(dir, name, 0);
}

int io_os_size(int fd, off_t *ret)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return -1;
	*ret = st.st_size;
	return 0;
}

int io_os_list(int dir, struct buf *b)
{
	size_t before = b->len;
	int fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *list = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *d;
	int error;

	if (list == NULL) {
		error = errno;
		if (fd >= 0)
			(void)close(fd);
		errno = error;
		return -1;
	}
	errno = 0;
	while ((d = readdir(list)) != NULL)
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
			buf_add(b, d->d_name, strlen(d->d_name) + 1);
	error = errno != 0 ? errno : b->failed ? ENOMEM : 0;
	(void)closedir(list);
	if (error == 0)
		return 0;
	b->len = before;
	errno = error;
	return -1;
}

int io_os_lock(int fd)
{
	struct err e;
	int r = file_try_lock(fd, 0, FILE_LOCK_EXCLUSIVE, &e);

	if (r == 1)
		return 0;
	errno = r == 0 ? EAGAIN : e.code;
	return -1;
}

const struct io io_os = {.openat = os_openat, .mkdirat = mkdirat, IO_OS_COMMON_CALLS};

int file_open(const struct io *io, int dir, const char *name, int flags, mode_t mode, struct err *e)
{
	int fd;

	if (dir == AT_FDCWD && (flags & O_CREAT) != 0 && local_path_check(name, e) < 0)
		return -1;
	do
		fd = io->openat(dir, name, flags | O_CLOEXEC, mode);
	while (fd < 0 && errno == EINTR);
	if (fd < 0)
		return err_sys(e, "open '%s'", name);
	return fd;
}

int file_open_dir(const struct io *io, int dir, const char *name, struct err *e)
{
	return file_open(io, dir, name, O_RDONLY | O_DIRECTORY, 0, e);
}

int file_write_all(const struct io *io, int fd, const void *p, size_t n, off_t at, struct err *e)
{
	const char *from = p;

	while (n > 0) {
		ssize_t done = io->pwrite(fd, from, n, at);

		if (done < 0 && errno == EINTR)
			continue;
		if (done < 0)
			return err_sys(e, "write");
		if (done == 0)
			return err_set(e, EIO, "write: no bytes were written");
		from += done;
		n -= (size_t)done;
		at += done;
	}
	return 0;
}

ssize_t file_read_at(const struct io *io, int fd, void *p, size_t n, off_t at, struct err *e)
{
	char *to = p;
	size_t have = 0;

	while (have < n) {
		ssize_t got = io->pread(fd, to + have, n - have, at + (off_t)have);

		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return err_sys(e, "read");
		if (got == 0)
			break;
		have += (size_t)got;
	}
	return (ssize_t)have;
}

int file_list(const struct io *io, int dir, struct buf *b, struct err *e)
{
	return io->list(dir, b) < 0 ? err_sys(e, "list directory") : 0;
}

/* Appends the rest of fd to b.  It reads up to one byte more than max, to detect a longer file. */
static int read_rest(int fd, const char *name, size_t max, struct buf *b, struct err *e)
{
	size_t chunk = READ_FIRST;
	size_t have = 0;

	for (;;) {
		size_t want = max - have < chunk ? max - have + 1 : chunk;
		char *to = buf_reserve(b, want);
		ssize_t got;

		if (to == NULL)
			return err_set(e, ENOMEM, "read '%s': out of memory", name);
		got = wait_read(fd, to, want);
		if (got < 0)
			return err_sys(e, "read '%s'", name);
		if (got == 0)
			return 0;
		b->len += (size_t)got;
		have += (size_t)got;
		if (have > max)
			return err_set(e, EFBIG, "'%s' has more than %zu bytes", name, max);
		if ((size_t)got < want)
			/* Probably the end of the file: confirm that without growing the buffer. */
			chunk = want - (size_t)got;
		else
			chunk = 2 * want < READ_CHUNK ? 2 * want : READ_CHUNK;
	}
}

int file_read_fd(int fd, const char *name, size_t max, struct buf *b, struct err *e)
{
	size_t before = b->len;
	int r = read_rest(fd, name, max, b, e);

	if (r < 0)
		b->len = before;
	return r;
}

int file_read(int dir, const char *name, size_t max, struct buf *b, struct err *e)
{
	int fd = file_open(&io_os, dir, name, O_RDONLY, 0, e);
	int r;

	if (fd < 0)
		return -1;
	r = file_read_fd(fd, name, max, b, e);
	file_close(&io_os, fd);
	return r;
}

int file_open_new(const struct io *io, int dir, const char *name, mode_t mode, struct err *e)
{
	const int flags = O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW;
	int fd = file_open(io, dir, name, flags, mode, e);

	if (fd >= 0 || e->code != EEXIST)
		return fd;
	if (io->unlinkat(dir, name) < 0 && errno != ENOENT)
		return err_sys(e, "remove '%s'", name);
	return file_open(io, dir, name, flags, mode, e);
}

int file_temp_name(char temp[FILE_TEMP_MAX], const char *name, struct err *e)
{
	int len = snprintf(temp, FILE_TEMP_MAX, "%s.tmp.%ld", name, (long)getpid());

	if (name[0] == '\0' || strchr(name, '/') != NULL)
		return err_set(e, EINVAL, "not a file name");
	if (len < 0 || len >= FILE_TEMP_MAX)
		return err_set(e, ENAMETOOLONG, "name too long");
	return 0;
}

/* How write_and_rename() installs a file.  NEW syncs the file and fails if the name exists. */
enum put_mode { REPLACE, REPLACE_UNSYNCED, NEW };

/*
 * Writes a temporary file and then gives it its final name.  The data is synced first, except with
 * REPLACE_UNSYNCED.  The caller has to sync the directory.
 */
static int write_and_rename(const struct io *io, int dir, const char *name, struct span bytes,
                            mode_t mode, enum put_mode install, struct err *e)
{
	char temp[FILE_TEMP_MAX];
	int fd, r;

	if (file_temp_name(temp, name, e) < 0)
		return -1;
	fd = file_open_new(io, dir, temp, mode, e);
	if (fd < 0)
		return -1;
	r = file_write_all(io, fd, bytes.p, bytes.len, 0, e);
	if (r < 0)
		err_wrap(e, "'%s'", temp);
	else if (install != REPLACE_UNSYNCED && io->fsync(fd) < 0)
		r = err_sys(e, "sync '%s'", temp);
	file_close(io, fd);
	if (r == 0 && install == NEW && io->linkat(dir, temp, dir, name) < 0)
		r = err_sys(e, "link");
	else if (r == 0 && install != NEW && io->renameat(dir, temp, dir, name) < 0)
		r = err_sys(e, "rename '%s'", temp);
	if (r < 0 || install == NEW)
		(void)io->unlinkat(dir, temp);
	return r;
}

int file_create(const struct io *io, int dir, const char *name, const void *p, size_t n,
                mode_t mode, struct err *e)
{
	int r = write_and_rename(io, dir, name, (struct span){p, n}, mode, NEW, e);

	if (r == 0)
		r = file_sync_dir(io, dir, e);
	return r < 0 ? err_wrap(e, "create '%s'", name) : 0;
}

int file_replace(const struct io *io, int dir, const char *name, const void *p, size_t n,
                 mode_t mode, struct err *e)
{
	int r = write_and_rename(io, dir, name, (struct span){p, n}, mode, REPLACE, e);

	if (r == 0)
		r = file_sync_dir(io, dir, e);
	return r < 0 ? err_wrap(e, "replace '%s'", name) : 0;
}

int file_replace_unsynced(const struct io *io, int dir, const char *name, const void *p, size_t n,
                          mode_t mode, struct err *e)
{
	int r = write_and_rename(io, dir, name, (struct span){p, n}, mode, REPLACE_UNSYNCED, e);

	return r < 0 ? err_wrap(e, "replace '%s'", name) : 0;
}

int file_from_bytes(const void *p, size_t n, struct err *e)
{
	int fd = memfd_create("shoal", MFD_CLOEXEC);

	if (fd < 0)
		return err_sys(e, "create a file in memory");
	if (file_write_all(&io_os, fd, p, n, 0, e) == 0)
		return fd;
	close(fd);
	return -1;
}

int file_sync_dir(const struct io *io, int dir, struct err *e)
{
	if (io->fsync(dir) < 0)
		return err_sys(e, "sync directory");
	return 0;
}

int file_sync_parent(const struct io *io, const char *path, struct err *e)
{
	char *full = realpath(path, NULL);
	char *slash = full == NULL ? NULL : strrchr(full, '/');
	int fd, r;

	if (slash == NULL) {
		free(full);
		return err_sys(e, "find the directory of '%s'", path);
	}
	slash[slash == full ? 1 : 0] = '\0';
	fd = file_open_dir(io, AT_FDCWD, full, e);
	free(full);
	if (fd < 0)
		return -1;
	r = file_sync_dir(io, fd, e);
	file_close(io, fd);
	return r;
}

int file_allocate(const struct io *io, int fd, off_t at, off_t size, struct err *e)
{
	int r;

	if (size == 0)
		return 0;
	do
		r = io->fallocate(fd, FALLOC_FL_KEEP_SIZE, at, size);
	while (r < 0 && errno == EINTR);
	if (r < 0 && errno != EOPNOTSUPP && errno != ENOSYS)
		return err_sys(e, "allocate %lld bytes", (long long)size);
	return 0;
}

int file_allocate_mapped(int fd, off_t size, struct err *e)
{
	int flags, r;

	/* Turn off copy-on-write on btrfs.  Other file systems reject or ignore this flag. */
	if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
		flags |= FS_NOCOW_FL;
		(void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
	}
	/*
	 * If posix_fallocate() has to emulate allocation, it writes only the last byte of each
	 * block.
	 */
	r = posix_fallocate(fd, 0, size);
	if (r == 0)
		return 0;
	errno = r;
	return err_sys(e, "allocate %lld bytes", (long long)size);
}

int file_check_mapped(void *map, size_t size, struct err *e)
{
	/* This check needs Linux 5.14.  Older kernels return EINVAL, which counts as success. */
	if (linux_prepare_writes(map, size) == 0 || errno != EFAULT)
		return 0;
	return err_set(e, ENOSPC, "a mapped file cannot be written: %s", strerror(ENOSPC));
}

void file_close(const struct io *io, int fd)
{
	if (fd >= 0)
		(void)io->close(fd);
}

void file_close_and_clear(int *fd)
{
	file_close(&io_os, *fd);
	*fd = -1;
}

#include "os/access/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <unistd.h>

bool owner_is_other(int dir, struct stat *ret)
{
	return getauxval(AT_EUID) == 0 && dir != AT_FDCWD && fstat(dir, ret) == 0 &&
	       ret->st_uid != 0 && (ret->st_mode & S_ISVTX) == 0 && geteuid() == 0;
}

/* The kernel resets the last two members whenever a file system ID changes. */
struct saved_ids {
	uid_t uid;
	gid_t gid;
	int death_signal;
	int is_dumpable;
};

/*
 * Switches the file system IDs to the directory's owner and returns the previous state.  The IDs
 * stay unchanged if we lack the capability, or if our user namespace does not map the owner.
 */
static struct saved_ids become_owner(const struct stat *dir)
{
	struct saved_ids saved = {.is_dumpable = prctl(PR_GET_DUMPABLE)};

	(void)prctl(PR_GET_PDEATHSIG, &saved.death_signal);
	saved.gid = (gid_t)setfsgid(dir->st_gid);
	saved.uid = (uid_t)setfsuid(dir->st_uid);
	return saved;
}

static void restore_ids(const struct saved_ids *saved)
{
	const int error = errno;

	(void)setfsuid(saved->uid);
	(void)setfsgid(saved->gid);
	if (saved->is_dumpable == 1)
		(void)prctl(PR_SET_DUMPABLE, 1UL);
	if (saved->death_signal != 0)
		(void)prctl(PR_SET_PDEATHSIG, (unsigned long)saved->death_signal);
	errno = error;
}

static int owner_openat(int dir, const char *name, int flags, mode_t mode)
{
	struct saved_ids saved;
	struct stat st;
	int fd;

	if ((flags & O_CREAT) == 0 || !owner_is_other(dir, &st))
		return io_os.openat(dir, name, flags, mode);
	flags |= O_NOFOLLOW;
	saved = become_owner(&st);
	fd = io_os.openat(dir, name, flags, mode);
	restore_ids(&saved);
	if (fd >= 0 || errno != EACCES || (flags & O_EXCL) != 0)
		return fd;
	/* The file may already exist and belong to root, so that the owner cannot open it. */
	fd = io_os.openat(dir, name, flags & ~O_CREAT, 0);
	if (fd < 0 && errno == ENOENT)
		errno = EACCES;
	return fd;
}

static int owner_mkdirat(int dir, const char *name, mode_t mode)
{
	struct saved_ids saved;
	struct stat st;
	int result;

	if (!owner_is_other(dir, &st))
		return io_os.mkdirat(dir, name, mode);
	saved = become_owner(&st);
	result = io_os.mkdirat(dir, name, mode);
	restore_ids(&saved);
	return result;
}

/*
 * ---- Calls that only forward to io_os, because a constant table cannot copy from another table.
 */

static int owner_linkat(int from_dir, const char *from, int to_dir, const char *to)
{
	return io_os.linkat(from_dir, from, to_dir, to);
}

static int owner_unlinkat(int dir, const char *name)
{
	return io_os.unlinkat(dir, name);
}

static int owner_size(int fd, off_t *ret)
{
	return io_os.size(fd, ret);
}

static int owner_list(int dir, struct buf *b)
{
	return io_os.list(dir, b);
}

static int owner_lock(int fd)
{
	return io_os.lock(fd);
}

const struct io io_store = {
    .openat = owner_openat,
    .pwrite = pwrite,
    .ftruncate = ftruncate,
    .fallocate = fallocate,
    .fdatasync = fdatasync,
    .fsync = fsync,
    .renameat = renameat,
    .linkat = owner_linkat,
    .unlinkat = owner_unlinkat,
    .mkdirat = owner_mkdirat,
    .close = close,
    .pread = pread,
    .size = owner_size,
    .list = owner_list,
    .lock = owner_lock,
};

#include "os/access/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "os/file_calls.h"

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

const struct io io_store = {.openat = owner_openat, .mkdirat = owner_mkdirat, IO_OS_COMMON_CALLS};

/*
 * file: the system calls that change files on disk, and functions built on them.
 *
 * Every change of a file that must survive a crash goes through a struct io, a table of the calls.
 * Programs use io_os; tests pass their own table, which fails at the n-th call or records every
 * call so that each possible image after a crash can be built (tests/lib).  Calls in the table
 * behave as the system call of that name: -1 and errno.  Paths are relative to a directory fd.
 * Every fd is created close-on-exec.
 *
 * The calls that only read are in the table for a simulated disk whose directories exist only in
 * memory.  Such a table returns numbers as fds that the kernel does not know, and code that runs on
 * it must use no other call on them: file_open() to file_list() below are fine, the locks of this
 * header need fds of the kernel.
 *
 * Durability: file_write_all() and file_replace() return when the data has reached the file,
 * file_replace() also when file and directory are on disk.  A failed fsync is final: never retry
 * it, the kernel has already forgotten which pages were dirty.
 */
#ifndef SHOAL_OS_FILE_H
#define SHOAL_OS_FILE_H

#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

struct io {
	int (*openat)(int dir, const char *name, int flags, mode_t mode);
	ssize_t (*pwrite)(int fd, const void *p, size_t n, off_t at);
	int (*ftruncate)(int fd, off_t size);
	int (*fallocate)(int fd, int mode, off_t at, off_t size);
	int (*fdatasync)(int fd);
	int (*fsync)(int fd); /* Also used to sync directories. */
	int (*renameat)(int from_dir, const char *from, int to_dir, const char *to);
	int (*linkat)(int from_dir, const char *from, int to_dir, const char *to);
	int (*unlinkat)(int dir, const char *name);
	int (*mkdirat)(int dir, const char *name, mode_t mode);
	/* In the table so that a test can track which file each fd refers to. */
	int (*close)(int fd);

	/* The calls below change nothing. */
	ssize_t (*pread)(int fd, void *p, size_t n, off_t at);
	int (*size)(int fd, off_t *ret); /* fstat(2)'s st_size */
	/*
	 * Appends the names in a directory to b, in any order, each followed by a NUL, without "."
	 * and "..".  After a failure, including ENOMEM, b is unchanged.
	 */
	int (*list)(int dir, struct buf *b);
	/*
	 * Locks a file exclusively until this fd is closed, or fails at once with EAGAIN.
	 * Equivalent to file_try_lock() on byte 0 with FILE_LOCK_EXCLUSIVE.
	 */
	int (*lock)(int fd);
};

extern const struct io io_os;

/*
 * Opens a file with O_CLOEXEC added, retrying after EINTR.  The error message names the file.  A
 * file that is created or truncated (O_CREAT with O_EXCL or O_TRUNC) gets exactly `mode`,
 * regardless of the umask, because the purpose of the file decides which users may access it.  The
 * openat() of io_os enforces this.
 */
int file_open(const struct io *io, int dir, const char *name, int flags, mode_t mode,
              struct err *e);

/*
 * Creates a file with exactly this mode, and opens it for reading and writing.  An existing file of
 * that name is removed rather than truncated, because another process may have it mapped or may be
 * about to rename it, and truncating a mapped file causes SIGBUS in its readers.  Fails with EEXIST
 * if another process creates the same name at the same moment.
 */
int file_open_new(const struct io *io, int dir, const char *name, mode_t mode, struct err *e);

#define FILE_TEMP_MAX (NAME_MAX + 1)

/*
 * Builds the temporary name NAME.tmp.PID for a file that will be renamed to NAME.  Fails with
 * EINVAL if NAME is empty or contains a slash.
 *
 * The name is unique within this PID namespace, but a process in another namespace that shares the
 * directory may use it too.  As long as both use file_open_new(), the worst case is that one
 * process removes the other's file, or renames it before it is complete.  No file is ever
 * truncated.
 */
int file_temp_name(char temp[FILE_TEMP_MAX], const char *name, struct err *e);

/* Opens a directory.  `dir` may be AT_FDCWD. */
int file_open_dir(const struct io *io, int dir, const char *name, struct err *e);

/*
 * Writes all n bytes at an offset, continuing after short writes and EINTR.  After a failure, any
 * part of the bytes may have been written.  The fd must not have O_APPEND set.
 */
int file_write_all(const struct io *io, int fd, const void *p, size_t n, off_t at, struct err *e);

/*
 * Reads up to n bytes at an offset, retrying after EINTR.  Returns the number of bytes read, which
 * is less than n only at the end of the file, or -1 on error.
 */
ssize_t file_read_at(const struct io *io, int fd, void *p, size_t n, off_t at, struct err *e);

/*
 * Returns true if the error means that there is no space (ENOSPC, EDQUOT or EFBIG).  A later retry
 * may succeed.
 */
static inline bool file_is_full(const struct err *e)
{
	return e->code == ENOSPC || e->code == EDQUOT || e->code == EFBIG;
}

/*
 * Appends the names in a directory to b by calling io->list(), and sets an error message on
 * failure.
 */
int file_list(const struct io *io, int dir, struct buf *b, struct err *e);

/*
 * Appends a whole file to b, even if its size is not known in advance, as in /proc.  Fails with
 * EFBIG if the file has more than `max` bytes.  After a failure b is unchanged.
 */
int file_read(int dir, const char *name, size_t max, struct buf *b, struct err *e);

/*
 * Like file_read(), but reads from the current offset of an open descriptor.  `name` is used only
 * in error messages.
 */
int file_read_fd(int fd, const char *name, size_t max, struct buf *b, struct err *e);

/*
 * Replaces a whole file atomically and durably: writes a temporary file (see file_temp_name()),
 * syncs it, renames it to NAME, and syncs the directory.  A crash leaves the old file or the new
 * file, and possibly the temporary file.  NAME must not contain a slash (EINVAL).  The file gets
 * exactly this mode, as in file_open().
 *
 * On failure the temporary file is removed and NAME is still the old file.  The exception is a
 * failed sync of the directory: NAME is then the new file, but a crash may restore the old file.
 * Processes in different PID namespaces that replace the same NAME need a lock.
 */
int file_replace(const struct io *io, int dir, const char *name, const void *p, size_t n,
                 mode_t mode, struct err *e);

/*
 * Replaces an existing file atomically like file_replace(), but keeps its owner, group and mode.
 * If the path is a symbolic link, its target is replaced.  Also fails with EPERM if this process
 * cannot give the new file the old owner, or the old group when that group has permissions, and
 * with EINVAL if the path is not a regular file.
 */
int file_rewrite(const char *path, struct span bytes, struct err *e);

/*
 * Creates a file with the given bytes, and makes both its contents and its name durable.  Fails
 * with EEXIST, and leaves the existing file unchanged, if the name is in use.  A crash leaves
 * either the complete file or no file, and possibly the temporary file.
 */
int file_create(const struct io *io, int dir, const char *name, const void *p, size_t n,
                mode_t mode, struct err *e);

/*
 * Works like file_replace(), but without syncing, so a crash of the machine may leave NAME empty or
 * truncated.  Use this only for a file that can be rebuilt and whose contents show when it is
 * incomplete.
 */
int file_replace_unsynced(const struct io *io, int dir, const char *name, const void *p, size_t n,
                          mode_t mode, struct err *e);

/*
 * Creates an in-memory file with the given bytes and returns a close-on-exec descriptor for it.  A
 * process that reopens the descriptor through /dev/fd reads the bytes from the beginning.
 */
int file_from_bytes(const void *p, size_t n, struct err *e);

/*
 * Opens an unnamed temporary file for reading and appending, in `dir`, or in /tmp if `dir` is NULL.
 * The file disappears when its last descriptor is closed.
 */
int file_open_unnamed(const char *dir, struct err *e);

/* Syncs a directory, so that entries created or renamed in it are durable. */
int file_sync_dir(const struct io *io, int dir, struct err *e);

/* Syncs the directory that contains an existing path, after resolving symbolic links. */
int file_sync_parent(const struct io *io, const char *path, struct err *e);

/*
 * Allocates disk blocks for [at, at + size) without changing the file's size.  Succeeds without
 * doing anything if the file system does not support preallocation.  Fails with ENOSPC, EDQUOT or
 * EFBIG if there is no space.
 */
int file_allocate(const struct io *io, int fd, off_t at, off_t size, struct err *e);

/*
 * Extends a new, empty file to `size` and allocates all of its blocks, so that a write to its
 * mapping cannot raise SIGBUS for lack of space.  This also works on file systems without
 * preallocation (ext2, ext3).  On btrfs it turns off copy-on-write for the file.
 */
int file_allocate_mapped(int fd, off_t size, struct err *e);

/*
 * Checks that a shared, writable file mapping can be written now.  Fails with ENOSPC if a write
 * would raise SIGBUS.
 */
int file_check_mapped(void *map, size_t size, struct err *e);

/*
 * Closes the fd, or does nothing if it is -1.  Errors are ignored, because data that had to reach
 * the disk was synced before.
 */
void file_close(const struct io *io, int fd);
/* Closes *fd like file_close() with io_os, and sets it to -1. */
void file_close_and_clear(int *fd);

/*
 * The locks below are open file description locks (F_OFD_SETLK).  A lock belongs to the fd, and the
 * kernel releases it when the last copy of the fd is closed, even after kill -9.  Each byte is a
 * separate lock, and the byte need not exist in the file.  Two opens of the same file exclude each
 * other even within one process.  An fd that already holds a lock gets it again at once, and can
 * change its kind that way.  A shared lock needs an fd that is open for reading, and an exclusive
 * lock needs an fd that is open for writing (EBADF).
 */
enum file_lock { FILE_LOCK_SHARED, FILE_LOCK_EXCLUSIVE };

/*
 * In place of a byte to lock or unlock, this selects the whole file's flock(2).  That lock is
 * independent of the byte locks, and needs no particular access mode.
 */
#define FILE_FLOCK ((off_t)(-1))

/*
 * Waits for a lock.  Signals do not end the wait.
 *
 * If timeout_ms is negative, waits forever in the kernel, which serves waiters roughly in order of
 * arrival. Otherwise fails with ETIMEDOUT after the timeout, measured in boot time.  No system call
 * offers a timed wait without a signal, so the timed form polls, with pauses that grow from 0.2 to
 * 10 ms.  A polling waiter can be overtaken by processes that wait in the kernel, and gets a free
 * lock up to 10 ms late.  Use a timeout only where the lock is rarely held or the wait must end.
 */
int file_lock(int fd, off_t byte, enum file_lock kind, int64_t timeout_ms, struct err *e);

/*
 * Waits for a lock without a timeout, but fails with EINTR if a signal handler without SA_RESTART
 * runs meanwhile.  A signal that arrives just before the wait begins does not interrupt it.
 */
int file_lock_or_signal(int fd, off_t byte, enum file_lock kind, struct err *e);

/*
 * Tries to take a lock without waiting.  Returns 1 if we now hold the lock, 0 if another process or
 * fd holds it, or -1 on error.
 */
int file_try_lock(int fd, off_t byte, enum file_lock kind, struct err *e);

/*
 * Returns true if the byte is locked through some other open file than this fd.  Takes no lock, and
 * works with any access mode.
 */
bool file_is_locked(int fd, off_t byte);
/* Like file_is_locked(), but ignores shared locks. */
bool file_is_locked_exclusively(int fd, off_t byte);

/*
 * Returns the offset of some locked byte in [from, to), not necessarily the first, or -1 if no byte
 * is locked.
 */
off_t file_find_locked(int fd, off_t from, off_t to);
/* Like file_find_locked(), but ignores shared locks. */
off_t file_find_locked_exclusively(int fd, off_t from, off_t to);

/* Releases a lock.  Does nothing if the lock is not held. */
void file_unlock(int fd, off_t byte);
/* Releases the locks on all bytes, although other processes may have copies of the fd. */
void file_unlock_all(int fd);

/*
 * Returns the type name ("nfs", "cifs", ...)  if the file is on a network file system, where locks,
 * shared mappings and fsync are unreliable.  Returns NULL if the file system is local or unknown.
 */
const char *file_remote_type(int fd);

/*
 * Like file_remote_type(), but also names the FUSE file systems that several machines can mount,
 * such as "fuse.sshfs" and "virtiofs".  Those machines share no memory through a mapped file.
 */
const char *file_shared_type(int fd);

/*
 * Returns true if syncfs() is as safe as an fsync() of each file.  It does not reach the server of
 * FUSE and some network file systems, and it reports write errors only since Linux 5.8.
 */
bool file_has_reliable_syncfs(int fd);

#endif

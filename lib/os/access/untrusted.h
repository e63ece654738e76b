/*
 * untrusted: opens files in a directory that other users may write to.
 *
 * A name in such a directory may be a symbolic link to a file that only we can read or write, or a
 * FIFO, on which open() waits forever.  These functions accept only regular files and directories.
 * They fail with EOPNOTSUPP for a link, FIFO, socket or device, and with EISDIR for a directory in
 * place of a file.  `dir` must be a real descriptor and a name must not contain a slash, so that no
 * directory on the path can be a link either.
 *
 * A hard link to another user's file cannot be distinguished from the file itself.  However, Linux
 * does not let users create a hard link to a file that they cannot write, unless
 * fs.protected_hardlinks is turned off.
 */
#ifndef SHOAL_OS_ACCESS_UNTRUSTED_H
#define SHOAL_OS_ACCESS_UNTRUSTED_H

#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "os/file.h"

/* Like file_open(), but refuses anything except a regular file. */
int untrusted_open(const struct io *io, int dir, const char *name, int flags, mode_t mode,
                   struct err *e);

/*
 * Removes a file, or a directory with its contents, without following links or entering a mounted
 * file system.  It is not an error if the name does not exist.
 */
int untrusted_remove_tree(int dir, const char *name, struct err *e);

/* Like file_open_dir(), but refuses a symbolic link. */
int untrusted_open_dir(const struct io *io, int dir, const char *name, struct err *e);

/*
 * Like untrusted_open_dir(), but follows a symbolic link if no other user can write to `dir` and so
 * could have created it.
 */
int untrusted_open_linked_dir(const struct io *io, int dir, const char *name, struct err *e);

/*
 * Checks that a new file may be renamed to this name.  Returns 0 if the name is free or is a
 * regular file.  Otherwise fails like untrusted_open(), so that a link, FIFO or device is never
 * replaced.
 */
int untrusted_check(int dir, const char *name, struct err *e);

/* Like file_read(), but refuses anything except a regular file. */
int untrusted_read(int dir, const char *name, size_t max, struct buf *b, struct err *e);

/*
 * Checks that another user has not chosen what a whole path leads to.  It fails with EPERM if any
 * component is another user's link to something that this user does not own, or if the path names
 * a directory of another user.  Root is trusted, and so are directories that the path only crosses,
 * such as the directory of a team.
 *
 * fd is what the caller has opened by this path, without creating or changing anything.  The check
 * fails if the path leads elsewhere by now.  With -1 the path does not have to exist yet.
 */
int untrusted_check_path(const char *path, int fd, struct err *e);

#endif

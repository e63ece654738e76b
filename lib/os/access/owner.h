/*
 * owner: makes the files that root creates in another user's store belong to that user.
 *
 * A file owned by root would lock the user out of the store.  Calling chown(2) afterwards would
 * leave such a file if root's process were killed in between, so root creates the file with the
 * user and group IDs of the directory.
 *
 * Use io_store only for the contents of stores.  Keys, and other files that root has to trust or
 * keep secret, are created with io_os.
 */
#ifndef SHOAL_OS_ACCESS_OWNER_H
#define SHOAL_OS_ACCESS_OWNER_H

#include <sys/stat.h>

#include "os/file.h"

/*
 * Returns true, and fills in *ret, if we are root and the directory belongs to another user.  A
 * sticky directory is meant for the files of several users, and does not count; nor does AT_FDCWD.
 * It makes no system call in a program that another user has started.
 */
bool owner_is_other(int dir, struct stat *ret);

/*
 * Works like io_os, except in a directory for which owner_is_other() is true.  There, openat() with
 * O_CREAT and mkdirat() act as the directory's owner and do not follow symbolic links.  An existing
 * file is opened with root's rights.
 */
extern const struct io io_store;

#endif

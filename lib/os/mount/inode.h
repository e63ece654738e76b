/*
 * inode: identifies an open file or directory, so that it can be distinguished from a copy.
 *
 * A file's name can change, and its device number can change at a reboot.  Its birth time, if the
 * file system records it, never changes.  A copy of a whole block device has the same identity.
 */
#ifndef SHOAL_OS_MOUNT_INODE_H
#define SHOAL_OS_MOUNT_INODE_H

#include <stdint.h>

#include "base/err.h"

struct inode_id {
	uint64_t number; /* The inode number, or 0 if this id is not set. */
	uint64_t device;
	uint64_t birth_ns; /* Creation time since 1970, or 0 if it is unknown. */
};

int inode_get(int fd, struct inode_id *ret, struct err *e);
/*
 * Returns true if both ids refer to the same file.  Devices are compared only if a birth time is
 * unknown.
 */
bool inode_is_same(const struct inode_id *a, const struct inode_id *b);

#endif

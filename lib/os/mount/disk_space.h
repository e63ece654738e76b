/* disk_space: reports how full the file system of a path is, as df(1) does. */
#ifndef SHOAL_OS_MOUNT_DISK_SPACE_H
#define SHOAL_OS_MOUNT_DISK_SPACE_H

#include <stdint.h>

#include "base/err.h"

/* Usage of a file system.  Space that is reserved for root counts neither as used nor as free. */
struct disk_space {
	unsigned long id;    /* Identifies the file system. */
	uint64_t used, free; /* bytes */
	/* Inode counts; both are 0 if the file system has no inode limit. */
	uint64_t files_used, files_free;
	bool is_read_only;
};

int disk_space_read(const char *path, struct disk_space *ret, struct err *e);

#endif

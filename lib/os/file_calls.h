/* file_calls: the members of struct io that io_os and io_store have in common. */
#ifndef SHOAL_OS_FILE_CALLS_H
#define SHOAL_OS_FILE_CALLS_H

#include "os/file.h"

int io_os_linkat(int from_dir, const char *from, int to_dir, const char *to);
int io_os_unlinkat(int dir, const char *name);
int io_os_size(int fd, off_t *ret);
int io_os_list(int dir, struct buf *b);
int io_os_lock(int fd);

/* Initializes all members except openat and mkdirat. */
#define IO_OS_COMMON_CALLS                                                                        \
	.pwrite = pwrite, .ftruncate = ftruncate, .fallocate = fallocate, .fdatasync = fdatasync, \
	.fsync = fsync, .renameat = renameat, .linkat = io_os_linkat, .unlinkat = io_os_unlinkat, \
	.close = close, .pread = pread, .size = io_os_size, .list = io_os_list, .lock = io_os_lock

#endif

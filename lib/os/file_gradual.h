/*
 * file_gradual: deletes a large file without delaying the syncs of other files for long.
 *
 * A file system that is mounted with `discard` reports freed blocks to the disk, and the disk may
 * serve no other request until it has discarded them.  That can take a millisecond per MiB.
 */
#ifndef SHOAL_OS_FILE_GRADUAL_H
#define SHOAL_OS_FILE_GRADUAL_H

#include "os/file.h"

#define FILE_GRADUAL_STEP ((off_t)512 << 10)

/*
 * Works like io->unlinkat(), but then frees the file's blocks in steps of FILE_GRADUAL_STEP bytes.
 * A file that has another name, or that is open elsewhere, keeps its contents.  `io` must use real
 * file descriptors.  Returns 0, or -1 with errno set.
 */
int file_unlink_gradually(const struct io *io, int dir, const char *name);

/* Returns true if no other descriptor, in any process, has the file open. */
bool file_is_only_open_here(int fd);

#endif

/*
 * tmpfiles: keeps systemd-tmpfiles from removing files that are old but still in use.
 *
 * Locking a file does not update its times, and a lock whose file was removed gets a second holder.
 * Both functions are best effort.
 */
#ifndef SHOAL_OS_MOUNT_TMPFILES_H
#define SHOAL_OS_MOUNT_TMPFILES_H

#include <sys/stat.h>

/* The cleaner never removes a regular file that has this bit in its mode. */
#define TMPFILES_KEEP S_ISVTX

/* Adds TMPFILES_KEEP to the mode of an open file, whose status is *st. */
void tmpfiles_keep_file(int fd, const struct stat *st);

/*
 * Takes a shared flock(2) on a directory, which the cleaner then skips until the descriptor is
 * closed.  This does not help if a rule names the directory itself.
 */
void tmpfiles_hold_dir(int dir);

#endif

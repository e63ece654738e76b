/*
 * mountinfo: parses the text of /proc/self/mountinfo, as proc(5) describes it.
 *
 * Pure.
 */
#ifndef SHOAL_OS_MOUNT_MOUNTINFO_H
#define SHOAL_OS_MOUNT_MOUNTINFO_H

#include "base/buf.h"
#include "base/span.h"

/* Returns the directory of the file system that the line mounts, without decoding it. */
struct span mountinfo_root(struct span line);
/* Appends the line's mount point, decoding octal escapes such as \040 for a space. */
void mountinfo_add_mount_point(struct buf *b, struct span line);

/* Returns true if *path is at or below `dir`, and then makes *path relative to `dir`. */
bool mountinfo_is_below(struct span *path, struct span dir);

#endif

/*
 * file_grant: encodes the latest grant of a lock as the fourth slot of its file.
 *
 *	dlock1 00000000000000000012 1c0ffee5 LIMIT MOUNT {"name":"nightly",...}            LF
 *
 * LIMIT has 20 decimal digits, and MOUNT is an id of os/mount/mount_id.h.  dlock/dir/file_token.h
 * explains how the slot is used.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_GRANT_H
#define SHOAL_DLOCK_DIR_FILE_GRANT_H

#include "dlock/file_slot.h"
#include "os/mount/mount_id.h"

#define GRANT_OFFSET (3L * SLOT_SIZE)

struct file_grant {
	uint64_t token;
	uint64_t limit;        /* The synced number in the token slots when the token was issued. */
	struct mount_id mount; /* The mount through which the grant was written. */
	struct span holder;
};

void file_grant_encode(char to[SLOT_SIZE], const struct file_grant *grant);

/* Returns false if the slot is invalid.  ret->holder points into `from`. */
bool file_grant_decode(const char from[SLOT_SIZE], struct file_grant *ret);

#endif

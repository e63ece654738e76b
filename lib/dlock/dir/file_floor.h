/*
 * file_floor: a lower bound for the fencing tokens of all locks in a directory.
 *
 * The floor is a decimal number in a file.  Every new token is greater than the floor, even for a
 * lock that has no file yet.  A store that was restored from a backup needs this, because fences
 * remember tokens that the store has lost.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_FLOOR_H
#define SHOAL_DLOCK_DIR_FILE_FLOOR_H

#include <stdint.h>

#include "base/err.h"
#include "os/file.h"

#define FILE_FLOOR_NAME ".floor"

/*
 * Reads the floor into *ret, which is 0 if the file is missing or empty.  Fails with LOCK_DAMAGED
 * if the file does not contain a number.
 */
int file_floor_read(int dir, uint64_t *ret, struct err *e);

/*
 * Raises the floor durably.  An existing higher floor is kept, even if another process writes it
 * concurrently.
 */
int file_floor_raise(const struct io *io, int dir, uint64_t floor, struct err *e);

/*
 * Creates the directory if it is missing, and raises its floor to the time in milliseconds.  Call
 * it for a store that takes over from a directory that cannot be read: that directory's tokens are
 * below the time (dlock/dir/file_token.h).
 */
int file_floor_start_at_clock(const char *path, struct err *e);

#endif

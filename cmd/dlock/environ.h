/* environ: builds the DLOCK_* environment variables of the command. */
#ifndef SHOAL_CMD_DLOCK_ENVIRON_H
#define SHOAL_CMD_DLOCK_ENVIRON_H

#include "lock_set.h"

/*
 * Appends the changes to the command's environment, each followed by a NUL.  An entry without '='
 * removes the variable.  end_ns is the time of --max-hold by clock_boot_ns(), or 0.
 */
void lock_environ_put(struct buf *env, const struct lock_set *set, int64_t end_ns);

#define LOCK_VARIABLES_MAX 12

#endif

/*
 * crashes: records the services of --restart that keep failing, so that doctor can report them.
 *
 * dlock restarts such a service itself, so its service manager sees no failure.  Each service has a
 * file that contains its lock name and whose modification time is that of the last failure.
 *
 * The service of a unit dlock@NAME may run as another user or have its own state directory, where
 * root's doctor would not find that file.  It has the time in the unit's status text instead.
 */
#ifndef SHOAL_CMD_DLOCK_CRASHES_H
#define SHOAL_CMD_DLOCK_CRASHES_H

#include <stdint.h>

#include "base/buf.h"
#include "dlock.h"

/* A zero-initialized series has no failures. */
struct crash_series {
	uint32_t count;
	int64_t last_ns;
};

/* Counts a failure.  Errors are ignored, because they must not prevent the restart. */
void crashes_add(struct crash_series *series, const struct dlock_job *job);

/* Appends the lock names of this user's failing services, as C strings. */
void crashes_list(struct buf *ret);

/* Appends the NAME of each unit dlock@NAME that keeps failing or cannot start, as a C string. */
int crashes_list_units(struct buf *ret, struct err *e);

#endif

/* zone_file: loads a named time zone from the files of tzdata. */
#ifndef SHOAL_VIGIL_SCHEDULE_ZONE_FILE_H
#define SHOAL_VIGIL_SCHEDULE_ZONE_FILE_H

#include "base/buf.h"
#include "base/err.h"
#include "vigil/schedule/zone.h"

/* A zone together with the bytes that it borrows.  A zeroed struct is UTC. */
struct zone_file {
	struct buf bytes;
	struct zone zone;
};

/*
 * Replaces *f with the zone `name` from `dir`, which is the value of TZDIR or NULL.  The zone UTC
 * needs no file.  A failure leaves *f unchanged.
 */
int zone_file_load(struct zone_file *f, const char *dir, const char *name, struct err *e);

void zone_file_done(struct zone_file *f);

#endif

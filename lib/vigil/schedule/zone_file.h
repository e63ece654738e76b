/* zone_file: loads a named time zone from the files of tzdata. */
#ifndef SHOAL_VIGIL_SCHEDULE_ZONE_FILE_H
#define SHOAL_VIGIL_SCHEDULE_ZONE_FILE_H

#include <stdint.h>

#include "base/err.h"

/*
 * Loads the zone `name` from `dir`, which is the value of TZDIR or NULL.  The zone UTC needs no
 * file.  The zone replaces the previous zone of the process, unless loading fails.
 */
int zone_file_load(const char *dir, const char *name, struct err *e);

/* Returns the offset from UTC in the zone that was loaded last, as a schedule_east function. */
int64_t zone_file_east_s(int64_t wall_ns);

#endif

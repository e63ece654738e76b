/*
 * zone: the UTC offset of a named time zone, from its TZif file (RFC 8536).
 *
 * Pure.  The C library has one time zone for the whole process, and changing it is not safe in a
 * program with threads.
 */
#ifndef SHOAL_VIGIL_ZONE_H
#define SHOAL_VIGIL_ZONE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define ZONE_FILE_MAX (256u << 10)

/* The yearly change to or from daylight saving time. */
struct zone_change {
	int month, week, weekday; /* week 5 is the last one; Sunday is 0 */
	int32_t time_s;           /* after local midnight; may be negative or more than a day */
};

/* A zeroed struct is UTC.  The pointers borrow from the bytes of the file. */
struct zone {
	const unsigned char *times, *time_types, *types;
	uint32_t time_count;
	/* The rule for times after the last listed transition: */
	bool has_rule, has_daylight;
	int32_t standard_east_s, daylight_east_s;
	struct zone_change to_daylight, to_standard;
};

/* Is this a name such as Europe/Berlin?  A valid name cannot leave the directory of zone files. */
bool zone_is_name(struct span name);

/* Fails with EBADMSG, also for the zones below right/, whose times count leap seconds. */
int zone_read(struct span file, struct zone *ret, struct err *e);

/* Returns the seconds by which local time is ahead of UTC, as clock_east_s() does. */
int64_t zone_east_s(const struct zone *z, int64_t wall_ns);

#endif

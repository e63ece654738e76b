/*
 * zone: the UTC offset of a named time zone, from its TZif file (RFC 8536).
 *
 * Pure.  The C library has one time zone for the whole process, and changing it is not safe in a
 * program with threads.
 */
#ifndef SHOAL_VIGIL_SCHEDULE_ZONE_H
#define SHOAL_VIGIL_SCHEDULE_ZONE_H

#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define ZONE_FILE_MAX (256u << 10)

/* The yearly transition to or from daylight saving time. */
struct zone_change {
	/* Week 5 means the last week of the month.  Sunday is weekday 0. */
	int month, week, weekday;
	int32_t time_s; /* Seconds after local midnight.  May be negative or more than a day. */
};

/* A time zone.  A zeroed struct is UTC.  The pointers borrow from the bytes of the file. */
struct zone {
	const unsigned char *times, *time_types, *types;
	uint32_t time_count;
	/* The rule for times after the last listed transition: */
	bool has_rule, has_daylight;
	int32_t standard_east_s, daylight_east_s;
	struct zone_change to_daylight, to_standard;
};

/*
 * Returns true for a valid zone name such as Europe/Berlin.  A valid name cannot refer to a file
 * outside the directory of zone files.
 */
bool zone_is_name(struct span name);

/*
 * Parses a TZif file.  Fails with EBADMSG if the file is invalid, and also for the zones below
 * right/, whose times include leap seconds.
 */
int zone_read(struct span file, struct zone *ret, struct err *e);

/* Returns the seconds by which local time is ahead of UTC, as clock_utc_offset_s() does. */
int64_t zone_east_s(const struct zone *z, int64_t wall_ns);

#endif

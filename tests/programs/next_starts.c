/*
 * next_starts: prints the next starts of a vigil schedule, for comparison with other programs.
 *
 * usage: next_starts SCHEDULE AFTER COUNT
 *
 * AFTER and the printed times are Unix times in seconds.  A schedule that names no time zone uses
 * TZ.  For an invalid schedule, prints the reason and exits with status 1.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "os/clock.h"
#include "vigil/schedule/schedule.h"
#include "vigil/schedule/zone_file.h"

static struct zone_file named;

static int64_t east_of_named_zone(int64_t wall_ns)
{
	return zone_east_s(&named.zone, wall_ns);
}

int main(int argc, char **argv)
{
	schedule_east *east;
	struct schedule s;
	struct err e;
	int64_t at_ns;

	if (argc != 4) {
		fputs("usage: next_starts SCHEDULE AFTER COUNT\n", stderr);
		return 64;
	}
	if (schedule_read(argv[1], &s, &e) < 0 ||
	    (s.calendar.zone[0] != '\0' && zone_file_load(&named, NULL, s.calendar.zone, &e) < 0)) {
		puts(e.msg);
		return 1;
	}
	east = s.calendar.zone[0] != '\0' ? east_of_named_zone : clock_utc_offset_s;
	at_ns = strtoll(argv[2], NULL, 10) * CLOCK_NS_PER_SEC;
	for (long left = strtol(argv[3], NULL, 10); left > 0; left--) {
		at_ns = schedule_next_ns(&s, at_ns, east);
		if (at_ns == SCHEDULE_NEVER)
			break;
		printf("%" PRId64 "\n", at_ns / CLOCK_NS_PER_SEC);
	}
	zone_file_done(&named);
	return 0;
}

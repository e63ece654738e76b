#include "schedule_zone.h"

#include "os/clock.h"
#include "tool/tool.h"
#include "vigil/schedule/zone_file.h"

/* The loaded zone is global because a schedule_east function has no argument for a zone. */
static struct zone_file loaded;

static int64_t east_of_loaded_zone(int64_t wall_ns)
{
	return zone_east_s(&loaded.zone, wall_ns);
}

schedule_east *schedule_zone(const struct schedule *s)
{
	struct err ignored;

	if (s->calendar.zone[0] == '\0' ||
	    zone_file_load(&loaded, tool_env("TZDIR"), s->calendar.zone, &ignored) < 0)
		return clock_utc_offset_s;
	return east_of_loaded_zone;
}

int schedule_zone_read(const char *text, struct schedule *ret, struct err *e)
{
	if (schedule_read(text, ret, e) < 0)
		return -1;
	if (ret->calendar.zone[0] == '\0')
		return 0;
	return zone_file_load(&loaded, tool_env("TZDIR"), ret->calendar.zone, e);
}

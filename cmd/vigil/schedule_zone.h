/* schedule_zone: the time zone in which this host interprets a schedule. */
#ifndef SHOAL_CMD_VIGIL_SCHEDULE_ZONE_H
#define SHOAL_CMD_VIGIL_SCHEDULE_ZONE_H

#include "vigil/schedule/schedule.h"

/*
 * Returns the zone that the schedule names, or else the local zone.  The local zone is also used if
 * the named zone is no longer installed.  The result is valid until the next call in this module.
 */
schedule_east *schedule_zone(const struct schedule *s);

/* Parses a schedule like schedule_read(), and also fails if its zone cannot be loaded. */
int schedule_zone_read(const char *text, struct schedule *ret, struct err *e);

#endif

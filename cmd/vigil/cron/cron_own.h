/*
 * cron_own: reads the crontab of a user other than root, which is possible only through crontab -l.
 */
#ifndef SHOAL_CMD_VIGIL_CRON_OWN_H
#define SHOAL_CMD_VIGIL_CRON_OWN_H

#include "cron/cron_sources.h"

/*
 * Passes the user's crontab to r->on_table, or the error to r->on_error.  A cached copy in the
 * directory `store` is used as long as cron's spool directory has not changed.
 */
void cron_own_read(struct table_reader *r, int store);

#endif

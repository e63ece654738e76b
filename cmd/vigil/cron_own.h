/* cron_own: the crontab of a user other than root, who can read it only through crontab -l. */
#ifndef SHOAL_CMD_VIGIL_CRON_OWN_H
#define SHOAL_CMD_VIGIL_CRON_OWN_H

#include "cron_sources.h"

/*
 * Passes the table to r->take, or its error to r->fail.  A copy in the directory `store` is used
 * for as long as cron's spool directory does not change.
 */
void cron_own_read(struct table_reader *r, int store);

#endif

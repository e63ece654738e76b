/* cron_warn: the warnings of vigil crontab about lines that will not work as expected. */
#ifndef SHOAL_CMD_VIGIL_CRON_WARN_H
#define SHOAL_CMD_VIGIL_CRON_WARN_H

#include "cron_sources.h"

/* Warns about a table that cron ignores, and about times that cron refuses or never reaches. */
void cron_warn_of_times(const struct cron_table *t);

/*
 * Warns about wrapped lines that no check will see, and about lines that share a name.  only is one
 * of the tables in s, or NULL for all.  root is the root directory of their system.
 */
void cron_warn_of_lines(const struct cron_sources *s, const struct cron_table *only,
                        const char *root);

#endif

/* cron_warn: the warnings of vigil crontab about lines that will not work as expected. */
#ifndef SHOAL_CMD_VIGIL_CRON_WARN_H
#define SHOAL_CMD_VIGIL_CRON_WARN_H

#include "cron/cron_sources.h"

/*
 * Warns about a crontab that cron ignores, and about schedules that cron rejects or never reaches.
 */
void cron_warn_about_schedules(const struct cron_table *t);

/*
 * Warns about wrapped lines whose runs no vigil check will collect, and about lines that use the
 * same job name.  `only` is the crontab in `s` to examine, or NULL for all.  `root` is the root
 * directory of their system.
 */
void cron_warn_about_wrapped_lines(const struct cron_sources *s, const struct cron_table *only,
                                   const char *root);

#endif

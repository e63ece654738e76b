/*
 * cron_wrap: proposes names for the jobs of a host, and adds vigil run to the lines of a crontab.
 */
#ifndef SHOAL_CMD_VIGIL_CRON_WRAP_H
#define SHOAL_CMD_VIGIL_CRON_WRAP_H

#include <stdbool.h>

#include "cron/cron_sources.h"
#include "vigil/cron/job_names.h"

/*
 * Reserves the job names that lines already use, and the names that are proposed for the crontabs
 * before `table`, which may be NULL.  This gives a job the same name in the list and with --wrap.
 */
void cron_reserve_names(struct job_names *n, const struct cron_sources *s,
                        const struct cron_table *table);

/*
 * Proposes a job name for the line that `c` has just returned.  Returns false if the line is not a
 * job, is already monitored, or comes from shoal's own cron file.  The name is then empty.
 */
bool cron_propose_name(struct job_names *n, const struct cron_table *t, const struct crontab *c,
                       const struct crontab_line *line, char ret[JOB_NAMES_LEN_MAX + 1]);

/*
 * Replaces the text of a crontab in `s` with a version whose jobs use vigil run.  Warns about each
 * line that it must leave unchanged.
 */
void cron_wrap_table(const struct cron_sources *s, struct cron_table *t);

/*
 * Warns if the status of a line hides a failure, and prints the wrapped and corrected line.  `name`
 * comes from cron_propose_name().
 */
void cron_warn_if_failure_hidden(const struct cron_table *t, const struct crontab *c,
                                 const struct crontab_line *line, const char *name);

#endif

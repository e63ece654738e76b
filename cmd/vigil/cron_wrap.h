/* cron_wrap: proposes names for the jobs of a host, and adds vigil run to the lines of a table. */
#ifndef SHOAL_CMD_VIGIL_CRON_WRAP_H
#define SHOAL_CMD_VIGIL_CRON_WRAP_H

#include <stdbool.h>

#include "cron_sources.h"
#include "vigil/job_names.h"

/*
 * Reserves the names that lines use already, and those that are proposed for the tables before
 * `table`, which may be NULL.  A job thus gets the same name in the list and from --wrap.
 */
void cron_reserve_names(struct job_names *n, const struct cron_sources *s,
                        const struct cron_table *table);

/* Proposes a name for the line that c has just returned.  False: it is not an unwatched job. */
bool cron_propose_name(struct job_names *n, const struct cron_table *t, const struct crontab *c,
                       const struct crontab_line *line, char ret[JOB_NAMES_LEN_MAX + 1]);

/* Replaces the text of a table in s, and warns about each line that it has to leave as it is. */
void cron_wrap_table(const struct cron_sources *s, struct cron_table *t);

#endif

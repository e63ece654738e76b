/*
 * cron_expect: learns jobs from the crontabs, so that a job that never starts becomes late.
 *
 * vigil-crontab(1) has the rules and the limits.
 */
#ifndef SHOAL_CMD_VIGIL_CRON_EXPECT_H
#define SHOAL_CMD_VIGIL_CRON_EXPECT_H

#include <stdint.h>

#include "base/err.h"
#include "vigil/job_store.h"

/* Limits for the table of a user other than root, when root reads it. */
#define CRON_USER_TABLE_MAX    (256u << 10) /* bytes; a larger table is ignored */
#define CRON_USER_COMMANDS_MAX (64u << 10)  /* bytes of its commands that mention vigil */
#define CRON_USER_JOBS_MAX     200

/*
 * Adds the records that make the job table agree with the crontabs, and returns their number.  The
 * caller commits them.  A table that cannot be read or understood is not an error.
 */
int cron_expect_jobs(struct job_store *s, const char *store_path, int64_t now_ns, struct err *e);

#endif

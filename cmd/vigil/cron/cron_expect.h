/*
 * cron_expect: registers the jobs that crontabs contain, so that even a job that never starts
 * becomes late.
 *
 * vigil-crontab(1) describes the rules and the limits.
 */
#ifndef SHOAL_CMD_VIGIL_CRON_EXPECT_H
#define SHOAL_CMD_VIGIL_CRON_EXPECT_H

#include <stdint.h>

#include "base/err.h"
#include "vigil/store/job_store.h"

/* Limits that apply when root reads the crontab of another user. */
#define CRON_USER_TABLE_MAX    (256u << 10) /* Size in bytes.  A larger crontab is ignored. */
/* Total size of the commands that mention vigil, in bytes. */
#define CRON_USER_COMMANDS_MAX (64u << 10)
#define CRON_USER_JOBS_MAX     200

/*
 * Adds the records that make the job table agree with the crontabs, and returns their number.  The
 * caller commits them.  A crontab that cannot be read or parsed is not an error.
 */
int cron_expect_jobs(struct job_store *s, const char *store_path, int64_t now_ns, struct err *e);

#endif

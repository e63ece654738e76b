/*
 * job_due: computes when the crontab line or timer of a job must start it.
 *
 * The times come from the triggers.  systemd's own NextElapseUSecRealtime is no deadline, because
 * it also advances when the service cannot start.  The functions return SCHEDULE_NEVER for no
 * start.
 */
#ifndef SHOAL_CMD_VIGIL_JOB_DUE_H
#define SHOAL_CMD_VIGIL_JOB_DUE_H

#include "cron/job_lines.h"

/* Returns when a job that has never run is due. */
int64_t job_due_first_ns(const struct job_line *l, int64_t now_ns);

/* Returns when the job is due after a run.  Starts before from_ns do not count. */
int64_t job_due_next_ns(const struct job_line *l, int64_t begin_ns, int64_t end_ns,
                        int64_t from_ns);

/* Returns the first start of a timer after it was activated.  begin_ns is the last run, or 0. */
int64_t job_due_after_activation_ns(const struct job_line *l, int64_t begin_ns);

/* Returns the grace period for a due time, including the delay that the scheduler may add. */
int64_t job_due_grace_ns(const struct job_line *l, int64_t due_ns);

#endif

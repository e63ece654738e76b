/* ci_job: the parts of `dlock hold --job` that deal with the runner and the steps of a CI job. */
#ifndef SHOAL_CMD_DLOCK_CI_JOB_H
#define SHOAL_CMD_DLOCK_CI_JOB_H

#include "lock_set.h"

/* Sets job->pid and the members about the runner. */
void ci_job_start(struct dlock_job *job);

/* Appends the variables to the file GITHUB_ENV, from which the later steps get them. */
void ci_job_export(const char *path, const char *const *env);

/* Returns true if the runner is known, and has ended together with all of its steps. */
bool ci_job_has_ended(const struct lock_set *set);

/*
 * After the loss of the lock, waits for a running step and terminates its shell, so that the job
 * fails.  Later messages go to the log of that step.  A signal or a time limit ends the wait.
 */
void ci_job_terminate_step(const struct lock_set *set, const struct sig *sig);

#endif

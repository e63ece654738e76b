/* ci: what a tool knows about the CI job or pod in which it runs. */
#ifndef SHOAL_TOOL_CI_H
#define SHOAL_TOOL_CI_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"

/* Returns true in a CI job or a pod of Kubernetes, whose processes and disk end with the job. */
bool ci_is_job(void);

/* Appends the address of the job's web page, if the CI system names it. */
void ci_put_job_url(struct buf *to);

/* ---- wrap/ci_step.c: the cancellation of a step on GitHub's and GitLab's runners */

/*
 * If this process is in the foreground of a step, makes it get TERM when the step's shell dies.
 * Only the first call has an effect.
 */
void ci_watch_step(void);

/*
 * GitLab's Docker executor cancels a job with a script that sends TERM to one process at a time,
 * newest first.  A command therefore fails, with any status, seconds before its wrapper gets TERM.
 * If that script is running, this function waits for TERM, and returns true if TERM is pending.
 */
bool ci_await_gitlab_term(void);

/*
 * Names an older process that passes its TERM on to this process.  GitLab's stop script signals
 * only processes that are older than the script.  Without this call, a newer process therefore does
 * not wait for TERM, which lets it clean up after a cancellation.
 */
void ci_set_signaller(pid_t pid);

/*
 * After status 143, ci_await_gitlab_term() waits even if it does not recognize a stop script.  That
 * wait takes only a part of left_ns and of the time until $DEADLINE, so a retry remains possible.
 */
void ci_note_command_status(int status, int64_t left_ns);

/*
 * Call this before starting a command after a wait.  Returns true if the step is cancelled.  It
 * takes up to 30 seconds if a cancellation seems to have begun.
 */
bool ci_is_step_cancelled(void);

/*
 * Returns the runner's process, which lives at least as long as the job, or 0 if no ancestor is a
 * known runner.  Sets *ret_step to the runner's child that we descend from.
 */
pid_t ci_find_runner(pid_t *ret_step);

#endif

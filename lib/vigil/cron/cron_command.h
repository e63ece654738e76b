/*
 * cron_command: finds the parts of a crontab line's command that would keep its true status or its
 * error output from vigil run.
 *
 * Pure.  The commands still contain cron's backslash escapes, and all returned spans point into
 * them.
 */
#ifndef SHOAL_VIGIL_CRON_CRON_COMMAND_H
#define SHOAL_VIGIL_CRON_CRON_COMMAND_H

#include "base/buf.h"
#include "base/span.h"

/*
 * Returns the leading conditions of a command, such as "test -x a && " in "test -x a && a", if the
 * whole rest of the command depends on them.  Such a line exits with status 1 on purpose when a
 * condition is false, which is not a failure of its job.  Only the rest is therefore wrapped, and
 * without a schedule, because nobody knows how often the condition is true.
 */
struct span cron_command_conditions(struct span command);

/* Returns the "cd DIR &&" at the start of a command, if it can safely run twice. */
struct span cron_command_leading_cd(struct span command);

/*
 * Returns the end of the word "flock" if that call exits with status 1 when the lock is held, or
 * NULL otherwise.
 */
const char *cron_command_nonblocking_flock(struct span command);

/*
 * Returns the redirection that receives the error output of a simple command: "2>>log", or all of
 * ">>log 2>&1".  vigil can record that output only if the redirection is moved so that it applies
 * to vigil itself.  A separate redirection of stdout is never included, because stdout may be data
 * such as a dump.  is_bash means that the shell understands "&>log".  The result is empty if moving
 * the redirection could change what the command does.
 */
struct span cron_command_stderr_redirection(struct span command, bool is_bash);

/*
 * Returns true if the command has a script, as in sh -c 'dump | gzip', that exits with status 0
 * after a failure.  Appends a command that reports the failure.
 */
bool cron_command_put_corrected(struct buf *b, struct span command);

/*
 * Returns true if the corrected command certainly runs the same commands as the original.  In
 * "dump | gzip && upload", for example, pipefail would skip the upload.
 */
bool cron_command_is_safe_to_correct(struct span command, bool is_bash);

/*
 * Returns the "a && b" of "vigil run NAME -- a && b", of which vigil sees only a.  The result is
 * empty if the other commands only log or report, or cannot be moved into a script.
 */
struct span cron_command_partly_monitored(struct span command);

#endif

/*
 * cron_command: finds the parts of a crontab line's command that belong outside of vigil run.
 *
 * Pure.  Commands still have cron's backslashes, and all spans point into them.
 */
#ifndef SHOAL_VIGIL_CRON_COMMAND_H
#define SHOAL_VIGIL_CRON_COMMAND_H

#include <stdbool.h>

#include "base/span.h"

/*
 * Returns the leading conditions of a command, as "test -x a && " in "test -x a && a", if all the
 * rest depends on them.  Such a line exits with 1 on purpose, which is not a failure of its job.
 */
struct span cron_command_guard(struct span command);

/* Returns true if the command uses a flock(1) that exits with status 1 when the lock is held. */
bool cron_command_has_busy_lock(struct span command);

/*
 * Returns the redirection of a simple command that takes its error messages: "2>>log", or all of
 * ">>log 2>&1".  vigil can record the messages only if the redirection applies to vigil itself.  A
 * separate stdout is never included, because it may be data such as a dump.  is_bash: the shell
 * knows "&>log".  The result is empty if moving it could change what the command does.
 */
struct span cron_command_errors(struct span command, bool is_bash);

#endif

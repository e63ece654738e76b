/* script: hands the locks of `dlock hold` over to the calling script. */
#ifndef SHOAL_CMD_DLOCK_SCRIPT_H
#define SHOAL_CMD_DLOCK_SCRIPT_H

#include "dlock.h"

/*
 * Tells the calling script that `dlock hold` has acquired its locks, by printing shell code that
 * sets the variables in `env` (from lock_environ_put()).  Then detaches this process from the
 * script.
 */
void script_report_acquired(const struct dlock_job *job, const char *const *env);

#endif

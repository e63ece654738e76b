/* run: acquires the locks, runs the command and releases the locks. */
#ifndef SHOAL_CMD_DLOCK_RUN_H
#define SHOAL_CMD_DLOCK_RUN_H

#include "dlock.h"

/* Acquires the locks, runs the command and releases the locks.  Returns dlock's exit status. */
int run_dlock_job(struct dlock_job *job);

#endif

/*
 * expiry: removes jobs some time after they have ended (work --keep).
 *
 * This has to read all sagas, so it runs in a process of its own while the worker goes on.
 */
#ifndef SHOAL_CMD_SAGARUN_EXPIRY_H
#define SHOAL_CMD_SAGARUN_EXPIRY_H

#include "job/worker.h"

struct job_expiry {
	struct detached process;
	int64_t next_ns; /* When to remove jobs next, on clock_mono_ns(), or INT64_MAX. */
	int64_t last_ns; /* After this time, no job that is known to have ended is left. */
};

/*
 * Starts a process that removes old jobs, if that is due.  Zero *x before the first call.
 *
 * The removals stop when no job can be left to remove, so that an idle worker does nothing.
 */
void expiry_update(struct job_expiry *x, struct worker *w);

#endif

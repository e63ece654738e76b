/*
 * resync: produces the records from which a new, emptied or restored server learns all jobs of this
 * host.
 *
 * Sending the whole history instead would repeat old alerts, and would miss jobs whose events have
 * expired.  First come all removals of jobs, because a restored server may still have those jobs.
 * Then come the mute of the host and, for each job, its last runs, which carry their output, and
 * its state.
 */
#ifndef SHOAL_CMD_VIGIL_RESYNC_H
#define SHOAL_CMD_VIGIL_RESYNC_H

#include "vigil/store/job_store.h"

/* Called with each line for the report.  Returns 0, or -1 on error. */
typedef int resync_line_fn(struct span line, void *arg, struct err *e);

int resync_each(struct job_store *s, const char *host, resync_line_fn *fn, void *arg,
                struct err *e);

#endif

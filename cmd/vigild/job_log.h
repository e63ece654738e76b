/* job_log: collects the text that a running job has sent with /log pings. */
#ifndef SHOAL_VIGILD_JOB_LOG_H
#define SHOAL_VIGILD_JOB_LOG_H

#include "vigil/store/job_store.h"

/*
 * Appends the most recent text that a run has logged, up to RECORD_OUTPUT_MAX bytes, with a newline
 * after each entry.  If `run` is empty, appends the text of all running runs.  Text that was logged
 * outside any run is included from since_ns on.  `job` may be NULL.  Records that cannot be read
 * are omitted.
 */
void job_log_put(struct job_store *s, const struct job_entry *job, struct span run,
                 int64_t since_ns, struct buf *to);

#endif

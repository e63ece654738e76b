/* job_detail: builds the replies to /v1/job and /v1/run. */
#ifndef SHOAL_VIGILD_JOB_DETAIL_H
#define SHOAL_VIGILD_JOB_DETAIL_H

#include "base/buf.h"
#include "vigil/store/job_store.h"

/*
 * Appends the details of a job as the JSON object that vigil-serve(8) describes.  It lists at most
 * runs_max runs.
 */
void job_detail_put(struct buf *b, struct job_store *store, const struct job_entry *job,
                    size_t runs_max, int64_t now_ns);

/*
 * Appends a run with its output as a JSON object.  Returns 1 on success, 0 if the run is not
 * stored, or -1 on error.
 */
int job_detail_put_run(struct buf *b, struct job_store *store, const struct job_entry *job,
                       const char *id, struct err *e);

#endif

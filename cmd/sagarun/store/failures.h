/*
 * failures: the failed jobs that an operator still has to deal with.
 *
 * A worker adds "failed":true to the last record of a job that it rolls back, unless the job was
 * cancelled.  A job without that member is not reported.
 *
 * The stream $failed-NAME has an event for each such job that `gc` or `work --keep` has removed.
 * Keeping the job instead would block its id.  `abort --failed` replaces the stream with a single
 * event, which clears all failures with a lower sequence.
 */
#ifndef SHOAL_CMD_SAGARUN_FAILURES_H
#define SHOAL_CMD_SAGARUN_FAILURES_H

#include "store/store.h"

#define FAILURES_PREFIX  "$failed-"
#define FAILURES_CLEARED "FailuresCleared" /* The type of that single event. */

/* Returns true if the job ended before the last `abort --failed` for its name. */
bool failure_is_cleared(const struct saga_journal *j);
/* Returns true if this is a failed job that has to be reported. */
bool failure_is_open(const struct saga_journal *j);

/* Adds an event for an open failure to the commit that removes its job. */
int failure_record_removal(const struct saga_journal *j, struct commit *c, struct err *e);
uint32_t failures_count_removed(struct evlog *log, const char *name);

/* Returns true if a failure of this name has been removed or cleared. */
bool failures_have_history(struct evlog *log, const char *name);

#endif

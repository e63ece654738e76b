/* report: reports dlock's progress, as messages on stderr and as status lines of JSON. */
#ifndef SHOAL_CMD_DLOCK_REPORT_H
#define SHOAL_CMD_DLOCK_REPORT_H

#include "dlock/round.h"
#include "holder.h"
#include "lock_set.h"

/* Prints a message with tool_warn(), unless --json is in effect. */
void dlock_warn(const struct dlock_job *job, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

void report_lock_holder(const struct lock_set *set, const char *name, const struct holder *holder);
void report_lock_acquired(const struct lock_set *set, const struct lock_entry *entry);
void report_lock_inherited(struct dlock_job *job, const struct lock_entry *entry);
void report_lock_lost(struct dlock_job *job, const struct err *why);
void report_forced_releases(const struct lock_set *set);
/* Reports that a request to the store failed temporarily and will be retried. */
void report_store_retry(struct dlock_job *job, const struct err *why);
void report_restart_delay(struct dlock_job *job, int64_t pause_ns);
/* Reports the final outcome and exit status.  `why` is an error to print, or NULL. */
void report_dlock_outcome(struct dlock_job *job, enum round_outcome outcome, int status, int signal,
                          const struct err *why);

#endif

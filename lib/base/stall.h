/*
 * stall: the rule that decides whether jobs, sagas, consumers and projections are stalled.
 *
 * Pure.  Work is stalled if its oldest due item has waited for longer than a limit.  The wait
 * starts again whenever the responsible process makes progress, so a backlog that is moving is not
 * stalled, however old it is.  Times are wall-clock times in nanoseconds, and 0 means never.
 */
#ifndef SHOAL_BASE_STALL_H
#define SHOAL_BASE_STALL_H

#include <stdint.h>

#define STALL_MINUTE_NS INT64_C(60000000000)

/* A worker that is restarted, or that cron starts every few minutes, must not cause an alert. */
#define STALL_NO_WORKER_NS (5 * STALL_MINUTE_NS)
/* A suspended saga waits for `sagarun resume --due`, which cron normally runs each minute. */
#define STALL_NO_RUNNER_NS (10 * STALL_MINUTE_NS)
/* Other work may wait for a nightly run that starts late, or for a step that takes all day. */
#define STALL_DEFAULT_NS   (STALL_MINUTE_NS * 60 * 36)

/* Returns the time since which an item has waited without progress, or 0 if no item is due. */
static inline int64_t stall_waiting_since(int64_t due_ns, int64_t progress_ns)
{
	return due_ns != 0 && progress_ns > due_ns ? progress_ns : due_ns;
}

static inline bool stall_is_overdue(int64_t waiting_since_ns, int64_t limit_ns, int64_t now_ns)
{
	return waiting_since_ns != 0 && waiting_since_ns <= now_ns - limit_ns;
}

#endif

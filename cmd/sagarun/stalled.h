/* stalled: applies the rule of base/stall.h to sagas, and to jobs whose worker is running. */
#ifndef SHOAL_CMD_SAGARUN_STALLED_H
#define SHOAL_CMD_SAGARUN_STALLED_H

#include "job/job.h"

/* The workers with recent progress, loaded on first use.  Zero the struct, and free `items`. */
struct progress_list {
	char (*items)[JOB_WORKER_MAX + 1];
	size_t count, capacity;
	bool is_loaded;
};

/* Returns since when a saga or job has been due if it is stalled, or 0 otherwise. */
int64_t saga_stalled_since(struct progress_list *progress, struct worker_list *workers,
                           struct saga_store *store, const struct saga_journal *j);

/* ---- job/presence.c */

/* Returns since when a saga could have continued, or 0 if it cannot continue now. */
int64_t find_ready_time(const struct saga_journal *j);

/* Returns true if this line of a worker_list describes a worker that would take the job. */
bool would_worker_take_job(struct span line, const struct saga_journal *j);

#endif

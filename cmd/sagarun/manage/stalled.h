/* stalled: applies the rule of base/stall.h to sagas, and to jobs whose worker is running. */
#ifndef SHOAL_CMD_SAGARUN_STALLED_H
#define SHOAL_CMD_SAGARUN_STALLED_H

#include "job/job.h"

/* The workers and their progress, loaded on first use.  Zero it, and set `store`. */
struct stall_view {
	struct saga_store *store;
	/* private: */
	struct served_queue *queues; /* A linked list with an element for each name of jobs. */
	struct buf moving;           /* The workers with recent progress, each followed by a NUL. */
	bool knows_progress;
};

void stall_view_done(struct stall_view *v);

/*
 * Returns since when a job has been ready to continue without a running worker that would take it.
 * Returns 0 if there is such a worker, or if the job has nothing to do now.
 */
int64_t stall_find_unserved_time(struct stall_view *v, const struct saga_journal *j);

/* Returns since when a saga or job has been due if it is stalled, or 0 otherwise. */
int64_t saga_stalled_since(struct stall_view *v, const struct saga_journal *j);

/* Returns true if a saga that is not a job has a command that is overdue and has no timeout. */
bool saga_has_hung_step(const struct saga_journal *j);

#endif

/*
 * expiry: removes jobs some time after they have ended (work --keep).
 *
 * The log has the ends of jobs in the order of their times.  A pass therefore continues where the
 * previous pass has stopped, and stops at the first end that is too recent.  The position is saved
 * (cache.h), so that a restarted worker does not look for the jobs that it has removed.
 *
 * A pass runs in the worker's own process, in short slices.  An error ends only the pass.  From
 * time to time, a child process frees the space of the removed jobs (reclaim.h).
 */
#ifndef SHOAL_CMD_SAGARUN_EXPIRY_H
#define SHOAL_CMD_SAGARUN_EXPIRY_H

#include "manage/sweep.h"
#include "worker/worker.h"

/* The part of the state that is saved. */
struct expiry_progress {
	uint64_t position; /* No job that ended up to this sequence is left to remove. */
	uint64_t dead; /* Number of records of the removed jobs whose space has not been freed. */
	int64_t reclaimed_ns; /* When the last compaction was due, on the store's clock, or 0. */
};

/* Zero the struct before use. */
struct job_expiry {
	int64_t next_ns; /* When the next slice is due, on clock_mono_ns(), or INT64_MAX. */
	/* private: */
	struct scan *scan; /* Reads the log while a pass looks for jobs, and is NULL otherwise. */
	struct expiry_progress done;
	int64_t before_ns;       /* The pass removes the jobs that ended before this time. */
	bool has_recent_end;     /* The pass has stopped before the end of the log. */
	struct file_sweep files; /* The files to check after the jobs have been removed. */
	struct detached reclaimer;
	bool must_reclaim; /* A compaction has to start as soon as the previous one has ended. */
};

/* Runs a slice if one is due.  When no job is left to remove, the next is due after an hour. */
void expiry_update(struct job_expiry *x, struct worker *w);

/* Frees *x.  With --drain, it first completes the current pass, unless a signal arrives. */
void expiry_finish(struct job_expiry *x, struct worker *w);

#endif

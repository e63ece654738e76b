/*
 * slot: reads and records the outcome of a time slot of --once, and explains why a slot is skipped.
 */
#ifndef SHOAL_CMD_DLOCK_SLOT_H
#define SHOAL_CMD_DLOCK_SLOT_H

#include "lock_set.h"

int64_t current_time_slot(const struct dlock_job *job);

/* Returns the start of the time slot set->slot in seconds since 1970. */
int64_t slot_start(const struct lock_set *set);

enum slot_state {
	SLOT_ERROR,    /* The reason is in *e. */
	SLOT_DUE,      /* The command should run. */
	SLOT_DONE,     /* The slot must be skipped. */
	SLOT_LOCK_LOST /* A held lock was lost during a retry, so the caller must start over. */
};

/*
 * Checks whether the time slot set->slot has already been run, retrying for as long as set->retry
 * allows.
 */
enum slot_state slot_read_state(struct lock_set *set, struct err *e);

/*
 * Reports why the time slot is skipped: to an enclosing wrapper, and on stderr with -v or on a
 * terminal.
 */
void slot_report_skip(const struct lock_set *set);

/*
 * Prints an error and returns true if backoff(1) is retrying a slot that has failed.  A skip with
 * status 0 would turn that failure into a success.
 */
bool slot_fails_retry(const struct lock_set *set);

/*
 * Warns on a terminal, before the run, if --rerun-failed finds no run to repeat in the current time
 * slot.
 */
void slot_warn_about_rerun(const struct lock_set *set);

/* Records that the time slot has been run.  The lock must be held. */
void slot_record_outcome(struct lock_set *set, const struct job_verdict *verdict);

/* Adds the run to the history of `dlock jobs`.  `status` is the exit status of the command. */
void slot_record_history(struct lock_set *set, const struct job_verdict *verdict, int64_t ended_ns,
                         int status);

/*
 * Tries to record that the command has exited with status 0, while the daemons that it has started
 * keep the lock.  A forced release then does not make another host repeat the job.
 */
void slot_record_early_success(struct lock_set *set);

#endif

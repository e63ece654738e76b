/*
 * slot: reads and records the outcome of a time slot of --once, and explains why a slot is skipped.
 */
#ifndef SHOAL_CMD_DLOCK_SLOT_H
#define SHOAL_CMD_DLOCK_SLOT_H

#include "lock_set.h"

/* Lets vigil run recognize the job on other hosts.  `error` is NULL if the store has replied. */
void slot_report_lock(const struct lock_set *set, const struct err *error);

/* Sets set->slot and set->call for a call of `command` at the current time. */
void slot_begin_call(struct lock_set *set, int64_t length_ns, char *const *command);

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
 * allows.  With SLOT_DONE, *ret_skip has the status and the explanation of the skip.  A call that
 * can be neither run nor skipped safely is an error.
 */
enum slot_state slot_read_state(struct lock_set *set, struct job_verdict *ret_skip, struct err *e);

/* Reports a skip to an enclosing wrapper, and on stderr if it fails or with -v. */
void slot_report_skip(const struct lock_set *set, const struct job_verdict *skip);

/*
 * Adds the run to the history of `dlock jobs`.  If `is_done` is set, the time
 * slot is recorded as done too.  The lock must be held.
 */
void slot_record_run(struct lock_set *set, const struct job_verdict *verdict, bool is_done);

/*
 * Tries to record that the command has exited with status 0, while the daemons that it has started
 * keep the lock.  A forced release then does not make another host repeat the job.
 */
void slot_record_early_success(struct lock_set *set);

#endif

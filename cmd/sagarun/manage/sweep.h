/* sweep: deletes the files of sagas that have been removed. */
#ifndef SHOAL_CMD_SAGARUN_SWEEP_H
#define SHOAL_CMD_SAGARUN_SWEEP_H

#include "sagarun/journal/journal_damage.h"
#include "store/store.h"

/*
 * Deletes the files of a removed saga.  This includes the lock file, so the fencing tokens of a new
 * saga with this id start at 1 again.
 */
int delete_saga_files(struct saga_store *p, struct saga_lock *l, const char *id, struct err *e);

/*
 * A search for the lock files, keys and outputs of sagas that no longer exist.  With PostgreSQL,
 * gc removes the sagas of all hosts, but can delete only the files of its own host.
 */
struct file_sweep {
	bool is_due;    /* For the caller: the search has to begin or continue. */
	bool takes_all; /* Also check the files that cannot belong to a job. */
	/* private: */
	struct buf names; /* The files of the directory of locks, and then the private files. */
	size_t at, private_at;
};

/*
 * Deletes such files until the deadline, a time of clock_mono_ns().  Returns 1 if files remain to
 * be checked.  Otherwise zeroes *s, and returns 0, or -1 on error.
 */
int sweep_saga_files(struct saga_store *p, struct file_sweep *s, int64_t deadline_ns,
                     struct err *e);

#endif

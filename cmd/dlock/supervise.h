/*
 * supervise: runs the command while renewing its locks, and stops the command in time if a lock is
 * lost.
 */
#ifndef SHOAL_CMD_DLOCK_SUPERVISE_H
#define SHOAL_CMD_DLOCK_SUPERVISE_H

#include "lock_set.h"

struct supervise_result {
	bool lost;    /* A lock was lost while the command ran. */
	bool late;    /* The command was stopped because of --max-hold. */
	bool stopped; /* A signal from outside stopped dlock or the command. */
	int code;     /* Exit status of the command. */
	int signal;   /* The signal that ended the command, or 0. */
	/* The command got SIGKILL, as from the OOM killer, and dlock was not asked to stop. */
	bool was_killed;
	int stop_request; /* The signal that asked dlock to stop, or 0. */
};

/*
 * Starts the command and renews the locks while it runs.  If a lease cannot be renewed, the command
 * is stopped before another process can get the lock.  Returns -1 on error; a code such as
 * PROC_NOT_FOUND means that the command never started.
 */
int supervise_locked_command(struct lock_set *set, const struct sig *sig,
                             struct supervise_result *ret, struct err *e);

/*
 * Keeps renewing the locks until until_ns of clock_boot_ns(), until a lock is lost, or until a
 * termination signal arrives.
 */
int keep_locks_until(struct lock_set *set, const struct sig *sig, int64_t until_ns, struct err *e);

#endif

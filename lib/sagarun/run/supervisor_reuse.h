/*
 * supervisor_reuse: a supervisor that runs many attempts, one after the other.
 *
 * For a short command, forking a supervisor and a watchdog and opening the store cost more than the
 * command itself.  The runners of a worker therefore keep their supervisor for the next attempt.
 * Such a supervisor cannot use its copy of the runner's memory, so it reads the job's journal
 * itself.
 */
#ifndef SHOAL_SAGARUN_RUN_SUPERVISOR_REUSE_H
#define SHOAL_SAGARUN_RUN_SUPERVISOR_REUSE_H

#include "os/proc/detached.h"
#include "sagarun/journal/journal.h"

struct supervisor;

struct supervisor_process {
	struct detached process;
	int socket; /* For orders and replies, or -1 if the supervisor runs only one attempt. */
};

struct supervisor_reuse {
	/*
	 * Called in the supervisor after it has read the journal.  It must repeat the runner's
	 * checks and changes of the journal, and return false if the job must not run.
	 */
	bool (*accept_job)(void *arg, struct saga_journal *j);
	void *arg;
	struct supervisor_process idle; /* Its pid is 0 if no supervisor is idle. */
};

/*
 * Passes an attempt to the idle supervisor, or else to a new supervisor, which is stored in *ret.
 */
int supervisor_reuse_start(struct supervisor_reuse *r, const struct supervisor *w,
                           struct supervisor_process *ret, struct err *e);

/*
 * Takes back a supervisor whose socket has become readable.  The supervisor becomes the idle
 * supervisor if it is able to continue and may_keep is set.  Otherwise this function waits for it
 * to exit.
 */
void supervisor_reuse_finish(struct supervisor_reuse *r, struct supervisor_process *p,
                             bool may_keep);

/* Ends the idle supervisor, if any, whose handle of the store keeps old files from being freed. */
void supervisor_reuse_close(struct supervisor_reuse *r);

#endif

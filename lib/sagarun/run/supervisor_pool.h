/*
 * supervisor_pool: the supervisors of a worker's runner, which need neither the store nor a
 * watchdog.
 *
 * Such a supervisor sends its outcome to the runner, which writes it together with the next
 * records.  The supervisor keeps the attempt's lock until the runner confirms that.  If the runner
 * exits first, the supervisor opens the store and writes the outcome itself.  In turn, the runner
 * stands in for the watchdog of the command (os/proc/proc_standby.h).
 *
 * For a short command, a fork costs more than the command itself, so the runner keeps one
 * supervisor for its next attempt.  That supervisor gets the new records of the job as a
 * transcript.
 */
#ifndef SHOAL_SAGARUN_RUN_SUPERVISOR_POOL_H
#define SHOAL_SAGARUN_RUN_SUPERVISOR_POOL_H

#include "os/proc/detached.h"
#include "os/proc/proc_standby.h"
#include "sagarun/run/attempt_log.h"

struct supervisor;

struct supervisor_process {
	struct detached process;
	int socket; /* For orders and outcomes, or -1 if the supervisor is not from a pool. */
	struct proc_standby standby;
	struct attempt_log *log; /* The output of its attempt, or NULL. */
	/* private: */
	uint64_t job_seq; /* The job whose records the supervisor has, up to the version `next`. */
	uint32_t next;
	bool can_continue; /* The supervisor has offered to run another attempt. */
};

struct supervisor_pool {
	/*
	 * Called in a kept supervisor after it has applied a transcript.  It must repeat the
	 * runner's changes of the journal.
	 */
	void (*bind_job)(void *arg, struct saga_journal *j);
	void *arg;
	bool runs_beside_others;        /* Other jobs write to the same standard error meanwhile. */
	size_t log_size;                /* How many bytes of each attempt's output are kept. */
	struct supervisor_process idle; /* Its pid is 0 if no supervisor is idle. */
};

/*
 * Passes an attempt to the idle supervisor, or else to a new supervisor, which is stored in *ret.
 */
int supervisor_pool_start(struct supervisor_pool *pool, const struct supervisor *w,
                          struct supervisor_process *ret, struct err *e);

/* Reports that the start record is durable, or later that the outcome is written. */
void supervisor_pool_confirm(const struct supervisor_process *p);

/*
 * Reads the outcome from a supervisor whose socket has become readable.  *ret borrows from *text.
 * Returns false if the supervisor has exited without an outcome.
 */
bool supervisor_pool_receive(struct supervisor_process *p, const struct saga_def *def,
                             struct buf *text, struct saga_record *ret);

/* Does the work of the command's watchdog.  Call it whenever the runner has waited for a while. */
void supervisor_pool_guard(struct supervisor_process *p, int lease_fd);

/*
 * Takes back a supervisor that has exited, or whose outcome was confirmed.  It becomes the idle
 * supervisor if it can continue and may_keep is set.  Otherwise this function waits for its exit.
 */
void supervisor_pool_finish(struct supervisor_pool *pool, struct supervisor_process *p,
                            bool may_keep);

/* Leaves a supervisor to itself, with a watchdog of its own. */
void supervisor_pool_abandon(struct supervisor_process *p);

/* Ends the idle supervisor, if any. */
void supervisor_pool_close(struct supervisor_pool *pool);

/* In the supervisor: waits for supervisor_pool_confirm().  Returns false if the runner is gone. */
bool supervisor_await_confirmation(int socket);

#endif

/*
 * run: the runner's loop, which continues a saga from its journal until it ends or is blocked.
 *
 * Only one runner works on a saga at a time.  The caller holds the saga's lock, whose fencing token
 * is written into the records.  A runner that reads a greater token has lost the lock, and stops.
 * A runner may die at any moment: the next runner first waits for the attempts that are still
 * running, and never repeats an attempt that has an outcome.
 */
#ifndef SHOAL_SAGARUN_RUN_RUN_H
#define SHOAL_SAGARUN_RUN_RUN_H

#include "os/proc/sig.h"
#include "sagarun/run/attempt.h"

enum saga_outcome {
	SAGA_IS_COMMITTED,
	SAGA_IS_UNDONE,
	SAGA_IS_STUCK,     /* An operator must act. */
	SAGA_IS_WAITING,   /* The next action is due later than the runner is willing to wait. */
	SAGA_IS_SUSPENDED, /* A signal has stopped the runner. */
	SAGA_IS_OPEN,      /* The saga's script must continue. */
	SAGA_IS_TAKEN,     /* Another runner has taken over the lock. */
	SAGA_IS_OUTDATED   /* The journal was read in part, and must now be read completely. */
};

/* The arguments and the state of one call of saga_run().  The other members start as zero. */
struct saga_loop {
	struct saga_journal *journal; /* The journal, which the caller has already read. */
	uint64_t token;
	struct attempt_env place;
	const struct sig *sig; /* Any of these signals suspends the saga. */
	int64_t max_wait_ns;   /* The longest time to wait while no attempt is running. */
	/*
	 * If this is not 0, only this signal stops the running attempts.  After any other signal of
	 * `sig` they finish, but no further attempts start.
	 */
	int interrupt_signal;
	/* If this socket is not 0 and its peer exits, saga_run() fails with ECANCELED. */
	int parent_fd;
	/* The caller has just appended the starts of the active attempts, which have yet to run. */
	bool starts_active_steps;
	bool ignores_first_stop; /* Only the second signal of `sig` has an effect. */
	bool leaves_stuck_inner; /* Stop instead of polling an inner saga that is stuck. */
	/* Returns true if the rollback has to wait for other processes.  May be NULL. */
	bool (*holds_undo)(void *arg, const struct saga_journal *j);
	void *arg;
	/* Delays a step if a signal of `sig` is expected.  Returns true if it has arrived. */
	bool (*await_stop)(void);
	bool is_undo_held; /* After saga_run(): this is the reason for SAGA_IS_WAITING. */
	bool stopping;     /* After saga_run(): a signal has asked the runner to stop. */
	/* private: */
	struct attempt *attempts;
	size_t count, capacity;
	struct pollfd *fds; /* Poll entries for the runner itself and for each attempt. */
};

/* If this fails, the running attempts continue without the runner, which must keep its lock. */
int saga_run(struct saga_loop *r, enum saga_outcome *ret, struct err *e);

/*
 * Appends the record SagaBegun of a queued job, which has the definition `def`, together with the
 * starts of its first attempts.  Returns the same values as journal_append().
 */
int saga_begin_job(struct saga_journal *j, const struct saga_def *def,
                   const struct saga_record *begun, struct err *e);

#endif

/* lock_set: acquires, renews and releases the set of locks that one command needs. */
#ifndef SHOAL_CMD_DLOCK_LOCK_SET_H
#define SHOAL_CMD_DLOCK_LOCK_SET_H

#include "base/id.h"
#include "dlock.h"
#include "dlock/lease.h"
#include "dlock/once.h"
#include "dlock/store_retry.h"
#include "os/proc/sig.h"
#include "target.h"
#include "tool/wrap/job_notice.h"
#include "tool/wrap/turn.h"

struct lock_entry {
	const char *name;
	struct lock *lock;
	struct buf holder; /* Our JSON description, which the store shows to other processes. */
	struct lease lease;
	uint64_t token;
	int64_t took_ns; /* Time that it took to acquire the lock. */
	bool needs_sync; /* The lock was acquired, but its token is not yet synced and reported. */
	/* A renewal was refused, but the grant may block the next holder until we release it. */
	bool is_revoked;
	struct err renew_error; /* Error of the last renewal, with code 0 if it succeeded. */
	struct turn turn;       /* Our turn in the lock, if an enclosing dlock holds it. */
	bool is_nested;         /* We wait for that turn. */
	unsigned extra_tries;   /* Attempts that even -n makes, because the holder is leaving. */
	/* LOCK_STATE_INHERITED means that an enclosing dlock holds the lock. */
	enum { LOCK_STATE_NONE, LOCK_STATE_HELD, LOCK_STATE_INHERITED } state;
};

struct lock_set {
	struct dlock_job *job;
	const struct store_target *target;
	/* Retry state for store errors, initialized by the caller of lock_set_acquire(). */
	struct store_retry retry;
	bool has_reported_outage;
	/*
	 * After the command has ended, the signals that end the wait for an unavailable store.
	 * While this is NULL, a failed release is not retried.
	 */
	const struct sig *finish_sig;
	bool has_delayed_finish; /* A request had to be retried after the command had ended. */
	bool was_interrupted;    /* A termination signal has arrived since then. */
	/* Number of grants that arrived too late in their lease to start the command. */
	unsigned late;
	/* The time slot of --once, as numbered by once_slot(), or 0 without that option. */
	int64_t slot;
	struct once_call call;  /* Our call of --once. */
	bool has_early_success; /* slot_record_early_success() has recorded our run. */
	/* Why lock_set_acquire() did not get a lock.  It is a failure if only leftovers hold it. */
	struct job_verdict refusal;
	bool is_keeper; /* We were forked to keep the locks for the command's leftovers. */
	struct job_listener listener; /* Receives notices from the wrappers inside the command. */
	/* Our random owner id, which is the same for all locks of the set. */
	char owner[ID_HEX_LEN + 1];
	/*
	 * Random id that marks the processes of our command.  It differs from `owner` if that was
	 * taken over from an enclosing dlock.
	 */
	char mark[ID_HEX_LEN + 1];
	size_t count;
	struct lock_entry locks[]; /* There is an entry for each name of the job. */
};

/*
 * Opens a handle for each lock of the job.  *set must be zeroed, and must be closed with
 * lock_set_close() even after a failure.
 */
int lock_set_open(struct lock_set *set, struct dlock_job *job, const struct store_target *target,
                  struct err *e);
void lock_set_close(struct lock_set *set);

/* Returns true if enclosing dlock processes hold all locks of the set. */
bool lock_set_is_inherited(const struct lock_set *set);

/* The result of a step in acquiring the locks. */
enum lock_set_result {
	LOCK_SET_ERROR,   /* The reason is in *e. */
	LOCK_SET_HELD,    /* We hold the lock, or have inherited it from an enclosing dlock. */
	LOCK_SET_BUSY,    /* Another process holds the lock, and we may wait for it. */
	LOCK_SET_REFUSED, /* We cannot get the lock, or may not wait any longer. */
	LOCK_SET_RETRY,   /* A wait has ended, so the request can be sent again. */
	LOCK_SET_LOST     /* A held lock was lost during a wait, so the caller must start over. */
};

/*
 * Acquires all locks in order, waiting and retrying for as long as set->retry allows.  Returns
 * LOCK_SET_HELD, LOCK_SET_REFUSED or LOCK_SET_ERROR.  In the last two cases, no lock stays held.
 */
enum lock_set_result lock_set_acquire(struct lock_set *set, struct err *e);

/*
 * Checks, just before the command starts, that the leases have not run out since the locks were
 * acquired.  Returns LOCK_SET_HELD if all locks are still held.  Otherwise it releases them and
 * returns LOCK_SET_LOST, or LOCK_SET_ERROR if this keeps happening.
 */
enum lock_set_result lock_set_confirm(struct lock_set *set, struct err *e);

/*
 * Waits before retrying a request that failed with *e, and renews the held locks meanwhile.
 * Returns LOCK_SET_RETRY, LOCK_SET_LOST, or LOCK_SET_ERROR if the caller must give up.
 */
enum lock_set_result lock_set_await_retry(struct lock_set *set, struct err *e);

/*
 * Waits before retrying a request that failed with *e after the command had ended.  Returns false
 * if the error is permanent, or after a termination signal.
 */
bool lock_set_await_finish_retry(struct lock_set *set, struct err *e);

/* Tries to acquire an expired lock again.  Returns the same results as lock_try_acquire(). */
int lock_set_reacquire(struct lock_set *set, struct lock_entry *entry, struct err *e);

/*
 * Syncs the fencing tokens of newly acquired locks, and reports those locks as acquired.  The
 * command must not start before this succeeds.
 */
int lock_set_sync_tokens(struct lock_set *set, struct err *e);

/*
 * Renews the leases that are due.  A renewal that gets no reply is retried by a later call.
 * Returns false and sets *why if a lock is lost; the other locks stay held.
 */
bool lock_set_renew(struct lock_set *set, struct err *why);

/*
 * Checks the leases without renewing them.  Returns false and sets *why if a lease was not renewed
 * in time.
 */
bool lock_set_check_leases(struct lock_set *set, struct err *why);

/*
 * Handles a notification that a lock may have been released by force.  It makes the leases due for
 * renewal, so that lock_set_renew() finds out, and checks the audit records of locks without a
 * lease.  Returns false and sets *why if a lock is lost.
 */
bool lock_set_recheck(struct lock_set *set, struct err *why);

/*
 * Returns the time of clock_boot_ns() at which lock_set_renew() must be called next, or INT64_MAX
 * if no lock expires.
 */
int64_t lock_set_next_action_ns(const struct lock_set *set);

/*
 * Computes when the command must be sent the stop signal, and when it must be killed, if no further
 * renewal succeeds.  Both times are INT64_MAX if no lock expires.
 */
void lock_set_stop_times(const struct lock_set *set, int64_t *ret_stop_ns, int64_t *ret_kill_ns);

/* Forgets the locks and the time slot without releasing them, because a keeper has them now. */
void lock_set_hand_over(struct lock_set *set);

/*
 * Releases all locks in reverse order.  Returns false and sets *why if a lock had already been
 * lost.  With set->finish_sig, a release is retried until the lease expires.
 */
bool lock_set_release(struct lock_set *set, struct err *why);

#endif

/*
 * ops: the operations of store.h that differ between a directory and a server.
 *
 * In PostgreSQL, a job with a single command takes two requests.  Each calls one stored procedure,
 * because libpq 12 has no pipelines.  No outcome is recorded for a command that was stopped because
 * its lease could not be renewed, since a command may exit with status 0 on TERM.  If the lease
 * expires before a command starts, the attempt does not count.
 *
 * An asynchronous failover can lose events that a worker has already read.  The worker therefore
 * reads its last event again together with the new events, and rebuilds its table of jobs if that
 * event has changed.
 */
#ifndef SHOAL_CMD_SAGARUN_OPS_H
#define SHOAL_CMD_SAGARUN_OPS_H

#include "os/proc/proc_life.h"
#include "store/store.h"

struct saga_lock {
	struct saga_store *store;
	struct lock *lock;
	bool is_held;
	char name[LOCK_NAME_MAX + 1];
	char holder[PROC_LIFE_MAX + 20];
};

struct saga_store_ops {
	/* Sets l->name and l->lock, for options.name. */
	int (*open_lock)(struct saga_lock *l, struct lock_options options, struct err *e);
	/* Opens a lock only to list its holders. */
	struct lock *(*inspect_lock)(struct saga_store *p, struct lock_options options,
	                             char name[LOCK_NAME_MAX + 1], struct err *e);
	/* Continues after a failed try.  Returns the same values as lock_try_acquire(). */
	int (*await_lock)(struct saga_lock *l, int64_t wait_ms, struct err *e);
	/* Makes the store refuse our records as soon as we lose this lock.  May be NULL. */
	void (*fence)(struct saga_lock *l);
	int (*remove_lock)(struct lock *l, struct err *e); /* May be NULL. */
	void (*close_lock)(struct saga_lock *l);
	/*
	 * Claims the job whose SagaSubmitted has this sequence.  Returns 1, or 0 if another runner
	 * has it, or -1 on error.  The claim ends with release_job(), or when this process dies.
	 * It takes the place of lock_saga(), which creates and syncs a file and would cost more
	 * than a short job.
	 */
	int (*claim_job)(struct saga_store *p, uint64_t seq, enum claim_mode mode, struct err *e);
	void (*release_job)(struct saga_store *p, uint64_t seq);
	int (*share_leases)(struct evlog *log, struct lock_keeper *ret,
	                    struct err *e); /* May be NULL. */
	/* These two set p->dir and p->private_dir. */
	int (*open_locks)(struct saga_store *p, bool make, struct err *e);
	int (*open_private)(struct saga_store *p, bool make, struct err *e);
	/* Has the arguments of evlog_set_stop().  May be NULL. */
	void (*set_outage_stop)(struct evlog *log, enum evlog_stop when, evlog_stop_fn *stop,
	                        void *arg);
	int64_t request_ms; /* The time limit of one request for a lock, or -1. */
	/* A failed claim costs so much that workers should avoid competing for a job. */
	bool has_costly_claims;
};

extern const struct saga_store_ops store_in_directory, store_on_server;

/* ---- lock.c */

#define PROCESS_MEMBER "\"process\":\""
/* Names this process in l->holder, so that other processes can recognize it. */
void describe_lock_holder(struct saga_lock *l);

struct saga_lock *open_store_lock(struct saga_store *p, struct lock_options options, struct err *e);
int try_store_lock(struct saga_lock *l, struct err *e);

/* ---- dirs.c */

int open_locks_in_directory(struct saga_store *p, bool make, struct err *e);
int open_private_for_directory(struct saga_store *p, bool make, struct err *e);
int open_private_for_server(struct saga_store *p, bool make, struct err *e);

#endif

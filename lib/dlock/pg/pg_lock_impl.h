/*
 * pg_lock_impl: internal declarations of the store that keeps locks in PostgreSQL.
 *
 * Each change is one call of a procedure in lock_schema.sql, so no transaction stays open while a
 * client is stopped or cut off, and a pooler may send each call over a different connection.
 */
#ifndef SHOAL_DLOCK_PG_PG_LOCK_IMPL_H
#define SHOAL_DLOCK_PG_PG_LOCK_IMPL_H

#include "dlock/store.h"
#include "net/pg/pg.h"
#include "os/proc/on_death.h"

struct pg_lock {
	struct lock lock;
	struct pg *pg;   /* It is ours unless it is options.pg. */
	bool has_schema; /* The schema has been checked. */
	bool is_held;
	bool has_unknown_release; /* A release has failed, but may have taken effect. */
	int64_t expiry_ns; /* When the lease that we wait for or watch ends, by clock_mono_ns(). */
	int64_t ahead;     /* Number of waiters that were before us at the last attempt. */
	int64_t poll_ms;   /* The last polling interval without notifications, or 0. */
	/* When to refresh our row as a waiter, or 0 if we have no such row. */
	int64_t queue_refresh_ns;
	bool is_watching;
	/* While we wait, a process that removes our row if we die. */
	struct on_death on_death;
};

/* Calls lock_open_schema(), unless the schema is known to exist. */
int pg_lock_check_schema(struct pg_lock *p, bool create, int64_t deadline_ns, struct err *e);

/* Runs a query like pg_run(), after checking the schema.  Errors have the codes of a lock store. */
int pg_lock_run(struct pg_lock *p, struct pg_query *q, struct err *e);

/* Runs and frees a query that returns a boolean.  Returns 1, 0, or -1 on error. */
int pg_lock_run_bool(struct pg_lock *p, struct pg_query *q, struct err *e);

/* Adds the lock's name and owner, which are the first two parameters of most procedures. */
void pg_lock_add_key(struct pg_query *q, const struct pg_lock *p);

/* Notifies another waiter of this lock. */
void pg_lock_wake_waiter(struct pg_lock *p, const char *owner);

/* Records that the lease that we wait for ends in left_ms.  A negative value means never. */
void pg_lock_set_expiry(struct pg_lock *p, int64_t left_ms);

/* Removes our row as a waiter.  Errors are ignored, because the row expires anyway. */
void pg_lock_leave_queue(struct pg_lock *p);

/* ---- The operations of struct lock_store (dlock/store.h) */
typeof(lock_wait) pg_lock_wait;
typeof(lock_watch) pg_lock_watch;
lock_processes_fn pg_lock_processes;
typeof(lock_list) pg_lock_list;
typeof(lock_force_release) pg_lock_force_release;
typeof(lock_forced_releases) pg_lock_forced_releases;
typeof(lock_check_health) pg_lock_check_health;
typeof(lock_inventory) pg_lock_inventory;
typeof(lock_raise_tokens) pg_lock_raise_tokens;
typeof(lock_read_text) pg_lock_read_text;
typeof(lock_write_text) pg_lock_write_text;

/* Converts an error of net/pg/pg.h into that of a lock store, and returns -1. */
int pg_lock_map_error(struct err *e);

#endif

/*
 * s3_lock_impl: the internals of the store that keeps locks in an S3 bucket.
 *
 *	NAME.dlock      a lock (dlock/s3/record.h); lock_name_stem() shortens unusual names
 *	.dlock-forced   the records of forced releases, as lines of JSON
 *	.dlock-probe    an object on which the server's conditions are tested
 *
 * Every change is a PUT on the condition that the object is still the version that was read.  No
 * object is ever deleted, because servers ignore the conditions of DELETE.
 */
#ifndef SHOAL_DLOCK_S3_S3_LOCK_IMPL_H
#define SHOAL_DLOCK_S3_S3_LOCK_IMPL_H

#include "dlock/s3/record.h"
#include "dlock/store.h"
#include "net/s3/s3.h"
#include "os/proc/on_death.h"

#define S3_LOCK_SUFFIX ".dlock"

/* Our copy of an object. */
struct s3_copy {
	char name[S3_NAME_SIZE];
	struct buf text;
	char etag[S3_ETAG_SIZE]; /* Empty if the object is missing. */
	bool is_current;         /* As far as we know, no other client has replaced this version. */
	bool has_unsure_write;   /* A write has failed in a way that leaves its outcome unknown. */
	bool is_throttled;       /* The last write was refused with the status 429. */
	int64_t sent_ns;         /* The start of the last write, by clock_boot_ns(). */
};

struct s3_lock {
	struct lock lock;
	struct s3 *s3;
	struct s3_copy object;
	struct lock_record record; /* The decoded object.  Its spans are invalid after a write. */
	struct lock_record_entry own;
	struct buf endpoint; /* The server, as a JSON string. */
	bool is_checked;     /* The server is known to have passed the probe. */
	bool has_bare_etag;  /* The probe has succeeded only with an unquoted ETag. */
	bool is_releasing;   /* The last call was a release that failed. */
	/* We may be a waiter, or a holder that has not learned of its grant. */
	bool may_have_entry;
	int64_t next_expiry_ns; /* The result of the last record_expire(). */
	int64_t beat_due_ns;    /* When our entry in the queue must be renewed. */
	uint32_t polls;
	struct on_death on_death; /* While we are in the queue, removes our entry if we die. */
};

/* ---- s3_object.c */

/* Changes the code of an error of the S3 client to that of dlock/error.h.  Returns -1. */
int s3_lock_fail(struct err *e);
uint64_t s3_lock_server_ms(const struct s3_lock *c);
/* Pauses after a failed write.  Returns false if there is no time for another attempt. */
bool s3_lock_await_retry(uint32_t attempt, int64_t deadline_ns);

int s3_copy_read(struct s3 *s3, struct s3_copy *o, int64_t deadline_ns, struct err *e);

/* Appends the new contents of an object.  Returns 1 to write them, 0 not to, or -1 on error. */
typedef int s3_edit_fn(void *arg, struct buf *ret, struct err *e);
/*
 * Edits the object, and starts over with its current version until a write succeeds.  Returns 1
 * then, 0 if `edit` has declined, or -1 on error.
 */
int s3_copy_update(struct s3_lock *c, struct s3_copy *o, s3_edit_fn *edit, void *arg,
                   int64_t deadline_ns, struct err *e);

/* Reads the lock's object into c->record. */
int s3_lock_read(struct s3_lock *c, int64_t deadline_ns, struct err *e);
/* Modifies c->record.  Returns true to write it. */
typedef bool s3_change_fn(struct s3_lock *c, void *arg);
/* Works like s3_copy_update() for the lock's record. */
int s3_lock_update(struct s3_lock *c, s3_change_fn *change, void *arg, int64_t deadline_ns,
                   struct err *e);

/* ---- s3_probe.c */

/*
 * Sets c->has_bare_etag.  Fails with LOCK_UNSUPPORTED if the server accepts a write whose condition
 * is false, or refuses a true condition in both forms.
 */
int s3_lock_probe(struct s3_lock *c, int64_t deadline_ns, struct err *e);

/* ---- Operations of struct lock_store. */

typeof(lock_check_health) s3_lock_check_health;
lock_processes_fn s3_lock_processes;
typeof(lock_list) s3_lock_list;
typeof(lock_read_text) s3_lock_read_text;
typeof(lock_force_release) s3_lock_force_release;
typeof(lock_forced_releases) s3_lock_forced_releases;

#endif

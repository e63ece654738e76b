/*
 * lock: a named lock in any of the supported stores.
 *
 * The usual sequence of calls is:
 *
 *	lock_open()
 *	lock_try_acquire() until it succeeds, with lock_wait() between the attempts
 *	lock_sync_token()
 *	lock_renew() periodically, if lock.ttl_ns is not 0
 *	lock_release(), lock_close()
 *
 * Every grant has a fencing token, a number greater than those of all earlier grants of this name,
 * including shared ones.  A resource can use the token to refuse the writes of a holder that has
 * lost its lock (dlock/fence.h).
 *
 * The holder of a lock is described by a JSON object.  The store keeps this description for other
 * processes to read, and does not interpret it.
 *
 * Deadlines are times of clock_mono_ns(), and a call that reaches its deadline fails with
 * ETIMEDOUT.  A lease counts from the moment before the call (dlock/lease.h), or from
 * lock.since_ns.
 *
 * Error codes are errno values and the codes in dlock/error.h.
 */
#ifndef SHOAL_DLOCK_LOCK_H
#define SHOAL_DLOCK_LOCK_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "base/id.h"
#include "base/span.h"
#include "base/url/url.h"
#include "dlock/error.h"
#include "net/client/credentials.h"
#include "os/file.h"

#define LOCK_NAME_MAX   255
#define LOCK_HOLDER_MAX 3072 /* Maximum size in bytes of the JSON object that describes a holder. */
#define LOCK_NOTE_MAX   1024 /* Maximum size in bytes of a note; see lock_read_note(). */
#define LOCK_RUNS_MAX   ((size_t)256 * 1024)
#define LOCK_SEATS_MAX  1000
#define LOCK_REPLY_MS   5000                 /* The usual timeout of a request to a store. */
#define LOCK_TTL_NS     INT64_C(10000000000) /* The default duration of a lease in most stores. */

struct pg;

/* The options of lock_open().  All pointers in them are borrowed until lock_close(). */
struct lock_options {
	const char *name;
	const char *owner; /* Random hex digits that identify this client to the store. */
	bool shared;       /* Request a shared lock instead of an exclusive one. */
	/*
	 * For a semaphore, the maximum number of simultaneous holders.  With 0, `shared` selects
	 * the kind of lock.
	 */
	unsigned seats;
	/*
	 * Acquire the lock only after all earlier waiters that also set this option (first come,
	 * first served).
	 */
	bool in_order;
	/*
	 * The caller calls lock_sync_token() itself.  If false, lock_try_acquire() syncs the token.
	 */
	bool defers_token_sync;
	/*
	 * The caller needs no fencing token, so a directory or PostgreSQL can skip writing and
	 * syncing it.
	 */
	bool no_token;
	/* Restore the lock file if it is removed; see dlock/dir/file_identity.h. */
	bool restores_file;
	/* In a directory, a name that is a path also locks that file; see dlock/dir/file_path.h. */
	bool locks_path;
	int64_t ttl_ns;       /* Requested duration of the lease, in stores whose locks expire. */
	bool has_default_ttl; /* The user has not chosen ttl_ns, so the store may extend it. */
	/* The last part of ttl_ns, during which the caller does not rely on holding the lock. */
	int64_t takeover_ns;
	mode_t mode; /* Permissions of a new lock file, or 0 for 0600. */
	/* JSON description of the holder: at most LOCK_HOLDER_MAX bytes, without a newline. */
	struct span holder;
	const struct io *io; /* File operations of a directory store, or NULL for io_store. */
	struct credentials credentials; /* The credentials for raftd. */
	/*
	 * For PostgreSQL, a client to share in place of the URL, or NULL.  The caller has called
	 * lock_open_schema() for it.
	 */
	struct pg *pg;
	/* File of trusted certificates for https://, or NULL to use those of the system. */
	const char *ca;
	/* Called if a listing needs a request for each lock, or NULL. */
	void (*on_lock_read)(void);
	/*
	 * Also list the holders that seem dead, in a store where they still delay the next holder
	 * (see lock.takeover_ns).  They have the member "overdue".
	 */
	bool lists_overdue;
};

/* The handle of a lock.  Each store embeds it as the first member of its own struct. */
struct lock {
	const struct lock_store *store;
	struct lock_options options;
	/*
	 * The fencing token of our grant, or 0 before the grant or if the store issues no tokens.
	 */
	uint64_t token;
	int64_t ttl_ns; /* Granted duration of the lease, or 0 if the lock does not expire. */
	/*
	 * The time of clock_boot_ns() at which the lease began.  After a wait, this can be earlier
	 * than the successful lock_try_acquire().  It is 0 if the lease began with that call.
	 */
	int64_t since_ns;
	/*
	 * In some stores, only a process that keeps trying can find out that a lease has expired.
	 * If the last lock_try_acquire() failed only because of holders that seem dead, this is the
	 * time of clock_mono_ns() at which it can succeed.  Otherwise it is 0.
	 */
	int64_t takeover_ns;
	/* A descriptor that keeps the lock until its last copy is closed in any process, or -1. */
	int fd;
	char *real_path; /* The file that the name refers to, or NULL if the name is no path. */
	int path_fd;     /* The descriptor of that file, or -1 if it is not open. */
};

/*
 * Checks that a lock name has 1 to LOCK_NAME_MAX bytes of UTF-8, contains no control characters or
 * commas, and does not start with '-'.  Returns 0, or -1 with EINVAL and a message that gives the
 * reason.
 */
int lock_check_name(const char *name, struct err *e);

/* Writes a new random id for lock_options.owner, with its NUL. */
int lock_make_owner(char ret[ID_HEX_LEN + 1], struct err *e);

/* Returns true if a directory store takes the name as a path; see lock_options.locks_path. */
bool lock_name_is_path(const char *name);

/* Returns the duration of a lease that suits a store, for users that have not chosen any. */
int64_t lock_default_ttl_ns(const struct url *url);

/*
 * Opens a handle for a lock in a store, without acquiring the lock.  The URL is borrowed until
 * lock_close(), and the caller must have checked the name.  Returns NULL on failure, with
 * LOCK_UNSUPPORTED or an errno value.
 */
struct lock *lock_open(const struct url *url, const struct lock_options *options, struct err *e);

/*
 * Frees the handle, which may be NULL.  A lock that was not released becomes free when its lease
 * expires, or immediately in a directory store.
 */
void lock_close(struct lock *l);

/*
 * Tries to acquire the lock without waiting for its holder.  Returns 1 if the lock was granted, 0
 * if another process holds it, or -1 on error.  After an error the store may still have granted the
 * lock.
 */
int lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e);

/*
 * Waits until the fencing token from lock_try_acquire() is on disk.  The token must not be passed
 * on before this call succeeds.  After a failure the token counts as not issued, and the caller
 * must call lock_close().
 */
int lock_sync_token(struct lock *l, struct err *e);

/*
 * Renews the lease.  Returns 1 if we hold the lock for another lock.ttl_ns, 0 if we have lost it,
 * or -1 on an error that leaves the outcome unknown.
 */
int lock_renew(struct lock *l, int64_t deadline_ns, struct err *e);

/*
 * Releases the lock.  Returns 1 on success, 0 if we had already lost it, or -1 if the outcome is
 * unknown, in which case the lock expires by itself.  It also removes a revoked grant, which counts
 * as lost (see lock_force_release()).
 */
int lock_release(struct lock *l, int64_t deadline_ns, struct err *e);

/* Waits until another lock_try_acquire() may succeed, or until deadline_ns. */
int lock_wait(struct lock *l, int64_t deadline_ns, struct err *e);

/*
 * Lists the holders of the lock other than *l, newest first, and returns their number or -1 on
 * error.  For each holder it appends a line to *ret: the holder's JSON description, which starts
 * with the added members "token" and, if the lock expires, "left_ms" (the time until it does).
 * Other queries are in dlock/admin.h.
 */
int lock_holders(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);

/* The texts that are stored with a lock's name, and outlive its holders. */
enum lock_text {
	LOCK_NOTE, /* The note is a single line, which is written durably. */
	LOCK_RUNS, /* The run history of a job: lines of JSON (dlock/once.h), which may be lost. */
};

/* Returns the id that the store has sent in its replies, such as that of a raftd cluster, or "". */
const char *lock_store_id(const struct lock *l);

/*
 * Appends a text to *ret.  If the lock's name is "", LOCK_RUNS gives the histories of all names, in
 * no particular order.  Fails with LOCK_UNSUPPORTED if the store cannot keep texts.
 */
int lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                   struct err *e);

/*
 * Replaces a text, which only the holder may do.  Returns 1 on success, 0 if we have lost the lock,
 * or -1 on error.
 */
int lock_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                    struct err *e);

/*
 * Removes the lock from the store, so that its fencing tokens start at 1 again.  The caller must
 * hold the lock, and its tokens must no longer be in use.  The note and the run history are kept.
 * PostgreSQL differs: it deletes both, its tokens keep increasing, and the lock stays held until
 * lock_release().  Other servers fail with LOCK_UNSUPPORTED.
 */
int lock_remove(struct lock *l, struct err *e);

/*
 * Returns the fencing token of our grant, or 0 if the lock is not yet acquired or the store issues
 * no tokens.
 */
uint64_t lock_token(const struct lock *l);

/*
 * Returns a descriptor that keeps the lock held until its last copy is closed in any process, or -1
 * if the store does not use descriptors.
 */
int lock_fd(const struct lock *l);

/* Returns a name that selects this lock from every working directory. */
const char *lock_absolute_name(const struct lock *l);

/* Returns the earlier of two times, or the shorter of two durations. */
static inline int64_t lock_min_ns(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

/* Returns the deadline for a request that the store should handle immediately. */
int64_t lock_reply_deadline(void);

#endif

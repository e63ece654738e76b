/*
 * store: the operations that a store must implement to keep the locks of dlock/lock.h.
 *
 * To add a store, create a folder that defines a struct lock_store, and list it in stores.c.
 * docs/dev/adding.md lists the other places to update.
 */
#ifndef SHOAL_DLOCK_STORE_H
#define SHOAL_DLOCK_STORE_H

#include "dlock/admin.h"
#include "dlock/lock.h"

/*
 * Maximum size in bytes of a server's reply.  It is large because a listing contains all locks, or
 * the run histories of all jobs.
 */
#define LOCK_REPLY_MAX (UINT64_C(64) << 20)

enum lock_role { LOCK_HOLDERS, LOCK_WAITERS };

typedef int lock_processes_fn(struct lock *l, enum lock_role role, struct buf *ret,
                              int64_t deadline_ns, struct err *e);

/*
 * The operations of a store.  Each function implements the corresponding lock_*() function of
 * dlock/lock.h or dlock/admin.h, and is NULL if the store does not support it.
 */
struct lock_store {
	/* Bit mask of the URL schemes that select this store: 1u << URL_... | ... */
	unsigned schemes;
	int64_t default_ttl_ns; /* The value of lock_default_ttl_ns(), or 0 for LOCK_TTL_NS. */

	size_t size; /* The size of the store's own struct, which begins with a struct lock. */
	/* Initializes the rest of that struct, which is zeroed.  close() also follows a failure. */
	int (*init)(struct lock *l, const struct url *url, struct err *e);
	void (*close)(struct lock *l);

	typeof(lock_try_acquire) *try_acquire;
	/* NULL if try_acquire() already makes the fencing token durable. */
	typeof(lock_sync_token) *sync_token;
	/* NULL if the locks of this store do not expire. */
	typeof(lock_renew) *renew;
	typeof(lock_release) *release;
	typeof(lock_wait) *wait;
	/* Implements lock_holders() and lock_waiters(). */
	lock_processes_fn *processes;
	/* NULL if the store cannot remove a lock. */
	typeof(lock_remove) *remove;

	typeof(lock_read_text) *read_text;
	typeof(lock_write_text) *write_text;

	typeof(lock_store_id) *store_id; /* NULL if the store has no id. */
	typeof(lock_may_have_waiters) *may_have_waiters;
	typeof(lock_list) *list;
	typeof(lock_watch) *watch;
	typeof(lock_force_release) *force_release;
	typeof(lock_forced_releases) *forced_releases;
	typeof(lock_inventory) *inventory;
	typeof(lock_raise_tokens) *raise_tokens;
	/* NULL if the store has no server.  lock_check_health() then reports no problem. */
	typeof(lock_check_health) *check_health;
	/* NULL if the store has no rights for prefixes of names. */
	typeof(lock_own_prefixes) *own_prefixes;
};

extern const struct lock_store file_store, raftd_store, etcd_store, redis_store, quorum_store,
    pg_lock_store, s3_lock_store;

/* The stores that error messages recommend. */
#define LOCK_STORE_NAMES(conjunction) \
	"a directory, http:// (raftd), etcd://, redis://, postgresql:// " conjunction " s3://"

/* Works like lock_open() for a given store. */
struct lock *lock_new(const struct lock_store *store, const struct url *url,
                      const struct lock_options *options, struct err *e);

/*
 * Sets LOCK_UNSUPPORTED and returns -1.  The message is "this store LACKS, but a directory, ... and
 * postgresql:// can", which lists the stores that support every feature.
 */
int lock_error_unsupported(const char *lacks, struct err *e);

/* Returns "x" for an exclusive lock, "s" for a shared lock, or "n" for a semaphore. */
const char *lock_mode_letter(const struct lock *l);

#define LOCK_STEM_SIZE 201

/*
 * Writes a form of a lock's name that is safe in the name of a file or an object: the name itself,
 * or else '%' and its hash.
 */
void lock_name_stem(char to[LOCK_STEM_SIZE], const char *name);

/*
 * Appends one line of the output of lock_holders(), lock_list() or lock_waiters().  The members of
 * `holder` are included only if it is a compact JSON object.  A token of 0 and a negative left_ms
 * are omitted.
 */
void lock_format_holder(struct buf *to, uint64_t token, int64_t left_ms, struct span holder);

#endif

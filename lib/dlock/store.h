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

	int (*try_acquire)(struct lock *l, int64_t deadline_ns, struct err *e);
	/* NULL if try_acquire() already makes the fencing token durable. */
	int (*sync_token)(struct lock *l, struct err *e);
	/* NULL if the locks of this store do not expire. */
	int (*renew)(struct lock *l, int64_t deadline_ns, struct err *e);
	int (*release)(struct lock *l, int64_t deadline_ns, struct err *e);
	int (*wait)(struct lock *l, int64_t deadline_ns, struct err *e);
	/* Implements lock_holders() and lock_waiters(). */
	int (*processes)(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
	                 struct err *e);
	/* NULL if the store cannot remove a lock. */
	int (*remove)(struct lock *l, struct err *e);

	int (*read_text)(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
	                 struct err *e);
	int (*write_text)(struct lock *l, enum lock_text kind, struct span text,
	                  int64_t deadline_ns, struct err *e);

	const char *(*store_id)(const struct lock *l); /* NULL if the store has no id. */
	bool (*may_have_waiters)(struct lock *l, uint32_t count);
	int (*list)(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);
	int (*watch)(struct lock *l, int64_t deadline_ns, struct err *e);
	int (*force_release)(struct lock *l, struct span record, int64_t deadline_ns,
	                     struct err *e);
	int (*forced_releases)(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);
	int (*inventory)(struct lock *l, uint64_t *ret_token, struct buf *ret_names,
	                 int64_t deadline_ns, struct err *e);
	int (*raise_tokens)(struct lock *l, uint64_t token, int64_t deadline_ns, struct err *e);
	/* NULL if the store has no server.  lock_check_health() then reports no problem. */
	int (*check_health)(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
	                    struct err *e);
	/* NULL if the store has no rights for prefixes of names. */
	int (*own_prefixes)(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e);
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

/*
 * store: the interface that a backend must implement to serve as a cache for dcache(1).
 *
 * A store holds two kinds of data.  The cached results of `dcache run` are blobs (dcache/result.h)
 * under ids of CACHE_ID_LEN hex digits.  Only one process at a time computes a result: the lease
 * holder.  A store without leases lets every acquire() succeed, and has no wait().  Plain values
 * are bytes under keys that users choose, and other clients of the same servers can read and write
 * them too.  No key of a user can collide with a result.  `dcache run` also keeps short notes,
 * without any guarantees, as plain values whose keys begin with CACHE_OWN_KEY.
 *
 * A prefix separates the users of one store.  cache_execute() adds it to the keys of plain values.
 * Each store applies it to tags, and servers get it before every key that begins with
 * CACHE_OWN_KEY.  The caller hashes it into the ids of results.
 *
 * A result is computed with these calls, in the order that dcache/run.h chooses for all stores:
 *
 *	read()     finds no fresh result
 *	acquire()  gets the lease; if another process has it, wait() and read() again
 *	read()     checks whether the previous holder has just written the result
 *	tags()     gets the numbers of the result's tags, before the command starts
 *	renew()    is called at each c->renew_at_ns while the command runs
 *	write()    stores the result; release() is called if there is nothing to store
 *
 * To add a store, create a directory with a struct cache_store, and add it to CACHE_STORES.
 *
 * Deadlines are times of clock_mono_ns(), and a call that reaches its deadline fails with
 * ETIMEDOUT.  Signals have their usual effect while a call waits.  Besides errno values, errors can
 * have the codes CACHE_UNAVAILABLE, CACHE_UNSUPPORTED and CACHE_LOST.
 */
#ifndef SHOAL_DCACHE_STORE_H
#define SHOAL_DCACHE_STORE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"
#include "dcache/archive.h"
#include "dcache/result.h"
#include "dcache/value.h"
#include "net/client/credentials.h"

#define CACHE_UNAVAILABLE 1500 /* No server of the cache could be reached. */
/* The store lacks a feature; the message names the stores that have it. */
#define CACHE_UNSUPPORTED 1501
/* The result was not written: it was removed meanwhile, or the lease was lost. */
#define CACHE_LOST        1502

/*
 * The features that a program will use.  A store that lacks any of them is rejected before anything
 * runs.
 */
enum cache_needs {
	CACHE_NEEDS_RESULTS = 1,
	CACHE_NEEDS_VALUES = 2,
	CACHE_NEEDS_INCR = 4,
	CACHE_NEEDS_TAGS = 8,
	CACHE_NEEDS_NODES = 16,
	CACHE_NEEDS_KEYS = 32,
	CACHE_NEEDS_LIST = 64, /* Listing results. */
};

struct cache_options {  /* The strings are borrowed until close(). */
	unsigned needs; /* Flags of enum cache_needs. */
	/*
	 * Directory for state that the user's processes on this host share, such as the health of
	 * servers, or NULL.  It may not exist yet.
	 */
	const char *host_dir;
	struct span prefix;             /* Empty, or a text that cache_check_prefix() accepts. */
	struct credentials credentials; /* The credentials for chordd. */
};

struct cache_listed {
	char id[CACHE_ID_LEN];
	uint64_t size;
	int64_t age_ns;
};

/* ---- The interface of a store. */

struct cache;

struct cache_store {
	unsigned schemes; /* Bit mask of the URL schemes that select this store: 1u << URL_... */
	const char *name; /* Name for messages, such as "a directory" or "memcached://". */
	/* The flags of enum cache_needs that at least some of its URLs support. */
	unsigned features;

	/*
	 * Opens the store, which need not contact a server yet, and sets all members of struct
	 * cache except `store` and `prefix`.  Returns NULL on error: CACHE_UNSUPPORTED if the URL
	 * is invalid or does not support the needed features, or ENOENT if the directory must be
	 * created first.
	 */
	struct cache *(*make)(const struct url *url, const struct cache_options *options,
	                      struct err *e);
	void (*close)(struct cache *c); /* Also releases the lease. */

	/*
	 * Reads the newest result for an id into the empty *ret, and its archive into the empty
	 * *archive, which is NULL if the result cannot have any.  Returns 1 if found, 0 if not, or
	 * -1 on error.  A result that was replaced or removed is not returned.  Expired results are
	 * returned for as long as they are kept, and the caller decides about them.
	 */
	int (*read)(struct cache *c, const char *id, struct buf *ret, struct cache_archive *archive,
	            int64_t deadline_ns, struct err *e);

	/*
	 * Tries to acquire the lease for computing a result.  Returns 1 on success, 0 if another
	 * process holds it, or -1 on error.  A cache holds one lease at a time.  If this process
	 * dies, the lease ends within 2 seconds.
	 */
	int (*acquire)(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);

	/*
	 * Extends the lease.  The caller is the loop that waits for the command, so it passes a
	 * short deadline.  Updates c->renew_at_ns, even after an error.  write() detects a lost
	 * lease.  NULL if the lease is a kernel lock.
	 */
	void (*renew)(struct cache *c, int64_t deadline_ns);

	/*
	 * Waits, after acquire() has returned 0, until the result may have changed or the lease
	 * holder may be gone.  Returns 1 then, 0 at the deadline, or -1 on error.  It may return
	 * early, and may already have acquired the lease.
	 */
	int (*wait)(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);

	/*
	 * Stores the result of the lease holder for keep_ns, followed by an archive that is empty
	 * or from cache_archive_add(), and releases the lease.  Fails with CACHE_LOST, and stores
	 * nothing, if the result was removed since acquire() or another process holds the lease.
	 */
	int (*write)(struct cache *c, struct buf *result, const struct cache_archive *archive,
	             int64_t keep_ns, int64_t deadline_ns, struct err *e);
	void (*release)(struct cache *c); /* Releases the lease, if it is held. */

	/*
	 * Removes a result, and invalidates the result that a lease holder is computing.  Returns 1
	 * if a result existed, 0 if not, or -1 if the store cannot guarantee that no reader will
	 * get it.
	 */
	int (*remove)(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);

	/* Appends a struct cache_listed for each result, of any prefix.  Needs CACHE_NEEDS_LIST. */
	int (*results)(struct cache *c, struct buf *ret, struct err *e);

	/*
	 * Gets the current numbers of tags, which are greater than 0. A tag that has no number, or
	 * has lost it, gets a number that it never had before.
	 */
	int (*tags)(struct cache *c, const char *const *names, size_t count, uint64_t *ret,
	            int64_t deadline_ns, struct err *e);
	/* Gives a tag a new number, which invalidates all results that have the old number. */
	int (*invalidate_tag)(struct cache *c, const char *name, int64_t deadline_ns,
	                      struct err *e);

	/*
	 * Executes requests for plain values, and stores the outcome in each request.  Without
	 * CACHE_NEEDS_VALUES, a store supports only CACHE_GET and CACHE_SET for the keys of
	 * CACHE_OWN_KEY, and may ignore their TTL.
	 */
	void (*values)(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns);

	/*
	 * Appends the keys of the plain values with this prefix, each terminated by NUL, in no
	 * particular order.  Values whose key was not recorded are omitted.  NULL if the store
	 * cannot list keys.
	 */
	int (*keys)(struct cache *c, struct span prefix, struct buf *ret, struct err *e);

	/* Appends statistics as JSON lines, either one for the store or one for each server. */
	int (*stat)(struct cache *c, struct buf *ret, int64_t deadline_ns, struct err *e);
	/*
	 * Like stat(), but only for the servers that hold `key`.  NULL if the store has no
	 * servers, or does not store plain values.
	 */
	int (*locate)(struct cache *c, struct span key, struct buf *ret, int64_t deadline_ns,
	              struct err *e);
};

/* All stores, in the order in which messages list them. */
/* clang-format off */
#define CACHE_STORES(ROW) \
	ROW(cache_dir_store) ROW(cache_memcached_store) ROW(cache_redis_store) \
	ROW(cache_ring_store) ROW(cache_s3_store)
/* clang-format on */

#define CACHE_STORE_DECLARE(store) extern const struct cache_store store;
CACHE_STORES(CACHE_STORE_DECLARE)

/* An open cache.  Each store embeds this as the first member of its own struct. */
struct cache {
	const struct cache_store *store;
	struct span prefix;
	/* Time of clock_boot_ns() at which renew() is due, or INT64_MAX for never. */
	int64_t renew_at_ns;
	/*
	 * Set by the caller.  For a result that is younger than this, read() may exceed its
	 * deadline, provided that data keeps arriving and reading is faster than running the
	 * command.
	 */
	int64_t fresh_ns;
	/* The timeout for servers that the user has specified, or 0 if none. */
	int64_t user_timeout_ns;
	/* Set by the caller: no server is waited for after this time; 0 means no limit. */
	int64_t limit_ns;
};

/* Opens the store that a URL selects.  The URL is borrowed until close(). */
struct cache *cache_open(const struct url *url, const struct cache_options *options, struct err *e);
void cache_close(struct cache *c); /* Accepts NULL. */

/*
 * Calls values() for a user's keys, which must have passed cache_check_prefixed_key(), with the
 * prefix added.  The requests have their original keys afterwards.
 */
int cache_execute(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns,
                  struct err *e);

/* Calls keys() for the keys that begin with `start` after the prefix, and removes the prefix. */
int cache_list_keys(struct cache *c, struct span start, struct buf *ret, struct err *e);

/*
 * Moves a store in `parent` to its subdirectory `path`, unless that exists already.  Completes a
 * move that another process has begun.  Files that dcache did not write are left in place.
 */
int cache_dir_move(const char *parent, const char *path, struct err *e);

#endif

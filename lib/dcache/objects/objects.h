/*
 * objects: the common part of the stores that keep each result as one object, in S3 or in a ring.
 *
 * A lease could not end within seconds of its holder's death, so there are no leases: two runners
 * that miss at the same time both run the command.  The stores therefore need no conditional
 * writes.  Their requests end when the server is silent, or at cache.limit_ns, because the size of
 * an object decides how long it takes.
 */
#ifndef SHOAL_DCACHE_OBJECTS_OBJECTS_H
#define SHOAL_DCACHE_OBJECTS_OBJECTS_H

#include "dcache/store.h"

#define OBJECT_RESULT "dcache" /* The kind of results.  The other kinds are notes. */

struct object_name {
	struct span kind, id;
};

/* Receives the next bytes of an object.  Any result other than 0 ends the download. */
typedef int object_sink_fn(void *ctx, struct span data);

/* The functions return 1, 0 if the object does not exist, or -1 on error. */
struct object_cache {
	struct cache cache;
	int (*get)(struct object_cache *c, struct object_name name, object_sink_fn *sink, void *ctx,
	           struct err *e);
	/* The object consists of `start` and the archive.  It may be dropped after keep_ns. */
	int (*put)(struct object_cache *c, struct object_name name, struct span start,
	           const struct cache_archive *archive, int64_t keep_ns, struct err *e);
	int (*remove)(struct object_cache *c, struct object_name name, struct err *e);
	const char *(*server)(struct object_cache *c);
	char computed[CACHE_ID_LEN]; /* The id that was last passed to acquire(). */
};

/* These functions are members of struct cache_store. */
int objects_read(struct cache *c, const char *id, struct buf *ret, struct cache_archive *archive,
                 int64_t deadline_ns, struct err *e);
int objects_acquire(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);
void objects_release(struct cache *c);
int objects_write(struct cache *c, struct buf *result, const struct cache_archive *archive,
                  int64_t keep_ns, int64_t deadline_ns, struct err *e);
int objects_remove(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);
void objects_execute_notes(struct cache *c, struct cache_op *ops, size_t count,
                           int64_t deadline_ns);
int objects_describe_server(struct cache *c, struct buf *ret, int64_t deadline_ns, struct err *e);

#endif

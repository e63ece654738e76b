/* rate_impl: internal declarations of the stores behind guard/rate_store.h. */
#ifndef SHOAL_GUARD_RATE_IMPL_H
#define SHOAL_GUARD_RATE_IMPL_H

#include "guard/rate_store.h"

/*
 * The operations of one kind of store.  Each implements the corresponding rate_store_*() function;
 * `begin` and `end` open and close the store, and may be NULL.
 */
struct rate_backend {
	/* Bit mask of the URL schemes that select this store: 1u << URL_... | ... */
	unsigned schemes;
	int (*begin)(struct rate_store *s, struct err *e);
	void (*end)(struct rate_store *s);
	int (*reserve)(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
	               struct err *e);
	int (*remove)(struct rate_store *s, const char *name, int64_t deadline_ns, struct err *e);
	int (*list)(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
	            struct err *e);
};

extern const struct rate_backend rate_dir, rate_redis, rate_raftd, rate_postgres;

#endif

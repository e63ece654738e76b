/*
 * stores: the functions of lock.h that need the list of all stores.
 *
 * They are in a file of their own, so that a program that uses only lock_open_with_client() does
 * not link the libraries of the other stores.
 */
#include "base/count.h"
#include "dlock/store.h"

static const struct lock_store *const stores[] = {&file_store,   &raftd_store,  &etcd_store,
                                                  &redis_store,  &quorum_store, &pg_lock_store,
                                                  &s3_lock_store};

static const struct lock_store *lock_store_for_scheme(enum url_scheme scheme, struct err *e)
{
	for (size_t i = 0; i < COUNT(stores); i++)
		if ((stores[i]->schemes >> scheme & 1) != 0)
			return stores[i];
	err_set(e, LOCK_UNSUPPORTED, "'%s:' is not a store for locks: use " LOCK_STORE_NAMES("or"),
	        url_scheme_name(scheme));
	return NULL;
}

int64_t lock_default_ttl_ns(const struct url *url)
{
	struct err ignored;
	const struct lock_store *store = lock_store_for_scheme(url->scheme, &ignored);

	return store != NULL && store->default_ttl_ns != 0 ? store->default_ttl_ns : LOCK_TTL_NS;
}

struct lock *lock_open(const struct url *url, const struct lock_options *options, struct err *e)
{
	const struct lock_store *store = lock_store_for_scheme(url->scheme, e);

	return store != NULL ? lock_new(store, url, options, e) : NULL;
}

/*
 * stores: the functions of lock.h that need the list of all stores.
 *
 * They are in a file of their own, so that a program that uses only lock_open_with_client() does
 * not link the libraries of the other stores.
 */
#include "base/count.h"
#include "dlock/store.h"

#define LOCK_STORE_ADDRESS(store) &(store),

static const struct lock_store *const stores[] = {LOCK_STORES(LOCK_STORE_ADDRESS)};

#define STORES COUNT(stores)

/*
 * Writes the names of the stores that support every feature, for use in an error message: "a
 * directory, http:// (raftd), etcd:// and redis://".  `conjunction` joins the last two names.
 */
static void format_store_names(struct buf *to, const char *conjunction)
{
	const char *last = NULL;

	for (size_t i = 0; i < STORES; i++) {
		if (stores[i]->name == NULL)
			continue;
		if (last != NULL)
			buf_printf(to, "%s%s", to->len > 0 ? ", " : "", last);
		last = stores[i]->name;
	}
	buf_printf(to, " %s %s", conjunction, last);
	buf_add_char(to, '\0');
}

int lock_error_unsupported(const char *lacks, struct err *e)
{
	struct buf names = {0};

	format_store_names(&names, "and");
	if (buf_ok(&names, e) == 0)
		err_set(e, LOCK_UNSUPPORTED, "this store %s, but %s can", lacks, names.data);
	buf_done(&names);
	return -1;
}

static const struct lock_store *lock_store_for_scheme(enum url_scheme scheme, struct err *e)
{
	struct buf names = {0};

	for (size_t i = 0; i < STORES; i++)
		if ((stores[i]->schemes >> scheme & 1) != 0)
			return stores[i];
	format_store_names(&names, "or");
	if (buf_ok(&names, e) == 0)
		err_set(e, LOCK_UNSUPPORTED, "'%s:' is not a store for locks: use %s",
		        url_scheme_name(scheme), names.data);
	buf_done(&names);
	return NULL;
}

int64_t lock_default_ttl_ns(const struct url *url)
{
	struct err ignored;
	const struct lock_store *store = lock_store_for_scheme(url->scheme, &ignored);

	return store != NULL && store->default_ttl_ns != 0 ? store->default_ttl_ns : LOCK_TTL_NS;
}

static int check_store_supports_options(const struct lock *l, struct err *e)
{
	if (l->options.seats > 0 && !l->store->seats)
		return lock_error_unsupported("cannot give a lock to a limited number of holders",
		                              e);
	if (l->options.in_order && !l->store->in_order)
		return lock_error_unsupported("cannot serve waiters in order", e);
	return 0;
}

struct lock *lock_open(const struct url *url, const struct lock_options *options, struct err *e)
{
	const struct lock_store *store = lock_store_for_scheme(url->scheme, e);
	struct lock *l = store != NULL ? store->open_lock(url, options, e) : NULL;

	if (l == NULL || check_store_supports_options(l, e) == 0)
		return l;
	lock_close(l);
	return NULL;
}

int lock_read_note(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	if (l->store->read_note == NULL)
		return lock_error_unsupported("cannot record finished runs", e);
	return l->store->read_note(l, ret, deadline_ns, e);
}

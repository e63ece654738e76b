#include "dlock/admin.h"

#include "dlock/store.h"

int lock_waiters(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return l->store->processes(l, LOCK_WAITERS, ret, deadline_ns, e);
}

bool lock_may_have_waiters(struct lock *l, uint32_t count)
{
	return l->store->may_have_waiters == NULL || l->store->may_have_waiters(l, count);
}

int lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	if (l->store->list == NULL)
		return lock_error_unsupported("cannot list its locks", e);
	return l->store->list(l, ret, deadline_ns, e);
}

int lock_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	if (l->store->watch == NULL)
		return lock_error_unsupported("cannot report changes of a lock's holder", e);
	return l->store->watch(l, deadline_ns, e);
}

int lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	return l->store->force_release(l, record, deadline_ns, e);
}

int lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return l->store->forced_releases(l, ret, deadline_ns, e);
}

#define CANNOT_MOVE "locks can be exported and imported only with a directory or postgresql://"

int lock_inventory(struct lock *l, uint64_t *ret_token, struct buf *ret_names, int64_t deadline_ns,
                   struct err *e)
{
	if (l->store->inventory == NULL)
		return err_set(e, LOCK_UNSUPPORTED, CANNOT_MOVE);
	return l->store->inventory(l, ret_token, ret_names, deadline_ns, e);
}

int lock_raise_tokens(struct lock *l, uint64_t token, int64_t deadline_ns, struct err *e)
{
	if (l->store->raise_tokens == NULL)
		return err_set(e, LOCK_UNSUPPORTED, CANNOT_MOVE);
	return l->store->raise_tokens(l, token, deadline_ns, e);
}

int lock_own_prefixes(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return l->store->own_prefixes != NULL ? l->store->own_prefixes(l, ret, deadline_ns, e) : -1;
}

int lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e)
{
	*ret = (struct lock_health){.server = ""};
	/* A directory has no server, so it has nothing to report. */
	return l->store->check_health != NULL ? l->store->check_health(l, ret, deadline_ns, e) : 0;
}

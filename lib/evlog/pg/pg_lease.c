/* pg_lease: the leases of remote.h, which are dlock's leases in the schema of the event store. */
#include <unistd.h>

#include "evlog/pg/pg_log.h"
#include "os/wait.h"

#define RELEASE_MS 5000 /* If a release takes longer, it is left to the keeper. */

void evlog_set_lease_ttl(struct evlog *s, int64_t ttl_ns)
{
	s->pg->lease_ttl_ns = ttl_ns;
}

void evlog_set_fence(struct evlog *s, struct evlog_fence fence)
{
	s->pg->fence = fence;
}

int pg_lease_fd(const struct evlog *s)
{
	return s->pg->has_keeper ? s->pg->keeper.fd : 0;
}

int pg_lease_lost_error(struct err *e)
{
	return err_set(
	    e, EVLOG_LEASE_LOST,
	    "the lease in PostgreSQL was not renewed in time, so another process may have "
	    "taken over; run the command again");
}

/* After a fork the descriptor may be closed already, and the keeper is the parent's business. */
void pg_lease_close_keeper(struct evlog *s)
{
	struct pg_log *p = s->pg;

	if (p->has_keeper && p->keeper_parent == getpid())
		lock_keeper_close(&p->keeper, p->open_leases == 0);
	p->has_keeper = false;
	p->open_leases = 0;
}

bool evlog_drop_lost_leases(struct evlog *s)
{
	if (evlog_lease_fd(s) == 0 || !lock_keeper_has_lost(&s->pg->keeper))
		return false;
	pg_lease_close_keeper(s);
	return true;
}

void evlog_set_keeper(struct evlog *s, const struct lock_keeper *keeper)
{
	s->pg->keeper = *keeper;
	s->pg->keeper_parent = getpid();
	s->pg->has_keeper = true;
}

static int ensure_keeper(struct evlog *s, struct err *e)
{
	struct lock_keeper keeper;

	if (s->pg->has_keeper)
		return 0;
	if (lock_keeper_start(&keeper, pg_url(s->pg->client), s->pg->lease_ttl_ns, e) < 0)
		return -1;
	evlog_set_keeper(s, &keeper);
	return 0;
}

int evlog_share_keeper(struct evlog *s, struct lock_keeper *ret, struct err *e)
{
	return ensure_keeper(s, e) < 0 ? -1 : lock_keeper_add_owner(&s->pg->keeper, ret, e);
}

struct lock *evlog_open_lease(struct evlog *s, struct lock_options options, struct err *e)
{
	struct pg_log *p = s->pg;
	struct lock *l;

	if (ensure_keeper(s, e) < 0)
		return NULL;
	if (lock_keeper_has_lost(&p->keeper)) {
		pg_lease_lost_error(e);
		return NULL;
	}
	options.pg = p->client;
	options.owner = p->keeper.owner;
	options.ttl_ns = p->keeper.ttl_ns;
	l = lock_open_with_client(&options, e);
	p->open_leases += l != NULL;
	return l;
}

void evlog_close_lease(struct evlog *s, struct lock *l, bool is_held)
{
	struct err ignored;

	if (l == NULL)
		return;
	if (l == s->pg->fence.lock) {
		is_held = s->pg->fence.is_held && !lock_keeper_has_lost(&s->pg->keeper);
		s->pg->fence = (struct evlog_fence){0};
	}
	/*
	 * The keeper would renew a lease that was not released for as long as this process lives,
	 * so it is closed if no other lease needs it.
	 */
	if (is_held && lock_release(l, wait_deadline_ms(RELEASE_MS), &ignored) < 0) {
		if (s->pg->open_leases == 1)
			pg_lease_close_keeper(s);
	} else if (s->pg->open_leases > 0) {
		s->pg->open_leases--;
	}
	lock_close(l);
}

struct lock *evlog_inspect_lease(struct evlog *s, const char *name, struct err *e)
{
	const struct lock_options options = {.name = name, .owner = "", .pg = s->pg->client};

	return lock_open_with_client(&options, e);
}

/*
 * lease: the locks and claims of a store on a server.  They are leases
 * (evlog/store/remote.h), which last as long as their process or any of its supervisors and
 * watchdogs lives.
 */
#include <stdio.h>
#include <string.h>

#include "os/clock.h"
#include "os/wait.h"
#include "store/ops.h"

#define REQUEST_MS      10000
#define ORPHAN_CHECK_MS 200

static int open_lease(struct saga_lock *l, struct lock_options options, struct err *e)
{
	snprintf(l->name, sizeof(l->name), ",%s", options.name);
	options.name = l->name;
	/* A token would leave a row for each name, and the journal has tokens of its own. */
	options.no_token = true;
	if (options.holder.len == 0) {
		describe_lock_holder(l);
		options.holder = span_str(l->holder);
	}
	l->lock = evlog_open_lease(l->store->log, options, e);
	return l->lock == NULL ? -1 : 0;
}

static struct lock *inspect_lease(struct saga_store *p, struct lock_options options,
                                  char name[LOCK_NAME_MAX + 1], struct err *e)
{
	snprintf(name, LOCK_NAME_MAX + 1, ",%s", options.name);
	return evlog_inspect_lease(p->log, name, e);
}

static void fence_commits(struct saga_lock *l)
{
	evlog_set_fence(l->store->log,
	                (struct evlog_fence){l->lock, l->name, span_str(l->holder), l->is_held});
}

static void close_lease(struct saga_lock *l)
{
	evlog_close_lease(l->store->log, l->lock,
	                  l->is_held && !saga_store_has_lost_leases(l->store));
}

/* ---- Waiting. */

/*
 * Returns true if the lease is free, or if it was acquired by a process of this machine that has
 * died since.  Such a lease ends together with the steps that the process has left running.
 */
static bool is_lease_orphaned(const struct saga_lock *l)
{
	const char *own = strstr(l->holder, PROCESS_MEMBER);
	struct buf holders = {0};
	struct err ignored;
	const int count = lock_holders(l->lock, &holders, wait_deadline_ms(REQUEST_MS), &ignored);
	bool is_orphaned = count == 0;
	char *other;

	buf_add_char(&holders, '\0');
	other = own == NULL || holders.failed ? NULL : strstr(holders.data, PROCESS_MEMBER);
	if (other != NULL) {
		own += strlen(PROCESS_MEMBER);
		other += strlen(PROCESS_MEMBER);
		other[strcspn(other, "\"")] = '\0';
		/* proc_life_check() would take the boot id of another host for a restart. */
		is_orphaned = strncmp(own, other, strcspn(own, ":") + 1) == 0 &&
		              proc_life_check(other) == PROC_HAS_ENDED;
	}
	buf_done(&holders);
	return is_orphaned;
}

/*
 * Waits for a lease whose process has died.  In a directory the next runner gets the lock at once
 * and then waits for the running steps, so this gives the same result.
 */
static int wait_for_orphaned_lease(struct saga_lock *l, struct err *e)
{
	int n = 0;

	while (n == 0 && !is_stop_signal_pending() && is_lease_orphaned(l)) {
		(void)lock_wait(l->lock, wait_deadline_ms(ORPHAN_CHECK_MS), e);
		n = try_store_lock(l, e);
	}
	return n;
}

static int await_lease(struct saga_lock *l, int64_t wait_ms, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(wait_ms);
	int n = 0;

	while (n == 0 && clock_mono_ns() < deadline_ns) {
		(void)lock_wait(l->lock, deadline_ns, e);
		n = try_store_lock(l, e);
	}
	return n == 0 && wait_ms > 0 ? wait_for_orphaned_lease(l, e) : n;
}

/* ---- Jobs. */

static void release_job_lease(struct saga_store *p, uint64_t seq)
{
	(void)seq;
	saga_store_close_lock(p->claim);
	p->claim = NULL;
}

static int claim_job_lease(struct saga_store *p, uint64_t seq, enum claim_mode mode, struct err *e)
{
	char name[32];
	int n = 1;

	snprintf(name, sizeof(name), "job-%ju", (uintmax_t)seq);
	if (saga_store_open_locks(p, true, e) < 0)
		return -1;
	p->claim = open_store_lock(p, (struct lock_options){.name = name}, e);
	if (p->claim == NULL)
		return -1;
	if (mode != CLAIM_WITH_COMMIT)
		n = try_store_lock(p->claim, e);
	if (n == 0 && mode == CLAIM_AFTER_ORPHANS)
		n = wait_for_orphaned_lease(p->claim, e);
	if (n <= 0) {
		release_job_lease(p, seq);
		return n;
	}
	fence_commits(p->claim);
	return mode != CLAIM_WITH_COMMIT && evlog_refresh(p->log, e) < 0 ? -1 : 1;
}

/* Only the locks of this host's attempts are files, and they are in the private directory. */
static int open_local_locks(struct saga_store *p, bool make, struct err *e)
{
	if (saga_store_open_private(p, make, e) < 0)
		return -1;
	p->dir = p->private_dir;
	return 0;
}

const struct saga_store_ops store_on_server = {
    .open_lock = open_lease,
    .inspect_lock = inspect_lease,
    .await_lock = await_lease,
    .fence = fence_commits,
    .close_lock = close_lease,
    .claim_job = claim_job_lease,
    .release_job = release_job_lease,
    .share_leases = evlog_share_keeper,
    .open_locks = open_local_locks,
    .open_private = open_private_for_server,
    .set_outage_stop = evlog_set_stop,
    .request_ms = REQUEST_MS,
    .has_costly_claims = true,
};

/*
 * store_lock: the locks of sagas, the claims of jobs, and the locks that list the workers.
 *
 * In a directory these are file locks.  On a server they are leases (evlog/store/remote.h), which
 * last as long as their process or any of its supervisors and watchdogs lives.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/wait.h"
#include "sagarun.h"
#include "sagarun/run/attempt.h"
#include "tool/store/store_timeout.h"

#define SHORT_WAIT_MS   60000 /* This is well below the time limit in tool/store/store_timeout.h. */
#define REQUEST_MS      10000 /* Time limit of one request for a lease. */
#define ORPHAN_CHECK_MS 200
#define PROCESS_MEMBER  "\"process\":\""

struct saga_lock {
	struct saga_store *store;
	struct lock *lock;
	bool is_held, is_fence;
	/* The name of the lease.  A lock file has the same name without the leading comma. */
	char name[LOCK_NAME_MAX + 1];
	char holder[sizeof(PROCESS_MEMBER) + PROC_LIFE_MAX + 4];
};

/* ---- Any lock. */

static struct lock *open_lock_file(struct saga_store *p, struct lock_options options, struct err *e)
{
	options.owner = "";
	options.mode = evlog_is_shared(p->log) ? 0660 : 0600;
	p->url = (struct url){.scheme = URL_FILE, .path = p->locks.data};
	return lock_open(&p->url, &options, e);
}

/* Describes this process, so that is_lease_orphaned() can recognize its death. */
static void describe_lease_holder(struct saga_lock *l)
{
	char life[PROC_LIFE_MAX];
	struct err ignored;

	if (proc_life_name(getpid(), life, &ignored) == 0)
		snprintf(l->holder, sizeof(l->holder), "{" PROCESS_MEMBER "%s\"}", life);
}

static struct saga_lock *open_store_lock(struct saga_store *p, struct lock_options options,
                                         struct err *e)
{
	const bool is_remote = evlog_is_remote(p->log);
	struct saga_lock *l = tool_alloc(1, sizeof(*l));

	*l = (struct saga_lock){.store = p, .holder = "{}"};
	snprintf(l->name, sizeof(l->name), ",%s", options.name);
	options.name = is_remote ? l->name : l->name + 1;
	/* A token would leave a row for each name, and the journal has tokens of its own. */
	options.no_token |= is_remote;
	if (options.holder.len == 0 && is_remote)
		describe_lease_holder(l);
	if (options.holder.len == 0)
		options.holder = span_str(l->holder);
	if (is_remote)
		l->lock = evlog_open_lease(p->log, options, e);
	else if (saga_store_open_locks(p, true, e) == 0)
		l->lock = open_lock_file(p, options, e);
	if (l->lock != NULL)
		return l;
	free(l);
	return NULL;
}

/* A request for a lease can be repeated safely, because the same owner is granted it again. */
static int try_store_lock(struct saga_lock *l, struct err *e)
{
	struct evlog *log = l->store->log;
	const bool is_remote = evlog_is_remote(log);
	int n;

	do
		n = lock_try_acquire(l->lock, wait_deadline_ms(is_remote ? REQUEST_MS : -1), e);
	while (n < 0 && saga_store_wait_for_server(l->store, e));
	l->is_held = n > 0;
	return n;
}

struct saga_lock *saga_store_share_lock(struct saga_store *p, const char *name, struct span holder,
                                        struct err *e)
{
	struct saga_lock *l = open_store_lock(
	    p,
	    (struct lock_options){.name = name, .shared = true, .no_token = true, .holder = holder},
	    e);

	if (l != NULL && try_store_lock(l, e) >= 0)
		return l;
	saga_store_close_lock(l);
	return NULL;
}

int saga_store_list_holders(struct saga_store *p, const char *name, struct buf *ret, struct err *e)
{
	const bool is_remote = evlog_is_remote(p->log);
	char lease[LOCK_NAME_MAX + 1];
	struct lock *l = NULL;
	int n;

	snprintf(lease, sizeof(lease), ",%s", name);
	if (is_remote)
		l = evlog_inspect_lease(p->log, lease, e);
	else if (saga_store_open_locks(p, false, e) == 0)
		l = open_lock_file(p, (struct lock_options){.name = name}, e);
	if (l == NULL)
		return e->code == ENOENT ? 0 : -1;
	n = lock_holders(l, ret, wait_deadline_ms(is_remote ? REQUEST_MS : -1), e);
	lock_close(l);
	return n;
}

bool saga_store_has_lost_leases(const struct saga_store *p)
{
	return proc_is_lease_lost(evlog_lease_fd(p->log));
}

uint64_t saga_store_lock_token(const struct saga_lock *l)
{
	return evlog_is_remote(l->store->log) ? 0 : lock_token(l->lock);
}

int saga_store_remove_lock(struct saga_lock *l, struct err *e)
{
	return evlog_is_remote(l->store->log) ? 0 : lock_remove(l->lock, e);
}

void saga_store_close_lock(struct saga_lock *l)
{
	if (l == NULL)
		return;
	if (l->is_fence)
		evlog_set_fence(l->store->log, NULL);
	if (evlog_is_remote(l->store->log))
		evlog_close_lease(l->store->log, l->lock,
		                  l->is_held && !saga_store_has_lost_leases(l->store));
	else
		lock_close(l->lock);
	free(l);
}

/* Makes the server refuse our records from the moment at which we lose this lock. */
static void fence_commits(struct saga_lock *l)
{
	l->is_fence = true;
	evlog_set_fence(l->store->log, l->name);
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

static int wait_for_store_lock(struct saga_lock *l, int64_t wait_ms, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(wait_ms);
	const bool is_remote = evlog_is_remote(l->store->log);
	int n = try_store_lock(l, e);

	while (n == 0 && clock_mono_ns() < deadline_ns &&
	       (lock_wait(l->lock, deadline_ns, e) == 0 || is_remote))
		n = try_store_lock(l, e);
	return n == 0 && wait_ms > 0 && is_remote ? wait_for_orphaned_lease(l, e) : n;
}

/* ---- Sagas. */

static struct saga_lock *acquire_saga_lock(struct saga_store *p, const char *id, int64_t wait_ms,
                                           bool no_token)
{
	char name[sizeof(SAGA_STREAM_PREFIX) + SAGA_ID_MAX];
	struct saga_lock *l;
	struct err e;
	int n;

	snprintf(name, sizeof(name), SAGA_STREAM_PREFIX "%s", id);
	/* A runner also needs this directory for the locks of its attempts. */
	if (saga_store_open_locks(p, true, &e) < 0)
		tool_fail(&e);
	if (wait_ms >= 0 && wait_ms <= SHORT_WAIT_MS && saga_store_writers(p)->scope != WRITERS_US)
		store_timeout_start(evlog_path(p->log));
	l = open_store_lock(p, (struct lock_options){.name = name, .no_token = no_token}, &e);
	n = l == NULL ? -1 : wait_for_store_lock(l, wait_ms, &e);
	if (n < 0)
		tool_fail(&e);
	if (n > 0)
		saga_store_sync(p);
	store_timeout_stop();
	if (n > 0)
		return l;
	saga_store_close_lock(l);
	return NULL;
}

struct saga_lock *lock_saga(struct saga_store *p, const char *id, int64_t wait_ms)
{
	struct saga_lock *l = acquire_saga_lock(p, id, wait_ms, false);

	if (l != NULL)
		fence_commits(l);
	return l;
}

struct saga_lock *lock_script_saga(struct saga_store *p, const char *id)
{
	struct saga_lock *l = acquire_saga_lock(p, id, -1, true);

	if (l == NULL)
		tool_dief(TOOL_TEMPFAIL, "cannot wait for the lock of '%s'; try again", id);
	fence_commits(l);
	return l;
}

struct saga_lock *lock_saga_for_removal(struct saga_store *p, const char *id)
{
	return acquire_saga_lock(p, id, 0, true);
}

/* ---- Jobs. */

static int claim_job_on_server(struct saga_store *p, uint64_t seq, bool waits_for_orphans,
                               struct err *e)
{
	char name[32];
	int n;

	snprintf(name, sizeof(name), "job-%ju", (uintmax_t)seq);
	/* The keeper of an idle runner gives up if the server is away for too long. */
	(void)evlog_drop_lost_leases(p->log);
	p->claim = open_store_lock(p, (struct lock_options){.name = name}, e);
	if (p->claim == NULL)
		return -1;
	n = try_store_lock(p->claim, e);
	if (n == 0 && waits_for_orphans)
		n = wait_for_orphaned_lease(p->claim, e);
	if (n <= 0) {
		saga_store_release_job(p, seq);
		return n;
	}
	fence_commits(p->claim);
	return evlog_refresh(p->log, e) < 0 ? -1 : 1;
}

/* In a directory, claims share the file of the attempts' locks, where their offsets are unused. */
bool saga_store_claim_job(struct saga_store *p, uint64_t seq, bool waits_for_orphans)
{
	struct err e;
	int r;

	if (p->claims < 0 && saga_store_open_locks(p, true, &e) == 0)
		p->claims = attempt_open_lock_file(p->dir, &e);
	if (p->claims < 0)
		tool_fail(&e);
	r = evlog_is_remote(p->log) ? claim_job_on_server(p, seq, waits_for_orphans, &e)
	                            : file_try_lock(p->claims, (off_t)seq, FILE_LOCK_EXCLUSIVE, &e);
	if (r < 0)
		tool_fail(&e);
	return r > 0;
}

void saga_store_release_job(struct saga_store *p, uint64_t seq)
{
	if (p->claim == NULL)
		file_unlock(p->claims, (off_t)seq);
	saga_store_close_lock(p->claim);
	p->claim = NULL;
}

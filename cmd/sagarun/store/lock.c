/*
 * lock: the locks of sagas, the claims of jobs, and the locks that list the workers.
 *
 * In a directory these are file locks.  lease.c has their forms on a server.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "sagarun/run/attempt.h"
#include "store/ops.h"
#include "tool/store/store_timeout.h"

#define SHORT_WAIT_MS 60000 /* This is well below the time limit in tool/store/store_timeout.h. */

/* ---- A directory. */

static struct lock *new_file_lock(struct saga_store *p, struct lock_options options, bool make,
                                  struct err *e)
{
	if (saga_store_open_locks(p, make, e) < 0)
		return NULL;
	options.owner = "";
	options.mode = evlog_is_shared(p->log) ? 0660 : 0600;
	p->url = (struct url){.scheme = URL_FILE, .path = p->locks.data};
	return lock_open(&p->url, &options, e);
}

static int open_file_lock(struct saga_lock *l, struct lock_options options, struct err *e)
{
	snprintf(l->name, sizeof(l->name), "%s", options.name);
	options.name = l->name;
	if (options.holder.len == 0)
		options.holder = span_str(l->holder);
	l->lock = new_file_lock(l->store, options, true, e);
	return l->lock == NULL ? -1 : 0;
}

static struct lock *inspect_file_lock(struct saga_store *p, struct lock_options options,
                                      char name[LOCK_NAME_MAX + 1], struct err *e)
{
	snprintf(name, LOCK_NAME_MAX + 1, "%s", options.name);
	options.name = name;
	return new_file_lock(p, options, false, e);
}

static int await_file_lock(struct saga_lock *l, int64_t wait_ms, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(wait_ms);
	int n = 0;

	while (n == 0 && clock_mono_ns() < deadline_ns && lock_wait(l->lock, deadline_ns, e) == 0)
		n = try_store_lock(l, e);
	return n;
}

static void close_file_lock(struct saga_lock *l)
{
	lock_close(l->lock);
}

/* Claims share the file of the attempts' locks, where their offsets are unused. */
static int claim_job_byte(struct saga_store *p, uint64_t seq, enum claim_mode mode, struct err *e)
{
	(void)mode;
	if (p->claims < 0 && saga_store_open_locks(p, true, e) == 0)
		p->claims = attempt_open_lock_file(p->dir, e);
	return p->claims < 0 ? -1 : file_try_lock(p->claims, (off_t)seq, FILE_LOCK_EXCLUSIVE, e);
}

static void release_job_byte(struct saga_store *p, uint64_t seq)
{
	file_unlock(p->claims, (off_t)seq);
}

const struct saga_store_ops store_in_directory = {
    .open_lock = open_file_lock,
    .inspect_lock = inspect_file_lock,
    .await_lock = await_file_lock,
    .remove_lock = lock_remove,
    .close_lock = close_file_lock,
    .claim_job = claim_job_byte,
    .release_job = release_job_byte,
    .open_locks = open_locks_in_directory,
    .open_private = open_private_for_directory,
    .request_ms = -1,
};

/* ---- Any lock. */

void describe_lock_holder(struct saga_lock *l)
{
	static char life[PROC_LIFE_MAX];
	/*
	 * The pid that `life` describes.  This cache saves a runner from reading /proc for each
	 * job.
	 */
	static pid_t described;
	struct err ignored;

	if (described == getpid() || proc_life_name(getpid(), life, &ignored) == 0) {
		described = getpid();
		snprintf(l->holder, sizeof(l->holder), "{" PROCESS_MEMBER "%s\"}", life);
	}
}

struct saga_lock *open_store_lock(struct saga_store *p, struct lock_options options, struct err *e)
{
	struct saga_lock *l = tool_alloc(1, sizeof(*l));

	*l = (struct saga_lock){.store = p, .holder = "{}"};
	if (options.in_order)
		describe_lock_holder(l);
	if (p->ops->open_lock(l, options, e) == 0)
		return l;
	free(l);
	return NULL;
}

/* A request for a lease can be repeated safely, because the same owner is granted it again. */
int try_store_lock(struct saga_lock *l, struct err *e)
{
	int n;

	do
		n = lock_try_acquire(l->lock, wait_deadline_ms(l->store->ops->request_ms), e);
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
	char full_name[LOCK_NAME_MAX + 1];
	struct lock *l = p->ops->inspect_lock(p, (struct lock_options){.name = name}, full_name, e);
	int n;

	if (l == NULL)
		return e->code == ENOENT ? 0 : -1;
	n = lock_holders(l, ret, wait_deadline_ms(p->ops->request_ms), e);
	lock_close(l);
	return n;
}

int saga_store_remove_lock(struct saga_lock *l, struct err *e)
{
	return l->store->ops->remove_lock != NULL ? l->store->ops->remove_lock(l->lock, e) : 0;
}

void saga_store_close_lock(struct saga_lock *l)
{
	if (l != NULL)
		l->store->ops->close_lock(l);
	free(l);
}

bool saga_store_has_lost_leases(const struct saga_store *p)
{
	return proc_is_lease_lost(evlog_lease_fd(p->log));
}

int saga_store_share_leases(struct saga_store *p, struct lock_keeper *ret, struct err *e)
{
	*ret = (struct lock_keeper){.fd = -1};
	return p->ops->share_leases != NULL ? p->ops->share_leases(p->log, ret, e) : 0;
}

/* ---- Sagas. */

static int try_saga_lock(struct saga_store *p, const char *id, int64_t wait_ms, bool no_token,
                         struct saga_lock **ret, struct err *e)
{
	const struct store_name name = join_store_name(SAGA_STREAM_PREFIX, id);
	struct saga_lock *l;
	int n;

	*ret = NULL;
	/* A runner also needs this directory for the locks of its attempts. */
	if (saga_store_open_locks(p, true, e) < 0)
		return -1;
	if (wait_ms >= 0 && wait_ms <= SHORT_WAIT_MS && saga_store_writers(p)->scope != WRITERS_US)
		store_timeout_start(evlog_path(p->log));
	l = open_store_lock(p, (struct lock_options){.name = name.text, .no_token = no_token}, e);
	n = l == NULL ? -1 : try_store_lock(l, e);
	if (n == 0)
		n = p->ops->await_lock(l, wait_ms, e);
	if (n > 0 && journal_sync_store(p->log, e) < 0)
		n = -1;
	store_timeout_stop();
	if (n > 0)
		*ret = l;
	else
		saga_store_close_lock(l);
	return n;
}

static struct saga_lock *acquire_saga_lock(struct saga_store *p, const char *id, int64_t wait_ms,
                                           bool no_token)
{
	struct saga_lock *l;
	struct err e;

	if (try_saga_lock(p, id, wait_ms, no_token, &l, &e) < 0)
		tool_fail(&e);
	if (l != NULL && p->ops->fence != NULL)
		p->ops->fence(l);
	return l;
}

struct saga_lock *lock_saga(struct saga_store *p, const char *id, int64_t wait_ms)
{
	return acquire_saga_lock(p, id, wait_ms, false);
}

struct saga_lock *lock_script_saga(struct saga_store *p, const char *id)
{
	struct saga_lock *l = acquire_saga_lock(p, id, -1, true);

	if (l == NULL)
		tool_dief(TOOL_TEMPFAIL, "cannot wait for the lock of '%s'; try again", id);
	return l;
}

int lock_saga_for_removal(struct saga_store *p, const char *id, struct saga_lock **ret,
                          struct err *e)
{
	return try_saga_lock(p, id, 0, true, ret, e);
}

/* ---- Turns. */

struct saga_lock *open_turn_lock(struct saga_store *p, const char *name, bool is_shared)
{
	/*
	 * A lock file records its exclusive holder only together with a fencing token.  The lock
	 * therefore gets a token, although the token is never used or synced.
	 */
	const struct lock_options options = {.name = name,
	                                     .shared = is_shared,
	                                     .in_order = true,
	                                     .no_token = is_shared,
	                                     .defers_token_sync = true};
	struct err e;
	struct saga_lock *l = open_store_lock(p, options, &e);

	if (l == NULL)
		tool_fail(&e);
	store_timeout_stop(); /* Another run may take any length of time. */
	return l;
}

bool await_turn_lock(struct saga_lock *l, int64_t deadline_ns)
{
	struct err e;
	int n;

	while ((n = try_store_lock(l, &e)) == 0 && clock_mono_ns() < deadline_ns)
		(void)lock_wait(l->lock, deadline_ns, &e);
	if (n < 0)
		tool_fail(&e);
	return n > 0;
}

bool is_lock_held_by_ancestor(struct saga_lock *l)
{
	char life[PROC_LIFE_MAX];
	struct buf holders = {0};
	struct err ignored;
	bool is_held = false;

	(void)lock_holders(l->lock, &holders, wait_deadline_ms(l->store->ops->request_ms),
	                   &ignored);
	for (pid_t pid = getppid(); holders.len > 0 && pid > 0 && !is_held; pid = proc_parent(pid))
		is_held = proc_life_name(pid, life, &ignored) == 0 &&
		          span_contains(buf_span(&holders), life);
	buf_done(&holders);
	return is_held;
}

int saga_store_lock_fd(const struct saga_lock *l)
{
	return l != NULL && lock_fd(l->lock) > 0 ? lock_fd(l->lock) : 0;
}

/*
 * pg_lock_store: keeps locks in PostgreSQL, with a row for each holder (lock_schema.sql).
 *
 * A fencing token is at least the server's time in microseconds, so tokens keep increasing even if
 * a failover loses the last grants.
 *
 * Every request can be retried if its reply is lost:
 *
 * - An acquisition is durable, and a retry by the same owner returns the same token.  Without a
 *   token, as for the claim of a job, it is not flushed.
 * - A renewal is durable.  An expired lease is never renewed.
 * - A release is flushed only if a keeper renews the lease, because other leases expire anyway.  It
 *   carries the client's time, so a delayed release cannot end a later grant.
 */
#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>

#include "dlock/pg/keeper.h"
#include "dlock/pg/pg_lock_impl.h"
#include "dlock/pg/pg_lock_schema.h"
#include "os/clock.h"
#include "os/wait.h"

#define EXPIRY_MARGIN_MS    2
#define REMOVE_TIMEOUT_MS   10000
/*
 * After one failed login, PgBouncer by default serves no client of the pool for 15 seconds
 * (server_login_retry), however soon the server is back.  With this addition, a default lease
 * outlasts that pause (dlock/lease.h).
 */
#define POOLER_EXTRA_TTL_NS (20 * CLOCK_NS_PER_SEC)

/* The columns of the reply of lock_acquire. */
enum { COLUMN_TOKEN, COLUMN_BLOCKED_MS, COLUMN_AHEAD, COLUMN_IS_WATCHED, COLUMN_NEXT_OWNER };

/* ---- Queries */

/* libpq reports a failed lookup only in its message. */
static bool is_unknown_host(const struct err *e)
{
	return e->code == ECONNREFUSED && strstr(e->msg, "could not translate host name") != NULL &&
	       strstr(e->msg, gai_strerror(EAI_AGAIN)) == NULL;
}

int pg_lock_map_error(struct err *e)
{
	if (is_unknown_host(e))
		e->code = LOCK_NO_SERVER;
	else if (e->code == EAGAIN)
		e->code = LOCK_BUSY;
	else if (pg_error_is_transient(e))
		e->code = LOCK_UNREACHABLE;
	else if (e->code == EOPNOTSUPP)
		e->code = LOCK_UNSUPPORTED;
	return -1;
}

int pg_lock_check_schema(struct pg_lock *p, bool create, int64_t deadline_ns, struct err *e)
{
	p->has_schema = p->has_schema || lock_open_schema(p->pg, create, deadline_ns, e) >= 0;
	if (p->has_schema)
		return 0;
	if (e->code == ENOENT)
		e->code = LOCK_NO_STORE;
	return pg_lock_map_error(e);
}

int pg_lock_run(struct pg_lock *p, struct pg_query *q, struct err *e)
{
	if (pg_lock_check_schema(p, true, q->deadline_ns, e) < 0)
		return -1;
	if (pg_run(p->pg, q, e) < 0)
		return pg_lock_map_error(e);
	/* A commit whose wait for a standby is cancelled succeeds with only a warning. */
	if (q->has_warning)
		return err_set(e, LOCK_BUSY,
		               "PostgreSQL has not confirmed that the commit is durable");
	return 0;
}

int pg_lock_run_bool(struct pg_lock *p, struct pg_query *q, struct err *e)
{
	const int r = pg_lock_run(p, q, e) < 0 ? -1 : pg_bool(q, 0, 0);

	pg_query_done(q);
	return r;
}

void pg_lock_add_key(struct pg_query *q, const struct pg_lock *p)
{
	pg_add_str(q, p->lock.options.name);
	pg_add_str(q, p->lock.options.owner);
}

void pg_lock_set_expiry(struct pg_lock *p, int64_t left_ms)
{
	p->expiry_ns = left_ms < 0 || left_ms > INT32_MAX
	                   ? WAIT_FOREVER
	                   : wait_deadline_ms(left_ms + EXPIRY_MARGIN_MS);
}

/* ---- Acquiring, renewing and releasing */

static void accept_pg_grant(struct pg_lock *p, const struct pg_query *q)
{
	p->lock.token = (uint64_t)pg_int(q, 0, COLUMN_TOKEN);
	p->is_held = true;
	p->has_unknown_release = false;
	p->queue_refresh_ns = 0;
	p->poll_ms = 0;
	on_death_cancel(&p->on_death);
	/* A notification inside the grant's commit would serialize the flushes of all grants. */
	if (!pg_is_null(q, 0, COLUMN_NEXT_OWNER))
		pg_lock_wake_waiter(p, pg_text(q, 0, COLUMN_NEXT_OWNER).p);
	if (pg_bool(q, 0, COLUMN_IS_WATCHED))
		pg_notify(p->pg, p->lock.options.name);
}

static void accept_pg_refusal(struct pg_lock *p, const struct pg_query *q)
{
	const int64_t ahead = pg_int(q, 0, COLUMN_AHEAD);

	pg_lock_set_expiry(
	    p, pg_is_null(q, 0, COLUMN_BLOCKED_MS) ? -1 : llabs(pg_int(q, 0, COLUMN_BLOCKED_MS)));
	/* When the queue moves, our turn may come soon, so polling speeds up again. */
	if (ahead != p->ahead)
		p->poll_ms = 0;
	p->ahead = ahead;
}

static int extend_default_ttl(struct pg_lock *p, int64_t deadline_ns, struct err *e)
{
	int is_direct;

	if (pg_lock_check_schema(p, true, deadline_ns, e) < 0)
		return -1;
	is_direct = pg_connects_directly(p->pg, deadline_ns, e);
	if (is_direct < 0)
		return pg_lock_map_error(e);
	p->lock.ttl_ns += is_direct ? 0 : POOLER_EXTRA_TTL_NS;
	p->lock.options.has_default_ttl = false;
	return 0;
}

static int pg_lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = "call @s.lock_acquire($1, $2, $3, $4, $5, $6, $7, $8, $9)",
	                     .may_prepare = true,
	                     .deadline_ns = deadline_ns};
	int r;

	if (l->options.has_default_ttl && extend_default_ttl(p, deadline_ns, e) < 0)
		return -1;
	pg_lock_add_key(&q, p);
	pg_add_int(&q, clock_mono_ns());
	pg_add_str(&q, lock_mode_letter(&p->lock));
	pg_add_int(&q, l->options.seats);
	pg_add_bool(&q, l->options.in_order);
	pg_add_bool(&q, !l->options.no_token);
	pg_add_int(&q, l->ttl_ns / CLOCK_NS_PER_MS);
	pg_add_text(&q, l->options.holder);
	r = pg_lock_run(p, &q, e) < 0 ? -1 : !pg_is_null(&q, 0, COLUMN_TOKEN);
	if (r > 0)
		accept_pg_grant(p, &q);
	else if (r == 0)
		accept_pg_refusal(p, &q);
	pg_query_done(&q);
	return r;
}

static int pg_lock_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = "call @s.lock_renew($1, $2, $3)", .deadline_ns = deadline_ns};

	pg_lock_add_key(&q, p);
	pg_add_int(&q, l->ttl_ns / CLOCK_NS_PER_MS);
	return pg_lock_run_bool(p, &q, e);
}

static int pg_lock_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = "call @s.lock_release($1, $2, $3)",
	                     .may_prepare = true,
	                     .deadline_ns = deadline_ns};
	int r;

	pg_lock_add_key(&q, p);
	pg_add_int(&q, clock_mono_ns());
	r = pg_lock_run_bool(p, &q, e);
	p->is_held = false;
	/* If the earlier release has deleted the row, the lock was not lost. */
	if (r == 0 && p->has_unknown_release)
		r = 1;
	p->has_unknown_release = r < 0;
	return r;
}

static int pg_lock_remove(struct lock *l, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = "call @s.lock_remove($1, $2)",
	                     .deadline_ns = wait_deadline_ms(REMOVE_TIMEOUT_MS)};
	int r;

	pg_lock_add_key(&q, p);
	r = pg_lock_run_bool(p, &q, e);
	if (r == 0)
		return err_set(e, ESTALE, "cannot remove the lock '%s': its lease has expired",
		               l->options.name);
	return r < 0 ? -1 : 0;
}

/* ---- The handle */

static void pg_lock_close(struct lock *l)
{
	struct pg_lock *p = (struct pg_lock *)l;

	pg_lock_leave_queue(p);
	on_death_cancel(&p->on_death);
	if (l->options.pg == NULL)
		pg_free(p->pg);
}

static int pg_lock_open(struct lock *l, const struct url *url, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;

	p->expiry_ns = WAIT_FOREVER;
	p->has_schema = l->options.pg != NULL;
	p->pg = l->options.pg != NULL ? l->options.pg : pg_new(url, LOCK_DEFAULT_SCHEMA, e);
	return p->pg != NULL ? 0 : pg_lock_map_error(e);
}

const struct lock_store pg_lock_store = {
    .schemes = 1u << URL_POSTGRESQL,
    .size = sizeof(struct pg_lock),
    .init = pg_lock_open,
    .close = pg_lock_close,
    .try_acquire = pg_lock_try_acquire,
    .renew = pg_lock_renew,
    .release = pg_lock_release,
    .wait = pg_lock_wait,
    .processes = pg_lock_processes,
    .remove = pg_lock_remove,
    .read_text = pg_lock_read_text,
    .write_text = pg_lock_write_text,
    .list = pg_lock_list,
    .watch = pg_lock_watch,
    .force_release = pg_lock_force_release,
    .forced_releases = pg_lock_forced_releases,
    .inventory = pg_lock_inventory,
    .raise_tokens = pg_lock_raise_tokens,
    .check_health = pg_lock_check_health,
};

struct lock *lock_open_with_client(const struct lock_options *options, struct err *e)
{
	return lock_new(&pg_lock_store, pg_url(options->pg), options, e);
}

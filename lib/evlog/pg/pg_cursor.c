/* pg_cursor: keeps each cursor in a row, which only the holder of the cursor's lease can write. */
#include <errno.h>
#include <stdio.h>

#include "evlog/cursor/cursor_impl.h"
#include "evlog/pg/pg_log.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "os/wait.h"

/* The keeper of a process that has just exited needs a moment to release its lease. */
#define RELEASE_DELAY_MS 500
#define ACQUIRE_REPLY_MS 20000

/* Returns 1 if the lease was acquired, 0 if another process still holds it, or -1 on error. */
static int await_cursor_lease(struct evlog *s, struct lock *l, int64_t wait_ms, struct err *e)
{
	const int64_t deadline_ns = wait_deadline_ms(
	    wait_ms >= 0 && wait_ms < RELEASE_DELAY_MS ? RELEASE_DELAY_MS : wait_ms);
	int r;

	pg_log_begin_call(s);
	while ((r = lock_try_acquire(l, wait_deadline_ms(ACQUIRE_REPLY_MS), e)) <= 0) {
		if (r < 0 && lock_error_is_transient(e))
			e->code = ECONNREFUSED;
		if (r < 0 && !pg_log_may_retry(s, e))
			return -1;
		if (r == 0 && clock_mono_ns() >= deadline_ns)
			return 0;
		if (r == 0)
			(void)lock_wait(l, deadline_ns, e);
	}
	return 1;
}

static int try_cursor_lease(struct cursor *c, int64_t wait_ms, struct err *e)
{
	struct lock *l;
	int r;

	snprintf(c->lease_name, sizeof(c->lease_name), CURSOR_LEASE_PREFIX "%s", c->name);
	l = evlog_open_lease(c->s,
	                     (struct lock_options){
				 .name = c->lease_name, .no_token = true, .holder = span_str("{}")},
	                     e);
	r = l == NULL ? -1 : await_cursor_lease(c->s, l, wait_ms, e);
	if (r > 0)
		c->lease = l;
	else
		evlog_close_lease(c->s, l, r < 0); /* After an error it may have been granted. */
	return r;
}

/* If the wait has spanned a long outage, the keeper has given up, and would not renew the lease. */
static int acquire_cursor_lease(struct cursor *c, int64_t wait_ms, struct err *e)
{
	int r;

	while ((r = try_cursor_lease(c, wait_ms, e)) > 0 &&
	       proc_is_lease_lost(evlog_lease_fd(c->s))) {
		evlog_close_lease(c->s, c->lease, true);
		c->lease = NULL;
		(void)evlog_drop_lost_leases(c->s);
	}
	return r;
}

static int read_pg_cursor(struct evlog *s, const char *name, struct cursor_state *ret,
                          bool *ret_held, struct err *e)
{
	struct pg_query q = {.sql =
	                         "select seq, saves, time_ns, event_ns, tries, selector, program,"
	                         " @s.lock_is_held('" CURSOR_LEASE_PREFIX "' || name)"
	                         " from @s.cursors where name = $1"};
	int r;

	pg_add_str(&q, name);
	r = pg_log_run(s, &q, e) < 0 ? -1 : pg_rows(&q) > 0;
	if (r > 0) {
		*ret = (struct cursor_state){.sequence = (uint64_t)pg_int(&q, 0, 0),
		                             .save = (uint64_t)pg_int(&q, 0, 1),
		                             .time_ns = pg_int(&q, 0, 2),
		                             .event_ns = (uint64_t)pg_int(&q, 0, 3),
		                             .tries = (uint32_t)pg_int(&q, 0, 4)};
		snprintf(ret->selector, sizeof(ret->selector), "%s", pg_text(&q, 0, 5).p);
		snprintf(ret->program, sizeof(ret->program), "%s", pg_text(&q, 0, 6).p);
		*ret_held = pg_bool(&q, 0, 7);
	}
	pg_query_done(&q);
	/* A position beyond the known end of the log would look like a loss of events. */
	return r > 0 && ret->sequence > s->pg->durable && pg_log_refresh(s, e) < 0 ? -1 : r;
}

static int open_pg_cursor(struct cursor *c, int64_t wait_ms, struct err *e)
{
	int r = acquire_cursor_lease(c, wait_ms, e);
	bool held;

	if (r == 0)
		return err_set(e, ETIMEDOUT, "cursor '%s' is held by another process", c->name);
	if (r < 0 || pg_log_refresh(c->s, e) < 0)
		return err_wrap(e, "cursor '%s'", c->name);
	c->fd = evlog_lease_fd(c->s);
	r = read_pg_cursor(c->s, c->name, &c->state, &held, e);
	c->has_state = r > 0;
	return r < 0 ? -1 : 0;
}

static void close_pg_cursor(struct cursor *c)
{
	evlog_close_lease(c->s, c->lease, true);
}

/* The count of saves keeps a request that the server handles late from moving the cursor back. */
static int write_pg_cursor(struct cursor *c, struct err *e)
{
	struct pg_query q = {
	    .sql =
		"insert into @s.cursors as c select $1, $2, $3, $4, $5, $6, $7, $8"
		" where @s.holds_lock($9, $10) and @s.commit_durably()"
		" on conflict (name) do update set (seq, saves, time_ns, event_ns, tries, selector,"
		" program) = row($2, $3, $4, $5, $6, $7, $8) where c.saves <= $3"};
	int r;

	pg_add_str(&q, c->name);
	pg_add_seq(&q, c->state.sequence);
	pg_add_seq(&q, c->state.save);
	pg_add_int(&q, c->state.time_ns);
	pg_add_seq(&q, c->state.event_ns);
	pg_add_int(&q, c->state.tries);
	pg_add_str(&q, c->state.selector);
	pg_add_str(&q, c->state.program);
	pg_add_str(&q, c->lease_name);
	pg_add_str(&q, c->s->pg->keeper.owner);
	r = pg_log_run(c->s, &q, e);
	if (r == 0 && pg_changed_rows(&q) == 0)
		r = pg_lease_lost_error(e);
	c->has_state |= r == 0;
	pg_query_done(&q);
	return r;
}

static int remove_pg_cursor(struct evlog *s, const char *name, struct err *e)
{
	struct pg_query q = {.sql =
	                         "delete from @s.cursors where name = $1 and @s.commit_durably()"};
	struct cursor c = {.s = s};
	int r;

	snprintf(c.name, sizeof(c.name), "%s", name);
	r = acquire_cursor_lease(&c, 0, e);
	if (r <= 0)
		return r < 0 ? -1 : err_set(e, EBUSY, "held by another process");
	pg_add_str(&q, name);
	r = pg_log_run(s, &q, e);
	if (r == 0 && pg_changed_rows(&q) == 0)
		r = err_set(e, ENOENT, "there is no such cursor");
	pg_query_done(&q);
	close_pg_cursor(&c);
	return r;
}

static int list_pg_cursors(struct evlog *s, struct buf *ret, struct err *e)
{
	struct pg_query q = {.sql = "select name from @s.cursors"};
	const int r = pg_log_run(s, &q, e);

	for (size_t row = 0; row < pg_rows(&q); row++)
		buf_add(ret, pg_text(&q, row, 0).p, pg_text(&q, row, 0).len + 1);
	pg_query_done(&q);
	return r < 0 ? -1 : buf_ok(ret, e);
}

const struct cursor_backend pg_cursors = {
    .acquire = open_pg_cursor,
    .close = close_pg_cursor,
    .write = write_pg_cursor,
    .read = read_pg_cursor,
    .remove = remove_pg_cursor,
    .list = list_pg_cursors,
};

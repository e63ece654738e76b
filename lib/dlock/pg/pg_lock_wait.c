/*
 * pg_lock_wait: waits for a lock in PostgreSQL, or for a change of its holders.
 *
 * A notification (see lock_announce in lock_schema.sql) ends the wait early.  It may be lost, and
 * never arrives through a pooler, so every wait also ends after a polling interval.
 */
#include <stdio.h>

#include "dlock/pg/pg_lock_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define ENTRY_TTL_MS       15000
#define REQUEST_TIMEOUT_MS 1000
#define LISTENING_POLL_MS  1000
#define POLL_MIN_MS        5
#define POLL_MAX_MS        250
#define TOPIC_SIZE         (LOCK_NAME_MAX + 128)

static void format_waiter_topic(char to[TOPIC_SIZE], const struct pg_lock *p, const char *owner)
{
	snprintf(to, TOPIC_SIZE, "%s,%s", owner, p->lock.options.name);
}

void pg_lock_wake_waiter(struct pg_lock *p, const char *owner)
{
	char topic[TOPIC_SIZE];

	format_waiter_topic(topic, p, owner);
	pg_notify(p->pg, topic);
}

static int refresh_pg_waiter(struct pg_lock *p, struct err *e)
{
	struct pg_query q = {.sql = "call @s.lock_enqueue($1, $2, $3, $4, $5, $6)",
	                     .deadline_ns = wait_deadline_ms(REQUEST_TIMEOUT_MS)};
	int r;

	pg_lock_add_key(&q, p);
	pg_add_str(&q, lock_mode_letter(&p->lock));
	pg_add_bool(&q, p->lock.options.in_order);
	pg_add_int(&q, ENTRY_TTL_MS);
	pg_add_text(&q, p->lock.options.holder);
	r = pg_lock_run_bool(p, &q, e);
	p->queue_refresh_ns = wait_deadline_ms(r < 0 ? POLL_MAX_MS : ENTRY_TTL_MS / 3);
	return r;
}

void pg_lock_leave_queue(struct pg_lock *p)
{
	struct pg_query q = {.sql = "call @s.lock_dequeue($1, $2)",
	                     .deadline_ns = wait_deadline_ms(REQUEST_TIMEOUT_MS)};
	struct err ignored;

	if (p->queue_refresh_ns == 0)
		return;
	p->queue_refresh_ns = 0;
	pg_lock_add_key(&q, p);
	(void)pg_lock_run_bool(p, &q, &ignored);
}

static void leave_pg_queue_on_death(void *arg)
{
	struct pg_lock *p = arg;

	p->queue_refresh_ns = 1;
	pg_lock_leave_queue(p);
	pg_disconnect(p->pg);
}

/* After an error we poll, and the caller's next request reports the error if it lasts. */
static bool listen_for_changes(struct pg_lock *p)
{
	struct err ignored;

	return pg_listen(p->pg, wait_deadline_ms(REQUEST_TIMEOUT_MS), &ignored) > 0;
}

static void await_lock_change(struct pg_lock *p, const char *topic, bool is_listening,
                              int64_t deadline_ns)
{
	int64_t poll_ns;

	p->poll_ms = p->poll_ms == 0 ? POLL_MIN_MS : lock_min_ns(p->poll_ms * 2, POLL_MAX_MS);
	poll_ns = wait_deadline_ms(is_listening ? LISTENING_POLL_MS : p->poll_ms);
	(void)pg_wait(p->pg, topic, lock_min_ns(lock_min_ns(deadline_ns, p->expiry_ns), poll_ns));
}

int pg_lock_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	const bool is_listening = listen_for_changes(p);
	char topic[TOPIC_SIZE];
	struct err ignored;

	if (clock_mono_ns() < p->queue_refresh_ns) {
		format_waiter_topic(topic, p, l->options.owner);
		await_lock_change(p, topic, is_listening, deadline_ns);
		return 0;
	}
	/* If we died, our row would be listed, and could block later waiters, until it expires. */
	if (p->on_death.pid == 0 && (l->options.in_order || l->options.pg == NULL))
		(void)on_death_start(&p->on_death, leave_pg_queue_on_death, p, &ignored);
	/* A release before our row existed did not notify us, so the caller must retry now. */
	return refresh_pg_waiter(p, e) < 0 && !lock_error_is_transient(e) ? -1 : 0;
}

int pg_lock_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	const bool is_listening = listen_for_changes(p);

	(void)e;
	/* The first call returns at once, because a change may precede the subscription. */
	if (p->is_watching)
		await_lock_change(p, l->options.name, is_listening, deadline_ns);
	p->is_watching = true;
	return 0;
}

#include "evlog/pg/pg_log.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "evlog/pg/pg_create.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "os/wait.h"

#define RETRY_PAUSE_MIN_MS  20
#define RETRY_PAUSE_MAX_MS  500
#define WARN_AFTER_MS       1000
/* A process that blocks signals normally handles them soon, so they end only a longer wait. */
#define SIGNAL_AFTER_MS     2000
#define STOP_QUERY_AFTER_MS 3000

/* With notifications, polling only makes up for those that were lost. */
#define POLL_MIN_MS       5
#define POLL_MAX_MS       250
#define POLL_LISTENING_MS 1000
#define POLL_REPLY_MS     5000

/* ---- Retrying. */

static int64_t call_duration_ms(const struct evlog *s)
{
	return (clock_mono_ns() - s->pg->call_begin_ns) / CLOCK_NS_PER_MS;
}

static bool is_termination_pending(void)
{
	sigset_t set;

	return sigpending(&set) == 0 && (sigismember(&set, SIGTERM) || sigismember(&set, SIGINT) ||
	                                 sigismember(&set, SIGHUP) || sigismember(&set, SIGQUIT));
}

/* A query that is merely slow is not interrupted at once, because its outcome would be unknown. */
static bool should_stop_query(void *arg, int64_t waited_ms)
{
	struct evlog *s = arg;

	return waited_ms >= STOP_QUERY_AFTER_MS &&
	       (s->stop != NULL ? s->stop(s->stop_arg, call_duration_ms(s))
	                        : is_termination_pending());
}

void pg_log_begin_call(struct evlog *s)
{
	s->pg->call_begin_ns = clock_mono_ns();
	s->pg->last_error.code = 0;
}

bool pg_log_may_retry(struct evlog *s, struct err *e)
{
	struct pg_log *p = s->pg;
	const int64_t waited_ms = call_duration_ms(s);
	const int64_t pause_ms = waited_ms / 4 + RETRY_PAUSE_MIN_MS;
	struct err ignored;

	if (!pg_error_is_transient(e) ||
	    (s->lock_timeout_ms >= 0 && waited_ms >= s->lock_timeout_ms))
		return false;
	p->last_error = *e;
	if (waited_ms >= WARN_AFTER_MS && p->warn != NULL && !p->has_warned) {
		p->has_warned = true;
		p->warn(e);
	}
	if (s->stop != NULL ? s->stop(s->stop_arg, waited_ms)
	                    : waited_ms >= SIGNAL_AFTER_MS && is_termination_pending()) {
		e->code = EINTR;
		return false;
	}
	(void)wait_ready(
	    NULL, 0,
	    wait_deadline_ms(pause_ms < RETRY_PAUSE_MAX_MS ? pause_ms : RETRY_PAUSE_MAX_MS),
	    &ignored);
	return true;
}

/* A warning after a write means that the wait for the synchronous standby was cancelled. */
int pg_log_run_once(struct evlog *s, struct pg_query *q, struct err *e)
{
	if (pg_run(s->pg->client, q, e) < 0)
		return -1;
	if (q->has_warning)
		return err_set(e, ECONNRESET, "PostgreSQL has not confirmed the commit");
	s->pg->has_warned = false;
	return 0;
}

int pg_log_run(struct evlog *s, struct pg_query *q, struct err *e)
{
	pg_log_begin_call(s);
	while (pg_log_run_once(s, q, e) < 0)
		if (!pg_log_may_retry(s, e))
			return -1;
	return 0;
}

static bool explain_pg_wait(struct evlog *s, struct err *ret)
{
	if (s->pg->last_error.code != 0)
		*ret = s->pg->last_error;
	else
		err_set(ret, ETIMEDOUT, "PostgreSQL has not replied yet");
	return call_duration_ms(s) >= SIGNAL_AFTER_MS;
}

/* ---- The end of the log. */

static uint64_t get_pg_durable(const struct evlog *s)
{
	return s->pg->durable;
}

static uint64_t get_pg_written(const struct evlog *s)
{
	return s->pg->written;
}

void pg_log_drop_cache(struct evlog *s)
{
	pg_page_done(&s->pg->page);
	s->pg->scan = NULL;
	rules_drop(&s->rules);
	s->pg->rules_seen = 0;
}

void pg_log_set_end(struct evlog *s, uint64_t durable)
{
	struct pg_log *p = s->pg;

	/* After an asynchronous failover, the sequences of lost events are used again. */
	if (durable < p->durable)
		pg_log_drop_cache(s);
	p->durable = p->written = durable;
	p->recent.count = 0;
}

/* Takes the end of the log from a row that begins with the results of log_end(). */
static void load_pg_end(struct evlog *s, const struct pg_query *q)
{
	struct pg_log *p = s->pg;

	pg_log_set_end(s, (uint64_t)pg_int(q, 0, 0));
	p->written = (uint64_t)pg_int(q, 0, 1);
	p->rules_head = (uint64_t)pg_int(q, 0, 2);
	p->rules_seen = p->durable;
	p->clock_offset_ns = pg_int(q, 0, 3) * 1000 - clock_boot_ns();
}

static int fetch_pg_end(struct evlog *s, bool retries, struct err *e)
{
	struct pg_query q = {.sql = "select * from @s.log_end()",
	                     .may_prepare = true,
	                     .deadline_ns = retries ? 0 : wait_deadline_ms(POLL_REPLY_MS)};
	int r;

	/* This query covers the notifications so far, which would otherwise pile up. */
	if (s->pg->is_listening)
		(void)pg_wait(s->pg->client, NULL, 0);
	r = retries ? pg_log_run(s, &q, e) : pg_log_run_once(s, &q, e);
	if (r == 0)
		load_pg_end(s, &q);
	pg_query_done(&q);
	return r;
}

/*
 * Idle workers poll with this call, so its first attempt has a deadline, which replaces a silent
 * connection.  Later attempts have no deadline, because the query may be waiting for a lock.
 */
int pg_log_refresh(struct evlog *s, struct err *e)
{
	pg_log_begin_call(s);
	if (fetch_pg_end(s, false, e) == 0)
		return 0;
	return pg_error_is_transient(e) ? fetch_pg_end(s, true, e) : -1;
}

static int mark_pg_log(struct evlog *s, const char *sql, struct err *e)
{
	const int64_t wait_ms = s->lock_timeout_ms;
	struct pg_query q = {
	    .sql = sql, .deadline_ns = wait_ms < 0 ? 0 : wait_deadline_ms(wait_ms + POLL_REPLY_MS)};
	const int r = pg_log_run(s, &q, e);

	if (r == 0 && pg_rows(&q) > 0)
		pg_log_set_end(s, (uint64_t)pg_int(&q, 0, 0));
	pg_query_done(&q);
	return r;
}

static int sync_pg_log(struct evlog *s, uint64_t sequence, struct err *e)
{
	return sequence <= s->pg->durable ? 0 : mark_pg_log(s, "select @s.mark()", e);
}

/*
 * Only the events of a writer that has died need our mark.  While another mark is in progress, its
 * writer has no receipt yet, and may be waiting for a standby that would hold us up too.
 */
static int sync_pg_others(struct evlog *s, struct err *e)
{
	static const char sql[] =
	    "select @s.mark() where not exists (select from pg_locks"
	    " where relation = '@s.marks'::regclass and mode = 'RowExclusiveLock'"
	    " and database = (select oid from pg_database where datname = current_database()))";

	if (pg_log_refresh(s, e) < 0)
		return -1;
	/* A role that may only read cannot commit a decision either. */
	return s->pg->written > s->pg->durable && mark_pg_log(s, sql, e) < 0 && e->code != EPERM
	           ? -1
	           : 0;
}

/* Asks the server for the end of the log, and decides when to ask again. */
static void poll_pg_end(struct evlog *s)
{
	struct pg_log *p = s->pg;
	const uint64_t before = p->durable;
	struct err e;
	int listens;

	pg_log_begin_call(s);
	listens = pg_listen(p->client, wait_deadline_ms(POLL_REPLY_MS), &e);
	p->is_listening = listens > 0;
	if (listens < 0 || fetch_pg_end(s, false, &e) < 0) {
		if (p->is_away && !p->has_warned && p->warn != NULL)
			p->warn(&e);
		p->has_warned = p->is_away;
		p->is_away = true;
		p->next_poll_ns = wait_deadline_ms(POLL_LISTENING_MS);
		return;
	}
	p->is_away = false;
	p->poll_interval_ms = p->durable != before ? POLL_MIN_MS : p->poll_interval_ms * 3 / 2 + 1;
	if (p->poll_interval_ms > POLL_MAX_MS)
		p->poll_interval_ms = POLL_MAX_MS;
	p->next_poll_ns =
	    wait_deadline_ms(p->is_listening ? POLL_LISTENING_MS : p->poll_interval_ms);
}

static bool wait_for_pg_events(struct evlog *s, uint64_t seen, int64_t timeout_ms)
{
	struct pg_log *p = s->pg;
	const int64_t deadline_ns = wait_deadline_ms(timeout_ms);

	while (p->durable <= seen) {
		const int64_t wake_ns =
		    p->next_poll_ns < deadline_ns ? p->next_poll_ns : deadline_ns;

		if (pg_wait(p->client, PG_LOG_TOPIC, wake_ns) || clock_mono_ns() >= p->next_poll_ns)
			poll_pg_end(s);
		if (clock_mono_ns() >= deadline_ns)
			break;
	}
	return p->durable > seen;
}

/* ---- Opening. */

static int load_pg_identity(struct evlog *s, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = "select e.*, uuid from @s.log_end() e, @s.store",
	                     .deadline_ns = deadline_ns};
	int r = pg_run(s->pg->client, &q, e);

	if (r == 0 && id_parse(pg_text(&q, 0, 4).p, pg_text(&q, 0, 4).len, s->uuid, e) < 0)
		r = err_set(e, EVLOG_DAMAGED,
		            "the table 'store' is empty; restore it from a backup");
	if (r == 0)
		load_pg_end(s, &q);
	pg_query_done(&q);
	return r;
}

static int connect_to_pg_log(struct evlog *s, bool retries, struct err *e)
{
	/* A pooler accepts the connection and holds the first query while its server is down. */
	const int64_t limit_ns = s->lock_timeout_ms >= 0
	                             ? wait_deadline_ms(s->lock_timeout_ms + POLL_REPLY_MS)
	                             : WAIT_FOREVER;

	pg_log_begin_call(s);
	do {
		const int64_t try_ns = wait_deadline_ms(PG_OPEN_MS);
		const int64_t deadline_ns = limit_ns < try_ns ? limit_ns : try_ns;

		if (pg_log_check_part(s->pg->client, deadline_ns, e) == 0 &&
		    load_pg_identity(s, deadline_ns, e) == 0) {
			s->pg->has_warned = false;
			return 0;
		}
	} while (retries && pg_log_may_retry(s, e));
	return -1;
}

static int open_pg_log(struct evlog *s, const char *path, const struct evlog_config *cfg,
                       struct err *e)
{
	s->pg = calloc(1, sizeof(*s->pg));
	if (s->pg == NULL)
		return err_set(e, ENOMEM, "out of memory");
	s->pg->warn = cfg->warn;
	s->pg->lease_ttl_ns = EVLOG_LEASE_DEFAULT_NS;
	s->pg->client = pg_log_new_client(path, cfg->default_schema, e);
	if (s->pg->client == NULL)
		return -1;
	s->path = strdup(pg_url_text(s->pg->client));
	if (s->path == NULL)
		return err_set(e, ENOMEM, "out of memory");
	pg_set_stop(s->pg->client, should_stop_query, s);
	if (connect_to_pg_log(s, cfg->retries_open, e) < 0)
		return -1;
	s->salt = frame_salt(s->uuid);
	if (s->now_ns != 0)
		s->now_ns = evlog_clock_ns(s);
	return 0;
}

static void close_pg_log(struct evlog *s)
{
	struct pg_log *p = s->pg;

	if (p == NULL)
		return;
	pg_lease_close_keeper(s);
	pg_page_done(&p->page);
	pg_query_done(&p->lookups[0]);
	pg_query_done(&p->lookups[1]);
	seqs_done(&p->wanted);
	buf_done(&p->recent.text);
	pg_free(p->client);
	free(p);
}

const char *pg_log_name(const struct evlog *s)
{
	return pg_schema(s->pg->client);
}

const struct evlog_backend pg_backend = {
    .create = pg_log_create,
    .attach = open_pg_log,
    .close = close_pg_log,
    .durable = get_pg_durable,
    .written = get_pg_written,
    .wait = wait_for_pg_events,
    .explain_wait = explain_pg_wait,
    .commit = pg_log_commit,
    .sync = sync_pg_log,
    .sync_others = sync_pg_others,
    .reader = &pg_reader,
    .cursors = &pg_cursors,
    .admin = &pg_admin,
};

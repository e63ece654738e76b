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
#define POLL_MIN_MS        5
#define POLL_MAX_MS        250
#define POLL_LISTENING_MS  1000
#define POLL_REPLY_MS      5000
#define LISTEN_AGAIN_MS    60000
/* A follower of a busy log pauses this long for each new event, and so reads them in batches. */
#define QUIET_MS_PER_EVENT 2

/* A query that is cancelled this often exceeds statement_timeout, and would never succeed. */
#define CANCELLATIONS_MAX 3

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

	if (s->pg->tick != NULL)
		s->pg->tick(s->pg->tick_arg);
	return waited_ms >= STOP_QUERY_AFTER_MS &&
	       (s->stop != NULL ? s->stop(s->stop_arg, call_duration_ms(s))
	                        : is_termination_pending());
}

void pg_log_begin_call(struct evlog *s)
{
	s->pg->call_begin_ns = clock_mono_ns();
	s->pg->last_error.code = 0;
	s->pg->cancellations = 0;
}

/* The cause of an outage can change, for example from a shutdown to a refused password. */
static void warn_of_outage(struct pg_log *p, const struct err *e)
{
	if (p->warn == NULL || (p->has_warned && (clock_mono_ns() < p->next_warning_ns ||
	                                          strcmp(e->msg, p->warning.msg) == 0)))
		return;
	p->has_warned = true;
	p->warning = *e;
	p->next_warning_ns = wait_deadline_ms(EVLOG_WARN_AGAIN_MS);
	p->warn(e);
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
	if (p->tick != NULL)
		p->tick(p->tick_arg);
	if (waited_ms >= WARN_AFTER_MS)
		warn_of_outage(p, e);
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
	if (pg_run(s->pg->client, q, e) < 0) {
		if (strcmp(q->sqlstate, "57014") != 0 || ++s->pg->cancellations < CANCELLATIONS_MAX)
			return -1;
		e->code = EIO;
		return err_wrap(e, "a query was cancelled %d times; raise statement_timeout",
		                CANCELLATIONS_MAX);
	}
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
	s->erasures.after = s->erasures.last = 0;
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

/* The writer does not announce its next commits, so the polls become frequent again. */
static void note_pg_notification(struct pg_log *p, int64_t poll_in_ms)
{
	p->poll_interval_ms = 0;
	p->next_poll_ns = wait_deadline_ms(poll_in_ms);
}

static int fetch_pg_end(struct evlog *s, bool retries, struct err *e)
{
	struct pg_query q = {.sql = "select * from @s.log_end()",
	                     .may_prepare = true,
	                     .deadline_ns = retries ? 0 : wait_deadline_ms(POLL_REPLY_MS)};
	int r;

	/* This query covers the notifications so far, which would otherwise pile up. */
	if (s->pg->is_listening && pg_wait(s->pg->client, PG_LOG_TOPIC, 0))
		note_pg_notification(s->pg, POLL_MIN_MS);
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

static void schedule_pg_poll(struct pg_log *p, uint64_t before)
{
	const uint64_t events = p->durable > before ? p->durable - before : 0;
	const int64_t quiet_ms = events < PG_NOTIFY_GAP_MS / QUIET_MS_PER_EVENT
	                             ? (int64_t)events * QUIET_MS_PER_EVENT
	                             : PG_NOTIFY_GAP_MS;

	p->poll_interval_ms =
	    events > 0 || p->poll_interval_ms == 0 ? POLL_MIN_MS : p->poll_interval_ms * 3 / 2 + 1;
	if (p->poll_interval_ms > POLL_MAX_MS)
		p->poll_interval_ms = POLL_MAX_MS;
	p->last_poll_ns = clock_mono_ns();
	p->quiet_until_ns = wait_deadline_ms(quiet_ms - (events > 0 ? QUIET_MS_PER_EVENT : 0));
	p->next_poll_ns = wait_deadline_ms(p->is_listening && p->poll_interval_ms > PG_NOTIFY_GAP_MS
	                                       ? POLL_LISTENING_MS
	                                       : p->poll_interval_ms);
}

/* Asks the server for the end of the log, and decides when to ask again. */
static void poll_pg_end(struct evlog *s)
{
	struct pg_log *p = s->pg;
	const uint64_t before = p->durable;
	struct err e;
	int listens;

	pg_log_begin_call(s);
	listens = clock_mono_ns() < p->next_listen_ns
	              ? 0
	              : pg_listen(p->client, wait_deadline_ms(POLL_REPLY_MS), &e);
	p->is_listening = listens > 0;
	/* A replica refuses LISTEN, but it can be polled. */
	if ((listens < 0 && e.code != EAGAIN) || fetch_pg_end(s, false, &e) < 0) {
		if (p->is_away)
			warn_of_outage(p, &e);
		p->has_warned = p->is_away;
		p->is_away = true;
		p->is_listening = false;
		p->next_poll_ns = wait_deadline_ms(POLL_LISTENING_MS);
		return;
	}
	if (listens < 0)
		p->next_listen_ns = wait_deadline_ms(LISTEN_AGAIN_MS);
	p->is_away = false;
	schedule_pg_poll(p, before);
}

static bool get_pg_alarm(struct evlog *s, struct evlog_alarm *ret)
{
	struct pg_log *p = s->pg;
	const int fd = p->is_listening ? pg_socket(p->client) : -1;

	/* Any call of the client may have read a notification from the socket. */
	if (p->is_listening && (fd < 0 || pg_wait(p->client, PG_LOG_TOPIC, 0)))
		note_pg_notification(p, 0);
	ret->fd =
	    p->next_poll_ns > p->quiet_until_ns && p->next_poll_ns > clock_mono_ns() ? fd : -1;
	ret->deadline_ns =
	    p->next_poll_ns > p->quiet_until_ns ? p->next_poll_ns : p->quiet_until_ns;
	return true;
}

static int poll_pg_log(struct evlog *s, int64_t gap_ms, struct err *e)
{
	struct evlog_alarm alarm;

	if (clock_mono_ns() - s->pg->last_poll_ns < gap_ms * CLOCK_NS_PER_MS)
		return 0;
	(void)get_pg_alarm(s, &alarm);
	if (clock_mono_ns() >= alarm.deadline_ns)
		poll_pg_end(s);
	return s->pg->is_away ? pg_log_refresh(s, e) : 0;
}

static bool wait_for_pg_events(struct evlog *s, uint64_t seen, int64_t timeout_ms)
{
	struct pg_log *p = s->pg;
	const int64_t deadline_ns = wait_deadline_ms(timeout_ms);
	struct evlog_alarm alarm;
	struct err ignored;

	while (p->durable <= seen) {
		(void)get_pg_alarm(s, &alarm);
		if (clock_mono_ns() >= alarm.deadline_ns)
			poll_pg_end(s);
		else
			(void)wait_readable(alarm.fd, lock_min_ns(alarm.deadline_ns, deadline_ns),
			                    &ignored);
		if (clock_mono_ns() >= deadline_ns)
			break;
	}
	return p->durable > seen;
}

/* ---- Opening. */

#define IDENTITY_SQL                                                              \
	"uuid, has_function_privilege(to_regproc('@s.write_stream'), 'execute')," \
	" has_function_privilege(to_regproc('@s.put_event'), 'execute'), " PG_LOG_FORMAT_SQL

static int load_pg_identity(struct evlog *s, int64_t deadline_ns, struct err *e)
{
	static const char with_end[] = "select e.*, " IDENTITY_SQL " from @s.log_end() e, @s.store";
	static const char without_end[] = "select 0, 0, 0, 0, " IDENTITY_SQL " from @s.store";
	struct pg_query q = {.sql = s->pg->only_appends ? without_end : with_end,
	                     .deadline_ns = deadline_ns};
	int r = pg_run(s->pg->client, &q, e);

	if (r == 0 && id_parse(pg_text(&q, 0, 4).p, pg_text(&q, 0, 4).len, s->uuid, e) < 0)
		r = err_set(e, EVLOG_DAMAGED,
		            "the table 'store' is empty; restore it from a backup, or run "
		            "'shoal init' if the tables were emptied on purpose");
	if (r == 0) {
		load_pg_end(s, &q);
		s->pg->has_put_stream = pg_bool(&q, 0, 5);
		s->pg->has_put_event = pg_bool(&q, 0, 6);
		s->format = (unsigned)pg_int(&q, 0, 7);
	}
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
	s->pg->only_appends = cfg->only_appends;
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

/* The schema may have been upgraded since the store was opened. */
static int require_pg_format(struct evlog *s, struct err *e)
{
	struct pg_query q = {.sql = "select " PG_LOG_FORMAT_SQL};
	int r = pg_log_run(s, &q, e);

	if (r == 0 && pg_int(&q, 0, 0) < EVLOG_FORMAT)
		r = err_set(e, EOPNOTSUPP,
		            "the schema has an older format than this call needs; upgrade shoal on "
		            "all hosts, and then run 'shoal upgrade' as the schema's owner");
	pg_query_done(&q);
	return r;
}

const char *pg_log_name(const struct evlog *s)
{
	return pg_schema(s->pg->client);
}

/* ---- The operations of remote.h. */

static int64_t get_pg_clock(const struct evlog *s)
{
	return clock_boot_ns() + s->pg->clock_offset_ns;
}

static bool adopt_pg_log(struct evlog *s)
{
	pg_lease_close_keeper(s);
	s->pg->fence = (struct evlog_fence){0};
	s->pg->tick = NULL;
	s->pg->is_listening = false;
	s->stop = NULL;
	s->lock_timeout_ms = -1;
	return true;
}

static int reconnect_to_pg_log(struct evlog *s, bool retries, struct err *e)
{
	unsigned char uuid[ID_LEN];

	if (pg_socket(s->pg->client) >= 0)
		return 0;
	memcpy(uuid, s->uuid, ID_LEN);
	if (connect_to_pg_log(s, retries, e) < 0)
		return -1;
	return memcmp(uuid, s->uuid, ID_LEN) == 0
	           ? 0
	           : err_set(e, EVLOG_FOREIGN, "the store '%s' has been replaced", s->path);
}

static void set_pg_outage_policy(struct evlog *s, int64_t limit_ms,
                                 void (*warn)(const struct err *why))
{
	s->lock_timeout_ms = limit_ms;
	if (warn != NULL)
		s->pg->warn = warn;
}

static bool is_pg_outage(const struct err *e)
{
	return pg_error_is_transient(e) || lock_error_is_transient(e) || e->code == EVLOG_UNKNOWN ||
	       e->code == EINTR;
}

static void set_pg_tick(struct evlog *s, evlog_tick_fn *tick, void *arg)
{
	s->pg->tick = tick;
	s->pg->tick_arg = arg;
}

static void use_pg_fence(struct evlog *s, enum evlog_fence_use use)
{
	s->pg->fence_use = use;
}

static const struct server_backend pg_server = {
    .refresh = pg_log_refresh,
    .poll = poll_pg_log,
    .get_alarm = get_pg_alarm,
    .clock_ns = get_pg_clock,
    .adopt = adopt_pg_log,
    .connect = reconnect_to_pg_log,
    .set_outage_policy = set_pg_outage_policy,
    .is_outage = is_pg_outage,
    .set_tick = set_pg_tick,
    .lease_fd = pg_lease_fd,
    .use_fence = use_pg_fence,
};

const struct evlog_backend pg_backend = {
    .create = pg_log_create,
    .attach = open_pg_log,
    .close = close_pg_log,
    .require_format = require_pg_format,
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
    .server = &pg_server,
};

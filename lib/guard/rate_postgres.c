/* rate_postgres: stores rate limits in PostgreSQL, in the table of rate_postgres.sql. */
#include "guard/rate_postgres.h"

#include <errno.h>
#include <stdio.h>

#include "base/deadline.h"
#include "base/state_name.h"
#include "guard/rate_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define PAGE_ROWS      1000
#define FIRST_PAUSE_MS 10
#define LAST_PAUSE_MS  320

extern const char rate_postgres_sql[];

const struct pg_part rate_part = {"ratelimit", 1, rate_postgres_sql, "rate_reserve"};

/*
 * Reserves a turn in a limit that has other rules, which the function rate_reserve refuses, and
 * stores the caller's rules as rate_set_rules() does.  The parameters and columns are the same.
 */
static const char reserve_with_rules_sql[] =
    "with locked as (select next_ns + $2::bigint::numeric * $3::bigint"
    "  - interval_ns::numeric * burst as next_ns from @s.rate_limits where name = $1 for update),"
    " timed as (select *, @s.rate_now_ns() as now_ns from locked),"
    " turn as (select *, @s.rate_wait_ns(row($1, $2, $3, next_ns, 0)::@s.rate_limits, now_ns)"
    "  as wait_ns from timed),"
    " reserved as (update @s.rate_limits set interval_ns = $2, burst = $3, taken = taken + 1,"
    "  next_ns = greatest(turn.next_ns, now_ns) + $2 from turn where name = $1 and wait_ns <= $4)"
    " select $2, $3, wait_ns, wait_ns <= $4 from turn";

static int rate_postgres_open(struct rate_store *s, struct err *e)
{
	s->link = pg_new(s->options.url, "shoal_ratelimit", e);
	return s->link != NULL ? 0 : -1;
}

static void rate_postgres_close(struct rate_store *s)
{
	pg_free(s->link);
}

/* Converts an error of the client into a code of rate_store.h, and returns -1. */
static int convert_postgres_error(struct err *e)
{
	if (e->code == EAGAIN)
		e->code = RATE_BUSY;
	else if (pg_error_is_transient(e))
		e->code = RATE_UNAVAILABLE;
	else if (e->code == ENOENT)
		e->code = RATE_NO_DATABASE;
	else if (e->code != EPERM && e->code != EOPNOTSUPP)
		e->code = RATE_SERVER_ERROR;
	return -1;
}

/* Returns 1 if the query has run, 0 if the schema is missing and `create` is not set, or -1. */
static int try_rate_query(struct pg *pg, struct pg_query *q, bool create, struct err *e)
{
	struct pg_query probe = {.sql = "select", .deadline_ns = q->deadline_ns};
	int r;

	if (pg_open_part(pg, &rate_part, create, q->deadline_ns, e) >= 0)
		return pg_run(pg, q, e) < 0 ? -1 : 1;
	if (create || e->code != ENOENT)
		return -1;
	/* A missing database gives the same code as a missing schema, but is an error. */
	r = pg_run(pg, &probe, e);
	pg_query_done(&probe);
	return r;
}

/*
 * Like try_rate_query(), but retries until the deadline while the server rejects the query.  A
 * query with an unknown outcome is not repeated, because it may have taken a turn.
 */
static int run_rate_query(struct pg *pg, struct pg_query *q, bool create, struct err *e)
{
	int r = try_rate_query(pg, q, create, e);

	for (int pause_ms = FIRST_PAUSE_MS; r < 0 && e->code == EAGAIN;
	     pause_ms = pause_ms < LAST_PAUSE_MS ? 2 * pause_ms : pause_ms) {
		const int64_t next_ns = wait_deadline_ms(pause_ms);
		struct err why;

		if (next_ns >= q->deadline_ns || wait_ready(NULL, 0, next_ns, &why) < 0)
			break;
		r = try_rate_query(pg, q, create, &why);
		/* If the deadline has cut a retry short, the earlier error explains the failure. */
		if (r < 0 && clock_mono_ns() < q->deadline_ns)
			*e = why;
	}
	return r < 0 ? convert_postgres_error(e) : r;
}

static struct rate_rules read_rate_rules(const struct pg_query *q, size_t row)
{
	return (struct rate_rules){pg_int(q, row, 0), (uint32_t)pg_int(q, row, 1)};
}

/* Result of try_reserve_postgres_turn(): the limit has other rules, or has just been removed. */
#define NEEDS_OTHER_QUERY 2

static int try_reserve_postgres_turn(struct rate_store *s, const char *sql, struct rate_turn *t,
                                     int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = sql, .deadline_ns = deadline_ns};
	struct rate_rules stored;
	int r;

	pg_add_str(&q, t->name);
	pg_add_int(&q, t->rules.interval_ns);
	pg_add_int(&q, t->rules.burst);
	pg_add_int(&q, t->max_ns);
	r = run_rate_query(s->link, &q, true, e);
	stored = read_rate_rules(&q, 0);
	if (r > 0 &&
	    (stored.interval_ns != t->rules.interval_ns || stored.burst != t->rules.burst)) {
		r = NEEDS_OTHER_QUERY;
	} else if (r > 0) {
		t->wait_ns = pg_int(&q, 0, 2);
		r = pg_bool(&q, 0, 3);
	}
	pg_query_done(&q);
	return r;
}

static int rate_postgres_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                                 struct err *e)
{
	const char *const sql[] = {"select * from @s.rate_reserve($1, $2, $3, $4)",
	                           reserve_with_rules_sql};
	int r = NEEDS_OTHER_QUERY;

	for (size_t i = 0; r == NEEDS_OTHER_QUERY; i++)
		r = try_reserve_postgres_turn(s, sql[i % 2], t, deadline_ns, e);
	return r;
}

static int rate_postgres_remove(struct rate_store *s, const char *name, int64_t deadline_ns,
                                struct err *e)
{
	struct pg_query q = {.sql = "delete from @s.rate_limits where name = $1",
	                     .deadline_ns = deadline_ns};
	int r;

	pg_add_str(&q, name);
	r = run_rate_query(s->link, &q, false, e);
	if (r > 0)
		r = pg_changed_rows(&q) > 0;
	pg_query_done(&q);
	return r;
}

/* The caller's timeout applies to each page separately, as it does with Redis. */
static int rate_postgres_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                              struct err *e)
{
	const int64_t allowed_ns = deadline_ns - clock_mono_ns();
	struct pg_query q = {
	    .sql = "select r.interval_ns, r.burst, @s.rate_wait_ns(r, @s.rate_now_ns()), r.name"
		   " from @s.rate_limits r"
		   " where r.name > $1 and octet_length(r.name) <= $2 order by r.name limit $3"};
	char name[STATE_NAME_MAX + 1] = "";
	size_t rows;
	int r;

	do {
		q.deadline_ns = deadline_after(clock_mono_ns(), allowed_ns);
		pg_add_str(&q, name);
		pg_add_int(&q, STATE_NAME_MAX);
		pg_add_int(&q, PAGE_ROWS);
		r = run_rate_query(s->link, &q, false, e);
		rows = r > 0 ? pg_rows(&q) : 0;
		for (size_t i = 0; i < rows; i++) {
			const struct rate_turn t = {.name = name,
			                            .rules = read_rate_rules(&q, i),
			                            .wait_ns = pg_int(&q, i, 2)};
			struct err ignored;

			snprintf(name, sizeof(name), "%s", pg_text(&q, i, 3).p);
			if (guard_name_check(name, &ignored) == 0)
				show(arg, &t);
		}
		pg_query_done(&q);
	} while (rows == PAGE_ROWS);
	return r < 0 ? -1 : 0;
}

const struct rate_backend rate_postgres = {.schemes = 1u << URL_POSTGRESQL,
                                           .begin = rate_postgres_open,
                                           .end = rate_postgres_close,
                                           .reserve = rate_postgres_reserve,
                                           .remove = rate_postgres_remove,
                                           .list = rate_postgres_list};

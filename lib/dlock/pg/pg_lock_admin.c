/*
 * pg_lock_admin: lists and forcibly releases the locks in PostgreSQL (dlock/admin.h), and keeps
 * their notes and run histories.
 */
#include <stdio.h>

#include "dlock/pg/pg_lock_impl.h"
#include "net/pg/pg_schema.h"

/* The columns of a list of holders or waiters. */
enum { COLUMN_TOKEN, COLUMN_LEFT_MS, COLUMN_HOLDER };

#define SELECT_HOLDERS                                                                           \
	"select token, greatest(0, ceil(1000 * extract(epoch from until - clock_timestamp())))," \
	" holder from @s.lock_holds where until > clock_timestamp()"

/* ---- Holders and waiters */

/* Runs and frees the query.  Returns the number of lines appended to *ret, or -1 on error. */
static int list_pg_processes(struct pg_lock *p, struct pg_query *q, struct buf *ret, struct err *e)
{
	const int count = pg_lock_run(p, q, e) < 0 ? -1 : (int)pg_rows(q);
	int64_t least_ms = INT64_MAX;

	for (int i = 0; i < count; i++) {
		const int64_t left_ms = pg_int(q, i, COLUMN_LEFT_MS);
		const struct span holder = pg_text(q, i, COLUMN_HOLDER);

		least_ms = lock_min_ns(least_ms, left_ms);
		lock_format_holder(ret, (uint64_t)pg_int(q, i, COLUMN_TOKEN), left_ms,
		                   holder.len <= LOCK_HOLDER_MAX ? holder : span_str(""));
	}
	if (p->is_watching && least_ms >= 0)
		pg_lock_set_expiry(p, least_ms);
	pg_query_done(q);
	return count < 0 || buf_ok(ret, e) < 0 ? -1 : count;
}

int pg_lock_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                      struct err *e)
{
	static const char *const sql[] = {
	    [LOCK_HOLDERS] =
		SELECT_HOLDERS " and name = $1 and owner <> $2 order by token desc, since desc",
	    [LOCK_WAITERS] =
		"select 0, -1, holder from @s.lock_waits"
		" where name = $1 and until > clock_timestamp() order by since, owner"};
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = sql[role], .deadline_ns = deadline_ns};

	pg_add_str(&q, l->options.name);
	if (role == LOCK_HOLDERS)
		pg_add_str(&q, p->is_held ? l->options.owner : "");
	return list_pg_processes(p, &q, ret, e);
}

int pg_lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = SELECT_HOLDERS " and name not like ',%'",
	                     .deadline_ns = deadline_ns};

	return list_pg_processes((struct pg_lock *)l, &q, ret, e);
}

/* ---- Notes and run histories */

/*
 * Runs and frees a query that returns texts of at most `max` bytes, and appends them to *ret.
 * Returns their number, or -1 on error.
 */
static int read_pg_texts(struct lock *l, struct pg_query *q, size_t max, struct buf *ret,
                         struct err *e)
{
	int count = pg_lock_run((struct pg_lock *)l, q, e) < 0 ? -1 : (int)pg_rows(q);

	for (int i = 0; i < count; i++) {
		const struct span text = pg_text(q, i, 0);

		if (text.len > max)
			count =
			    err_set(e, LOCK_DAMAGED,
			            "PostgreSQL: a record of a lock has more than %zu bytes", max);
		else
			buf_add(ret, text.p, text.len);
	}
	pg_query_done(q);
	return count < 0 || buf_ok(ret, e) < 0 ? -1 : count;
}

int pg_lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                      struct err *e)
{
	struct pg_query q = {.sql = kind == LOCK_NOTE
	                                ? "select note from @s.lock_names where name = $1"
	                                : "select runs from @s.lock_names where runs is not null"
	                                  " and (name = $1 or $1 = '' and name not like ',%')",
	                     .deadline_ns = deadline_ns};
	const size_t max = kind == LOCK_NOTE ? LOCK_NOTE_MAX : LOCK_REPLY_MAX;

	pg_add_str(&q, l->options.name);
	return read_pg_texts(l, &q, max, ret, e) < 0 ? -1 : 0;
}

int pg_lock_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                       struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {.sql = kind == LOCK_NOTE ? "call @s.lock_write($1, $2, $3, null)"
	                                              : "call @s.lock_write($1, $2, null, $3)",
	                     .deadline_ns = deadline_ns};

	pg_lock_add_key(&q, p);
	pg_add_text(&q, text);
	return pg_lock_run_bool(p, &q, e);
}

/* ---- Forced releases */

int pg_lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	/* Before revision 5, the procedure frees the lock while its command still runs. */
	struct pg_query check = {.sql =
	                             "select substring(prosrc from '[0-9]+')::int >= 5 from pg_proc"
	                             " where oid = to_regproc('@s.locks_revision')",
	                         .deadline_ns = deadline_ns};
	struct pg_query q = {.sql = "call @s.lock_force_release($1, $2, $3)",
	                     .deadline_ns = deadline_ns};
	const int is_current = pg_lock_run_bool((struct pg_lock *)l, &check, e);

	if (is_current == 0)
		err_set(e, LOCK_UNSUPPORTED,
		        "the schema is too old for a forced release; run 'shoal upgrade URL' as "
		        "its owner");
	if (is_current <= 0)
		return -1;
	pg_add_str(&q, l->options.name);
	pg_add_text(&q, record);
	pg_add_int(&q, LOCK_RECORDS_MAX);
	return pg_lock_run_bool((struct pg_lock *)l, &q, e);
}

int pg_lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = "select record || chr(10) from @s.lock_forced order by id",
	                     .deadline_ns = deadline_ns};

	return read_pg_texts(l, &q, LOCK_RECORD_MAX + 1, ret, e);
}

/* ---- Moving locks */

/* The clock is an upper bound for the tokens of the names that have been forgotten. */
int pg_lock_inventory(struct lock *l, uint64_t *ret_token, struct buf *ret_names,
                      int64_t deadline_ns, struct err *e)
{
	struct pg_lock *p = (struct pg_lock *)l;
	struct pg_query q = {
	    .sql = "select greatest(@s.lock_clock_us(), (select max(token) from @s.lock_names),"
		   " (select token from @s.lock_floor)), name"
		   " from (select) as at_least_one_row left join @s.lock_names"
		   " on note is not null and name not like ',%'",
	    .deadline_ns = deadline_ns};
	int r;

	if (pg_lock_check_schema(p, false, deadline_ns, e) < 0)
		return -1;
	r = pg_lock_run(p, &q, e);
	*ret_token = (uint64_t)pg_int(&q, 0, 0);
	for (size_t i = 0; r == 0 && !pg_is_null(&q, i, 1); i++)
		buf_add(ret_names, pg_text(&q, i, 1).p, pg_text(&q, i, 1).len + 1);
	pg_query_done(&q);
	return r < 0 ? -1 : buf_ok(ret_names, e);
}

int pg_lock_raise_tokens(struct lock *l, uint64_t token, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = "call @s.lock_raise_floor($1)", .deadline_ns = deadline_ns};

	pg_add_int(&q, (int64_t)token);
	return pg_lock_run_bool((struct pg_lock *)l, &q, e) < 0 ? -1 : 0;
}

/* ---- Health check */

int pg_lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct pg_server server;

	if (pg_describe_server(((struct pg_lock *)l)->pg, &server, deadline_ns, e) < 0)
		return pg_lock_map_error(e);
	snprintf(ret->server, sizeof(ret->server), "postgresql %s", server.version);
	ret->lease_clock_ns = ret->now_ns = server.now_ns;
	if (!server.has_fsync) {
		ret->problem_id = "fsync";
		ret->problem = "the server does not sync its writes, so a power failure can lose "
			       "locks and --once records";
		ret->remedy = "set fsync and full_page_writes to on in postgresql.conf";
	} else if (server.standbys > 0 && !server.has_sync_standby && !server.is_async_accepted) {
		ret->problem_id = "standby";
		ret->problem = "the server's standbys are asynchronous, so after a failover a lock "
			       "can have two holders and a --once job can run again";
		ret->remedy =
		    "set synchronous_standby_names, and promote only a synchronous standby";
	}
	return 0;
}

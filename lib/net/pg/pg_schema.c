#include "net/pg/pg_schema.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "net/pg/pg_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define LOCK_POLL_MS 100

extern const char pg_parts_sql[];

static int fail_missing_part(const struct pg *pg, struct err *e)
{
	return err_set(e, ENOENT, "the database has no such store in the schema '%s'", pg->schema);
}

/* The query reads `parts` again, because another process may just have created the part. */
static int check_part_is_absent(struct pg *pg, const struct pg_part *part, struct pg_query *q,
                                struct err *e)
{
	q->sql = "select from pg_proc where pronamespace = to_regnamespace('@s') and proname = $2"
		 " and not exists (select from @s.parts where name = $1)";
	pg_add_str(q, part->routine);
	if (pg_run(pg, q, e) < 0)
		return -1;
	if (pg_rows(q) == 0)
		return 0;
	return err_set(e, EOPNOTSUPP,
	               "the tables in '%s' are not initialized; run 'shoal init' as their owner",
	               pg->schema);
}

/* Returns 1 if the part exists and can be used, 0 if it is missing, or -1 on error. */
static int check_schema_part(struct pg *pg, const struct pg_part *part, int64_t deadline_ns,
                             struct err *e)
{
	struct pg_query q = {.sql = "select format, oldest_client, pg_backend_pid()"
	                            " from @s.parts where name = $1",
	                     .deadline_ns = deadline_ns};
	int r;

	pg_add_str(&q, part->name);
	r = pg_run(pg, &q, e);
	if (r == 0 && pg_rows(&q) > 0)
		pg_set_route(pg, pg_int(&q, 0, 2));
	if (r < 0 && (strcmp(q.sqlstate, "42P01") == 0 || strcmp(q.sqlstate, "3F000") == 0))
		r = 0;
	else if (r < 0 && strcmp(q.sqlstate, "42703") == 0)
		err_set(
		    e, EOPNOTSUPP,
		    "the schema '%s' has a table 'parts' of another application; choose another "
		    "schema with ?store=NAME",
		    pg->schema);
	else if (r == 0 && pg_int(&q, 0, 1) > part->format)
		r = err_set(e, EOPNOTSUPP,
		            "the schema '%s' has format %d, which needs a newer version of shoal",
		            pg->schema, (int)pg_int(&q, 0, 0));
	else if (r == 0)
		r = pg_rows(&q) > 0 ? 1 : check_part_is_absent(pg, part, &q, e);
	pg_query_done(&q);
	return r;
}

/* The statements of one query run in one transaction, so a part is complete or absent. */
static int create_schema_part(struct pg *pg, const struct pg_part *part, int64_t deadline_ns,
                              struct err *e)
{
	struct pg_query q = {.deadline_ns = deadline_ns};
	struct buf sql = {0};
	int r;

	buf_add_str(&sql, "set transaction isolation level read committed;\n");
	buf_add_str(&sql, pg_parts_sql);
	buf_printf(&sql, "insert into @s.parts values ('%s', %d, %d);\n", part->name, part->format,
	           part->format);
	buf_add(&sql, part->sql, strlen(part->sql) + 1);
	q.sql = sql.data;
	r = buf_ok(&sql, e) < 0 ? -1 : pg_run(pg, &q, e);
	if (r < 0 && e->code == EPERM)
		err_wrap(
		    e,
		    "create the schema '%s' (the role needs the right CREATE on the database, or "
		    "must own that schema)",
		    pg->schema);
	else if (r < 0 && strcmp(q.sqlstate, "42P07") == 0)
		err_wrap(e,
		         "create the schema '%s' (it has tables of an unknown format; use another "
		         "schema, or load a dump that includes the functions)",
		         pg->schema);
	else if (r < 0)
		err_wrap(e, "create the schema '%s'", pg->schema);
	pg_query_done(&q);
	buf_done(&sql);
	return r;
}

int pg_open_part(struct pg *pg, const struct pg_part *part, bool create, int64_t deadline_ns,
                 struct err *e)
{
	const int found = check_schema_part(pg, part, deadline_ns, e);
	struct err ignored;

	if (found != 0)
		return found < 0 ? -1 : 0;
	if (!create)
		return fail_missing_part(pg, e);
	if (create_schema_part(pg, part, deadline_ns, e) == 0)
		return 1;
	/* Another process may have created the part first. */
	return check_schema_part(pg, part, deadline_ns, &ignored) > 0 ? 0 : -1;
}

/*
 * Ordinary roles cannot read sync_state, so this subquery applies synchronous_standby_names as the
 * server does.  The setting is "NAME, ..." or "[FIRST|ANY] NUMBER (NAME, ...)".  A name may be
 * quoted or "*", and its case is ignored.  A base backup matches "*", but confirms no commits.
 */
#define SYNC_STANDBYS_SQL                                                                      \
	"(select coalesce(form[1]::int, (setting <> '')::int) as needed,"                      \
	" (select count(*) from pg_stat_replication"                                           \
	"  where application_name <> 'pg_basebackup' and exists (select from regexp_matches("  \
	"   coalesce(form[2], setting), '\"((?:[^\"]|\"\")*)\"|([^,\"[:space:]]+)', 'g') word" \
	"   where coalesce(word[2], replace(word[1], '\"\"', '\"'))"                           \
	"   in ('*', lower(application_name collate \"C\")))) as connected"                    \
	" from lower(current_setting('synchronous_standby_names') collate \"C\") setting,"     \
	" regexp_match(setting, '^[a-z[:space:]]*([0-9]+)[[:space:]]*[(](.*)[)]') form)"

int pg_describe_server(struct pg *pg, struct pg_server *ret, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {
	    .sql =
		"select split_part(current_setting('server_version'), ' ', 1),"
		" (extract(epoch from clock_timestamp()) * 1e6)::bigint, pg_backend_pid(),"
		" current_setting('fsync')::bool and current_setting('full_page_writes')::bool"
		" or " PG_IS_ACCEPTED(
		    "fsync") ", sync.needed > 0,"
			     " (select count(*) from pg_stat_replication"
			     "  where sync.needed > 0"
			     /* A backup or a logical subscriber cannot be promoted. */
			     "  or application_name <> 'pg_basebackup' and not exists ("
			     "   select from pg_replication_slots"
			     "   where active_pid = pid and slot_type = 'logical')),"
			     " " PG_IS_ACCEPTED("async-standby") ", sync.needed, sync.connected"
								 " from " SYNC_STANDBYS_SQL " sync",
	    .deadline_ns = deadline_ns};
	const int r = pg_run(pg, &q, e);

	if (r == 0) {
		*ret = (struct pg_server){.now_ns = pg_int(&q, 0, 1) * 1000,
		                          .is_pooled =
		                              pg_int(&q, 0, 2) != pg->lib.backendPID(pg->conn),
		                          .has_fsync = pg_bool(&q, 0, 3),
		                          .has_sync_standby = pg_bool(&q, 0, 4),
		                          .standbys = (unsigned)pg_int(&q, 0, 5),
		                          .is_async_accepted = pg_bool(&q, 0, 6),
		                          .sync_needed = (unsigned)pg_int(&q, 0, 7),
		                          .sync_connected = (unsigned)pg_int(&q, 0, 8)};
		snprintf(ret->version, sizeof(ret->version), "%s", pg_text(&q, 0, 0).p);
	}
	pg_query_done(&q);
	return r;
}

/* Only pg_locks is used, because pg_stat_activity hides the transactions of other roles. */
int pg_find_long_lock(struct pg *pg, const char *table, int64_t held_ms, int64_t *ret_pid,
                      int64_t deadline_ns, struct err *e)
{
	static const char sql[] =
	    "select virtualtransaction, pid from pg_locks"
	    " join pg_class c on c.oid = relation join pg_namespace n on n.oid = relnamespace"
	    " where database = (select oid from pg_database where datname = current_database())"
	    " and nspname = $1 and relname = $2 and granted and mode = 'ExclusiveLock'"
	    " and $3 in ('', virtualtransaction)";
	const int64_t end_ns = wait_deadline_ms(held_ms);
	char transaction[32] = "";

	for (;;) {
		struct pg_query q = {.sql = sql, .deadline_ns = deadline_ns};
		int r;

		pg_add_str(&q, pg->schema);
		pg_add_str(&q, table);
		pg_add_str(&q, transaction);
		r = pg_run(pg, &q, e) < 0 ? -1 : pg_rows(&q) > 0;
		if (r > 0) {
			snprintf(transaction, sizeof(transaction), "%s", pg_text(&q, 0, 0).p);
			*ret_pid = pg_int(&q, 0, 1);
		}
		pg_query_done(&q);
		if (r <= 0 || clock_mono_ns() >= end_ns)
			return r;
		(void)wait_ready(NULL, 0, wait_deadline_ms(LOCK_POLL_MS), e);
	}
}

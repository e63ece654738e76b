/*
 * target_postgres: the postgresql:// target, a read model in the tables of a PostgreSQL database.
 *
 * A batch is a single call of evlog_apply(), which moves the position only from the value that this
 * process expects.  The call can therefore be repeated after any failure.  The first batch shares a
 * transaction with the creation of the model, and all batches of a rebuild share one transaction.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "evlog/projection/sql_params.h"
#include "net/pg/pg_upgrade.h"
#include "os/wait.h"
#include "postgres.h"
#include "tool/out.h"

#define KEEPS_ACCESS_REVISION 4

/*
 * The common table `parts` describes all that DROP TABLE would silently remove with the tables of
 * the projection $1, except for policies, which evlog_run_schema() restores.  `creator` is the
 * transaction that has created a part, and `table_creator` is that of its table.
 */
#define WITH_TABLE_PARTS                                                                          \
	"with parts as (select part, creator, objects, (select min(xmin::text) from pg_depend "   \
	"where refobjid = tab and classid = 'pg_type'::regclass and deptype = 'i') as "           \
	"table_creator "                                                                          \
	"from evlog_projection, unnest(tables) t, to_regclass(t) tab, lateral ("                  \
	"select concat_ws(' as ', pg_describe_object(classid, objid, 0), case classid "           \
	"when 'pg_class'::regclass then pg_get_indexdef(objid) "                                  \
	"when 'pg_constraint'::regclass then pg_get_constraintdef(objid) "                        \
	"when 'pg_trigger'::regclass then pg_get_triggerdef(objid) end), xmin from pg_depend "    \
	"where refobjid = tab and deptype = 'a' and classid <> 'pg_policy'::regclass union all "  \
	"select format('replica identity %s of table %s', relreplident, t), xmin from pg_class "  \
	"where oid = tab and relreplident <> 'd' union all "                                      \
	"select format('%s %I %s of table %s', kind, attname, format_type(atttypid, atttypmod), " \
	"t), "                                                                                    \
	"xmin "                                                                                   \
	"from pg_attribute, unnest('{column,NOT NULL on column}'::text[]) kind "                  \
	"where attrelid = tab and attnum > 0 and not attisdropped "                               \
	"and (attnotnull or kind = 'column')) p(part, creator) where name = $1) "

extern const char read_model_sql[];

struct postgres_target {
	struct pg_model model;
	struct pg_batch batch;
	const struct target_change *change; /* The change that is being applied. */
	bool is_poison;                     /* The server has rejected an event of that change. */
	bool is_open;                       /* The checkpoint has been read. */
	bool is_set_up;                     /* evlog_begin() has run, and was not rolled back. */
	bool may_have_committed;  /* An attempt of this operation had an unknown outcome. */
	bool has_sent_commit;     /* The COMMIT of the rebuild has been sent. */
	char build[32];           /* Identifies this rebuild in the column `built`. */
	struct buf schema_tokens; /* The schema file without comments and white space. */
	/* The parts of the old tables that the schema file has not created, as an SQL array. */
	struct buf added_parts;
};

/* Makes an attempt at an operation.  After an error, its transaction is rolled back. */
typedef int attempt_fn(struct project *p, struct err *e);

/* ---- Queries and retries. */

/* The value 0 would turn lock_timeout off. */
static int64_t lock_timeout_ms(const struct project *p)
{
	const int64_t ms = target_wait_ms(p);

	return ms < 1 ? 1 : ms > INT32_MAX ? INT32_MAX : ms;
}

/* Runs a query whose result is not needed, and frees it. */
static int run_and_free(struct project *p, struct pg_query *q, struct err *e)
{
	struct postgres_target *own = p->target_state;
	const int r = pg_model_run(&own->model, q, e);

	pg_query_done(q);
	return r;
}

static int run_model_sql(struct project *p, const char *sql, struct err *e)
{
	return run_and_free(p, &(struct pg_query){.sql = sql}, e);
}

static int begin_model_transaction(struct project *p, struct err *e)
{
	const struct postgres_target *own = p->target_state;
	char sql[320];

	snprintf(sql, sizeof(sql),
	         "begin isolation level read committed; set local lock_timeout = %jd; %s"
	         "select set_config('synchronous_commit', 'on', true) "
	         "where current_setting('synchronous_commit') in ('off', 'local')",
	         (intmax_t)lock_timeout_ms(p),
	         own->model.schema != NULL ? "set local search_path = @s; " : "");
	return run_model_sql(p, sql, e);
}

static bool can_retry_attempt(const struct project *p, const struct err *e, int64_t give_up_ns)
{
	const struct postgres_target *own = p->target_state;

	/* The server has already waited for the lock as long as -w allows. */
	if (!pg_error_is_transient(e) || strcmp(own->model.sqlstate, "55P03") == 0)
		return false;
	/* The earlier batches of a rebuild were lost with its transaction. */
	if (p->rebuild && p->checkpoint.sequence > 0 && !own->has_sent_commit)
		return false;
	if (p->follow)
		return true;
	return (own->is_open || e->code != ECONNREFUSED) && clock_mono_ns() < give_up_ns;
}

static int report_attempt_error(struct project *p, struct err *e)
{
	const struct postgres_target *own = p->target_state;

	if (e->code == EINTR)
		return TOOL_SIGNAL + p->signal;
	if (clock_mono_ns() >= own->model.deadline_ns)
		return project_check_wait_result(p, COPROC_TIMEOUT, "the database", e);
	err_wrap(e, "%s", p->name);
	return pg_model_report(e);
}

/* Returns PROJECT_CONTINUE once an attempt has succeeded, or an exit status. */
static int run_with_retries(struct project *p, attempt_fn *attempt)
{
	struct postgres_target *own = p->target_state;
	int64_t give_up_ns = WAIT_FOREVER;
	struct err e;

	own->model.deadline_ns = project_deadline(p);
	own->may_have_committed = false;
	for (uint32_t tries = 1; attempt(p, &e) < 0; tries++) {
		int status;

		pg_disconnect(own->model.pg);
		if (tries == 1 && !p->follow)
			give_up_ns = wait_deadline_ms(target_wait_ms(p));
		if (clock_mono_ns() >= own->model.deadline_ns ||
		    !can_retry_attempt(p, &e, give_up_ns))
			return report_attempt_error(p, &e);
		if (tries == 1)
			tool_warn("%s: %s; retrying", p->name, e.msg);
		own->may_have_committed |= pg_error_is_unknown(&e);
		own->is_set_up = own->is_set_up && !p->rebuild;
		status = target_sleep_before_retry(
		    p, tries,
		    give_up_ns < own->model.deadline_ns ? give_up_ns : own->model.deadline_ns);
		if (status != PROJECT_CONTINUE)
			return status;
	}
	return PROJECT_CONTINUE;
}

/* ---- Opening. */

static bool should_stop_waiting(void *project, int64_t waited_ms)
{
	(void)waited_ms;
	return project_read_signals(project);
}

/*
 * evlog_run_schema() records the hash of the schema file's exact text.  This replaces it by the
 * hash of the tokens, so that a new comment is not a change.
 */
static int record_schema_tokens(struct project *p, struct err *e)
{
	const struct postgres_target *own = p->target_state;
	struct pg_query q = {
	    .sql = "update @mevlog_projection "
		   "set schema_hash = sha256(convert_to($3, 'UTF8')) "
		   "where name = $1 and schema_hash = sha256(convert_to($2, 'UTF8'))"};

	pg_add_str(&q, p->name);
	pg_add_text(&q, buf_span(&p->schema));
	pg_add_str(&q, own->schema_tokens.data);
	return run_and_free(p, &q, e);
}

static int try_to_read_checkpoint(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query q = {.sql = "select from @mevlog_projection where name = $1 "
	                            "and schema_hash <> sha256(convert_to($2, 'UTF8'))"};
	int r = pg_model_read_checkpoint(&own->model, p->name, p->store, &p->checkpoint, e);

	if (r < 0 || p->checkpoint.program[0] == '\0' || p->schema.len == 0)
		return r;
	pg_add_str(&q, p->name);
	pg_add_str(&q, own->schema_tokens.data);
	r = record_schema_tokens(p, e) < 0 ? -1 : pg_model_run(&own->model, &q, e);
	p->has_other_schema = r == 0 && pg_rows(&q) > 0;
	pg_query_done(&q);
	return r;
}

static int open_postgres_target(struct project *p)
{
	struct postgres_target *own = tool_alloc(1, sizeof(*own));
	struct err e;
	int status;

	p->target_state = own;
	if (pg_model_init(&own->model, p->into, &e) < 0)
		return pg_model_report(&e);
	sql_put_tokens(&own->schema_tokens, buf_span(&p->schema), SQL_POSTGRES);
	buf_add_char(&own->schema_tokens, '\0');
	out_check_memory(&own->schema_tokens);
	own->model.old_store = p->old_store;
	pg_set_stop(own->model.pg, should_stop_waiting, p);
	status = run_with_retries(p, try_to_read_checkpoint);
	own->is_open = true;
	if (p->rebuild)
		p->checkpoint = (struct checkpoint){.sequence = 0};
	/* An earlier run without --schema may have left a checkpoint and no tables. */
	own->is_set_up = p->checkpoint.program[0] != '\0' && p->schema.len == 0;
	return status;
}

static int try_to_accept_program(struct project *p, struct err *e)
{
	struct pg_query q = {
	    .sql = "update evlog_projection set program = $2, store = $3, sequence = $4, "
		   "recorded = $5 where name = $1 and (store <> $3 or sequence = $4)"};

	if (begin_model_transaction(p, e) < 0)
		return -1;
	pg_add_str(&q, p->name);
	pg_add_str(&q, p->map.hash);
	pg_add_str(&q, p->store);
	pg_add_int(&q, (int64_t)p->checkpoint.sequence);
	pg_add_int(&q, (int64_t)p->checkpoint.event_ns);
	return run_and_free(p, &q, e) < 0 ? -1 : run_model_sql(p, "commit", e);
}

static int accept_postgres_program(struct project *p)
{
	return run_with_retries(p, try_to_accept_program);
}

/* ---- Creating or resetting the model. */

/*
 * Does the work of `shoal upgrade`, because older functions can widen access in a rebuild.  If the
 * server refuses, the old functions stay in use, and check_model_revision() guards the rebuild.
 */
static int upgrade_model_functions(struct project *p, const char *schema, struct err *e)
{
	const struct postgres_target *own = p->target_state;
	struct buf sql = {0};
	int r;

	pg_put_upgrade(&sql, schema, "evlog_projection", "evlog_apply",
	               (const char *const[]){read_model_sql, NULL});
	out_check_memory(&sql);
	r = run_and_free(p, &(struct pg_query){.sql = sql.data, .is_literal = true}, e);
	buf_done(&sql);
	if (r < 0 && own->model.sqlstate[0] != '\0' && !pg_error_is_transient(e))
		return run_model_sql(p, "rollback and chain", e);
	return r;
}

/*
 * Fails if the model's functions are too old to restore the access to the objects that a rebuild
 * creates again.  `before` is the result of list_added_parts().
 */
static int check_model_revision(const struct project *p, const struct pg_query *before,
                                struct err *e)
{
	if (pg_int(before, 0, 1) >= KEEPS_ACCESS_REVISION)
		return 0;
	return err_set(e, EVLOG_FOREIGN,
	               "--rebuild could widen access, because the model needs an upgrade; run "
	               "\"shoal upgrade '%s'\" with the owner of evlog_apply() in the URL",
	               p->into);
}

/*
 * Creates the table of positions and the functions, or upgrades them for a rebuild.  This has a
 * transaction of its own, so that a long rebuild does not hold up other projections.
 */
static int install_model_functions(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query q = {
	    .sql = "select pg_advisory_xact_lock(hashtext('evlog projection'), 0); "
		   "select (select nspname from pg_class c, pg_namespace n "
		   "where relname = 'evlog_projection' and pg_table_is_visible(c.oid) "
		   "and n.oid = relnamespace), current_schema() is null"};
	int r = begin_model_transaction(p, e) < 0 ? -1 : pg_model_run(&own->model, &q, e);

	if (r == 0 && own->model.schema != NULL && pg_bool(&q, 0, 1))
		r = run_model_sql(p, "create schema @s", e);
	if (r == 0 && pg_is_null(&q, 0, 0))
		r = run_and_free(p, &(struct pg_query){.sql = read_model_sql, .is_literal = true},
		                 e);
	else if (r == 0 && p->rebuild && pg_can_upgrade_schema(pg_text(&q, 0, 0).p))
		r = upgrade_model_functions(p, pg_text(&q, 0, 0).p, e);
	pg_query_done(&q);
	if (r < 0)
		return err_wrap(e, "create the table evlog_projection");
	return run_model_sql(p, "commit", e);
}

/* Records the parts that the schema file has just created, which a later file may omit. */
static int record_schema_parts(struct project *p, struct err *e)
{
	struct pg_query q = {.sql = WITH_TABLE_PARTS
	                     "update evlog_projection set objects = objects || array("
	                     "select 'part ' || part from parts where age(creator) <= 0) "
	                     "where name = $1"};

	pg_add_str(&q, p->name);
	return run_and_free(p, &q, e);
}

static int run_model_schema(struct project *p, struct err *e)
{
	struct pg_query q = {.sql = "select evlog_run_schema($1, $2)"};

	pg_add_str(&q, p->name);
	pg_add_text(&q, buf_span(&p->schema));
	if (run_and_free(p, &q, e) == 0)
		return record_schema_tokens(p, e) < 0 ? -1 : record_schema_parts(p, e);
	if (e->code == EIO || e->code == ENOENT || e->code == EOPNOTSUPP)
		e->code = EBADMSG;
	return err_wrap(e, "--schema");
}

/*
 * Selects the parts of the tables that the schema file has not created, and the revision of the
 * functions.  If a model has no record of its parts, those that are as old as their table count as
 * the file's.
 */
static int list_added_parts(struct project *p, struct pg_query *q, struct err *e)
{
	struct postgres_target *own = p->target_state;

	q->sql = WITH_TABLE_PARTS
	    "select array(select part from parts where 'part ' || part <> all (objects) and ("
	    "creator::text <> table_creator "
	    "or exists (select from unnest(objects) o where o like 'part %'))), "
	    "(select substring(prosrc from '[0-9]+') from pg_proc "
	    "where oid = to_regproc('evlog_projection_revision'))";
	pg_add_str(q, p->name);
	if (pg_model_run(&own->model, q, e) < 0)
		return -1;
	buf_clear(&own->added_parts);
	buf_add(&own->added_parts, pg_text(q, 0, 0).p, pg_text(q, 0, 0).len);
	return buf_ok(&own->added_parts, e);
}

/*
 * Fails if the rebuild has lost a part that others had added.  This runs after the last event,
 * because the program's own SQL statements may create such parts.
 */
static int check_added_parts(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query q = {
	    .sql = WITH_TABLE_PARTS
	    "select count(*), string_agg(part, '; ' order by part) from "
	    "(select unnest($2::text[]) except select part from parts) lost(part)"};
	int r;

	pg_add_str(&q, p->name);
	pg_add_text(&q, buf_span(&own->added_parts));
	r = pg_model_run(&own->model, &q, e);
	if (r == 0 && pg_int(&q, 0, 0) > 0)
		r = err_set(
		    e, EVLOG_FOREIGN,
		    "--rebuild would drop objects that are not in '%s'; add them to that file, "
		    "or drop them first: %s",
		    p->schema_file, pg_text(&q, 0, 1).p);
	pg_query_done(&q);
	return r;
}

/* Begins the transaction that creates or rebuilds the model, and leaves it open. */
static int set_up_model(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query q = {.sql = "select * from evlog_begin($1, $2, $3, $4, $5, $6)"};
	struct pg_query before = {0};
	int r;

	if (install_model_functions(p, e) < 0 || begin_model_transaction(p, e) < 0)
		return -1;
	pg_add_str(&q, p->name);
	pg_add_str(&q, p->map.hash);
	pg_add_str(&q, p->selector);
	pg_add_str(&q, p->store);
	pg_add_str(&q, p->schema.len > 0 ? own->schema_tokens.data : NULL);
	pg_add_bool(&q, p->rebuild);
	r = p->rebuild ? list_added_parts(p, &before, e) : 0;
	if (r == 0)
		r = pg_model_run(&own->model, &q, e);
	if (r == 0 && p->rebuild && pg_bool(&q, 0, 0))
		r = check_model_revision(p, &before, e);
	if (r == 0 && pg_bool(&q, 0, 0))
		r = run_model_schema(p, e);
	else
		buf_clear(&own->added_parts);
	pg_query_done(&before);
	snprintf(own->build, sizeof(own->build), "%s", pg_text(&q, 0, 1).p);
	pg_query_done(&q);
	own->is_set_up = r == 0 && p->rebuild;
	return r;
}

/* ---- Batches. */

static int check_apply_result(struct project *p, const struct pg_query *q, struct err *e)
{
	struct postgres_target *own = p->target_state;
	const uint64_t failed = (uint64_t)pg_int(q, 0, 1);
	struct err why;

	if (!pg_is_null(q, 0, 0)) {
		if (own->may_have_committed &&
		    (uint64_t)pg_int(q, 0, 0) == own->change->to.sequence)
			return 0;
		return err_set(e, EBUSY,
		               "another process or a failover has changed the position of the "
		               "model; try again");
	}
	if (failed > own->batch.count)
		return err_set(e, EIO, "evlog_apply() has sent an unexpected reply");
	own->is_poison = failed > 0;
	if (own->is_poison) {
		const struct pg_output *o = &own->batch.outputs[failed - 1];

		err_set(&why, EBADMSG, "output %u: %s", o->number, pg_text(q, 0, 2).p);
		mapped_mark_poison(own->change->events, o->event, why.msg);
	}
	return 0;
}

static int call_evlog_apply(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query q = {.sql = "select * from @mevlog_apply($1, $2, $3, $4, $5, $6, $7, $8, "
	                            "$9, $10, $11, $12, $13, $14)"};
	int r;

	pg_add_str(&q, own->model.schema);
	pg_add_int(&q, lock_timeout_ms(p));
	pg_add_str(&q, p->name);
	pg_add_str(&q, p->map.hash);
	pg_add_int(&q, (int64_t)p->checkpoint.sequence);
	pg_add_int(&q, (int64_t)own->change->to.sequence);
	pg_add_int(&q, (int64_t)own->change->to.event_ns);
	pg_add_bool(&q, own->batch.has_new_shapes);
	pg_add_bool(&q, p->rebuild);
	pg_batch_add_params(&own->batch, &q);
	r = pg_model_run(&own->model, &q, e) < 0 ? -1 : check_apply_result(p, &q, e);
	pg_query_done(&q);
	return r;
}

static int try_to_apply_change(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;

	if ((!own->is_set_up && set_up_model(p, e) < 0) || call_evlog_apply(p, e) < 0)
		return -1;
	if (own->is_set_up)
		return 0;
	if (run_model_sql(p, own->is_poison ? "rollback" : "commit", e) < 0)
		return -1;
	own->is_set_up = !own->is_poison;
	return 0;
}

static int apply_postgres_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	struct postgres_target *own = p->target_state;
	int status = PROJECT_CONTINUE;

	own->change = c;
	own->is_poison = !pg_batch_encode(&own->batch, c);
	if (!own->is_poison)
		status = run_with_retries(p, try_to_apply_change);
	if (status == PROJECT_CONTINUE && !own->is_poison)
		pg_batch_confirm(&own->batch);
	*ret_poison = own->is_poison;
	return status;
}

/* ---- The end of a rebuild. */

/*
 * Finds out whether the COMMIT of a rebuild has taken effect.  The old model may have the same
 * position, so this compares the time of the build.  The lock waits for that transaction to end.
 */
static int check_rebuild_committed(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;
	struct pg_query lock = {
	    .sql = "select pg_advisory_xact_lock(hashtext('evlog projection'), hashtext($1))"};
	struct pg_query q = {.sql = "select from evlog_projection "
	                            "where name = $1 and extract(epoch from built)::text = $2"};
	int r;

	if (begin_model_transaction(p, e) < 0)
		return -1;
	pg_add_str(&lock, p->name);
	pg_add_str(&q, p->name);
	pg_add_str(&q, own->build);
	r = run_and_free(p, &lock, e) < 0 ? -1 : pg_model_run(&own->model, &q, e);
	if (r == 0 && pg_rows(&q) == 0)
		r = err_set(e, EBUSY,
		            "the rebuild was rolled back when the connection broke; try again");
	pg_query_done(&q);
	return r < 0 ? -1 : run_model_sql(p, "commit", e);
}

static int try_to_commit_rebuild(struct project *p, struct err *e)
{
	struct postgres_target *own = p->target_state;

	if (own->has_sent_commit)
		return check_rebuild_committed(p, e);
	if (!own->is_set_up && set_up_model(p, e) < 0)
		return -1;
	if (own->added_parts.len > 0 && check_added_parts(p, e) < 0)
		return -1;
	own->has_sent_commit = true;
	return run_model_sql(p, "commit", e);
}

static int publish_postgres_model(struct project *p)
{
	struct postgres_target *own = p->target_state;
	const int status = run_with_retries(p, try_to_commit_rebuild);

	own->is_set_up = true;
	return status;
}

static void close_postgres_target(struct project *p)
{
	struct postgres_target *own = p->target_state;

	if (own == NULL)
		return;
	pg_model_done(&own->model);
	pg_batch_done(&own->batch);
	buf_done(&own->schema_tokens);
	buf_done(&own->added_parts);
	free(own);
	p->target_state = NULL;
}

const struct target target_postgres = {
    .open = open_postgres_target,
    .accept = accept_postgres_program,
    .end = apply_postgres_change,
    .publish = publish_postgres_model,
    .close = close_postgres_target,
};

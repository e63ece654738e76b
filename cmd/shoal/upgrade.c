/*
 * upgrade: the verbs upgrade and init, which update and create the schemas in PostgreSQL.
 *
 * The function PART_revision() of a schema records the revision of a part.  A part without that
 * function has revision 1.  docs/dev/schemas.md describes how to change a schema.
 */
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "dlock/pg/pg_lock_schema.h"
#include "evlog/pg/pg_create.h"
#include "guard/rate_postgres.h"
#include "host/store.h"
#include "net/pg/pg_upgrade.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"
#include "shoal.h"
#include "tool/control_chars.h"
#include "tool/out.h"

#define DEFAULT_WAIT_MS  60000
#define REPLY_TIMEOUT_MS 10000
#define RETRY_PAUSE_MS   500

extern const char pg_init_sql[], lock_schema_sql[], rate_postgres_sql[], read_model_sql[];

static const struct schema_part {
	const char *name;
	const char *table, *routine; /* A schema has the part if it has both of these. */
	const char *const *files;
	/* The tables that all revisions have, and the checksum of their columns in pg_init.sql. */
	const char *tables, *checksum;
} schema_parts[] = {
    {"locks", "lock_floor", "lock_acquire", (const char *const[]){lock_schema_sql, NULL},
     "lock_floor,lock_forced,lock_holds,lock_names,lock_waits", "b8bc6e56"},
    {"log", "turn", "write", pg_log_sql_files, "cursors,log,marks,pending,snapshots,store,turn",
     "991d46bc"},
    {"ratelimit", "rate_limits", "rate_reserve", (const char *const[]){rate_postgres_sql, NULL},
     "rate_limits", "72796fa2"},
    {"evlog_projection", "evlog_projection", "evlog_apply",
     (const char *const[]){read_model_sql, NULL}, NULL, NULL},
};

enum { COLUMN_SCHEMA, COLUMN_PART, COLUMN_REVISION };

const struct opt upgrade_options[] = {
    {OPT_SQL, "sql", NULL, NULL, "print the SQL instead of running it"},
    {'w', "wait", "DURATION", NULL, "how long to retry while a schema is locked (60s)"},
    {0},
};

struct upgrade {
	bool is_init; /* The parts get their initial rows, and keep their revision. */
	bool prints_sql;
	int64_t wait_ns;
	size_t found_parts;
	int status; /* The exit status of the first error. */
};

/*
 * Lists the parts of the URL's schema, or of all schemas if the URL has no ?store=.  The query
 * reads only the catalog, so it needs no grant.  The caller frees *ret and *ret_pg, also after an
 * error.
 */
static int list_schema_parts(const char *text, struct pg **ret_pg, struct pg_query *ret,
                             struct err *e)
{
	struct url url;

	*ret = (struct pg_query){
	    .sql = "select nspname, i - 1, coalesce((select substring(prosrc from '[0-9]+')"
		   "  from pg_proc where pronamespace = n.oid"
		   "  and proname = (part || '_revision')::name limit 1), '1')"
		   " from unnest($2::text[]) with ordinality u(names, i),"
		   "  split_part(names, ' ', 1) part, pg_class c, pg_namespace n"
		   " where relname = split_part(names, ' ', 2)::name and n.oid = relnamespace"
		   " and nspname = coalesce($1, nspname) and relpersistence <> 't'"
		   " and exists (select from pg_proc where pronamespace = n.oid"
		   "  and proname = split_part(names, ' ', 3)::name) order by 1, 2",
	    .deadline_ns = wait_deadline_ms(REPLY_TIMEOUT_MS)};
	*ret_pg = NULL;
	if (url_parse(&url, text, e) < 0)
		return -1;
	*ret_pg = pg_new(&url, "public", e);
	pg_add_str(ret, url_param(&url, "store"));
	url_done(&url);
	pg_add_array(ret, PG_TEXTS);
	for (const struct schema_part *p = schema_parts; p < schema_parts + COUNT(schema_parts);
	     p++)
		pg_push_text(ret,
		             span_str(format_permanent("%s %s %s", p->name, p->table, p->routine)));
	return *ret_pg != NULL ? pg_run(*ret_pg, ret, e) : -1;
}

bool is_upgrade_due(const char *url)
{
	struct pg_query q;
	struct pg *pg;
	struct err ignored;
	bool is_due = false;

	if (list_schema_parts(url, &pg, &q, &ignored) == 0)
		for (size_t row = 0; row < pg_rows(&q); row++)
			is_due |= pg_int(&q, row, COLUMN_REVISION) < PG_REVISION;
	pg_query_done(&q);
	pg_free(pg);
	return is_due;
}

bool has_old_log_format(struct pg *pg, const char *schema)
{
	struct pg_query q = {.sql = format_permanent("select from \"%s\".parts where name = 'log'"
	                                             " and oldest_client < %u",
	                                             schema, EVLOG_FORMAT),
	                     .is_literal = true,
	                     .deadline_ns = wait_deadline_ms(REPLY_TIMEOUT_MS)};
	struct err ignored;
	const bool is_old =
	    pg_can_upgrade_schema(schema) && pg_run(pg, &q, &ignored) == 0 && pg_rows(&q) > 0;

	pg_query_done(&q);
	return is_old;
}

static bool is_log_part(const struct schema_part *part)
{
	return part->files == pg_log_sql_files;
}

/* The statement does nothing the second time, so it is also retried after an unknown outcome. */
static int run_upgrade_sql(struct pg *pg, const char *sql, int64_t wait_ns, struct err *e)
{
	const int64_t give_up_ns = clock_mono_ns() + wait_ns;
	struct pg_query q = {.sql = sql, .is_literal = true};
	int r;

	for (bool is_first = true;; is_first = false) {
		q.deadline_ns = wait_deadline_ms(PG_OPEN_MS);
		r = pg_run(pg, &q, e);
		if (r == 0 || !pg_error_is_transient(e) || clock_mono_ns() >= give_up_ns)
			break;
		if (is_first)
			tool_warn("%s; retrying", e->msg);
		wait_pause(wait_deadline_ms(RETRY_PAUSE_MS));
	}
	if (r < 0 && strcmp(q.sqlstate, "55P03") == 0)
		err_set(e, EAGAIN,
		        "another transaction keeps its tables locked; try again when long "
		        "transactions and dumps have ended");
	pg_query_done(&q);
	return r;
}

static int init_schema_part(struct pg *pg, const char *schema, const struct schema_part *part,
                            int64_t revision, struct err *e)
{
	/* Older programs may still use a log that has not been upgraded. */
	const unsigned format = is_log_part(part) && revision == PG_REVISION ? EVLOG_FORMAT : 1;
	struct buf sql = {0};
	int r;

	buf_add(&sql, pg_init_sql, strlen(pg_init_sql) + 1);
	pg_fill_placeholder(&sql, "@part", part->name);
	pg_fill_placeholder(&sql, "@format", format_permanent("%u", format));
	pg_fill_placeholder(&sql, "@tables", part->tables);
	pg_fill_placeholder(&sql, "@checksum", part->checksum);
	pg_fill_placeholder(&sql, "@is_newer", revision > PG_REVISION ? "true" : "false");
	pg_fill_placeholder(&sql, "@s", format_permanent("\"%s\"", schema));
	out_check_memory(&sql);
	r = run_upgrade_sql(pg, sql.data, DEFAULT_WAIT_MS * CLOCK_NS_PER_MS, e);
	buf_done(&sql);
	return r < 0 ? err_wrap(e, "initialize %s in '%s'", part->name, schema) : 0;
}

static int upgrade_schema_part(const struct upgrade *u, struct pg *pg, const struct pg_query *list,
                               size_t row, struct err *e)
{
	const char *schema = pg_text(list, row, COLUMN_SCHEMA).p;
	const struct schema_part *part =
	    &schema_parts[(size_t)pg_int(list, row, COLUMN_PART) % COUNT(schema_parts)];
	const bool is_current = pg_int(list, row, COLUMN_REVISION) == PG_REVISION &&
	                        !(is_log_part(part) && has_old_log_format(pg, schema));
	struct buf sql = {0};
	int r = 0;

	if (u->is_init && part->tables == NULL)
		return 0;
	/* Only the schema of a read model can have any name. */
	if (!pg_can_upgrade_schema(schema))
		return err_set(e, EOPNOTSUPP,
		               "upgrade '%s': the name has a quote, '$', '\\' or a line break; "
		               "rename the schema",
		               schema);
	if (u->is_init)
		return init_schema_part(pg, schema, part, pg_int(list, row, COLUMN_REVISION), e);
	if (!u->prints_sql)
		buf_add_str(&sql, "set transaction isolation level read committed; "
		                  "set local synchronous_commit = on;\n");
	pg_put_upgrade(&sql, schema, part->name, part->routine, part->files);
	out_check_memory(&sql);
	if (u->prints_sql)
		tool_printf("%s\n", sql.data);
	else if (!is_current && run_upgrade_sql(pg, sql.data, u->wait_ns, e) < 0)
		r = err_wrap(e, "upgrade %s in '%s'", part->name, schema);
	else
		tool_printf("%s: %s %s revision %d\n", schema, part->name,
		            is_current ? "already has" : "upgraded to", PG_REVISION);
	tool_flush();
	buf_done(&sql);
	return r;
}

/* The parts are independent, so an error in a part does not stop the upgrade of the others. */
static void report_upgrade_error(struct upgrade *u, const struct err *e)
{
	tool_warn("%s", e->msg);
	if (u->status == TOOL_OK)
		u->status = tool_status_of(e);
}

static void upgrade_store(struct upgrade *u, const char *url, bool must_exist)
{
	struct pg_query q;
	struct pg *pg;
	struct err e;
	int r = list_schema_parts(url, &pg, &q, &e);

	if (r == 0 && must_exist && pg_rows(&q) == 0)
		r = err_set(&e, ENOENT, "no store or read model was found; check the URL");
	if (r < 0) {
		err_wrap(&e, "%s%s%s", tool_verb(), pg != NULL ? " " : "", pg != NULL ? url : "");
		report_upgrade_error(u, &e);
	}
	for (size_t row = 0; r == 0 && row < pg_rows(&q); row++, u->found_parts++)
		if (upgrade_schema_part(u, pg, &q, row, &e) < 0)
			report_upgrade_error(u, &e);
	pg_query_done(&q);
	pg_free(pg);
}

int shoal_upgrade(struct opts *o)
{
	struct upgrade u = {.wait_ns = DEFAULT_WAIT_MS * CLOCK_NS_PER_MS};
	const char *stores[KIND_COUNT];
	size_t count;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_SQL)
			u.prints_sql = true;
		else
			u.wait_ns = opts_duration_ns(o);
	for (int i = 0; i < o->operand_count; i++)
		if (!url_is_postgresql(o->operands[i]))
			tool_usage(
			    "only stores in PostgreSQL need upgrades, so each URL must begin "
			    "with postgresql://");
	for (int i = 0; i < o->operand_count; i++)
		upgrade_store(&u, o->operands[i], true);
	count = o->operand_count == 0 ? list_postgresql_stores(stores) : 0;
	for (size_t i = 0; i < count; i++)
		upgrade_store(&u, stores[i], false);
	if (u.status == TOOL_OK && u.found_parts == 0)
		tool_dief(TOOL_NOINPUT, "this host has no store in PostgreSQL: give a URL");
	return u.status;
}

/* Creates each tool's default schema, unless it exists. */
static int create_default_schemas(const char *url, struct err *e)
{
	struct evlog_init logs[] = {{.default_schema = "shoal_evlog"},
	                            {.default_schema = "shoal_sagarun"}};
	struct pg *pg = pg_log_new_client(url, LOCK_DEFAULT_SCHEMA, e);
	int r = pg != NULL ? lock_open_schema(pg, true, wait_deadline_ms(PG_OPEN_MS), e) : -1;

	pg_free(pg);
	if (r < 0 || (pg = pg_log_new_client(url, "shoal_ratelimit", e)) == NULL)
		return -1;
	r = pg_open_part(pg, &rate_part, true, wait_deadline_ms(PG_OPEN_MS), e);
	pg_free(pg);
	for (size_t i = 0; r >= 0 && i < COUNT(logs); i++)
		if (rand_bytes(logs[i].uuid, sizeof(logs[i].uuid), e) < 0 ||
		    (pg_log_create(url, &logs[i], e) < 0 && e->code != EEXIST))
			return -1;
	return r;
}

int shoal_init(struct opts *o)
{
	struct upgrade u = {.is_init = true};
	const char *url;
	struct err e;

	while (opts_next(o) != -1)
		;
	opts_need(o, 0, 1, NULL);
	url = o->operand_count > 0 ? o->operands[0] : location_env("SHOAL_STORE");
	if (url == NULL || !url_is_postgresql(url))
		tool_usage("give a URL that begins with postgresql://, or set SHOAL_STORE");
	/* A schema's name does not say which tool will use it, so a named schema must exist. */
	upgrade_store(&u, url, has_schema_parameter(url));
	/* After an error above, this step would only report the same cause again. */
	if (!has_schema_parameter(url) && create_default_schemas(url, &e) < 0 &&
	    u.status == TOOL_OK)
		tool_fail(&e);
	return u.status;
}

/* postgresql: examines the PostgreSQL servers that hold stores of this host. */
#include <errno.h>
#include <string.h>

#include "evlog/pg/pg_create.h"
#include "host/find.h"
#include "host/store.h"
#include "net/pg/pg_schema.h"
#include "os/wait.h"
#include "shoal.h"
#include "tool/control_chars.h"
#include "tool/settings.h"
#include "tool/store_variable.h"
#include "tool/tool.h"

#define REPLY_TIMEOUT_MS 10000
#define BLOCKED_MS       5000 /* A writer normally holds the lock of a log for a millisecond. */

/* Returns the URL without the parameter `store`, since all schemas of a database share a server. */
static const char *format_database_url(const char *text)
{
	struct buf shown = {0};
	struct url url;
	struct err e;
	size_t kept = 0;

	if (url_parse(&url, text, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	for (size_t i = 0; i < url.params; i++)
		if (strcmp(url.param[i].name, "store") != 0)
			url.param[kept++] = url.param[i];
	url.params = kept;
	url_put(&shown, &url);
	url_done(&url);
	return keep_text(&shown);
}

static struct problem *add_server_problem(struct part_report *r, const char *kind, const char *url,
                                          const char *text)
{
	struct problem *p = problems_add(&r->problems, kind, span_str(""), "");

	buf_printf(&p->text, "'%s': %s", url, text);
	p->title = format_permanent("PostgreSQL: %.*s", (int)strcspn(text, ",:"), text);
	return p;
}

static int describe_database_server(const char *text, struct pg_server *ret, struct err *e)
{
	struct pg *pg = pg_log_new_client(text, "public", e);
	const int r =
	    pg != NULL ? pg_describe_server(pg, ret, wait_deadline_ms(REPLY_TIMEOUT_MS), e) : -1;

	pg_free(pg);
	return r;
}

static void assess_durability(struct part_report *r, const char *url, const struct pg_server *s)
{
	if (s->standbys == 0)
		buf_add_str(&r->state, ", no standby");
	else if (s->sync_connected < s->sync_needed)
		buf_printf(&r->state, ", %u of %u synchronous standbys connected",
		           s->sync_connected, s->sync_needed);
	else
		buf_printf(&r->state, ", %u standby%s, %ssynchronous", s->standbys,
		           s->standbys == 1 ? "" : "s", s->has_sync_standby ? "" : "a");
	if (!s->has_fsync) {
		buf_add_str(&r->state, ", not crash-safe");
		add_server_problem(
		    r, "fsync", url,
		    "fsync or full_page_writes is off, so a power failure can destroy "
		    "the database: turn both on");
	}
	if (s->standbys > 0 && !s->has_sync_standby && !s->is_async_accepted)
		add_server_problem(r, "async-standby", url,
		                   "replication is asynchronous, so a failover can lose events and "
		                   "locks: set synchronous_standby_names; see shoal-postgresql(7)");
	if (s->standbys == 0 && s->has_sync_standby)
		add_server_problem(r, "no-standby", url,
		                   "no synchronous standby is connected, so all writes wait: start "
		                   "the standby, or clear synchronous_standby_names");
	else if (s->sync_connected < s->sync_needed)
		add_server_problem(
		    r, "no-standby", url,
		    "too few synchronous standbys are connected, so all writes wait: start "
		    "the missing standby, or make synchronous_standby_names match "
		    "application_name in pg_stat_replication");
}

/* Returns false if the server cannot be used. */
static bool assess_database_server(struct part_report *r, const char *url)
{
	struct pg_server server;
	struct err e;

	if (describe_database_server(url, &server, &e) < 0) {
		const char *kind = "unavailable";

		if (e.code == EPERM)
			kind = "denied";
		else if (e.code == EOPNOTSUPP || e.code == ENOENT)
			kind = "config";
		buf_add_str(&r->state,
		            pg_error_is_transient(&e) ? "unavailable" : "cannot be used");
		add_server_problem(r, kind, url, e.msg)->is_partial = true;
		return false;
	}
	buf_printf(&r->state, "version %s", keep_printable(span_str(server.version)));
	if (server.is_pooled)
		buf_add_str(&r->state, ", through a pooler");
	assess_durability(r, url, &server);
	return true;
}

static void check_log_lock(struct part_report *r, struct pg *pg)
{
	struct err e;
	int64_t pid;

	if (pg_find_long_lock(pg, "turn", BLOCKED_MS, &pid,
	                      wait_deadline_ms(BLOCKED_MS + REPLY_TIMEOUT_MS), &e) > 0)
		add_server_problem(
		    r, "blocked", pg_url_text(pg),
		    pid == 0
			? "a prepared transaction blocks all appends: commit it or roll it "
			  "back; see the view pg_prepared_xacts"
			: format_permanent("an open transaction blocks all appends: end it, or "
		                           "run 'select pg_terminate_backend(%jd)'",
		                           (intmax_t)pid));
}

/* The other routines have the rights of their caller, so PUBLIC gains nothing from them. */
static void check_public_routines(struct part_report *r, struct pg *pg)
{
	struct pg_query q = {
	    .sql = "select string_agg(oid::regproc::text, ', ' order by proname) from pg_proc"
		   " where pronamespace = to_regnamespace('@s') and prosecdef and proname in"
		   " ('write', 'write_stream', 'put_event', 'mark', 'attach', 'append', 'submit',"
		   "  'schedule', 'outbox_flush', 'outbox_commit', 'erase_removed_sagas')"
		   " and has_function_privilege('public', oid, 'execute')"
		   " and not " PG_IS_ACCEPTED("public-execute"),
	    .deadline_ns = wait_deadline_ms(REPLY_TIMEOUT_MS)};
	struct err e;

	if (pg_run(pg, &q, &e) == 0 && !pg_is_null(&q, 0, 0))
		add_server_problem(
		    r, "public-execute", pg_url_text(pg),
		    format_permanent("every role that can use the schema can write to the log: as "
		                     "the owner, run 'revoke execute on routine %s from public'",
		                     keep_printable(pg_text(&q, 0, 0))));
	pg_query_done(&q);
}

/* Errors are ignored here, because the check of the server reports them. */
static void check_log_schema(struct part_report *r, const struct host_part *p, const char *text)
{
	struct err ignored;
	struct pg *pg = pg_log_new_client(text, format_permanent("shoal_%s", p->name), &ignored);

	if (pg != NULL) {
		check_log_lock(r, pg);
		check_public_routines(r, pg);
	}
	if (pg != NULL && strcmp(p->name, "sagarun") == 0 &&
	    has_old_log_format(pg, pg_schema(pg))) {
		add_server_problem(
		    r, "upgrade-due", pg_url_text(pg),
		    "a schema upgrade is due, and new sagas and commands are refused: "
		    "upgrade all hosts, and then run 'shoal upgrade URL' as the owner");
	}
	pg_free(pg);
}

/* Setting SHOAL_STORE moves no data, so events and sagas may have been left in the directory. */
static void check_unused_store(struct part_report *r, const struct host_part *p)
{
	const char *dir = part_find_unused_store(p);

	if (dir != NULL)
		problems_add(
		    &r->problems, "unused-store", span_str(""),
		    format_permanent(
			"SHOAL_STORE hides the store of %s in '%s': if you need its data, move or "
			"merge it as described in docs/evlog/moving.md; then rename the directory",
			p->name, keep_printable(span_str(dir))));
}

/* Hosts that do not have SHOAL_STORE yet still take the same locks in raftd. */
static void check_fleet_locks(struct part_report *r)
{
	if (settings_hide_fleet_locks())
		problems_add(
		    &r->problems, "fleet-locks", span_str(""),
		    "SHOAL_STORE overrides FLEET=1, so dlock refuses to run on this host: set "
		    "DLOCK_STORE to the same store on all hosts");
}

bool has_schema_parameter(const char *text)
{
	struct url url;
	struct err ignored;
	const bool has = url_parse(&url, text, &ignored) == 0 && url_param(&url, "store") != NULL;

	url_done(&url);
	return has;
}

static void assess_event_stores(struct part_report *r, bool are_servers_usable)
{
	const char *common = location_env("SHOAL_STORE");
	size_t sharing = 0;

	for (const struct host_part *p = parts; p->name != NULL; p++) {
		const char *named = p->is_events ? location_env(p->variable) : NULL;

		if (named == NULL || !url_is_postgresql(named))
			continue;
		if (are_servers_usable)
			check_log_schema(r, p, named);
		if (common == NULL || strcmp(named, common) != 0)
			continue;
		check_unused_store(r, p);
		if (has_schema_parameter(named) && ++sharing == 2)
			add_server_problem(r, "shared-log", named,
			                   "?store= in SHOAL_STORE gives evlog and sagarun one "
			                   "log, so a writer of events can "
			                   "forge sagas: let all jobs finish, and then set "
			                   "SAGARUN_STORE; see docs/evlog/moving.md");
	}
}

/* Appends the URL unless the list has it.  Returns the new length of the list. */
static size_t add_distinct_url(const char **urls, size_t count, const char *url)
{
	size_t same = 0;

	urls[count] = url;
	while (strcmp(urls[same], url) != 0)
		same++;
	return count + (same == count);
}

size_t list_postgresql_stores(const char **ret_urls)
{
	size_t count = 0;

	for (const struct store_kind *k = store_kinds; k < store_kinds + KIND_COUNT; k++) {
		const char *named = k->variable != NULL && variable_follows_shoal_store(k->variable)
		                        ? location_env(k->variable)
		                        : NULL;

		/* find_named_dir() exits if the URL is invalid. */
		if (named != NULL && url_is_postgresql(named) &&
		    find_named_dir(k->variable, named) == NULL)
			count = add_distinct_url(ret_urls, count, named);
	}
	return count;
}

const char *assess_postgresql(struct part_report *r)
{
	struct buf list = {0};
	const char *stores[KIND_COUNT], *urls[KIND_COUNT];
	const size_t store_count = list_postgresql_stores(stores);
	size_t count = 0;
	bool are_usable = true, is_due = false;

	for (size_t i = 0; i < store_count; i++)
		count = add_distinct_url(urls, count, format_database_url(stores[i]));
	for (size_t i = 0; i < count; i++) {
		buf_printf(&list, "%s%s", i > 0 ? " " : "", urls[i]);
		buf_add_str(&r->state, i > 0 ? "; " : "");
		are_usable &= assess_database_server(r, urls[i]);
	}
	/* An old revision alone is not a problem, because the tools still work with it. */
	for (size_t i = 0; are_usable && !is_due && i < store_count; i++)
		is_due = is_upgrade_due(stores[i]);
	if (is_due)
		buf_add_str(&r->state, ", upgrade due");
	check_fleet_locks(r);
	assess_event_stores(r, are_usable);
	return count > 0 ? keep_text(&list) : NULL;
}

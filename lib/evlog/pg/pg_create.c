#include "evlog/pg/pg_create.h"

#include <errno.h>

#include "base/id.h"
#include "dlock/pg/pg_lock_schema.h"
#include "os/wait.h"

#define DEFAULT_SCHEMA "shoal_evlog"

extern const char pg_log_sql[], pg_read_sql[], pg_write_sql[], pg_outbox_sql[],
    pg_log_changes_sql[];

const char *const pg_log_sql_files[] = {pg_log_sql,    pg_read_sql,        pg_write_sql,
                                        pg_outbox_sql, pg_log_changes_sql, NULL};

struct pg *pg_log_new_client(const char *text, const char *default_schema, struct err *e)
{
	struct pg *client;
	struct url url;

	if (url_parse(&url, text, e) < 0)
		return NULL;
	client = pg_new(&url, default_schema != NULL ? default_schema : DEFAULT_SCHEMA, e);
	url_done(&url);
	return client;
}

int pg_log_create(const char *path, const struct evlog_init *init, struct err *e)
{
	struct pg *client = pg_log_new_client(path, init->default_schema, e);
	const int64_t deadline_ns = wait_deadline_ms(PG_OPEN_MS);
	char uuid[ID_HEX_LEN];
	struct buf sql = {0};
	int r = -1;

	id_put_hex(uuid, init->uuid);
	for (const char *const *file = pg_log_sql_files; *file != NULL; file++)
		buf_add_str(&sql, *file);
	buf_printf(&sql, "insert into @s.store values ('%.*s');%c", ID_HEX_LEN, uuid, '\0');
	if (client != NULL && buf_ok(&sql, e) == 0 &&
	    lock_open_schema(client, true, deadline_ns, e) >= 0)
		r = pg_open_part(client, &(struct pg_part){"log", EVLOG_FORMAT, sql.data, "write"},
		                 true, deadline_ns, e);
	if (r == 0)
		err_set(e, EEXIST, "there is a store already");
	pg_free(client);
	buf_done(&sql);
	return r > 0 ? 0 : err_wrap(e, "create '%s'", path);
}

/* A missing database has the same error code as a missing store, but `evlog init` cannot help. */
int pg_log_check_part(struct pg *client, int64_t deadline_ns, struct err *e)
{
	struct pg_query q = {.sql = "select", .deadline_ns = deadline_ns};

	if (pg_open_part(client, &(struct pg_part){"log", EVLOG_FORMAT, NULL, "write"}, false,
	                 deadline_ns, e) == 0)
		return 0;
	if (e->code == ENOENT && pg_run(client, &q, e) == 0)
		e->code = EVLOG_NO_STORE;
	pg_query_done(&q);
	return -1;
}

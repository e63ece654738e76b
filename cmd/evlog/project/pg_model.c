/* pg_model: locates a read model in PostgreSQL, and reads its checkpoint and its rows. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "evlog/projection/sql.h"
#include "postgres.h"
#include "tool/out.h"

/* ---- The location. */

static bool is_location_param(const char *name)
{
	static const char *const names[] = {"store", "host", "port", "user", "dbname", "sslmode"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return false;
}

static void keep_location_params(struct url *url)
{
	size_t kept = 0;

	for (size_t i = 0; i < url->params; i++)
		if (is_location_param(url->param[i].name))
			url->param[kept++] = url->param[i];
	url->params = kept;
}

void pg_model_put_location(struct buf *ret, const char *into)
{
	struct url url;
	struct err e;

	if (url_parse(&url, into, &e) < 0)
		tool_usage("option '--into': %s", e.msg);
	keep_location_params(&url);
	url_put(ret, &url);
	buf_add_char(ret, '\0');
	out_check_memory(ret);
	url_done(&url);
}

static int init_model_client(struct pg_model *m, const struct url *url, struct err *e)
{
	/* The client needs a default schema, but no query of a model refers to it. */
	*m = (struct pg_model){.pg = pg_new(url, "public", e)};
	if (m->pg == NULL)
		return -1;
	if (url_param(url, "store") != NULL) {
		m->schema = pg_schema(m->pg);
		snprintf(m->prefix, sizeof(m->prefix), "\"%s\".", m->schema);
	}
	return 0;
}

int pg_model_init(struct pg_model *m, const char *into, struct err *e)
{
	struct url url;
	const int r = url_parse(&url, into, e) < 0 ? -1 : init_model_client(m, &url, e);

	url_done(&url);
	return r;
}

static void put_server_of(struct buf *out, const struct url *url)
{
	const char *host = url_param(url, "host"), *port = url_param(url, "port");

	url_put_server(out, url);
	buf_printf(out, " %s %s", host != NULL ? host : "", port != NULL ? port : "");
	out_check_memory(out);
}

static bool is_same_pg_server(const struct url *a, const struct url *b)
{
	struct buf one = {0}, other = {0};
	bool is_same;

	put_server_of(&one, a);
	put_server_of(&other, b);
	is_same = span_is(buf_span(&one), buf_span(&other));
	buf_done(&one);
	buf_done(&other);
	return is_same;
}

static bool has_same_url_param(const struct url *a, const struct url *b, const char *name)
{
	const char *one = url_param(a, name), *other = url_param(b, name);

	return one == NULL || other == NULL ? one == other : strcmp(one, other) == 0;
}

bool pg_model_is_same_location(const char *a, const char *b)
{
	struct url one = {.hosts = 0}, other = {.hosts = 0};
	struct err ignored; /* The location of another kind of target need not be a URL. */
	bool is_same = url_parse(&one, a, &ignored) == 0 && url_parse(&other, b, &ignored) == 0;

	one.user = NULL;
	other.user = NULL;
	is_same = is_same && is_same_pg_server(&one, &other) && strcmp(one.path, other.path) == 0 &&
	          has_same_url_param(&one, &other, "dbname") &&
	          has_same_url_param(&one, &other, "store");
	url_done(&one);
	url_done(&other);
	return is_same;
}

/* Replaces the parameters of a model's URL, except for its database and schema. */
static void use_params_of_store(struct url *model, const struct url *store)
{
	const struct url_param own[] = {{"store", url_param(model, "store")},
	                                {"dbname", url_param(model, "dbname")}};

	model->params = 0;
	for (size_t i = 0; i < COUNT(own); i++)
		if (own[i].value != NULL)
			model->param[model->params++] = own[i];
	for (size_t i = 0; i < store->params && model->params < URL_PARAMS_MAX; i++)
		if (strcmp(store->param[i].name, "store") != 0 &&
		    strcmp(store->param[i].name, "dbname") != 0)
			model->param[model->params++] = store->param[i];
}

/*
 * Every writer of the store can change the recorded location.  A password must therefore go only to
 * a server that the user has named: the store's own server, or a server in ~/.pgpass.
 */
int pg_model_init_recorded(struct pg_model *m, const char *location, struct evlog *s, struct err *e)
{
	struct url url, store = {.hosts = 0};
	int r = url_parse(&url, location, e);

	if (r == 0 && url_is_postgresql(evlog_path(s)))
		r = url_parse(&store, evlog_path(s), e);
	if (r == 0) {
		keep_location_params(&url);
		if (store.scheme == URL_POSTGRESQL && is_same_pg_server(&url, &store))
			use_params_of_store(&url, &store);
		else
			(void)unsetenv("PGPASSWORD");
		r = init_model_client(m, &url, e);
	}
	url_done(&url);
	url_done(&store);
	return r;
}

void pg_model_done(struct pg_model *m)
{
	pg_free(m->pg);
	buf_done(&m->sql);
	m->pg = NULL;
}

/* ---- Queries. */

int pg_model_report(const struct err *e)
{
	/* The exceptions in evlog's own table are about its store, not about a model. */
	static const struct error_status statuses[] = {{EVLOG_FOREIGN, TOOL_CONFIG}, {0}};

	tool_warn("%s", e->msg);
	return error_status(e, statuses);
}

int pg_model_run(struct pg_model *m, struct pg_query *q, struct err *e)
{
	const char *sql = q->sql, *rest = q->sql;
	int r;

	buf_clear(&m->sql);
	for (const char *at; !q->is_literal && (at = strstr(rest, "@m")) != NULL; rest = at + 2)
		buf_printf(&m->sql, "%.*s%s", (int)(at - rest), rest, m->prefix);
	buf_add(&m->sql, rest, strlen(rest) + 1);
	out_check_memory(&m->sql);
	q->sql = m->sql.data;
	q->deadline_ns = m->deadline_ns;
	r = pg_run(m->pg, q, e);
	q->sql = sql;
	memcpy(m->sqlstate, q->sqlstate, sizeof(m->sqlstate));
	if (strcmp(m->sqlstate, "EV078") == 0)
		e->code = EVLOG_FOREIGN;
	return r;
}

int pg_model_read_checkpoint(struct pg_model *m, const char *name, const char *store,
                             struct checkpoint *ret, struct err *e)
{
	struct pg_query q = {.sql =
	                         "select sequence, recorded, program, selector, store, store = $2 "
	                         "from @mevlog_projection where name = $1"};
	int r;

	pg_add_str(&q, name);
	pg_add_str(&q, m->old_store);
	r = pg_model_run(m, &q, e);
	if (r < 0 && strcmp(m->sqlstate, "42P01") == 0)
		r = 0;
	if (r == 0 && pg_rows(&q) > 0 && strcmp(pg_text(&q, 0, 4).p, store) != 0 &&
	    !pg_bool(&q, 0, 5))
		r = err_set(e, EVLOG_FOREIGN,
		            "the database holds a projection '%s' of another store; use another "
		            "schema" CHECKPOINT_MOVE_ADVICE,
		            name);
	*ret = (struct checkpoint){.sequence = (uint64_t)pg_int(&q, 0, 0),
	                           .event_ns = (uint64_t)pg_int(&q, 0, 1),
	                           .is_of_old_store = pg_bool(&q, 0, 5)};
	snprintf(ret->program, sizeof(ret->program), "%s", pg_text(&q, 0, 2).p);
	snprintf(ret->selector, sizeof(ret->selector), "%s", pg_text(&q, 0, 3).p);
	pg_query_done(&q);
	return r;
}

/* ---- Reading rows. */

static int put_only_pg_table(struct pg_model *m, const char *projection, struct buf *ret)
{
	struct pg_query q = {.sql = "select count(*), min(t), string_agg(relname, ', ' order by t) "
	                            "from @mevlog_projection, unnest(tables) t, pg_class c "
	                            "where name = $1 and c.oid = to_regclass(t)"};
	int status = TOOL_USAGE;
	struct err e;

	pg_add_str(&q, projection);
	if (pg_model_run(m, &q, &e) < 0)
		status = pg_model_report(&e);
	else if (pg_int(&q, 0, 0) == 0)
		tool_warn("the tables of the model are not known, so use TABLE/KEY");
	else if (pg_int(&q, 0, 0) > 1)
		tool_warn("the model has several tables, so use TABLE/KEY; the tables are %s",
		          pg_text(&q, 0, 2).p);
	else
		status = PROJECT_CONTINUE;
	buf_add_str(ret, pg_text(&q, 0, 1).p);
	pg_query_done(&q);
	return status;
}

/*
 * Appends the query for the rows, and adds its parameters to `select`.  The server quotes the
 * names, so they are safe in its text.
 */
static int put_pg_select(struct pg_model *m, struct span table, struct key_operands key,
                         struct buf *ret, struct pg_query *select)
{
	struct pg_query q = {
	    .sql = "select indrelid::regclass, quote_ident(attname), attname, "
		   "array_position(indkey, attnum) + 1 from pg_index, pg_attribute "
		   "where indrelid = to_regclass($1) and indisprimary and attrelid = indrelid "
		   "and attnum = any (indkey[0:indnkeyatts - 1]) order by attname"};
	struct key_column columns[OUTPUT_KEYS_MAX];
	int status = PROJECT_CONTINUE;
	size_t count = 0;
	struct err e;

	pg_add_text(&q, table);
	if (pg_model_run(m, &q, &e) < 0)
		status = pg_model_report(&e);
	for (; count < pg_rows(&q) && count < OUTPUT_KEYS_MAX; count++)
		columns[count] = (struct key_column){.name = pg_text(&q, count, 2),
		                                     .position = (size_t)pg_int(&q, count, 3)};
	if (status == PROJECT_CONTINUE && count == 0) {
		tool_warn("there is no table %.*s with a primary key", (int)table.len, table.p);
		status = TOOL_CONFIG;
	} else if (status == PROJECT_CONTINUE && key_query_assign(key, columns, count, &e) < 0) {
		tool_warn("table %s: %s", pg_text(&q, 0, 0).p, e.msg);
		status = TOOL_USAGE;
	}
	buf_printf(ret, "select row_to_json(t.*) from %s t where true", pg_text(&q, 0, 0).p);
	for (size_t i = 0, n = 0; i < count; i++) {
		if (columns[i].value.p == NULL)
			continue;
		buf_printf(ret, " and t.%s = $%zu", pg_text(&q, i, 1).p, ++n);
		pg_add_text(select, columns[i].value);
	}
	buf_add_char(ret, '\0');
	out_check_memory(ret);
	pg_query_done(&q);
	return status;
}

static int select_pg_rows(struct pg_model *m, struct pg_query *q, struct buf *ret)
{
	struct json_doc row;
	struct err e;
	int r = pg_model_run(m, q, &e);

	if (r < 0 && e.code == EBADMSG) /* No row has a key that its column's type cannot hold. */
		r = 0;
	/* A column of type json may contain line breaks. */
	for (size_t i = 0; r == 0 && i < pg_rows(q); i++) {
		r = json_scan(pg_text(q, i, 0).p, pg_text(q, i, 0).len, &row, &e);
		if (r == 0)
			(void)json_compact(ret, &row.value);
		buf_add_char(ret, '\n');
	}
	out_check_memory(ret);
	return r < 0 ? pg_model_report(&e) : PROJECT_CONTINUE;
}

int pg_model_read_rows(struct pg_model *m, const struct row_key *key, struct buf *ret)
{
	struct pg_query select = {.is_literal = true};
	struct buf table = {0}, sql = {0};
	int status = PROJECT_CONTINUE;

	if (key->table != NULL) {
		buf_add_str(&table, m->prefix);
		sql_put_name(&table, key->table, strlen(key->table));
	} else {
		status = put_only_pg_table(m, key->projection, &table);
	}
	out_check_memory(&table);
	if (status == PROJECT_CONTINUE)
		status = put_pg_select(m, buf_span(&table), key->operands, &sql, &select);
	select.sql = sql.data;
	if (status == PROJECT_CONTINUE)
		status = select_pg_rows(m, &select, ret);
	pg_query_done(&select);
	buf_done(&table);
	buf_done(&sql);
	return status;
}

/*
 * rows: turns outputs into SQL statements and runs them.  Statements are prepared once for each
 * shape of output (see sql_put_shape()) and cached.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/projection/output.h"
#include "evlog/projection/sql.h"
#include "helper.h"
#include "tool/out.h"
#include "tool/tool.h"

#define SHAPES 256u /* Number of shapes in the statement cache.  A power of two. */
#define PROBES 8u

/* The cached prepared statements for one shape of output. */
struct shape {
	struct buf name; /* The cache key from sql_put_shape(), or empty if the entry is unused. */
	sqlite3_stmt *first;
	/* The INSERT of an upsert whose `first` statement is an UPDATE, otherwise NULL. */
	sqlite3_stmt *insert;
};

struct rows {
	struct db *d;
	struct buf name, sql, plain;
	struct shape shapes[SHAPES];
};

struct rows *rows_new(struct db *d)
{
	struct rows *r = tool_alloc(1, sizeof(*r));

	r->d = d;
	return r;
}

static void clear_shape(struct shape *s)
{
	sqlite3_finalize(s->first);
	sqlite3_finalize(s->insert);
	s->first = s->insert = NULL;
	buf_done(&s->name);
}

void rows_free(struct rows *r)
{
	if (r == NULL)
		return;
	for (size_t i = 0; i < SHAPES; i++)
		clear_shape(&r->shapes[i]);
	buf_done(&r->name);
	buf_done(&r->sql);
	buf_done(&r->plain);
	free(r);
}

/*
 * Exits if the database has no tables at all.  A "no such table" error is then a configuration
 * problem, and not the fault of the event.
 */
static void require_model_tables(struct db *d)
{
	d->author = AUTHOR_HELPER;
	if (!db_has_tables(d))
		tool_dief(
		    TOOL_CONFIG,
		    "'%s' has no tables; use --schema FILE to create the tables of a new database",
		    d->path);
	d->author = AUTHOR_PROGRAM;
}

/*
 * Handles a failed statement.  Exits if the database or the system is at fault.  Otherwise the
 * output is at fault: sets *why and returns -1.
 */
static int handle_statement_error(struct rows *r, struct err *why)
{
	struct db *d = r->d;

	if (!db_is_statement_error(sqlite3_extended_errcode(d->handle)))
		db_fail(d, "write");
	err_set(why, EBADMSG, "%s", d->denied != NULL ? d->denied : sqlite3_errmsg(d->handle));
	d->denied = NULL;
	if (strncmp(why->msg, "no such table", 13) == 0)
		require_model_tables(d);
	return -1;
}

/* ---- Statements. */

static bool is_blank_sql_tail(const char *p, const char *end)
{
	while (p < end && strchr(" \t\r\n;", *p) != NULL)
		p++;
	return p == end;
}

/* Prepares the SQL in r->sql, which must be exactly one statement. */
static int prepare_single_statement(struct rows *r, sqlite3_stmt **ret, struct err *why)
{
	const char *tail;

	out_check_memory(&r->sql);
	if (sqlite3_prepare_v3(r->d->handle, r->sql.data, (int)r->sql.len,
	                       SQLITE_PREPARE_PERSISTENT, ret, &tail) != SQLITE_OK)
		return handle_statement_error(r, why);
	if (*ret == NULL)
		return err_set(why, EBADMSG, "no SQL statement");
	if (is_blank_sql_tail(tail, r->sql.data + r->sql.len))
		return 0;
	sqlite3_finalize(*ret);
	*ret = NULL;
	return err_set(why, EBADMSG, "more than one SQL statement");
}

static int prepare_with(struct rows *r, sql_put_fn *put, const struct output *o, sqlite3_stmt **ret,
                        struct err *why)
{
	buf_clear(&r->sql);
	put(&r->sql, o);
	return prepare_single_statement(r, ret, why);
}

static int prepare_shape(struct rows *r, struct shape *s, const struct output *o, struct err *why)
{
	sql_put_fn *first = sql_first_statement(o);

	if (first == sql_put_update && prepare_with(r, sql_put_insert, o, &s->insert, why) < 0)
		return -1;
	return prepare_with(r, first, o, &s->first, why);
}

/*
 * Returns the cache entry for the shape in r->name, or an unused entry for it.  Evicts another
 * shape if necessary.
 */
static struct shape *find_shape_slot(struct rows *r)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];
	size_t at = (size_t)hash_sip(key, r->name.data, r->name.len);
	struct shape *vacant = NULL;

	for (size_t i = 0; i < PROBES; i++) {
		struct shape *s = &r->shapes[(at + i) % SHAPES];

		if (s->name.len > 0 && span_is(buf_span(&s->name), buf_span(&r->name)))
			return s;
		if (s->name.len == 0 && vacant == NULL)
			vacant = s;
	}
	if (vacant != NULL)
		return vacant;
	clear_shape(&r->shapes[at % SHAPES]);
	return &r->shapes[at % SHAPES];
}

static struct shape *get_prepared_shape(struct rows *r, const struct output *o, struct err *why)
{
	struct shape *s;

	buf_clear(&r->name);
	sql_put_shape(&r->name, o);
	out_check_memory(&r->name);
	s = find_shape_slot(r);
	if (s->name.len > 0)
		return s;
	if (prepare_shape(r, s, o, why) < 0) {
		clear_shape(s);
		return NULL;
	}
	buf_add(&s->name, r->name.data, r->name.len);
	out_check_memory(&s->name);
	return s;
}

/* ---- Binding values */

/*
 * Binds a JSON number as an integer if possible, otherwise as a double.  strtod() needs no NUL
 * here, because the JSON after the number ends it.
 */
static int bind_number(sqlite3_stmt *s, int at, const struct json_value *v)
{
	int64_t n;

	if (json_get_i64(v, &n))
		return sqlite3_bind_int64(s, at, n);
	return sqlite3_bind_double(s, at, strtod(v->p, NULL));
}

/* Binds a string without its quotes and escapes, and an array or object as compact JSON. */
static int bind_text(struct rows *r, sqlite3_stmt *s, int at, const struct json_value *v)
{
	struct err e;

	if (v->type == JSON_STRING && !v->escaped)
		return sqlite3_bind_text64(s, at, v->p + 1, v->len - 2, SQLITE_STATIC, SQLITE_UTF8);
	buf_clear(&r->plain);
	require_memory(v->type == JSON_STRING
	                   ? json_unescape(&r->plain, v->p + 1, v->len - 2, &e) == 0
	                   : json_compact(&r->plain, v) == 0);
	return sqlite3_bind_text64(s, at, r->plain.data, r->plain.len, SQLITE_TRANSIENT,
	                           SQLITE_UTF8);
}

static int bind_value(struct rows *r, sqlite3_stmt *s, int at, const struct json_value *v)
{
	switch (v->type) {
	case JSON_BOOL:
		return sqlite3_bind_int(s, at, *v->p == 't');
	case JSON_NUMBER:
		return bind_number(s, at, v);
	case JSON_STRING:
	case JSON_ARRAY:
	case JSON_OBJECT:
		return bind_text(r, s, at, v);
	default:
		return sqlite3_bind_null(s, at);
	}
}

/*
 * Binds the values of a JSON object or array to consecutive parameters, starting at *at, and
 * advances *at.
 */
static int bind_all(struct rows *r, sqlite3_stmt *s, int *at, const struct json_value *v,
                    struct err *why)
{
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, v);
	for (; json_each_next(&it, &m); ++*at)
		if (bind_value(r, s, *at, &m.value) != SQLITE_OK)
			return handle_statement_error(r, why);
	return 0;
}

/* ---- Running statements */

static int step_to_completion(struct rows *r, sqlite3_stmt *s, struct err *why)
{
	int code;
	int failed = 0;

	do
		code = sqlite3_step(s);
	while (code == SQLITE_ROW);
	if (code != SQLITE_DONE)
		failed = handle_statement_error(r, why);
	sqlite3_reset(s);
	/*
	 * Fail if the statement has ended the transaction, as ON CONFLICT ROLLBACK does.  That also
	 * undoes the earlier events of the batch.
	 */
	if (failed == 0 && sqlite3_get_autocommit(r->d->handle))
		return err_set(why, EBADMSG, "the statement has ended the transaction");
	return failed;
}

static int run_row(struct rows *r, sqlite3_stmt *s, const struct output *o, struct err *why)
{
	int at = 1;

	if (bind_all(r, s, &at, &o->key, why) < 0 || bind_all(r, s, &at, &o->set, why) < 0 ||
	    bind_all(r, s, &at, &o->add, why) < 0)
		return -1;
	return step_to_completion(r, s, why);
}

static int run_sql(struct rows *r, sqlite3_stmt *s, const struct output *o, struct err *why)
{
	int want = sqlite3_bind_parameter_count(s);
	size_t have = json_each_count(&o->args);
	int at = 1;

	if (have != (size_t)want)
		return err_set(why, EBADMSG,
		               "the statement has %d parameter%s, but \"args\" has %zu value%s",
		               want, want == 1 ? "" : "s", have, have == 1 ? "" : "s");
	return bind_all(r, s, &at, &o->args, why) < 0 ? -1 : step_to_completion(r, s, why);
}

static int execute_output(struct rows *r, const struct output *o, struct err *why)
{
	struct shape *s = get_prepared_shape(r, o, why);

	if (s == NULL)
		return -1;
	if (o->kind == OUTPUT_SQL)
		return run_sql(r, s->first, o, why);
	if (run_row(r, s->first, o, why) < 0)
		return -1;
	if (s->insert == NULL || sqlite3_changes(r->d->handle) > 0)
		return 0;
	if (run_row(r, s->insert, o, why) < 0)
		return -1;
	if (sqlite3_changes(r->d->handle) == 0)
		return err_set(why, EBADMSG, "the row exists but cannot be found by its key");
	return 0;
}

int rows_apply(struct rows *r, struct span outputs, struct err *why)
{
	struct outputs all;
	struct output o;
	unsigned n = 0;
	int result = 0;

	if (outputs_begin(&all, OUTPUT_ACCEPTS_SQL, outputs.p, outputs.len, why) < 0)
		return -1;
	r->d->author = AUTHOR_PROGRAM;
	while (result == 0 && outputs_next(&all, &o)) {
		n++;
		result = execute_output(r, &o, why);
	}
	r->d->author = AUTHOR_HELPER;
	return result < 0 ? err_wrap(why, "output %u", n) : 0;
}

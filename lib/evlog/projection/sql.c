#include "evlog/projection/sql.h"

#include <assert.h>
#include <string.h>

void sql_put_name(struct buf *out, const char *p, size_t len)
{
	buf_add_char(out, '"');
	for (size_t i = 0; i < len; i++) {
		if (p[i] == '"')
			buf_add_char(out, '"');
		buf_add_char(out, p[i]);
	}
	buf_add_char(out, '"');
}

/*
 * Appends an SQL identifier whose text p[0..len) is the content of a JSON string, and may contain
 * escapes.
 */
static void put_raw_name(struct buf *out, const char *p, size_t len, bool escaped)
{
	struct buf plain = {0};
	struct err ignored;

	if (!escaped) {
		sql_put_name(out, p, len);
		return;
	}
	/* The JSON has been validated, so only a lack of memory can fail here. */
	if (json_unescape(&plain, p, len, &ignored) < 0)
		out->failed = true;
	else
		sql_put_name(out, plain.data, plain.len);
	buf_done(&plain);
}

static void put_sql_table_name(struct buf *out, const struct output *o)
{
	put_raw_name(out, o->name.p + 1, o->name.len - 2, o->name.escaped);
}

static void put_sql_column_name(struct buf *out, const struct json_member *column)
{
	put_raw_name(out, column->key, column->key_len, column->key_escaped);
}

/*
 * Appends "TABLE"."COLUMN".  Without the table, SQLite could treat an unknown column as a string.
 */
static void put_qualified_column(struct buf *out, const struct output *o,
                                 const struct json_member *column)
{
	put_sql_table_name(out, o);
	buf_add_char(out, '.');
	put_sql_column_name(out, column);
}

/* Appends the names of an object's members, each after a comma or the given opening parenthesis. */
static void put_column_list(struct buf *out, const struct json_value *columns, char separator)
{
	struct json_each it;
	struct json_member m;

	for (json_each_begin(&it, columns); json_each_next(&it, &m); separator = ',') {
		buf_add_char(out, separator);
		put_sql_column_name(out, &m);
	}
}

/* ---- Statements. */

static void put_shape(struct buf *out, const struct json_value *v)
{
	struct json_each it;
	struct json_member m;

	buf_add_char(out, '\0');
	json_each_begin(&it, v);
	while (json_each_next(&it, &m)) {
		/*
		 * A quote is a safe separator, because a JSON key contains none without a
		 * backslash.
		 */
		buf_add_char(out, '"');
		buf_add(out, m.key, m.key_len);
	}
}

void sql_put_shape(struct buf *out, const struct output *o)
{
	buf_add_char(out, (char)('0' + (int)o->kind));
	buf_add(out, o->name.p, o->name.len);
	if (o->kind == OUTPUT_SQL)
		return;
	put_shape(out, &o->key);
	put_shape(out, &o->set);
	put_shape(out, &o->add);
}

bool sql_has_update(const struct output *o)
{
	return json_each_count(&o->set) > 0 || json_each_count(&o->add) > 0;
}

/* Appends WHERE "t"."k"=?1 AND ... for the key columns. */
static void put_where(struct buf *out, const struct output *o)
{
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, &o->key);
	for (unsigned number = 1; json_each_next(&it, &m); number++) {
		buf_add_str(out, number == 1 ? " WHERE " : " AND ");
		put_qualified_column(out, o, &m);
		buf_printf(out, "=?%u", number);
	}
}

void sql_put_update(struct buf *out, const struct output *o)
{
	size_t number = json_each_count(&o->key);
	const char *separator = " SET ";
	struct json_each it;
	struct json_member m;

	assert(o->kind == OUTPUT_UPSERT && sql_has_update(o));
	buf_add_str(out, "UPDATE ");
	put_sql_table_name(out, o);
	for (json_each_begin(&it, &o->set); json_each_next(&it, &m); separator = ",") {
		buf_add_str(out, separator);
		put_sql_column_name(out, &m);
		buf_printf(out, "=?%zu", ++number);
	}
	for (json_each_begin(&it, &o->add); json_each_next(&it, &m); separator = ",") {
		buf_add_str(out, separator);
		put_sql_column_name(out, &m);
		buf_add_str(out, "=coalesce(");
		put_qualified_column(out, o, &m);
		buf_printf(out, ",0)+?%zu", ++number);
	}
	put_where(out, o);
}

void sql_put_insert(struct buf *out, const struct output *o)
{
	const size_t count =
	    json_each_count(&o->key) + json_each_count(&o->set) + json_each_count(&o->add);

	assert(o->kind == OUTPUT_UPSERT);
	buf_add_str(out, "INSERT INTO ");
	put_sql_table_name(out, o);
	put_column_list(out, &o->key, '(');
	put_column_list(out, &o->set, ',');
	put_column_list(out, &o->add, ',');
	for (size_t i = 1; i <= count; i++)
		buf_printf(out, i == 1 ? ") VALUES(?%zu" : ",?%zu", i);
	buf_add_str(out, ") ON CONFLICT");
	put_column_list(out, &o->key, '(');
	buf_add_str(out, ") DO NOTHING");
}

void sql_put_delete(struct buf *out, const struct output *o)
{
	assert(o->kind == OUTPUT_DELETE);
	buf_add_str(out, "DELETE FROM ");
	put_sql_table_name(out, o);
	put_where(out, o);
}

void sql_put_text(struct buf *out, const struct output *o)
{
	struct err e;

	assert(o->kind == OUTPUT_SQL);
	if (json_unescape(out, o->name.p + 1, o->name.len - 2, &e) < 0)
		out->failed = true;
}

sql_put_fn *sql_first_statement(const struct output *o)
{
	if (o->kind == OUTPUT_UPSERT)
		return sql_has_update(o) ? sql_put_update : sql_put_insert;
	return o->kind == OUTPUT_DELETE ? sql_put_delete : sql_put_text;
}

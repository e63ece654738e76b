/* query: looks up rows by the first columns of their primary key, and formats them as JSON. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_number.h"
#include "base/json/json_out.h"
#include "evlog/projection/sql.h"
#include "helper.h"
#include "tool/tool.h"

/* Sets *name to the only table of the read model.  Exits if there is no table or more than one. */
static void find_only_sqlite_table(struct db *d, struct buf *name)
{
	sqlite3_stmt *s = db_prepare(d, "SELECT name FROM sqlite_master WHERE type='table' "
	                                "AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' "
	                                "AND name<>'" CHECKPOINT_TABLE "' ORDER BY name");
	struct buf all = {0};
	unsigned n = 0;

	while (db_step(d, s, "list the tables")) {
		if (table_was_kept(d, (const char *)sqlite3_column_text(s, 0)))
			continue;
		buf_clear(name);
		buf_printf(name, "%s", (const char *)sqlite3_column_text(s, 0));
		buf_printf(&all, "%s%.*s", n > 0 ? ", " : "", (int)name->len, name->data);
		n++;
	}
	sqlite3_finalize(s);
	buf_add_char(&all, '\0');
	if (n == 0)
		reply_error_and_exit(TOOL_CONFIG, "'%s' has no tables yet", d->path);
	if (n > 1)
		reply_error_and_exit(
		    TOOL_USAGE, "the model has several tables, so use TABLE/KEY; the tables are %s",
		    all.data);
	buf_done(&all);
}

/*
 * Appends SELECT * FROM t WHERE k1 IN(?,?) AND ... for the first `given` columns of the primary
 * key.  A whole key is sorted by name, as in a model in files.  Returns the number of key columns.
 */
static size_t put_select(struct db *d, struct span table, size_t given, struct buf *sql)
{
	sqlite3_stmt *s =
	    db_prepare(d, "WITH k AS (SELECT name, pk FROM pragma_table_info(?1) WHERE pk>0) "
	                  "SELECT name FROM k "
	                  "ORDER BY CASE WHEN (SELECT count(*) FROM k)>?2 THEN pk END, name");
	struct buf order = {0};
	size_t n = 0;

	sqlite3_bind_text64(s, 1, table.p, table.len, SQLITE_STATIC, SQLITE_UTF8);
	sqlite3_bind_int64(s, 2, (sqlite3_int64)given);
	buf_add_str(sql, "SELECT * FROM ");
	sql_put_name(sql, table.p, table.len);
	for (; db_step(d, s, "read the table's primary key"); n++) {
		const char *column = (const char *)sqlite3_column_text(s, 0);

		buf_add_str(&order, n == 0 ? " ORDER BY " : ",");
		sql_put_name(&order, column, strlen(column));
		if (n >= given)
			continue;
		buf_add_str(sql, n == 0 ? " WHERE " : " AND ");
		sql_put_name(sql, column, strlen(column));
		buf_add_str(sql, " IN(?,?)");
	}
	sqlite3_finalize(s);
	buf_add(sql, order.data, order.len);
	buf_add_char(sql, '\0');
	require_memory(!order.failed && !sql->failed);
	buf_done(&order);
	return n;
}

/*
 * Appends a double with the fewest digits (15 to 17) that parse back to the same value.  A whole
 * number gets ".0" to tell it from an integer.
 */
static void put_real(struct buf *out, double d)
{
	char text[JSON_NUMBER_CANONICAL_MAX];

	if (!isfinite(d)) {
		buf_add_str(out, "null");
		return;
	}
	buf_add(out, text, json_number_format(text, d));
	if (strpbrk(text, ".e") == NULL)
		buf_add_str(out, ".0");
}

static void put_column_as_json(struct buf *out, sqlite3_stmt *s, int i)
{
	const char *text;
	size_t bytes;

	switch (sqlite3_column_type(s, i)) {
	case SQLITE_NULL:
		buf_add_str(out, "null");
		break;
	case SQLITE_INTEGER:
		buf_add_str(out, (const char *)sqlite3_column_text(s, i));
		break;
	case SQLITE_FLOAT:
		put_real(out, sqlite3_column_double(s, i));
		break;
	case SQLITE_BLOB:
		bytes = (size_t)sqlite3_column_bytes(s, i);
		buf_add_char(out, '"');
		base64_encode(out, sqlite3_column_blob(s, i), bytes);
		buf_add_char(out, '"');
		break;
	default:
		text = (const char *)sqlite3_column_text(s, i);
		json_out_string(out, text, (size_t)sqlite3_column_bytes(s, i));
	}
}

static void put_row_as_json(struct buf *out, sqlite3_stmt *s)
{
	int columns = sqlite3_column_count(s);

	buf_add_char(out, '{');
	for (int i = 0; i < columns; i++) {
		const char *name = sqlite3_column_name(s, i);

		if (i > 0)
			buf_add_char(out, ',');
		json_out_string(out, name, strlen(name));
		buf_add_char(out, ':');
		put_column_as_json(out, s, i);
	}
	buf_add_char(out, '}');
}

/*
 * Binds two parameters for each value of the key: its text, and its number if it is an integer,
 * because a column without a type may store either.
 */
static void bind_keys(struct db *d, sqlite3_stmt *s, const struct json_value *keys)
{
	char digits[24];
	struct json_each it;
	struct json_member m;
	struct buf plain = {0};
	struct err e;
	int at = 1;

	json_each_begin(&it, keys);
	for (; json_each_next(&it, &m); at += 2) {
		buf_clear(&plain);
		if (json_unescape(&plain, m.value.p + 1, m.value.len - 2, &e) < 0)
			reply_error_and_exit(TOOL_OSERR, "%s", e.msg);
		buf_add_char(&plain, '\0');
		snprintf(digits, sizeof(digits), "%lld", strtoll(plain.data, NULL, 10));
		if (strcmp(digits, plain.data) == 0)
			sqlite3_bind_int64(s, at + 1, strtoll(digits, NULL, 10));
		if (sqlite3_bind_text64(s, at, plain.data, plain.len - 1, SQLITE_TRANSIENT,
		                        SQLITE_UTF8) != SQLITE_OK)
			db_fail(d, "look for a row");
	}
	buf_done(&plain);
}

void query_rows(struct db *d, const char *table, const struct json_value *keys, struct buf *out)
{
	struct buf name = {0};
	struct buf sql = {0};
	sqlite3_stmt *s;
	size_t n;

	if (table != NULL && table_was_kept(d, table))
		reply_error_and_exit(
		    TOOL_CONFIG,
		    "the table '%s' is not part of the model; --rebuild has only kept it", table);
	if (table != NULL)
		buf_add_str(&name, table);
	else
		find_only_sqlite_table(d, &name);
	n = put_select(d, buf_span(&name), json_each_count(keys), &sql);
	if (n == 0)
		reply_error_and_exit(TOOL_CONFIG, "there is no table '%.*s' with a primary key",
		                     (int)name.len, name.data);
	if (n < json_each_count(keys))
		reply_error_and_exit(TOOL_USAGE, "the key of table '%.*s' has %zu columns",
		                     (int)name.len, name.data, n);
	s = db_prepare(d, sql.data);
	bind_keys(d, s, keys);
	while (db_step(d, s, "look for a row")) {
		put_row_as_json(out, s);
		buf_add_char(out, '\n');
	}
	require_memory(!out->failed);
	sqlite3_finalize(s);
	buf_done(&sql);
	buf_done(&name);
}

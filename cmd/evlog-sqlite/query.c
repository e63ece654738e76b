/* query: looks up rows by columns of their primary key, and formats them as JSON. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_number.h"
#include "base/json/json_out.h"
#include "evlog/projection/key_query.h"
#include "evlog/projection/output.h"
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

/* Reads the columns of the primary key, sorted by name, and returns their number. */
static size_t read_key_columns(struct db *d, struct span table, struct buf *names,
                               struct key_column ret[OUTPUT_KEYS_MAX])
{
	sqlite3_stmt *s = db_prepare(d, "SELECT name,pk FROM pragma_table_info(?1) WHERE pk>0 "
	                                "ORDER BY name");
	size_t n = 0;

	sqlite3_bind_text64(s, 1, table.p, table.len, SQLITE_STATIC, SQLITE_UTF8);
	while (n < OUTPUT_KEYS_MAX && db_step(d, s, "read the table's primary key")) {
		buf_printf(names, "%s%c", (const char *)sqlite3_column_text(s, 0), '\0');
		ret[n++] = (struct key_column){.position = (size_t)sqlite3_column_int(s, 1)};
	}
	sqlite3_finalize(s);
	require_memory(!names->failed);
	for (const char *name = NULL; span_next_name(buf_span(names), &name); ret++)
		ret->name = span_str(name);
	return n;
}

/* Appends SELECT * FROM t WHERE 1 AND k1 IN(?,?) ... for the columns that have a value. */
static void put_select(struct span table, const struct key_column *columns, size_t count,
                       struct buf *sql)
{
	buf_add_str(sql, "SELECT * FROM ");
	sql_put_name(sql, table.p, table.len);
	buf_add_str(sql, " WHERE 1");
	for (size_t i = 0; i < count; i++) {
		if (columns[i].value.p == NULL)
			continue;
		buf_add_str(sql, " AND ");
		sql_put_name(sql, columns[i].name.p, columns[i].name.len);
		buf_add_str(sql, " IN(?,?)");
	}
	buf_add_char(sql, '\0');
	require_memory(!sql->failed);
}

/*
 * Appends a double with the fewest digits (15 to 17) that parse back to the same value.  A whole
 * number gets ".0" to tell it from an integer.
 */
static void put_real(struct buf *out, double d)
{
	char text[JSON_NUMBER_CANONICAL_MAX];
	size_t len;

	if (!isfinite(d)) {
		buf_add_str(out, "null");
		return;
	}
	len = json_number_format(text, d);
	buf_add(out, text, len);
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
static void bind_keys(struct db *d, sqlite3_stmt *s, const struct key_column *columns, size_t count)
{
	char digits[24];
	int at = 1;

	for (size_t i = 0; i < count; i++) {
		const struct span value = columns[i].value;

		if (value.p == NULL)
			continue;
		snprintf(digits, sizeof(digits), "%lld", strtoll(value.p, NULL, 10));
		if (span_is(span_str(digits), value))
			sqlite3_bind_int64(s, at + 1, strtoll(digits, NULL, 10));
		if (sqlite3_bind_text64(s, at, value.p, value.len, SQLITE_STATIC, SQLITE_UTF8) !=
		    SQLITE_OK)
			db_fail(d, "look for a row");
		at += 2;
	}
}

/* Unescapes the operands into `text`, each with a final NUL, and returns their number. */
static size_t read_key_operands(const struct json_value *keys, struct buf *text,
                                struct span ret[OUTPUT_KEYS_MAX])
{
	struct json_member m;
	struct json_each it;
	struct err e;
	size_t n = 0;

	json_each_begin(&it, keys);
	while (json_each_next(&it, &m)) {
		if (json_unescape(text, m.value.p + 1, m.value.len - 2, &e) < 0)
			reply_error_and_exit(TOOL_OSERR, "%s", e.msg);
		buf_add_char(text, '\0');
	}
	require_memory(!text->failed);
	for (const char *word = NULL; n < OUTPUT_KEYS_MAX && span_next_name(buf_span(text), &word);)
		ret[n++] = span_str(word);
	return n;
}

void query_rows(struct db *d, const char *table, const struct json_value *keys, struct buf *out)
{
	struct buf name = {0}, sql = {0}, names = {0}, text = {0};
	struct key_column columns[OUTPUT_KEYS_MAX];
	struct span words[OUTPUT_KEYS_MAX];
	const struct key_operands key = {words, read_key_operands(keys, &text, words)};
	sqlite3_stmt *s;
	struct err e;
	size_t n;

	if (table != NULL && table_was_kept(d, table))
		reply_error_and_exit(
		    TOOL_CONFIG,
		    "the table '%s' is not part of the model; --rebuild has only kept it", table);
	if (table != NULL)
		buf_add_str(&name, table);
	else
		find_only_sqlite_table(d, &name);
	n = read_key_columns(d, buf_span(&name), &names, columns);
	if (n == 0)
		reply_error_and_exit(TOOL_CONFIG, "there is no table '%.*s' with a primary key",
		                     (int)name.len, name.data);
	if (key_query_assign(key, columns, n, &e) < 0)
		reply_error_and_exit(TOOL_USAGE, "table '%.*s': %s", (int)name.len, name.data,
		                     e.msg);
	put_select(buf_span(&name), columns, n, &sql);
	s = db_prepare(d, sql.data);
	bind_keys(d, s, columns, n);
	while (db_step(d, s, "look for a row")) {
		put_row_as_json(out, s);
		buf_add_char(out, '\n');
	}
	require_memory(!out->failed);
	sqlite3_finalize(s);
	buf_done(&sql);
	buf_done(&names);
	buf_done(&text);
	buf_done(&name);
}

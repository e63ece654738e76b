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
#include "tool/out.h"
#include "tool/tool.h"

/* Returns the name of the model's only table, in *names.  Exits unless there is exactly one. */
static const char *find_only_sqlite_table(struct db *d, struct buf *names)
{
	sqlite3_stmt *s = db_prepare(d, "SELECT name FROM sqlite_master WHERE type='table' "
	                                "AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' "
	                                "AND name<>'" CHECKPOINT_TABLE "' ORDER BY name");
	unsigned n = 0;

	while (db_step(d, s, "list the tables")) {
		const char *table = (const char *)sqlite3_column_text(s, 0);

		if (!table_was_kept(d, table))
			buf_printf(names, "%s%s", n++ > 0 ? ", " : "", table);
	}
	sqlite3_finalize(s);
	buf_add_char(names, '\0');
	out_check_memory(names);
	if (n == 0)
		tool_dief(TOOL_CONFIG, "'%s' has no tables yet", d->path);
	if (n > 1)
		tool_dief(TOOL_USAGE,
		          "the model has several tables, so use TABLE/KEY; the tables are %s",
		          names->data);
	return names->data;
}

/* Reads the columns of the primary key, sorted by name, and returns their number. */
static size_t read_key_columns(struct db *d, const char *table, struct buf *names,
                               struct key_column ret[OUTPUT_KEYS_MAX])
{
	sqlite3_stmt *s = db_prepare_for(
	    d, "SELECT name,pk FROM pragma_table_info(?1) WHERE pk>0 ORDER BY name", table);
	size_t n = 0;

	while (n < OUTPUT_KEYS_MAX && db_step(d, s, "read the table's primary key")) {
		buf_printf(names, "%s%c", (const char *)sqlite3_column_text(s, 0), '\0');
		ret[n++] = (struct key_column){.position = (size_t)sqlite3_column_int(s, 1)};
	}
	sqlite3_finalize(s);
	out_check_memory(names);
	for (const char *name = NULL; span_next_name(buf_span(names), &name); ret++)
		ret->name = span_str(name);
	return n;
}

/* Appends SELECT * FROM t WHERE 1 AND k1 IN(?,?) ... for the columns that have a value. */
static void put_select(const char *table, const struct key_column *columns, size_t count,
                       struct buf *sql)
{
	buf_add_str(sql, "SELECT * FROM ");
	sql_put_name(sql, table, strlen(table));
	buf_add_str(sql, " WHERE 1");
	for (size_t i = 0; i < count; i++) {
		if (columns[i].value.p == NULL)
			continue;
		buf_add_str(sql, " AND ");
		sql_put_name(sql, columns[i].name.p, columns[i].name.len);
		buf_add_str(sql, " IN(?,?)");
	}
	buf_add_char(sql, '\0');
	out_check_memory(sql);
}

/*
 * Appends a double with the fewest digits (15 to 17) that parse back to the same value.  A whole
 * number gets ".0" to distinguish it from an integer.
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
			tool_dief(TOOL_OSERR, "%s", e.msg);
		buf_add_char(text, '\0');
	}
	out_check_memory(text);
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
		tool_dief(TOOL_CONFIG,
		          "the table '%s' is not part of the model; --rebuild has only kept it",
		          table);
	if (table == NULL)
		table = find_only_sqlite_table(d, &name);
	n = read_key_columns(d, table, &names, columns);
	if (n == 0)
		tool_dief(TOOL_CONFIG, "there is no table '%s' with a primary key", table);
	if (key_query_assign(key, columns, n, &e) < 0)
		tool_dief(TOOL_USAGE, "table '%s': %s", table, e.msg);
	put_select(table, columns, n, &sql);
	s = db_prepare(d, sql.data);
	bind_keys(d, s, columns, n);
	while (db_step(d, s, "look for a row")) {
		put_row_as_json(out, s);
		buf_add_char(out, '\n');
	}
	out_check_memory(out);
	sqlite3_finalize(s);
	buf_done(&sql);
	buf_done(&names);
	buf_done(&text);
	buf_done(&name);
}

/*
 * foreign: handles the objects of a database that do not belong to the read model, and that a
 * rebuild must not lose.
 *
 * A new schema may omit an object of the previous schema, so the objects that a schema creates are
 * recorded.  Each record is the name of an empty index on CHECKPOINT_TABLE:
 *
 *	owns TABLE		the schema has created this table
 *	defines NAME CHECKSUM	the schema has created this object with this SQL
 *	schema NAME CHECKSUM	this schema has created the projection's tables
 *	keeps TABLE		a rebuild has copied this table, so a query must ignore it
 *
 * In a database without these records, a rebuild drops no table.
 */
#include <string.h>

#include "base/hash.h"
#include "evlog/projection/sql.h"
#include "evlog/projection/sql_params.h"
#include "helper.h"
#include "tool/out.h"
#include "tool/tool.h"

#define OWNS_PREFIX    CHECKPOINT_TABLE " owns "
#define KEPT_PREFIX    CHECKPOINT_TABLE " keeps "
#define DEFINES_PREFIX CHECKPOINT_TABLE " defines "
#define SCHEMA_PREFIX  CHECKPOINT_TABLE " schema "

#define USER_OBJECTS                                                                          \
	"SELECT type,name,tbl_name,sql FROM sqlite_master WHERE tbl_name<>'" CHECKPOINT_TABLE \
	"' AND "                                                                              \
	"name NOT LIKE 'sqlite\\_%' ESCAPE '\\'"

static const char *column_text_or_empty(sqlite3_stmt *s, int at)
{
	const char *text = (const char *)sqlite3_column_text(s, at);

	return text != NULL ? text : "";
}

static bool step_to_next_row(struct db *d, sqlite3_stmt *s)
{
	return db_step(d, s, "list the tables");
}

static bool has_row(struct db *d, const char *sql, const char *prefix, const char *name)
{
	sqlite3_stmt *s = db_prepare_for(d, sql, prefix);
	bool found;

	db_bind_text(d, s, 2, name);
	found = step_to_next_row(d, s);
	sqlite3_finalize(s);
	return found;
}

static bool has_object(struct db *d, const char *prefix, const char *name)
{
	return has_row(d, "SELECT 1 FROM sqlite_master WHERE name=(?1||?2) COLLATE NOCASE", prefix,
	               name);
}

void objects_list(struct db *d, struct buf *names)
{
	sqlite3_stmt *s = db_prepare(d, USER_OBJECTS);

	while (step_to_next_row(d, s))
		buf_add(names, column_text_or_empty(s, 1), strlen(column_text_or_empty(s, 1)) + 1);
	sqlite3_finalize(s);
	out_check_memory(names);
}

/* Executes SQL that sqlite3_mprintf() has returned, and frees it. */
static void exec_and_free(struct db *d, char *sql)
{
	require_memory(sql != NULL);
	db_exec(d, sql);
	sqlite3_free(sql);
}

static void add_record(struct db *d, const char *prefix, const char *text)
{
	exec_and_free(d, sqlite3_mprintf("CREATE INDEX IF NOT EXISTS \"%w%w\" ON " CHECKPOINT_TABLE
	                                 "(name) WHERE 0",
	                                 prefix, text));
}

bool table_was_kept(struct db *d, const char *table)
{
	return has_object(d, KEPT_PREFIX, table) && !has_object(d, OWNS_PREFIX, table);
}

/* Returns "NAME CHECKSUM", which the caller frees with sqlite3_free(). */
static char *format_record(const char *name, struct span text)
{
	char *record = sqlite3_mprintf("%s %08x", name, crc32c(0, text.p, text.len));

	require_memory(record != NULL);
	return record;
}

static char *format_sql_record(const char *name, const char *sql)
{
	struct buf tokens = {0};
	char *record;

	sql_put_tokens(&tokens, span_str(sql), SQL_SQLITE);
	out_check_memory(&tokens);
	record = format_record(name, buf_span(&tokens));
	buf_done(&tokens);
	return record;
}

static bool has_record_and_free(struct db *d, const char *prefix, char *record)
{
	const bool found = has_object(d, prefix, record);

	sqlite3_free(record);
	return found;
}

static bool has_any_record(struct db *d, const char *prefix, const char *name)
{
	return has_row(d, "SELECT 1 FROM sqlite_master WHERE instr(name,?1||?2||' ')=1", prefix,
	               name);
}

void schema_record(struct db *d, const struct projection_model *m, struct db *created,
                   const struct buf *before)
{
	sqlite3_stmt *s = db_prepare(created, USER_OBJECTS);
	char *record;

	while (step_to_next_row(created, s)) {
		const char *name = column_text_or_empty(s, 1);

		if (buf_has_name(before, name))
			continue;
		if (created == d && strcmp(column_text_or_empty(s, 0), "table") == 0)
			add_record(d, OWNS_PREFIX, name);
		record = format_sql_record(name, column_text_or_empty(s, 3));
		add_record(d, DEFINES_PREFIX, record);
		sqlite3_free(record);
	}
	sqlite3_finalize(s);
	record = format_sql_record(m->name, m->schema);
	add_record(d, SCHEMA_PREFIX, record);
	sqlite3_free(record);
}

enum schema_match schema_compare(struct db *d, const char *projection, const char *schema)
{
	if (has_record_and_free(d, SCHEMA_PREFIX, format_sql_record(projection, schema)))
		return SCHEMA_SAME;
	if (has_record_and_free(d, SCHEMA_PREFIX, format_record(projection, span_str(schema))))
		return SCHEMA_SAME_TEXT;
	return has_any_record(d, SCHEMA_PREFIX, projection) ? SCHEMA_CHANGED : SCHEMA_UNKNOWN;
}

static sqlite3_stmt *prepare_and_free(struct db *d, char *sql)
{
	sqlite3_stmt *s;

	require_memory(sql != NULL);
	s = db_prepare(d, sql);
	sqlite3_free(sql);
	return s;
}

/*
 * Builds the list of a table's stored columns, and a matching list of "?"  placeholders.  The rowid
 * is included, because other tables may refer to it.
 */
static void list_columns(struct db *d, const char *table, struct buf *names, struct buf *marks)
{
	sqlite3_stmt *s = db_prepare_for(d, "SELECT name FROM pragma_table_info(?1)", table);
	const bool has_rowid =
	    sqlite3_table_column_metadata(d->handle, "main", table, "_rowid_", NULL, NULL, NULL,
	                                  NULL, NULL) == SQLITE_OK;

	buf_add_str(names, has_rowid ? "_rowid_" : "");
	buf_add_str(marks, has_rowid ? "?" : "");
	while (step_to_next_row(d, s)) {
		buf_add_str(names, names->len > 0 ? "," : "");
		sql_put_name(names, column_text_or_empty(s, 0), strlen(column_text_or_empty(s, 0)));
		buf_add_str(marks, marks->len > 0 ? ",?" : "?");
	}
	sqlite3_finalize(s);
	buf_add_char(names, '\0');
	buf_add_char(marks, '\0');
	out_check_memory(names);
	out_check_memory(marks);
}

/* Runs `insert` with each row of `select`, and finalizes both. */
static void insert_selected_rows(struct db *from, sqlite3_stmt *select, struct db *to,
                                 sqlite3_stmt *insert)
{
	while (step_to_next_row(from, select)) {
		for (int i = 0; i < sqlite3_column_count(select); i++)
			if (sqlite3_bind_value(insert, i + 1, sqlite3_column_value(select, i)) !=
			    SQLITE_OK)
				db_fail(to, "copy a table");
		if (sqlite3_step(insert) != SQLITE_DONE)
			db_fail(to, "copy a table");
		sqlite3_reset(insert);
	}
	sqlite3_finalize(select);
	sqlite3_finalize(insert);
}

static void copy_rows(struct db *from, struct db *to, const char *table)
{
	struct buf names = {0}, marks = {0};

	list_columns(from, table, &names, &marks);
	/*
	 * Empty the table first, because creating a virtual table puts initial rows into its shadow
	 * tables.
	 */
	exec_and_free(to, sqlite3_mprintf("DELETE FROM \"%w\"", table));
	insert_selected_rows(
	    from,
	    prepare_and_free(from, sqlite3_mprintf("SELECT %s FROM \"%w\"", names.data, table)), to,
	    prepare_and_free(to, sqlite3_mprintf("INSERT INTO \"%w\"(%s) VALUES(%s)", table,
	                                         names.data, marks.data)));
	buf_done(&names);
	buf_done(&marks);
}

/*
 * Copies a table's AUTOINCREMENT counter.  Without it, the table would reuse the ids of deleted
 * rows.
 */
static void copy_autoincrement(struct db *from, struct db *to, const char *table)
{
	if (!has_object(from, "", "sqlite_sequence") || !has_object(to, "", "sqlite_sequence"))
		return;
	exec_and_free(to, sqlite3_mprintf("DELETE FROM sqlite_sequence WHERE name=%Q", table));
	insert_selected_rows(
	    from, db_prepare_for(from, "SELECT name,seq FROM sqlite_sequence WHERE name=?1", table),
	    to, db_prepare(to, "INSERT INTO sqlite_sequence VALUES(?,?)"));
}

static void copy_indexes_and_triggers(struct db *from, struct db *to, const char *table)
{
	sqlite3_stmt *s = db_prepare_for(from,
	                                 "SELECT name,sql FROM sqlite_master WHERE type<>'table' "
	                                 "AND tbl_name=?1 COLLATE NOCASE AND sql NOT NULL",
	                                 table);

	while (step_to_next_row(from, s))
		if (!has_object(to, "", column_text_or_empty(s, 0)))
			db_exec(to, column_text_or_empty(s, 1));
	sqlite3_finalize(s);
}

static void copy_table(struct db *from, struct db *to, const char *table)
{
	sqlite3_stmt *s = db_prepare_for(
	    from, "SELECT sql,rootpage FROM sqlite_master WHERE type='table' AND name=?1", table);

	if (step_to_next_row(from, s)) {
		const bool is_virtual = sqlite3_column_int64(s, 1) == 0;

		if (!has_object(to, "", table))
			db_exec(to, column_text_or_empty(s, 0));
		if (!is_virtual)
			copy_rows(from, to, table);
	}
	sqlite3_finalize(s);
	copy_autoincrement(from, to, table);
	copy_indexes_and_triggers(from, to, table);
	add_record(to, KEPT_PREFIX, table);
}

void tables_refuse_overwrite(struct db *live, struct db *built)
{
	/* Skip shadow tables, because they have rows even when their virtual table is empty. */
	sqlite3_stmt *s = db_prepare(
	    live, USER_OBJECTS " AND type='table' AND NOT EXISTS(SELECT 1 FROM sqlite_master v "
			       "WHERE v.type='table' AND v.rootpage=0 AND "
			       "instr(sqlite_master.name,v.name||'_')=1)");

	while (step_to_next_row(live, s)) {
		const char *table = column_text_or_empty(s, 1);
		sqlite3_stmt *rows;

		if (!has_object(built, "", table))
			continue;
		rows = prepare_and_free(live, sqlite3_mprintf("SELECT 1 FROM \"%w\"", table));
		if (step_to_next_row(live, rows))
			tool_dief(
			    TOOL_CONFIG,
			    "--rebuild would delete the rows of the table '%s' in '%s', which no "
			    "projection has written; empty or rename that table first",
			    table, live->path);
		sqlite3_finalize(rows);
	}
	sqlite3_finalize(s);
}

/*
 * Returns true if the schema has created the object in the current row of `s`, and it has not been
 * altered since.
 */
static bool is_defined_by_schema(struct db *d, sqlite3_stmt *s)
{
	return has_record_and_free(
	    d, DEFINES_PREFIX,
	    format_sql_record(column_text_or_empty(s, 1), column_text_or_empty(s, 3)));
}

[[noreturn]] static void refuse_to_drop(const struct db *live, const char *kind, const char *name,
                                        const char *table)
{
	tool_dief(TOOL_CONFIG,
	          "--rebuild would drop the %s '%s' of the table '%s' in '%s', because it "
	          "is not in the schema file; add it to that file, or drop it first",
	          kind, name, table, live->path);
}

/* Exits if the rebuild would undo a change to a table that was made outside the schema file. */
static void check_altered_table(struct db *live, struct db *built, const char *table,
                                const char *sql)
{
	sqlite3_stmt *column =
	    db_prepare_for(live, "SELECT name FROM pragma_table_xinfo(?1)", table);
	sqlite3_stmt *rebuilt = db_prepare_for(built, USER_OBJECTS " AND name=?1", table);

	while (step_to_next_row(live, column))
		if (sqlite3_table_column_metadata(built->handle, "main", table,
		                                  column_text_or_empty(column, 0), NULL, NULL, NULL,
		                                  NULL, NULL) != SQLITE_OK)
			refuse_to_drop(live, "column", column_text_or_empty(column, 0), table);
	if (step_to_next_row(built, rebuilt) && is_defined_by_schema(live, rebuilt))
		tool_dief(TOOL_CONFIG,
		          "--rebuild would undo a change to the table '%s' in '%s'; put its "
		          "definition into the schema file: %s",
		          table, live->path, sql);
	sqlite3_finalize(column);
	sqlite3_finalize(rebuilt);
}

static void keep_tables(struct db *live, struct db *built)
{
	/* Virtual tables come first, because they create their shadow tables. */
	sqlite3_stmt *s = db_prepare(live, USER_OBJECTS " AND type='table' ORDER BY rootpage");
	struct buf rebuilt = {0};

	objects_list(built, &rebuilt);
	while (step_to_next_row(live, s)) {
		const char *table = column_text_or_empty(s, 1);
		const bool is_rebuilt =
		    buf_has_name(&rebuilt, table) || has_object(built, OWNS_PREFIX, table);

		if (!is_rebuilt && !has_object(live, OWNS_PREFIX, table))
			copy_table(live, built, table);
		else if (!is_defined_by_schema(live, s) &&
		         (is_rebuilt || has_any_record(live, DEFINES_PREFIX, table)))
			check_altered_table(live, built, table, column_text_or_empty(s, 3));
	}
	sqlite3_finalize(s);
	buf_done(&rebuilt);
}

/*
 * Creates the views and indexes that others have added.  A trigger on a table of the model is
 * refused, because it has not run for the new rows.
 *
 * A model may lack the records "defines".  The objects of its schema are then those that were
 * created between CHECKPOINT_TABLE and the first record.
 */
static void keep_other_objects(struct db *live, struct db *built)
{
	sqlite3_stmt *s = db_prepare(
	    live, USER_OBJECTS
	    " AND type<>'table' AND rowid NOT BETWEEN "
	    "coalesce((SELECT rowid FROM sqlite_master WHERE name='" CHECKPOINT_TABLE "'),0) AND "
	    "(SELECT CASE total(name GLOB '" DEFINES_PREFIX
	    "*') WHEN 0 THEN coalesce(min(rowid),0) ELSE 0 END FROM sqlite_master "
	    "WHERE name GLOB '" CHECKPOINT_TABLE " *') ORDER BY type='trigger'");

	while (step_to_next_row(live, s)) {
		const char *kind = column_text_or_empty(s, 0), *name = column_text_or_empty(s, 1);
		const char *table = column_text_or_empty(s, 2);

		if (has_object(built, "", name) || is_defined_by_schema(live, s))
			continue;
		if (strcmp(kind, "trigger") == 0 && has_object(built, OWNS_PREFIX, table))
			refuse_to_drop(live, kind, name, table);
		if (sqlite3_exec(built->handle, column_text_or_empty(s, 3), NULL, NULL, NULL) ==
		    SQLITE_OK)
			continue;
		if (!db_is_statement_error(sqlite3_extended_errcode(built->handle)))
			db_fail(built, name);
		tool_dief(TOOL_CONFIG,
		          "--rebuild cannot keep the %s '%s' of '%s': %s; drop it first", kind,
		          name, live->path, sqlite3_errmsg(built->handle));
	}
	sqlite3_finalize(s);
}

static void check_foreign_keys(struct db *live, struct db *built)
{
	sqlite3_stmt *s = db_prepare(built, "PRAGMA foreign_key_check");

	while (step_to_next_row(built, s))
		if (has_object(built, OWNS_PREFIX, column_text_or_empty(s, 2)))
			tool_dief(TOOL_CONFIG,
			          "--rebuild would remove rows of the table '%s' in '%s', to "
			          "which '%s' refers; delete the referring rows first",
			          column_text_or_empty(s, 2), live->path,
			          column_text_or_empty(s, 0));
	sqlite3_finalize(s);
}

void objects_keep_foreign(struct db *live, struct db *built)
{
	/*
	 * The tables are copied in any order, so a row may arrive before the row that it refers to.
	 */
	db_exec(built, "PRAGMA foreign_keys=OFF");
	db_begin(built);
	keep_tables(live, built);
	keep_other_objects(live, built);
	check_foreign_keys(live, built);
	db_commit(built);
}

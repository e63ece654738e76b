/*
 * foreign: handles the tables of a database that do not belong to the read model, and that a
 * rebuild must keep.
 *
 * A new schema may omit a table of the previous schema, so the tables that a schema creates are
 * recorded.  The record for each is an empty index on CHECKPOINT_TABLE.  The tables that a rebuild
 * has kept are recorded in the same way, so that a query does not mistake them for the model, and
 * so is a checksum of the schema's text.  In a database without these records, a rebuild drops no
 * table.
 */
#include <string.h>

#include "base/hash.h"
#include "evlog/projection/sql.h"
#include "helper.h"
#include "tool/tool.h"

#define OWNS_PREFIX   CHECKPOINT_TABLE " owns "
#define KEPT_PREFIX   CHECKPOINT_TABLE " keeps "
#define SCHEMA_PREFIX CHECKPOINT_TABLE " schema "

#define USER_OBJECTS                                                                               \
	"SELECT type,name,tbl_name FROM sqlite_master WHERE tbl_name<>'" CHECKPOINT_TABLE "' AND " \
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

static bool has_object(struct db *d, const char *prefix, const char *name)
{
	sqlite3_stmt *s =
	    db_prepare(d, "SELECT 1 FROM sqlite_master WHERE name=(?1||?2) COLLATE NOCASE");
	bool found;

	db_bind_text(d, s, 1, prefix, "list the tables");
	db_bind_text(d, s, 2, name, "list the tables");
	found = step_to_next_row(d, s);
	sqlite3_finalize(s);
	return found;
}

void tables_list(struct db *d, struct buf *names)
{
	sqlite3_stmt *s = db_prepare(d, USER_OBJECTS " AND type='table'");

	while (step_to_next_row(d, s))
		buf_add(names, column_text_or_empty(s, 1), strlen(column_text_or_empty(s, 1)) + 1);
	sqlite3_finalize(s);
	require_memory(!names->failed);
}

/* Executes SQL that sqlite3_mprintf() has returned, and frees it. */
static void exec_and_free(struct db *d, char *sql)
{
	require_memory(sql != NULL);
	db_exec(d, sql);
	sqlite3_free(sql);
}

static void record_table(struct db *d, const char *prefix, const char *table)
{
	exec_and_free(d, sqlite3_mprintf("CREATE INDEX IF NOT EXISTS \"%w%w\" ON " CHECKPOINT_TABLE
	                                 "(name) WHERE 0",
	                                 prefix, table));
}

void tables_record_new(struct db *d, const struct buf *before)
{
	struct buf now = {0};

	tables_list(d, &now);
	for (const char *table = NULL; span_next_name(buf_span(&now), &table);)
		if (!buf_has_name(before, table))
			record_table(d, OWNS_PREFIX, table);
	buf_done(&now);
}

bool table_was_kept(struct db *d, const char *table)
{
	return has_object(d, KEPT_PREFIX, table) && !has_object(d, OWNS_PREFIX, table);
}

static sqlite3_stmt *prepare_for_table(struct db *d, const char *sql, const char *table)
{
	sqlite3_stmt *s = db_prepare(d, sql);

	db_bind_text(d, s, 1, table, "list the tables");
	return s;
}

/* The caller frees the result with sqlite3_free(). */
static char *format_schema_record(const char *projection, const char *schema)
{
	char *text = sqlite3_mprintf("%s %08x", projection, crc32c(0, schema, strlen(schema)));

	require_memory(text != NULL);
	return text;
}

void schema_record(struct db *d, const char *projection, const char *schema)
{
	char *record = format_schema_record(projection, schema);

	record_table(d, SCHEMA_PREFIX, record);
	sqlite3_free(record);
}

bool schema_has_changed(struct db *d, const char *projection, const char *schema)
{
	char *record = format_schema_record(projection, schema);
	sqlite3_stmt *s = prepare_for_table(
	    d, "SELECT 1 FROM sqlite_master WHERE instr(name,'" SCHEMA_PREFIX "'||?1||' ')=1",
	    projection);
	const bool has_changed = step_to_next_row(d, s) && !has_object(d, SCHEMA_PREFIX, record);

	sqlite3_finalize(s);
	sqlite3_free(record);
	return has_changed;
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
	sqlite3_stmt *s = prepare_for_table(d, "SELECT name FROM pragma_table_info(?1)", table);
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
	require_memory(!names->failed && !marks->failed);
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
	    from,
	    prepare_for_table(from, "SELECT name,seq FROM sqlite_sequence WHERE name=?1", table),
	    to, db_prepare(to, "INSERT INTO sqlite_sequence VALUES(?,?)"));
}

static void copy_indexes_and_triggers(struct db *from, struct db *to, const char *table)
{
	sqlite3_stmt *s =
	    prepare_for_table(from,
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
	sqlite3_stmt *s = prepare_for_table(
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
	record_table(to, KEPT_PREFIX, table);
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
			reply_error_and_exit(
			    TOOL_CONFIG,
			    "--rebuild would delete the rows of the table '%s' in '%s', which no "
			    "projection has written; empty or rename that table first",
			    table, live->path);
		sqlite3_finalize(rows);
	}
	sqlite3_finalize(s);
}

void tables_list_foreign(struct db *live, struct db *built, struct buf *names)
{
	/* Virtual tables come first, because they create their shadow tables. */
	sqlite3_stmt *s = db_prepare(live, USER_OBJECTS " AND type='table' ORDER BY rootpage");

	while (step_to_next_row(live, s))
		if (!has_object(built, "", column_text_or_empty(s, 1)) &&
		    !has_object(live, OWNS_PREFIX, column_text_or_empty(s, 1)))
			buf_add(names, column_text_or_empty(s, 1),
			        strlen(column_text_or_empty(s, 1)) + 1);
	sqlite3_finalize(s);
	require_memory(!names->failed);
}

void tables_copy_foreign(struct db *live, struct db *built, const struct buf *names)
{
	db_begin(built);
	for (const char *name = NULL; span_next_name(buf_span(names), &name);) {
		tool_warn(
		    "--rebuild keeps the table '%s' of '%s' unchanged, because --schema does not "
		    "create it; drop the table if you do not need it",
		    name, live->path);
		copy_table(live, built, name);
	}
	db_commit(built);
}

void tables_warn_of_dropped(struct db *live, struct db *built)
{
	sqlite3_stmt *s = db_prepare(live, USER_OBJECTS " AND type<>'table'");

	while (step_to_next_row(live, s))
		if (!has_object(built, "", column_text_or_empty(s, 1)))
			tool_warn(
			    "--rebuild drops the %s '%s' of '%s'; add it to --schema to keep it",
			    column_text_or_empty(s, 0), column_text_or_empty(s, 1), live->path);
	sqlite3_finalize(s);
}

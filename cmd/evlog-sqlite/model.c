/*
 * model: manages the tables of a projection, and its row in CHECKPOINT_TABLE, which records its
 * position.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "evlog/projection/checkpoint.h"
#include "evlog/projection/leftovers.h"
#include "helper.h"
#include "tool/out.h"
#include "tool/tool.h"

static struct db *db_being_written(const struct projection_model *m)
{
	return m->built != NULL ? m->built : m->live;
}

/* ---- The checkpoint row */

static bool has_checkpoint_table(struct db *d)
{
	return db_query_number(d, "SELECT count(*) FROM sqlite_master WHERE type='table' AND "
	                          "name='" CHECKPOINT_TABLE "'") > 0;
}

/*
 * Exits if the database holds a projection of another store, whose sequences refer to different
 * events.
 */
static void check_same_store(struct db *d, const struct projection_model *m)
{
	sqlite3_stmt *s = db_prepare(d, "SELECT name FROM " CHECKPOINT_TABLE
	                                " WHERE store<>?1 AND store IS NOT ?2");

	db_bind_text(d, s, 1, m->store);
	db_bind_text(d, s, 2, m->old_store);
	if (db_step(d, s, "position"))
		tool_dief(TOOL_CONFIG,
		          "'%s' holds the projection '%s' of another store" CHECKPOINT_MOVE_ADVICE,
		          d->path, (const char *)sqlite3_column_text(s, 0));
	sqlite3_finalize(s);
}

static void put_text_column(struct buf *out, const char *key, sqlite3_stmt *s, int column)
{
	json_add_span(out, key,
	              (struct span){(const char *)sqlite3_column_text(s, column),
	                            (size_t)sqlite3_column_bytes(s, column)});
}

/*
 * Appends the projection's checkpoint as JSON members.  Returns false, and appends only sequence 0,
 * if the projection has no checkpoint row.
 */
static bool put_checkpoint_members(struct db *d, const struct projection_model *m,
                                   struct buf *members)
{
	sqlite3_stmt *s;
	bool found;

	json_out_key(members, "sequence");
	if (!has_checkpoint_table(d)) {
		json_out_seq(members, 0);
		return false;
	}
	check_same_store(d, m);
	s = db_prepare_for(d,
	                   "SELECT sequence,program,selector,recorded,store FROM " CHECKPOINT_TABLE
	                   " WHERE name=?1",
	                   m->name);
	found = db_step(d, s, "position");
	json_out_seq(members, found ? (uint64_t)sqlite3_column_int64(s, 0) : 0);
	if (found) {
		json_add_u64_string(members, "recorded", (uint64_t)sqlite3_column_int64(s, 3));
		put_text_column(members, "program", s, 1);
		put_text_column(members, "selector", s, 2);
		if (strcmp((const char *)sqlite3_column_text(s, 4), m->store) != 0)
			put_text_column(members, "old_store", s, 4);
	}
	sqlite3_finalize(s);
	return found;
}

/* ---- Opening. */

static void remove_stale_rebuild_db(int dir, const char *name)
{
	(void)unlinkat(dir, name, 0);
}

static void open_to_build(struct projection_model *m)
{
	if (has_checkpoint_table(m->live)) {
		sqlite3_stmt *s = db_prepare_for(
		    m->live, "SELECT name FROM " CHECKPOINT_TABLE " WHERE name<>?1", m->name);

		if (db_step(m->live, s, "position"))
			tool_dief(TOOL_CONFIG,
			          "'%s' also holds the projection '%s': --rebuild is not possible",
			          m->path, (const char *)sqlite3_column_text(s, 0));
		sqlite3_finalize(s);
	}
	leftovers_remove(m->path, remove_stale_rebuild_db);
	buf_printf(&m->build_path, "%s.rebuild-%d%c", m->path, (int)getpid(), '\0');
	out_check_memory(&m->build_path);
	m->built =
	    db_open_to_build(m->build_path.data, db_query_number(m->live, "PRAGMA page_size"));
}

/*
 * Gives a model the records that run_schema() would have written.  A scratch database shows which
 * objects the schema creates.  If the schema fails there, its remaining objects count as foreign.
 */
static void complete_schema_records(struct projection_model *m)
{
	struct db *scratch = db_open_to_build(":memory:", 0);

	scratch->author = AUTHOR_SCHEMA;
	(void)sqlite3_exec(scratch->handle, m->schema, NULL, NULL, NULL);
	scratch->author = AUTHOR_HELPER;
	db_begin(m->live);
	schema_record(m->live, m, scratch, &(struct buf){0});
	db_commit(m->live);
	db_close(scratch);
}

void projection_model_open(struct projection_model *m, bool rebuild, struct buf *members)
{
	enum schema_match match = SCHEMA_SAME;

	m->live = db_open(m->path, m->wait_ms);
	m->has_checkpoint = put_checkpoint_members(m->live, m, members);
	if (m->schema != NULL && m->has_checkpoint && db_has_tables(m->live))
		match = schema_compare(m->live, m->name, m->schema);
	if (match == SCHEMA_SAME_TEXT || (match == SCHEMA_UNKNOWN && !rebuild))
		complete_schema_records(m);
	if (rebuild) {
		open_to_build(m);
		m->has_checkpoint = false;
	}
	/*
	 * Run the schema also if there is a checkpoint but no tables, as left by a run without
	 * --schema that saw no events.
	 */
	m->needs_schema =
	    m->schema != NULL && (!m->has_checkpoint || !db_has_tables(db_being_written(m)));
	if (match == SCHEMA_CHANGED)
		json_add_bool(members, "other_schema", true);
	m->rows = rows_new(db_being_written(m));
}

void projection_model_done(struct projection_model *m)
{
	rows_free(m->rows);
	db_close(m->built);
	if (m->built != NULL)
		unlink(m->build_path.data);
	db_close(m->live);
	buf_done(&m->build_path);
	free(m->name);
	free(m->store);
	free(m->old_store);
	free(m->program);
	free(m->selector);
	free(m->schema);
}

/* ---- Applying batches and publishing a rebuild */

static void run_schema(struct projection_model *m)
{
	struct db *d = db_being_written(m);
	struct buf before = {0};
	const char *why;

	objects_list(d, &before);
	d->author = AUTHOR_SCHEMA;
	if (sqlite3_exec(d->handle, m->schema, NULL, NULL, NULL) != SQLITE_OK) {
		if (!db_is_statement_error(sqlite3_extended_errcode(d->handle)))
			db_fail(d, "schema");
		why = d->denied != NULL ? d->denied : sqlite3_errmsg(d->handle);
		tool_dief(TOOL_DATA, "--schema: %s", why);
	}
	d->author = AUTHOR_HELPER;
	schema_record(d, m, d, &before);
	buf_done(&before);
}

/*
 * Creates the checkpoint table and row, and runs the schema if needed.  This is part of the first
 * batch's transaction, so that all of it happens or none.
 */
static void create_tables(struct projection_model *m)
{
	struct db *d = db_being_written(m);
	sqlite3_stmt *s;

	db_exec(d, "CREATE TABLE IF NOT EXISTS " CHECKPOINT_TABLE "(name TEXT PRIMARY KEY, "
	           "sequence INTEGER NOT NULL, recorded INTEGER NOT NULL, program TEXT NOT NULL, "
	           "selector TEXT NOT NULL, store TEXT NOT NULL)");
	s = db_prepare_for(d, "INSERT OR IGNORE INTO " CHECKPOINT_TABLE " VALUES(?1,0,0,?2,?3,?4)",
	                   m->name);
	db_bind_text(d, s, 2, m->program);
	db_bind_text(d, s, 3, m->selector);
	db_bind_text(d, s, 4, m->store);
	db_step(d, s, "position");
	sqlite3_finalize(s);
	if (m->needs_schema)
		run_schema(m);
}

void projection_model_accept(struct projection_model *m, uint64_t sequence, uint64_t recorded)
{
	struct db *d = db_being_written(m);
	sqlite3_stmt *s = db_prepare_for(d,
	                                 "UPDATE " CHECKPOINT_TABLE
	                                 " SET program=?2,store=?3,sequence=?4,recorded=?5 "
	                                 "WHERE name=?1 AND (store<>?3 OR sequence=?4)",
	                                 m->name);

	db_bind_text(d, s, 2, m->program);
	db_bind_text(d, s, 3, m->store);
	sqlite3_bind_int64(s, 4, (int64_t)sequence);
	sqlite3_bind_int64(s, 5, (int64_t)recorded);
	db_step(d, s, "position");
	sqlite3_finalize(s);
}

/*
 * Advances the checkpoint from b->from to b->to.  Exits if it is not at b->from, because another
 * process has then moved it.
 */
static void advance_checkpoint(struct projection_model *m, const struct batch *b)
{
	struct db *d = db_being_written(m);
	sqlite3_stmt *s = db_prepare_for(d,
	                                 "UPDATE " CHECKPOINT_TABLE " SET sequence=?2,recorded=?4 "
	                                 "WHERE name=?1 AND sequence=?3",
	                                 m->name);

	sqlite3_bind_int64(s, 2, (int64_t)b->to);
	sqlite3_bind_int64(s, 3, (int64_t)b->from);
	sqlite3_bind_int64(s, 4, (int64_t)b->recorded);
	db_step(d, s, "position");
	sqlite3_finalize(s);
	if (sqlite3_changes(d->handle) != 1)
		tool_dief(TOOL_TEMPFAIL,
		          "another process has advanced the projection '%s'; try again", m->name);
}

/*
 * Makes one attempt to apply a batch, skipping the events that have already failed.  Returns false,
 * after a rollback, if another event fails.  Commits only if no event of the batch has failed.
 */
static bool try_batch(struct projection_model *m, struct batch *b)
{
	struct db *d = db_being_written(m);
	struct err why;

	db_begin(d);
	if (!m->has_checkpoint || m->needs_schema)
		create_tables(m);
	for (size_t i = 0; i < b->count; i++) {
		struct event_line *l = &b->lines[i];

		if (l->why != NULL || rows_apply(m->rows, l->outputs, &why) == 0)
			continue;
		l->why = strdup(why.msg);
		require_memory(l->why != NULL);
		b->poisoned++;
		db_rollback(d);
		return false;
	}
	advance_checkpoint(m, b);
	if (b->poisoned > 0)
		db_rollback(d);
	else
		db_commit(d);
	return true;
}

void projection_model_apply(struct projection_model *m, struct batch *b)
{
	while (!try_batch(m, b) && b->park)
		;
	if (b->poisoned > 0)
		return;
	m->has_checkpoint = true;
	m->needs_schema = false;
}

/*
 * Replaces the live database with the rebuilt one.  Objects outside the model are copied while
 * other writers are locked out, so that no change to them is lost.
 */
static void replace_live(struct projection_model *m)
{
	sqlite3_backup *copy;
	struct db *reader;

	if (!has_checkpoint_table(m->live))
		tables_refuse_overwrite(m->live, m->built);
	copy = db_copy_begin(m->built, m->live);
	reader = db_open_to_read(m->path);
	objects_keep_foreign(reader, m->built);
	db_close(reader);
	db_copy_end(copy, m->live);
}

void projection_model_publish(struct projection_model *m)
{

	if (!m->has_checkpoint) {
		db_begin(m->built);
		create_tables(m);
		db_commit(m->built);
	}
	rows_free(m->rows);
	replace_live(m);
	db_close(m->built);
	unlink(m->build_path.data);
	m->built = NULL;
	/*
	 * Reopen the database, because the connection has cached facts about the old content, such
	 * as its encoding.
	 */
	db_close(m->live);
	m->live = db_open(m->path, m->wait_ms);
	m->has_checkpoint = true;
	db_empty_wal(m->live);
	m->needs_schema = false;
	m->rows = rows_new(m->live);
}

void projection_model_query(struct projection_model *m, const char *table,
                            const struct json_value *keys, struct buf *members)
{
	struct buf rows = {0};

	if (m->live == NULL)
		m->live = db_open_to_read(m->path);
	db_exec(m->live, "BEGIN"); /* Read the checkpoint and the rows from the same snapshot. */
	put_checkpoint_members(m->live, m, members);
	if (keys != NULL)
		query_rows(m->live, table, keys, &rows);
	if (rows.len > 0)
		json_add_span(members, "rows", buf_span(&rows));
	db_exec(m->live, "COMMIT");
	buf_done(&rows);
}

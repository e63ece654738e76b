/*
 * helper: the interface of evlog-sqlite, the program that accesses SQLite on behalf of `evlog
 * project` and `evlog query`.
 *
 * It is a separate program because loading a shared library would slow the start of every evlog
 * process.  evlog starts it as `evlog-sqlite DB`; it is not meant for users.  Each request is a
 * line of JSON on stdin, and each reply a line of JSON on stdout:
 *
 *	{"do":"open","name":N,"store":UUID,"program":P,"selector":S,"wait_ms":W,
 *	 "schema":TEXT,"rebuild":BOOL,"old_store":UUID}
 *	    Replies {"sequence":"0042","recorded":"17...","program":P,"selector":S},
 *	    or {"sequence":"0000"} for a new projection. If the model belongs to the optional
 *	    "old_store", the reply also has that member. It has "other_schema" if the model was
 *	    created with another "schema".
 *	{"do":"accept","to":SEQ,"recorded":NS}
 *	    Records the program and the store given to "open", with the position in that store.
 *	{"do":"apply","count":N,"from":SEQ,"to":SEQ,"recorded":NS,"park":BOOL,"erase":BOOL}
 *	    Followed by a line of outputs for each of N events. "erase" means that an event
 *	    deletes a stream permanently. Replies {} once the batch is durable. If events cannot
 *	    be applied, changes nothing and replies {"poison":[null,REASON,...]} with an element
 *	    for each line. Without "park", only the first such event has a reason.
 *	{"do":"publish"}
 *	    After a rebuild, replaces the content of DB with the rebuilt model.
 *	{"do":"query","name":N,"store":UUID,"table":T,"key":[...]}
 *	    Replies {"sequence":SEQ,"rows":LINES}, without "rows" if no row matches.
 *	    "table" and "key" are optional.
 *
 * After an error, the helper prints its message and exits with the status that evlog should use.
 * evlog then removes the temporary database of a rebuild.
 *
 * The rows and the checkpoint change in one transaction, which also checks that the checkpoint is
 * where the caller expects it.  A helper that briefly outlives its caller therefore does no harm.
 */
#ifndef SHOAL_CMD_EVLOG_SQLITE_H
#define SHOAL_CMD_EVLOG_SQLITE_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json.h"
#include "base/span.h"

#define CHECKPOINT_TABLE "evlog_projection"

/* Exits with status 71 if `allocated` is false. */
void require_memory(bool allocated);

/* ---- db.c: connections, locks and transactions */

/*
 * The origin of the SQL that is being prepared, which determines what the statement is allowed to
 * do.
 */
enum sql_author { AUTHOR_HELPER, AUTHOR_PROGRAM, AUTHOR_SCHEMA };

struct db {
	sqlite3 *handle;
	const char *path; /* Borrowed from the caller of db_open(). */
	enum sql_author author;
	bool read_only; /* True if the database was opened read-only. */
	/* Message that explains why the authorizer denied the last statement, or NULL. */
	const char *denied;
	int64_t wait_ms;
	/* Time at which the current wait for a lock began, or 0 if there has been no wait. */
	int64_t waiting_since_ns;
	/* True if the warning about waiting for a lock was printed, or is to be suppressed. */
	bool warned_of_wait;
};

/*
 * Opens a database for writing, and creates it if necessary.  Like the other functions here, it
 * exits on error.
 */
struct db *db_open(const char *path, int64_t wait_ms);
struct db *db_open_to_build(const char *path, int64_t page_size);
struct db *db_open_to_read(const char *path);
void db_close(struct db *d);

/*
 * Returns true if an SQLite error code is caused by the statement or its values, and not by the
 * database or the system.
 */
bool db_is_statement_error(int code);
/* Prints SQLite's message for the last error, and exits with a matching status. */
[[noreturn]] void db_fail(struct db *d, const char *what);

/* Prepares one of the helper's own statements, and exits on error. */
sqlite3_stmt *db_prepare(struct db *d, const char *sql);
/* Also binds a name, which must outlive the statement, to the parameter ?1. */
sqlite3_stmt *db_prepare_for(struct db *d, const char *sql, const char *name);
/* Binds a string that outlives the statement. */
void db_bind_text(struct db *d, sqlite3_stmt *s, int at, const char *text);
/* Steps a statement, and returns true if it produced a row.  `what` is for the error message. */
bool db_step(struct db *d, sqlite3_stmt *s, const char *what);
/* Executes the helper's own SQL, and exits on error. */
void db_exec(struct db *d, const char *sql);
/* Runs a query and returns the first column of its first row, or 0 if there is no row. */
int64_t db_query_number(struct db *d, const char *sql);
/* Returns true if the database has tables other than the checkpoint table and SQLite's own. */
bool db_has_tables(struct db *d);

void db_begin(struct db *d);
void db_commit(struct db *d);
void db_rollback(struct db *d);

/*
 * Replaces all of `to` with all of `from`, in one transaction.  db_copy_begin() locks out other
 * writers of `to`, which cannot be used until db_copy_end(); `from` may still be changed.
 */
sqlite3_backup *db_copy_begin(struct db *from, struct db *to);
void db_copy_end(sqlite3_backup *copy, struct db *to);

/* Empties the WAL, which holds old versions of rows, unless a reader keeps using it. */
void db_empty_wal(struct db *d);

/* ---- rows.c: applying the outputs of a projection's program */

struct rows;

struct rows *rows_new(struct db *d);
void rows_free(struct rows *r);

/*
 * Applies the outputs of one event.  Returns 0, or -1 with the reason in *why if the event cannot
 * be applied.
 */
int rows_apply(struct rows *r, struct span outputs, struct err *why);

/* ---- foreign.c: which objects belong to the model. */

struct projection_model;

enum schema_match {
	SCHEMA_SAME,
	SCHEMA_SAME_TEXT, /* The model has only a checksum of the exact text, which matches. */
	SCHEMA_CHANGED,
	SCHEMA_UNKNOWN /* The model has no record of a schema. */
};

/* Appends the names of the tables, views, indexes and triggers, each with a NUL. */
void objects_list(struct db *d, struct buf *names);
/* Records in `d` the projection's schema, and the objects of `created` that are not in `before`. */
void schema_record(struct db *d, const struct projection_model *m, struct db *created,
                   const struct buf *before);
enum schema_match schema_compare(struct db *d, const char *projection, const char *schema);
/* For a database without a projection: exits if `built` would replace a table that has rows. */
void tables_refuse_overwrite(struct db *live, struct db *built);
/* Copies to `built` all that others have added to `live`, or exits if that is not possible. */
void objects_keep_foreign(struct db *live, struct db *built);
/* Returns true if a rebuild has copied the table instead of computing it from the events. */
bool table_was_kept(struct db *d, const char *table);

/* ---- model.c: the tables of a projection, and its row in CHECKPOINT_TABLE */

struct projection_model {
	const char *path;
	char *name, *store, *old_store, *program, *selector;
	char *schema; /* The SQL text of --schema, or NULL. */
	int64_t wait_ms;
	/* The remaining members are private. */
	/* The live database, and the temporary database of a rebuild.  Each is NULL unless open. */
	struct db *live, *built;
	struct rows *rows; /* The prepared statements for the database that is being written. */
	struct buf build_path;
	bool has_checkpoint; /* True if the projection's checkpoint row exists. */
	bool needs_schema;
};

/*
 * Opens the read model, and appends the members of the reply: "sequence" and, unless the projection
 * is new, "recorded", "program" and "selector".
 */
void projection_model_open(struct projection_model *m, bool rebuild, struct buf *members);
void projection_model_accept(struct projection_model *m, uint64_t sequence, uint64_t recorded);
void projection_model_publish(struct projection_model *m);
/*
 * Appends the members of the reply to a query: the checkpoint and, if `keys` is not NULL, the
 * matching rows.  `table` may be NULL if the model has only one table.
 */
void projection_model_query(struct projection_model *m, const char *table,
                            const struct json_value *keys, struct buf *members);
void projection_model_done(struct projection_model *m);

struct event_line {
	char *text; /* The malloc'ed line, into which `outputs` points. */
	struct span outputs;
	char *why; /* A malloc'ed error message if the event cannot be applied, otherwise NULL. */
};

struct batch {
	struct event_line *lines;
	size_t count, poisoned;
	uint64_t from, to;
	uint64_t recorded; /* Recorded time of the event `to`, in ns. */
	bool park; /* If set, find all events that cannot be applied instead of only the first. */
};

/*
 * Applies a batch in one transaction.  If any event cannot be applied, changes nothing and counts
 * such events in b->poisoned.
 */
void projection_model_apply(struct projection_model *m, struct batch *b);

/* ---- query.c */

/*
 * Appends the rows whose primary key begins with the given values, as lines of JSON.
 * If `table` is NULL, uses the model's only table.
 */
void query_rows(struct db *d, const char *table, const struct json_value *keys, struct buf *out);

#endif

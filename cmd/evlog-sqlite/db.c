/*
 * db: opens and configures SQLite databases, and handles their locks and errors.
 *
 * Databases use WAL mode, so that readers and the writer do not block each other, and
 * synchronous=FULL, so that a commit is durable when it returns.  If another process is writing,
 * the helper waits for it.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "helper.h"
#include "os/clock.h"
#include "tool/tool.h"

#define NAP_MIN_MS    1
#define NAP_MAX_MS    20
#define WARN_AFTER_MS 1000
#define READERS_MS    2000 /* How long to wait for readers before an optional step is skipped. */

/* ---- Errors. */

void require_memory(bool allocated)
{
	if (!allocated)
		tool_dief(TOOL_OSERR, "out of memory");
}

bool db_is_statement_error(int code)
{
	switch (code & 0xff) {
	case SQLITE_ERROR:
	case SQLITE_CONSTRAINT:
	case SQLITE_MISMATCH:
	case SQLITE_TOOBIG:
	case SQLITE_RANGE:
	case SQLITE_AUTH:
	case SQLITE_MISUSE:
	case SQLITE_ABORT:
		return true;
	default:
		return false;
	}
}

static int sqlite_exit_status(const struct db *d, int code, int system)
{
	switch (code & 0xff) {
	case SQLITE_READONLY:
	case SQLITE_PERM:
		return TOOL_NOPERM;
	case SQLITE_CANTOPEN:
		if (system == EACCES || system == EPERM || system == EROFS)
			return TOOL_NOPERM;
		return d->read_only ? TOOL_NOINPUT : TOOL_CANTCREAT;
	case SQLITE_NOTADB:
		return TOOL_CONFIG;
	case SQLITE_NOMEM:
		return TOOL_OSERR;
	case SQLITE_FULL:
	case SQLITE_IOERR:
	case SQLITE_PROTOCOL:
		return TOOL_IOERR;
	default:
		return TOOL_DATA;
	}
}

void db_fail(struct db *d, const char *what)
{
	int code = sqlite3_extended_errcode(d->handle);
	int system = sqlite3_system_errno(d->handle);
	bool is_system = (code & 0xff) == SQLITE_IOERR || (code & 0xff) == SQLITE_CANTOPEN;

	if ((code & 0xff) == SQLITE_BUSY || (code & 0xff) == SQLITE_LOCKED)
		tool_dief(TOOL_TEMPFAIL, "'%s' is locked by another process", d->path);
	if ((code & 0xff) == SQLITE_CORRUPT)
		tool_dief(TOOL_IOERR,
		          "'%s' is damaged: %s; move it away so that the model can be recreated",
		          d->path, sqlite3_errmsg(d->handle));
	tool_dief(sqlite_exit_status(d, code, system), "'%s': %s: %s", d->path, what,
	          is_system && system != 0 ? strerror(system) : sqlite3_errmsg(d->handle));
}

static void require_sqlite_ok(struct db *d, int code, const char *what)
{
	if (code != SQLITE_OK)
		db_fail(d, what);
}

/* ---- Waiting for locks. */

/*
 * SQLite's busy handler, where `count` is the number of earlier calls for this lock.  Sleeps and
 * returns 1 to retry, or returns 0 to give up after d->wait_ms.
 */
static int sqlite_busy_callback(void *arg, int count)
{
	struct db *d = arg;
	int64_t now = clock_mono_ns();
	int64_t waited_ms;

	if (count == 0)
		d->waiting_since_ns = now;
	waited_ms = (now - d->waiting_since_ns) / CLOCK_NS_PER_MS;
	if (waited_ms >= d->wait_ms)
		return 0;
	if (waited_ms >= WARN_AFTER_MS && !d->warned_of_wait) {
		tool_warn("'%s' is locked by another process; waiting", d->path);
		d->warned_of_wait = true;
	}
	sqlite3_sleep(count < NAP_MAX_MS ? NAP_MIN_MS + count : NAP_MAX_MS);
	return 1;
}

/* ---- Restrictions on SQL from the user's program and schema */

static bool is_checkpoint_table(const char *name)
{
	return name != NULL && sqlite3_stricmp(name, CHECKPOINT_TABLE) == 0;
}

static bool is_harmless_pragma(enum sql_author author, const char *name)
{
	/* Virtual tables issue PRAGMA data_version internally, so it is always allowed. */
	if (sqlite3_stricmp(name, "data_version") == 0)
		return true;
	return author == AUTHOR_SCHEMA && (sqlite3_stricmp(name, "user_version") == 0 ||
	                                   sqlite3_stricmp(name, "application_id") == 0);
}

static const char *denial_reason(enum sql_author author, int action, const char *a, const char *b)
{
	static const char reserved[] = "the table " CHECKPOINT_TABLE " is reserved for evlog";

	switch (action) {
	case SQLITE_TRANSACTION:
	case SQLITE_SAVEPOINT:
		return "BEGIN, COMMIT, ROLLBACK and SAVEPOINT are not allowed here";
	case SQLITE_ATTACH:
	case SQLITE_DETACH:
		return "ATTACH and DETACH are not allowed here";
	case SQLITE_PRAGMA:
		return is_harmless_pragma(author, a) ? NULL : "PRAGMA is not allowed here";
	case SQLITE_INSERT:
	case SQLITE_UPDATE:
	case SQLITE_DELETE:
	case SQLITE_DROP_TABLE:
	case SQLITE_CREATE_TABLE:
		return is_checkpoint_table(a) ? reserved : NULL;
	case SQLITE_ALTER_TABLE:
	case SQLITE_CREATE_TRIGGER:
	case SQLITE_CREATE_TEMP_TRIGGER:
	case SQLITE_CREATE_INDEX:
		return is_checkpoint_table(b) ? reserved : NULL;
	default:
		return NULL;
	}
}

static int authorize_statement(void *arg, int action, const char *a, const char *b, const char *,
                               const char *)
{
	struct db *d = arg;
	const char *why;

	if (d->author == AUTHOR_HELPER)
		return SQLITE_OK;
	why = denial_reason(d->author, action, a, b);
	if (why == NULL)
		return SQLITE_OK;
	d->denied = why;
	return SQLITE_DENY;
}

/* ---- The helper's own statements */

sqlite3_stmt *db_prepare(struct db *d, const char *sql)
{
	sqlite3_stmt *s = NULL;

	require_sqlite_ok(d, sqlite3_prepare_v2(d->handle, sql, -1, &s, NULL), sql);
	return s;
}

void db_bind_text(struct db *d, sqlite3_stmt *s, int at, const char *text)
{
	require_sqlite_ok(d, sqlite3_bind_text(s, at, text, -1, SQLITE_STATIC), sqlite3_sql(s));
}

sqlite3_stmt *db_prepare_for(struct db *d, const char *sql, const char *name)
{
	sqlite3_stmt *s = db_prepare(d, sql);

	db_bind_text(d, s, 1, name);
	return s;
}

bool db_step(struct db *d, sqlite3_stmt *s, const char *what)
{
	int code = sqlite3_step(s);

	if (code != SQLITE_ROW && code != SQLITE_DONE)
		db_fail(d, what);
	return code == SQLITE_ROW;
}

void db_exec(struct db *d, const char *sql)
{
	require_sqlite_ok(d, sqlite3_exec(d->handle, sql, NULL, NULL, NULL), sql);
}

int64_t db_query_number(struct db *d, const char *sql)
{
	sqlite3_stmt *s = db_prepare(d, sql);
	int64_t n = db_step(d, s, sql) ? sqlite3_column_int64(s, 0) : 0;

	sqlite3_finalize(s);
	return n;
}

bool db_has_tables(struct db *d)
{
	return db_query_number(d,
	                       "SELECT count(*) FROM sqlite_master WHERE type='table' AND "
	                       "name NOT LIKE 'sqlite\\_%' ESCAPE '\\' AND name<>'" CHECKPOINT_TABLE
	                       "'") > 0;
}

void db_begin(struct db *d)
{
	/*
	 * IMMEDIATE takes the write lock at once.  That avoids deadlocks, because we hold no lock
	 * while we wait for it.
	 */
	db_exec(d, "BEGIN IMMEDIATE");
}

void db_commit(struct db *d)
{
	int moved = 0;

	sqlite3_file_control(d->handle, "main", SQLITE_FCNTL_HAS_MOVED, &moved);
	if (moved)
		tool_dief(TOOL_IOERR, "'%s' was moved or removed while it was in use", d->path);
	db_exec(d, "COMMIT");
}

void db_rollback(struct db *d)
{
	/* After some errors SQLite has already rolled back the transaction. */
	if (!sqlite3_get_autocommit(d->handle))
		db_exec(d, "ROLLBACK");
}

/* ---- Opening. */

static struct db *open_with_flags(const char *path, int flags, int64_t wait_ms)
{
	struct db *d = tool_alloc(1, sizeof(*d));
	int code;

	d->path = path;
	d->wait_ms = wait_ms;
	d->read_only = (flags & SQLITE_OPEN_READONLY) != 0;
	code = sqlite3_open_v2(path, &d->handle, flags | SQLITE_OPEN_NOMUTEX, NULL);
	require_memory(d->handle != NULL);
	require_sqlite_ok(d, code, "open");
	sqlite3_extended_result_codes(d->handle, 1);
	sqlite3_busy_handler(d->handle, sqlite_busy_callback, d);
	/*
	 * Make an unknown double-quoted name an error instead of a string literal, because names
	 * can come from events.
	 */
	sqlite3_db_config(d->handle, SQLITE_DBCONFIG_DQS_DML, 0, (int *)NULL);
	sqlite3_limit(d->handle, SQLITE_LIMIT_ATTACHED, 0);
	sqlite3_set_authorizer(d->handle, authorize_statement, d);
	/* Deleted rows must not stay in free pages; the default depends on SQLite's build. */
	db_exec(d, "PRAGMA secure_delete=ON");
	db_exec(d, "PRAGMA foreign_keys=ON");
	return d;
}

/* Runs a statement that may be skipped if readers block it for more than READERS_MS. */
static int exec_unless_blocked(struct db *d, const char *sql)
{
	const int64_t wait_ms = d->wait_ms;
	int code;

	d->wait_ms = wait_ms < READERS_MS ? wait_ms : READERS_MS;
	d->warned_of_wait = true;
	code = sqlite3_exec(d->handle, sql, NULL, NULL, NULL);
	d->wait_ms = wait_ms;
	d->warned_of_wait = false;
	return (code & 0xff) == SQLITE_BUSY ? SQLITE_OK : code;
}

struct db *db_open(const char *path, int64_t wait_ms)
{
	struct db *d = open_with_flags(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, wait_ms);
	int keep = 1;

	if (sqlite3_db_readonly(d->handle, "main") == 1)
		tool_dief(TOOL_NOPERM, "'%s' is read-only", path);
	require_sqlite_ok(d, exec_unless_blocked(d, "PRAGMA journal_mode=WAL"), "open");
	/*
	 * Keep the -wal and -shm files on close, because a user with read-only access could not
	 * recreate them.
	 */
	sqlite3_file_control(d->handle, "main", SQLITE_FCNTL_PERSIST_WAL, &keep);
	db_exec(d, "PRAGMA synchronous=FULL");
	db_exec(d, "PRAGMA cache_size=-65536");
	db_exec(d, "PRAGMA journal_size_limit=67108864");
	return d;
}

/*
 * Opens the temporary database of a rebuild.  No other process sees it and it is discarded after a
 * crash, so it needs no syncs and no journal on disk.
 */
struct db *db_open_to_build(const char *path, int64_t page_size)
{
	struct db *d = open_with_flags(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, 0);
	char pragma[64];

	sqlite3_snprintf((int)sizeof(pragma), pragma, "PRAGMA page_size=%lld",
	                 (long long)page_size);
	db_exec(d, pragma);
	db_exec(d, "PRAGMA locking_mode=EXCLUSIVE");
	db_exec(d, "PRAGMA journal_mode=MEMORY");
	db_exec(d, "PRAGMA synchronous=OFF");
	db_exec(d, "PRAGMA cache_size=-262144");
	return d;
}

struct db *db_open_to_read(const char *path)
{
	return open_with_flags(path, SQLITE_OPEN_READONLY, 1000);
}

void db_close(struct db *d)
{
	if (d == NULL)
		return;
	sqlite3_close(d->handle);
	free(d);
}

/* Copies a number of pages, or all for -1, and waits for the lock if necessary. */
static void copy_pages(sqlite3_backup *copy, struct db *to, int pages)
{
	const int64_t deadline = clock_mono_ns() + to->wait_ms * CLOCK_NS_PER_MS;
	int code;

	while ((code = sqlite3_backup_step(copy, pages)) == SQLITE_BUSY || code == SQLITE_LOCKED) {
		if (clock_mono_ns() >= deadline)
			break;
		sqlite3_sleep(NAP_MAX_MS);
	}
	if (code == (pages < 0 ? SQLITE_DONE : SQLITE_OK))
		return;
	sqlite3_backup_finish(copy);
	db_fail(to, "replace");
}

/*
 * The content is copied instead of renaming the file.  A process that has the old file open finds
 * its journal or WAL by name, and would use that of the new file.
 */
sqlite3_backup *db_copy_begin(struct db *from, struct db *to)
{
	sqlite3_backup *copy = sqlite3_backup_init(to->handle, "main", from->handle, "main");

	if (copy == NULL)
		db_fail(to, "replace");
	copy_pages(copy, to, 0);
	return copy;
}

void db_copy_end(sqlite3_backup *copy, struct db *to)
{
	copy_pages(copy, to, -1);
	sqlite3_backup_finish(copy);
}

void db_empty_wal(struct db *d)
{
	(void)exec_unless_blocked(d, "PRAGMA wal_checkpoint(TRUNCATE)");
}

/*
 * model: parses and locates the target of a projection, and implements the verb query, which reads
 * rows of a model.
 *
 * The position of a moved model is converted with the old store and not taken from the moved
 * cursor, which can differ from the model after a crash or a restore.
 */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/id.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "evlog.h"
#include "evlog/cursor/modelref.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir.h"
#include "evlog/store/remote.h"
#include "helper.h"
#include "os/clock.h"
#include "os/local_path.h"
#include "os/wait.h"
#include "postgres.h"
#include "project.h"
#include "project_impl.h"
#include "tool/ci.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "util.h"

#define TIMEOUT_DEFAULT_NS (10 * CLOCK_NS_PER_SEC)
#define WAIT_DEFAULT_MS    60000 /* How long to wait for a database if -w is not given. */
#define POLL_MIN_NS        (CLOCK_NS_PER_MS)
#define POLL_MAX_NS        (20 * CLOCK_NS_PER_MS)

const struct opt query_options[] = {
    {OPT_MIN_SEQ, "min-seq", "SEQUENCE", NULL, "wait until the model has this event"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for the wait (10s); exit 75"},
    {0},
};

/* ---- Targets. */

enum target_kind target_parse(const char *into, const char **ret_rest)
{
	static const char *const prefixes[] = {"sqlite:", "file:", "cmd:"};
	struct err e;

	*ret_rest = into;
	if (url_is_postgresql(into))
		return TARGET_POSTGRES;
	for (size_t i = 0; i < COUNT(prefixes); i++) {
		size_t n = strlen(prefixes[i]);

		if (strncmp(into, prefixes[i], n) != 0)
			continue;
		if (into[n] == '\0')
			tool_usage("'%s': nothing after the colon", into);
		if (i != TARGET_CMD) /* A command may have several lines. */
			refuse_control_chars("option '--into'", into);
		if (i != TARGET_CMD && local_path_check(into + n, &e) < 0)
			tool_usage("option '--into': %s", e.msg);
		*ret_rest = into + n;
		return (enum target_kind)i;
	}
	/* The rest of a mistyped URL may contain a password. */
	tool_usage("target '%.*s' is not sqlite:DB, postgresql://HOST/DB, file:DIR or cmd:COMMAND",
	           (int)strcspn(into, strpbrk(into, "@=") != NULL ? ":=" : ""), into);
}

bool target_is_same_location(enum target_kind kind, const char *old, const char *now)
{
	if (kind == TARGET_CMD)
		return strncmp(old, "cmd:", 4) == 0;
	if (kind == TARGET_POSTGRES)
		return pg_model_is_same_location(old, now);
	return strcmp(old, now) == 0;
}

int64_t target_wait_ms(const struct project *p)
{
	return p->option.has_wait ? p->option.wait_ms : WAIT_DEFAULT_MS;
}

int target_sleep_before_retry(struct project *p, uint32_t tries, int64_t deadline_ns)
{
	struct err e;
	const int64_t delay = batch_retry_delay_ns(tries, &e);
	const int64_t until_ns = clock_mono_ns() + delay;

	if (p->signal == 0)
		(void)ci_await_gitlab_term();
	if (delay < 0 ||
	    wait_readable(p->sig.fd, until_ns < deadline_ns ? until_ns : deadline_ns, &e) < 0)
		return report_error_status(&e);
	(void)project_read_signals(p);
	return p->signal != 0 ? TOOL_SIGNAL + p->signal : PROJECT_CONTINUE;
}

/* Symbolic links are resolved.  The last component of the path need not exist yet. */
void target_absolute_path(const char *path, struct buf *ret)
{
	char real[PATH_MAX];
	char *dir = copy_string_or_die(path, strlen(path));
	char *name = copy_string_or_die(path, strlen(path));

	if (realpath(path, real) != NULL)
		buf_add(ret, real, strlen(real) + 1);
	else if (realpath(dirname(dir), real) != NULL)
		buf_printf(ret, "%s/%s%c", strcmp(real, "/") == 0 ? "" : real, basename(name),
		           '\0');
	else
		tool_dief(TOOL_CANTCREAT, "'%s': %s", path, strerror(errno));
	free(dir);
	free(name);
}

/* ---- query */

struct row_query {
	struct store_option option;
	const char *name;
	char *table; /* The table to read, or NULL to use the model's only table. */
	struct span *keys;
	size_t key_count; /* Number of key columns, or 0 to only wait for --min-seq. */
	bool has_min;
	uint64_t min_seq;
	int64_t timeout_ns;
	/* Runtime state: */
	struct evlog *s;
	char store[33];
	enum target_kind kind;
	const char *path;
	struct helper helper;
	struct pg_model postgres;
	struct buf rows; /* The matching rows, as lines of JSON. */
	struct checkpoint checkpoint;
};

/*
 * Reads the checkpoint of an SQLite model and, if `want_row` is set, the matching rows.  Returns
 * PROJECT_CONTINUE on success, or an exit status.
 */
static int query_sqlite_model(struct row_query *q, bool want_row)
{
	struct buf b = {0};
	struct json_doc d;
	struct err e;
	int status = q->helper.running ? PROJECT_CONTINUE : helper_start(&q->helper, q->path, NULL);

	if (status != PROJECT_CONTINUE)
		return status;
	buf_add_str(&b, "{\"do\":\"query\"");
	json_add_str(&b, "name", q->name);
	json_add_str(&b, "store", q->store);
	if (q->table != NULL)
		json_add_str(&b, "table", q->table);
	for (size_t i = 0; want_row && i < q->key_count; i++) {
		buf_add_str(&b, i == 0 ? ",\"key\":[" : ",");
		json_out_string(&b, q->keys[i].p, q->keys[i].len);
	}
	buf_add_str(&b, want_row && q->key_count > 0 ? "]}\n" : "}\n");
	coproc_send(&q->helper.child, b.data, b.len);
	buf_done(&b);
	if (helper_read_reply(&q->helper, &d, &status, WAIT_FOREVER, &e) != COPROC_READY)
		return report_error_status(&e);
	if (status == PROJECT_CONTINUE) {
		q->checkpoint = helper_parse_checkpoint(&d);
		json_each_text(&d.value, "rows", &q->rows);
	}
	return status;
}

/* Appends the directory name of the model's only table as a C string, or nothing if it has none. */
static int find_only_table(const struct row_query *q, struct buf *names)
{
	struct buf list = {0};
	struct err e;
	size_t n = 0;

	if (rowdir_list_tables(q->path, names, &e) < 0)
		return report_error_status(&e);
	for (size_t at = 0; at < names->len; at += strlen(names->data + at) + 1, n++)
		buf_printf(&list, "%s%s", n > 0 ? ", " : "", names->data + at);
	buf_add_char(&list, '\0');
	if (n > 1)
		tool_warn("the model has several tables, so use TABLE/KEY; the tables are %s",
		          list.data);
	buf_done(&list);
	return n > 1 ? TOOL_USAGE : PROJECT_CONTINUE;
}

/* The names of the files lack the names of the columns, so every row has to be read. */
static int read_named_file_rows(struct row_query *q, const char *table, struct err *e)
{
	struct buf all = {0};
	const int r = rowdir_read_rows(q->path, table, span_str(""), &all, e);

	for (struct span rest = buf_span(&all); rest.len > 0;) {
		const struct span row = span_cut(&rest, '\n');

		if (key_query_matches_row((struct key_operands){q->keys, q->key_count}, row))
			buf_printf(&q->rows, "%.*s\n", (int)row.len, row.p);
	}
	buf_done(&all);
	return r;
}

/* A whole key names its file, so the directory is searched only if that file is missing. */
static int read_file_rows(struct row_query *q, const char *table)
{
	struct buf path = {0}, prefix = {0};
	struct err e;
	int r;

	buf_printf(&path, "%s/", table);
	row_put_key(&path, q->keys, q->key_count);
	row_finish_file_name(&path, strlen(table) + 1);
	row_put_key(&prefix, q->keys, q->key_count);
	buf_add_char(&prefix, ',');
	out_check_memory(&path);
	out_check_memory(&prefix);
	r = rowdir_read_row(q->path, buf_span(&path), &q->rows, &e);
	if (r > 0)
		buf_add_char(&q->rows, '\n');
	else if (r == 0)
		r = rowdir_read_rows(q->path, table, buf_span(&prefix), &q->rows, &e);
	if (r >= 0 && q->rows.len == 0 &&
	    key_query_may_be_named((struct key_operands){q->keys, q->key_count}))
		r = read_named_file_rows(q, table, &e);
	buf_done(&path);
	buf_done(&prefix);
	return r < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
}

static int query_file_table(struct row_query *q)
{
	struct buf table = {0};
	int status = q->table != NULL ? PROJECT_CONTINUE : find_only_table(q, &table);

	if (q->table != NULL) {
		row_put_name(&table, q->table, strlen(q->table));
		buf_add_char(&table, '\0');
		out_check_memory(&table);
	}
	if (status == PROJECT_CONTINUE && table.len > 0)
		status = read_file_rows(q, table.data);
	buf_done(&table);
	return status;
}

static int query_file_model(struct row_query *q, bool want_row)
{
	const struct rowdir_owner owner = {.name = q->name, .store = q->store};
	struct err e;
	uint64_t in_files = 0;
	int r = rowdir_read_checkpoint(q->path, &owner, &q->checkpoint, &in_files, &e);

	if (r < 0)
		return report_error_status(&e);
	if (r == 0)
		q->checkpoint = (struct checkpoint){.sequence = 0};
	/*
	 * A caller that only waits will read the row files itself, so use the sequence that those
	 * files have reached.
	 */
	if (q->key_count == 0 && in_files != q->checkpoint.sequence)
		q->checkpoint = (struct checkpoint){.sequence = in_files};
	return want_row && r > 0 && q->key_count > 0 ? query_file_table(q) : PROJECT_CONTINUE;
}

static int query_cmd_target_position(struct row_query *q)
{
	const struct cursor_id id = {.name = q->name};
	struct cursor_state state = {.sequence = 0};
	struct err e;

	if (q->key_count > 0) {
		tool_warn("cannot read rows from a cmd: target; without KEY, query can still wait "
		          "for projection '%s'",
		          q->name);
		return TOOL_CONFIG;
	}
	if (cursor_read(q->s, &id, &state, &e) < 0)
		return report_error_status(&e);
	q->checkpoint.sequence = state.sequence;
	return PROJECT_CONTINUE;
}

static int query_postgres_model(struct row_query *q, bool want_row)
{
	const struct row_key key = {q->name, q->table, {q->keys, q->key_count}};
	struct err e;

	if (q->postgres.pg == NULL && pg_model_init_recorded(&q->postgres, q->path, q->s, &e) < 0)
		return pg_model_report(&e);
	if (pg_model_read_checkpoint(&q->postgres, q->name, q->store, &q->checkpoint, &e) < 0) {
		if (e.code == EPERM && q->postgres.sqlstate[0] == '\0')
			err_wrap(&e, "query takes the password for another server than the store's "
			             "only from ~/.pgpass");
		return pg_model_report(&e);
	}
	if (!want_row || q->key_count == 0)
		return PROJECT_CONTINUE;
	if (q->checkpoint.program[0] != '\0')
		return pg_model_read_rows(&q->postgres, &key, &q->rows);
	/* The first batch creates the tables, so they are not expected while the store is empty. */
	if (evlog_durable(q->s) == 0)
		return PROJECT_CONTINUE;
	tool_warn("'%s' has no tables yet; run 'evlog project %s' to create them", q->path,
	          q->name);
	return TOOL_CONFIG;
}

static bool has_reached_min_seq(const struct row_query *q)
{
	return !q->has_min || q->checkpoint.sequence >= q->min_seq;
}

/*
 * Queries the model, unless --min-seq was given and the database does not exist yet.  A projection
 * that is just starting first has no database, and then a database without tables.
 */
static int query_model_if_present(struct row_query *q)
{
	bool want_row = has_reached_min_seq(q);

	buf_clear(&q->rows);
	if (q->has_min && q->kind == TARGET_SQLITE && access(q->path, F_OK) < 0)
		return PROJECT_CONTINUE;
	if (q->kind == TARGET_SQLITE)
		return query_sqlite_model(q, want_row);
	if (q->kind == TARGET_FILE)
		return query_file_model(q, want_row);
	return q->kind == TARGET_POSTGRES ? query_postgres_model(q, want_row)
	                                  : query_cmd_target_position(q);
}

/* Polls until the model has reached --min-seq, and then reads the row. */
static int poll_model_until_min_seq(struct row_query *q, int64_t deadline)
{
	int64_t pause = POLL_MIN_NS;

	for (;;) {
		bool was_reached = has_reached_min_seq(q);
		int status = query_model_if_present(q);

		if (status != PROJECT_CONTINUE || (was_reached && has_reached_min_seq(q)))
			return status;
		if (has_reached_min_seq(q))
			continue; /* Query again, this time for the row. */
		if (clock_mono_ns() >= deadline) {
			tool_warn("%s: the model is at %ju and did not reach %ju in time; is "
			          "'evlog project %s' running?",
			          q->name, (uintmax_t)q->checkpoint.sequence, (uintmax_t)q->min_seq,
			          q->name);
			return TOOL_TEMPFAIL;
		}
		/* Poll with backoff, since a model sends no notification when it changes. */
		wait_pause(clock_mono_ns() + pause);
		pause = pause < POLL_MAX_NS / 2 ? 2 * pause : POLL_MAX_NS;
	}
}

/*
 * After a loss, new events reuse the sequences.  The model then has rows of events that no longer
 * exist, and --min-seq would accept it although it lacks the caller's event.
 */
static int check_for_lost_events(const struct row_query *q)
{
	const struct cursor_state at = {.sequence = q->checkpoint.sequence,
	                                .event_ns = q->checkpoint.event_ns};
	struct err e;

	if (at.sequence > evlog_durable(q->s) && evlog_refresh(q->s, &e) < 0)
		return report_error_status(&e);
	if (cursor_matches_log(q->s, &at))
		return PROJECT_CONTINUE;
	tool_warn("%s: the model has events that the store lacks; if the store has lost them, run "
	          "'evlog project' with --rebuild",
	          q->name);
	return TOOL_CONFIG;
}

static void parse_row_query_operands(struct row_query *q, const struct opts *o)
{
	const char *slash;

	q->name = o->operands[0];
	q->key_count = (size_t)o->operand_count - 1;
	if (q->key_count > OUTPUT_KEYS_MAX)
		tool_usage("a key has at most %u columns", OUTPUT_KEYS_MAX);
	q->keys = tool_alloc(q->key_count + 1, sizeof(*q->keys));
	for (size_t i = 0; i < q->key_count; i++)
		q->keys[i] = span_str(o->operands[i + 1]);
	slash = q->key_count > 0 ? strchr(q->keys[0].p, '/') : NULL;
	if (slash == NULL)
		return;
	if (slash == q->keys[0].p)
		tool_usage("'%s': missing table name before the slash", slash);
	q->table = copy_string_or_die(q->keys[0].p, (size_t)(slash - q->keys[0].p));
	q->keys[0] = span_str(slash + 1);
}

static void parse_row_query_options(struct row_query *q, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_MIN_SEQ:
			q->min_seq = opts_u64(o, 0, FRAME_SEQ_MAX);
			q->has_min = true;
			break;
		case OPT_TIMEOUT:
			q->timeout_ns = opts_duration_ns(o);
			break;
		default:
			parse_store_option(&q->option, o, id);
		}
	opts_need(o, 1, -1, "NAME");
	parse_row_query_operands(q, o);
	require_cursor_name(q->name);
	if (q->key_count == 0 && !q->has_min)
		tool_usage("missing KEY or --min-seq");
}

/*
 * Looks up the location of the projection's model.  With --min-seq, waits for a projection that is
 * just starting.
 */
static void find_model(struct row_query *q, struct buf *target, int64_t deadline)
{
	struct err e;
	int r;

	while ((r = modelref_read(q->s, q->name, target, &e)) == 0 && q->has_min &&
	       clock_mono_ns() < deadline)
		wait_pause(clock_mono_ns() + POLL_MAX_NS);
	if (r < 0)
		tool_fail(&e);
	if (r == 0)
		tool_dief(TOOL_NOINPUT,
		          "there is no projection '%s' on this host; 'evlog project' creates its "
		          "model, also after a restore",
		          q->name);
	q->kind = target_parse(target->data, &q->path);
}

int query_run(struct opts *o)
{
	struct row_query q = {.timeout_ns = TIMEOUT_DEFAULT_NS};
	struct buf target = {0};
	int64_t deadline;
	int status;

	parse_row_query_options(&q, o);
	q.s = open_event_store(&q.option);
	id_put_hex(q.store, evlog_uuid(q.s));
	deadline = clock_mono_ns() + q.timeout_ns;
	find_model(&q, &target, deadline);
	status = poll_model_until_min_seq(&q, deadline);
	if (status == PROJECT_CONTINUE)
		status = check_for_lost_events(&q);
	out_check_memory(&q.rows);
	if (status == PROJECT_CONTINUE && q.rows.len > 0)
		tool_show(q.rows.data, q.rows.len);
	if (status == PROJECT_CONTINUE)
		status = q.key_count > 0 && q.rows.len == 0 ? TOOL_NO : TOOL_OK;
	if (status == TOOL_NO)
		explain_no("no row has this key; query takes the key of a row, not SQL");
	helper_done(&q.helper);
	pg_model_done(&q.postgres);
	buf_done(&target);
	buf_done(&q.rows);
	free(q.keys);
	free(q.table);
	evlog_close(q.s);
	return status;
}

/*
 * move: the verbs `dlock export` and `dlock import`, which carry the records of --once and the
 * fencing tokens to another store.
 *
 * An export has a line for each job, and a last line with a token that no token of the store has
 * exceeded.  That line also shows that the export is complete.
 *
 *	{"name":"report","slots":"01797000000","runs":"{\"name\":\"report\",...}\n"}
 *	{"token":"1798378322883285"}
 *
 * An import merges the records with those of the store, so it can be repeated after a failure.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "dlock/admin.h"
#include "dlock/once.h"
#include "query.h"
#include "verbs.h"

#define EXPORT_SIZE_MAX ((size_t)256 << 20)
#define IMPORT_LOCK     "dlock-import" /* The lock that is held while the tokens are raised. */

/* The records of one job. */
struct moved_job {
	struct buf name; /* It includes its NUL. */
	struct buf slots;
	struct buf runs;
};

static void moved_job_done(struct moved_job *job)
{
	buf_done(&job->name);
	buf_done(&job->slots);
	buf_done(&job->runs);
}

static int read_job_records(struct lock *lock, struct moved_job *ret, struct err *e)
{
	const int64_t deadline_ns = lock_reply_deadline();

	if (lock_read_text(lock, LOCK_NOTE, &ret->slots, deadline_ns, e) < 0)
		return -1;
	return lock_read_text(lock, LOCK_RUNS, &ret->runs, deadline_ns, e);
}

/* ---- Export */

static int export_job(const struct store_target *target, const char *name, struct err *e)
{
	struct lock *lock =
	    open_lock_at(target, &(struct lock_options){.name = name, .owner = ""}, e);
	struct moved_job job = {0};
	struct buf line = {0};
	int r = lock == NULL ? -1 : read_job_records(lock, &job, e);

	/* A directory may contain a file of another program under the name of the history. */
	if (!once_is_run_history(buf_span(&job.runs)))
		buf_clear(&job.runs);
	buf_add_char(&line, '{');
	json_add_str(&line, "name", name);
	json_add_span(&line, "slots", job.slots.len > 0 ? buf_span(&job.slots) : span_str(""));
	json_add_span(&line, "runs", job.runs.len > 0 ? buf_span(&job.runs) : span_str(""));
	buf_add_str(&line, "}\n");
	if (r == 0)
		r = buf_ok(&line, e);
	if (r == 0 && job.slots.len + job.runs.len > 0)
		tool_write(line.data, line.len);
	buf_done(&line);
	moved_job_done(&job);
	lock_close(lock);
	return r < 0 ? err_wrap(e, "export '%s'", name) : 0;
}

static int export_jobs(const struct store_target *target, struct buf *names, struct err *e)
{
	struct err ignored;

	buf_sort_names(names);
	for (const char *name = NULL; span_next_name(buf_span(names), &name);)
		if (lock_check_name(name, &ignored) == 0 && export_job(target, name, e) < 0)
			return -1;
	return buf_ok(names, e);
}

/* The histories also name the jobs whose lock files have been removed. */
static int add_names_from_histories(struct lock *lock, struct buf *names, struct err *e)
{
	struct buf lines = {0};
	const int r = lock_read_text(lock, LOCK_RUNS, &lines, lock_reply_deadline(), e);

	for (struct span rest = buf_span(&lines), line; next_complete_line(&rest, &line);) {
		const struct json_value run = parse_store_line(line);

		holder_member_text(&run, "name", names);
		buf_add_char(names, '\0');
	}
	buf_done(&lines);
	return r < 0 ? -1 : buf_ok(names, e);
}

/* A holder could still record a run or get a token, which the export would miss. */
static int check_no_lock_is_held(struct lock *lock, struct err *e)
{
	struct buf lines = {0};
	const int n = lock_list(lock, &lines, lock_reply_deadline(), e);

	buf_done(&lines);
	if (n <= 0)
		return n;
	return err_set(e, LOCK_BUSY,
	               "cannot export a store in which locks are held; stop the processes that "
	               "'dlock ls' lists");
}

int run_dlock_export(struct opts *o)
{
	struct buf names = {0};
	struct lock_query query;
	const char *store = parse_verb_options(o).store;
	uint64_t token = 0;
	struct err e;

	opts_need(o, 0, 0, NULL);
	lock_query_open(store, "", &query);
	if (lock_inventory(query.lock, &token, &names, lock_reply_deadline(), &e) < 0 ||
	    check_no_lock_is_held(query.lock, &e) < 0 ||
	    add_names_from_histories(query.lock, &names, &e) < 0 ||
	    export_jobs(&query.target, &names, &e) < 0)
		tool_fail(&e);
	tool_printf("{\"token\":\"%ju\"}\n", (uintmax_t)token);
	buf_done(&names);
	lock_query_close(&query);
	return TOOL_OK;
}

/* ---- Reading an export */

static int get_export_text(const struct json_doc *doc, const char *key, size_t max, struct buf *ret,
                           struct err *e)
{
	if (!json_each_text(&doc->value, key, ret))
		return err_set(e, EINVAL, "the string '%s' is missing", key);
	if (ret->len > max || (ret->len > 0 && memchr(ret->data, '\0', ret->len) != NULL))
		return err_set(e, EINVAL, "'%s' contains a NUL or has more than %zu bytes", key,
		               max);
	return 0;
}

static int parse_moved_job(struct span line, struct moved_job *ret, struct err *e)
{
	enum once_outcome outcome;
	struct json_doc doc;

	if (json_scan(line.p, line.len, &doc, e) < 0 ||
	    get_export_text(&doc, "name", LOCK_NAME_MAX, &ret->name, e) < 0 ||
	    get_export_text(&doc, "slots", LOCK_NOTE_MAX, &ret->slots, e) < 0 ||
	    get_export_text(&doc, "runs", LOCK_RUNS_MAX, &ret->runs, e) < 0)
		return -1;
	buf_add_char(&ret->name, '\0');
	if (buf_ok(&ret->name, e) < 0 || lock_check_name(ret->name.data, e) < 0 ||
	    once_is_done(buf_span(&ret->slots), 1, &outcome, e) < 0)
		return -1;
	return once_is_run_history(buf_span(&ret->runs))
	           ? 0
	           : err_set(e, EINVAL, "'runs' is not a run history");
}

static int parse_export_token(struct span line, uint64_t *ret, struct err *e)
{
	struct json_doc doc;

	if (json_scan(line.p, line.len, &doc, e) < 0)
		return -1;
	*ret = json_each_u64(&doc.value, "token", UINT64_MAX);
	return *ret <= LOCK_FLOOR_MAX ? 0 : err_set(e, EINVAL, "'token' is missing or invalid");
}

/* Checks every line before anything is written, and removes the last line from *input. */
static int check_export(struct span *input, uint64_t *ret_token, struct err *e)
{
	struct span rest = *input;
	struct span line;

	for (size_t number = 1; span_next_line(&rest, &line); number++) {
		struct moved_job job = {0};
		int r;

		if (rest.len == 0) {
			input->len = (size_t)(line.p - input->p);
			if (parse_export_token(line, ret_token, e) < 0)
				return err_wrap(e, "line %zu is not the last line of an export",
				                number);
			return 0;
		}
		r = parse_moved_job(line, &job, e);
		moved_job_done(&job);
		if (r < 0)
			return err_wrap(e, "line %zu", number);
	}
	return err_set(e, EINVAL, "the input is empty; it must be the output of 'dlock export'");
}

/* ---- Import */

struct dated_run {
	struct span line;
	int64_t began_ns;
};

static int compare_dated_runs(const void *a, const void *b)
{
	const struct dated_run *x = a;
	const struct dated_run *y = b;

	if (x->began_ns != y->began_ns)
		return x->began_ns < y->began_ns ? -1 : 1;
	return span_compare(x->line, y->line);
}

/* Appends the newest distinct runs of two histories to *ret, oldest first. */
static void merge_run_histories(struct span a, struct span b, struct buf *ret)
{
	struct dated_run *runs =
	    tool_alloc(count_complete_lines(a) + count_complete_lines(b) + 1, sizeof(*runs));
	size_t count = 0, kept = 0, bytes = 0, first;
	struct once_run run;

	for (struct span line; next_complete_line(&a, &line) || next_complete_line(&b, &line);)
		if (once_parse_run(line, &run))
			runs[count++] = (struct dated_run){line, run.call.began_ns};
	qsort(runs, count, sizeof(*runs), compare_dated_runs);
	for (size_t i = 0; i < count; i++)
		if (kept == 0 || !span_is(runs[i].line, runs[kept - 1].line))
			runs[kept++] = runs[i];
	for (first = kept; first > 0 && kept - first < ONCE_KEPT; first--) {
		bytes += runs[first - 1].line.len + 1;
		if (bytes > LOCK_RUNS_MAX)
			break;
	}
	for (size_t i = first; i < kept; i++) {
		buf_add(ret, runs[i].line.p, runs[i].line.len);
		buf_add_char(ret, '\n');
	}
	free(runs);
}

/* If both stores know a slot, the imported outcome counts, because it may be that of a rerun. */
static int merge_job_records(struct lock *lock, const struct moved_job *job, struct err *e)
{
	struct moved_job old = {0}, new = {0};
	int n = read_job_records(lock, &old, e) < 0 ? -1 : 1;

	merge_run_histories(buf_span(&old.runs), buf_span(&job->runs), &new.runs);
	if (n > 0 && (once_merge(buf_span(&job->slots), buf_span(&old.slots), &new.slots, e) < 0 ||
	              buf_ok(&new.runs, e) < 0))
		n = -1;
	/* The history comes first, so that the durable write of the slots also flushes it. */
	if (n > 0 && new.runs.len > 0 && once_is_run_history(buf_span(&old.runs)))
		n = lock_write_text(lock, LOCK_RUNS, buf_span(&new.runs), lock_reply_deadline(), e);
	if (n > 0 && new.slots.len > 0)
		n = lock_write_text(lock, LOCK_NOTE, buf_span(&new.slots), lock_reply_deadline(),
		                    e);
	moved_job_done(&old);
	moved_job_done(&new);
	return n == 0 ? err_set(e, LOCK_BUSY, "the lock was lost; repeat the import") : n;
}

/* Takes a lock without waiting, and then imports `job`, or `token` if job is NULL. */
static int import_under_lock(const struct store_target *target, const struct moved_job *job,
                             uint64_t token, struct err *e)
{
	const char *name = job != NULL ? job->name.data : IMPORT_LOCK;
	struct lock *lock = open_own_lock(target, name, e);
	struct err ignored;
	int n = lock == NULL ? -1 : lock_try_acquire(lock, lock_reply_deadline(), e);

	if (n == 0)
		n = err_set(e, LOCK_BUSY,
		            "the lock is held; stop its holder and repeat the import");
	if (n > 0) {
		n = job != NULL ? merge_job_records(lock, job, e)
		                : lock_raise_tokens(lock, token, lock_reply_deadline(), e);
		(void)lock_release(lock, lock_reply_deadline(), &ignored);
	}
	lock_close(lock);
	return n < 0 ? err_wrap(e, "import '%s'", job != NULL ? name : "token") : 0;
}

static int import_jobs(const struct store_target *target, struct span lines, struct err *e)
{
	int r = 0;

	for (struct span line; r == 0 && span_next_line(&lines, &line);) {
		struct moved_job job = {0};

		r = parse_moved_job(line, &job, e) < 0 ? -1 : import_under_lock(target, &job, 0, e);
		moved_job_done(&job);
	}
	return r;
}

int run_dlock_import(struct opts *o)
{
	struct store_target target;
	struct buf input = {0};
	struct span lines;
	const char *store = parse_verb_options(o).store;
	uint64_t token = 0;
	struct err e;

	opts_need(o, 0, 0, NULL);
	find_lock_store(store, &target);
	if (file_read_fd(STDIN_FILENO, "standard input", EXPORT_SIZE_MAX, &input, &e) < 0)
		tool_fail(&e);
	lines = buf_span(&input);
	if (check_export(&lines, &token, &e) < 0)
		tool_die(TOOL_DATA, &e);
	create_lock_store_parents(&target);
	if (import_under_lock(&target, NULL, token, &e) < 0 || import_jobs(&target, lines, &e) < 0)
		tool_fail(&e);
	buf_done(&input);
	store_target_done(&target);
	return TOOL_OK;
}

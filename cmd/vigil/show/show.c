/*
 * show: vigil show, which prints one job with its last runs, and vigil log, which lists runs in
 * chronological order.
 */
#include <errno.h>
#include <langinfo.h>
#include <locale.h>
#include <stdlib.h>
#include <string.h>

#include "base/prometheus.h"
#include "os/clock.h"
#include "tool/json_row.h"
#include "tool/out.h"
#include "tool/table.h"
#include "vigil.h"
#include "vigil/table/week_graph.h"

#define SHOW_LINES 1000 /* Maximum number of lines of the last run's output that are shown. */
#define PIPE_WIDTH 80   /* The width for the graph if stdout is not a terminal. */

const struct opt log_options[] = {
    {'n', "count", "N", NULL, "how many runs to list (20)"},
    {OPT_JSON, "json", NULL, NULL, "print the records"},
    {0},
};

/* ---- A job. */

static bool locale_is_utf8(void)
{
	return setlocale(LC_CTYPE, "") != NULL && strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
}

/*
 * Appends a bar graph with a column for each run, newest last.  The height shows the duration, 'x'
 * marks a failed run, and '_' marks a skipped run.
 */
static void put_duration_graph(struct buf *b, const struct job_entry *job)
{
	static const char *const blocks[] = {"\u2581", "\u2582", "\u2583", "\u2584",
	                                     "\u2585", "\u2586", "\u2587", "\u2588"};
	static const char *const letters[] = {".", ":", "-", "=", "+", "*", "#", "@"};
	const char *const *levels = locale_is_utf8() ? blocks : letters;
	uint32_t most = 1;

	for (uint32_t i = 0; i < job->history_len; i++)
		if (job->history[i].took_ms > most)
			most = job->history[i].took_ms;
	for (uint32_t i = job->history_len; i-- > 0;) {
		uint64_t level = (uint64_t)job->history[i].took_ms * 7 / most;

		if (job->history[i].end == RUN_SUCCEEDED)
			buf_add_str(b, levels[level]);
		else
			buf_add_char(b, job->history[i].end == RUN_SKIPPED ? '_' : 'x');
	}
}

static void print_labeled_job_time(const char *word, int64_t wall_ns)
{
	struct buf b = {0};

	if (wall_ns != 0) {
		jobs_put_local_time(&b, wall_ns, clock_utc_offset_s);
		tool_printf("%-9s%.*s\n", word, (int)b.len, b.data);
	}
	buf_done(&b);
}

static void print_last_run_result(const struct job_entry *job)
{
	struct buf b = {0};

	if (job->end_ns == 0)
		return;
	if (job->end == RUN_LOST) {
		tool_print("last     killed, end unknown\n");
		return;
	}
	buf_printf(&b, "last     exit %d after ", job->status);
	jobs_put_duration(&b, job->took_ns);
	buf_add_str(&b, ", with ");
	jobs_put_duration(&b, job->cpu_ns);
	buf_printf(&b, " of processor time and %ju MiB\n", (uintmax_t)(job->memory >> 20));
	if (job->end == RUN_SKIPPED) {
		buf_add_str(&b, "skipped  ");
		job_put_skip_reason(&b, job);
		buf_add_char(&b, '\n');
	}
	tool_write(b.data, b.len);
	buf_done(&b);
}

static void put_labeled_number(struct buf *b, const char *label, bool is_set, double number)
{
	if (!is_set)
		return;
	buf_add_str(b, label);
	prometheus_put_number(b, number);
}

static void put_value_and_bounds(struct buf *b, const struct measurement *m)
{
	if (!m->is_expected)
		return;
	buf_add_str(b, m->has_value ? "value    " : "value    missing");
	put_labeled_number(b, "", m->has_value, m->value);
	put_labeled_number(b, ", at least ", m->has_min, m->min);
	put_labeled_number(b, ", at most ", m->has_max, m->max);
	buf_add_char(b, '\n');
}

struct wanted_run {
	const char *id;
	struct buf *row; /* With --json, the job's JSON object.  Otherwise NULL. */
	bool is_found;
	struct buf text;  /* Without --json, the trace and the output of the run. */
	int64_t limit_ns; /* The run's --max-time, or 0. */
};

static int put_run_details(const struct run_record *r, void *arg, struct err *e)
{
	struct wanted_run *w = arg;

	(void)e;
	if (w->row != NULL) {
		if (!w->is_found && r->trace.len > 0)
			json_row_text(w->row, "trace", r->trace);
		if (!w->is_found && r->output.len > 0)
			json_row_raw(w->row, "output", r->output);
		w->is_found = true;
		return 0;
	}
	if (r->trace.len > 0)
		buf_printf(&w->text, "trace    span tree %.*s\n", (int)r->trace.len, r->trace.p);
	if (r->output.len > 2)
		buf_add_char(&w->text, '\n');
	(void)output_text_put_json(&w->text, r->output,
	                           &(const struct output_format){.lines_max = SHOW_LINES});
	w->limit_ns = r->limit_ns > r->at_ns ? r->limit_ns - r->at_ns : 0;
	w->is_found = true;
	return 0;
}

/*
 * Uses a run file if it is the wanted run.  The last run may not have been collected into the
 * store yet.
 */
static int put_run_file_if_wanted(const struct run_found *found, void *arg, struct err *e)
{
	struct wanted_run *w = arg;

	return strcmp(found->name, w->id) == 0 ? put_run_details(&found->record, w, e) : 0;
}

static void read_last_run(struct job_view *v, const struct job_entry *job, struct wanted_run *w)
{
	struct err e;

	w->id = job->last;
	if (job->last[0] == '\0')
		return;
	if (view_run(v, job, job->last, put_run_details, w, &e) < 0 ||
	    (!w->is_found && view_visit_run_files(v, put_run_file_if_wanted, w, &e) < 0))
		tool_fail(&e);
}

static void put_graph_of_week(struct buf *b, const struct job_entry *job, int64_t limit_ns)
{
	const size_t width = table_terminal_width();
	struct week_graph g = {.week = &job->week,
	                       .bounds = job->measured,
	                       .now_ns = clock_wall_ns(),
	                       .east_s = clock_utc_offset_s,
	                       .width = width > 0 ? width : PIPE_WIDTH,
	                       .is_utf8 = locale_is_utf8()};

	if (!job->measured.is_expected)
		g.bounds = (struct measurement){.has_max = limit_ns > 0,
		                                .max = (double)limit_ns / (double)CLOCK_NS_PER_SEC};
	week_graph_put(b, &g);
}

static void print_job_json(struct job_view *v, const struct job_entry *job)
{
	struct buf row = {0};

	job_put_json(&row, job);
	out_check_memory(&row);
	row.len--; /* Remove the closing brace, so that more members can be added. */
	read_last_run(v, job, &(struct wanted_run){.row = &row});
	json_row_print(&row);
}

static void print_job_details(struct job_view *v, const struct job_entry *job)
{
	struct wanted_run last = {0};
	struct buf b = {0};

	tool_printf("%s on %s, user %s%s%s\n", job->name, job->host->name, job->user,
	            job->every[0] != '\0' ? ", every " : "", job->every);
	tool_printf("state    %s\n", job_state_name(job));
	print_job_problems(job, "problem", "  ");
	print_last_run_result(job);
	print_labeled_job_time("last ok", job->ok_ns);
	print_labeled_job_time("due", job->due_ns);
	print_labeled_job_time("late at", job_late_at_ns(job));
	print_labeled_job_time("muted to", job_is_muted(job) ? job_muted_until(job) : 0);
	put_value_and_bounds(&b, &job->measured);
	if (job->history_len > 0) {
		buf_add_str(&b, "runs     ");
		put_duration_graph(&b, job);
		buf_add_char(&b, '\n');
	}
	read_last_run(v, job, &last);
	put_graph_of_week(&b, job, last.limit_ns);
	out_check_memory(&last.text);
	buf_add(&b, last.text.data, last.text.len);
	out_check_memory(&b);
	tool_write(b.data, b.len);
	buf_done(&last.text);
	buf_done(&b);
}

int run_verb_show(struct opts *o)
{
	const char *store = read_store_argument(o);
	struct job_view v;

	opts_need(o, 1, 1, "NAME");
	view_open(&v, store);
	(o->json ? print_job_json : print_job_details)(&v, view_find_job(&v, o->operands[0]));
	view_close(&v);
	return TOOL_OK;
}

/* ---- The log. */

/* Formatted log lines, each terminated by NUL.  `at` holds their offsets in `text`. */
struct log_lines {
	struct buf text;
	size_t *at;
	size_t count, max;
	bool as_json;
};

static void put_run_log_line(struct buf *b, const struct run_record *r)
{
	static const char *const words[] = {"ok", "FAILED", "left out", "killed, end unknown"};

	jobs_put_local_time(b, r->at_ns, clock_utc_offset_s);
	buf_printf(b, "  %.*s  %.*s  ", (int)r->host.len, r->host.p, (int)r->job.len, r->job.p);
	if (r->end != RUN_LOST) {
		jobs_put_duration(b, r->took_ns);
		buf_printf(b, "  exit %d  ", r->status);
	}
	buf_add_str(b, words[r->end]);
	if (r->skip != SKIP_NONE)
		buf_printf(b, ": %s", skip_reason_text(r->skip));
}

static int add_run_log_line(const struct run_record *r, void *arg, struct err *e)
{
	struct log_lines *l = arg;

	if (r->kind != RECORD_ENDED)
		return 0;
	if (l->count == l->max)
		return 1;
	l->at[l->count++] = l->text.len;
	if (l->as_json)
		record_put_event(&l->text, r);
	else
		put_run_log_line(&l->text, r);
	buf_add_char(&l->text, '\0');
	return buf_ok(&l->text, e);
}

/* The runs that no check has collected yet, in the order in which they began. */
struct new_runs {
	struct job_view *v;
	struct log_lines lines;
	const struct job_entry *job; /* The job whose runs are listed, or NULL for all jobs. */
};

static int add_uncollected_run(const struct run_found *found, void *arg, struct err *e)
{
	struct new_runs *n = arg;
	struct run_record r;
	int known;

	complete_run_record(&r, found, clock_wall_ns());
	if (r.kind != RECORD_ENDED ||
	    (n->job != NULL &&
	     (!span_is(r.job, span_str(n->job->name)) || !span_is(r.user, span_str(n->job->user)))))
		return 0;
	known = job_store_has(&n->v->store, &r, e);
	if (known != 0)
		return known < 0 ? -1 : 0;
	n->lines.max = n->lines.count + 1;
	n->lines.at = reallocarray(n->lines.at, n->lines.max, sizeof(*n->lines.at));
	if (n->lines.at == NULL)
		return err_set(e, ENOMEM, "out of memory");
	return add_run_log_line(&r, &n->lines, e);
}

static void print_run_log_lines(const struct log_lines *l, size_t from, size_t to, int step)
{
	for (size_t i = from; i != to; i += (size_t)step) {
		const char *line = l->text.data + l->at[i];

		tool_show(line, strlen(line));
		tool_print("\n");
	}
}

static void print_run_log(struct job_view *v, const struct job_entry *job, size_t count,
                          bool as_json)
{
	struct new_runs new = {.v = v, .job = job, .lines = {.as_json = as_json}};
	struct log_lines old = {.as_json = as_json};
	size_t skip;
	struct err e;

	if (v->store.dir >= 0 && view_visit_run_files(v, add_uncollected_run, &new, &e) < 0)
		tool_fail(&e);
	skip = new.lines.count > count ? new.lines.count - count : 0;
	old.max = count - (new.lines.count - skip);
	old.at = tool_alloc(old.max + 1, sizeof(*old.at));
	if (view_each(v, job, add_run_log_line, &old, &e) < 0)
		tool_fail(&e);
	print_run_log_lines(&old, old.count - 1, (size_t)-1, -1);
	print_run_log_lines(&new.lines, skip, new.lines.count, 1);
	free(old.at);
	free(new.lines.at);
	buf_done(&old.text);
	buf_done(&new.lines.text);
}

int run_verb_log(struct opts *o)
{
	const char *store = NULL;
	uint64_t count = 20;
	bool as_json = false;
	struct job_view v;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'n')
			count = opts_u64(o, 1, 1000000);
		else if (id == OPT_JSON)
			as_json = true;
		else
			store = o->arg;
	opts_need(o, 0, 1, NULL);
	view_open(&v, store);
	print_run_log(&v, o->operand_count == 1 ? view_find_job(&v, o->operands[0]) : NULL, count,
	              as_json);
	view_close(&v);
	return TOOL_OK;
}

/*
 * show: vigil show, which prints one job with its last runs, and vigil log, which lists runs in
 * chronological order.
 */
#include <langinfo.h>
#include <locale.h>
#include <string.h>

#include "base/prometheus.h"
#include "check/handover.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"
#include "vigil.h"
#include "vigil/run/output_text.h"
#include "vigil/table/week_graph.h"

#define SHOW_LINES 1000 /* Maximum number of lines of the last run's output that are shown. */
#define PIPE_WIDTH 80   /* The width for the graph if stdout is not a terminal. */

enum { OPT_FAILED = OPT_LONG + 64, OPT_LOG_OUTPUT };

const struct opt show_options[] = {
    {OPT_FAILED, "failed", NULL, NULL, "print the output of the last failed run"},
    {0},
};

const struct opt log_options[] = {
    {'n', "count", "N", NULL, "how many runs to list (20)"},
    {OPT_LOG_OUTPUT, "output", NULL, NULL, "also print the output of each run"},
    {OPT_JSON, "json", NULL, NULL, "print the records"},
    {0},
};

static struct run_record parse_ended_run(struct span json)
{
	struct run_record r;
	struct err e;

	if (record_read_event(span_str("RunEnded"), json, &r, &e) < 0)
		tool_die(TOOL_DATA, &e);
	return r;
}

static bool is_run_of_job(const struct run_record *r, const struct job_entry *job)
{
	return span_is(r->job, span_str(job->name)) && span_is(r->user, span_str(job->user)) &&
	       span_is(r->host, span_str(job->host->name));
}

static void put_run_log_line(struct buf *b, const struct run_record *r)
{
	static const char *const words[] = {"ok", "FAILED", "left out", "killed, end unknown"};

	jobs_put_local_time(b, r->at_ns, clock_utc_offset_s);
	buf_printf(b, "  %.*s  %.*s  ", (int)r->host.len, r->host.p, (int)r->job.len, r->job.p);
	if (r->end != RUN_LOST) {
		run_put_duration(b, r->took_ns);
		buf_printf(b, "  exit %d  ", r->status);
	}
	buf_add_str(b, words[r->end]);
	if (r->skip != SKIP_NONE)
		buf_printf(b, ": %s", skip_reason_text(r->skip));
}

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

static void put_labeled_job_time(struct buf *b, const char *word, int64_t wall_ns)
{
	if (wall_ns == 0)
		return;
	buf_printf(b, "%-9s", word);
	jobs_put_local_time(b, wall_ns, clock_utc_offset_s);
	buf_add_char(b, '\n');
}

static void put_last_run_result(struct buf *b, const struct job_entry *job)
{
	if (job->end_ns == 0)
		return;
	if (job->end == RUN_LOST) {
		buf_add_str(b, "last     killed, end unknown\n");
		return;
	}
	buf_printf(b, "last     exit %d after ", job->status);
	run_put_duration(b, job->took_ns);
	buf_add_str(b, ", with ");
	run_put_duration(b, job->cpu_ns);
	buf_printf(b, " of processor time and %ju MiB\n", (uintmax_t)(job->memory >> 20));
	if (job->end == RUN_SKIPPED) {
		buf_add_str(b, "skipped  ");
		job_put_skip_reason(b, job);
		buf_add_char(b, '\n');
	}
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

/* The search for the run whose output is shown. */
struct wanted_run {
	const struct job_entry *job;
	bool is_failure; /* The last failed run is wanted instead of the last run. */
	struct buf json; /* The run's record, or empty if it was not found. */
};

static void keep_run_if_wanted(struct wanted_run *w, const struct run_record *r)
{
	if (r->kind != RECORD_ENDED || !is_run_of_job(r, w->job) ||
	    !(w->is_failure ? run_end_is_failure(r->end) : span_is(r->id, span_str(w->job->last))))
		return;
	buf_clear(&w->json);
	record_put_event(&w->json, r);
	out_check_memory(&w->json);
}

static int keep_run_file_if_wanted(const struct run_found *found, void *arg, struct err *e)
{
	struct run_record r;

	(void)e;
	complete_run_record(&r, found, clock_wall_ns());
	keep_run_if_wanted(arg, &r);
	return 0;
}

/* Runs that no check has collected yet are read last, because they are newer. */
static void read_wanted_run(struct job_view *v, struct wanted_run *w)
{
	struct run_record r;
	struct err e;
	int found = 0;
	char tag;

	if (v->store.events != NULL)
		found = w->is_failure ? job_store_get_last_failure(&v->store, w->job, &r, &e)
		                      : job_store_get_run(&v->store, w->job, w->job->last, &r, &e);
	if (found > 0)
		keep_run_if_wanted(w, &r);
	for (struct span rest = buf_span(&v->own); record_line_next(&rest, &tag, &r);)
		if (tag == (w->is_failure ? LINE_FAILED_RUN : LINE_LAST_RUN))
			keep_run_if_wanted(w, &r);
	if (found < 0 || view_visit_run_files(v, keep_run_file_if_wanted, w, &e) < 0)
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

static void print_job_json(const struct job_entry *job, const struct run_record *run)
{
	struct buf row = {0};

	job_put_json(&row, job);
	out_check_memory(&row);
	row.len--; /* Remove the closing brace, so that more members can be added. */
	if (run->trace.len > 0)
		json_row_text(&row, "trace", run->trace);
	if (run->command.len > 0)
		json_row_text(&row, "command", run->command);
	if (run->output.len > 0)
		json_row_raw(&row, "output", run->output);
	json_row_print(&row);
}

static void print_job_details(const struct job_entry *job, const struct run_record *run,
                              bool is_failure)
{
	struct buf b = {0};

	tool_printf("%s on %s, user %s%s%s\n", job->name, job->host->name, job->user,
	            job->every[0] != '\0' ? ", every " : "", job->every);
	tool_printf("state    %s\n", job_state_name(job));
	print_job_problems(job, "problem", "  ");
	put_last_run_result(&b, job);
	put_labeled_job_time(&b, "last ok", job->ok_ns);
	put_labeled_job_time(&b, "due", job->due_ns);
	put_labeled_job_time(&b, "late at", job_late_at_ns(job));
	put_labeled_job_time(&b, "muted to", job_is_muted(job) ? job_muted_until(job) : 0);
	put_value_and_bounds(&b, &job->measured);
	if (job->history_len > 0) {
		buf_add_str(&b, "runs     ");
		put_duration_graph(&b, job);
		buf_add_char(&b, '\n');
	}
	put_graph_of_week(&b, job, run->limit_ns > run->at_ns ? run->limit_ns - run->at_ns : 0);
	if (is_failure) {
		buf_add_str(&b, "failure  ");
		put_run_log_line(&b, run);
		buf_add_char(&b, '\n');
	}
	(void)output_text_put(&b, run->command,
	                      &(const struct output_format){.lines_max = 1, .indent = "command  "});
	if (run->trace.len > 0)
		buf_printf(&b, "trace    span tree %.*s\n", (int)run->trace.len, run->trace.p);
	if (run->output.len > 2)
		buf_add_char(&b, '\n');
	(void)output_text_put_json(&b, run->output,
	                           &(const struct output_format){.lines_max = SHOW_LINES});
	out_check_memory(&b);
	tool_write(b.data, b.len);
	buf_done(&b);
}

int run_verb_show(struct opts *o)
{
	struct job_view v = {.store = {.dir = -1, .lock = -1}, .shared_dir = -1};
	struct wanted_run w = {0};
	struct run_record run = {0};
	const char *store = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_FAILED)
			w.is_failure = true;
		else
			store = o->arg;
	opts_need(o, 1, 1, "NAME");
	if (store_names_server(store))
		v.store.jobs = fetch_job_of_server(store, o->operands[0], w.is_failure, &w.json);
	else
		view_open(&v, store);
	w.job = view_find_job(&v, o->operands[0]);
	if (v.store.dir >= 0 && w.job->last[0] != '\0')
		read_wanted_run(&v, &w);
	if (w.json.len > 0)
		run = parse_ended_run(buf_span(&w.json));
	if (w.is_failure && !run_end_is_failure(run.end))
		tool_dief(TOOL_NO, "no recent run of '%s' has failed", w.job->name);
	if (o->json)
		print_job_json(w.job, &run);
	else
		print_job_details(w.job, &run, w.is_failure);
	buf_done(&w.json);
	view_close(&v);
	return TOOL_OK;
}

/* ---- The log. */

struct run_log {
	struct job_view view;
	const struct job_entry *job; /* The job whose runs are listed, or NULL for all jobs. */
	struct buf stored;           /* Stored runs, newest first.  A NUL ends each entry. */
	struct buf uncollected;      /* The runs that no check has collected, oldest first. */
	size_t count, count_max;
	bool as_json, with_output;
};

static void add_log_line(struct run_log *l, struct buf *to, const struct run_record *r)
{
	static const struct output_format format = {.lines_max = SHOW_LINES, .indent = "    "};

	l->count++;
	(l->as_json ? record_put_event : put_run_log_line)(to, r);
	buf_add_char(to, '\n');
	if (l->with_output && !l->as_json)
		(void)output_text_put_json(to, r->output, &format);
	buf_add_char(to, '\0');
	out_check_memory(to);
}

static int add_uncollected_run(const struct run_found *found, void *arg, struct err *e)
{
	struct run_log *l = arg;
	struct run_record r;
	int known;

	complete_run_record(&r, found, clock_wall_ns());
	if (r.kind != RECORD_ENDED || (l->job != NULL && !is_run_of_job(&r, l->job)))
		return 0;
	known = job_store_has(&l->view.store, &r, e);
	if (known == 0)
		add_log_line(l, &l->uncollected, &r);
	return known < 0 ? -1 : 0;
}

static void read_log_of_directory(struct run_log *l, const char *store, const char *name)
{
	struct job_view *v = &l->view;
	struct job_records it = {.store = &v->store};
	struct run_record r;
	struct err e;
	int found;
	char tag;

	view_open(v, store);
	it.job = l->job = name != NULL ? view_find_job(v, name) : NULL;
	found = v->store.dir >= 0 ? view_visit_run_files(v, add_uncollected_run, l, &e) : 0;
	while (found >= 0 && v->store.events != NULL && l->count < l->count_max &&
	       (found = job_records_next(&it, &r, &e)) > 0)
		if (r.kind == RECORD_ENDED &&
		    (l->job != NULL || !is_adopted_record(v->store.jobs, &r)))
			add_log_line(l, &l->stored, &r);
	if (found < 0)
		tool_fail(&e);
	for (struct span rest = buf_span(&v->own);
	     l->count < l->count_max && record_line_next(&rest, &tag, &r);)
		if (tag == LINE_RUN && (l->job == NULL || span_is(r.job, span_str(l->job->name))))
			add_log_line(l, &l->stored, &r);
	view_close(v);
}

static void read_log_of_server(struct run_log *l, const char *store, const char *name)
{
	struct buf lines =
	    fetch_runs_of_server(store, name, l->count_max, l->as_json || l->with_output);

	for (struct span line, rest = buf_span(&lines); span_next_line(&rest, &line);) {
		const struct run_record r = parse_ended_run(line);

		add_log_line(l, &l->stored, &r);
	}
	buf_done(&lines);
}

static void print_run_log(const struct run_log *l)
{
	const char *entry = NULL;

	for (size_t begin, end = l->stored.len; end > 0; end = begin) {
		const char *nul = memrchr(l->stored.data, '\0', end - 1);

		begin = nul != NULL ? (size_t)(nul - l->stored.data) + 1 : 0;
		tool_show(l->stored.data + begin, end - 1 - begin);
	}
	for (size_t left = l->count; span_next_name(buf_span(&l->uncollected), &entry); left--)
		if (left <= l->count_max)
			tool_show(entry, strlen(entry));
}

int run_verb_log(struct opts *o)
{
	struct run_log l = {.count_max = 20};
	const char *store = NULL, *name;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'n')
			l.count_max = opts_u64(o, 1, 1000000);
		else if (id == OPT_JSON)
			l.as_json = true;
		else if (id == OPT_LOG_OUTPUT)
			l.with_output = true;
		else
			store = o->arg;
	opts_need(o, 0, 1, NULL);
	name = o->operand_count == 1 ? o->operands[0] : NULL;
	(store_names_server(store) ? read_log_of_server : read_log_of_directory)(&l, store, name);
	print_run_log(&l);
	buf_done(&l.stored);
	buf_done(&l.uncollected);
	return TOOL_OK;
}

/*
 * jobs: the verb `dlock jobs`, which lists where and when the jobs of --once ran, and how they
 * ended.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/count.h"
#include "base/text.h"
#include "dlock/once.h"
#include "holder.h"
#include "os/clock.h"
#include "os/wait.h"
#include "query.h"
#include "tool/progress.h"
#include "tool/report/table.h"
#include "verbs.h"

/* Length of a timestamp such as 2026-12-18T05:31:18.123456Z up to its whole seconds. */
#define SECONDS_LEN 19

struct past_run {
	struct span line; /* The line of the run history, without its newline. */
	struct span name; /* The JSON string, without its quotes. */
	int64_t began_ns;
};

struct past_runs {
	struct past_run *v;
	size_t count;
};

static int compare_runs(const void *a, const void *b)
{
	const struct past_run *x = a;
	const struct past_run *y = b;
	int c = span_compare(x->name, y->name);

	return c != 0 ? c : (x->began_ns > y->began_ns) - (x->began_ns < y->began_ns);
}

/* Parses the lines of the run history, and sorts the runs by name and then by start time. */
static struct past_runs sort_runs(const struct buf *lines)
{
	struct json_doc doc;
	struct past_runs runs = {0};
	size_t capacity = 1;
	struct err ignored;

	for (size_t i = 0; i < lines->len; i++)
		capacity += lines->data[i] == '\n';
	runs.v = tool_alloc(capacity, sizeof(*runs.v));
	for (struct span rest = buf_span(lines), line; next_complete_line(&rest, &line);) {
		const struct json_value *name;

		if (json_scan(line.p, line.len, &doc, &ignored) == 0 &&
		    (name = json_find(&doc, "name")) != NULL && name->type == JSON_STRING)
			runs.v[runs.count++] = (struct past_run){
			    line, {name->p + 1, name->len - 2}, holder_member_time(&doc, "began")};
	}
	qsort(runs.v, runs.count, sizeof(*runs.v), compare_runs);
	return runs;
}

static void add_past_run_row(struct table *table, const struct past_run *run)
{
	char began[TEXT_TIME_LEN], took[32];
	struct json_doc doc;
	struct err ignored;

	if (json_scan(run->line.p, run->line.len, &doc, &ignored) < 0)
		return;
	text_put_time(began, run->began_ns);
	began[SECONDS_LEN] = 'Z';
	snprintf(took, sizeof(took), "%.1fs",
	         (double)(holder_member_time(&doc, "ended") - run->began_ns) / CLOCK_NS_PER_SEC);
	holder_add_cell(table, &doc, "name");
	holder_add_cell(table, &doc, "host");
	table_add(table, began, SECONDS_LEN + 1);
	table_add_str(table, took);
	holder_add_cell(table, &doc, "status");
}

/* Prints the runs.  Unless `all` is set, only the last run of each job is printed. */
static void show_runs(const struct past_runs *runs, bool all, bool json)
{
	static const char *const heads[] = {"NAME", "HOST", "BEGAN", "TOOK", "STATUS"};
	struct table table = {.columns = COUNT(heads)};
	struct buf line = {0};

	for (size_t i = 0; i < table.columns; i++)
		table_add_str(&table, heads[i]);
	for (size_t i = 0; i < runs->count; i++) {
		const struct past_run *run = &runs->v[i];

		if (!all && i + 1 < runs->count && span_compare(run->name, run[1].name) == 0)
			continue;
		if (json) {
			buf_clear(&line);
			once_show_run(run->line, &line);
			tool_show(line.data, line.len);
			tool_print("\n");
		} else {
			add_past_run_row(&table, run);
		}
	}
	if (!json && runs->count > 0)
		table_print(&table);
	buf_done(&table.cells);
	buf_done(&line);
}

int run_jobs(struct opts *o)
{
	const char *store = NULL;
	const char *name = "";
	struct buf lines = {0};
	struct past_runs runs;
	struct lock_query query;
	bool json = false;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;) {
		if (id == VERB_STORE)
			store = o->arg;
		else if (id == VERB_OWN)
			name = opts_single(o, name[0] != '\0' ? name : NULL);
		else
			json = true;
		if (id == VERB_OWN && name[0] == '\0')
			opts_bad(o, "the name of a job is empty");
	}
	opts_need(o, 0, 0, NULL);
	lock_query_open(store, name, &query);
	if (lock_read_text(query.lock, LOCK_RUNS, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &e) <
	    0)
		tool_fail(&e);
	progress_clear();
	lock_query_close(&query);
	runs = sort_runs(&lines);
	show_runs(&runs, name[0] != '\0', json);
	free(runs.v);
	buf_done(&lines);
	return name[0] != '\0' && runs.count == 0 ? TOOL_NO : TOOL_OK;
}

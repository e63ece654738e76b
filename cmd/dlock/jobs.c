/*
 * jobs: the verb `dlock jobs`, which lists where and when the jobs of --once ran, and how they
 * ended.
 */
#include <stdio.h>
#include <stdlib.h>

#include "dlock/once.h"
#include "os/clock.h"
#include "query.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "verbs.h"

struct past_run {
	struct json_value line;
	struct span name; /* The JSON string, without its quotes. */
	int64_t began_ns;
};

static int compare_runs(const void *a, const void *b)
{
	const struct past_run *x = a;
	const struct past_run *y = b;
	int c = span_compare(x->name, y->name);

	return c != 0 ? c : (x->began_ns > y->began_ns) - (x->began_ns < y->began_ns);
}

static void add_past_run_row(struct table *table, const struct past_run *run)
{
	char took[32];

	snprintf(took, sizeof(took), "%.1fs",
	         (double)(holder_member_time(&run->line, "ended") - run->began_ns) /
	             CLOCK_NS_PER_SEC);
	holder_add_cell(table, &run->line, "name");
	holder_add_cell(table, &run->line, "host");
	holder_add_time_cell(table, &run->line, "began");
	table_add_str(table, took);
	holder_add_cell(table, &run->line, "status");
}

/*
 * Prints the runs of a history by name and then by start time, and returns their number.  Unless
 * `all` is set, only the last run of each job is printed.
 */
static size_t show_runs(struct span lines, bool all, bool json)
{
	struct past_run *runs = tool_alloc(count_complete_lines(lines) + 1, sizeof(*runs));
	struct table table = {0};
	struct buf text = {0};
	size_t count = 0;

	for (struct span line; next_complete_line(&lines, &line);) {
		const struct json_value run = parse_store_line(line);
		const struct json_value name = json_each_find(&run, "name");

		if (name.type == JSON_STRING)
			runs[count++] = (struct past_run){
			    run, {name.p + 1, name.len - 2}, holder_member_time(&run, "began")};
	}
	qsort(runs, count, sizeof(*runs), compare_runs);
	for (const struct past_run *run = runs; run < runs + count; run++) {
		if (!all && run + 1 < runs + count && span_is(run->name, run[1].name))
			continue;
		if (json) {
			once_show_run((struct span){run->line.p, run->line.len}, &text);
			out_line(&text, '\n');
		} else {
			add_past_run_row(&table, run);
		}
	}
	print_verb_table(&table, "NAME HOST BEGAN TOOK STATUS");
	buf_done(&text);
	free(runs);
	return count;
}

int run_jobs(struct opts *o)
{
	const char *store = NULL;
	const char *name = "";
	struct buf lines = {0};
	size_t count;
	struct lock_query query;
	bool json = false;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;) {
		if (id == VERB_STORE)
			store = o->arg;
		else if (id == VERB_TEXT)
			name = opts_single(o, name[0] != '\0' ? name : NULL);
		else
			json = true;
		if (id == VERB_TEXT && name[0] == '\0')
			opts_bad(o, "the name of a job is empty");
	}
	opts_need(o, 0, 0, NULL);
	lock_query_open(store, name, &query);
	if (lock_read_text(query.lock, LOCK_RUNS, &lines, lock_reply_deadline(), &e) < 0)
		tool_fail(&e);
	progress_clear();
	lock_query_close(&query);
	count = show_runs(buf_span(&lines), name[0] != '\0', json);
	buf_done(&lines);
	return name[0] != '\0' && count == 0 ? TOOL_NO : TOOL_OK;
}

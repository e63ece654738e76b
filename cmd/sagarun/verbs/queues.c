/* queues: the verb `queues`, which prints a row for each name of jobs. */
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "job/job.h"
#include "os/clock.h"
#include "os/wait.h"
#include "store/catalog.h"
#include "store/failures.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"
#include "verbs/verbs.h"

/* The rate is that of this last period, or of this many last events if they span less time. */
#define RATE_PERIOD_NS  (300 * CLOCK_NS_PER_SEC)
#define RATE_EVENTS_MAX 20000u
#define REFRESH_MS      1000

const struct opt queues_options[] = {
    {'f', "follow", NULL, NULL, "refresh the table every second"},
    {0},
};

enum job_count { COUNT_QUEUED, COUNT_RUNNING, COUNT_WAITING, COUNT_FAILED, JOB_COUNTS };

struct queue_row {
	char name[SAGA_NAME_MAX + 1];
	size_t counts[JOB_COUNTS];
	size_t due;         /* Number of queued or waiting jobs that could run now. */
	size_t begun;       /* Number of jobs that began in the period of the rate. */
	int64_t due_ns;     /* Since when the oldest job has been due, or 0 if no job is due. */
	struct buf workers; /* Their names, each followed by a NUL. */
	size_t worker_count;
	double per_minute;
	bool is_paused;
};

struct queue_overview {
	struct saga_store store;
	bool json;
	void *rows; /* The rows by name, for tsearch(3). */
	int64_t now_ns, period_ns;
	struct table table;
};

static int compare_queue_rows(const void *a, const void *b)
{
	return strcmp(((const struct queue_row *)a)->name, ((const struct queue_row *)b)->name);
}

static struct queue_row *find_queue_row(struct queue_overview *v, struct span name)
{
	struct queue_row key = {0};
	struct queue_row **node;

	memcpy(key.name, name.p, name.len < SAGA_NAME_MAX ? name.len : SAGA_NAME_MAX);
	node = tsearch(&key, &v->rows, compare_queue_rows);
	if (node == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	if (*node == &key)
		*node = memcpy(tool_alloc(1, sizeof(key)), &key, sizeof(key));
	return *node;
}

/* ---- Counting. */

static void count_idle_job(const struct queue_overview *v, struct queue_row *row,
                           enum job_count kind, int64_t due_ns)
{
	row->counts[kind]++;
	row->due += due_ns <= v->now_ns;
	if (due_ns <= v->now_ns && (row->due_ns == 0 || due_ns < row->due_ns))
		row->due_ns = due_ns;
}

static void count_job(struct queue_overview *v, const struct saga_journal *j, bool is_open_failure)
{
	struct queue_row *row = find_queue_row(v, span_str(j->job.request.name));
	struct saga_todo todo;

	saga_next(j->saga, v->now_ns, &todo);
	if (todo.action == SAGA_OVER || todo.action == SAGA_STUCK) {
		row->counts[COUNT_FAILED] += is_open_failure || todo.action == SAGA_STUCK;
	} else if (todo.active > 0) {
		row->counts[COUNT_RUNNING]++;
	} else {
		count_idle_job(v, row, todo.action == SAGA_QUEUED ? COUNT_QUEUED : COUNT_WAITING,
		               find_due_time(j));
	}
}

static int count_jobs(struct queue_overview *v)
{
	const struct catalog_entry *x;
	struct queue_row **by_index;
	struct saga_catalog c;

	catalog_open(&c, &v->store, CATALOG_SUMMARY);
	c.skips_queued_jobs = true;
	v->now_ns = evlog_clock_ns(v->store.log);
	by_index = tool_alloc(c.job_names + 1, sizeof(struct queue_row *));
	for (size_t i = 0; i < c.count; i++) {
		if ((x = catalog_get(&c, i, CATALOG_JOB_NAME)) != NULL)
			by_index[x->facts.number] = find_queue_row(v, x->name);
		if ((x = catalog_get(&c, i, CATALOG_FAILURES)) != NULL)
			find_queue_row(v, x->name)->counts[COUNT_FAILED] +=
			    failures_count_removed(v->store.log, x->name.p);
	}
	for (size_t i = 0; i < c.count; i++) {
		const struct saga_journal *j;

		x = catalog_get(&c, i, CATALOG_SAGA);
		if (x != NULL && catalog_is_queued_job(x))
			count_idle_job(v, by_index[x->facts.job_name], COUNT_QUEUED,
			               x->facts.number);
		else if ((j = catalog_read(&c, i)) != NULL && journal_is_job(j))
			count_job(v, j, c.is_open_failure);
	}
	free(by_index);
	catalog_close(&c);
	return c.status;
}

/* The record of a job's end lacks its name, so the rate counts the jobs that begin. */
static void count_begun_job(struct queue_overview *v, const struct frame *f)
{
	const struct span name = saga_find_text(f->data, "saga");
	struct queue_row key = {0};
	struct queue_row **node;

	if (name.len > SAGA_NAME_MAX || saga_find_text(f->data, "worker").len == 0)
		return;
	memcpy(key.name, name.p, name.len);
	/* A name without a row is that of a nested saga. */
	node = tfind(&key, &v->rows, compare_queue_rows);
	if (node != NULL)
		(*node)->begun++;
}

static void count_recent_jobs(struct queue_overview *v)
{
	struct evlog *log = v->store.log;
	const uint64_t last = evlog_durable(log);
	struct job_feed feed;
	struct job_event ev;
	uint64_t first;
	struct err e;

	if (evlog_sequence_at_time(log, (uint64_t)(v->now_ns - RATE_PERIOD_NS), last, &first, &e) <
	    0)
		tool_fail(&e);
	v->period_ns = first + RATE_EVENTS_MAX > last ? RATE_PERIOD_NS : 0;
	job_feed_open(&feed, log, v->period_ns != 0 ? first - 1 : last - RATE_EVENTS_MAX);
	while (job_feed_next(&feed, last, &ev)) {
		if (v->period_ns == 0)
			v->period_ns = v->now_ns - (int64_t)ev.frame.time_ns;
		if (!ev.is_removal && ev.kind == SAGA_BEGUN)
			count_begun_job(v, &ev.frame);
	}
	job_feed_close(&feed);
	if (v->period_ns < CLOCK_NS_PER_SEC)
		v->period_ns = CLOCK_NS_PER_SEC;
}

/* ---- Printing. */

static void print_queue_json(const struct queue_row *q)
{
	static const char *const keys[JOB_COUNTS] = {"queued", "running", "waiting", "failed"};
	struct buf row = {0};

	json_row_str(&row, "name", q->name);
	json_row_bool(&row, "paused", q->is_paused);
	for (size_t i = 0; i < JOB_COUNTS; i++)
		json_row_number(&row, keys[i], q->counts[i]);
	if (q->due_ns != 0)
		json_row_time(&row, "due_since", q->due_ns);
	json_row_key(&row, "per_minute");
	buf_printf(&row, "%.1f", q->per_minute);
	json_row_key(&row, "workers");
	buf_add_char(&row, '[');
	for (const char *worker = NULL; span_next_name(buf_span(&q->workers), &worker);)
		json_row_element(&row, worker);
	buf_add_char(&row, ']');
	json_row_number(&row, "due", q->due);
	json_row_print(&row);
}

static void put_queue_cells(struct queue_overview *v, const struct queue_row *q)
{
	char text[32];

	table_add_str(&v->table, q->name);
	for (size_t i = 0; i < JOB_COUNTS; i++) {
		snprintf(text, sizeof(text), "%zu", q->counts[i]);
		table_add_str(&v->table, text);
	}
	table_add_str(&v->table, q->due_ns != 0 ? format_job_age(v->now_ns - q->due_ns).text : "");
	snprintf(text, sizeof(text), "%.*f", q->per_minute > 0 && q->per_minute < 10,
	         q->per_minute);
	table_add_str(&v->table, text);
	snprintf(text, sizeof(text), "%zu%s", q->worker_count, q->is_paused ? ", paused" : "");
	table_add_str(&v->table, text);
}

/* A name that is no longer used has no row, although the store remembers its last worker. */
static void put_queue_row(struct queue_overview *v, struct queue_row *row)
{
	bool is_used;

	row->per_minute = (double)row->begun * 60 * CLOCK_NS_PER_SEC / (double)v->period_ns;
	row->is_paused = is_job_name_paused(v->store.log, row->name);
	row->worker_count = list_worker_names(&v->store, row->name, &row->workers);
	is_used = row->is_paused || row->begun > 0 || row->worker_count > 0;
	for (size_t i = 0; i < JOB_COUNTS; i++)
		is_used |= row->counts[i] > 0;
	if (is_used && v->json)
		print_queue_json(row);
	else if (is_used)
		put_queue_cells(v, row);
	buf_done(&row->workers);
}

/* twalk(3) passes no argument to its callback. */
static struct queue_overview *walked_overview;

static void visit_queue_row(const void *node, VISIT visit, int depth)
{
	(void)depth;
	if (visit == postorder || visit == leaf)
		put_queue_row(walked_overview, *(struct queue_row *const *)node);
}

/* Fills v->table, or prints JSON.  Returns the exit status for journals that cannot be read. */
static int put_queue_overview(struct queue_overview *v)
{
	static const char *const headings[] = {"NAME",   "QUEUED", "RUNNING", "WAITING",
	                                       "FAILED", "OLDEST", "PER-MIN", "WORKERS"};
	const int status = count_jobs(v);

	(void)find_queue_row(v, span_str(JOB_COMMAND_NAME));
	count_recent_jobs(v);
	v->table.columns = COUNT(headings);
	for (size_t i = 0; !v->json && i < COUNT(headings); i++)
		table_add_str(&v->table, headings[i]);
	walked_overview = v;
	twalk(v->rows, visit_queue_row);
	walked_overview = NULL;
	tdestroy(v->rows, free);
	v->rows = NULL;
	return status;
}

int sagarun_queues(struct opts *o)
{
	struct queue_overview v = {0};
	bool follows = false;
	struct err e;
	int status;

	while (next_verb_option(o) != -1)
		follows = true;
	opts_need(o, 0, 0, NULL);
	v.json = o->json;
	saga_store_open(&v.store, false);
	if (follows)
		evlog_set_outage_policy(v.store.log, -1, warn_of_server_outage);
	for (;;) {
		status = put_queue_overview(&v);
		if (follows && !v.json && tool_is_terminal(STDOUT_FILENO))
			tool_print("\033[H\033[2J");
		if (!v.json)
			table_print(&v.table);
		tool_flush();
		if (!follows)
			break;
		if (wait_ready(NULL, 0, wait_deadline_ms(REFRESH_MS), &e) < 0 ||
		    evlog_refresh(v.store.log, &e) < 0)
			tool_fail(&e);
	}
	saga_store_done(&v.store);
	return status;
}

/* list: the verb `list`, which prints all sagas of a store. */
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "catalog.h"
#include "gc.h"
#include "job/failures.h"
#include "stalled.h"
#include "tool/json_row.h"
#include "tool/out.h"
#include "tool/table.h"

enum { OPT_JSON = OPT_LONG, OPT_STATE, OPT_REMOVED, OPT_SUMMARY };

#define STATES "queued running waiting open undoing stuck committed undone failed"

const struct opt list_options[] = {
    {OPT_STATE, "state", "STATE", STATES, "only those that are " STATES},
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each saga"},
    {OPT_REMOVED, "removed", NULL, NULL, "with --json, also count removed jobs that had failed"},
    /* For `shoal doctor`: with --json, print counts instead of the finished sagas. */
    {OPT_SUMMARY, "summary", NULL, NULL, NULL},
    {0},
};

void list_saga_ids(struct saga_store *store, bool are_jobs, struct buf *ret)
{
	struct saga_catalog c;

	catalog_open(&c, store, CATALOG_SUMMARY);
	for (size_t i = 0; i < c.count; i++) {
		const struct catalog_entry *x = catalog_get(&c, i, CATALOG_SAGA);

		if (x != NULL && x->facts.is_job == are_jobs)
			buf_add(ret, x->name.p, x->name.len + 1);
	}
	catalog_close(&c);
	out_check_memory(ret);
}

bool list_read_saga(struct saga_journal *j, struct evlog *s, const char *id, int *status)
{
	struct err e;
	int r = journal_init(j, s, id, &e);
	bool is_read;

	j->is_brief = true;
	if (r == 0)
		r = journal_read_end(j, &e);
	is_read = r > 0 || (r == 0 && journal_read(j, &e) >= 0);
	if (is_read && j->def != NULL)
		return true;
	journal_done(j);
	if (is_read || e.code == EVLOG_DELETED) /* The saga was removed in the meantime. */
		return false;
	if (!journal_error_is_damage(&e))
		tool_fail(&e);
	tool_warn("skipping saga '%s': %s", id, e.msg);
	*status = TOOL_IOERR;
	return false;
}

struct saga_listing {
	const char *only; /* The argument of --state, or NULL. */
	bool json, has_tables, counts_removed, counts_finished;
	struct table sagas, jobs;
	struct saga_store store;
	struct saga_catalog catalog;
	struct stall_view stalls;
};

/* Adds a saga to its table for a terminal. The names come last, because they may be long. */
static void add_saga_table_row(struct saga_listing *l, const struct saga_journal *j,
                               const char *state)
{
	static const char *const saga_headings[] = {"STATE", "SINCE", "SAGA", "ID"};
	static const char *const job_headings[] = {"STATE", "SINCE", "WORKER", "ID", "JOB"};
	struct table *t = journal_is_job(j) ? &l->jobs : &l->sagas;
	uint16_t step = saga_find_signal_step(j->saga);
	bool is_first = t->cells.len == 0;
	char time[MINUTE_LEN + 1];
	struct buf b = {0};

	for (size_t i = 0; is_first && i < t->columns; i++)
		table_add_str(t, (journal_is_job(j) ? job_headings : saga_headings)[i]);
	format_saga_minute(time, j->saga->last_ns);
	buf_add_str(&b, state);
	if (step != SAGA_NO_STEP)
		buf_printf(&b, " for %s", j->def->steps[step].run.signal);
	table_add(t, b.data, b.len);
	table_add_str(t, time);
	table_add_str(t, journal_is_job(j) ? j->job.worker : j->def->name);
	table_add_str(t, j->id);
	if (journal_is_job(j)) {
		buf_clear(&b);
		buf_printf(&b, "%s ", j->def->name);
		put_job_summary(&b, &j->job.request);
		table_add(t, b.data, b.len);
	}
	buf_done(&b);
}

static const char *find_awaited_signal(const struct saga_journal *j)
{
	const uint16_t step = saga_find_signal_step(j->saga);

	return step != SAGA_NO_STEP ? j->def->steps[step].run.signal : NULL;
}

static void print_saga_line(const struct saga_journal *j, const char *state)
{
	const char *signal = find_awaited_signal(j);
	char time[TEXT_TIME_LEN + 1] = "";
	struct buf b = {0};

	text_put_time(time, j->saga->last_ns);
	buf_printf(&b, "%-30s %-10s %-20s %s", j->id, state, j->def->name, time);
	if (journal_is_job(j)) {
		buf_printf(&b, "  %s  ", j->job.worker[0] != '\0' ? j->job.worker : "-");
		put_job_summary(&b, &j->job.request);
	}
	if (signal != NULL)
		buf_printf(&b, "  sagarun signal %s %s", j->id, signal);
	out_line(&b, '\n');
	buf_done(&b);
}

static void print_saga_json(struct saga_listing *l, const struct saga_journal *j, const char *state)
{
	const int64_t unserved_ns = stall_find_unserved_time(&l->stalls, j);
	const int64_t stalled_ns = saga_stalled_since(&l->stalls, j);
	const char *signal = find_awaited_signal(j);
	struct buf row = {0};

	json_row_str(&row, "id", j->id);
	json_row_str(&row, "saga", j->def->name);
	json_row_str(&row, "state", state);
	json_row_time(&row, "since", j->saga->last_ns);
	if (signal != NULL)
		json_row_str(&row, "signal", signal);
	if (journal_is_job(j))
		put_job_members(&row, j);
	if (unserved_ns != 0)
		json_row_time(&row, "no_worker_since", unserved_ns);
	if (stalled_ns != 0)
		json_row_time(&row, "stalled_since", stalled_ns);
	if (l->catalog.is_open_failure)
		json_row_bool(&row, "failed", true);
	json_row_print(&row);
}

/* Prints {"saga":NAME,KEY:COUNT}, unless the count is 0. */
static void print_count_json(const struct catalog_entry *x, const char *key, int64_t count)
{
	struct buf row = {0};

	if (count == 0)
		return;
	json_row_str(&row, "saga", x->name.p);
	json_row_number(&row, key, count);
	json_row_print(&row);
}

static void list_one_saga(struct saga_listing *l, const struct saga_journal *j)
{
	const char *state = saga_state_name(j->saga);
	const bool has_failed = strcmp(state, "undone") == 0 || strcmp(state, "stuck") == 0;

	if (l->only != NULL && strcmp(l->only, state) != 0 &&
	    !(has_failed && strcmp(l->only, "failed") == 0))
		return;
	if (l->json)
		print_saga_json(l, j, state);
	else if (l->has_tables)
		add_saga_table_row(l, j, state);
	else
		print_saga_line(j, state);
}

static bool needs_finished_sagas(const struct saga_listing *l)
{
	if (l->only == NULL)
		return !l->counts_finished;
	return strcmp(l->only, "committed") == 0 || strcmp(l->only, "undone") == 0 ||
	       strcmp(l->only, "failed") == 0;
}

static void list_catalog(struct saga_listing *l)
{
	struct saga_catalog *c = &l->catalog;
	const struct catalog_entry *x;

	for (size_t i = 0; i < c->count; i++) {
		const struct saga_journal *j = catalog_read(c, i);

		if (j != NULL)
			list_one_saga(l, j);
		if (l->counts_finished && (x = catalog_get(c, i, CATALOG_COMMITTED)) != NULL)
			print_count_json(x, "committed", x->facts.number);
		if (l->counts_finished && (x = catalog_get(c, i, CATALOG_UNDONE)) != NULL)
			print_count_json(x, "undone", x->facts.number);
	}
	for (size_t i = 0; l->counts_removed && i < c->count; i++)
		if ((x = catalog_get(c, i, CATALOG_FAILURES)) != NULL)
			print_count_json(x, "removed",
			                 failures_count_removed(l->store.log, x->name.p));
}

int sagarun_list(struct opts *o)
{
	struct saga_listing l = {.sagas.columns = 4, .jobs.columns = 5, .stalls.store = &l.store};
	const char *store_url = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store_url = o->arg;
		else if (id == OPT_STATE)
			l.only = o->arg;
		else if (id == OPT_REMOVED)
			l.counts_removed = true;
		else if (id == OPT_SUMMARY)
			l.json = l.counts_finished = true;
		else
			l.json = true;
	opts_need(o, 0, 0, NULL);
	if (l.only != NULL && (strchr(l.only, ' ') != NULL || strstr(STATES, l.only) == NULL))
		tool_usage("'%s' is not a state; use one of: " STATES, l.only);
	if (l.counts_removed && !l.json)
		tool_usage("--removed needs --json");
	l.has_tables = tool_is_terminal(STDOUT_FILENO);
	saga_store_open(&l.store, store_url, false);
	catalog_open(&l.catalog, &l.store,
	             needs_finished_sagas(&l) ? CATALOG_COMPLETE : CATALOG_SUMMARY);
	list_catalog(&l);
	if (l.sagas.cells.len > 0) {
		table_print(&l.sagas);
		tool_print(l.jobs.cells.len > 0 ? "\n" : "");
	}
	if (l.jobs.cells.len > 0)
		table_print(&l.jobs);
	stall_view_done(&l.stalls);
	catalog_close(&l.catalog);
	saga_store_done(&l.store);
	return l.catalog.status;
}

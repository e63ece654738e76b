/* list: the verb `list`, which prints all sagas of a store. */
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "base/utf8_cut.h"
#include "manage/later_runs.h"
#include "manage/selection.h"
#include "manage/stalled.h"
#include "os/wait.h"
#include "store/catalog.h"
#include "store/failures.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"
#include "verbs/verbs.h"

enum { OPT_JSON = OPT_LONG, OPT_REMOVED, OPT_SUMMARY };

/* The width of the columns before a job's id, and the least width of the last column. */
#define JOB_ROW_WIDTH   (sizeof("committed  100m ago    ") - 1)
#define JOB_SUMMARY_MIN 16u
#define ELLIPSIS_LEN    3u

const struct opt list_options[] = {
    SELECTION_OPTIONS,
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each saga"},
    {OPT_REMOVED, "removed", NULL, NULL, "with --json, also count removed jobs that had failed"},
    /* For `shoal doctor`: with --json, print counts instead of the finished sagas. */
    {OPT_SUMMARY, "summary", NULL, NULL, NULL},
    {0},
};

struct saga_listing {
	struct saga_selection selection;
	bool json, has_table, counts_removed, counts_finished;
	struct table table;
	struct saga_store store;
	struct saga_catalog catalog;
	struct stall_view stalls;
};

static const char *find_awaited_signal(const struct saga_journal *j)
{
	const uint16_t step = saga_find_signal_step(j->saga);

	return step != SAGA_NO_STEP ? j->def->steps[step].run.signal : NULL;
}

/* Shows when the saga is due, or else when it last changed.  A job's arguments are cut to fit. */
static void add_saga_table_row(struct table *t, const struct saga_journal *j, const char *state)
{
	static const char *const headings[] = {"STATE", "WHEN", "ID", "NAME"};
	const char *signal = find_awaited_signal(j);
	const int64_t now_ns = evlog_clock_ns(j->store), due_ns = find_due_time(j);
	const size_t used = JOB_ROW_WIDTH + strlen(j->id), width = table_terminal_width();
	const size_t room = width > used + JOB_SUMMARY_MIN ? width - used : JOB_SUMMARY_MIN;
	struct buf b = {0};

	for (size_t i = 0, count = t->cells.len == 0 ? t->columns : 0; i < count; i++)
		table_add_str(t, headings[i]);
	buf_printf(&b, "%s%s%s", state, signal != NULL ? " for " : "",
	           signal != NULL ? signal : "");
	table_add(t, b.data, b.len);
	buf_clear(&b);
	if (due_ns > now_ns && due_ns != INT64_MAX)
		buf_printf(&b, "in %s", format_job_age(due_ns - now_ns).text);
	else
		buf_printf(&b, "%s ago", format_job_age(now_ns - j->saga->last_ns).text);
	table_add(t, b.data, b.len);
	table_add_str(t, j->id);
	buf_clear(&b);
	buf_printf(&b, "%s%s", j->def->name, journal_is_job(j) ? " " : "");
	put_job_summary(&b, &j->job.request);
	if (journal_is_job(j) && b.len > room) {
		/* Paths and URLs usually differ at their ends. */
		const size_t wanted = strlen(j->def->name) + 1 + (room - JOB_SUMMARY_MIN) / 6;
		const size_t head =
		    utf8_head(buf_span(&b), wanted < room / 2 ? wanted : room / 2).len;
		const struct span tail = utf8_tail(buf_span(&b), room - head - ELLIPSIS_LEN);

		memset(b.data + head, '.', ELLIPSIS_LEN);
		memmove(b.data + head + ELLIPSIS_LEN, tail.p, tail.len);
		b.len = head + ELLIPSIS_LEN + tail.len;
	}
	table_add(t, b.data, b.len);
	buf_done(&b);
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

/* Adds the step at which the saga is stuck, waits or runs, and the status of its last failure. */
static void put_blocked_step(struct buf *row, const struct saga *s)
{
	size_t at = saga_find_stuck_step(s);

	if (at == SAGA_NO_STEP)
		at = saga_find_signal_step(s);
	for (size_t i = 0; at == SAGA_NO_STEP && i < s->def->count; i++)
		if (s->steps[i].state == SAGA_STEP_WAITING ||
		    s->steps[i].state == SAGA_STEP_SCHEDULED ||
		    s->steps[i].state == SAGA_STEP_ACTIVE)
			at = i;
	if (at == SAGA_NO_STEP)
		return;
	json_row_str(row, "step", s->def->steps[at].name);
	if (s->steps[at].phase == SAGA_UNDO)
		json_row_bool(row, "undo", true);
	if (s->steps[at].why == SAGA_EXIT && s->steps[at].status > 0)
		json_row_number(row, "exit", (uint64_t)s->steps[at].status);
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
	else if (l->counts_finished && saga_has_hung_step(j))
		json_row_bool(&row, "hung", true);
	if (l->selection.has_ids ? failure_is_open(j) : l->catalog.is_open_failure)
		json_row_bool(&row, "failed", true);
	if (l->counts_finished)
		put_blocked_step(&row, j->saga);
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

static void list_one_saga(void *arg, struct saga_journal *j)
{
	const char *state = saga_status_words[find_listed_status(j)];
	struct saga_listing *l = arg;

	if (l->json)
		print_saga_json(l, j, state);
	else if (l->has_table)
		add_saga_table_row(&l->table, j, state);
	else
		print_saga_line(j, state);
}

static bool needs_finished_sagas(const struct saga_listing *l)
{
	return l->selection.states == 0 ? !l->counts_finished
	                                : selection_needs_finished_sagas(&l->selection);
}

/* Returns the exit status for journals that cannot be read. */
static int list_catalog(struct saga_listing *l)
{
	struct saga_catalog *c = &l->catalog;
	const struct catalog_entry *x;

	catalog_open(c, &l->store, needs_finished_sagas(l) ? CATALOG_COMPLETE : CATALOG_SUMMARY);
	for (size_t i = 0; i < c->count; i++) {
		struct saga_journal *j = catalog_read(c, i);

		if (j != NULL && selection_matches(&l->selection, j))
			list_one_saga(l, j);
		if (l->counts_finished && (x = catalog_get(c, i, CATALOG_COMMITTED)) != NULL)
			print_count_json(x, "committed", x->facts.number);
		if (l->counts_finished && (x = catalog_get(c, i, CATALOG_UNDONE)) != NULL)
			print_count_json(x, "undone", x->facts.number);
	}
	for (size_t i = 0; l->counts_removed && i < c->count; i++)
		if ((x = catalog_get(c, i, CATALOG_FAILURES)) != NULL &&
		    (l->selection.name == NULL || strcmp(l->selection.name, x->name.p) == 0))
			print_count_json(x, "removed",
			                 failures_count_removed(l->store.log, x->name.p));
	catalog_close(c);
	return c->status;
}

int sagarun_list(struct opts *o)
{
	struct saga_listing l = {.table.columns = 4, .stalls.store = &l.store};
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_REMOVED)
			l.counts_removed = true;
		else if (id == OPT_SUMMARY)
			l.json = l.counts_finished = true;
		else if (!selection_parse_option(&l.selection, o, id))
			l.json = true;
	selection_add_operands(&l.selection, o, WAIT_FOREVER);
	if (l.counts_removed && !l.json)
		tool_usage("--removed needs --json");
	l.has_table = tool_is_terminal(STDOUT_FILENO);
	saga_store_open(&l.store, false);
	selection_expand_operands(&l.selection, o, l.store.log);
	status = l.selection.has_ids ? selection_each(&l.selection, &l.store, list_one_saga, &l)
	                             : list_catalog(&l);
	if (l.table.cells.len > 0)
		table_print(&l.table);
	stall_view_done(&l.stalls);
	selection_done(&l.selection);
	saga_store_done(&l.store);
	return status;
}

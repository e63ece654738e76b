/*
 * status: the verbs `dlock who` and `dlock ls`, which list holders and waiters as a table or as
 * lines of JSON.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/count.h"
#include "dlock/admin.h"
#include "holder.h"
#include "os/clock.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "processes.h"
#include "query.h"
#include "target.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/report/table.h"
#include "verbs.h"

/* Length of a timestamp such as 2026-12-18T05:31:18.123456Z up to its whole seconds. */
#define SECONDS_LEN 19

/* The waiters of each lock need a request of their own, which must not delay a long listing. */
#define COUNT_WAITERS_MS 2000

/* Adds the SINCE cell without the fraction of a second, which only --json shows. */
static void add_since_cell(struct table *table, const struct json_doc *doc)
{
	struct buf text = {0};

	holder_member_text(doc, "since", &text);
	if (text.len > SECONDS_LEN && text.data[SECONDS_LEN] == '.') {
		text.len = SECONDS_LEN;
		buf_add_char(&text, 'Z');
	}
	table_add(table, text.data, text.len);
	buf_done(&text);
}

static void add_time_left_cell(struct table *table, const struct json_doc *doc)
{
	const struct json_value *value = json_find(doc, "left_ms");
	struct buf text = {0};
	struct err ignored;
	uint64_t ms;

	if (value != NULL && json_get_u64(value, &ms, &ignored) == 0)
		buf_printf(&text, "%" PRIu64 ".%" PRIu64 "s", ms / 1000, ms % 1000 / 100);
	else if (json_find(doc, "overdue") != NULL)
		buf_add_str(&text, "overdue");
	table_add(table, text.data, text.len);
	buf_done(&text);
}

static void add_holders_header(struct table *table, const char *first)
{
	static const char *const heads[] = {"TOKEN", "HOST", "PID", "SINCE", "LEFT", "COMMAND"};

	table->columns = 1 + COUNT(heads);
	table_add_str(table, first);
	for (size_t i = 0; i < COUNT(heads); i++)
		table_add_str(table, heads[i]);
}

/*
 * Adds the row of a holder or waiter.  Its first cell is `first`, or the lock's name if `first` is
 * NULL.
 */
static void add_holder_row(struct table *table, const char *first, struct span line)
{
	struct json_doc doc;
	struct err ignored;

	if (json_scan(line.p, line.len, &doc, &ignored) == 0) {
		if (first != NULL)
			table_add_str(table, first);
		else
			holder_add_cell(table, &doc, "name");
		holder_add_cell(table, &doc, "token");
		holder_add_cell(table, &doc, "host");
		holder_add_cell(table, &doc,
		                json_find(&doc, "kept_by") != NULL ? "kept_by" : "pid");
		add_since_cell(table, &doc);
		add_time_left_cell(table, &doc);
		holder_add_cell(table, &doc, "command");
	}
}

/* Prints the JSON object in `line` with "state" added as its first member. */
static void print_holder_with_state(const char *state, struct span line)
{
	tool_printf("{\"state\":\"%s\"%s", state, line.len > 2 ? "," : "");
	tool_show(line.p + 1, line.len - 1);
	tool_print("\n");
}

static void show_lock_processes(struct table *table, const char *state, const struct buf *lines)
{
	struct holder holder;

	for (struct span rest = buf_span(lines); holder_parse_next(&rest, &holder);)
		if (table != NULL)
			add_holder_row(table, holder.is_overdue ? "overdue" : state, holder.line);
		else
			print_holder_with_state(holder.is_overdue ? "overdue" : state, holder.line);
}

/* Adds the member "kept_by" to the holders whose command has ended. */
static void add_lock_keepers(const struct lock_query *query, struct buf *lines, bool explains)
{
	char label[PROC_LABEL_SIZE];
	struct buf result = {0};
	struct holder holder;

	for (struct span rest = buf_span(lines); holder_parse_next(&rest, &holder);) {
		const pid_t keeper = find_lock_keeper(query, &holder);

		buf_add(&result, holder.line.p, holder.line.len - (keeper != 0));
		if (keeper != 0)
			buf_printf(&result, ",\"kept_by\":%d}", (int)keeper);
		buf_add_char(&result, '\n');
		if (keeper != 0 && explains)
			tool_warn("the command has ended, but %s keeps the lock",
			          proc_stat_label(keeper, label));
	}
	out_check_memory(&result);
	buf_done(lines);
	*lines = result;
}

int run_who(struct opts *o)
{
	const char *store;
	struct buf holders = {0};
	struct buf queue = {0};
	struct table table = {0};
	struct lock_query query;
	const bool json = lock_query_parse_options(o, &store);
	struct err e;
	struct holder holder;
	int waiting, n;

	opts_need(o, 1, 1, "NAME");
	if (o->operands[0][0] == '\0')
		tool_usage("the name of a lock is empty");
	lock_query_open(store, o->operands[0], &query);
	lock_include_overdue(query.lock);
	n = lock_query_holders(&query, &holders);
	add_lock_keepers(&query, &holders, !json);
	waiting = lock_waiters(query.lock, &queue, wait_deadline_ms(REPLY_TIMEOUT_MS), &e);
	if (waiting < 0 && e.code != LOCK_UNSUPPORTED)
		tool_fail(&e);
	lock_query_close(&query);
	add_holders_header(&table, "STATE");
	show_lock_processes(json ? NULL : &table, "holds", &holders);
	show_lock_processes(json ? NULL : &table, "waits", &queue);
	if (!json && (n > 0 || waiting > 0))
		table_print(&table);
	for (struct span rest = buf_span(&holders); holder_parse_next(&rest, &holder);)
		n -= holder.is_overdue;
	buf_done(&table.cells);
	buf_done(&holders);
	buf_done(&queue);
	return n > 0 ? TOOL_OK : TOOL_NO;
}

/* ---- Listing all locks */

struct listed_lock {
	struct buf name;
	struct span line;
	uint64_t token;
};

static int compare_listed_locks(const void *a, const void *b)
{
	const struct listed_lock *x = a;
	const struct listed_lock *y = b;
	const int c = span_compare(buf_span(&x->name), buf_span(&y->name));

	return c != 0 ? c : (x->token < y->token) - (x->token > y->token);
}

/*
 * Sorts the holders by lock name, and then newest first as in lock_holders().  The caller frees the
 * result.
 */
static struct listed_lock *sort_locks(const struct buf *lines, size_t count)
{
	struct listed_lock *entries = tool_alloc(count + 1, sizeof(*entries));
	struct json_doc doc;
	struct span rest = buf_span(lines);
	struct holder holder;
	struct err ignored;

	for (size_t i = 0; i < count && holder_parse_next(&rest, &holder); i++) {
		entries[i].line = holder.line;
		entries[i].token = holder.token;
		if (json_scan(holder.line.p, holder.line.len, &doc, &ignored) == 0)
			holder_member_text(&doc, "name", &entries[i].name);
	}
	qsort(entries, count, sizeof(*entries), compare_listed_locks);
	return entries;
}

/*
 * Returns the number of waiters of a lock, or -1 if it cannot be read before the deadline.
 * *standbys is the number of those waiters that run with --restart.
 */
static int count_lock_waiters(struct lock_query *query, struct span name, int64_t deadline_ns,
                              int *standbys)
{
	char text[LOCK_NAME_MAX + 1];
	struct lock_options options = {.name = text, .owner = ""};
	struct buf lines = {0};
	struct lock *lock;
	struct err ignored;
	struct holder waiter;
	int count;

	*standbys = 0;
	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.p);
	if (clock_mono_ns() >= deadline_ns || lock_check_name(options.name, &ignored) < 0 ||
	    (lock = open_lock_at(&query->target, &options, &ignored)) == NULL)
		return -1;
	count = lock_waiters(lock, &lines, deadline_ns, &ignored);
	for (struct span rest = buf_span(&lines); count > 0 && holder_parse_next(&rest, &waiter);)
		*standbys += waiter.restarts;
	lock_close(lock);
	buf_done(&lines);
	return count;
}

static void print_locks_json(struct lock_query *query, const struct listed_lock *locks, int count)
{
	const int64_t deadline_ns = wait_deadline_ms(COUNT_WAITERS_MS);

	for (int i = 0, waiters = -1, standbys = 0; i < count; i++) {
		if (locks[i].name.len > 0 &&
		    (i == 0 ||
		     span_compare(buf_span(&locks[i].name), buf_span(&locks[i - 1].name)) != 0))
			waiters = count_lock_waiters(query, buf_span(&locks[i].name), deadline_ns,
			                             &standbys);
		tool_show(locks[i].line.p, locks[i].line.len - (waiters >= 0));
		if (standbys > 0)
			tool_printf(",\"standbys\":%d", standbys);
		if (waiters >= 0)
			tool_printf(",\"waiters\":%d}", waiters);
		tool_print("\n");
	}
}

int run_ls(struct opts *o)
{
	const char *store;
	struct buf lines = {0};
	struct table table = {0};
	struct listed_lock *entries;
	struct lock_query query;
	const bool json = lock_query_parse_options(o, &store);
	struct err e;
	int n;

	opts_need(o, 0, 0, NULL);
	lock_query_open(store, "", &query);
	/*
	 * Overdue holders are left out.  A script that waits for a name to leave this list would
	 * otherwise wait forever after a crash.
	 */
	n = lock_list(query.lock, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), &e);
	if (n < 0)
		tool_fail(&e);
	progress_clear();
	entries = sort_locks(&lines, (size_t)n);
	if (json)
		print_locks_json(&query, entries, n);
	lock_query_close(&query);
	add_holders_header(&table, "NAME");
	for (int i = 0; i < n; i++) {
		if (!json)
			add_holder_row(&table, NULL, entries[i].line);
		buf_done(&entries[i].name);
	}
	if (!json && n > 0)
		table_print(&table);
	free(entries);
	buf_done(&table.cells);
	buf_done(&lines);
	return TOOL_OK;
}

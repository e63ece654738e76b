/*
 * status: the verbs `dlock who` and `dlock ls`, which list holders and waiters as a table or as
 * lines of JSON.
 */
#include <stdio.h>
#include <stdlib.h>

#include "dlock/admin.h"
#include "os/clock.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "processes.h"
#include "query.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "verbs.h"

/* The waiters of each lock need a request of their own, which must not delay a long listing. */
#define COUNT_WAITERS_MS 2000

#define HEADINGS "TOKEN HOST PID SINCE LEFT COMMAND"

/* Adds the cells of HEADINGS for a holder or waiter. */
static void add_holder_cells(struct table *table, const struct holder *holder)
{
	const struct json_value *json = &holder->json;
	const uintmax_t left_ms = json_each_u64(json, "left_ms", UINT64_MAX);
	char left[32] = "";

	if (left_ms != UINT64_MAX)
		snprintf(left, sizeof(left), "%ju.%jus", left_ms / 1000, left_ms % 1000 / 100);
	holder_add_cell(table, json, "token");
	holder_add_cell(table, json, "host");
	holder_add_cell(table, json, holder_member_pid(json, "kept_by") != 0 ? "kept_by" : "pid");
	holder_add_time_cell(table, json, "since");
	table_add_str(table, holder->is_overdue ? "overdue" : left);
	holder_add_cell(table, json, "command");
}

/*
 * Adds the processes to the table, or prints them as JSON with "state" as the first member if
 * `table` is NULL.  Returns true if any of them is not overdue.
 */
static bool show_lock_processes(struct table *table, const char *usual_state, struct span lines)
{
	bool is_any_alive = false;

	for (struct holder holder; holder_parse_next(&lines, &holder);) {
		const char *state = holder.is_overdue ? "overdue" : usual_state;

		is_any_alive |= !holder.is_overdue;
		if (table != NULL) {
			table_add_str(table, state);
			add_holder_cells(table, &holder);
			continue;
		}
		tool_printf("{\"state\":\"%s\"%s", state, holder.line.len > 2 ? "," : "");
		tool_show(holder.line.p + 1, holder.line.len - 1);
		tool_print("\n");
	}
	return is_any_alive;
}

/* Appends the holders to *ret, with the member "kept_by" for those whose command has ended. */
static void read_holders_with_keepers(struct lock_query *query, bool explains, struct buf *ret)
{
	char label[PROC_LABEL_SIZE];
	struct holder holder;

	for (struct span rest = lock_query_holders(query); holder_parse_next(&rest, &holder);) {
		const pid_t keeper = find_lock_keeper(query, &holder);

		buf_add(ret, holder.line.p, holder.line.len - (keeper != 0));
		if (keeper != 0)
			buf_printf(ret, ",\"kept_by\":%d}", (int)keeper);
		buf_add_char(ret, '\n');
		if (keeper != 0 && explains)
			tool_warn("the command has ended, but %s keeps the lock",
			          proc_stat_label(keeper, label));
	}
	out_check_memory(ret);
}

int run_who(struct opts *o)
{
	const struct verb_options given = parse_verb_options(o);
	struct buf holders = {0};
	struct buf queue = {0};
	struct table table = {0};
	struct lock_query query;
	struct err e;
	bool is_held;

	lock_query_open(given.store, need_lock_name(o), &query);
	query.lock->options.lists_overdue = true;
	read_holders_with_keepers(&query, !given.json, &holders);
	if (lock_waiters(query.lock, &queue, lock_reply_deadline(), &e) < 0 &&
	    e.code != LOCK_UNSUPPORTED)
		tool_fail(&e);
	lock_query_close(&query);
	is_held = show_lock_processes(given.json ? NULL : &table, "holds", buf_span(&holders));
	(void)show_lock_processes(given.json ? NULL : &table, "waits", buf_span(&queue));
	print_verb_table(&table, "STATE " HEADINGS);
	buf_done(&holders);
	buf_done(&queue);
	return is_held ? TOOL_OK : TOOL_NO;
}

/* ---- Listing all locks */

struct listed_lock {
	char name[LOCK_NAME_MAX + 2]; /* The extra byte keeps a name that is too long invalid. */
	struct holder holder;
};

static int compare_listed_locks(const void *a, const void *b)
{
	const struct listed_lock *x = a;
	const struct listed_lock *y = b;
	const int c = strcmp(x->name, y->name);

	return c != 0 ? c
	              : (x->holder.token < y->holder.token) - (x->holder.token > y->holder.token);
}

/*
 * Sorts the holders by lock name, and then newest first as in lock_holders().  The caller frees the
 * result.
 */
static struct listed_lock *sort_locks(struct span lines, size_t count)
{
	struct listed_lock *entries = tool_alloc(count + 1, sizeof(*entries));
	struct buf name = {0};

	for (size_t i = 0; i < count && holder_parse_next(&lines, &entries[i].holder); i++) {
		buf_clear(&name);
		if (json_each_text(&entries[i].holder.json, "name", &name) && name.len > 0)
			snprintf(entries[i].name, sizeof(entries[i].name), "%.*s", (int)name.len,
			         name.data);
	}
	buf_done(&name);
	qsort(entries, count, sizeof(*entries), compare_listed_locks);
	return entries;
}

/*
 * Returns the number of waiters of a lock, or -1 if it cannot be read before the deadline.
 * *standbys is the number of those waiters that run with --restart.
 */
static int count_lock_waiters(struct lock_query *query, const char *name, int64_t deadline_ns,
                              int *standbys)
{
	const struct lock_options options = {.name = name, .owner = ""};
	struct buf lines = {0};
	struct lock *lock;
	struct err ignored;
	struct holder waiter;
	int count;

	*standbys = 0;
	if (clock_mono_ns() >= deadline_ns || lock_check_name(options.name, &ignored) < 0 ||
	    (lock = open_lock_at(&query->target, &options, &ignored)) == NULL)
		return -1;
	count = lock_waiters(lock, &lines, deadline_ns, &ignored);
	for (struct span rest = buf_span(&lines); count > 0 && holder_parse_next(&rest, &waiter);)
		*standbys += json_each_find(&waiter.json, "restart").type != JSON_NONE;
	lock_close(lock);
	buf_done(&lines);
	return count;
}

static void print_locks_json(struct lock_query *query, const struct listed_lock *locks, int count)
{
	const int64_t deadline_ns = wait_deadline_ms(COUNT_WAITERS_MS);

	for (int i = 0, waiters = -1, standbys = 0; i < count; i++) {
		if (i == 0 || strcmp(locks[i].name, locks[i - 1].name) != 0)
			waiters = count_lock_waiters(query, locks[i].name, deadline_ns, &standbys);
		tool_show(locks[i].holder.line.p, locks[i].holder.line.len - (waiters >= 0));
		if (standbys > 0)
			tool_printf(",\"standbys\":%d", standbys);
		if (waiters >= 0)
			tool_printf(",\"waiters\":%d}", waiters);
		tool_print("\n");
	}
}

int run_ls(struct opts *o)
{
	const struct verb_options given = parse_verb_options(o);
	struct buf lines = {0};
	struct table table = {0};
	struct listed_lock *entries;
	struct lock_query query;
	struct err e;
	int n;

	opts_need(o, 0, 0, NULL);
	lock_query_open(given.store, "", &query);
	/*
	 * Overdue holders are left out.  A script that waits for a name to leave this list would
	 * otherwise wait forever after a crash.
	 */
	n = lock_list(query.lock, &lines, lock_reply_deadline(), &e);
	if (n < 0)
		tool_fail(&e);
	progress_clear();
	entries = sort_locks(buf_span(&lines), (size_t)n);
	if (given.json)
		print_locks_json(&query, entries, n);
	lock_query_close(&query);
	for (int i = 0; !given.json && i < n; i++) {
		table_add_str(&table, entries[i].name);
		add_holder_cells(&table, &entries[i].holder);
	}
	print_verb_table(&table, "NAME " HEADINGS);
	free(entries);
	buf_done(&lines);
	return TOOL_OK;
}

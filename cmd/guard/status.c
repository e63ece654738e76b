/*
 * status: the verb `status`, which lists all breakers, bulkheads, rate limits and retry budgets
 * from their stores.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/count.h"
#include "base/deadline.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/url/percent.h"
#include "breaker.h"
#include "bulkhead.h"
#include "dlock/admin.h"
#include "guard/budget.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/report/table.h"

enum { OPT_JSON = OPT_LONG, OPT_LIMITS };

struct status_view {
	/* The operands are the names to show.  Without operands, all names are shown. */
	const struct opts *o;
	bool *found; /* For each operand, whether a guard of that name was found. */
	/* The distinct operands, sorted and NUL-terminated.  Redis is asked only for these. */
	struct buf wanted;
	bool json;
	struct table table;
	size_t shown;
	int status; /* The exit status. */
};

static bool is_requested_guard(struct status_view *v, const char *name)
{
	bool wanted = v->o->operand_count == 0;

	for (int i = 0; i < v->o->operand_count; i++)
		if (strcmp(v->o->operands[i], name) == 0)
			wanted = v->found[i] = true;
	return wanted;
}

/*
 * Warns that a store cannot be read and sets the exit status.  The guards in other stores are still
 * listed.
 */
static void report_unreadable_store(struct status_view *v, const char *what, const struct err *e)
{
	tool_warn("%s: %s", what, e->msg);
	v->status = tool_status_of(e);
}

/* ---- One line of output */

struct status_line {
	const char *guard, *name, *state;
	int64_t wait_ns;
	struct buf details; /* Text of the DETAILS column. */
	/* The unfinished JSON object for --json, which also contains the fields above. */
	struct buf members;
};

static void add_common_guard_json(struct status_line *l)
{
	buf_add_char(&l->members, '{');
	json_add_str(&l->members, "guard", l->guard);
	json_add_str(&l->members, "name", l->name);
	json_add_str(&l->members, "state", l->state);
	if (l->wait_ns > 0)
		json_add_u64(&l->members, "wait_ms", (uint64_t)(l->wait_ns / CLOCK_NS_PER_MS));
}

/* Prints the line as JSON or adds it to the table, and frees its buffers. */
static void emit_guard_status_line(struct status_view *v, struct status_line *l)
{
	char text[DEADLINE_TEXT_SIZE];

	v->shown++;
	if (v->json) {
		print_guard_json_line(&l->members);
	} else {
		table_add_str(&v->table, l->guard);
		table_add_str(&v->table, l->name);
		table_add_str(&v->table, l->state);
		table_add_str(&v->table,
		              l->wait_ns > 0 ? deadline_format_wait(l->wait_ns, text) : "");
		table_add(&v->table, l->details.data, l->details.len);
	}
	buf_done(&l->details);
	buf_done(&l->members);
}

void print_guard_json_line(struct buf *line)
{
	buf_add_char(line, '}');
	out_line(line, '\n');
	buf_done(line);
}

/* ---- Breakers and budgets */

/* Fails if the whole store has failed. */
static int show_breaker_status(struct status_view *v, struct breaker_store *s, const char *name,
                               struct err *e)
{
	const enum breaker_read found = read_breaker_state(s, name, e);
	struct status_line l = {.guard = "breaker", .name = name};

	if (found != READ_MISSING)
		(void)is_requested_guard(v, name); /* This marks the operand as found. */
	if (found != READ_FOUND)
		return found == READ_STORE_FAILED ? -1 : 0;
	l.state = breaker_state_name(s, &l.wait_ns);
	buf_printf(&l.details, "%ju of %ju call%s failed, %ju refused", (uintmax_t)s->b.failures,
	           (uintmax_t)s->b.calls, s->b.calls == 1 ? "" : "s", (uintmax_t)s->b.refused);
	buf_add_str(&l.members, "{\"guard\":\"breaker\"");
	add_breaker_json_members(&l.members, name, s);
	emit_guard_status_line(v, &l);
	return 0;
}

static void show_all_breakers(struct status_view *v)
{
	struct buf names = {0};
	struct breakers b;
	struct err e;
	int r = 0;

	state_store_find(&b.place, "breaker", NULL, STORE_ANY);
	open_breakers(&b, false);
	if (b.store.is_shared && v->wanted.len > 0)
		buf_add(&names, v->wanted.data, v->wanted.len);
	else if (b.place.dir >= 0 || b.store.is_shared)
		r = breaker_store_list(&b.store, &names, &e);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (b.store.is_shared ? guard_name_check(name, &e) == 0
		                      : is_requested_guard(v, name))
			r = show_breaker_status(v, &b.store, name, &e);
	if (r < 0)
		report_unreadable_store(v, "breaker", &e);
	buf_done(&names);
	close_breakers(&b);
}

static void show_budget_status(struct status_view *v, int dir, const char *name)
{
	struct status_line l = {.guard = "backoff", .name = name};
	struct budget b;

	if (!guard_file_read(dir, name, BUDGET_SUFFIX, &b, sizeof(b)) || !budget_is_valid(&b))
		return;
	l.state = b.left < PERCENT_WHOLE ? "empty" : "free";
	buf_printf(&l.details, "%u %s left", b.left / PERCENT_WHOLE,
	           b.left / PERCENT_WHOLE == 1 ? "retry" : "retries");
	add_common_guard_json(&l);
	json_add_u64(&l.members, "tries", b.left / PERCENT_WHOLE);
	emit_guard_status_line(v, &l);
}

static void show_all_budgets(struct status_view *v)
{
	struct state_store s;
	struct buf names = {0};
	struct err e;

	state_store_find(&s, "backoff", NULL, STORE_DIR);
	if (s.dir >= 0 && guard_file_list(s.dir, BUDGET_SUFFIX, &names, &e) < 0)
		report_unreadable_store(v, "backoff", &e);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (is_requested_guard(v, name))
			show_budget_status(v, s.dir, name);
	buf_done(&names);
	state_store_close(&s);
}

/* ---- Rate limits */

static void show_limit_status(void *arg, const struct rate_turn *t)
{
	struct status_view *v = arg;
	struct status_line l = {.guard = "ratelimit",
	                        .name = t->name,
	                        .state = t->wait_ns > 0 ? "full" : "free",
	                        .wait_ns = t->wait_ns};
	char text[DEADLINE_TEXT_SIZE];

	if (!is_requested_guard(v, t->name))
		return;
	buf_printf(&l.details, "one call per %s, a burst of %u",
	           deadline_format_wait(t->rules.interval_ns, text), t->rules.burst);
	add_common_guard_json(&l);
	json_add_u64_string(&l.members, "interval_ns", (uint64_t)t->rules.interval_ns);
	json_add_u64(&l.members, "burst", t->rules.burst);
	emit_guard_status_line(v, &l);
}

static void show_all_limits(struct status_view *v)
{
	struct rate_store rates = {0};
	struct store_access options;
	struct state_store s;
	struct err e;

	state_store_find(&s, "ratelimit", NULL, STORE_ANY);
	options = state_store_access(&s);
	if (s.dir >= 0 || s.target.url.scheme != URL_FILE) {
		const int r = rate_store_open(&rates, &options, &e);

		rates.wanted = buf_span(&v->wanted);
		if (r < 0 || rate_store_list(&rates, show_limit_status, v,
		                             wait_deadline_ms(STORE_REPLY_MS), &e) < 0)
			report_unreadable_store(v, "ratelimit", &e);
	}
	rate_store_close(&rates);
	state_store_close(&s);
}

/* ---- Bulkheads, which are the dlock locks with a maximum number of holders */

struct bulkhead_usage {
	struct buf name;
	uint64_t capacity, taken;
};

/*
 * Counts one line of lock_list() towards its bulkhead in *list.  Locks without the member "holders"
 * are not bulkheads, and are ignored.
 */
static void count_bulkhead_holder(struct bulkhead_usage **list, size_t *count, const char *p,
                                  size_t len)
{
	struct bulkhead_usage usage = {.taken = 1};
	struct json_doc d;
	struct err e;

	if (json_scan(p, len, &d, &e) < 0)
		return;
	usage.capacity = json_each_u64(&d.value, "holders", 0);
	if (usage.capacity == 0 || !json_each_text(&d.value, "name", &usage.name))
		return;
	buf_add_char(&usage.name, '\0');
	out_check_memory(&usage.name);
	for (size_t i = 0; i < *count; i++)
		if (strcmp((*list)[i].name.data, usage.name.data) == 0) {
			(*list)[i].taken++;
			buf_done(&usage.name);
			return;
		}
	*list = tool_grow_array(*list, *count, *count + 1, sizeof(**list));
	(*list)[(*count)++] = usage;
}

static int query_bulkhead(const struct store_target *t, const char *name, typeof(lock_list) *query,
                          struct buf *ret, struct err *e)
{
	struct lock *l = open_bulkhead_lock(
	    t,
	    &(struct lock_options){
		.name = name, .owner = "", .lists_overdue = true, .holder = span_str("{}")},
	    e);
	int n;

	if (l == NULL)
		return -1;
	n = query(l, ret, wait_deadline_ms(STORE_REPLY_MS), e);
	lock_close(l);
	return n;
}

static void show_bulkhead_status(struct status_view *v, const struct store_target *t,
                                 const struct bulkhead_usage *p)
{
	struct status_line l = {.guard = "bulkhead",
	                        .name = p->name.data,
	                        .state = p->taken < p->capacity ? "free" : "full"};
	struct buf lines = {0};
	struct err ignored;
	int waiters;

	if (!is_requested_guard(v, l.name))
		return;
	waiters = query_bulkhead(t, l.name, lock_waiters, &lines, &ignored);
	waiters = MAX(waiters, 0);
	buf_done(&lines);
	buf_printf(&l.details, "%ju of %ju taken, %d waiting", (uintmax_t)p->taken,
	           (uintmax_t)p->capacity, waiters);
	add_common_guard_json(&l);
	json_add_u64(&l.members, "places", p->capacity);
	json_add_u64(&l.members, "taken", p->taken);
	json_add_u64(&l.members, "waiting", (uint64_t)waiters);
	emit_guard_status_line(v, &l);
}

static void show_all_bulkheads(struct status_view *v)
{
	struct store_target t;
	struct bulkhead_usage *list = NULL;
	struct buf lines = {0};
	size_t count = 0;
	struct err e;
	int n = 0;

	find_bulkhead_store(NULL, &t);
	if (t.url.scheme == URL_REDIS && v->wanted.len > 0) {
		for (const char *name = NULL;
		     n >= 0 && span_next_name(buf_span(&v->wanted), &name);)
			if (lock_check_name(name, &e) == 0)
				n = query_bulkhead(&t, name, lock_holders, &lines, &e);
	} else if (t.url.scheme != URL_FILE || access(t.url.path, F_OK) == 0) {
		n = query_bulkhead(&t, "", lock_list, &lines, &e);
	}
	if (n < 0)
		report_unreadable_store(v, "bulkhead", &e);
	for (struct span rest = buf_span(&lines), line; span_next_line(&rest, &line);)
		count_bulkhead_holder(&list, &count, line.p, line.len);
	for (size_t i = 0; i < count; i++) {
		show_bulkhead_status(v, &t, &list[i]);
		buf_done(&list[i].name);
	}
	free(list);
	buf_done(&lines);
	store_target_done(&t);
}

/* ---- The verb */

int show_guards(const struct opts *o, bool json)
{
	static const char *const heads[] = {"GUARD", "NAME", "STATE", "AGAIN", "DETAILS"};
	struct status_view v = {.o = o, .json = json, .table.columns = COUNT(heads)};

	v.found = tool_alloc((size_t)o->operand_count + 1, sizeof(*v.found));
	for (size_t i = 0; i < v.table.columns; i++)
		table_add_str(&v.table, heads[i]);
	for (int i = 0; i < o->operand_count; i++)
		buf_add(&v.wanted, o->operands[i], strlen(o->operands[i]) + 1);
	buf_sort_names(&v.wanted);
	out_check_memory(&v.wanted);
	show_all_breakers(&v);
	show_all_bulkheads(&v);
	show_all_limits(&v);
	show_all_budgets(&v);
	if (!json && v.shown > 0)
		table_print(&v.table);
	buf_done(&v.table.cells);
	for (int i = 0; i < o->operand_count; i++)
		if (!v.found[i] && v.status == TOOL_OK)
			v.status = TOOL_NO;
	free(v.found);
	buf_done(&v.wanted);
	return v.status;
}

int run_status_verb(struct opts *o)
{
	bool json = false, lists_limits = false;

	for (int id; (id = opts_next(o)) != -1;)
		*(id == OPT_LIMITS ? &lists_limits : &json) = true;
	if (!lists_limits)
		return show_guards(o, json);
	opts_need(o, 0, 0, NULL);
	show_all_limits(&(struct status_view){.o = o, .json = true});
	return TOOL_OK;
}

const struct opt status_verb_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print JSON, one object per line"},
    /* TAB completion gives up at a missing store, so it must not read those of other guards. */
    {OPT_LIMITS, "limits", NULL, NULL, NULL},
    {0},
};

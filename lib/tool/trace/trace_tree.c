#include "tool/trace/trace_tree.h"

#include <stdio.h>
#include <stdlib.h>

#include "os/clock.h"
#include "tool/report/table.h"

#define DEPTH_MAX 50

struct shown_tree {
	const struct trace_log *log;
	/*
	 * The first child and the next sibling of each span, as index plus 1, or 0 if there is
	 * none.
	 */
	uint32_t *first, *next;
	struct table table;
	int64_t now_ns;
};

static void format_span_duration(char room[32], int64_t ns)
{
	long long ms = ns > 0 ? ns / CLOCK_NS_PER_MS : 0;

	if (ms < 1000)
		snprintf(room, 32, "%lld ms", ms);
	else if (ms < 60000)
		snprintf(room, 32, "%lld.%lld s", ms / 1000, ms / 100 % 10);
	else if (ms < 3600000)
		snprintf(room, 32, "%lldm%02llds", ms / 60000, ms / 1000 % 60);
	else
		snprintf(room, 32, "%lldh%02lldm", ms / 3600000, ms / 60000 % 60);
}

static void add_row(struct shown_tree *t, const struct trace_span *s, int depth)
{
	struct buf name = {0};
	char took[32] = "";
	char end[32] = "";

	buf_printf(&name, "%*s%s%s", 2 * depth, "", s->is_event ? "* " : "", s->name);
	if (s->end == TRACE_KILLED)
		snprintf(took, sizeof(took), "unknown");
	else if (!s->is_event)
		format_span_duration(took,
		                     (s->end == TRACE_OPEN ? t->now_ns : s->end_ns) - s->begin_ns);
	if (s->end == TRACE_KILLED)
		snprintf(end, sizeof(end), "killed");
	else if (s->end == TRACE_ENDED && s->kind != TRACE_WORK)
		snprintf(end, sizeof(end), s->status == 0 ? "no reply" : "%d", s->status);
	else if (s->end == TRACE_ENDED)
		snprintf(end, sizeof(end), s->status == 0 ? "ok" : "exit %d", s->status);
	else if (!s->is_event)
		snprintf(end, sizeof(end), "runs");
	t->table.cells.failed |= name.failed;
	table_add(&t->table, name.data, name.len);
	table_add_str(&t->table, took);
	table_add_str(&t->table, end);
	buf_done(&name);
}

static void link_children(struct shown_tree *t)
{
	for (size_t i = t->log->count; i > 0; i--) {
		const struct trace_span *parent =
		    trace_log_find(t->log, t->log->spans[i - 1].parent);

		if (parent == NULL)
			continue;
		t->next[i - 1] = t->first[parent - t->log->spans];
		t->first[parent - t->log->spans] = (uint32_t)i;
	}
}

/*
 * Adds rows for all descendants of a span, including events.  Siblings appear in the order in which
 * they began.
 */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds the depth. */
static void add_descendant_rows(struct shown_tree *t, const struct trace_span *parent, int depth)
{
	for (uint32_t child = t->first[parent - t->log->spans]; child != 0 && depth < DEPTH_MAX;
	     child = t->next[child - 1]) {
		add_row(t, &t->log->spans[child - 1], depth);
		add_descendant_rows(t, &t->log->spans[child - 1], depth + 1);
	}
}

/*
 * Adds the trees of all spans without a parent in this log.  These are roots, and spans whose
 * parent is elsewhere, such as in the client of a request.
 */
static void add_roots(struct shown_tree *t)
{
	for (size_t i = 0; i < t->log->count; i++) {
		const struct trace_span *s = &t->log->spans[i];

		if (trace_log_find(t->log, s->parent) != NULL)
			continue;
		add_row(t, s, 0);
		add_descendant_rows(t, s, 1);
	}
}

void trace_tree_put(struct buf *to, const struct trace_log *log, const char *root)
{
	struct shown_tree t = {.log = log,
	                       .first = calloc(log->count + 1, sizeof(*t.first)),
	                       .next = calloc(log->count + 1, sizeof(*t.next)),
	                       .table = {.columns = 3},
	                       .now_ns = clock_wall_ns()};
	const struct trace_span *top = root != NULL ? trace_log_find(log, root) : NULL;

	to->failed |= t.first == NULL || t.next == NULL;
	if (!to->failed) {
		link_children(&t);
		if (top != NULL)
			add_descendant_rows(&t, top, 0);
		else if (root == NULL)
			add_roots(&t);
		table_put(&t.table, to);
	}
	free(t.first);
	free(t.next);
}

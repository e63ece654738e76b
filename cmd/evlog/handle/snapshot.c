/* snapshot: the verb snapshot, which lists and removes stored states. */
#include "evlog/read/snapshot.h"

#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "evlog.h"
#include "handle.h"
#include "read/read.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "util.h"

const struct opt snapshot_options[] = {
    {OPT_ALL, "all", NULL, NULL, "the snapshots of all streams"},
    {0},
};

struct snapshot_selection {
	struct evlog *s;
	const struct query *q;
	bool remove, json;
	uint64_t count;
	struct buf text; /* The lines to print, each followed by a NUL. */
};

static void add_snapshot_line(struct snapshot_selection *sel, const struct snapshot_info *i)
{
	char time[TEXT_TIME_LEN];

	text_put_time(time, i->time_ns);
	if (sel->json) {
		buf_add_char(&sel->text, '{');
		json_row_text(&sel->text, "stream", i->stream);
		json_row_position(&sel->text, "version", i->version);
		json_row_number(&sel->text, "bytes", i->state_len);
		json_row_str(&sel->text, "program", i->program);
		json_row_time(&sel->text, "time", i->time_ns);
		json_row_end(&sel->text);
	} else {
		buf_add(&sel->text, i->stream.p, i->stream.len);
		buf_printf(&sel->text, "\t%u\t%zu\t%s\t%.*s\n", i->version, i->state_len,
		           i->program, TEXT_TIME_LEN, time);
	}
	buf_add_char(&sel->text, '\0');
}

/*
 * Lists or removes a snapshot if its stream is selected.  `rm --all` also removes files that are
 * not valid snapshots, such as those left by a killed writer.
 */
static int visit_snapshot(const struct snapshot_info *info, void *arg, struct err *e)
{
	struct snapshot_selection *sel = arg;
	bool stray = info->stream.len == 0;

	if (stray ? !sel->remove || sel->q->kind != SELECT_ALL
	          : !query_matches_stream(sel->q, info->stream))
		return 0;
	if (sel->remove && snapshot_remove(sel->s, info->name, e) < 0)
		return -1;
	if (!sel->remove)
		add_snapshot_line(sel, info);
	if (!stray)
		sel->count++;
	return buf_ok(&sel->text, e);
}

/* Parses the subcommand (ls or rm) and the stream selector. */
static void parse_snapshot_operands(struct snapshot_selection *sel, struct query *q,
                                    const struct opts *o)
{
	opts_need(o, 1, q->all ? 1 : 2, "ls or rm");
	sel->json = o->json;
	sel->remove = strcmp(o->operands[0], "rm") == 0;
	if (o->operand_count == 2)
		query_parse_selector(q, o->operands[1]);
	else if (sel->remove && !q->all)
		tool_usage("missing STREAM, PREFIX* or --all");
}

int snapshot_run(struct opts *o)
{
	struct store_option store = {0};
	struct query q;
	struct snapshot_selection sel = {.q = &q};
	struct err e;

	query_init(&q);
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_ALL)
			q.all = true;
		else
			parse_store_option(&store, o, id);
	parse_snapshot_operands(&sel, &q, o);
	sel.s = open_event_store(&store);
	if (snapshot_each(sel.s, visit_snapshot, &sel, &e) < 0)
		tool_fail(&e);
	buf_sort_names(&sel.text);
	out_check_memory(&sel.text);
	for (const char *line = NULL; span_next_name(buf_span(&sel.text), &line);)
		tool_show(line, strlen(line));
	evlog_close(sel.s);
	buf_done(&sel.text);
	return sel.count > 0 ? TOOL_OK : TOOL_NO;
}

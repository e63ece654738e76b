/* export_import: the verbs export and import, which copy events from one store to another. */
#include <stdlib.h>

#include "append.h"
#include "append/move.h"
#include "evlog.h"
#include "evlog/read/parked.h"
#include "evlog/read/retain.h"
#include "interrupt.h"
#include "read/read.h"
#include "saga_journals.h"
#include "store_option.h"
#include "tool/progress.h"
#include "tool/report/json_row.h"

#define COMMIT_LINES 1000u

const struct opt export_options[] = {
    {OPT_ALL, "all", NULL, NULL, "events of all streams (the default)"},
    {OPT_MOVE, "move", NULL, NULL, "the whole store with its cursors, for import --move"},
    {OPT_FROM, "from", "SEQUENCE", NULL, "--move: begin at the head of the new store"},
    {0},
};

const struct opt import_options[] = {
    {OPT_MOVE, "move", NULL, NULL, "read export --move; keep recorded times and cursors"},
    {'q', "quiet", NULL, NULL, "print no receipt"},
    {0},
};

int export_run(struct opts *o)
{
	struct store_option store = {0};
	struct printer p = {.format = PRINT_CE};
	struct query q;
	struct evlog *s;
	bool moves = false;
	uint64_t first = UINT64_MAX;
	int status;

	query_init(&q);
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_MOVE)
			moves = true;
		else if (id == OPT_FROM)
			first = opts_u64(o, 0, FRAME_SEQ_MAX);
		else if (!(id == OPT_ALL && query_parse_option(&q, o, id)))
			parse_store_option(&store, o, id);
	if (moves && o->operand_count > 0)
		tool_usage("--move exports the whole store, so it takes no stream");
	if (!moves && first != UINT64_MAX)
		tool_usage("--from applies only to --move");
	query_parse_operand(&q, o, false);
	s = open_event_store(&store);
	status = moves ? move_export(s, first == UINT64_MAX ? 0 : first)
	               : print_query_results(s, &q, &p);
	evlog_close(s);
	query_done(&q);
	return status;
}

/* A copy that lacks the last events of an erased stream has to erase it at another version. */
static bool is_known_erasure(struct writer *w, const struct event *ev)
{
	struct frame head;
	struct err e;

	return ev->kind == FRAME_DELETED && span_is(ev->data, span_str(FRAME_DELETED_HARD)) &&
	       evlog_stream_head(w->store, ev->stream, evlog_durable(w->store), &head, &e) < 0 &&
	       e.code == EVLOG_DELETED;
}

static void import_event(struct writer *w, struct journald_parser *j, const struct input *in,
                         struct span text)
{
	struct event ev;
	struct err e;
	int r = journald_parse_entry(j, text.p, text.len, &ev, &e);

	if (r == 0)
		r = event_parse(&w->parser, text.p, text.len, &ev, &e);
	if (r < 0) {
		input_explain_error(in, text, &e);
		writer_fail(w, &e);
	}
	if (saga_journal_require_format(w->store, &ev, &e) < 0)
		writer_fail(w, &e);
	/* The rules of another store would expire this store's own events. */
	if (span_is(ev.stream, span_str(RETAIN_STREAM))) {
		w->skipped_rules++;
		return;
	}
	if (is_known_erasure(w, &ev)) {
		w->known++;
		return;
	}
	/*
	 * Compare parked events by id only, because compaction may have masked the data in just one
	 * of the two stores.
	 */
	if (ev.expect.kind == EXPECT_BECOMES && span_is(ev.type, span_str(PARK_TYPE)))
		ev.id_decides = true;
	writer_add(w, &ev, in);
	progress_at(w->count + w->known + writer_pending(w));
	if (writer_pending(w) >= COMMIT_LINES || w->pending_bytes >= COMMIT_BYTES_MAX / 2)
		writer_commit(w);
}

static int import_event_lines(struct writer *w, struct journald_parser *j, struct input *in)
{
	enum input_step step;
	struct span line;
	struct err e;

	do {
		while ((step = input_next(in, &line, &e)) == INPUT_LINE)
			import_event(w, j, in, line);
		if (step == INPUT_BAD)
			writer_fail(w, &e);
		if (writer_pending(w) > 0)
			writer_commit(w);
		writer_flush(w);
	} while (step == INPUT_PAUSE);
	return step == INPUT_END ? TOOL_OK : TOOL_SIGNAL + input_signal();
}

/*
 * Prints a single receipt for the whole import:
 * {"count":3,"known":0,"sequence":"...","durable":true}.
 */
static void print_import_summary(const struct writer *w)
{
	struct buf b = {0};

	if (w->count + w->known + w->skipped_rules == 0)
		return;
	json_row_number(&b, "count", w->count);
	json_row_number(&b, "known", w->known);
	if (w->skipped_rules > 0)
		json_row_number(&b, "skipped_rules", w->skipped_rules);
	json_row_sequence(&b, "sequence", w->last_sequence);
	json_row_bool(&b, "durable", true);
	json_row_print(&b);
}

int import_run(struct opts *o)
{
	struct store_option store = {0};
	struct writer *w = tool_alloc(1, sizeof(*w));
	struct journald_parser journal = {0};
	struct input in;
	bool quiet = false, moves = false;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'q')
			quiet = true;
		else if (id == OPT_MOVE)
			moves = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 0, -1, NULL);
	w->mode = COMMIT_EACH;
	w->parser.form = EVENT_IMPORT;
	w->store = open_event_store_in_mode(&store, OPEN_TO_APPEND);
	writer_init(w);
	input_catch_signals();
	input_open(&in, o->operands);
	in.is_json = in.has_events = true;
	progress_begin("import", "events", 0);
	status = moves ? move_import(w, &in) : import_event_lines(w, &journal, &in);
	progress_clear();
	if (!quiet)
		print_import_summary(w);
	input_close(&in);
	evlog_close(w->store);
	writer_done(w);
	journald_parser_done(&journal);
	free(w);
	return status;
}

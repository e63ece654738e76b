/*
 * append: reads events from lines of input, commits them, and prints receipts.
 *
 * Pending events are committed as soon as no more input is available, and at the latest after 1000
 * lines or 1 MiB.  Each line from a slow pipe is therefore durable immediately, while a fast pipe
 * shares one sync among a thousand lines.  Input that forms a single unit (--atomic, -x, -i, --raw,
 * --batch) is committed only at its end, completely or not at all.
 */
#include <stdlib.h>
#include <string.h>

#include "append.h"
#include "base/json/json_lines.h"
#include "evlog.h"
#include "evlog/event/id_from.h"
#include "interrupt.h"
#include "store_option.h"
#include "util.h"

#define LINES_DEFAULT 1000u
#define BYTES_PLAIN   (1u << 20)

const struct opt append_options[] = {
    {'t', "type", "TYPE", "@type", "type of the events; each line is only the data"},
    {'d', "data", "NAME=TEXT", NULL, "member of the event's data; NAME:=JSON for JSON"},
    {'x', "expect", "VERSION", "any none exists",
     "expected last version of the stream; implies --atomic"},
    {'i', "id", "ID", NULL, "id of the event"},
    {OPT_ID_FROM, "id-from", ".KEY", NULL, "take the id of each event from its data"},
    {'m', "meta", "NAME=VALUE", NULL, "attribute for all events that do not have it"},
    {OPT_EACH, "each", NULL, NULL, "commit after every line"},
    {OPT_COMMIT, "commit", "N", NULL, "commit after N lines (1000)"},
    {OPT_ATOMIC, "atomic", NULL, NULL, "write the whole input as one commit"},
    {OPT_RAW, "raw", NULL, NULL, "write the whole input as the data of one event"},
    {OPT_TEXT, "text", NULL, NULL, "treat each line as plain text"},
    {OPT_ARRAY, "array", NULL, NULL, "treat each element of a JSON array as a line"},
    {OPT_BATCH, "batch", NULL, NULL, "write to the streams that the lines name, in one commit"},
    {OPT_CHECK, "check", "STREAM=VERSION", NULL, "--batch: also check this stream"},
    {'q', "quiet", NULL, NULL, "print no receipts"},
    {0},
};

struct check_option {
	struct span stream;
	struct expect expect;
};

struct append {
	struct store_option store;
	struct writer writer;
	struct input input;
	struct buf data; /* The object from -d, or empty if the events come from the input. */
	bool each, atomic, batch, raw, text, array, expects;
	uint64_t commit; /* Lines per commit (--commit), or 0 if the option was not given. */
	struct check_option checks[COMMIT_CHECKS_MAX];
	size_t check_count;
	/* These members control how the input is split into commits. */
	bool single_commit; /* The whole input is one all-or-nothing commit. */
	/* Maximum lines in a commit.  With single_commit, more lines are an error. */
	size_t lines_max;
	size_t bytes_max;
	size_t bytes; /* Total size of the lines in the current commit. */
};

/* ---- The command line. */

static struct span parse_name_option(const struct opts *o, const char *what)
{
	struct span name = {o->arg, strlen(o->arg)};
	struct err e;

	if (evlog_check_name(what, name.p, name.len, &e) < 0)
		opts_bad(o, "%s", e.msg);
	return name;
}

static void parse_expect_option(const struct opts *o, const char *text, struct expect *ret)
{
	struct err e;

	if (expect_parse(text, strlen(text), ret, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

static void parse_id_from_option(struct event_parser *p, const struct opts *o)
{
	struct err e;

	p->id_from = (struct span){o->arg, strlen(o->arg)};
	if (id_path_check(p->id_from, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

/*
 * Parses the STREAM=VERSION argument of --check.  It is split at the last '=', because only the
 * stream name may contain one.
 */
static void parse_check_option(struct append *a, const struct opts *o)
{
	const char *equals = strrchr(o->arg, '=');
	struct check_option *c = &a->checks[a->check_count];
	struct err e;

	if (equals == NULL)
		opts_bad(o, "'%s' is not STREAM=VERSION", o->arg);
	if (a->check_count == COMMIT_CHECKS_MAX)
		opts_bad(o, "more than %u streams to check", COMMIT_CHECKS_MAX);
	c->stream = (struct span){o->arg, (size_t)(equals - o->arg)};
	if (evlog_check_stream(c->stream.p, c->stream.len, &e) < 0)
		opts_bad(o, "%s", e.msg);
	parse_expect_option(o, equals + 1, &c->expect);
	a->check_count++;
}

static void parse_append_options(struct append *a, struct opts *o)
{
	struct event_parser *p = &a->writer.parser;

	a->writer.receipts = true;
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case 't':
			p->type = parse_name_option(o, "type");
			break;
		case 'd':
			data_parse_option(&a->data, o);
			break;
		case 'x':
			parse_expect_option(o, o->arg, &p->expect);
			a->expects = true;
			break;
		case 'i':
			p->id = parse_name_option(o, "id");
			break;
		case OPT_ID_FROM:
			parse_id_from_option(p, o);
			break;
		case 'm':
			meta_parse_option(p, o);
			break;
		case 'q':
			a->writer.receipts = false;
			break;
		case OPT_EACH:
			a->each = true;
			break;
		case OPT_COMMIT:
			a->commit = opts_u64(o, 1, COMMIT_EVENTS_MAX);
			break;
		case OPT_ATOMIC:
			a->atomic = true;
			break;
		case OPT_RAW:
			a->raw = true;
			break;
		case OPT_TEXT:
			a->text = true;
			break;
		case OPT_ARRAY:
			a->array = true;
			break;
		case OPT_BATCH:
			a->batch = true;
			break;
		case OPT_CHECK:
			parse_check_option(a, o);
			break;
		default:
			parse_store_option(&a->store, o, id);
		}
}

static void reject_option_conflict(bool one, bool other, const char *message)
{
	if (one && other)
		tool_usage("%s", message);
}

static void check_append_options(const struct append *a, bool has_files)
{
	bool splits_commits = a->each || a->commit > 0;

	reject_option_conflict(
	    a->data.len > 0, has_files || a->raw || a->text || a->batch,
	    "-d sets the data and cannot be used with FILE, --raw, --text or --batch");
	reject_option_conflict(a->data.len > 0, a->writer.parser.type.len == 0,
	                       "-d needs a type: -t TYPE");
	reject_option_conflict(a->array, a->data.len > 0 || a->raw || a->text,
	                       "--array reads JSON and cannot be used with -d, --raw or --text");
	reject_option_conflict(a->each, a->commit > 0, "--each and --commit exclude each other");
	reject_option_conflict(
	    splits_commits, a->atomic,
	    "--atomic writes one commit and cannot be used with --each or --commit");
	reject_option_conflict(splits_commits, a->expects,
	                       "-x writes one commit and cannot be used with --each or --commit");
	reject_option_conflict(splits_commits, a->raw,
	                       "--raw writes one event and cannot be used with --each or --commit");
	reject_option_conflict(
	    a->batch, a->expects,
	    "-x cannot be used with --batch; set \"expect\" in each line instead");
	reject_option_conflict(a->batch, a->writer.parser.id.len > 0,
	                       "-i cannot be used with --batch; set \"id\" in each line instead");
	reject_option_conflict(a->batch, a->raw, "--batch and --raw exclude each other");
	reject_option_conflict(!a->batch, a->check_count > 0, "--check requires --batch");
	reject_option_conflict(a->raw, a->writer.parser.type.len == 0,
	                       "--raw needs a type: -t TYPE");
	reject_option_conflict(a->text, a->writer.parser.type.len == 0,
	                       "--text needs a type: -t TYPE");
	reject_option_conflict(a->text, a->raw || a->batch,
	                       "--text cannot be used with --raw or --batch");
	reject_option_conflict(
	    a->writer.parser.id_from.len > 0, a->writer.parser.id.len > 0 || a->text || a->raw,
	    "--id-from reads the id from JSON data and cannot be used with -i, --text or --raw");
}

/*
 * Stream names that begin with '$' are rejected, because they are reserved for the store's own
 * records.
 */
struct span parse_stream_operand(const char *s)
{
	struct span name = require_stream_name(span_str(s));

	if (*s == '$')
		tool_usage("stream '%s': names that begin with '$' are reserved for the store", s);
	return name;
}

/* Derives the input format, the commit mode and the commit limits from the options. */
static void choose_commit_mode(struct append *a)
{
	struct event_parser *p = &a->writer.parser;
	bool splits_commits = a->each || a->commit > 0;

	if (a->batch)
		p->form = EVENT_BATCH;
	else if (a->text)
		p->form = EVENT_TEXT;
	else
		p->form = p->type.len > 0 ? EVENT_DATA : EVENT_OBJECT;
	a->single_commit =
	    a->atomic || a->expects || p->id.len > 0 || (a->batch && !splits_commits);
	a->writer.mode = a->single_commit || a->batch ? COMMIT_ATOMIC : COMMIT_EACH;
	a->writer.sync_immediately = a->each || a->commit == 1;
	a->lines_max = a->commit > 0 ? a->commit : a->each ? 1 : LINES_DEFAULT;
	if (a->single_commit)
		a->lines_max = p->id.len > 0 ? 1 : COMMIT_EVENTS_MAX;
	a->bytes_max = a->writer.mode == COMMIT_ATOMIC ? COMMIT_BYTES_MAX : BYTES_PLAIN;
}

/* ---- Parsing lines and committing them. */

/* The checks of a single commit apply even without events, as does -x. */
static void commit_pending_events(struct append *a)
{
	struct writer *w = &a->writer;
	const struct event_parser *p = &w->parser;
	const bool is_empty = writer_pending(w) == 0;
	struct err e;

	a->bytes = 0;
	if (is_empty && !(a->single_commit && (a->expects || a->check_count > 0)))
		return;
	if (is_empty && a->expects && commit_add_check(w->commit, p->stream, p->expect, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < a->check_count; i++)
		if (commit_add_check(w->commit, a->checks[i].stream, a->checks[i].expect, &e) < 0)
			tool_fail(&e);
	writer_commit(w);
}

/*
 * Exits if an event of `len` bytes would exceed the limits of an atomic commit.  The error message
 * names the offending line.
 */
static void check_atomic_commit_limits(struct append *a, size_t len)
{
	struct err e;

	a->bytes += len + 1;
	if (a->single_commit && writer_pending(&a->writer) == a->lines_max) {
		if (a->writer.parser.id.len > 0)
			err_set(&e, EVLOG_BAD_EVENT,
			        "the input has a second event, but -i sets the id of only one");
		else
			err_set(&e, EVLOG_BAD_EVENT,
			        "more than %u events in one commit; use --commit N to split them",
			        COMMIT_EVENTS_MAX);
	} else if (a->writer.mode == COMMIT_ATOMIC && a->bytes > a->bytes_max) {
		err_set(&e, EVLOG_BAD_EVENT, "more than %zu MiB in one commit", a->bytes_max >> 20);
	} else {
		return;
	}
	input_prefix_error(&a->input, &e);
	writer_fail(&a->writer, &e);
}

/*
 * Returns true if the pending events should be committed now.  After a signal, the lines that were
 * already read go into large commits: no client is waiting for single receipts, and each commit
 * would cost a sync.
 */
static bool is_commit_due(const struct append *a)
{
	size_t lines = a->lines_max;

	if (a->single_commit)
		return false;
	if (input_signal() != 0 && a->writer.mode == COMMIT_EACH && lines < LINES_DEFAULT)
		lines = LINES_DEFAULT;
	return writer_pending(&a->writer) >= lines || a->bytes >= a->bytes_max;
}

/* Some users expect one event for such an array, and most expect one for each record. */
static void refuse_array_of_records(struct append *a, struct span array)
{
	const struct json_value value = {.p = array.p, .len = array.len, .type = JSON_ARRAY};
	struct err e;

	if (json_each_first(&value).type != JSON_OBJECT)
		return;
	err_set(&e, EVLOG_BAD_EVENT,
	        "the data is an array of records; use --array for one event per record, or omit -t "
	        "and write {\"type\":...,\"data\":[...]} for a single event");
	input_prefix_error(&a->input, &e);
	writer_fail(&a->writer, &e);
}

static void suggest_text_option(const struct append *a, struct span line, struct err *e)
{
	const struct err why = *e;

	if (a->input.line == 1 && !a->text && !a->batch && !a->array &&
	    json_lines_is_plain_text(line))
		err_set(e, why.code,
		        "%s; use --text for plain text, or see shoal-cookbook(7) for CSV", why.msg);
}

static void append_parsed_event(struct append *a, struct span text)
{
	struct event_parser *p = &a->writer.parser;
	struct event ev;
	struct err e;

	check_atomic_commit_limits(a, text.len);
	if (event_parse(p, text.p, text.len, &ev, &e) < 0) {
		input_explain_error(&a->input, text, &e);
		suggest_text_option(a, text, &e);
		writer_fail(&a->writer, &e);
	}
	if (p->form == EVENT_DATA && !a->array && *ev.data.p == '[')
		refuse_array_of_records(a, ev.data);
	writer_add(&a->writer, &ev, &a->input);
	p->expect = (struct expect){EXPECT_ANY, 0}; /* -x applies only to the first event. */
	if (is_commit_due(a))
		commit_pending_events(a);
}

static int append_input_lines(struct append *a)
{
	enum input_step step;
	struct span line;
	struct err e;

	do {
		while ((step = input_next(&a->input, &line, &e)) == INPUT_LINE)
			append_parsed_event(a, line);
		if (step == INPUT_BAD)
			writer_fail(&a->writer, &e);
		/* An atomic commit waits for the end of the input, and a signal discards it. */
		if (step == INPUT_END || a->writer.mode == COMMIT_EACH)
			commit_pending_events(a);
		writer_flush(&a->writer);
	} while (step == INPUT_PAUSE);
	return step == INPUT_END ? TOOL_OK : TOOL_SIGNAL + input_signal();
}

/* Appends the event of -d or --raw. */
static int append_single_event(struct append *a)
{
	struct event_parser *p = &a->writer.parser;
	struct event ev;
	struct err e;

	if (a->raw) {
		struct span bytes;
		enum input_step step = input_read_all(&a->input, EVENT_RAW_MAX, &bytes, &e);

		if (step == INPUT_STOP)
			return TOOL_SIGNAL + input_signal();
		if (step == INPUT_BAD || event_from_raw_bytes(p, bytes.p, bytes.len, &ev, &e) < 0)
			tool_fail(&e);
	} else if (event_parse(p, a->data.data, a->data.len, &ev, &e) < 0) {
		tool_fail(&e);
	}
	writer_add(&a->writer, &ev, &a->input);
	writer_commit(&a->writer);
	writer_flush(&a->writer);
	return TOOL_OK;
}

int append_run(struct opts *o)
{
	struct append *a = tool_alloc(1, sizeof(*a));
	int status;

	parse_append_options(a, o);
	check_append_options(a, o->operand_count > 1);
	if (!a->batch) {
		opts_need(o, 1, -1, "STREAM");
		a->writer.parser.stream = parse_stream_operand(o->operands[0]);
	}
	choose_commit_mode(a);
	meta_add_from_env(&a->writer.parser);
	a->store.only_appends = true;
	a->writer.store = open_event_store_in_mode(&a->store, OPEN_TO_APPEND);
	writer_init(&a->writer);
	input_catch_signals();
	input_open(&a->input, o->operands + (a->batch ? 0 : 1));
	a->input.is_json = a->writer.parser.form != EVENT_TEXT;
	a->input.keeps_blank_lines = a->text;
	a->input.splits_arrays = a->array;
	a->input.has_events = !a->array && (a->writer.parser.form == EVENT_OBJECT ||
	                                    a->writer.parser.form == EVENT_BATCH);
	status = a->raw || a->data.len > 0 ? append_single_event(a) : append_input_lines(a);
	input_close(&a->input);
	evlog_close(a->writer.store);
	writer_done(&a->writer);
	buf_done(&a->data);
	free(a);
	return status;
}

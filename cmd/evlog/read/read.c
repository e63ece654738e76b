/*
 * read: the verbs read, which prints the events that existed when it started, and get, which prints
 * one event.
 */
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "evlog.h"
#include "input.h"
#include "os/wait.h"
#include "read.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "util.h"

#define NAMES_AT_ONCE 64 /* Number of stream names that "read -" looks up together. */

/*
 * If a whole write fits into the pipe, evlog formats the next events while the reader works.  Short
 * outputs keep the default size, because Linux limits the total size of a user's pipes.
 */
#define LONG_OUTPUT_EVENTS     4096
#define LONG_OUTPUT_PIPE_BYTES (512 << 10)

const struct opt read_options[] = {
    {OPT_ALL, "all", NULL, NULL, "events of all streams, in the order of the store"},
    {OPT_FROM, "from", "VERSION", NULL, "only from this version of the stream on"},
    {OPT_TO, "to", "VERSION", NULL, "only up to this version of the stream"},
    {OPT_AFTER, "after", "SEQUENCE", NULL, "only events after this sequence"},
    {OPT_SINCE, "since", "TIME", NULL, "only events recorded since then: 2h, or a date"},
    {OPT_UNTIL, "until", "TIME", NULL, "only events recorded before then"},
    {'t', "type", "TYPE", "@type", "only events of this type; can be repeated"},
    {'n', "count", "N", NULL, "print at most N events"},
    {'r', "reverse", NULL, NULL, "print the newest events first"},
    {'o', "output", "FORMAT", "ce data raw tsv batch", "ce (CloudEvents), data, raw, tsv, batch"},
    {'0', NULL, NULL, NULL, "end each event with NUL"},
    {0},
};

const struct opt get_options[] = {
    {'o', "output", "FORMAT", "ce data raw tsv batch", "ce (CloudEvents), data, raw, tsv, batch"},
    {'0', NULL, NULL, NULL, "end the event with NUL"},
    {0},
};

static void print_event_with_progress(const struct frame *f, void *arg)
{
	struct printer *p = arg;

	printer_put(p, f);
	if (p->count == LONG_OUTPUT_EVENTS)
		wait_enlarge_pipe(STDOUT_FILENO, LONG_OUTPUT_PIPE_BYTES);
	progress_at(p->count);
}

static struct scan_options make_print_options(const struct query *q, struct printer *p)
{
	return (struct scan_options){q->limit, q->reverse, print_event_with_progress, p};
}

/* A batch of stream names from stdin, which are looked up together. */
struct stream_name_batch {
	struct buf text;
	struct span name[NAMES_AT_ONCE];
	size_t count;
};

static void add_name_to_batch(struct stream_name_batch *n, const struct input *in, struct span name,
                              struct printer *p)
{
	struct err e;

	if (evlog_check_stream(name.p, name.len, &e) < 0) {
		input_prefix_error(in, &e);
		printer_flush(p);
		tool_fail(&e);
	}
	/* The pointer is set later, because the buffer may move while names are added. */
	n->name[n->count++] = (struct span){NULL, name.len};
	buf_add(&n->text, name.p, name.len);
}

/*
 * Prints the streams of a batch of names and empties the batch.  Returns true if all of the streams
 * exist.
 */
static bool print_name_batch(struct event_search *r, struct stream_name_batch *n, struct printer *p)
{
	struct query one = *r->q;
	const char *at = n->text.data;
	bool all = true;

	out_check_memory(&n->text);
	for (size_t i = 0; i < n->count; at += n->name[i++].len)
		n->name[i].p = at;
	evlog_prefetch(r->s, n->name, n->count);
	one.kind = SELECT_STREAM;
	for (size_t i = 0; i < n->count; i++) {
		one.name = n->name[i];
		if (!select_stream(r, one.name, make_print_options(r->q, p)) &&
		    !query_stream_exists(&one, r->s, r->end))
			all = false;
	}
	n->count = 0;
	buf_clear(&n->text);
	return all;
}

/*
 * Reads stream names from stdin, one per line, and prints their events.  Returns true if all of the
 * streams exist.
 */
static bool print_streams_named_on_stdin(struct event_search *r, struct printer *p)
{
	struct stream_name_batch names = {.count = 0};
	enum input_step step = INPUT_LINE;
	struct input in;
	struct span name;
	struct err e;
	bool all = true;

	input_open(&in, (char *[]){NULL});
	while (step == INPUT_LINE || step == INPUT_PAUSE) {
		step = input_next(&in, &name, &e);
		if (step == INPUT_LINE)
			add_name_to_batch(&names, &in, name, p);
		if ((step != INPUT_LINE || names.count == NAMES_AT_ONCE) &&
		    !print_name_batch(r, &names, p))
			all = false;
		if (step == INPUT_PAUSE)
			printer_flush(p);
	}
	if (step == INPUT_BAD)
		tool_fail(&e);
	buf_done(&names.text);
	input_close(&in);
	return all;
}

int print_query_results(struct evlog *s, const struct query *q, struct printer *p)
{
	struct damage_report damages = {0};
	struct event_search r;
	bool exists;

	event_search_open(&r, s, q, evlog_durable(s), &damages);
	printer_begin(p, s);
	/* On a terminal, the printed events show the progress. */
	if (!tool_is_terminal(STDOUT_FILENO))
		progress_begin("read", "events", 0);
	if (q->kind == SELECT_NAMES)
		exists = print_streams_named_on_stdin(&r, p);
	else if (q->kind == SELECT_STREAM)
		exists = select_stream(&r, q->name, make_print_options(q, p)) ||
		         query_stream_exists(q, s, r.end);
	else
		exists =
		    select_log(&r, make_print_options(q, p)) || query_stream_exists(q, s, r.end);
	progress_clear();
	printer_end(p, exists || q->kind == SELECT_NAMES);
	event_search_close(&r);
	return damage_exit_status(&damages, exists ? TOOL_OK : TOOL_NO);
}

static void parse_read_option(struct query *q, struct printer *p, struct store_option *store,
                              const struct opts *o, int id)
{
	if (query_parse_option(q, o, id) || printer_parse_option(p, o, id))
		return;
	switch (id) {
	case OPT_FROM:
		q->from = (uint32_t)opts_u64(o, 0, UINT32_MAX - 1);
		q->has_versions = true;
		break;
	case OPT_TO:
		q->to = (uint32_t)opts_u64(o, 0, UINT32_MAX - 1);
		q->has_versions = true;
		break;
	case OPT_SINCE:
		q->since_ns = query_parse_time(o);
		q->has_since = true;
		break;
	case OPT_UNTIL:
		q->until_ns = query_parse_time(o);
		q->has_until = true;
		break;
	case 'n':
		q->limit = opts_u64(o, 0, UINT64_MAX - 1);
		break;
	case 'r':
		q->reverse = true;
		break;
	default:
		parse_store_option(store, o, id);
	}
}

int read_verb_run(struct opts *o)
{
	struct store_option store = {0};
	struct printer p = {0};
	struct query q;
	struct evlog *s;
	int status;

	query_init(&q);
	for (int id; (id = opts_next(o)) != -1;)
		parse_read_option(&q, &p, &store, o, id);
	query_parse_operand(&q, o, true);
	if (q.has_versions && q.kind != SELECT_STREAM && q.kind != SELECT_NAMES)
		tool_usage("--from and --to are versions and require a single stream; use --after "
		           "for a sequence");
	s = open_event_store(&store);
	status = print_query_results(s, &q, &p);
	evlog_close(s);
	query_done(&q);
	return status;
}

/* ---- get */

struct event_ref {
	struct span stream; /* The stream name, or empty if the event is given by sequence. */
	uint64_t number;    /* The version within the stream, or the sequence. */
};

/* Parses an operand of the form SEQUENCE or STREAM@VERSION. */
static struct event_ref parse_event_ref(const char *operand)
{
	const char *at = strrchr(operand, '@');
	struct event_ref w = {.stream = {operand, 0}};
	struct err e;

	if (text_u64(at != NULL ? at + 1 : operand, 0, FRAME_SEQ_MAX, &w.number, &e) < 0)
		tool_usage("'%s' is neither a sequence nor STREAM@VERSION", operand);
	if (at != NULL)
		w.stream = require_stream_name((struct span){operand, (size_t)(at - operand)});
	return w;
}

static bool find_referenced_event(struct evlog *s, const struct event_ref *w,
                                  struct damage_report *d, struct frame *f)
{
	uint64_t end = evlog_durable(s);
	uint32_t version = (uint32_t)w->number;
	struct seqs seqs = {0};
	struct err e;
	bool found;
	int r;

	if (w->stream.len == 0)
		return get_event_or_report_damage(d, s, w->number, f);
	if (w->number >= UINT32_MAX)
		return false;
	r = evlog_get_version(s, w->stream, version, end, f, &e);
	if (r < 0 && !is_missing_events_error(&e))
		tool_fail(&e);
	if (r >= 0)
		return r > 0;
	gather_stream_despite_damage(d, s, w->stream, version, version, end, &seqs);
	found = seqs.len > 0 && get_event_or_report_damage(d, s, seqs.v[0], f);
	seqs_done(&seqs);
	return found;
}

int get_run(struct opts *o)
{
	struct store_option store = {0};
	struct printer p = {0};
	struct damage_report damages = {0};
	struct event_ref ref;
	struct evlog *s;
	struct frame f;
	bool found;

	for (int id; (id = opts_next(o)) != -1;)
		if (!printer_parse_option(&p, o, id))
			parse_store_option(&store, o, id);
	opts_need(o, 1, 1, "SEQUENCE or STREAM@VERSION");
	ref = parse_event_ref(o->operands[0]);
	s = open_event_store(&store);
	found = find_referenced_event(s, &ref, &damages, &f);
	printer_begin(&p, s);
	if (found)
		printer_put(&p, &f);
	printer_end(&p, found);
	evlog_close(s);
	return damage_exit_status(&damages, found ? TOOL_OK : TOOL_NO);
}

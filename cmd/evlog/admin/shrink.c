/* shrink: the verbs that remove events from a store: rm, retain and compact. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "append/append.h"
#include "evlog.h"
#include "evlog/read/retain.h"
#include "evlog/read/snapshot.h"
#include "evlog/shrink/shrink.h"
#include "handle/handled.h"
#include "read/read.h"
#include "saga_journals.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "util.h"

const struct opt rm_options[] = {
    {OPT_HARD, "hard", NULL, NULL, "delete it permanently, and refuse later appends"},
    {'x', "expect", "VERSION", "any exists", "only if this is its last version"},
    {'q', "quiet", NULL, NULL, "print no receipt"},
    {0},
};

const struct opt retain_options[] = {
    {OPT_MAX_AGE, "max-age", "DURATION", NULL, "keep events that were recorded within this time"},
    {OPT_MAX_COUNT, "max-count", "N", NULL, "keep the newest N events of each stream"},
    {OPT_BEFORE, "before", "VERSION", NULL, "keep no events before this version"},
    {OPT_NONE, "none", NULL, NULL, "remove the rule, and keep all events"},
    {0},
};

const struct opt compact_options[] = {
    {OPT_DRY_RUN, "dry-run", NULL, NULL, "only print what would be removed"},
    {OPT_FORCE, "force", NULL, NULL, "also remove events that consumers still need"},
    {'q', "quiet", NULL, NULL, "print no total"},
    {0},
};

/* ---- Events that evlog writes itself.  They get an id and attributes like any other event. */

enum deletion { DELETES_NOTHING, DELETES_SOFT, DELETES_HARD };

static void write_system_event(struct writer *w, const char *type, struct span data,
                               enum deletion d)
{
	static const struct input none;
	struct event ev;
	struct err e;

	w->mode = COMMIT_ATOMIC;
	w->parser.form = EVENT_DATA;
	w->parser.type = span_str(type);
	meta_add_from_env(&w->parser);
	writer_init(w);
	if (event_parse(&w->parser, data.p, data.len, &ev, &e) < 0)
		tool_fail(&e);
	if (d != DELETES_NOTHING)
		event_make_deletion(&ev, d == DELETES_HARD);
	writer_add(w, &ev, &none);
	writer_commit(w);
	writer_flush(w);
	writer_done(w);
}

/* ---- rm */

/*
 * Permanently deletes the stream that records the handled command ids of `stream`.  The ids may
 * identify a person, and a permanently deleted stream accepts no more commands.
 */
static void delete_handled_ids(struct evlog *s, struct span stream)
{
	char name[FRAME_NAME_MAX + 1];
	struct writer w = {.store = s};
	struct frame head;
	struct err e;
	int found;

	if (stream.len > HANDLED_STREAM_MAX)
		return;
	snprintf(name, sizeof(name), HANDLED_PREFIX "%.*s", (int)stream.len, stream.p);
	found = evlog_stream_head(s, span_str(name), evlog_durable(s), &head, &e);
	if (found < 0 && e.code != EVLOG_DELETED)
		tool_fail(&e);
	if (found <= 0)
		return;
	w.parser.stream = span_str(name);
	write_system_event(&w, FRAME_DELETED_TYPE, span_str("null"), DELETES_HARD);
}

static int remove_stream_snapshot(const struct snapshot_info *info, void *writer, struct err *e)
{
	const struct writer *w = writer;

	return span_is(info->stream, w->parser.stream) ? snapshot_remove(w->store, info->name, e)
	                                               : 0;
}

static void delete_stream(struct writer *w, enum deletion how)
{
	const struct span stream = w->parser.stream;
	struct err ignored;

	write_system_event(w, FRAME_DELETED_TYPE, span_str("null"), how);
	if (how != DELETES_HARD)
		return;
	delete_handled_ids(w->store, stream);
	/* A role without the right to remove snapshots leaves them to the next compaction. */
	(void)snapshot_each(w->store, remove_stream_snapshot, w, &ignored);
}

int rm_run(struct opts *o)
{
	struct store_option store = {0};
	struct writer *w = tool_alloc(1, sizeof(*w));
	struct event_parser *p = &w->parser;
	bool hard = false;
	struct err e;

	w->receipts = true;
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_HARD:
			hard = true;
			break;
		case 'x':
			if (expect_parse(o->arg, strlen(o->arg), &p->expect, &e) < 0)
				opts_bad(o, "%s", e.msg);
			break;
		case 'q':
			w->receipts = false;
			break;
		default:
			parse_store_option(&store, o, id);
		}
	opts_need(o, 1, 1, "STREAM");
	p->stream = require_stream_name(span_str(o->operands[0]));
	if (span_is(p->stream, span_str(RETAIN_STREAM)))
		tool_usage("stream '%s' holds the retention rules; use 'evlog retain SELECTOR "
		           "--none' to remove a rule",
		           o->operands[0]);
	w->store = open_event_store(&store);
	delete_stream(w, hard ? DELETES_HARD : DELETES_SOFT);
	evlog_close(w->store);
	free(w);
	return TOOL_OK;
}

/* ---- retain */

struct retain {
	struct retain_rule rule; /* The rule given on the command line. */
	bool sets, none;
	struct buf data, current; /* JSON of the new rule, and lines of the rules in effect. */
};

static void parse_retention_limit(struct retain *r, const struct opts *o, int id)
{
	r->sets = true;
	switch (id) {
	case OPT_MAX_AGE:
		r->rule.max_age_ns = (uint64_t)opts_removal_age_ns(o);
		r->rule.max_age = span_str(o->arg);
		break;
	case OPT_MAX_COUNT:
		r->rule.max_count = (uint32_t)opts_u64(o, 1, UINT32_MAX);
		break;
	default:
		r->rule.before = (uint32_t)opts_u64(o, 1, UINT32_MAX - 1);
	}
}

static void parse_retention_selector(struct retain *r, const char *operand)
{
	struct query q;

	query_init(&q);
	query_parse_selector(&q, operand);
	r->rule.selector = span_str(operand);
	if (r->sets && retain_is_exempt(r->rule.selector) && strcmp(operand, "$*") != 0)
		tool_usage(
		    "no rule can apply to '%s', because sagas and internal streams need all their "
		    "events; use 'sagarun gc' for old sagas, or select '$handled-*'",
		    operand);
}

/* Collects the rule of the given selector, or all rules if there is no selector. */
static int collect_retention_rule(const struct retain_rule *rule, void *arg, struct err *e)
{
	struct retain *r = arg;

	if (r->rule.selector.len > 0 && !span_is(rule->selector, r->rule.selector))
		return 0;
	retain_rule_put_json(&r->current, rule);
	buf_add_char(&r->current, '\n');
	return buf_ok(&r->current, e);
}

/* Writes the retention rule, unless an identical rule is already in effect. */
static void set_retention_rule(struct retain *r, struct evlog *s)
{
	struct writer w = {.store = s, .parser.stream = span_str(RETAIN_STREAM)};

	retain_rule_put_json(&r->data, &r->rule);
	out_check_memory(&r->data);
	if (!span_is(span_trim(buf_span(&r->current)), buf_span(&r->data)))
		write_system_event(&w, RETAIN_TYPE, buf_span(&r->data), DELETES_NOTHING);
}

int retain_run(struct opts *o)
{
	struct store_option store = {0};
	struct retain r = {.sets = false};
	struct evlog *s;
	struct err e;
	int status = TOOL_OK;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_NONE)
			r.none = true;
		else if (id == OPT_MAX_AGE || id == OPT_MAX_COUNT || id == OPT_BEFORE)
			parse_retention_limit(&r, o, id);
		else
			parse_store_option(&store, o, id);
	opts_need(o, r.sets || r.none ? 1 : 0, 1, "STREAM or PREFIX*");
	if (r.sets && r.none)
		tool_usage("--none removes a rule and cannot be combined with limits");
	if (o->operand_count > 0)
		parse_retention_selector(&r, o->operands[0]);
	s = open_event_store(&store);
	if (r.sets || r.none)
		sync_other_writers(s);
	if (evlog_each_rule(s, collect_retention_rule, &r, &e) < 0)
		tool_fail(&e);
	if (!r.sets && r.rule.selector.len > 0 && r.current.len == 0)
		status = TOOL_NO;
	else if (r.sets || r.none)
		set_retention_rule(&r, s);
	else
		tool_show(r.current.data, r.current.len);
	evlog_close(s);
	buf_done(&r.data);
	buf_done(&r.current);
	return status;
}

/* ---- compact */

static int report_kept_events(const struct compact_held *h, void *, struct err *)
{
	const uintmax_t events = h->events, bytes = h->bytes;
	const char *plural = events == 1 ? "" : "s";

	if (h->reason == HELD_BY_CURSOR)
		tool_warn(
		    "consumer '%s' is at %020ju: keeping %ju event%s (%ju bytes) that it has not "
		    "processed; let it catch up, or remove its cursor",
		    h->cursor, (uintmax_t)h->sequence, events, plural, bytes);
	else
		tool_warn(
		    "keeping %ju event%s (%ju bytes) from a parked event on; 'evlog cursor ls' "
		    "shows the consumers, and --force removes such events",
		    events, plural, bytes);
	return 0;
}

static int report_unreadable_file(const char *file, void *status, struct err *)
{
	tool_warn(
	    "cannot erase 'lost/%s' in the store, because its damaged lines may belong to any "
	    "stream; remove the file if you do not need it for recovery",
	    file);
	*(int *)status = STATUS_DAMAGED;
	return 0;
}

static int print_segment_counts(const struct compact_part *p, void *, struct err *)
{
	tool_printf("{\"file\":\"%s\",\"events\":%ju,\"bytes\":%ju}\n", p->file,
	            (uintmax_t)p->events, (uintmax_t)p->bytes);
	return 0;
}

int compact_run(struct opts *o)
{
	struct store_option store = {0};
	int status = TOOL_OK;
	struct compact_hooks hooks = {.held = report_kept_events,
	                              .unreadable = report_unreadable_file,
	                              .is_disposable = saga_journal_is_removal,
	                              .arg = &status};
	struct compact_total total;
	bool dry_run = false, force = false, quiet = false;
	struct evlog *s;
	struct err e;
	int r;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_DRY_RUN:
			dry_run = true;
			hooks.part = print_segment_counts;
			break;
		case OPT_FORCE:
			force = true;
			break;
		case 'q':
			quiet = true;
			break;
		default:
			parse_store_option(&store, o, id);
		}
	opts_need(o, 0, 0, NULL);
	s = open_event_store(&store);
	r = evlog_compact(s, dry_run, force, &hooks, &total, &e);
	if (r == 0 && !dry_run && evlog_dir_path(s) != NULL)
		r = saga_journals_remove_erased_outputs(s, &e);
	if (!quiet && (r == 0 || total.events > 0))
		tool_printf("{\"events\":%ju,\"bytes\":%ju,\"segments\":%ju}\n",
		            (uintmax_t)total.events, (uintmax_t)total.bytes,
		            (uintmax_t)total.segments);
	if (r < 0 && e.code == EPERM)
		tool_dief(tool_status_of(&e), "%s; run compact as the owner of the store", e.msg);
	if (r < 0)
		tool_fail(&e);
	evlog_close(s);
	return status;
}

/* shrink: the verbs that remove events from a store: rm, retain and compact. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "append/append.h"
#include "evlog.h"
#include "evlog/cursor/cursor.h"
#include "evlog/cursor/modelref.h"
#include "evlog/read/retain.h"
#include "evlog/shrink/shrink.h"
#include "handle/handled.h"
#include "read/read.h"
#include "saga_journals.h"
#include "store_option.h"
#include "tool/ci.h"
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
    {OPT_FORCE, "force", NULL, NULL, "also remove events that consumers or sagas still need"},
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
	struct writer *w;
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
	w = tool_alloc(1, sizeof(*w));
	w->store = s;
	w->parser.stream = span_str(name);
	write_system_event(w, FRAME_DELETED_TYPE, span_str("null"), DELETES_HARD);
	free(w);
}

static void delete_stream(struct writer *w, enum deletion how)
{
	const struct span stream = w->parser.stream;
	struct err ignored;
	const bool is_journal = saga_journal_is_needed(w->store, stream, &ignored) > 0;

	write_system_event(w, FRAME_DELETED_TYPE, span_str("null"), how);
	if (is_journal)
		tool_warn(
		    "'%.*s' was the journal of an unfinished saga, whose steps can no longer be "
		    "continued or undone",
		    (int)stream.len, stream.p);
	if (how == DELETES_HARD)
		delete_handled_ids(w->store, stream);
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
	struct evlog *store;
	struct retain_rule rule; /* The rule given on the command line. */
	bool sets, none;
	struct buf data, current; /* JSON of the new rule, and of the rule that is in effect. */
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
	query_done(&q);
	if (strcmp(operand, RETAIN_STREAM) == 0)
		tool_usage("stream '%s' holds the retention rules, so no rule can apply to it",
		           operand);
	r->rule.selector = span_str(operand);
}

static void print_rule_conflict(const struct retain_rule *wide, const struct retain_rule *narrow,
                                bool is_new)
{
	const enum retain_conflict conflict = retain_find_conflict(wide, narrow);
	const bool says_to_keep = narrow->max_age.len > 0 || narrow->max_count > 0;
	struct buf json = {0};

	if (conflict == RETAIN_NO_CONFLICT)
		return;
	/*
	 * The user may want limits of different kinds to apply together.  Outside a terminal or CI,
	 * the warning therefore appears only when the narrower rule is added.
	 */
	if (conflict == RETAIN_OTHER_LIMIT && !(is_new && says_to_keep) && !ci_has_log())
		return;
	retain_rule_put_json(&json, wide);
	out_check_memory(&json);
	tool_warn("'%.*s' also loses the events that the rule %.*s expires, because all matching "
	          "rules apply; to keep them, replace that rule by rules for the other streams",
	          (int)narrow->selector.len, narrow->selector.p, (int)json.len, json.data);
	buf_done(&json);
}

static void warn_of_rule_conflict(const struct retain_rule *wide, const struct retain_rule *narrow)
{
	print_rule_conflict(wide, narrow, false);
}

static int warn_of_overlapping_rule(const struct retain_rule *other, void *arg, struct err *e)
{
	const struct retain *r = arg;
	const bool is_new = !span_is(buf_span(&r->current), buf_span(&r->data));

	(void)e;
	print_rule_conflict(&r->rule, other, is_new);
	print_rule_conflict(other, &r->rule, is_new);
	return 0;
}

/* Prints a retention rule, unless the command line asks for the rule of a different selector. */
static int print_retention_rule(const struct retain_rule *rule, void *arg, struct err *e)
{
	struct retain *r = arg;

	if (r->rule.selector.len > 0 && !span_is(rule->selector, r->rule.selector))
		return 0;
	buf_clear(&r->data);
	retain_rule_put_json(&r->data, rule);
	buf_add_char(&r->data, '\n');
	if (buf_ok(&r->data, e) < 0)
		return -1;
	tool_write(r->data.data, r->data.len);
	r->none = false;
	evlog_each_wider_rule(r->store, rule, warn_of_rule_conflict);
	return 0;
}

static int find_retention_rule(const struct retain_rule *rule, void *arg, struct err *e)
{
	struct retain *r = arg;

	if (!span_is(rule->selector, r->rule.selector))
		return 0;
	retain_rule_put_json(&r->current, rule);
	return buf_ok(&r->current, e) < 0 ? -1 : 1;
}

/*
 * Writes the retention rule, unless an identical rule is already in effect.  Returns the exit
 * status, which is 1 if --none finds no rule to remove.
 */
static int set_retention_rule(struct retain *r, struct evlog *s)
{
	struct writer *w;
	struct err e;

	sync_other_writers(s);
	if (evlog_each_rule(s, find_retention_rule, r, &e) < 0)
		tool_fail(&e);
	if (r->none && r->current.len == 0)
		return TOOL_NO;
	retain_rule_put_json(&r->data, &r->rule);
	out_check_memory(&r->data);
	if (span_is(buf_span(&r->current), buf_span(&r->data)))
		return TOOL_OK;
	w = tool_alloc(1, sizeof(*w));
	w->store = s;
	w->parser.stream = span_str(RETAIN_STREAM);
	write_system_event(w, RETAIN_TYPE, buf_span(&r->data), DELETES_NOTHING);
	free(w);
	return TOOL_OK;
}

int retain_run(struct opts *o)
{
	struct store_option store = {0};
	struct retain r = {.sets = false};
	struct evlog *s;
	struct err e;
	int status;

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
	r.store = s = open_event_store(&store);
	if (r.sets || r.none) {
		status = set_retention_rule(&r, s);
		if (r.sets)
			saga_journals_warn_of_rule(s, r.rule.selector);
	} else {
		r.none = r.rule.selector.len > 0;
		if (evlog_each_rule(s, print_retention_rule, &r, &e) < 0)
			tool_fail(&e);
		status = r.none ? TOOL_NO : TOOL_OK;
	}
	if (r.sets || r.none)
		(void)evlog_each_rule(s, warn_of_overlapping_rule, &r, &e);
	evlog_close(s);
	buf_done(&r.data);
	buf_done(&r.current);
	return status;
}

/* ---- compact */

static int warn_of_retained_events(const struct compact_held *h, void *arg, struct err *e)
{
	const uintmax_t events = h->events, bytes = h->bytes;

	(void)arg;
	(void)e;
	if (h->reason == HELD_BY_CURSOR)
		tool_warn("consumer '%s' is at %020ju: %ju events (%ju bytes) that it has not seen "
		          "stay; --force removes them",
		          h->cursor, (uintmax_t)h->sequence, events, bytes);
	else if (h->reason == HELD_BY_PARKING)
		tool_warn(
		    "%ju events (%ju bytes) stay because they are parked or follow a parked "
		    "event; 'evlog cursor ls' shows the consumers, and --force removes the events",
		    events, bytes);
	else
		tool_warn(
		    "%ju events (%ju bytes) of unfinished sagas stay; remove the retention rule "
		    "that hides them, so that the sagas can continue",
		    events, bytes);
	return 0;
}

static int warn_of_forced_removal(const struct compact_held *h, void *arg, struct err *e)
{
	(void)arg;
	(void)e;
	if (h->reason == HELD_BY_CURSOR)
		tool_warn("--force removes %ju events that consumer '%s' has not seen",
		          (uintmax_t)h->events, h->cursor);
	else
		tool_warn("--force removes %ju events %s", (uintmax_t)h->events,
		          h->reason == HELD_BY_PARKING ? "that are parked or follow a parked event"
		                                       : "of unfinished sagas");
	return 0;
}

static void preview_forced_compaction(struct evlog *s)
{
	const struct compact_hooks hooks = {.held = warn_of_forced_removal,
	                                    .is_needed = saga_journal_is_needed};
	struct compact_total total;
	struct err ignored; /* --force must work even if the cursors cannot be read. */

	(void)evlog_compact(s, true, false, &hooks, &total, &ignored);
}

struct removed_cursor {
	const char *name;
	bool with_members;
};

static int warn_of_released_by_cursor(const struct compact_held *h, void *arg, struct err *e)
{
	const struct removed_cursor *c = arg;
	const size_t len = strlen(c->name);

	(void)e;
	if (h->reason == HELD_BY_CURSOR && strncmp(h->cursor, c->name, len) == 0 &&
	    (h->cursor[len] == '\0' || (c->with_members && h->cursor[len] == '@')))
		tool_warn("consumer '%s' has not seen %ju hidden events; without its cursor, "
		          "compact will remove them",
		          h->cursor, (uintmax_t)h->events);
	return 0;
}

/*
 * Warns if removing a cursor will let compaction delete hidden events that its consumer has not
 * seen.  Called before the cursor is removed.
 */
void warn_of_released_events(struct evlog *s, const char *cursor, bool with_members)
{
	struct removed_cursor c = {.name = cursor, .with_members = with_members};
	const struct compact_hooks hooks = {.held = warn_of_released_by_cursor, .arg = &c};
	struct compact_total total;
	struct err ignored; /* Removing a cursor must also work in a damaged store. */

	(void)evlog_compact(s, true, false, &hooks, &total, &ignored);
}

static int warn_of_unreadable(const char *file, void *arg, struct err *e)
{
	(void)arg;
	(void)e;
	tool_warn("'lost/%s' in the store has damaged lines that may contain deleted data; remove "
	          "the file if you do not need it for recovery",
	          file);
	return 0;
}

/*
 * Prints the counts for one file, as {"file":"log/...","events":3,"bytes":400}.  If file is NULL,
 * prints the total, which includes the number of segments.
 */
static void print_compaction_counts(const char *file, uint64_t events, uint64_t bytes,
                                    uint64_t segments)
{
	struct buf b = {0};

	if (file != NULL)
		json_row_str(&b, "file", file);
	json_row_number(&b, "events", events);
	json_row_number(&b, "bytes", bytes);
	if (file == NULL)
		json_row_number(&b, "segments", segments);
	json_row_print(&b);
}

static int print_segment_counts(const struct compact_part *p, void *arg, struct err *e)
{
	(void)arg;
	(void)e;
	print_compaction_counts(p->file, p->events, p->bytes, 0);
	return 0;
}

/*
 * Warns if a read model inside the store may still hold data of permanently deleted streams.  evlog
 * cannot remove that data, because only the projection's program knows which rows came from a
 * stream.
 */
static int warn_of_erased_data_in_model(const struct cursor_id *id,
                                        const struct cursor_state *state, bool held, void *store,
                                        struct err *e)
{
	const char *dir = evlog_dir_path(store);
	struct buf target = {0};
	const char *colon =
	    modelref_read(store, id->name, &target, e) > 0 ? strchr(target.data, ':') : NULL;

	(void)state;
	(void)held;
	if (colon != NULL && strncmp(target.data, "cmd:", 4) != 0 &&
	    strncmp(colon + 1, dir, strlen(dir)) == 0 && colon[1 + strlen(dir)] == '/')
		tool_warn(
		    "the model '%s' is inside the store and may hold data of permanently deleted "
		    "streams; unless it was built after the deletion, run 'evlog project %s' with "
		    "--rebuild",
		    colon + 1, id->name);
	buf_done(&target);
	return 0;
}

static void clean_up_after_erasure(struct evlog *s, const struct compact_total *total)
{
	struct err e;

	if (evlog_dir_path(s) == NULL) /* These copies are files in the store's directory. */
		return;
	if (saga_journals_remove_erased_outputs(s, &e) < 0)
		tool_warn("outputs of permanently deleted sagas may remain in the store: %s",
		          e.msg);
	if (total->has_erased)
		(void)cursor_each(s, warn_of_erased_data_in_model, s, &e);
}

int compact_run(struct opts *o)
{
	struct store_option store = {0};
	struct compact_hooks hooks = {.held = warn_of_retained_events,
	                              .conflict = warn_of_rule_conflict,
	                              .unreadable = warn_of_unreadable,
	                              .is_needed = saga_journal_is_needed,
	                              .is_disposable = saga_journal_is_removal};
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
	if (force)
		preview_forced_compaction(s);
	r = evlog_compact(s, dry_run, force, &hooks, &total, &e);
	if (r == 0 && !dry_run)
		clean_up_after_erasure(s, &total);
	if (!quiet && (r == 0 || total.events > 0))
		print_compaction_counts(NULL, total.events, total.bytes, total.segments);
	if (r < 0 && e.code == EPERM)
		tool_dief(tool_status_of(&e), "%s; run compact as the owner of the store", e.msg);
	if (r < 0)
		tool_fail(&e);
	evlog_close(s);
	return TOOL_OK;
}

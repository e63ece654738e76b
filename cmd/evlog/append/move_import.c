/* move_import: writes the output of `export --move`, each event at its sequence and time. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "append/move.h"
#include "base/json/json_each.h"
#include "base/text.h"
#include "evlog/cursor/cursor.h"
#include "evlog/event/attrs.h"
#include "evlog/read/read.h"
#include "evlog/write/commit_time.h"
#include "interrupt.h"
#include "os/clock.h"
#include "saga_journals.h"
#include "store_option.h"
#include "tool/exit_status.h"
#include "tool/progress.h"
#include "tool/tool.h"

#define BATCH_EVENTS   1000u
#define SUMMARY_PREFIX "{\"events\":"

struct importer {
	struct writer *w;
	uint64_t end;     /* The last sequence of the store, including the uncommitted events. */
	uint64_t time_ns; /* The time column of the event with that sequence. */
	bool has_event;   /* An event of the input has been accepted. */
	size_t batch_bytes;
	bool has_summary;
	uint64_t cursors_left;
	struct buf attrs;
};

static int fail_malformed_move(struct err *e)
{
	return err_set(e, EBADMSG, "this is not the output of 'evlog export --move'");
}

static int fail_different_store(struct err *e)
{
	return err_set(
	    e, EVLOG_CONFLICT,
	    "the store does not match the export, because it has events of its own or "
	    "one of the two stores was compacted; move into a new store, without --from");
}

static bool get_move_number(const struct json_doc *d, const char *key, uint64_t *ret)
{
	const struct json_value *v = json_find(d, key);
	struct err ignored;

	return v != NULL && json_get_u64(v, ret, &ignored) == 0;
}

/* ---- Events. */

static int commit_moved_events(struct importer *m, struct err *e)
{
	struct writer *w = m->w;
	const size_t count = writer_pending(w);
	struct commit_result r = {0};

	if (count == 0)
		return 0;
	if (evlog_commit(w->store, w->commit, COMMIT_ATOMIC, (int64_t)m->time_ns, &r, e) < 0)
		return err_wrap(e, "event %ju", (uintmax_t)(m->end - count + 1 + r.bad_event));
	if (r.sequence != m->end)
		return fail_different_store(e);
	w->count += count;
	m->batch_bytes = 0;
	commit_clear(w->commit);
	return 0;
}

static int check_known_event(struct importer *m, const struct event *ev, uint64_t seq,
                             struct err *e)
{
	struct frame f;
	const int found = evlog_get(m->w->store, seq, &f, e);

	if (found < 0)
		return -1;
	if (found == 0 || f.version != ev->expect.version || !span_is(f.stream, ev->stream) ||
	    !span_is(f.id, ev->id))
		return fail_different_store(e);
	m->w->known++;
	return 0;
}

/*
 * Restores the event's recorded time, which the export prints as "recordedtime" if the event has a
 * time of its own, and otherwise as "time".  The time column must never decrease, so an earlier
 * time becomes an attribute, as in clock_skew.c.
 */
static int restore_recorded_time(struct importer *m, struct event *ev, struct err *e)
{
	const struct json_value *v = json_find(&m->w->parser.doc, EVENT_RECORDED);
	const bool has_own_time = v != NULL;
	struct span rest = {ev->attrs.p + 1, ev->attrs.len > 2 ? ev->attrs.len - 2 : 0};
	struct span name, value;
	int64_t ns;

	if (!has_own_time)
		v = json_find(&m->w->parser.doc, "time");
	if (v == NULL || v->type != JSON_STRING ||
	    text_get_time(v->p + 1, v->len - 2, &ns, e) < 0 || ns <= 0)
		return fail_malformed_move(e);
	buf_clear(&m->attrs);
	buf_add_char(&m->attrs, '{');
	while (attrs_next(&rest, &name, &value))
		if (has_own_time || !span_is(name, span_str("time")))
			attrs_put(&m->attrs, name, value);
	if ((uint64_t)ns / 1000 < m->time_ns / 1000)
		attrs_put(&m->attrs, span_str(EVENT_RECORDED), (struct span){v->p, v->len});
	if ((uint64_t)ns > m->time_ns)
		m->time_ns = (uint64_t)ns;
	buf_add_char(&m->attrs, '}');
	ev->attrs = m->attrs.len > 2 ? buf_span(&m->attrs) : span_str("-");
	return buf_ok(&m->attrs, e);
}

static int import_moved_event(struct importer *m, struct span line, struct err *e)
{
	struct writer *w = m->w;
	const bool is_first = !m->has_event;
	struct event ev;
	uint64_t seq;

	if (event_parse(&w->parser, line.p, line.len, &ev, e) < 0)
		return -1;
	if (!get_move_number(&w->parser.doc, "sequence", &seq) || !ev.id_given ||
	    ev.expect.kind != EXPECT_BECOMES)
		return fail_malformed_move(e);
	m->has_event = true;
	progress_at(seq);
	if (seq <= m->end)
		return check_known_event(m, &ev, seq, e);
	/* Only an event that both stores have can show that their numbering still agrees. */
	if (seq != m->end + 1 || (is_first && seq > 1))
		return fail_different_store(e);
	if (saga_journal_require_format(w->store, &ev, e) < 0 ||
	    restore_recorded_time(m, &ev, e) < 0 || commit_add(w->commit, w->store, &ev, e) < 0)
		return -1;
	commit_set_recorded_time(w->commit, m->time_ns);
	m->end++;
	m->batch_bytes += line.len;
	if (writer_pending(w) < BATCH_EVENTS && m->batch_bytes < COMMIT_BYTES_MAX / 2)
		return 0;
	return commit_moved_events(m, e);
}

/* ---- The summary and the cursors. */

static int import_move_summary(struct importer *m, const struct json_doc *d, struct err *e)
{
	uint64_t events;

	if (!get_move_number(d, "events", &events) ||
	    !get_move_number(d, "cursors", &m->cursors_left))
		return fail_malformed_move(e);
	if (events != m->end || (events > 0 && !m->has_event))
		return fail_different_store(e);
	m->has_summary = true;
	m->w->last_sequence = events;
	return commit_moved_events(m, e) < 0 ? -1 : evlog_sync(m->w->store, events, e);
}

/* Copies a string member that is a valid name, and so can be stored in a cursor. */
static bool get_cursor_text(const struct json_doc *d, const char *key, char *to, size_t size)
{
	struct buf text = {0};
	struct err ignored;
	const bool is_valid = json_each_text(&d->value, key, &text) && text.len < size &&
	                      evlog_check_name(key, text.data, text.len, &ignored) == 0;

	if (is_valid)
		snprintf(to, size, "%.*s", (int)text.len, text.data);
	buf_done(&text);
	return is_valid;
}

static bool parse_moved_cursor_state(const struct json_doc *d, struct cursor_state *ret)
{
	uint64_t tries;

	if (!get_move_number(d, "sequence", &ret->sequence) ||
	    !get_move_number(d, "tries", &tries) || tries > UINT32_MAX ||
	    !get_cursor_text(d, "selector", ret->selector, sizeof(ret->selector)) ||
	    !get_cursor_text(d, "program", ret->program, sizeof(ret->program)))
		return false;
	ret->tries = (uint32_t)tries;
	return true;
}

static int import_moved_cursor(struct importer *m, const struct json_doc *d, struct err *e)
{
	char text[CURSOR_TEXT_MAX], name[CURSOR_NAME_MAX + 1];
	struct cursor_state state = {0};
	struct cursor_id id;
	struct cursor *c;
	bool is_new;
	int r;

	if (m->cursors_left == 0 || !get_cursor_text(d, "cursor", text, sizeof(text)) ||
	    cursor_parse_id(text, name, &id, e) < 0 || !parse_moved_cursor_state(d, &state) ||
	    state.sequence > m->end)
		return fail_malformed_move(e);
	c = cursor_open(m->w->store, &id, 0, &is_new, e);
	if (c == NULL)
		return -1;
	state.save = cursor_state(c)->save;
	*cursor_state(c) = state;
	r = cursor_save(c, clock_wall_ns(), e);
	cursor_close(c);
	m->cursors_left--;
	return r;
}

/* ---- The input. */

static int import_moved_line(struct importer *m, struct span line, struct err *e)
{
	struct json_doc d;

	if (!m->has_summary && !span_has_prefix(line, span_str(SUMMARY_PREFIX)))
		return import_moved_event(m, line, e);
	if (json_scan(line.p, line.len, &d, e) < 0)
		return -1;
	return m->has_summary ? import_moved_cursor(m, &d, e) : import_move_summary(m, &d, e);
}

static void find_end_of_store(struct importer *m)
{
	struct evlog *s = m->w->store;
	struct frame f;
	struct err e;
	int found;

	sync_other_writers(s);
	m->end = evlog_durable(s);
	found = evlog_get(s, m->end, &f, &e);
	if (found < 0)
		tool_fail(&e);
	m->time_ns = found > 0 ? f.time_ns : 0;
}

int move_import(struct writer *w, struct input *in)
{
	struct importer m = {.w = w};
	enum input_step step;
	struct span line;
	struct err e;

	find_end_of_store(&m);
	while ((step = input_next(in, &line, &e)) == INPUT_LINE || step == INPUT_PAUSE) {
		if (step == INPUT_PAUSE || import_moved_line(&m, line, &e) == 0)
			continue;
		if (e.code == EINTR)
			exit_after_interrupted_wait(&e);
		input_prefix_error(in, &e);
		tool_fail(&e);
	}
	buf_done(&m.attrs);
	if (step == INPUT_BAD)
		tool_fail(&e);
	if (step == INPUT_STOP)
		tool_exit(TOOL_SIGNAL + input_signal());
	if (!m.has_summary || m.cursors_left > 0)
		tool_dief(TOOL_DATA,
		          "the input is incomplete, or is not the output of 'evlog export "
		          "--move'; repeat the export and the import");
	return TOOL_OK;
}

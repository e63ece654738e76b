/* move_export: prints a store for `import --move`, with consecutive sequences. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "append/move.h"
#include "base/json/json_out.h"
#include "evlog.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/parked.h"
#include "handle/handled.h"
#include "read/read.h"
#include "store_option.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "util.h"

#define MISSING_ID_PREFIX "removed-"

/* Events whose sequences in the old store are consecutive. */
struct sequence_run {
	uint64_t old_first, new_first, count;
};

struct exporter {
	struct evlog *s;
	struct sequence_run *runs;
	size_t run_count, run_cap;
	uint64_t events, cursors;
	bool is_final; /* The export completes an earlier copy, with --from. */
	struct buf id, data, cursor_lines;
};

static void count_exported_event(struct exporter *x, uint64_t seq)
{
	struct sequence_run *last = x->run_count > 0 ? &x->runs[x->run_count - 1] : NULL;

	x->events++;
	if (last != NULL && seq == last->old_first + last->count) {
		last->count++;
		return;
	}
	x->runs = reserve_element_or_die(x->runs, x->run_count, &x->run_cap, sizeof(*x->runs));
	x->runs[x->run_count++] = (struct sequence_run){seq, x->events, 1};
}

/* Returns the new sequence of the last event at or before `old`, or 0 if there is no such event. */
static uint64_t translate_sequence(const struct exporter *x, uint64_t old)
{
	size_t lo = 0, hi = x->run_count;
	const struct sequence_run *run;

	while (lo < hi) {
		const size_t mid = lo + (hi - lo) / 2;

		if (x->runs[mid].old_first <= old)
			lo = mid + 1;
		else
			hi = mid;
	}
	if (lo == 0)
		return 0;
	run = &x->runs[lo - 1];
	return run->new_first +
	       (old - run->old_first < run->count ? old - run->old_first : run->count - 1);
}

/*
 * The id of a parked record is its event's sequence.  If that event was removed, the record must
 * neither refer to another event nor occupy the id that parking another event would need.
 */
static uint64_t translate_parked_record(struct exporter *x, struct frame *f, uint64_t old)
{
	const uint64_t seq = translate_sequence(x, old);
	const bool is_removed = seq == translate_sequence(x, old - 1);

	buf_clear(&x->id);
	buf_printf(&x->id, "%s%020ju", is_removed ? MISSING_ID_PREFIX : "",
	           (uintmax_t)(is_removed ? old : seq));
	out_check_memory(&x->id);
	f->id = buf_span(&x->id);
	return is_removed ? 0 : seq;
}

/* Records of parked events and of handled commands refer to an earlier event by its sequence. */
static void translate_internal_record(struct exporter *x, struct frame *f)
{
	const bool is_parked = span_has_prefix(f->stream, span_str(PARK_PREFIX));
	const struct json_value *v;
	struct json_doc d;
	struct err ignored;
	uint64_t old;

	if ((!is_parked && !span_has_prefix(f->stream, span_str(HANDLED_PREFIX))) ||
	    json_scan(f->data.p, f->data.len, &d, &ignored) < 0)
		return;
	v = json_find(&d, "sequence");
	if (v == NULL || json_get_u64(v, &old, &ignored) < 0 || old == 0)
		return;
	buf_clear(&x->data);
	buf_add(&x->data, f->data.p, (size_t)(v->p - f->data.p));
	json_out_seq(&x->data,
	             is_parked ? translate_parked_record(x, f, old) : translate_sequence(x, old));
	buf_add(&x->data, v->p + v->len, f->data.len - (size_t)(v->p - f->data.p) - v->len);
	out_check_memory(&x->data);
	f->data = buf_span(&x->data);
}

/* Returns false if the log is damaged. */
static bool export_renumbered_events(struct exporter *x, uint64_t first)
{
	const uint64_t end = evlog_durable(x->s);
	struct scan *sc = scan_new_or_die(x->s, 1);
	struct printer p = {.format = PRINT_CE};
	struct damage_report damage = {0};
	struct frame f;

	printer_begin(&p, x->s);
	while (scan_next_skipping_damage(&damage, sc, end, &f) && !damage.seen) {
		count_exported_event(x, f.seq);
		if (x->events < first)
			continue;
		f.seq = x->events;
		translate_internal_record(x, &f);
		printer_put(&p, &f);
	}
	printer_end(&p, true);
	scan_free(sc);
	return !damage.seen;
}

static int add_cursor_line(const struct cursor_id *id, const struct cursor_state *state, bool held,
                           void *arg, struct err *e)
{
	struct exporter *x = arg;
	struct buf *b = &x->cursor_lines;
	char name[CURSOR_TEXT_MAX];

	cursor_id_text(name, id);
	if (state == NULL || !cursor_matches_log(x->s, state))
		return err_set(
		    e, EVLOG_DAMAGED,
		    "cursor '%s' is damaged, or the store has lost its event; run 'evlog "
		    "cursor set' or 'evlog cursor rm' first",
		    name);
	if (held && x->is_final)
		return err_set(
		    e, EAGAIN,
		    "cursor '%s' is in use, so its position is not final; stop its process, "
		    "and repeat the export",
		    name);
	json_row_str(b, "cursor", name);
	json_row_sequence(b, "sequence", translate_sequence(x, state->sequence));
	json_row_str(b, "selector", state->selector);
	json_row_str(b, "program", state->program);
	json_row_number(b, "tries", state->tries);
	json_row_end(b);
	x->cursors++;
	return buf_ok(b, e);
}

static void export_summary_and_cursors(struct exporter *x)
{
	struct buf row = {0};
	struct err e;

	if (cursor_each(x->s, add_cursor_line, x, &e) < 0)
		tool_fail(&e);
	json_row_sequence(&row, "events", x->events);
	json_row_number(&row, "cursors", x->cursors);
	json_row_print(&row);
	if (x->cursors > 0)
		tool_show(x->cursor_lines.data, x->cursor_lines.len);
}

int move_export(struct evlog *s, uint64_t first)
{
	struct exporter x = {.s = s, .is_final = first > 0};
	bool is_intact;

	sync_other_writers(s);
	is_intact = export_renumbered_events(&x, first);
	if (is_intact)
		export_summary_and_cursors(&x);
	free(x.runs);
	buf_done(&x.id);
	buf_done(&x.data);
	buf_done(&x.cursor_lines);
	return is_intact ? TOOL_OK : STATUS_DAMAGED;
}

/* damage: lets readers skip damaged parts of the log, with a warning. */
#include <stdio.h>
#include <string.h>

#include "evlog.h"
#include "evlog/read/erased.h"
#include "read.h"

static bool is_same_damage(const struct damage *a, const struct damage *b)
{
	return strcmp(a->file, b->file) == 0 && a->offset == b->offset;
}

void damage_report_add(struct damage_report *d, const struct damage *what)
{
	char lost[64] = "no sequence is missing";

	if (d->seen && is_same_damage(&d->last, what))
		return;
	d->seen = true;
	d->last = *what;
	if (what->first < what->last)
		snprintf(lost, sizeof(lost), "sequences %ju-%ju are missing",
		         (uintmax_t)what->first, (uintmax_t)what->last);
	else if (what->first == what->last)
		snprintf(lost, sizeof(lost), "sequence %ju is missing", (uintmax_t)what->first);
	tool_warn("damaged: %s offset %ju: %s; restore a backup or run 'evlog repair'; see "
	          "evlog-recovery(7)",
	          what->file, (uintmax_t)what->offset, lost);
}

int damage_exit_status(const struct damage_report *d, int otherwise)
{
	return d->seen ? STATUS_DAMAGED : d->deleted ? STATUS_DELETED : otherwise;
}

bool is_missing_events_error(const struct err *e)
{
	return e->code == EVLOG_DAMAGED || e->code == EVLOG_GAP;
}

/* Reads the event with the given sequence.  Returns false if it is missing or damaged. */
static bool get_intact_event(struct evlog *s, uint64_t seq, struct frame *f)
{
	struct err e;
	int r = evlog_get(s, seq, f, &e);

	if (r < 0 && !is_missing_events_error(&e))
		tool_fail(&e);
	return r > 0;
}

/*
 * Finds out why a sequence is missing.  A scan from the start of the gap distinguishes damage,
 * which is reported, from events that repair has removed.  The extent of the gap is saved so that
 * it is examined only once.
 */
static void diagnose_sequence_gap(struct damage_report *d, struct evlog *s, uint64_t seq)
{
	uint64_t end = evlog_durable(s);
	struct damage where;
	struct frame f;
	struct err e;
	struct scan *sc;
	enum scan_result r;

	while (seq > 1 && !get_intact_event(s, seq - 1, &f))
		seq--;
	sc = scan_new_or_die(s, seq);
	r = scan_next(sc, end, &f, &where, &e);
	if (r == SCAN_ERROR)
		tool_fail(&e);
	d->gap_first = d->gap_last = seq;
	if (r == SCAN_DAMAGE)
		damage_report_add(d, &where);
	if (r == SCAN_DAMAGE && where.last > seq)
		d->gap_last = where.last;
	else if (r == SCAN_EVENT && f.seq > seq)
		d->gap_last = f.seq - 1;
	else if (r == SCAN_END)
		d->gap_last = end;
	scan_free(sc);
}

bool get_event_or_report_damage(struct damage_report *d, struct evlog *s, uint64_t seq,
                                struct frame *f)
{
	struct err e;
	const int r = evlog_get_unerased(s, seq, f, &e);

	if (r < 0 && !is_missing_events_error(&e))
		tool_fail(&e);
	if (r > 0 || get_intact_event(s, seq, f))
		return r > 0;
	if (seq > 0 && seq <= evlog_durable(s) && (seq < d->gap_first || seq > d->gap_last))
		diagnose_sequence_gap(d, s, seq);
	return false;
}

struct scan *scan_new_or_die(struct evlog *s, uint64_t first)
{
	struct err e;
	struct scan *sc = scan_new(s, first, &e);

	if (sc == NULL)
		tool_fail(&e);
	return sc;
}

bool scan_next_skipping_damage(struct damage_report *d, struct scan *sc, uint64_t last,
                               struct frame *f)
{
	struct damage where;
	struct err e;
	enum scan_result r;

	while ((r = scan_next_unerased(sc, last, f, &where, &e)) == SCAN_DAMAGE)
		damage_report_add(d, &where);
	if (r == SCAN_ERROR)
		tool_fail(&e);
	return r == SCAN_EVENT;
}

void seqs_push(struct seqs *q, uint64_t seq)
{
	struct err e;

	if (seqs_add(q, seq, &e) < 0)
		tool_fail(&e);
}

/*
 * Collects the sequences of a stream by scanning the whole log, and reports any damage on the way.
 * There may be no damage, because events that repair has removed also break the stream's chain.
 */
static void gather_by_scan(struct damage_report *d, struct evlog *s, struct span stream,
                           uint32_t from, uint32_t to, uint64_t end, struct seqs *seqs)
{
	struct scan *sc = scan_new_or_die(s, 1);
	struct hidden hidden;
	struct frame f;
	struct err e;

	if (evlog_get_hidden(s, stream, end, &hidden, &e) < 0 && !is_missing_events_error(&e))
		tool_fail(&e);
	while (scan_next_skipping_damage(d, sc, end, &f)) {
		if (!span_is(f.stream, stream))
			continue;
		/* The stream starts again after its last deletion. */
		if (f.kind == FRAME_DELETED)
			seqs->len = 0;
		else if (f.version >= from && f.version <= to &&
		         !is_event_hidden(&hidden, f.version, f.seq))
			seqs_push(seqs, f.seq);
	}
	scan_free(sc);
}

void gather_stream_despite_damage(struct damage_report *d, struct evlog *s, struct span stream,
                                  uint32_t from, uint32_t to, uint64_t end, struct seqs *seqs)
{
	struct err e;

	seqs->len = 0;
	if (evlog_stream_seqs(s, stream, from, to, end, seqs, &e) == 0)
		return;
	seqs->len = 0;
	if (e.code == EVLOG_DELETED) {
		d->deleted = true;
		tool_warn("%s", e.msg);
		return;
	}
	if (!is_missing_events_error(&e))
		tool_fail(&e);
	gather_by_scan(d, s, stream, from, to, end, seqs);
}

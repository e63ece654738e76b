/*
 * select: finds the events that a query selects, at a cost that depends on the result rather than
 * on the size of the store.
 *
 * A single stream is read by version, in chunks, from the requested end.  For other selectors the
 * log is read sequentially.  If the first PROBE_EVENTS events do not satisfy a prefix query, the
 * index is used to locate the remaining matches.
 */
#include "read.h"

#define CHUNK_MIN    64u /* Minimum number of versions in a chunk if a type filter may drop some. */
#define PROBE_EVENTS (1u << 16) /* Number of log events to read before the index is used. */

void event_search_open(struct event_search *n, struct evlog *s, const struct query *q, uint64_t end,
                       struct damage_report *damages)
{
	*n = (struct event_search){.s = s, .q = q, .damages = damages, .end = end};
	n->begin = query_begin(q, s, n->end);
	n->last = query_last(q, s, n->end);
	n->filters = q->type_count > 0 || q->has_since || q->has_until;
}

void event_search_close(struct event_search *n)
{
	seqs_done(&n->seqs);
}

/*
 * Passes an event to the callback and counts it towards the limit, unless the type or time filter
 * excludes it.
 */
static void emit_if_matching(const struct event_search *n, const struct frame *f,
                             struct scan_options *w)
{
	if (n->filters && (!query_matches_type(n->q, f->type) || !query_matches_time(n->q, f)))
		return;
	w->take(f, w->arg);
	w->limit--;
}

/* ---- Selecting from one stream, by version. */

struct version_range {
	uint32_t from, to; /* Inclusive range, which is empty if to < from. */
};

/* Returns the stream's first version if that is greater than `from`, and `from` otherwise. */
static uint32_t clamp_to_first_version(const struct event_search *n, struct span stream,
                                       uint32_t from)
{
	uint32_t first;
	struct err e;

	return evlog_first_version(n->s, stream, n->end, &first, &e) > 0 && first > from ? first
	                                                                                 : from;
}

/*
 * Finds by binary search the first version in the range whose sequence is at least `seq`.  Returns
 * v.to + 1 if there is no such version, or `unknown` if an event cannot be read.
 */
static uint32_t find_version_by_sequence(const struct event_search *n, struct span stream,
                                         struct version_range v, uint64_t seq, uint32_t unknown)
{
	uint32_t lo = v.from;
	uint32_t hi = v.to + 1;

	while (lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;
		struct frame f;
		struct err e;

		/*
		 * The chain is damaged, so the range cannot be narrowed and all versions are
		 * examined.
		 */
		if (evlog_get_version(n->s, stream, mid, n->end, &f, &e) <= 0)
			return unknown;
		if (f.seq < seq)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

/*
 * Computes the range of versions that the query can select.  If the number of events is limited,
 * v->to is an existing version.  Returns false if the stream has no version in the range.
 */
static bool narrow_version_range(const struct event_search *n, struct span stream, uint64_t *size,
                                 struct version_range *v)
{
	bool is_limited = *size <= UINT32_MAX;
	struct frame head;
	struct err e;
	int found;

	*v = (struct version_range){n->q->from, n->q->to};
	if (n->begin == 1 && n->last == n->end && !is_limited)
		return v->from <= v->to;
	found = evlog_stream_head(n->s, stream, n->end, &head, &e);
	if (found < 0) {
		/* Use a single chunk; gather_stream_despite_damage() handles the error. */
		*size = UINT64_MAX;
		return true;
	}
	if (found == 0 || head.version < v->from || head.seq < n->begin)
		return false;
	if (head.version < v->to)
		v->to = head.version;
	if (n->begin > 1 || n->last < head.seq)
		v->from = clamp_to_first_version(n, stream, v->from);
	if (n->begin > 1 && v->from <= v->to)
		v->from = find_version_by_sequence(n, stream, *v, n->begin, v->from);
	if (n->last < head.seq && v->from <= v->to) {
		uint32_t first_excluded =
		    find_version_by_sequence(n, stream, *v, n->last + 1, v->to + 1);

		if (first_excluded == 0)
			return false;
		v->to = first_excluded - 1;
	}
	return v->from <= v->to;
}

/*
 * Removes at most `size` versions from the start of the range, or from its end if `reverse` is set,
 * and returns them.
 */
static struct version_range pop_version_chunk(struct version_range *v, uint64_t size, bool reverse)
{
	struct version_range chunk = *v;

	if (size <= v->to - v->from && reverse) {
		chunk.from = v->to - (uint32_t)size + 1;
		v->to = chunk.from - 1;
	} else if (size <= v->to - v->from) {
		chunk.to = v->from + (uint32_t)size - 1;
		v->from = chunk.to + 1;
	} else {
		*v = (struct version_range){1, 0};
	}
	return chunk;
}

static void emit_gathered_events(struct event_search *n, struct scan_options *w)
{
	const struct seqs *seqs = &n->seqs;
	/* A stream that was found by name is not erased, but parked records may quote such data. */
	const bool is_unerased = n->q->kind == SELECT_STREAM && n->q->name.p[0] != '$';
	struct err ignored;
	struct frame f;

	for (size_t i = 0; i < seqs->len && w->limit > 0; i++) {
		uint64_t seq = seqs->v[w->reverse ? seqs->len - 1 - i : i];

		if (seq >= n->begin && seq <= n->last &&
		    ((is_unerased && evlog_get(n->s, seq, &f, &ignored) > 0) ||
		     get_event_or_report_damage(n->damages, n->s, seq, &f)))
			emit_if_matching(n, &f, w);
	}
}

/*
 * Collects the first chunk of a forward read.  If the stream's first version is later than the
 * start of the range, the chunk starts at that version instead.
 */
static void gather_first_chunk(struct event_search *n, struct span stream, uint64_t size,
                               struct version_range whole, struct version_range *left)
{
	struct version_range chunk = pop_version_chunk(left, size, false);

	gather_stream_despite_damage(n->damages, n->s, stream, chunk.from, chunk.to, n->end,
	                             &n->seqs);
	if (chunk.to == whole.to || (n->seqs.len > 0 && n->seqs.first == chunk.from))
		return;
	whole.from = clamp_to_first_version(n, stream, chunk.from);
	if (whole.from == chunk.from || whole.from > whole.to)
		return;
	*left = whole;
	chunk = pop_version_chunk(left, size, false);
	gather_stream_despite_damage(n->damages, n->s, stream, chunk.from, chunk.to, n->end,
	                             &n->seqs);
}

bool select_stream(struct event_search *n, struct span stream, struct scan_options w)
{
	uint64_t size = w.limit < CHUNK_MIN && n->q->type_count > 0 ? CHUNK_MIN : w.limit;
	struct version_range left;
	bool seen = false;

	if (w.limit == 0 || !narrow_version_range(n, stream, &size, &left))
		return false;
	for (bool first = true; left.from <= left.to && w.limit > 0; first = false) {
		if (first && !w.reverse) {
			gather_first_chunk(n, stream, size, left, &left);
		} else {
			struct version_range chunk = pop_version_chunk(&left, size, w.reverse);

			gather_stream_despite_damage(n->damages, n->s, stream, chunk.from, chunk.to,
			                             n->end, &n->seqs);
		}
		seen = seen || n->seqs.len > 0;
		emit_gathered_events(n, &w);
		/*
		 * Double the chunk size.  After damage, read all the rest at once, because each
		 * lookup in a damaged stream scans the whole log.
		 */
		size = n->damages->seen || size > UINT32_MAX ? UINT64_MAX : 2 * size;
	}
	return seen;
}

/* ---- Selecting from the whole log, by sequence. */

static bool is_selected_stream(struct span stream, void *arg)
{
	const struct query *q = arg;

	return query_matches_stream(q, stream);
}

/*
 * Uses the index to collect the selected sequences of [first, last] in n->seqs.  Returns false if
 * using the index is not worthwhile, in which case the caller must scan.
 */
static bool gather_from_index(struct event_search *n, uint64_t first, uint64_t last)
{
	struct err e;
	int r;

	if (n->q->kind != SELECT_PREFIX || first > last || last - first < PROBE_EVENTS)
		return false;
	r = evlog_selected_seqs(n->s, is_selected_stream, (void *)(uintptr_t)n->q, first, last,
	                        &n->seqs, &e);
	if (r < 0)
		tool_fail(&e);
	return r > 0;
}

static bool emit_scanning_forward(struct event_search *n, struct scan *sc, uint64_t last,
                                  struct scan_options *w)
{
	struct frame f;
	bool seen = false;

	while (w->limit > 0 && scan_next_skipping_damage(n->damages, sc, last, &f)) {
		if (!query_matches_stream(n->q, f.stream))
			continue;
		seen = true;
		emit_if_matching(n, &f, w);
	}
	return seen;
}

static bool emit_scanning_backward(struct event_search *n, uint64_t from, uint64_t first,
                                   struct scan_options *w)
{
	struct frame f;
	bool seen = false;

	for (uint64_t seq = from; seq >= first && w->limit > 0; seq--) {
		if (!get_event_or_report_damage(n->damages, n->s, seq, &f) ||
		    !query_matches_stream(n->q, f.stream))
			continue;
		seen = true;
		emit_if_matching(n, &f, w);
	}
	return seen;
}

static bool select_backward(struct event_search *n, struct scan_options *w)
{
	uint64_t probed = n->last - n->begin < PROBE_EVENTS ? n->begin : n->last - PROBE_EVENTS + 1;
	bool seen = emit_scanning_backward(n, n->last, probed, w);

	if (w->limit == 0 || probed == n->begin)
		return seen;
	if (!gather_from_index(n, n->begin, probed - 1))
		return emit_scanning_backward(n, probed - 1, n->begin, w) || seen;
	emit_gathered_events(n, w);
	return seen || n->seqs.len > 0;
}

static bool select_forward(struct event_search *n, struct scan_options *w)
{
	struct scan *sc = scan_new_or_die(n->s, n->begin);
	uint64_t probed = n->last - n->begin < PROBE_EVENTS ? n->last : n->begin + PROBE_EVENTS - 1;
	bool seen = emit_scanning_forward(n, sc, probed, w);

	if (w->limit > 0 && gather_from_index(n, probed + 1, n->last)) {
		emit_gathered_events(n, w);
		seen = seen || n->seqs.len > 0;
	} else {
		seen = emit_scanning_forward(n, sc, n->last, w) || seen;
	}
	scan_free(sc);
	return seen;
}

bool select_log(struct event_search *n, struct scan_options w)
{
	if (n->begin > n->last || w.limit == 0)
		return false;
	return w.reverse ? select_backward(n, &w) : select_forward(n, &w);
}

/*
 * read: reads single events, and reads streams by following the back pointers (prev and jump) of
 * their frames.
 */
#include "evlog/read/read.h"

#include "evlog/store/store_impl.h"

int dir_get(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	int r;

	if (seq >= s->log_base && store_refresh(s, e) < 0)
		return -1;
	r = store_read_frame(s, seq, f, e);
	return r > 0 && !frame_is_event(f) ? 0 : r;
}

/* A damaged or removed event is skipped. */
int dir_next_frame(struct evlog *s, uint64_t *seq, uint64_t at_most, struct frame *f, struct err *e)
{
	if (store_refresh(s, e) < 0)
		return -1;
	for (; *seq <= at_most; *seq = segments_skip_removed(s, *seq + 1)) {
		int r = store_read_frame(s, *seq, f, e);

		if (r > 0 || (r < 0 && e->code != EVLOG_DAMAGED))
			return r;
	}
	return 0;
}

int dir_previous_frame(struct evlog *s, struct frame *f, struct err *e)
{
	return f->prev == 0 ? 0 : store_read_frame(s, f->prev, f, e);
}

/*
 * Finds the newest event of a stream by scanning the whole log.  Used by a reader that has no index
 * and cannot write one.
 */
static int head_by_scan(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                        struct err *e)
{
	struct scan *sc = scan_new(s, 1, e);
	uint64_t found = 0;
	struct damage d;
	int r = sc == NULL ? -1 : 1;

	while (r > 0) {
		r = scan_next(sc, at_most, f, &d, e);
		if (r == SCAN_EVENT && span_is(f->stream, stream))
			found = f->seq;
	}
	scan_free(sc);
	if (r < 0 || found == 0)
		return r;
	return store_read_frame(s, found, f, e);
}

int dir_newest_frame(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                     struct err *e)
{
	int r = store_refresh(s, e);

	if (r == 0)
		r = lookup_head(s, stream, f, NULL, e);
	if (r < 0 && e->code == EVLOG_READ_ONLY)
		return head_by_scan(s, stream, at_most, f, e);
	while (r > 0 && f->seq > at_most)
		r = dir_previous_frame(s, f, e);
	return r;
}

int evlog_stream_head(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                      struct err *e)
{
	int r = s->backend->reader->newest_frame(s, stream, at_most, f, e);

	if (r <= 0 || f->kind != FRAME_DELETED)
		return r;
	if (frame_is_hard_delete(f))
		return err_set(e, EVLOG_DELETED, "stream '%.*s' was permanently deleted",
		               (int)stream.len, stream.p);
	return 0;
}

int evlog_next_version(struct evlog *s, struct span stream, uint32_t *ret, struct err *e)
{
	struct frame f;
	int r = s->backend->reader->newest_frame(s, stream, UINT64_MAX, &f, e);

	*ret = r > 0 ? f.version + 1 : 0;
	return r < 0 ? -1 : 0;
}

/*
 * Sets the error for a back pointer that does not lead to an earlier event of its stream, and
 * returns -1.  The code is EVLOG_GAP if the target is a nameless stub, beyond which the stream may
 * continue, and EVLOG_DAMAGED otherwise.
 */
static int broken_chain_error(struct span stream, uint64_t seq, const struct frame *f,
                              struct err *e)
{
	bool stub = f->kind == FRAME_STUB && f->flag != FRAME_REDACTED;

	return err_set(e, stub ? EVLOG_GAP : EVLOG_DAMAGED,
	               "stream '%.*s': its event with sequence %llu is missing", (int)stream.len,
	               stream.p, (unsigned long long)seq);
}

/* A stream as seen when it is read by name, that is, without the events that retention hides. */
struct stream_view {
	struct evlog *s;
	struct span stream;
	struct hidden hidden;
};

/*
 * Initializes a view of a stream and sets *f to its newest event.  Returns 1 on success, 0 if the
 * stream does not exist, or -1 on error.
 */
static int open_stream_view(struct stream_view *v, struct evlog *s, struct span stream,
                            uint64_t at_most, struct frame *f, struct err *e)
{
	int r = evlog_stream_head(s, stream, at_most, f, e);

	*v = (struct stream_view){.s = s, .stream = stream};
	if (r > 0 && rules_find_hidden(s, stream, f->version, at_most, &v->hidden, e) < 0)
		return -1;
	return r;
}

int evlog_get_hidden(struct evlog *s, struct span stream, uint64_t at_most, struct hidden *ret,
                     struct err *e)
{
	struct frame f;
	struct stream_view v;
	int r = open_stream_view(&v, s, stream, at_most, &f, e);

	*ret = v.hidden;
	return r < 0 ? -1 : 0;
}

/*
 * Follows a back pointer to the sequence `to`, which must be an event of the same stream with a
 * version below `below`.  Returns 1 and sets *f on success; 0 if the visible stream ends here
 * because the target is removed, hidden or a deletion; or -1 on error.
 */
static int follow_back_pointer(const struct stream_view *v, uint64_t to, uint32_t below,
                               struct frame *f, struct err *e)
{
	int r = to == 0 ? 0 : store_read_header(v->s, to, f, e);

	if (r > 0 && (!span_is(f->stream, v->stream) || f->version >= below))
		return broken_chain_error(v->stream, to, f, e);
	if (r > 0 && (f->kind == FRAME_DELETED || is_event_hidden(&v->hidden, f->version, f->seq)))
		return 0;
	return r;
}

/*
 * Moves *f back to the frame with the given version, which may be a stub, using the longest jumps
 * that do not overshoot.  Returns 1 if found, 0 if that version is not visible, or -1 on error.
 */
static int seek_to_version(const struct stream_view *v, uint32_t version, struct frame *f,
                           struct err *e)
{
	while (f->version > version) {
		/*
		 * After a loss that repair has accepted, a jump pointer may be 0, meaning unknown.
		 */
		bool use_jump = f->jump != 0 && (f->version & (f->version - 1)) >= version;
		int r = follow_back_pointer(v, use_jump ? f->jump : f->prev, f->version, f, e);

		if (r <= 0)
			return r;
	}
	return f->version == version;
}

int dir_get_version(struct evlog *s, const struct stream_range *one, struct frame *f, struct err *e)
{
	struct stream_view v;
	int r = open_stream_view(&v, s, one->stream, one->at_most, f, e);

	if (r > 0)
		r = one->from > f->version ? 0 : seek_to_version(&v, one->from, f, e);
	if (r <= 0 || f->kind != FRAME_EVENT)
		return r < 0 ? -1 : 0;
	/* The walk checked only headers, so read the frame again to check its data too. */
	return store_read_frame(s, f->seq, f, e);
}

/*
 * Moves *f from the newest event of a view back to its first visible event.  Returns 1, or -1 on
 * error.
 */
static int seek_to_first_visible(const struct stream_view *v, struct frame *f, struct err *e)
{
	struct frame to;
	int r = 1;

	/*
	 * Follow the jump pointer if its target is visible, and otherwise the prev pointer.  This
	 * takes O(log^2 n) steps.
	 */
	while (r > 0 && f->version > 0) {
		r = follow_back_pointer(v, f->jump, f->version, &to, e);
		if (r == 0)
			r = follow_back_pointer(v, f->prev, f->version, &to, e);
		if (r == 0)
			return 1;
		*f = to;
	}
	return r;
}

int dir_first_version(struct evlog *s, struct span stream, uint64_t at_most, uint32_t *ret,
                      struct err *e)
{
	struct frame f = {0};
	struct stream_view v;
	int r = open_stream_view(&v, s, stream, at_most, &f, e);

	if (r > 0)
		r = seek_to_first_visible(&v, &f, e);
	*ret = r > 0 ? f.version : 0;
	return r;
}

int store_first_visible(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                        struct err *e)
{
	struct stream_view v = {.s = s, .stream = stream};

	if (rules_find_hidden(s, stream, f->version, at_most, &v.hidden, e) < 0)
		return -1;
	return seek_to_first_visible(&v, f, e);
}

int dir_find_by_id(struct evlog *s, const struct stream_range *in, struct span id, struct frame *f,
                   struct err *e)
{
	const struct span stream = in->stream;
	struct id_cursor at = ID_FIRST;
	uint64_t found = 0, floor;
	int r = store_refresh(s, e) < 0 ? -1 : 1;

	while (r > 0 && found == 0) {
		r = lookup_id(s, stream, id, &at, f, e);
		found = r > 0 && f->seq <= in->at_most ? f->seq : 0;
		if (found == 0)
			continue;
		r = lookup_head(s, stream, f, NULL, e) < 0 ? -1
		                                           : lookup_last_deletion(s, f, &floor, e);
		if (r > 0 && found <= floor)
			found = 0;
	}
	return r > 0 ? store_read_frame(s, found, f, e) : r;
}

static void reverse_seqs(uint64_t *v, size_t n)
{
	for (size_t i = 0; i < n / 2; i++) {
		uint64_t t = v[i];

		v[i] = v[n - 1 - i];
		v[n - 1 - i] = t;
	}
}

int dir_stream_seqs(struct evlog *s, const struct stream_range *range, struct seqs *seqs,
                    struct err *e)
{
	const struct span stream = range->stream;
	const uint32_t from = range->from, to = range->to;
	size_t start = seqs->len;
	struct frame f = {0};
	struct stream_view v;
	int r = open_stream_view(&v, s, stream, range->at_most, &f, e);

	if (r > 0 && (from > to || f.version < from))
		r = 0;
	if (r > 0 && f.version > to)
		r = seek_to_version(&v, to, &f, e);
	while (r > 0) {
		uint32_t version = f.version;

		if (f.kind == FRAME_EVENT && seqs_add(seqs, f.seq, e) < 0)
			return -1;
		seqs->first = version;
		if (version == from)
			break;
		r = follow_back_pointer(&v, f.prev, version, &f, e);
		if (r > 0 && f.version + 1 != version)
			return broken_chain_error(stream, f.seq, &f, e);
	}
	if (seqs->len > start)
		reverse_seqs(seqs->v + start, seqs->len - start);
	return r < 0 ? -1 : 0;
}

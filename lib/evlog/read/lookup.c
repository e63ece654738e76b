/* lookup: finds streams and ids through the index, and confirms each result in the log. */
#include "evlog/read/read.h"
#include "evlog/store/store_impl.h"

/* Number of events of each stream that evlog_prefetch() prefetches. */
#define READ_PREFETCH_DEPTH 3

int lookup_head(struct evlog *s, struct span stream, struct frame *f, uint64_t *ret_key,
                struct err *e)
{
	for (uint32_t k = 0;; k++) {
		uint64_t key = index_key(s, stream, (struct span){"", 0}, k);
		uint64_t seq;
		int r = index_head(s, key, &seq, e);

		if (r > 0)
			r = store_read_frame(s, seq, f, e);
		/*
		 * Compaction never leaves a head that it has removed, so the index is wrong.
		 * Treating the stream as new would restart its versions.
		 */
		if (r == 0 && seq != 0 && seq < s->log_base)
			r = err_set(e, EVLOG_DAMAGED,
			            "the index refers to sequence %llu, which was removed; run "
			            "'evlog reindex' to rebuild the index",
			            (unsigned long long)seq);
		if (r < 0)
			return -1;
		if (ret_key != NULL)
			*ret_key = key;
		if (r == 0)
			return 0;
		if (span_is(f->stream, stream))
			return 1;
	}
}

int lookup_id(struct evlog *s, struct span stream, struct span id, struct id_cursor *at,
              struct frame *f, struct err *e)
{
	uint64_t key = index_key(s, stream, id, 0);
	uint64_t seq;
	int r;

	while ((r = index_next_id(s, key, at, &seq, e)) > 0) {
		r = store_read_frame(s, seq, f, e);
		if (r < 0)
			return -1;
		if (r > 0 && frame_is_event(f) && span_is(f->stream, stream) && span_is(f->id, id))
			return 1;
	}
	return r;
}

int lookup_last_deletion(struct evlog *s, struct frame *f, uint64_t *ret, struct err *e)
{
	*ret = f->seq;
	while (f->kind != FRAME_DELETED) {
		int r;

		*ret = f->jump;
		r = f->jump == 0 ? 0 : store_read_header(s, f->jump, f, e);
		if (r <= 0)
			return r < 0 ? -1 : 1;
	}
	return 1;
}

static const void *offset_address(struct evlog *s, uint64_t seq)
{
	struct segment *g;

	if (seq >= s->log_base)
		return seq - s->log_base < s->active.capacity ? &s->active.offset[seq - s->log_base]
		                                              : NULL;
	g = store_find_segment(s, seq);
	return g == NULL || g->offset == NULL || seq - g->base >= ACTIVE_EVENTS_MAX
	           ? NULL
	           : &g->offset[seq - g->base];
}

/*
 * Returns the address of a frame in memory, or NULL if the frame will be read with pread and so
 * cannot be prefetched.
 */
static const char *frame_address(struct evlog *s, uint64_t seq)
{
	const uint32_t *offset = offset_address(s, seq);
	const struct segment *g;

	if (offset == NULL)
		return NULL;
	if (seq >= s->log_base && store_in_copy(s, seq, *offset))
		return s->copy.bytes.data + *offset;
	if (seq >= s->log_base)
		return s->locked && s->log_map != NULL ? s->log_map + *offset : NULL;
	g = store_find_segment(s, seq);
	return (size_t)*offset + FRAME_FIXED < g->map->size ? g->map->p + *offset : NULL;
}

/*
 * Prefetches the offsets and then the frames of n sequences, skipping those that are 0. Stores the
 * addresses of the frames in `lines`.
 */
static void prefetch_frames(struct evlog *s, const uint64_t *seqs, const char **lines, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (seqs[i] != 0)
			__builtin_prefetch(offset_address(s, seqs[i]));
	for (size_t i = 0; i < n; i++) {
		lines[i] = seqs[i] == 0 ? NULL : frame_address(s, seqs[i]);
		for (size_t at = 0; lines[i] != NULL && at < LOOKUP_PREFETCH_BYTES; at += 64)
			__builtin_prefetch(lines[i] + at);
	}
}

/*
 * A lookup causes three dependent cache misses (index slot, offset, frame), and each further event
 * of the stream two more.  This function starts each step for all streams before it needs any of
 * the results, so that the misses overlap.  `depth` is the number of events to prefetch for each
 * stream.
 */
void lookup_prefetch(struct evlog *s, const uint64_t *keys, size_t n, unsigned depth)
{
	uint64_t seqs[LOOKUP_PREFETCH_MAX];
	const char *lines[LOOKUP_PREFETCH_MAX];
	struct err ignored;

	if (n > LOOKUP_PREFETCH_MAX || index_load(s, RUN_HEADS, &ignored) < 0)
		return;
	for (size_t i = 0; i < n; i++)
		index_prefetch(s, RUN_HEADS, keys[i]);
	for (size_t i = 0; i < n; i++)
		if (index_head(s, keys[i], &seqs[i], &ignored) <= 0)
			seqs[i] = 0;
	/* cppcheck-suppress uninitvar ; only the first n elements are read. */
	prefetch_frames(s, seqs, lines, n);
	while (--depth > 0) {
		for (size_t i = 0; i < n; i++) {
			uint64_t prev = lines[i] == NULL ? 0 : frame_peek_prev(lines[i]);

			seqs[i] = prev < seqs[i] ? prev : 0;
		}
		prefetch_frames(s, seqs, lines, n);
	}
}

void dir_prefetch(struct evlog *s, const struct span *streams, size_t n)
{
	uint64_t keys[LOOKUP_PREFETCH_MAX];

	store_copy_active(s, n);
	while (n > 0) {
		size_t some = n < LOOKUP_PREFETCH_MAX ? n : LOOKUP_PREFETCH_MAX;

		for (size_t i = 0; i < some; i++)
			keys[i] = index_key(s, streams[i], (struct span){"", 0}, 0);
		/* cppcheck-suppress uninitvar ; only the first `some` elements are read. */
		lookup_prefetch(s, keys, some, READ_PREFETCH_DEPTH);
		streams += some;
		n -= some;
	}
}

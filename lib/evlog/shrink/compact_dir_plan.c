/*
 * compact_dir_plan: finds and counts the hidden events in a directory.
 *
 * It follows the back pointers of each stream.  The cost therefore depends on the number of streams
 * and of removed events, not on the length of the log.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "evlog/shrink/compact_impl.h"

/* Limit on the index keys tried for one stream, far more than collisions ever require. */
#define KEYS_MAX 256

/* ---- Finding the cuts */

/*
 * If a stream's index key is not its first choice, records all keys up to that one as pinned.
 * Streams with colliding keys must not be compacted, because a rebuilt index assigns keys in the
 * order in which the streams first appear in the log.
 */
static int pin_colliding_keys(struct compact_plan *p, struct span stream, uint64_t key,
                              struct err *e)
{
	for (uint32_t n = 0; n < KEYS_MAX; n++) {
		uint64_t k = index_key(p->s, stream, (struct span){"", 0}, n);

		if (n == 0 && k == key)
			return 0;
		if (seqs_add(&p->pinned, k, e) < 0)
			return -1;
		if (k == key)
			return 0;
	}
	return 0;
}

int dir_locate_cut(struct compact_plan *p, struct stream_cut *c, struct frame f, struct err *e)
{
	const struct span name = cut_stream_name(p, c);
	const uint64_t head_seq = f.seq;
	int r = 1;

	if (pin_colliding_keys(p, name, c->key, e) < 0)
		return -1;
	if (c->is_foreign)
		return 0;
	if (f.kind != FRAME_DELETED)
		r = store_first_visible(p->s, name, p->end, &f, e);
	c->version = f.version;
	c->newest = f.prev;
	if (r > 0)
		r = f.prev == 0 ? 0 : store_read_header(p->s, f.prev, &f, e);
	if (r > 0 && f.kind == FRAME_DELETED && c->keeps_deletion) {
		c->version = f.version;
		c->newest = f.prev;
		r = f.prev == 0 ? 0 : store_read_header(p->s, f.prev, &f, e);
	}
	c->drops_stream &= r == 0;
	if (c->drops_stream) {
		c->version++;
		c->newest = head_seq;
		return 1;
	}
	/*
	 * A loss that repair has accepted breaks the stream's chain before its first visible event.
	 * This is not an error; the stream gets no cut.
	 */
	return r < 0 && e->code == EVLOG_GAP ? 0 : r;
}

int dir_resolve_cuts(struct compact_plan *p, struct err *)
{
	size_t n = 0;

	seqs_sort(&p->pinned);
	for (size_t i = 0; i < p->count; i++)
		if (!seqs_has(&p->pinned, p->cuts[i].key))
			p->cuts[n++] = p->cuts[i];
	p->count = n;
	return 0;
}

/* ---- Counting the events and bytes to remove from each segment */

static int list_parts(struct compact_plan *p, struct err *e)
{
	struct evlog *s = p->s;

	if (!s->segments_loaded && segments_load(s, e) < 0)
		return -1;
	p->part_count = s->segment_count + 1;
	p->parts = calloc(p->part_count, sizeof(*p->parts));
	if (p->parts == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < p->part_count; i++) {
		bool sealed = i < s->segment_count;

		p->parts[i].base = sealed ? s->segments[i].base : s->log_base;
		p->parts[i].last = sealed ? s->segments[i].last : UINT64_MAX;
		segment_path(p->parts[i].file, sizeof(p->parts[i].file), p->parts[i].base);
	}
	return 0;
}

static struct compact_part *find_compact_part(const struct compact_plan *p, uint64_t seq)
{
	size_t lo = 0, hi = p->part_count;

	while (hi - lo > 1) {
		size_t mid = lo + (hi - lo) / 2;

		if (p->parts[mid].base <= seq)
			lo = mid;
		else
			hi = mid;
	}
	return &p->parts[lo];
}

static void count_in_segment(struct compact_plan *p, struct stream_cut *c, const struct frame *f)
{
	struct compact_part *part = find_compact_part(p, f->seq);

	if (!compact_plan_count(p, c, f))
		return;
	part->events++;
	part->bytes += f->len;
}

/*
 * Counts the hidden events of a stream, from the newest back to the oldest that is still in the
 * log.  If a stub breaks the chain, records its sequence in c->gap.
 */
static int count_stream_cut(struct compact_plan *p, struct stream_cut *c, struct err *e)
{
	uint32_t below = c->version;
	struct frame f = {0};
	int r = 1;

	for (uint64_t seq = c->newest; r > 0 && seq != 0; seq = f.prev) {
		r = store_read_header(p->s, seq, &f, e);
		if (r > 0 && (!span_is(f.stream, cut_stream_name(p, c)) || f.version >= below)) {
			c->gap = seq;
			return 0;
		}
		if (r > 0)
			count_in_segment(p, c, &f);
		below = f.version;
	}
	return r < 0 ? -1 : 0;
}

/*
 * Scans the log to count the hidden events that count_stream_cut() could not reach because of a
 * broken chain.
 */
static int count_cuts_by_scan(struct compact_plan *p, struct err *e)
{
	struct scan *sc;
	struct damage d;
	struct frame f;
	uint64_t last = 0;
	int r = 1;

	for (size_t i = 0; i < p->count; i++)
		if (p->cuts[i].gap > last)
			last = p->cuts[i].gap;
	if (last == 0)
		return 0;
	sc = scan_new(p->s, 1, e);
	if (sc == NULL)
		return -1;
	while (r > 0) {
		struct stream_cut *c;

		r = scan_next(sc, last, &f, &d, e);
		if (r == SCAN_DAMAGE)
			r = err_set(e, EVLOG_DAMAGED, "damaged: %s offset %llu", d.file,
			            (unsigned long long)d.offset);
		c = r == SCAN_EVENT ? compact_plan_find_cut(p, f.stream) : NULL;
		if (c != NULL && f.seq < c->gap && f.version < c->version)
			count_in_segment(p, c, &f);
	}
	scan_free(sc);
	return r;
}

int dir_count_cuts(struct compact_plan *p, struct err *e)
{
	int r = list_parts(p, e);

	for (size_t i = 0; r == 0 && i < p->count; i++)
		r = count_stream_cut(p, &p->cuts[i], e);
	return r < 0 ? -1 : count_cuts_by_scan(p, e);
}

int dir_plan_masking(struct compact_plan *p, struct err *e)
{
	free(p->parts);
	p->parts = NULL;
	if (store_refresh(p->s, e) < 0 || list_parts(p, e) < 0)
		return -1;
	for (size_t i = 0; i < p->masked.len; i++)
		find_compact_part(p, p->masked.v[i])->events++;
	return 0;
}

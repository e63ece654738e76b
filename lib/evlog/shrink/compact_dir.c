/*
 * compact_dir: rewrites the segments of a directory without the events that a plan removes.
 *
 * A new segment is written and synced under a temporary name.  It is then renamed over the old
 * segment, and the directory is synced, both under the writer lock, so that no append can rely on a
 * removal that a power loss might undo.  Segments are processed from oldest to newest, each durably
 * before the next.  A stream therefore never lacks a newer event while an older one remains.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "evlog/read/parked.h"
#include "evlog/segment/stray.h"
#include "evlog/shrink/compact_impl.h"
#include "evlog/store/prune.h"

#define TEMP_SUFFIX ".new"
#define WRITE_MIN   (1u << 20) /* The output buffer is written once it holds this many bytes. */

int compact_lock(struct evlog *s, struct err *e)
{
	if (store_wait_lock(s, LOCK_COMPACT, s->lock_timeout_ms, e) < 0)
		return -1;
	s->compacting = true;
	return 0;
}

void compact_unlock(struct evlog *s)
{
	s->compacting = false;
	file_unlock(s->lock, LOCK_COMPACT);
}

/* The state of rewriting one segment without its removed events. */
struct segment_rewrite {
	struct evlog *s;
	const struct compact_plan *plan;
	const struct segment *g;
	const struct mapping *m; /* The mapping of the old segment. */
	struct frame_seal seal;
	uint32_t *offset; /* Offsets of the frames in the new file, indexed by seq - base. */
	char name[SEGMENT_NAME_MAX], temp[SEGMENT_NAME_MAX + sizeof(TEMP_SUFFIX)];
	int fd;
	struct buf out;
	uint64_t at; /* File offset at which the content of `out` will be written. */
	uint64_t kept, removed, removed_bytes, masked;
	bool drops_stream; /* The segment loses the newest event of a stream. */
};

static int flush_rewrite_buffer(struct segment_rewrite *w, struct err *e)
{
	if (buf_ok(&w->out, e) < 0 ||
	    file_write_all(w->s->io, w->fd, w->out.data, w->out.len, (off_t)w->at, e) < 0)
		return -1;
	w->at += w->out.len;
	buf_clear(&w->out);
	return 0;
}

static int copy_kept_frame(struct segment_rewrite *w, const char *line, const struct frame *f,
                           struct err *e)
{
	w->offset[f->seq - w->g->base] = (uint32_t)(w->at + w->out.len);
	buf_add(&w->out, line, f->len);
	if (!w->out.failed && seqs_has(&w->plan->masked, f->seq)) {
		parked_mask(w->out.data + w->out.len - f->len, f, w->s->salt);
		w->masked++;
	}
	w->kept++;
	return w->out.len >= WRITE_MIN ? flush_rewrite_buffer(w, e) : 0;
}

/*
 * Copies the frames that the plan keeps.  Fails on any invalid or missing frame, because damage
 * must not be passed off as an intended removal.
 */
static int copy_kept_frames(struct segment_rewrite *w, struct err *e)
{
	const struct segment *g = w->g;
	const struct mapping *m = w->m;
	size_t end = m->size - FRAME_SEAL_LEN;
	uint64_t next = g->base;
	struct frame f;

	for (size_t at = FRAME_HEAD_LEN; at < end; at += f.len) {
		if (frame_parse(m->p + at, end - at, w->s->salt, &f) != FRAME_OK || f.seq < next ||
		    f.seq > g->last)
			return segment_damage_error(w->s, g, e);
		next = f.seq + 1;
		if (compact_plan_removes(w->plan, &f)) {
			w->removed++;
			w->removed_bytes += f.len;
			w->drops_stream |= f.kind == FRAME_DELETED &&
			                   compact_plan_find_cut(w->plan, f.stream)->drops_stream;
		} else if (copy_kept_frame(w, m->p + at, &f, e) < 0) {
			return -1;
		}
	}
	if (w->kept + w->removed + m->gone != g->last - g->base + 1)
		return segment_damage_error(w->s, g, e);
	return 0;
}

static int write_compacted_segment(struct segment_rewrite *w, struct err *e)
{
	static const char room[FRAME_HEAD_LEN];
	struct frame_head head = {.base = w->g->base};
	char line[FRAME_SEAL_LEN], first[FRAME_HEAD_LEN];

	buf_add(&w->out, room, sizeof(room));
	if (copy_kept_frames(w, e) < 0)
		return -1;
	w->seal.gone = head.gone = w->m->gone + w->removed;
	w->seal.bytes = w->at + w->out.len + FRAME_SEAL_LEN;
	frame_put_seal(line, &w->seal, w->s->salt);
	buf_add(&w->out, line, sizeof(line));
	memcpy(head.uuid, w->s->uuid, sizeof(head.uuid));
	frame_put_head(first, &head);
	if (flush_rewrite_buffer(w, e) < 0 ||
	    file_write_all(w->s->io, w->fd, first, sizeof(first), 0, e) < 0)
		return -1;
	return w->s->io->fsync(w->fd) < 0 ? err_sys(e, "sync the new segment") : 0;
}

/* If the offsets file cannot be written, a later scan rebuilds it. */
static int rename_new_segment(void *rewrite, struct err *e)
{
	const struct segment_rewrite *w = rewrite;
	struct evlog *s = w->s;
	const struct segment *g = w->g;
	struct err ignored;
	int r;

	if (s->io->renameat(s->log_dir, w->temp, s->log_dir, w->name) < 0)
		r = err_sys(e, "rename 'log/%s'", w->temp);
	else
		r = file_sync_dir(s->io, s->log_dir, e);
	if (r == 0)
		(void)segment_write_offsets(s, g->base, w->offset, (size_t)(g->last - g->base + 1),
		                            w->seal.bytes, w->seal.gone, &ignored);
	__atomic_add_fetch(&s->ctl->log_gen, 1, __ATOMIC_ACQ_REL);
	return r;
}

/* Takes the writer lock, because the ids of removed events can be reused from this moment on. */
static int swap_in_segment(struct segment_rewrite *w, struct err *e)
{
	int r;

	if (store_lock(w->s, e) < 0)
		return -1;
	r = w->drops_stream ? index_prune_heads(w->s, rename_new_segment, w, e)
	                    : rename_new_segment(w, e);
	store_unlock(w->s);
	return r;
}

static int rewrite_segment_file(struct segment_rewrite *w, struct err *e)
{
	struct evlog *s = w->s;
	int r;

	segment_name(w->name, w->g->base);
	snprintf(w->temp, sizeof(w->temp), "%s" TEMP_SUFFIX, w->name);
	w->offset = calloc((size_t)(w->g->last - w->g->base + 1), sizeof(*w->offset));
	if (w->offset == NULL)
		return err_set(e, ENOMEM, "out of memory");
	w->fd = file_open_new(s->io, s->log_dir, w->temp, s->mode, e);
	if (w->fd < 0)
		return -1;
	r = write_compacted_segment(w, e);
	file_close(s->io, w->fd);
	if (r == 0 && w->removed + w->masked > 0)
		r = swap_in_segment(w, e);
	if (r < 0 || w->removed + w->masked == 0)
		(void)s->io->unlinkat(s->log_dir, w->temp);
	return r;
}

/*
 * Rewrites one segment without the events that the plan removes, and stores their number and size
 * in *part.
 */
static int shrink_segment(const struct compact_plan *p, struct compact_part *part, struct err *e)
{
	struct evlog *s = p->s;
	struct segment_rewrite w = {.s = s, .plan = p};
	struct segment *g;
	struct mapping *m;
	int r;

	if (store_refresh(s, e) < 0 || (!s->segments_loaded && segments_load(s, e) < 0))
		return -1;
	g = store_find_segment(s, part->base);
	if (g == NULL || g->base != part->base)
		return err_set(e, EVLOG_DAMAGED, "damaged: '%s' is missing", part->file);
	if (segment_map(s, g, e) < 0)
		return -1;
	m = g->map;
	if (m->size < FRAME_HEAD_LEN + FRAME_SEAL_LEN || m->gaps != (m->gone > 0) ||
	    frame_get_seal(m->p + m->size - FRAME_SEAL_LEN, FRAME_SEAL_LEN, s->salt, &w.seal) !=
	        FRAME_OK)
		return segment_damage_error(s, g, e);
	m->refs++;
	/*
	 * Use a copy of the segment's entry, because the list of segments may be reallocated during
	 * the rewrite.
	 */
	const struct segment own = {.base = g->base, .last = g->last, .map = m};
	w.g = &own;
	w.m = m;
	r = rewrite_segment_file(&w, e);
	part->events = r == 0 ? w.removed : 0;
	part->bytes = r == 0 ? w.removed_bytes : 0;
	mapping_unref(m);
	free(w.offset);
	buf_done(&w.out);
	segments_drop_replaced(s);
	return r;
}

/*
 * Seals the segment that was active when the plan was made, if it still is, because only sealed
 * segments can be rewritten.
 */
static int seal_active(const struct compact_plan *p, struct err *e)
{
	struct evlog *s = p->s;
	int r = store_lock(s, e);

	if (r < 0)
		return -1;
	if (s->log_base == p->parts[p->part_count - 1].base)
		r = store_roll(s, e);
	store_unlock(s);
	return r;
}

/*
 * Removes the temporary segments of killed processes, whose names contain `mark`.  The caller holds
 * the lock under which such files are written.
 */
static void remove_temp_segments(const struct evlog *s, const char *mark)
{
	struct buf names = {0};
	struct err ignored;

	if (file_list(&io_os, s->log_dir, &names, &ignored) == 0)
		for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
			if (strstr(name, mark) != NULL)
				(void)s->io->unlinkat(s->log_dir, name);
	buf_done(&names);
}

static int compact_one_part(struct compact_plan *p, size_t i, bool dry_run,
                            const struct compact_hooks *hooks, struct compact_total *total,
                            struct err *e)
{
	struct compact_part *part = &p->parts[i];

	if (part->events == 0)
		return 0;
	if (!dry_run && i + 1 == p->part_count && seal_active(p, e) < 0)
		return -1;
	if (!dry_run && shrink_segment(p, part, e) < 0)
		return err_wrap(e, "compact '%s'", part->file);
	if (part->events == 0)
		return 0;
	total->events += part->events;
	total->bytes += part->bytes;
	total->segments++;
	return hooks->part != NULL ? hooks->part(part, hooks->arg, e) : 0;
}

static int remove_from_segments(struct compact_plan *p, bool dry_run, struct compact_total *total,
                                struct err *e)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < p->part_count; i++)
		r = compact_one_part(p, i, dry_run, p->hooks, total, e);
	for (size_t i = 0; r == 0 && !dry_run && i < p->count; i++)
		if (p->cuts[i].drops_stream && p->cuts[i].newest <= p->cuts[i].hold)
			return index_prune_ids(p->s, e);
	return r;
}

static int mask_in_segments(struct compact_plan *p, struct err *e)
{
	const struct compact_hooks none = {0};
	struct compact_total ignored = {0};
	int r = dir_plan_masking(p, e);

	for (size_t i = 0; r == 0 && i < p->part_count; i++)
		r = compact_one_part(p, i, false, &none, &ignored, e);
	return r;
}

static int begin_dir_compaction(struct evlog *s, bool dry_run, struct err *e)
{
	if (stray_refuse_files(s, 1, FRAME_SEQ_MAX, e) < 0)
		return -1;
	if (dry_run)
		return 0;
	/*
	 * Take the writer lock once before planning.  That recovers the store, and fails if it is
	 * known to be damaged or poisoned.
	 */
	if (store_lock(s, e) < 0)
		return -1;
	remove_temp_segments(s, ".evl.tmp.");
	store_unlock(s);
	if (compact_lock(s, e) < 0)
		return -1;
	remove_temp_segments(s, ".evl" TEMP_SUFFIX);
	return 0;
}

const struct compact_backend dir_compaction = {
    .begin = begin_dir_compaction,
    .unlock = compact_unlock,
    .read_header = store_read_header,
    .locate_cut = dir_locate_cut,
    .resolve_cuts = dir_resolve_cuts,
    .count = dir_count_cuts,
    .remove = remove_from_segments,
    .mask = mask_in_segments,
};

/* fill: rebuilds missing or damaged index runs from the segments that they cover. */
#include <errno.h>
#include <stdlib.h>

#include <unistd.h>

#include "evlog/store/index_impl.h"

static void index_event_id(const struct evlog *s, struct active *a, const struct frame *f)
{
	if (frame_is_event(f))
		active_add_id(a, index_key(s, f->stream, f->id, 0), f->seq);
}

/*
 * Adds one event to the tables.  If two streams hash to the same key, the later stream uses its
 * second key, and so on.  A key belongs to this stream if it is unused or points to the stream's
 * previous event, which can be checked without reading the log.  The log is read only after a
 * collision or damage.
 */
int index_add(struct evlog *s, struct active *a, const struct frame *f, struct err *e)
{
	struct frame other;

	/*
	 * A stub that still has its stream's name counts as a version of that stream.  A nameless
	 * stub belongs to no stream.
	 */
	if (f->kind == FRAME_STUB && f->flag != FRAME_REDACTED)
		return 0;
	/* A reader that cannot write the index keeps the marker in memory, like the tables. */
	if (frame_is_hard_delete(f)) {
		s->erasures.may_exist = true;
		(void)index_mark_erasure(s, e);
	}
	index_event_id(s, a, f);
	for (uint32_t k = 0;; k++) {
		uint64_t key = index_key(s, f->stream, (struct span){"", 0}, k);
		uint64_t seq = active_head(a, key);
		int r = 1;

		if (seq == 0 && index_runs_head(s, key, &seq, e) < 0)
			return -1;
		if (seq != 0 && seq != f->prev) {
			r = store_read_frame(s, seq, &other, e);
			if (r < 0 && e->code != EVLOG_DAMAGED)
				return -1;
			/*
			 * If the event was removed (r is 0), the key belongs to this stream,
			 * because compaction skips streams whose keys collide.
			 */
			r = r == 0 || (r > 0 && span_is(other.stream, f->stream));
		}
		if (r > 0) {
			active_set_head(a, key, f->seq);
			return 0;
		}
	}
}

int index_mark_erasure(struct evlog *s, struct err *e)
{
	if (!s->writable || s->index_dir < 0 || faccessat(s->index_dir, ERASED_NAME, F_OK, 0) == 0)
		return 0;
	return file_replace_unsynced(s->io, s->index_dir, ERASED_NAME, "", 0, s->mode, e);
}

int index_write_run(struct evlog *s, enum run_family family, const struct active *a, uint64_t last,
                    struct err *e)
{
	struct active_slot *sorted = NULL;
	ssize_t n = active_sorted_entries(a, family == RUN_HEADS ? a->heads : a->ids, &sorted, e);
	int r;

	if (n < 0)
		return -1;
	r = run_write(s->io, s->index_dir, s->mode, family, a->base, last, sorted, (size_t)n, false,
	              e);
	free(sorted);
	return r;
}

/*
 * Saves the tables as a run and loads that run.  On a full disk, a reader keeps the run in memory.
 * The holder of the writer lock fails instead, so that reindex does not report a false success.
 */
static int push_new_run(struct evlog *s, enum run_family family, const struct active *a,
                        uint64_t last, struct err *e)
{
	struct active_slot *sorted = NULL;
	struct run *run;
	ssize_t n;

	if (s->index_dir >= 0 && index_write_run(s, family, a, last, e) == 0)
		return index_push_run(s, family, (struct run_range){a->base, last}, e);
	if ((s->index_dir >= 0 && (s->locked || !file_is_full(e))) ||
	    (run = index_reserve_run(s, family, e)) == NULL)
		return -1;
	n = active_sorted_entries(a, family == RUN_HEADS ? a->heads : a->ids, &sorted, e);
	if (n >= 0 && (n = run_create_in_memory(run, a->base, last, sorted, (size_t)n, e)) == 0)
		s->run_count[family]++;
	free(sorted);
	return (int)n;
}

/* Builds and loads the run for one sealed segment by scanning the segment. */
static int rebuild_run(struct evlog *s, enum run_family family, uint64_t base, struct err *e)
{
	struct segment *g;
	struct mapping *m;
	struct active a = {0};
	struct frame f;
	uint64_t found = 0;
	int r = -1;

	if (!s->segments_loaded && segments_load(s, e) < 0)
		return -1;
	g = store_find_segment(s, base);
	if (g == NULL || g->base != base)
		return err_set(e, EVLOG_DAMAGED, "log: no segment begins at sequence %llu",
		               (unsigned long long)base);
	if (segment_map(s, g, e) < 0)
		return -1;
	if (g->last - g->base >= ACTIVE_EVENTS_MAX)
		return err_set(e, EVLOG_DAMAGED, "log: a segment is missing after sequence %llu",
		               (unsigned long long)base);
	/*
	 * An interrupted compaction may not have synced its rename.  A power cut could then bring
	 * back events that this run lacks.
	 */
	if (g->map->gone > 0 && file_sync_dir(s->io, s->log_dir, e) < 0)
		return -1;
	if (active_create(&a, -1, 0, base, (uint32_t)(g->last - g->base + 1), e) < 0)
		return -1;
	m = g->map;
	m->refs++;
	for (size_t at = FRAME_HEAD_LEN; at < m->size; at += f.len) {
		if (frame_parse_header(m->p + at, m->size - at, s->salt, &f) != FRAME_OK) {
			at = find_next_valid_frame(m->p, m->size, at, 0, s->salt, &f);
			if (at >= m->size)
				break;
		}
		if (f.seq < g->base || f.seq > g->last)
			continue;
		found++;
		if (f.seq % PROGRESS_EVENTS == 0)
			store_progress(s, family == RUN_IDS ? s->log_base + f.seq : f.seq);
		if (family == RUN_IDS)
			index_event_id(s, &a, &f);
		else if (index_add(s, &a, &f, e) < 0)
			goto out;
	}
	/*
	 * Write the run only if no event is missing.  An incomplete index would let streams reuse
	 * old versions.
	 */
	r = found + m->gone == g->last - g->base + 1 ? push_new_run(s, family, &a, g->last, e)
	                                             : segment_damage_error(s, g, e);
out:
	mapping_unref(m);
	active_close(&a);
	return r;
}

/*
 * Loads the runs from sequence `gap` on, and rebuilds those that are missing.  Runs are merged
 * along the way, because each lookup during a rebuild searches all runs loaded so far.
 */
static int fill_runs(struct evlog *s, enum run_family family, uint64_t gap, struct err *e)
{
	struct run_range *v = NULL;
	ssize_t n = index_list_runs(s, family, &v, e);
	bool merges = s->index_dir >= 0;
	int r = n < 0 ? -1 : 1;

	while (r > 0 && gap < s->log_base) {
		r = index_open_widest_run(s, family, v, (size_t)n, gap, e);
		if (r == 0)
			r = rebuild_run(s, family, gap, e) < 0 ? -1 : 1;
		if (r > 0)
			gap = s->runs[family][s->run_count[family] - 1].last + 1;
		if (r > 0 && merges)
			merges = index_merge_newest(s, family, false, e) >= 0;
		/*
		 * A failed merge has dropped all loaded runs.  Without the older runs, streams
		 * would restart at version 0.
		 */
		if (r > 0 && s->run_count[family] == 0)
			r = -1;
	}
	free(v);
	return r < 0 ? -1 : 0;
}

int index_fill_gaps(struct evlog *s, enum run_family family, uint64_t gap, struct err *e)
{
	bool had_lock = s->maintaining;
	int r = 0;

	if (!s->writable || s->no_recover)
		return err_set(e, EVLOG_READ_ONLY,
		               "the index is not complete and cannot be written");
	if (!had_lock && store_wait_lock(s, LOCK_MAINTAIN, -1, e) < 0)
		return -1;
	s->maintaining = true;
	/*
	 * Reload, because the previous holder of the lock may have merged the listed runs or filled
	 * the gap.
	 */
	if (!had_lock)
		r = index_load_runs(s, family, &gap, e);
	while (r == 0 && fill_runs(s, family, gap, e) < 0)
		/*
		 * EBADMSG means that an older run was damaged and has been deleted.  That run must
		 * be rebuilt first.
		 */
		r = e->code == EBADMSG && family == RUN_HEADS ? index_load_runs(s, family, &gap, e)
		                                              : -1;
	s->maintaining = had_lock;
	if (!had_lock)
		file_unlock(s->lock, LOCK_MAINTAIN);
	return r < 0 ? -1 : 0;
}

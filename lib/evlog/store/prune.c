#include "evlog/store/prune.h"

#include <errno.h>

#include "evlog/store/index_impl.h"

/* A run of ids is rewritten only if that drops one in this many entries. */
#define USELESS_IDS_SHARE 8

/* Uses only the offsets, because reading the events would load the whole log. */
static int is_event_in_log(void *store, uint64_t seq, struct err *e)
{
	struct segment *g = store_find_segment(store, seq);

	if (g == NULL || seq - g->base >= ACTIVE_EVENTS_MAX)
		return 1;
	if (segment_map(store, g, e) < 0 ||
	    (g->map->gaps && g->offset == NULL && offsets_load(store, g, e) < 0))
		return e->code == EVLOG_DAMAGED ? 1 : -1;
	return !g->map->gaps || g->offset[seq - g->base] != 0;
}

static int rewrite_loaded_runs(struct evlog *s, enum run_family family, struct err *e)
{
	struct run_filter filter = {.keeps = is_event_in_log, .arg = s};
	int r = s->segments_loaded ? 0 : segments_load(s, e);

	segments_drop_replaced(s);
	for (size_t i = 0; r == 0 && i < s->run_count[family]; i++) {
		const struct run *old = &s->runs[family][i];

		filter.dropped_min = family == RUN_IDS ? old->entries / USELESS_IDS_SHARE + 1 : 0;
		r = run_rewrite(s->io, s->index_dir, s->mode, family, old, &filter, e);
	}
	return r;
}

/* Also deletes the inputs of an interrupted merge, which would take the place of its result. */
static int delete_head_files(struct evlog *s, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, s->index_dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);) {
		enum run_family family;
		uint64_t first, last;

		if (run_parse_name(name, &family, &first, &last) && family == RUN_HEADS &&
		    s->io->unlinkat(s->index_dir, name) < 0 && errno != ENOENT)
			r = err_sys(e, "remove 'index/%s'", name);
	}
	buf_done(&names);
	/* Other processes now give up their runs, and wait for LOCK_MAINTAIN to get new runs. */
	__atomic_add_fetch(&s->ctl->index_gen, 1, __ATOMIC_ACQ_REL);
	return r < 0 ? -1 : file_sync_dir(s->io, s->index_dir, e);
}

/* Call end_pruning() also after an error. */
static int begin_pruning(struct evlog *s, enum run_family family, struct err *e)
{
	s->maintaining = store_wait_lock(s, LOCK_MAINTAIN, s->lock_timeout_ms, e) == 0;
	return s->maintaining ? index_load(s, family, e) : -1;
}

static int end_pruning(struct evlog *s, int result)
{
	__atomic_add_fetch(&s->ctl->index_gen, 1, __ATOMIC_ACQ_REL);
	s->maintaining = false;
	file_unlock(s->lock, LOCK_MAINTAIN);
	return result;
}

int index_prune_heads(struct evlog *s, index_replace_fn *replace, void *arg, struct err *e)
{
	if (begin_pruning(s, RUN_HEADS, e) < 0 || delete_head_files(s, e) < 0 ||
	    replace(arg, e) < 0)
		return end_pruning(s, -1);
	return end_pruning(s, rewrite_loaded_runs(s, RUN_HEADS, e));
}

int index_prune_ids(struct evlog *s, struct err *e)
{
	/* ESTALE means that a writer has just rolled a segment.  A later run does the work. */
	if (begin_pruning(s, RUN_IDS, e) < 0)
		return end_pruning(s, e->code == ESTALE ? 0 : -1);
	return end_pruning(s, rewrite_loaded_runs(s, RUN_IDS, e));
}

/*
 * commit: writes a planned commit to the log.
 *
 * Under the writer lock, evlog_commit() plans the commit (plan.c), rolls the segment if it is full,
 * and appends all frames with a single write.  It then updates the active tables and finally the
 * control page.  ctl.dirty is set from before the write until the end, so that the next process
 * recovers the store if this one is killed in between.
 *
 * The new events are not durable or visible to readers yet.  They are synced after the writer lock
 * is released, so that other writers can proceed and share the sync (sync.c).
 */
#include <errno.h>

#include "evlog/write/commit_impl.h"

#define ALLOCATE_MIN (64u << 10)
#define ALLOCATE_MAX (8u << 20)

/* The total size and the number of the frames that a commit has to write. */
struct write_extent {
	size_t bytes;
	uint32_t count;
	/* True if no skipped entry lies among the frames, so that they can be written in place. */
	bool contiguous;
};

static struct write_extent measure_new_frames(const struct commit *c, uint32_t end)
{
	struct write_extent x = {.contiguous = true};

	for (uint32_t i = 0; i < end; i++) {
		if (c->entries[i].known) {
			x.contiguous = false;
			continue;
		}
		x.bytes += c->entries[i].len;
		x.count++;
	}
	return x;
}

/*
 * Preallocates disk blocks for the commit and, beyond that, for a sixteenth of the segment's
 * current size.  Each sync then has fewer metadata changes to write.
 */
static int preallocate_log(struct evlog *s, size_t bytes, struct err *e)
{
	struct ctl *c = s->ctl;
	uint64_t end = c->size + bytes;
	uint64_t ahead = c->size / 16;

	if (end <= c->allocated)
		return 0;
	if (ahead < ALLOCATE_MIN)
		ahead = ALLOCATE_MIN;
	if (ahead > ALLOCATE_MAX)
		ahead = ALLOCATE_MAX;
	if (file_allocate(s->io, s->log_fd, (off_t)c->size, (off_t)(bytes + ahead), e) == 0) {
		ctl_set(&c->allocated, end + ahead);
		return 0;
	}
	/* A nearly full disk may still have room for this commit. */
	if (file_allocate(s->io, s->log_fd, (off_t)c->size, (off_t)bytes, e) == 0) {
		ctl_set(&c->allocated, end);
		return 0;
	}
	return err_wrap(e, "nothing was written");
}

/*
 * Prepares for a write: rolls the segment if the commit does not fit, enlarges the active tables if
 * necessary, and allocates disk blocks.
 */
static int reserve_commit_space(struct evlog *s, const struct write_extent *x, struct err *e)
{
	struct ctl *c = s->ctl;
	uint64_t events = c->written + 1 - s->log_base;

	if (events > 0 && (c->size + x->bytes + FRAME_SEAL_LEN > s->segment_size ||
	                   events + x->count > ACTIVE_EVENTS_MAX)) {
		if (store_roll(s, e) < 0)
			return err_wrap(e, "begin a new segment");
		if (store_map_log(s, e) < 0)
			return -1;
		events = 0;
	}
	if (c->written + x->count > FRAME_SEQ_MAX)
		return err_set(e, EVLOG_BAD_EVENT, "the store is full: it has 2^48 - 1 events");
	if (events + x->count > s->active.capacity) {
		if (active_enlarge(&s->active, s->index_dir, s->mode, (uint32_t)events + x->count,
		                   e) < 0)
			return err_wrap(e, "nothing was written");
		s->active.gen = __atomic_add_fetch(&c->active_gen, 1, __ATOMIC_ACQ_REL);
	}
	return preallocate_log(s, x->bytes, e);
}

/*
 * Fills in the fixed columns and the CRC of each frame to be written.  Returns the bytes to write,
 * or NULL on error.  If skipped entries lie in between, the other frames are copied together into
 * c->kept.
 */
static const char *finish_frames(struct evlog *s, struct commit *c, uint32_t end,
                                 const struct write_extent *x, struct err *e)
{
	uint64_t durable = ctl_get(&s->ctl->durable);
	uint64_t time_ns = ctl_get(&s->ctl->time_ns);
	uint32_t left = x->count;

	buf_clear(&c->kept);
	for (uint32_t i = 0; i < end; i++) {
		const struct commit_entry *n = &c->entries[i];
		struct frame f = {.kind = n->kind,
		                  .flag = FRAME_PLAIN,
		                  .last = left == 1,
		                  .len = n->len,
		                  .data_crc = n->data_crc,
		                  .version = n->version,
		                  .seq = n->seq,
		                  .prev = n->prev,
		                  .jump = n->jump,
		                  .time_ns = n->time_ns != 0 ? n->time_ns : time_ns};
		uint64_t lag = n->seq - 1 - durable;

		if (n->known)
			continue;
		f.lag = lag < FRAME_LAG_MAX ? (uint32_t)lag : FRAME_LAG_MAX;
		frame_seal(c->frames.data + n->at, n->data_at, &f, s->salt);
		if (!x->contiguous)
			buf_add(&c->kept, c->frames.data + n->at, n->len);
		left--;
	}
	if (buf_ok(&c->kept, e) < 0)
		return NULL;
	return x->contiguous ? c->frames.data : c->kept.data;
}

static int append_frames(struct evlog *s, const char *lines, size_t bytes, struct err *e)
{
	struct ctl *c = s->ctl;
	struct err ignored;

	if (file_write_all(s->io, s->log_fd, lines, bytes, (off_t)c->size, e) == 0)
		return 0;
	err_wrap(e, "write to the log (nothing of this commit was kept)");
	/*
	 * Truncate the partial write.  If that fails too, ctl.dirty stays set and recovery
	 * truncates it.
	 */
	if (s->io->ftruncate(s->log_fd, (off_t)c->size) < 0)
		return -1;
	if (s->io->fdatasync(s->log_fd) < 0) {
		store_poison(s, errno);
	} else if (store_record_log_stat(s, &ignored) == 0) {
		ctl_set(&c->allocated, c->size);
		ctl_set32(&c->dirty, CTL_CLEAN);
	}
	return -1;
}

/*
 * Stores a stream's new head in the active table, and returns false on failure.  If two new streams
 * of one commit were planned with the same index key, the later stream gets its next key.
 */
static bool update_stream_head(struct evlog *s, const struct commit *c,
                               const struct commit_stream *st)
{
	uint64_t key = st->key;
	struct err ignored;
	struct frame f;

	if (st->first == 0 && active_head(&s->active, key) > ctl_get(&s->ctl->written) &&
	    lookup_head(s, entry_stream(c, &c->entries[st->entry]), &f, &key, &ignored) != 0)
		return false;
	active_set_head(&s->active, key, st->head);
	return true;
}

/*
 * Adds the written events to the active tables.  Returns false if that failed and the tables must
 * be rebuilt.
 */
static bool index_new_events(struct evlog *s, struct commit *c, uint32_t end)
{
	uint64_t at = s->ctl->size;
	bool ok = true;

	for (uint32_t i = 0; i < end; i++) {
		const struct commit_entry *n = &c->entries[i];

		if (n->known)
			continue;
		__atomic_store_n(&s->active.offset[n->seq - s->log_base], (uint32_t)at,
		                 __ATOMIC_RELEASE);
		at += n->len;
		active_add_id(&s->active, n->id_key, n->seq);
	}
	for (uint32_t i = 0; i < c->state_count; i++) {
		const struct commit_stream *st = &c->states[i];

		if (st->count > 0 && !update_stream_head(s, c, st))
			ok = false;
	}
	return ok;
}

static int write_commit(struct evlog *s, struct commit *c, uint32_t end, int64_t now_ns,
                        struct commit_result *r, struct err *e)
{
	struct ctl *ctl = s->ctl;
	struct write_extent x = measure_new_frames(c, end);
	const char *lines;
	bool indexed;

	r->sequence = ctl->written;
	if (x.count == 0)
		return 0;
	if (commit_has_clock_skew(s, now_ns)) {
		if (commit_add_recorded_time(c, now_ns, e) < 0)
			return -1;
		x = measure_new_frames(c, end);
	}
	if (reserve_commit_space(s, &x, e) < 0)
		return -1;
	for (uint32_t i = 0; i < c->state_count; i++)
		if (c->states[i].is.hard && index_mark_erasure(s, e) < 0)
			return -1;
	if (now_ns > 0 && (uint64_t)now_ns > ctl->time_ns)
		ctl_set(&ctl->time_ns, (uint64_t)now_ns);
	lines = finish_frames(s, c, end, &x, e);
	if (lines == NULL)
		return -1;
	ctl_set32(&ctl->dirty, CTL_WRITES);
	if (append_frames(s, lines, x.bytes, e) < 0)
		return -1;
	indexed = index_new_events(s, c, end);
	ctl_set(&ctl->size, ctl->size + x.bytes);
	r->sequence = ctl->written + x.count;
	active_set_seq(&s->active, r->sequence);
	ctl_set(&ctl->written, r->sequence);
	if (store_record_log_stat(s, e) < 0)
		return -1;
	if (indexed)
		ctl_set32(&ctl->dirty, CTL_CLEAN);
	__atomic_add_fetch(&ctl->commits, 1, __ATOMIC_RELAXED);
	return 0;
}

static int load_stream_from_index(struct evlog *s, struct span name, const struct expect *,
                                  struct commit_stream *ret, struct err *e)
{
	struct frame f;
	const int r = lookup_head(s, name, &f, &ret->key, e);

	if (r > 0) {
		ret->is = (struct stream_state){.exists = true,
		                                .deleted = f.kind == FRAME_DELETED,
		                                .hard = frame_is_hard_delete(&f),
		                                .version = f.version};
		ret->head = f.seq;
		ret->jump = f.jump;
	}
	return r < 0 ? -1 : 0;
}

/*
 * Prefetches the index entries and frames that planning will need into the CPU cache, so that the
 * cache misses overlap.
 */
static void prefetch_commit_keys(struct evlog *s, struct commit *c)
{
	uint64_t keys[LOOKUP_PREFETCH_MAX];
	size_t n = 0;

	for (uint32_t i = 0; i < c->count; i++) {
		const struct commit_entry *x = &c->entries[i];

		if (x->id_given)
			index_prefetch(s, RUN_IDS, x->id_key);
		else
			active_prefetch_id(&s->active, x->id_key);
		keys[n++] = x->stream_key;
		if (n == LOOKUP_PREFETCH_MAX || i + 1 == c->count) {
			lookup_prefetch(s, keys, n, 1);
			n = 0;
		}
	}
}

/* The caller holds the writer lock. */
static int prepare_planning(struct evlog *s, struct commit *c, struct err *e)
{
	static const struct plan_source source = {
	    .load_stream = load_stream_from_index, .next_with_id = lookup_id, .has_pointers = true};

	c->source = &source;
	c->written = ctl_get(&s->ctl->written);
	c->conflicts = 0;
	if (index_load(s, RUN_HEADS, e) < 0 || (c->given > 0 && index_load(s, RUN_IDS, e) < 0))
		return -1;
	prefetch_commit_keys(s, c);
	return 0;
}

int dir_commit(struct evlog *s, struct commit *c, enum commit_mode mode, struct commit_result *r,
               struct err *e)
{
	struct err plan_error = {0};
	uint32_t end = 0;
	int planned, result = -1;

	if (store_lock(s, e) < 0)
		return -1;
	s->epoch = ctl_get32(&s->ctl->epoch);
	planned = prepare_planning(s, c, &plan_error) < 0
	              ? -1
	              : plan_commit(s, c, mode, &end, r, &plan_error);
	if (c->conflicts > 0)
		__atomic_add_fetch(&s->ctl->conflicts, c->conflicts, __ATOMIC_RELAXED);
	if (planned < 0 && (mode == COMMIT_ATOMIC || !commit_error_is_rejection(&plan_error))) {
		*e = plan_error;
		goto out;
	}
	if (write_commit(s, c, end, c->now_ns, r, e) < 0 || plan_make_receipts(c, r, e) < 0)
		goto out;
	if (planned < 0)
		*e = plan_error;
	result = planned;
out:
	store_unlock(s);
	for (const struct commit_entry *n = c->entries; result == 0 && n < c->entries + end; n++)
		if (n->kind == FRAME_DELETED && !n->known)
			dir_remove_attachments(s, entry_stream(c, n), n->seq);
	if (planned < 0 && commit_error_is_rejection(e) && evlog_sync_others(s, &plan_error) < 0)
		*e = plan_error;
	return result;
}

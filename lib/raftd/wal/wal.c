#include "raftd/wal/wal.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/array_grow.h"
#include "raftd/wal/wal_impl.h"

#define SEAL_SIZE WAL_RECORD_FIXED

static int poison_wal(struct wal *w, const struct err *e)
{
	int none = 0;

	(void)atomic_compare_exchange_strong(&w->poison, &none, e->code == 0 ? EIO : e->code);
	return -1;
}

static int fail_if_wal_poisoned(struct wal *w, struct err *e)
{
	int error = atomic_load(&w->poison);

	return error == 0 ? 0
	                  : err_set(e, EIO, "the log is unusable after an earlier error: %s",
	                            strerror(error));
}

/* ---- Adding records to the buffer */

bool wal_add_segment(struct wal *w, struct wal_segment s)
{
	if (w->n_segments == w->cap_segments) {
		size_t cap = w->cap_segments == 0 ? 8 : w->cap_segments * 2;
		bool failed = false;

		w->segments =
		    array_grow(w->segments, w->cap_segments, cap, sizeof(*w->segments), &failed);
		if (failed) {
			w->no_memory = true;
			return false;
		}
		w->cap_segments = cap;
	}
	w->segments[w->n_segments++] = s;
	return true;
}

static bool add_segment_boundary(struct wal *w, struct wal_boundary part)
{
	if (w->n_boundaries == w->cap_boundaries) {
		size_t cap = w->cap_boundaries == 0 ? 4 : w->cap_boundaries * 2;
		bool failed = false;

		w->boundaries = array_grow(w->boundaries, w->cap_boundaries, cap,
		                           sizeof(*w->boundaries), &failed);
		if (failed) {
			w->no_memory = true;
			return false;
		}
		w->cap_boundaries = cap;
	}
	w->boundaries[w->n_boundaries++] = part;
	return true;
}

static void buffer_segment_header(struct wal *w)
{
	char *to = buf_reserve(&w->buf, WAL_HEAD_LEN);
	struct wal_header h = {
	    .prev = w->chain.prev,
	    .salt = w->chain.salt,
	    .seq = w->chain.seq++,
	    .durable = atomic_load(&w->durable),
	    .cluster = w->cluster,
	    .node = w->node,
	    .segment = w->segments[w->n_segments - 1].number,
	    .first = w->first,
	    .term = w->term,
	    .vote = w->vote,
	    .last = w->last,
	    .snapshot = w->snapshot,
	};

	if (to == NULL)
		return;
	wal_header_put(to, &h);
	w->buf.len += WAL_HEAD_LEN;
	w->chain.prev = h.crc;
	w->fill = WAL_HEAD_LEN;
	w->proven_durable = h.durable;
}

static void buffer_wal_record(struct wal *w, struct wal_record *r)
{
	r->durable = atomic_load(&w->durable);
	w->proven_durable = r->durable;
	if (r->type != WAL_MARK && r->type != WAL_SEAL)
		w->last_content_seq = w->chain.seq;
	wal_record_put(&w->buf, &w->chain, r);
	w->fill += wal_record_size(r);
}

void wal_begin_segment(struct wal *w, struct wal_segment s)
{
	if (wal_add_segment(w, s))
		buffer_segment_header(w);
	w->no_memory = w->no_memory || w->buf.failed;
}

/*
 * Seals the current segment in the buffer and starts the next segment, large enough for a record of
 * `n` bytes.
 */
static void buffer_next_segment(struct wal *w, size_t n)
{
	const struct wal_segment *last = &w->segments[w->n_segments - 1];
	uint64_t need = WAL_HEAD_LEN + n + SEAL_SIZE;
	struct wal_segment s = {
	    .number = last->number + 1,
	    .size = wal_next_segment_size(w, last->size),
	    .begin = w->last,
	};

	if (need > s.size)
		s.size = (need + WAL_PAGE - 1) & ~(uint64_t)(WAL_PAGE - 1);
	buffer_wal_record(w, &(struct wal_record){.type = WAL_SEAL});
	if (!add_segment_boundary(w, (struct wal_boundary){.begin = w->buf.len,
	                                                   .segment = w->n_segments,
	                                                   .sealed = w->chain.seq - 1}))
		return;
	wal_begin_segment(w, s);
}

/* Adds a record to the buffer, and sets its `durable` field. */
static void wal_put_record(struct wal *w, struct wal_record *r)
{
	size_t n = wal_record_size(r);

	if (w->no_memory)
		return;
	if (w->fill + n + SEAL_SIZE > w->segments[w->n_segments - 1].size)
		buffer_next_segment(w, n);
	if (!w->no_memory)
		buffer_wal_record(w, r);
	w->no_memory = w->no_memory || w->buf.failed;
}

void wal_set_hard_state(struct wal *w, uint64_t term, uint64_t vote)
{
	assert(term > w->term || (term == w->term && (w->vote == 0 || vote == w->vote)));
	wal_put_record(w, &(struct wal_record){.type = WAL_HARD, .term = term, .vote = vote});
	w->term = term;
	w->vote = vote;
}

void wal_append(struct wal *w, const struct raft_entry *entries, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		assert(entries[i].index == w->last.index + 1 && entries[i].term >= w->last.term);
		assert(entries[i].data.len <= RAFT_ENTRY_MAX);
		/*
		 * Update w->last even if wal_put_record() ran out of memory, so that later calls
		 * still pass the assertions until wal_write() reports the error.
		 */
		wal_put_record(w, &(struct wal_record){.type = WAL_ENTRY, .entry = entries[i]});
		w->last.index = entries[i].index;
		w->last.term = entries[i].term;
		w->segments[w->n_segments - 1].last = w->last.index;
	}
}

void wal_segments_truncate(struct wal *w, struct raft_point last)
{
	for (size_t i = 0; i < w->n_segments; i++) {
		struct wal_segment *s = &w->segments[i];

		if (s->last > last.index)
			s->last = s->begin.index < last.index ? last.index : 0;
		if (s->begin.index > last.index)
			s->begin = last;
	}
	if (w->base.index > last.index)
		w->base = last;
	w->last = last;
}

void wal_segments_reset(struct wal *w, struct raft_point base)
{
	for (size_t i = 0; i < w->n_segments; i++) {
		w->segments[i].last = 0;
		w->segments[i].begin = base;
	}
	w->base = base;
	w->last = base;
	w->snapshot = base;
}

void wal_truncate(struct wal *w, struct raft_point last)
{
	assert(last.index <= w->last.index);
	wal_put_record(w, &(struct wal_record){.type = WAL_TRUNCATE, .point = last});
	wal_segments_truncate(w, last);
}

void wal_reset(struct wal *w, struct raft_point base)
{
	wal_put_record(w, &(struct wal_record){.type = WAL_RESET, .point = base});
	wal_segments_reset(w, base);
}

struct raft_point wal_last(const struct wal *w)
{
	return w->last;
}

/* ---- Writing the buffer to the files */

int wal_finish_next_segment(struct wal *w, uint64_t size, struct err *e)
{
	bool final;
	int r = wal_build_next_segment(w, size, UINT64_MAX, &final, e);

	return r < 0 && final ? poison_wal(w, e) : r;
}

/* Drops the first `n` bytes of the buffer, which have been written to the file. */
static void drop_written_bytes(struct wal *w, size_t n)
{
	buf_consume(&w->buf, n);
	for (size_t i = 0; i < w->n_boundaries; i++)
		w->boundaries[i].begin -= n;
	w->at += n;
}

static int write_current_segment(struct wal *w, size_t n, struct err *e)
{
	char name[WAL_NAME_MAX];

	if (n == 0)
		return 0;
	if (file_write_all(w->io, w->fd, w->buf.data, n, (off_t)w->at, e) == 0) {
		drop_written_bytes(w, n);
		return 0;
	}
	wal_segment_name(name, w->number);
	err_wrap(e, "write segment '%s'", name);
	/*
	 * If the disk is full, the buffer is kept.  The retry writes all of it again at the same
	 * offset.
	 */
	return file_is_full(e) ? -1 : poison_wal(w, e);
}

static int sync_current_segment(struct wal *w, uint64_t up_to, struct err *e)
{
	char name[WAL_NAME_MAX];

	if (w->io->fdatasync(w->fd) < 0) {
		wal_segment_name(name, w->number);
		err_sys(e, "sync segment '%s'", name);
		return poison_wal(w, e);
	}
	atomic_store(&w->durable, up_to);
	return 0;
}

/*
 * Syncs the current segment, which has been written up to its seal, and switches to the next
 * segment.
 */
static int switch_to_next_segment(struct wal *w, struct err *e)
{
	struct wal_boundary part = w->boundaries[0];

	if (sync_current_segment(w, part.sealed, e) < 0)
		return -1;
	file_close(w->io, w->fd);
	w->fd = w->next_fd;
	w->next_fd = -1;
	w->live = part.segment;
	w->number = w->segments[w->live].number;
	w->segments[w->live].size = w->next_size;
	w->at = 0;
	w->n_boundaries--;
	memmove(w->boundaries, w->boundaries + 1, w->n_boundaries * sizeof(*w->boundaries));
	return 0;
}

int wal_write(struct wal *w, uint64_t *ret_written, struct err *e)
{
	if (fail_if_wal_poisoned(w, e) < 0)
		return -1;
	if (w->no_memory) {
		err_set(e, ENOMEM, "write the log: out of memory");
		return poison_wal(w, e);
	}
	while (w->n_boundaries > 0) {
		if (wal_finish_next_segment(w, w->segments[w->boundaries[0].segment].size, e) < 0)
			return -1;
		if (write_current_segment(w, w->boundaries[0].begin, e) < 0 ||
		    switch_to_next_segment(w, e) < 0)
			return -1;
	}
	if (write_current_segment(w, w->buf.len, e) < 0)
		return -1;
	w->written = w->chain.seq - 1;
	*ret_written = w->written;
	return 0;
}

int wal_sync(struct wal *w, uint64_t *ret_durable, struct err *e)
{
	if (fail_if_wal_poisoned(w, e) < 0)
		return -1;
	if (atomic_load(&w->durable) < w->written && sync_current_segment(w, w->written, e) < 0)
		return -1;
	*ret_durable = atomic_load(&w->durable);
	return 0;
}

int wal_write_and_sync(struct wal *w, struct err *e)
{
	uint64_t n;

	return wal_write(w, &n, e) < 0 ? -1 : wal_sync(w, &n, e);
}

int wal_write_durable_mark(struct wal *w, struct err *e)
{
	if (wal_write_and_sync(w, e) < 0)
		return -1;
	if (w->proven_durable >= w->last_content_seq)
		return 0;
	wal_put_record(w, &(struct wal_record){.type = WAL_MARK});
	return wal_write_and_sync(w, e);
}

int wal_prepare_next_segment(struct wal *w, struct err *e)
{
	uint64_t slice = WAL_PREPARE_SLICE;
	uint64_t live, size, due;
	bool final;
	int r;

	if (fail_if_wal_poisoned(w, e) < 0)
		return -1;
	live = w->segments[w->live].size;
	size = wal_next_segment_size(w, live);
	due = size * (2 * w->at) / live;
	if (w->next_fd >= 0 && w->next_zeroed < w->next_size) {
		if (w->next_zeroed > due)
			return 1;
		slice = due - w->next_zeroed > slice ? due - w->next_zeroed : slice;
		slice = slice < WAL_PREPARE_MAX ? slice : WAL_PREPARE_MAX;
	}
	r = wal_build_next_segment(w, size, slice, &final, e);
	return r < 0 && final ? poison_wal(w, e) : r;
}

/*
 * Returns the number of leading segments that hold no entry after `index`.  The last segment is
 * never counted.
 */
static size_t count_obsolete_segments(const struct wal *w, uint64_t index)
{
	size_t n = 0;

	while (n + 1 < w->n_segments && w->segments[n].last <= index)
		n++;
	return n;
}

static void release_obsolete_segments(struct wal *w, size_t n)
{
	w->n_segments -= n;
	w->live -= n;
	memmove(w->segments, w->segments + n, w->n_segments * sizeof(*w->segments));
	atomic_store(&w->needed, w->first);
}

bool wal_has_obsolete_segments(const struct wal *w)
{
	return atomic_load(&w->old) < atomic_load(&w->needed);
}

int wal_remove_obsolete_segment(struct wal *w, struct err *e)
{
	uint64_t number = atomic_load(&w->old);
	char name[WAL_NAME_MAX];

	if (number >= atomic_load(&w->needed))
		return 0;
	wal_segment_name(name, number);
	if (w->io->unlinkat(w->dir, name) < 0 && errno != ENOENT)
		return err_sys(e, "remove segment '%s'", name);
	atomic_store(&w->old, number + 1);
	return 0;
}

int wal_compact(struct wal *w, struct raft_point snapshot, uint64_t index, struct err *e)
{
	size_t n;

	if (index > snapshot.index || snapshot.index < w->snapshot.index)
		return err_set(e, EINVAL,
		               "cannot compact the log up to entry %llu: the snapshot is at entry "
		               "%llu, and the previous snapshot was at entry %llu",
		               (unsigned long long)index, (unsigned long long)snapshot.index,
		               (unsigned long long)w->snapshot.index);
	if (wal_write_and_sync(w, e) < 0)
		return -1;
	w->snapshot = snapshot;
	n = count_obsolete_segments(w, index);
	if (n == 0)
		return 0;
	w->first = w->segments[n].number;
	wal_put_record(
	    w, &(struct wal_record){.type = WAL_BEGIN, .segment = w->first, .point = snapshot});
	if (wal_write_and_sync(w, e) < 0)
		return -1;
	w->base = w->segments[n].begin;
	release_obsolete_segments(w, n);
	return 0;
}

void wal_stat(const struct wal *w, struct wal_stat *ret)
{
	*ret = (struct wal_stat){
	    .base = w->base,
	    .last = w->last,
	    .snapshot = w->snapshot,
	    .first_segment = w->segments[0].number,
	    .segment = w->segments[w->live].number,
	    .bytes = w->next_fd >= 0 ? w->next_zeroed : 0,
	    .used = w->at,
	    .written = w->written,
	    .durable = atomic_load(&w->durable),
	    .prepared = w->next_fd >= 0 && w->next_zeroed == w->next_size,
	    .poisoned = atomic_load(&w->poison) != 0,
	};
	for (size_t i = 0; i <= w->live; i++)
		ret->bytes += w->segments[i].size;
}

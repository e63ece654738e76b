/*
 * The replica's job queue for the write-ahead log.  The log cannot accept records while a job is
 * writing it, so writes that the core issues during a job are copied to a side buffer, and move to
 * the log's buffer when the job ends.
 */
#include <assert.h>
#include <string.h>

#include "raftd/replica/replica_impl.h"

/*
 * The header of a buffered write of the core.  It is followed by `count` entries, each stored as
 * its struct and then its data.
 */
struct held_output {
	uint64_t write;
	uint64_t term, vote;
	struct raft_point base;
	struct raft_point end; /* The last entry that remains after the truncation. */
	size_t count;
	bool hard, reset, truncate;
};

static struct held_output make_held_output(const struct replica *r, const struct raft_output *out)
{
	struct held_output h = {.write = out->write,
	                        .term = out->term,
	                        .vote = out->vote,
	                        .base = out->base,
	                        .count = out->append_count,
	                        .hard = out->hard,
	                        .reset = out->reset,
	                        .truncate = out->truncate != 0};

	if (h.truncate)
		h.end = (struct raft_point){out->truncate - 1,
		                            raft_term_at(r->raft, out->truncate - 1)};
	return h;
}

/* Adds the records that precede the entries of a write. */
static void add_output_to_wal(struct replica *r, const struct held_output *h)
{
	if (h->hard)
		wal_set_hard_state(r->wal, h->term, h->vote);
	if (h->reset)
		wal_reset(r->wal, h->base);
	if (h->truncate)
		wal_truncate(r->wal, h->end);
	r->log.submitted = h->write;
}

static void buffer_core_output(struct replica *r, const struct held_output *h,
                               const struct raft_entry *entries)
{
	struct buf *b = &r->log.held;

	buf_add(b, h, sizeof(*h));
	for (size_t i = 0; i < h->count; i++) {
		buf_add(b, &entries[i], sizeof(entries[i]));
		buf_add(b, entries[i].data.p, entries[i].data.len);
	}
}

static void move_held_output_to_wal(struct replica *r)
{
	const char *p = r->log.held.data;
	const char *end = span_offset(p, r->log.held.len);
	struct raft_entry entry;
	struct held_output h;

	while (p < end) {
		memcpy(&h, p, sizeof(h));
		p += sizeof(h);
		add_output_to_wal(r, &h);
		for (size_t i = 0; i < h.count; i++) {
			memcpy(&entry, p, sizeof(entry));
			p += sizeof(entry);
			entry.data.p = p;
			p += entry.data.len;
			wal_append(r->wal, &entry, 1);
		}
	}
	buf_clear(&r->log.held);
}

int replica_log_submit(struct replica *r, const struct raft_output *out, struct err *e)
{
	struct held_output h;

	if (out->compacted > r->log.compact.index) {
		struct raft_view view;

		raft_get_view(r->raft, &view);
		r->log.compact = (struct replica_compact){out->compacted, view.snapshot};
	}
	if (out->write == 0)
		return 0;
	h = make_held_output(r, out);
	if (!r->log.busy) {
		add_output_to_wal(r, &h);
		wal_append(r->wal, out->append, out->append_count);
		return 0;
	}
	buffer_core_output(r, &h, out->append);
	return buf_ok(&r->log.held, e);
}

bool replica_log_begin(struct replica *r)
{
	struct replica_log *l = &r->log;

	if (l->busy || (l->submitted == l->job && l->compact.index == 0))
		return false;
	l->job = l->submitted;
	l->job_compact = l->compact;
	l->compact = (struct replica_compact){0};
	l->busy = true;
	return true;
}

int replica_log_write(struct replica *r, struct err *e)
{
	const struct replica_compact *c = &r->log.job_compact;
	uint64_t n;

	assert(r->log.busy);
	if (wal_write(r->wal, &n, e) < 0)
		return -1;
	if (c->index != 0 && wal_compact(r->wal, c->by, c->index, e) < 0)
		return -1;
	/*
	 * Ignore a full disk when preallocating the next segment.  The write that needs the segment
	 * will try again and report the error.
	 */
	if (wal_prepare_next_segment(r->wal, e) < 0 && !file_is_full(e))
		return -1;
	return 0;
}

int replica_log_sync(struct replica *r, struct err *e)
{
	uint64_t n;

	return wal_sync(r->wal, &n, e);
}

int replica_log_end(struct replica *r, struct err *e)
{
	struct raft_event event = {.type = RAFT_DURABLE, .now = r->now, .write = r->log.job};

	r->log.busy = false;
	move_held_output_to_wal(r);
	return replica_step_core(r, &event, NULL, e);
}

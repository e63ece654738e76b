/*
 * The replica's job queue for snapshots.  It writes local snapshots in pieces, stores the chunks of
 * received snapshots, and deletes obsolete log segments.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "raftd/replica/replica_impl.h"

#define SNAPSHOT_RETRY_NS  UINT64_C(1000000000)
#define SNAPSHOT_BYTES_MIN (UINT64_C(4) << 20)

static bool same_snapshot_point(struct raft_point a, struct raft_point b)
{
	return a.index == b.index && a.term == b.term;
}

static void close_local_snapshot(struct replica *r)
{
	struct replica_snap *s = &r->snap;

	kv_snapshot_end(s->from);
	s->from = NULL;
	snapfile_writer_close(s->local_writer, false);
	s->local_writer = NULL;
}

static void pop_queued_chunk(struct replica_snap *s)
{
	free(s->chunks[0].data);
	s->chunk_count--;
	memmove(s->chunks, s->chunks + 1, s->chunk_count * sizeof(*s->chunks));
}

static void close_incoming_snapshot(struct replica_snap *s, bool keep)
{
	snapfile_writer_close(s->receiver, keep);
	s->receiver = NULL;
	s->receives = (struct raft_point){0};
}

void replica_snap_done(struct replica *r)
{
	struct replica_snap *s = &r->snap;

	if (s->from != NULL)
		close_local_snapshot(r);
	while (s->chunk_count > 0)
		pop_queued_chunk(s);
	close_incoming_snapshot(s, true);
	kv_restore_abort(s->restore);
	snapfile_close(s->reader);
	buf_done(&s->piece);
	buf_done(&s->send_buf);
}

/* ---- Starting a job */

/*
 * Returns how much entry data may be applied before the next snapshot is due.  The log since the
 * last snapshot occupies memory and must be read at startup, but a snapshot writes the whole state.
 * As a compromise, the limit is half the size of the state, at least 4 MiB, and at most
 * cfg.snapshot_bytes.
 */
static uint64_t snapshot_threshold_bytes(const struct replica *r)
{
	struct kv_stat stat;
	uint64_t bytes;

	kv_get_stat(r->kv, &stat);
	bytes = stat.bytes / 2 > SNAPSHOT_BYTES_MIN ? stat.bytes / 2 : SNAPSHOT_BYTES_MIN;
	return bytes < r->cfg.snapshot_bytes ? bytes : r->cfg.snapshot_bytes;
}

static bool snapshot_is_due(const struct replica *r)
{
	if (r->snap.receiver != NULL || r->applied < r->snapshot_index ||
	    r->now < r->snap.not_before || kv_pending_work(r->kv) >= KV_PENDING_HASH)
		return false;
	if (r->snap.needs_replacement)
		return true;
	return r->applied > r->snapshot_index &&
	       (r->applied - r->snapshot_index >= r->cfg.snapshot_entries ||
	        r->since_bytes >= snapshot_threshold_bytes(r));
}

static bool begin_local_snapshot(struct replica *r)
{
	struct replica_snap *s = &r->snap;
	struct err e;

	s->taken = (struct raft_snapshot){
	    .point = {r->applied, raft_term_at(r->raft, r->applied)},
	    .clock_ns = kv_clock_ns(r->kv),
	};
	if (raft_conf_at(r->raft, r->applied, &s->taken.conf, &e) < 0)
		return false;
	s->from = kv_snapshot_begin(r->kv);
	s->at = 0;
	r->since_bytes = 0;
	return s->from != NULL;
}

/*
 * Abandons the local snapshot because disk space or memory ran out, and schedules another attempt
 * after a delay.
 */
static void postpone_local_snapshot(struct replica *r)
{
	close_local_snapshot(r);
	r->snap.not_before = r->now + SNAPSHOT_RETRY_NS;
}

/*
 * Serializes the next piece of the local snapshot into s->piece.  Returns false, and postpones the
 * snapshot, if memory runs out.
 */
static bool serialize_snapshot_piece(struct replica *r)
{
	struct replica_snap *s = &r->snap;
	struct err e;
	int64_t n = 1;

	buf_clear(&s->piece);
	while (s->piece.len < r->cfg.piece_bytes && n > 0) {
		size_t room = r->cfg.piece_bytes - s->piece.len;
		char *to = buf_reserve(&s->piece, room);

		n = to == NULL ? -1 : kv_snapshot_read(s->from, to, room, &e);
		if (n < 0) {
			postpone_local_snapshot(r);
			return false;
		}
		s->piece.len += (size_t)n;
	}
	s->complete = n == 0;
	return true;
}

bool replica_snap_begin(struct replica *r)
{
	struct replica_snap *s = &r->snap;

	if (s->job != SNAP_NONE)
		return false;
	if (wal_has_obsolete_segments(r->wal)) {
		s->job = SNAP_REMOVE;
		return true;
	}
	/*
	 * Discard a partly received snapshot once the log has caught up with it.  The leader will
	 * not send the rest, and the open transfer would prevent local snapshots.
	 */
	if (s->receiver != NULL && s->chunk_count == 0 && s->receives.index <= r->applied)
		close_incoming_snapshot(s, false);
	if (s->chunk_count > 0) {
		s->job = SNAP_CHUNK;
		s->of = s->chunks[0].of;
	} else {
		if (s->from == NULL && (!snapshot_is_due(r) || !begin_local_snapshot(r)))
			return false;
		if (!serialize_snapshot_piece(r))
			return false;
		s->job = SNAP_TAKE;
		s->of = s->taken;
	}
	s->given_up = false;
	s->in_use = s->reader != NULL && raft_is_sending_snapshot(r->raft, s->read_at)
	                ? s->read_at.index
	                : 0;
	return true;
}

/* ---- The blocking part of a job */

static struct snapfile_meta make_snapfile_meta(const struct raft_snapshot *of, struct buf *conf)
{
	conf_put(conf, &of->conf);
	return (struct snapfile_meta){.at = of->point,
	                              .clock_ns = of->clock_ns,
	                              .size = of->size,
	                              .sum = of->sum,
	                              .conf = {conf->data, conf->len}};
}

static struct snapfile_writer *open_snapshot_writer(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct buf conf = {0};
	struct snapfile_meta meta = make_snapfile_meta(&s->of, &conf);
	struct snapfile_writer *w = NULL;

	if (buf_ok(&conf, e) == 0)
		w = s->job == SNAP_TAKE ? snapfile_begin(&r->place, &meta, e)
		                        : snapfile_receive(&r->place, &meta, e);
	buf_done(&conf);
	return w;
}

/*
 * Abandons the job and returns 0 if the error is a full disk, or returns -1 for any other error.  A
 * full disk is not fatal, because a local snapshot is retried and a chunk is sent again.
 */
static int abandon_job_if_disk_full(struct replica *r, const struct err *e)
{
	if (!file_is_full(e))
		return -1;
	r->snap.given_up = true;
	return 0;
}

static int write_snapshot_piece(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;

	if (s->local_writer == NULL)
		s->local_writer = open_snapshot_writer(r, e);
	if (s->local_writer == NULL ||
	    snapfile_write(s->local_writer, s->at, s->piece.data, s->piece.len, e) < 0)
		return abandon_job_if_disk_full(r, e);
	s->at += s->piece.len;
	return 0;
}

static int write_received_chunk(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	const struct replica_chunk *c = &s->chunks[0];

	if (s->receiver != NULL &&
	    (!same_snapshot_point(s->receives, s->of.point) || s->receives_sum != s->of.sum))
		close_incoming_snapshot(s, false);
	if (s->receiver == NULL)
		s->receiver = open_snapshot_writer(r, e);
	s->receives = s->of.point;
	s->receives_sum = s->of.sum;
	if (s->receiver == NULL)
		return abandon_job_if_disk_full(r, e);
	/*
	 * A chunk leaves a gap (ERANGE) if a queued chunk of another snapshot has discarded the
	 * file.  The core must then start over, because it accepts no byte twice.
	 */
	if (snapfile_write(s->receiver, c->offset, c->data, c->len, e) < 0) {
		s->given_up = e->code == ERANGE;
		return s->given_up ? 0 : abandon_job_if_disk_full(r, e);
	}
	s->complete = snapfile_bytes_received(s->receiver) == s->of.size;
	return 0;
}

int replica_snap_write(struct replica *r, struct err *e)
{
	if (r->snap.job == SNAP_REMOVE)
		return wal_remove_obsolete_segment(r->wal, e);
	if (r->snap.given_up)
		return 0;
	return r->snap.job == SNAP_TAKE ? write_snapshot_piece(r, e) : write_received_chunk(r, e);
}

static int commit_snapshot_file(struct replica *r, struct snapfile_writer *w, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct snapfile_meta meta;

	if (snapfile_commit(w, &meta, e) < 0)
		return -1;
	s->of.size = meta.size;
	s->of.sum = meta.sum;
	return snapfile_purge(&r->place, 1, s->in_use, e);
}

/* Reads the whole snapshot file at `at`.  The caller ends the restore *ret, even after an error. */
static int read_snapshot_file(const struct snapfile_place *place, struct raft_point at,
                              struct kv_restore **ret, struct err *e)
{
	struct snapfile_meta meta;
	struct snapfile *f = snapfile_open(place, at, &meta, e);
	char *block = malloc(SNAPFILE_BLOCK);
	ssize_t n = f != NULL ? 1 : -1;

	*ret = kv_restore_begin();
	if (block == NULL || *ret == NULL)
		n = err_set(e, ENOMEM, "out of memory");
	for (uint64_t from = 0; n > 0; from += (uint64_t)n) {
		n = snapfile_read(f, from, block, SNAPFILE_BLOCK, e);
		if (n > 0 && kv_restore_write(*ret, block, (size_t)n, e) < 0)
			n = -1;
	}
	free(block);
	snapfile_close(f);
	return n < 0 ? -1 : 0;
}

int replica_snap_restore(const struct snapfile_place *place, struct raft_point at, struct kv *kv,
                         struct err *e)
{
	struct kv_output out = {0};
	struct kv_restore *restore;
	int r = 0;

	if (at.index > 0 && (read_snapshot_file(place, at, &restore, e) < 0 ||
	                     kv_restore_commit(restore, kv, &out, e) < 0)) {
		kv_restore_abort(restore);
		r = err_wrap(e, "load snapshot");
	}
	kv_output_done(&out);
	return r;
}

static int sync_received_snapshot(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	uint64_t durable;

	if (snapfile_sync(s->receiver, &durable, e) < 0)
		return abandon_job_if_disk_full(r, e);
	/*
	 * The file has a checksum per block, so an incomplete block is not durable.  Report all
	 * received bytes to the core anyway, because with small chunks the leader's window would
	 * otherwise never reach the end of a block.  A power loss only makes the transfer resume at
	 * an earlier offset.
	 */
	s->stored = snapfile_bytes_received(s->receiver);
	if (!s->complete)
		return 0;
	if (commit_snapshot_file(r, s->receiver, e) < 0) {
		if (e->code != EBADMSG)
			return abandon_job_if_disk_full(r, e);
		/*
		 * The received data does not match its checksum, so the transfer must start over.
		 */
		s->given_up = true;
		return 0;
	}
	if (read_snapshot_file(&r->place, s->of.point, &s->restore, e) < 0)
		return err_wrap(e, "load snapshot");
	return kv_restore_check(s->restore, e);
}

int replica_snap_sync(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;

	if (s->job == SNAP_REMOVE || s->given_up)
		return 0;
	if (s->job == SNAP_CHUNK)
		return sync_received_snapshot(r, e);
	if (!s->complete || commit_snapshot_file(r, s->local_writer, e) == 0)
		return 0;
	return abandon_job_if_disk_full(r, e);
}

/* ---- Finishing a job */

static int finish_local_snapshot_job(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct raft_event event = {.type = RAFT_SNAPSHOT_TAKEN, .now = r->now, .snapshot = &s->of};

	if (s->given_up)
		postpone_local_snapshot(r);
	if (s->given_up || !s->complete)
		return 0;
	/* The snapshot file is complete, so release the writer and the view of the state. */
	close_local_snapshot(r);
	s->needs_replacement = false;
	r->snapshot_index = s->of.point.index;
	return replica_step_core(r, &event, NULL, e);
}

/*
 * Replaces the state machine's state with the received snapshot.  Returns 1 if it was replaced, 0
 * if the state machine has already reached the snapshot's index, or -1 on error.
 */
static int replace_state(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct kv_restore *restore = s->restore;

	if (s->of.point.index <= r->applied)
		return 0;
	if (s->from != NULL)
		close_local_snapshot(r);
	s->restore = NULL;
	if (kv_restore_commit(restore, r->kv, &r->out, e) < 0) {
		s->restore = restore;
		return err_wrap(e, "load snapshot");
	}
	r->applied = s->of.point.index;
	r->since_bytes = 0;
	return 1;
}

static int install_received_snapshot(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct raft_event event = {.type = RAFT_INSTALLED, .now = r->now, .snapshot = &s->of};
	int replaced = replace_state(r, e);

	if (replaced < 0)
		return -1;
	kv_restore_abort(s->restore);
	s->restore = NULL;
	close_incoming_snapshot(s, false);
	if (s->of.point.index > r->snapshot_index)
		r->snapshot_index = s->of.point.index;
	if (replaced > 0)
		r->cfg.hooks.installed(r->cfg.hooks.ctx, s->of.point, &r->out);
	return replica_step_core(r, &event, NULL, e);
}

static int finish_chunk_job(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct raft_event event = {
	    .type = RAFT_CHUNK_STORED, .now = r->now, .snapshot = &s->of, .offset = s->stored};

	pop_queued_chunk(s);
	if (s->given_up) {
		close_incoming_snapshot(s, true);
		s->dropped = s->of.point;
		return 0;
	}
	if (replica_step_core(r, &event, NULL, e) < 0)
		return -1;
	return s->complete ? install_received_snapshot(r, e) : 0;
}

int replica_snap_end(struct replica *r, struct err *e)
{
	struct replica_snap *s = &r->snap;
	enum replica_snap_job job = s->job;

	s->job = SNAP_NONE;
	if (job == SNAP_REMOVE)
		return 0;
	return job == SNAP_TAKE ? finish_local_snapshot_job(r, e) : finish_chunk_job(r, e);
}

/* ---- Incoming and outgoing chunks */

int replica_snap_queue_chunk(struct replica *r, const struct raft_message *m, struct err *e)
{
	struct replica_snap *s = &r->snap;
	struct replica_chunk *c = &s->chunks[s->chunk_count];

	if (s->chunk_count == REPLICA_CHUNKS_MAX) {
		s->dropped = m->prev;
		return 0;
	}
	c->of = (struct raft_snapshot){.point = m->prev,
	                               .clock_ns = m->clock_ns,
	                               .size = m->size,
	                               .sum = m->sum,
	                               .conf = *m->conf};
	c->offset = m->offset;
	c->len = m->data.len;
	c->data = malloc(c->len + 1);
	if (c->data == NULL)
		return err_set(e, ENOMEM, "queue a snapshot chunk: out of memory");
	memcpy(c->data, m->data.p, c->len);
	s->chunk_count++;
	return 0;
}

static bool open_snapshot_for_sending(struct replica *r, const struct raft_message *m)
{
	struct replica_snap *s = &r->snap;
	struct snapfile_meta meta;
	struct err e;

	if (s->reader != NULL && same_snapshot_point(s->read_at, m->prev) && s->read_sum == m->sum)
		return true;
	snapfile_close(s->reader);
	s->reader = snapfile_open(&r->place, m->prev, &meta, &e);
	s->read_at = m->prev;
	s->read_sum = m->sum;
	return s->reader != NULL && meta.sum == m->sum;
}

bool replica_snap_fill_chunk(struct replica *r, struct raft_message *m)
{
	struct replica_snap *s = &r->snap;
	size_t want = m->data.len;
	struct err e;
	char *to;

	buf_clear(&s->send_buf);
	to = buf_reserve(&s->send_buf, want + 1);
	if (to == NULL || !open_snapshot_for_sending(r, m) ||
	    snapfile_read(s->reader, m->offset, to, want, &e) != (ssize_t)want) {
		snapfile_close(s->reader);
		s->reader = NULL;
		s->lost = m->prev;
		return false;
	}
	m->data.p = to;
	return true;
}

#include "raftd/replica/replica.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "base/array_grow.h"
#include "raftd/replica/replica_impl.h"

#define SNAPSHOT_ENTRIES 100000
#define SNAPSHOT_BYTES   ((uint64_t)64 << 20)
#define PIECE_BYTES      ((uint32_t)256 << 10)

/* Units of the state machine's deferred work to do per call.  This takes a millisecond or less. */
#define SETTLE_STEPS 8000

/*
 * The `pause` hook is called after every PAUSE_ENTRIES entries, and after any entry of at least
 * PAUSE_BYTES, so that other work gets a turn.
 */
#define PAUSE_ENTRIES 16
#define PAUSE_BYTES   4096

/* The context of the read that the replica requests for itself. */
#define CATCH_UP_CONTEXT UINT64_MAX

static void set_replica_defaults(struct replica_config *c)
{
	if (c->snapshot_entries == 0)
		c->snapshot_entries = SNAPSHOT_ENTRIES;
	if (c->snapshot_bytes == 0)
		c->snapshot_bytes = SNAPSHOT_BYTES;
	if (c->piece_bytes == 0)
		c->piece_bytes = PIECE_BYTES;
	c->wal.cluster = c->raft.cluster;
	c->wal.node = c->raft.self;
}

/*
 * Writes and syncs the first entry of a new cluster's log.  The core treats the entries that it
 * starts with as durable.
 */
static int write_bootstrap_entry(struct replica *r, struct raft_entry *entry, struct err *e)
{
	wal_append(r->wal, entry, 1);
	return wal_write_and_sync(r->wal, e);
}

static int start_raft_core(struct replica *r, const struct wal_recovered *recovered, uint64_t now,
                           struct err *e)
{
	struct raft_snapshot snapshot = {.point = recovered->snapshot.at,
	                                 .clock_ns = recovered->snapshot.clock_ns,
	                                 .size = recovered->snapshot.size,
	                                 .sum = recovered->snapshot.sum};
	struct raft_start start = {.now = now,
	                           .term = recovered->term,
	                           .vote = recovered->vote,
	                           .base = recovered->base,
	                           .entries = recovered->entries,
	                           .count = recovered->count,
	                           .may_have_lost_data = r->cfg.may_have_lost_data};
	struct buf room = {0};
	struct raft_entry boot;

	if (recovered->snapshot.at.index != 0) {
		if (conf_get(recovered->snapshot.conf, &snapshot.conf, e) < 0)
			return err_wrap(e, "load snapshot");
		start.snapshot = &snapshot;
	}
	if (r->cfg.boot != NULL && start.snapshot == NULL && recovered->count == 0 &&
	    recovered->term == 0) {
		boot = raft_bootstrap_entry(r->cfg.boot, &room);
		start.entries = &boot;
		start.count = 1;
		start.term = boot.term;
		if (buf_ok(&room, e) < 0 || write_bootstrap_entry(r, &boot, e) < 0) {
			buf_done(&room);
			return -1;
		}
	}
	r->raft = raft_new(&r->cfg.raft, &start, e);
	buf_done(&room);
	return r->raft == NULL ? -1 : 0;
}

struct replica *replica_open(const struct replica_config *cfg, uint64_t now, struct buf *note,
                             struct err *e)
{
	struct replica *r = calloc(1, sizeof(*r));
	struct wal_recovered recovered = {0};
	struct raft_view v;

	if (r == NULL) {
		(void)err_set(e, ENOMEM, "open replica: out of memory");
		return NULL;
	}
	r->cfg = *cfg;
	set_replica_defaults(&r->cfg);
	r->now = now;
	r->place = (struct snapfile_place){.io = cfg->wal.io,
	                                   .dir = cfg->wal.dir,
	                                   .cluster = cfg->raft.cluster,
	                                   .mode = cfg->wal.mode};
	r->kv = kv_new();
	if (r->kv == NULL)
		(void)err_set(e, ENOMEM, "open replica: out of memory");
	else
		r->wal = wal_open(&r->cfg.wal, &recovered, note, e);
	if (r->wal == NULL ||
	    replica_snap_restore(&r->place, recovered.snapshot.at, r->kv, e) < 0 ||
	    start_raft_core(r, &recovered, now, e) < 0) {
		wal_recovered_done(&recovered);
		replica_close(r);
		return NULL;
	}
	r->applied = r->snapshot_index = recovered.snapshot.at.index;
	wal_recovered_done(&recovered);
	r->cfg.boot = NULL;
	raft_get_view(r->raft, &v);
	r->may_pause = v.conf->count > 1;
	if (r->cfg.hooks.pause != NULL)
		kv_enable_deferred_work(r->kv);
	return r;
}

void replica_close(struct replica *r)
{
	if (r == NULL)
		return;
	replica_snap_done(r);
	raft_free(r->raft);
	wal_close(r->wal);
	kv_output_done(&r->out);
	kv_free(r->kv);
	raft_message_storage_done(&r->room);
	buf_done(&r->bytes);
	buf_done(&r->log.held);
	free(r->reads);
	free(r);
}

/* ---- Handling the output of a step */

static int send_messages(struct replica *r, const struct raft_output *out, struct err *e)
{
	for (size_t i = 0; i < out->message_count; i++) {
		struct raft_message m = out->messages[i];

		if (m.type == RAFT_SNAPSHOT && !replica_snap_fill_chunk(r, &m))
			continue;
		buf_clear(&r->bytes);
		raft_message_put(&r->bytes, &m);
		if (buf_ok(&r->bytes, e) < 0)
			return -1;
		r->cfg.hooks.send(r->cfg.hooks.ctx, &m, buf_span(&r->bytes));
	}
	return 0;
}

/* Returns true if applying should pause after the entry `last`. */
static bool should_pause_applying(const struct replica *r, const struct raft_entry *last)
{
	return r->may_pause && r->cfg.hooks.pause != NULL &&
	       (last->index % PAUSE_ENTRIES == 0 || last->data.len >= PAUSE_BYTES) &&
	       r->cfg.hooks.pause(r->cfg.hooks.ctx);
}

static int apply_committed(struct replica *r, struct err *e)
{
	bool is_behind = r->applied < r->commit;

	while (r->applied < r->commit) {
		const struct raft_entry *entry = raft_entry(r->raft, r->applied + 1);
		struct kv_input in;

		assert(entry != NULL);
		in = (struct kv_input){.index = entry->index, .clock_ns = entry->clock_ns};
		if (entry->type == RAFT_ENTRY_COMMAND)
			in.command = entry->data;
		if (kv_apply(r->kv, &in, &r->out, e) < 0)
			return err_wrap(e, "apply entry %llu", (unsigned long long)entry->index);
		r->applied = entry->index;
		r->since_bytes += entry->data.len;
		r->cfg.hooks.applied(r->cfg.hooks.ctx, entry, &r->out);
		kv_output_clear(&r->out);
		if (should_pause_applying(r, entry))
			return 0;
	}
	r->may_pause = r->may_pause || is_behind;
	return 0;
}

static int defer_read_until_applied(struct replica *r, const struct raft_read *read, struct err *e)
{
	if (r->read_count == r->read_cap) {
		size_t cap = r->read_cap == 0 ? 16 : 2 * r->read_cap;
		bool failed = false;

		r->reads = array_grow(r->reads, r->read_cap, cap, sizeof(*r->reads), &failed);
		if (failed)
			return err_set(e, ENOMEM, "queue a read: out of memory");
		r->read_cap = cap;
	}
	r->reads[r->read_count++] = *read;
	return 0;
}

static void finish_replica_read(struct replica *r, uint64_t context, bool granted)
{
	r->has_caught_up = r->has_caught_up || granted;
	if (context == CATCH_UP_CONTEXT)
		r->is_catching_up = false;
	else
		r->cfg.hooks.read(r->cfg.hooks.ctx, context, granted);
}

static int handle_read_results(struct replica *r, const struct raft_output *out, struct err *e)
{
	for (size_t i = 0; i < out->read_count; i++) {
		const struct raft_read *read = &out->reads[i];

		if (!read->granted || read->index <= r->applied)
			finish_replica_read(r, read->context, read->granted);
		else if (defer_read_until_applied(r, read, e) < 0)
			return -1;
	}
	return 0;
}

static void complete_deferred_reads(struct replica *r)
{
	size_t kept = 0;

	for (size_t i = 0; i < r->read_count; i++)
		if (r->reads[i].index <= r->applied)
			finish_replica_read(r, r->reads[i].context, true);
		else
			r->reads[kept++] = r->reads[i];
	r->read_count = kept;
}

int replica_step_core(struct replica *r, const struct raft_event *event, struct replica_result *ret,
                      struct err *e)
{
	struct raft_output out;

	if (event->now > r->now)
		r->now = event->now;
	if (raft_step(r->raft, event, &out, e) < 0)
		return -1;
	if (r->cfg.hooks.stepped != NULL)
		r->cfg.hooks.stepped(r->cfg.hooks.ctx, event, &out);
	if (ret != NULL)
		*ret = (struct replica_result){
		    .status = out.status, .first = out.first, .why = out.why, .drop = out.drop};
	if (replica_log_submit(r, &out, e) < 0 || send_messages(r, &out, e) < 0)
		return -1;
	if (out.chunk != NULL && replica_snap_queue_chunk(r, out.chunk, e) < 0)
		return -1;
	if (out.commit > r->commit)
		r->commit = out.commit;
	if (apply_committed(r, e) < 0 || handle_read_results(r, &out, e) < 0)
		return -1;
	complete_deferred_reads(r);
	return 0;
}

bool replica_has_backlog(const struct replica *r)
{
	return r->applied < r->commit || kv_pending_work(r->kv) != KV_PENDING_NOTHING;
}

int replica_process_backlog(struct replica *r, struct err *e)
{
	if (apply_committed(r, e) < 0)
		return -1;
	complete_deferred_reads(r);
	return kv_pending_work(r->kv) != KV_PENDING_NOTHING
	           ? kv_run_deferred(r->kv, SETTLE_STEPS, e)
	           : 0;
}

static int report_lost_snapshot(struct replica *r, struct raft_point *point, struct err *e)
{
	struct raft_snapshot lost = {.point = *point};
	struct raft_event event = {.type = RAFT_SNAPSHOT_LOST, .now = r->now, .snapshot = &lost};

	*point = (struct raft_point){0};
	return replica_step_core(r, &event, NULL, e);
}

/*
 * Reports to the core any snapshot that became unreadable or lost a chunk.  Such errors occur while
 * a step's output is being handled, so they are reported afterward in separate steps.
 */
static int report_snapshot_errors(struct replica *r, struct err *e)
{
	if (r->snap.dropped.index != 0 && report_lost_snapshot(r, &r->snap.dropped, e) < 0)
		return -1;
	if (r->snap.lost.index == 0)
		return 0;
	if (r->snap.lost.index == r->snapshot_index)
		r->snap.needs_replacement = true;
	return report_lost_snapshot(r, &r->snap.lost, e);
}

/*
 * Requests a linearizable read, whose completion proves that the state is current.  Without it, a
 * node that no client has read from would refuse stale reads after it has lost its leader.
 */
static int request_catch_up_read(struct replica *r, struct err *e)
{
	struct raft_event event = {
	    .type = RAFT_REQUEST_READ, .now = r->now, .context = CATCH_UP_CONTEXT};
	struct replica_result result;
	struct raft_view v;

	if (r->has_caught_up || r->is_catching_up)
		return 0;
	raft_get_view(r->raft, &v);
	if (v.leader == 0)
		return 0;
	r->is_catching_up = true;
	if (replica_step_core(r, &event, &result, e) < 0)
		return -1;
	if (result.status != RAFT_OK)
		r->is_catching_up = false;
	return 0;
}

int replica_step(struct replica *r, const struct raft_event *event, struct replica_result *ret,
                 struct err *e)
{
	if (replica_step_core(r, event, ret, e) < 0 || request_catch_up_read(r, e) < 0)
		return -1;
	return report_snapshot_errors(r, e);
}

int replica_receive(struct replica *r, uint64_t now, struct span bytes, struct replica_result *ret,
                    struct err *e)
{
	struct raft_message m;
	struct raft_event event = {.type = RAFT_RECEIVE, .now = now, .message = &m};

	if (raft_message_get(bytes, &m, &r->room, e) < 0) {
		if (e->code == ENOMEM)
			return -1;
		*ret = (struct replica_result){.drop = RAFT_DROP_INVALID};
		return 0;
	}
	return replica_step(r, &event, ret, e);
}

uint64_t replica_deadline(const struct replica *r)
{
	return raft_deadline(r->raft);
}

const struct raft *replica_raft(const struct replica *r)
{
	return r->raft;
}

struct kv *replica_kv(struct replica *r)
{
	return r->kv;
}

bool replica_has_caught_up(const struct replica *r)
{
	return r->has_caught_up;
}

/* ---- Disk jobs */

bool replica_work_begin(struct replica *r, enum replica_queue queue)
{
	return queue == REPLICA_LOG ? replica_log_begin(r) : replica_snap_begin(r);
}

int replica_work_write(struct replica *r, enum replica_queue queue, struct err *e)
{
	return queue == REPLICA_LOG ? replica_log_write(r, e) : replica_snap_write(r, e);
}

int replica_work_sync(struct replica *r, enum replica_queue queue, struct err *e)
{
	return queue == REPLICA_LOG ? replica_log_sync(r, e) : replica_snap_sync(r, e);
}

int replica_work_end(struct replica *r, enum replica_queue queue, uint64_t now, struct err *e)
{
	if (now > r->now)
		r->now = now;
	if ((queue == REPLICA_LOG ? replica_log_end(r, e) : replica_snap_end(r, e)) < 0)
		return -1;
	return report_snapshot_errors(r, e);
}

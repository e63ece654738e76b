/*
 * raft: creates a node and runs its steps.
 *
 * Raft keeps the same log of commands on every member of a cluster.  The members elect a leader for
 * a numbered term.  The leader appends commands to its log and replicates them to the followers.
 * An entry is committed once a majority has it on disk, and a committed entry is in the log of
 * every later leader.  Figure 2 of the Raft paper summarizes the rules; raft.h gives the full
 * references.
 *
 * The parts of the algorithm are in these files:
 *
 *	receive.c    term rules for incoming messages   paper 5.1
 *	election.c   elections and pre-vote             paper 5.2, 5.4.1; thesis 9.6
 *	failover.c   elections after a disconnect       an extension of Raft
 *	replicate.c  replication and commit (leader)    paper 5.3, 5.4.2
 *	follower.c   replication (follower)             paper 5.3
 *	progress.c   per-follower state, pipelining     thesis 4.2.1, 10.2.2
 *	durable.c    asynchronous disk writes           thesis 10.2.1
 *	change.c     membership changes                 paper 6; thesis 4.2, 4.3
 *	snapshot.c   compaction and snapshot transfer   paper 7
 *	read.c       linearizable reads                 thesis 6.4
 *	transfer.c   leadership transfer                thesis 3.10
 *	clock.c      the cluster clock                  thesis 6.3
 *	recovery.c   rejoining after a loss of data     an extension of Raft
 */
#include "raftd/raft/raft.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "raftd/raft/raft_impl.h"

/* ---- Helpers for all files of the core */

void raft_fail(struct raft *r, int code, const char *fmt, ...)
{
	va_list ap;

	if (r->failed)
		return;
	r->failed = true;
	r->failure.code = code;
	va_start(ap, fmt);
	vsnprintf(r->failure.msg, sizeof(r->failure.msg), fmt, ap);
	va_end(ap);
}

void *raft_grow_array(struct raft *r, void *array, size_t *capacity, size_t count, size_t size)
{
	size_t more = *capacity == 0 ? 16 : 2 * *capacity;
	void *room;

	if (count < *capacity)
		return array;
	room = reallocarray(array, more, size);
	if (room == NULL)
		raft_fail(r, ENOMEM, "out of memory");
	else
		*capacity = more;
	return room;
}

struct raft_message *raft_new_message(struct raft *r, enum raft_message_type type, uint64_t to)
{
	struct raft_message *m = &r->scratch;
	struct raft_message *messages = raft_grow_array(r, r->messages, &r->message_capacity,
	                                                r->message_count, sizeof(*messages));

	if (messages != NULL) {
		r->messages = messages;
		m = &messages[r->message_count++];
	}
	*m = (struct raft_message){
	    .type = type,
	    .cluster = r->cfg.cluster,
	    .from = r->cfg.self,
	    .to = to,
	    .term = r->term,
	};
	return m;
}

void raft_output_read_result(struct raft *r, uint64_t context, bool granted, uint64_t index)
{
	struct raft_read *reads =
	    raft_grow_array(r, r->reads, &r->read_capacity, r->read_count, sizeof(*reads));

	if (reads == NULL)
		return;
	r->reads = reads;
	reads[r->read_count++] = (struct raft_read){context, granted, index};
}

uint64_t raft_random(struct raft *r)
{
	return prng_next(&r->random);
}

int raft_member_index(const struct raft *r, uint64_t id)
{
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->conf.member[i].id == id)
			return (int)i;
	return -1;
}

void raft_leader_append(struct raft *r, uint8_t type, struct span data)
{
	const struct raft_entry entry = {
	    .index = raft_log_last(&r->log) + 1,
	    .term = r->term,
	    .clock_ns = raft_clock(r, r->now),
	    .type = type,
	    .version = RAFT_ENTRY_VERSION,
	    .data = data,
	};
	struct err e;

	if (raft_log_append(&r->log, &entry, &e) < 0) {
		raft_fail(r, e.code, "%s", e.msg);
		return;
	}
	r->uncommitted += RAFT_ENTRY_OVERHEAD + data.len;
	if (type == RAFT_ENTRY_CONF)
		raft_conf_refresh(r);
}

int raft_conf_load(const struct raft *r, uint64_t index, struct raft_conf *ret, struct err *e)
{
	const struct raft_entry *entry = raft_log_at(&r->log, index);

	if (index <= r->snapshot.point.index || entry == NULL) {
		*ret = r->snapshot.conf;
		return 0;
	}
	if (conf_get(entry->data, ret, e) < 0)
		return err_wrap(e, "entry %llu", (unsigned long long)index);
	return 0;
}

void raft_conf_refresh(struct raft *r)
{
	uint64_t index = raft_log_conf_before(&r->log, UINT64_MAX);
	uint64_t snapshot = r->snapshot.point.index;
	struct err e;

	r->conf_changes++;
	r->conf_index = index < snapshot ? snapshot : index;
	if (raft_conf_load(r, index, &r->conf, &e) < 0)
		raft_fail(r, e.code, "%s", e.msg);
	if (r->role == RAFT_LEADER)
		raft_update_peers_from_conf(r);
}

/* ---- Creating and freeing a node */

#define OR(value, otherwise) ((value) != 0 ? (value) : (otherwise))

static uint32_t at_most(uint32_t value, uint32_t max)
{
	return value < max ? value : max;
}

static void set_raft_defaults(struct raft_config *c)
{
	c->heartbeat_ns = OR(c->heartbeat_ns, UINT64_C(50000000));
	c->election_ns = OR(c->election_ns, UINT64_C(300000000));
	c->stall_ns = OR(c->stall_ns, 2 * c->election_ns);
	c->message_entries = at_most(OR(c->message_entries, 1024), RAFT_MESSAGE_ENTRIES_MAX);
	/* Leave a quarter of RAFT_MESSAGE_BYTES_MAX free for the headers of the entries. */
	c->message_bytes = at_most(OR(c->message_bytes, 1u << 20), RAFT_MESSAGE_BYTES_MAX / 4 * 3);
	c->inflight = OR(c->inflight, 256);
	c->inflight_bytes = OR(c->inflight_bytes, 16u << 20);
	c->uncommitted_bytes = OR(c->uncommitted_bytes, 64u << 20);
	c->reads = OR(c->reads, 65536);
	c->chunk_bytes = at_most(OR(c->chunk_bytes, 64u << 10), RAFT_CHUNK_MAX);
	c->trailing = OR(c->trailing, 10000);
	c->trailing_max = OR(c->trailing_max, 10 * c->trailing);
	c->trailing_bytes = OR(c->trailing_bytes, 64u << 20);
}

static int load_entries(struct raft *r, const struct raft_start *start, struct err *e)
{
	raft_log_reset(&r->log, start->base);
	for (size_t i = 0; i < start->count; i++) {
		const struct raft_entry *entry = &start->entries[i];
		struct raft_point last = raft_log_end(&r->log);

		if (entry->index != last.index + 1 || entry->term < last.term)
			return err_set(
			    e, EBADMSG,
			    "entry %llu of term %llu cannot follow entry %llu of term %llu",
			    (unsigned long long)entry->index, (unsigned long long)entry->term,
			    (unsigned long long)last.index, (unsigned long long)last.term);
		if (raft_check_entry(entry, e) < 0 || raft_log_append(&r->log, entry, e) < 0)
			return -1;
		raft_clock_raise_to(r, entry->clock_ns);
	}
	return 0;
}

/*
 * Starts from the snapshot `s`, and discards the log if it does not contain the snapshot's last
 * entry.  That happens if the node crashed after it installed a received snapshot but before it
 * reset its log.
 */
static void start_from_snapshot(struct raft *r, const struct raft_snapshot *s)
{
	r->snapshot = *s;
	r->commit = s->point.index;
	raft_clock_raise_to(r, s->clock_ns);
	r->disk.index = r->disk.written = raft_log_last(&r->log);
	if (raft_log_contains(&r->log, s->point))
		return;
	raft_log_reset(&r->log, s->point);
	raft_disk_reset(r, s->point);
}

/*
 * Returns true if all recovered terms and indexes are below RAFT_NUMBER_MAX, the limit that also
 * applies to messages.  Terms never decrease along the log, so only the last entry is checked.
 */
static bool start_state_is_in_bounds(const struct raft_start *start)
{
	const struct raft_point none = {0, 0};
	const struct raft_point s = start->snapshot == NULL ? none : start->snapshot->point;

	return start->term < RAFT_NUMBER_MAX && start->base.term < RAFT_NUMBER_MAX &&
	       start->base.index < RAFT_NUMBER_MAX - start->count && s.term < RAFT_NUMBER_MAX &&
	       s.index < RAFT_NUMBER_MAX &&
	       (start->count == 0 || start->entries[start->count - 1].term < RAFT_NUMBER_MAX);
}

static int load_start_state(struct raft *r, const struct raft_start *start, struct err *e)
{
	const struct raft_snapshot *s = start->snapshot;
	uint64_t snapshot_index = s == NULL ? 0 : s->point.index;

	if (!start_state_is_in_bounds(start))
		return err_set(e, EBADMSG, "a term or an index is too large to be valid");
	if (start->base.index > snapshot_index)
		return err_set(e, EBADMSG,
		               "entries are missing: the log begins after entry %llu, but the "
		               "snapshot ends at entry %llu",
		               (unsigned long long)start->base.index,
		               (unsigned long long)snapshot_index);
	if (load_entries(r, start, e) < 0)
		return -1;
	r->disk.index = r->disk.written = raft_log_last(&r->log);
	r->disk.term = start->term;
	r->disk.vote = start->vote;
	if (s != NULL)
		start_from_snapshot(r, s);
	/*
	 * The last entry or the snapshot may have a later term than the stored term.  Adopt that
	 * term without a vote.  The node cannot have voted in it, because a vote is durable before
	 * any later write.
	 */
	r->term = start->term;
	r->vote = start->vote;
	if (raft_log_end(&r->log).term > r->term) {
		r->term = raft_log_end(&r->log).term;
		r->vote = 0;
		r->disk.hard = true;
	}
	raft_conf_refresh(r);
	return r->failed ? err_set(e, r->failure.code, "%s", r->failure.msg) : 0;
}

struct raft *raft_new(const struct raft_config *cfg, const struct raft_start *start, struct err *e)
{
	struct raft *r = calloc(1, sizeof(*r));

	if (r == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	r->cfg = *cfg;
	set_raft_defaults(&r->cfg);
	/*
	 * Act as if a leader had just been in contact, so that the node does not vote right after a
	 * restart; see election.c.
	 */
	r->now = r->last_contact = start->now;
	r->random = cfg->seed ^ (cfg->self << 32) ^ start->now;
	if (load_start_state(r, start, e) < 0) {
		raft_free(r);
		return NULL;
	}
	r->verified = r->commit;
	raft_reset_election_timer(r);
	if (raft_is_sole_voter(r))
		r->election_at = r->now;
	if (start->may_have_lost_data)
		raft_recovery_begin(r, false);
	return r;
}

void raft_free(struct raft *r)
{
	if (r == NULL)
		return;
	raft_progress_clear(r);
	raft_log_done(&r->log);
	free(r->waiting);
	free(r->messages);
	free(r->reads);
	free(r);
}

/* ---- Processing events */

static void run_raft_timers(struct raft *r)
{
	raft_leader_tick(r);
	raft_reads_tick(r);
	raft_election_tick(r);
	raft_failover_tick(r);
}

static void dispatch_raft_event(struct raft *r, const struct raft_event *event,
                                struct raft_output *out)
{
	switch (event->type) {
	case RAFT_TICK:
		run_raft_timers(r);
		break;
	case RAFT_RECEIVE:
		raft_receive(r, event->message);
		break;
	case RAFT_PROPOSE:
		out->status = raft_propose(r, event, out);
		break;
	case RAFT_REQUEST_READ:
		out->status = raft_request_read(r, event->context);
		break;
	case RAFT_CHANGE:
		out->status = raft_propose_conf_change(r, event, out);
		break;
	case RAFT_TRANSFER:
		out->status = raft_begin_leader_transfer(r, event->node, out);
		break;
	case RAFT_DURABLE:
		raft_disk_on_durable(r, event->write);
		break;
	case RAFT_SNAPSHOT_TAKEN:
		raft_on_snapshot_taken(r, event->snapshot);
		break;
	case RAFT_SNAPSHOT_LOST:
		raft_on_snapshot_lost(r, event->snapshot->point);
		break;
	case RAFT_CHUNK_STORED:
		raft_on_chunk_stored(r, event);
		break;
	case RAFT_INSTALLED:
		raft_on_snapshot_installed(r, event->snapshot);
		break;
	case RAFT_UNREACHABLE:
		raft_on_peer_unreachable(r, event->node);
		break;
	case RAFT_DISCONNECTED:
		raft_on_peer_disconnected(r, event->node);
		break;
	case RAFT_DATA_LOST:
		raft_recovery_begin(r, true);
		break;
	}
}

/*
 * Sets the pointers in the outgoing messages.  This is done at the end of the step because their
 * targets may move while it runs.  Drops a snapshot chunk if its peer has been removed or has
 * switched to another snapshot.
 */
static void resolve_message_pointers(struct raft *r)
{
	size_t n = 0;

	for (size_t i = 0; i < r->message_count; i++) {
		struct raft_message *m = &r->messages[i];
		const struct raft_progress *p;

		if (m->type == RAFT_APPEND && m->count > 0)
			m->entries = raft_log_at(&r->log, m->prev.index + 1);
		if (m->type == RAFT_SNAPSHOT) {
			p = raft_progress_find(r, m->to);
			if (p == NULL || p->snapshot.point.index != m->prev.index)
				continue;
			m->conf = &p->snapshot.conf;
		}
		if (m->type == RAFT_RECOVERY_REPLY)
			m->conf = raft_effective_conf(r);
		r->messages[n++] = *m;
	}
	r->message_count = n;
}

int raft_step(struct raft *r, const struct raft_event *event, struct raft_output *out,
              struct err *e)
{
	const enum raft_role role = r->role;
	const uint64_t term = r->term;
	const uint64_t leader = r->leader;
	const uint64_t conf_changes = r->conf_changes;

	*out = (struct raft_output){.status = RAFT_OK};
	r->message_count = r->read_count = 0;
	r->drop = RAFT_NOT_DROPPED;
	r->chunk = NULL;
	r->compacted = 0;
	if (event->now > r->now)
		r->now = event->now;
	if (!r->failed) {
		raft_clock_advance(r);
		dispatch_raft_event(r, event, out);
		raft_send_durable_votes(r);
		raft_leader_advance(r);
		raft_ack_durable_entries(r);
		raft_end_recovery_if_done(r);
		raft_disk_output_write(r, out);
	}
	if (r->failed) {
		*e = r->failure;
		return -1;
	}
	resolve_message_pointers(r);
	out->messages = r->messages;
	out->message_count = r->message_count;
	out->commit = r->commit;
	out->reads = r->reads;
	out->read_count = r->read_count;
	out->drop = r->drop;
	out->chunk = r->chunk;
	out->compacted = r->compacted;
	out->changed = role != r->role || term != r->term || leader != r->leader ||
	               conf_changes != r->conf_changes;
	return 0;
}

/*
 * raft/read: linearizable reads, which see every write that was acknowledged before they began.
 *
 * The method is ReadIndex (thesis, 6.4).  Once the leader has committed an entry of its own
 * term, it records its commit index and sends a numbered round of heartbeats.  When a quorum has
 * acknowledged the round, no other node can have been leader at the time the round was sent, so the
 * read may be served at the recorded index.  All waiting reads share the next round.  A follower
 * requests a read index from the leader for all its waiting reads together, with one request
 * outstanding at a time.
 */
#include <string.h>

#include "raftd/raft/raft_impl.h"

void raft_begin_heartbeat_round(struct raft *r)
{
	if (r->round_unsent)
		return;
	r->round++;
	r->round_unsent = true;
}

/* ---- The queue of waiting reads */

static bool enqueue_read(struct raft *r, uint64_t context, uint64_t node)
{
	struct raft_pending_read *queue;

	if (r->pending_read_count >= r->cfg.reads)
		return false;
	queue = raft_grow_array(r, r->waiting, &r->pending_read_capacity, r->pending_read_count,
	                        sizeof(*queue));
	if (queue == NULL)
		return false;
	r->waiting = queue;
	r->waiting[r->pending_read_count++] =
	    (struct raft_pending_read){.context = context, .node = node};
	return true;
}

static void complete_read(struct raft *r, const struct raft_pending_read *a, bool granted,
                          uint64_t index)
{
	struct raft_message *m;

	if (a->node == 0) {
		raft_output_read_result(r, a->context, granted, index);
		return;
	}
	m = raft_new_message(r, RAFT_READ_REPLY, a->node);
	m->context = a->context;
	m->granted = granted;
	m->prev.index = granted ? index : 0;
}

/* Completes and removes the reads at the front of the queue that belong to `round`. */
static void complete_reads_of_round(struct raft *r, uint64_t round, bool granted, uint64_t index)
{
	size_t n = 0;

	while (n < r->pending_read_count && r->waiting[n].round == round)
		complete_read(r, &r->waiting[n++], granted, index);
	r->pending_read_count -= n;
	if (n > 0 && r->pending_read_count > 0)
		memmove(r->waiting, r->waiting + n, r->pending_read_count * sizeof(*r->waiting));
}

static void assign_reads_to_round(struct raft *r, uint64_t round)
{
	for (size_t i = 0; i < r->pending_read_count; i++)
		r->waiting[i].round = round;
}

void raft_fail_pending_reads(struct raft *r)
{
	for (size_t i = 0; i < r->pending_read_count; i++)
		complete_read(r, &r->waiting[i], false, 0);
	r->pending_read_count = 0;
	r->read_round = 0;
	r->forward_open = false;
}

/* ---- Reads on the leader */

static void grant_confirmed_reads(struct raft *r)
{
	uint64_t acked[RAFT_MEMBERS_MAX] = {0};

	if (r->read_round == 0)
		return;
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->peers[i] != NULL)
			acked[i] =
			    r->peers[i]->id == r->cfg.self ? r->round : r->peers[i]->acked_round;
	if (conf_quorum_index(&r->conf, acked) < r->read_round)
		return;
	complete_reads_of_round(r, r->read_round, true, r->read_index);
	r->read_round = 0;
}

void raft_advance_pending_reads(struct raft *r)
{
	if (r->pending_read_count == 0 || !raft_has_committed_in_term(r))
		return;
	grant_confirmed_reads(r);
	if (r->read_round != 0 || r->pending_read_count == 0)
		return;
	raft_begin_heartbeat_round(r);
	r->read_round = r->round;
	r->read_index = r->commit;
	assign_reads_to_round(r, r->round);
	/* A sole voter is its own quorum, so the new round may be confirmed already. */
	grant_confirmed_reads(r);
}

void raft_on_read(struct raft *r, const struct raft_message *m)
{
	const struct raft_pending_read request = {.context = m->context, .node = m->from};
	const bool leads = r->role == RAFT_LEADER && raft_member_index(r, m->from) >= 0;

	if (!leads || !enqueue_read(r, m->context, m->from))
		complete_read(r, &request, false, 0);
}

/* ---- Reads on a follower */

static void send_read_index_request(struct raft *r)
{
	raft_new_message(r, RAFT_READ, r->leader)->context = r->forward_number;
	r->forward_at = r->now;
}

static void forward_reads_to_leader(struct raft *r)
{
	if (r->forward_open || r->pending_read_count == 0)
		return;
	r->forward_open = true;
	/*
	 * The request id is random.  With a counter, a late reply to a request from before a
	 * restart could match a new request.
	 */
	r->forward_number = raft_random(r) | 1;
	r->forward_since = r->now;
	assign_reads_to_round(r, r->forward_number);
	send_read_index_request(r);
}

void raft_on_read_reply(struct raft *r, const struct raft_message *m)
{
	if (r->role != RAFT_FOLLOWER || m->from != r->leader || !r->forward_open ||
	    m->context != r->forward_number) {
		r->drop = RAFT_DROP_STALE;
		return;
	}
	r->forward_open = false;
	complete_reads_of_round(r, r->forward_number, m->granted, m->prev.index);
	forward_reads_to_leader(r);
}

void raft_reads_tick(struct raft *r)
{
	if (r->role == RAFT_LEADER || !r->forward_open)
		return;
	if (r->now - r->forward_since >= r->cfg.election_ns)
		raft_fail_pending_reads(r);
	else if (r->now - r->forward_at >= r->cfg.heartbeat_ns)
		send_read_index_request(r);
}

uint64_t raft_reads_deadline(const struct raft *r)
{
	if (r->role == RAFT_LEADER || !r->forward_open)
		return UINT64_MAX;
	return r->forward_at + r->cfg.heartbeat_ns;
}

enum raft_status raft_request_read(struct raft *r, uint64_t context)
{
	if (r->role != RAFT_LEADER && r->leader == 0)
		return RAFT_NOT_LEADER;
	if (!enqueue_read(r, context, 0))
		return RAFT_BUSY;
	if (r->role != RAFT_LEADER)
		forward_reads_to_leader(r);
	return RAFT_OK;
}

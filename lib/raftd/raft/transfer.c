/*
 * raft/transfer: transfers leadership to another voter (thesis, 3.10).
 *
 * The leader refuses proposals during a transfer.  Once the target has the whole log, the leader
 * sends it RAFT_TIMEOUT_NOW, and repeats that with each heartbeat.  If the transfer has not
 * succeeded after an election timeout, the leader resumes normal operation.
 */
#include "raftd/raft/raft_impl.h"

enum raft_status raft_begin_leader_transfer(struct raft *r, uint64_t node, struct raft_output *out)
{
	const struct raft_member *member;

	if (r->role != RAFT_LEADER)
		return RAFT_NOT_LEADER;
	if (r->transfer_to != 0)
		return RAFT_TRANSFERRING;
	if (node == 0) {
		const struct raft_progress *p = raft_most_up_to_date_voter(r);

		if (p == NULL)
			return RAFT_BUSY;
		node = p->id;
	}
	member = conf_find(&r->conf, node);
	if (member == NULL || !member->voter || node == r->cfg.self) {
		out->why = node == r->cfg.self ? "the node is already the leader"
		                               : "the node is not a voter";
		return RAFT_INVALID;
	}
	r->transfer_to = node;
	r->transfer_until = r->now + r->cfg.election_ns;
	r->timeout_now_sent = false;
	return RAFT_OK;
}

void raft_transfer_advance(struct raft *r)
{
	const struct raft_progress *p = raft_progress_find(r, r->transfer_to);

	if (r->transfer_to == 0)
		return;
	if (p == NULL || !conf_find(&r->conf, r->transfer_to)->voter) {
		r->transfer_to = 0;
		return;
	}
	if (r->timeout_now_sent || p->match < raft_log_last(&r->log))
		return;
	raft_new_message(r, RAFT_TIMEOUT_NOW, r->transfer_to);
	r->timeout_now_sent = true;
}

void raft_transfer_tick(struct raft *r)
{
	if (r->transfer_to != 0 && r->now >= r->transfer_until)
		r->transfer_to = 0;
}

void raft_hand_over_leadership(struct raft *r)
{
	const struct raft_progress *p = raft_most_up_to_date_voter(r);

	if (p != NULL)
		raft_new_message(r, RAFT_TIMEOUT_NOW, p->id);
	raft_become_follower(r, r->term, 0);
	/* Clear the time of the last leader contact, so that we accept vote requests at once. */
	r->last_contact = 0;
}

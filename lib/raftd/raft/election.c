/*
 * raft/election: elects the leader (Raft paper, sections 5.2 and 5.4.1).
 *
 * A voter that has no contact with a leader for a randomized timeout becomes a candidate in the
 * next term, and wins if a quorum votes for it.  A node votes at most once per term, and only for a
 * candidate whose log is at least as up to date as its own.  Three extensions from the thesis
 * prevent needless elections:
 *
 * - Pre-vote (9.6): a node first checks that it could win, and only then raises its term.
 * - Leader stickiness (4.2.3): a node that is in contact with a leader ignores vote requests, so a
 *   partly disconnected node cannot depose that leader.
 * - Check-quorum (6.2, in replicate.c): a leader steps down if it loses contact with a quorum.
 *
 * Together, these rules could permanently exclude a node whose term is higher than the leader's.
 * To prevent that, a request with an old term gets a reply with the current term, and a leader that
 * receives such a reply steps down.
 *
 * A node also ignores vote requests for one election timeout after it starts, because it may have
 * heard from a leader just before it stopped.
 *
 * failover.c shortens these waits when the leader's connection closes.
 */
#include "raftd/raft/raft_impl.h"

void raft_reset_election_timer(struct raft *r)
{
	r->election_at = r->now + r->cfg.election_ns + raft_random(r) % r->cfg.election_ns;
}

/* Enters a new term, and resets all state that belongs to the old term (Raft paper, 5.1). */
static void enter_term(struct raft *r, uint64_t term, uint64_t vote)
{
	r->term = term;
	r->vote = vote;
	r->disk.hard = true;
	r->vote_owed = 0;
	r->verified = r->commit;
	r->ack_due = r->ack_waits = false;
	r->last_acked = r->ack_context = 0;
	r->failover.state = RAFT_FAILOVER_OFF;
}

static void stop_leading(struct raft *r)
{
	raft_progress_clear(r);
	r->transfer_to = 0;
	r->uncommitted = 0;
}

void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader)
{
	if (term != r->term || leader != r->leader)
		raft_fail_pending_reads(r);
	if (r->role == RAFT_LEADER)
		stop_leading(r);
	if (r->role != RAFT_FOLLOWER) {
		r->role = RAFT_FOLLOWER;
		raft_reset_election_timer(r);
	}
	if (term > r->term)
		enter_term(r, term, 0);
	r->leader = leader;
}

void raft_on_leader_contact(struct raft *r, uint64_t leader)
{
	if (r->role != RAFT_FOLLOWER || r->leader != leader)
		raft_become_follower(r, r->term, leader);
	r->last_contact = r->now;
	r->leader_disconnected = false;
	r->failover.state = RAFT_FAILOVER_OFF;
	raft_reset_election_timer(r);
}

/*
 * Returns true if the current leader was known to be alive within the last election timeout, and
 * its connection has not closed since.  Vote requests are ignored in that case (thesis, 4.2.3).
 */
static bool raft_leader_seems_alive(const struct raft *r)
{
	uint64_t since = r->role == RAFT_LEADER ? raft_last_quorum_contact(r) : r->last_contact;

	if (r->role != RAFT_LEADER && r->leader_disconnected)
		return false;
	return r->now - since < r->cfg.election_ns;
}

/*
 * Returns true if a log that ends at `last` is at least as up to date as our log (Raft paper,
 * 5.4.1).
 */
static bool candidate_is_up_to_date(const struct raft *r, struct raft_point last)
{
	struct raft_point own = raft_effective_log_end(r);

	return last.term > own.term || (last.term == own.term && last.index >= own.index);
}

/* ---- Requesting votes */

static void begin_vote_round(struct raft *r, enum raft_role role)
{
	r->role = role;
	r->leader = 0;
	r->request_id = raft_random(r);
	r->votes_requested = false;
	for (int i = 0; i < RAFT_MEMBERS_MAX; i++)
		r->yes[i] = r->no[i] = false;
	raft_reset_election_timer(r);
}

static void send_vote_requests(struct raft *r, enum raft_message_type type, uint64_t term)
{
	r->votes_requested = true;
	for (uint32_t i = 0; i < r->conf.count; i++) {
		const struct raft_member *member = &r->conf.member[i];
		struct raft_message *m;

		if (member->id == r->cfg.self)
			r->yes[i] = true;
		if (member->id == r->cfg.self || (!member->voter && !member->was_voter))
			continue;
		m = raft_new_message(r, type, member->id);
		m->term = term;
		m->prev = raft_log_end(&r->log);
		m->context = r->request_id;
		m->forced = r->forced && type == RAFT_VOTE;
	}
}

/*
 * Becomes a candidate in the next term and votes for itself.  raft_send_durable_votes() sends the
 * vote requests once that vote is on disk.
 */
static void become_candidate(struct raft *r, bool forced)
{
	raft_fail_pending_reads(r);
	enter_term(r, r->term + 1, r->cfg.self);
	begin_vote_round(r, RAFT_CANDIDATE);
	r->forced = forced;
}

static void tally_votes(struct raft *r)
{
	if (conf_has_quorum(&r->conf, r->yes)) {
		if (r->role == RAFT_PRECANDIDATE)
			become_candidate(r, false);
		else
			raft_become_leader(r);
	} else if (conf_quorum_is_impossible(&r->conf, r->no)) {
		raft_become_follower(r, r->term, 0);
	}
}

void raft_send_prevote_requests(struct raft *r)
{
	send_vote_requests(r, RAFT_PREVOTE, r->term + 1);
}

void raft_begin_prevote(struct raft *r)
{
	raft_fail_pending_reads(r);
	begin_vote_round(r, RAFT_PRECANDIDATE);
	raft_send_prevote_requests(r);
	tally_votes(r);
}

void raft_election_tick(struct raft *r)
{
	if (r->role == RAFT_LEADER || r->now < r->election_at)
		return;
	if (r->recovery.waiting) {
		raft_recovery_tick(r);
		/* A sole voter whose wait has just ended campaigns in the same tick. */
		if (r->now < r->election_at)
			return;
	}
	if (!raft_may_campaign(r)) {
		raft_become_follower(r, r->term, 0);
		raft_reset_election_timer(r);
		return;
	}
	raft_begin_prevote(r);
}

void raft_on_timeout_now(struct raft *r, const struct raft_message *m)
{
	if (r->role == RAFT_LEADER || (r->leader != 0 && r->leader != m->from))
		r->drop = RAFT_DROP_INVALID;
	else if (raft_may_campaign(r))
		become_candidate(r, true);
}

/* ---- Replying to vote requests */

static void send_vote_reply(struct raft *r, const struct raft_message *m,
                            enum raft_message_type type, bool granted)
{
	struct raft_message *reply = raft_new_message(r, type, m->from);

	reply->context = m->context;
	reply->granted = granted;
	if (granted)
		reply->term = m->term;
}

/*
 * Replies whether we would vote for the sender, without changing our term or vote.  A node whose
 * disk is stalled does not reply, because it could not make the real vote durable.
 */
void raft_on_prevote(struct raft *r, const struct raft_message *m)
{
	bool may_vote;

	if (m->term < r->term) {
		send_vote_reply(r, m, RAFT_PREVOTE_REPLY, false);
		return;
	}
	if (raft_leader_seems_alive(r) || raft_disk_is_stalled(r)) {
		r->drop = RAFT_DROP_STICKY;
		return;
	}
	may_vote = m->term > r->term || r->vote == m->from || (r->vote == 0 && r->leader == 0);
	send_vote_reply(r, m, RAFT_PREVOTE_REPLY,
	                may_vote && candidate_is_up_to_date(r, m->prev) &&
	                    raft_failover_support_candidate(r, m));
}

void raft_on_prevote_reply(struct raft *r, const struct raft_message *m)
{
	int voter = raft_member_index(r, m->from);

	if (voter >= 0 && !m->granted && m->term > r->term) {
		raft_become_follower(r, m->term, 0);
	} else if (voter < 0 || r->role != RAFT_PRECANDIDATE || m->context != r->request_id ||
	           (m->granted && m->term != r->term + 1)) {
		r->drop = RAFT_DROP_STALE;
	} else {
		(m->granted ? r->yes : r->no)[voter] = true;
		tally_votes(r);
	}
}

/*
 * Handles a vote request.  A granted vote is sent later, once it is durable.  The candidate's log
 * is checked even if we have already voted for it in this term, because a candidate that lost data
 * may request the vote again with a shorter log.
 */
void raft_on_vote(struct raft *r, const struct raft_message *m)
{
	bool may_vote;

	if (m->term < r->term) {
		send_vote_reply(r, m, RAFT_VOTE_REPLY, false);
		return;
	}
	if (!m->forced && raft_leader_seems_alive(r)) {
		r->drop = RAFT_DROP_STICKY;
		return;
	}
	if (m->term > r->term)
		raft_become_follower(r, m->term, 0);
	may_vote = r->vote == m->from || (r->vote == 0 && r->leader == 0);
	if (!may_vote || !candidate_is_up_to_date(r, m->prev)) {
		send_vote_reply(r, m, RAFT_VOTE_REPLY, false);
		return;
	}
	if (r->vote == 0) {
		r->vote = m->from;
		r->disk.hard = true;
	}
	r->vote_owed = m->from;
	r->vote_context = m->context;
	raft_reset_election_timer(r);
}

void raft_on_vote_reply(struct raft *r, const struct raft_message *m)
{
	int voter = raft_member_index(r, m->from);

	if (r->role != RAFT_CANDIDATE || !r->votes_requested || m->context != r->request_id ||
	    voter < 0) {
		r->drop = RAFT_DROP_STALE;
		return;
	}
	(m->granted ? r->yes : r->no)[voter] = true;
	tally_votes(r);
}

void raft_send_durable_votes(struct raft *r)
{
	struct raft_message *m;

	if (!raft_hard_state_is_durable(r))
		return;
	if (r->role == RAFT_CANDIDATE && !r->votes_requested) {
		send_vote_requests(r, RAFT_VOTE, r->term);
		tally_votes(r);
	}
	if (r->vote_owed != 0) {
		m = raft_new_message(r, RAFT_VOTE_REPLY, r->vote_owed);
		m->granted = true;
		m->context = r->vote_context;
		r->vote_owed = 0;
	}
}

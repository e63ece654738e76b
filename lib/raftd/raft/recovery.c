/*
 * raft/recovery: lets a node rejoin safely after it may have lost data that it acknowledged.
 *
 * Raft assumes that a node never loses its durable state.  If the node's directory is a copy, or
 * another member knows that its log was once longer, then entries, its newest term and its vote may
 * be missing.  If the node simply continued, it could vote twice in one term, or elect a leader
 * that lacks an entry which was committed with this node's acknowledgement.
 *
 * The node therefore neither votes nor accepts entries, and queries the other members, much like
 * recovery in Viewstamped Replication.  It waits for one of two conditions:
 *
 * - A leader has committed a no-op, called the barrier, that it appended after the request.  The
 *   recovering node acknowledges nothing meanwhile, so the barrier's quorum shares another member
 *   with every quorum that this node ever belonged to.  Hence all committed entries precede the
 *   barrier.  No candidate can still win a later term with a forgotten vote either, because it
 *   requested that vote with a log that ends before the barrier.
 * - All other voters have replied, even if they are recovering too.  Any candidate that received a
 *   forgotten vote is among them, so the term of that vote is at most their highest term.  Any
 *   entry that was committed with this node's help is in one of their logs.  This condition covers
 *   a cluster in which every node was restored from a copy.
 *
 * The second condition assumes that the node knows all voters.  But a node that was once the only
 * voter may have added members that no log within its reach names, and a leader that removes itself
 * is missing from the newest configuration.  If the node is the only voter in its copy, or a reply
 * shows that the voters have changed, the second condition therefore also needs a waiting period,
 * in which such members can contact the node.  If they are unreachable for that long, the loss
 * cannot be detected.
 *
 * Afterward, the node accepts and acknowledges entries normally.  The log position that it has
 * learned is its `floor`.  Until its durable log reaches the floor, it compares candidates' logs
 * with the floor and does not campaign.  It grants no vote in the newest term that it has learned.
 */
#include "raftd/raft/raft_impl.h"

/*
 * The number of election timeouts that a node waits for members that it may not know.  They try to
 * connect at least once in that time.
 */
#define UNKNOWN_MEMBER_WAIT_TIMEOUTS 10

static bool is_more_up_to_date(struct raft_point a, struct raft_point b)
{
	return a.term > b.term || (a.term == b.term && a.index > b.index);
}

bool raft_is_recovering(const struct raft *r)
{
	return r->recovery.waiting || r->recovery.floor.index != 0;
}

struct raft_point raft_effective_log_end(const struct raft *r)
{
	struct raft_point own = raft_log_end(&r->log);

	return is_more_up_to_date(r->recovery.floor, own) ? r->recovery.floor : own;
}

const struct raft_conf *raft_effective_conf(const struct raft *r)
{
	return is_more_up_to_date(r->recovery.floor, raft_log_end(&r->log)) ? &r->recovery.conf
	                                                                    : &r->conf;
}

/* ---- The recovering node */

/*
 * Stops querying, because the node now knows the highest term in which it may have voted and the
 * log that a candidate must have.  It records a vote for itself, so that it cannot vote again in
 * that term.
 */
static void finish_recovery_queries(struct raft *r, uint64_t term)
{
	r->recovery.waiting = false;
	r->conf_changes++;
	if (term > r->term)
		raft_become_follower(r, term, 0);
	if (r->vote == 0 && r->term > 0) {
		r->vote = r->cfg.self;
		r->disk.hard = true;
	}
	raft_reset_election_timer(r);
	if (raft_is_sole_voter(r))
		r->election_at = r->now;
}

bool raft_recovery_has_reply_from(const struct raft *r, uint64_t id)
{
	for (uint32_t i = 0; i < r->recovery.count; i++)
		if (r->recovery.replied[i] == id)
			return true;
	return false;
}

static void wait_for_unknown_members(struct raft *r)
{
	r->recovery.wait_until = r->now + UNKNOWN_MEMBER_WAIT_TIMEOUTS * r->cfg.election_ns;
}

/* Returns true if each voter of `part` is a voter of `all`.  Only the new voters are compared. */
static bool includes_voters(const struct raft_conf *all, const struct raft_conf *part)
{
	for (uint32_t i = 0; i < part->count; i++) {
		const struct raft_member *m = conf_find(all, part->member[i].id);

		if (part->member[i].voter && (m == NULL || !m->voter))
			return false;
	}
	return true;
}

static bool have_same_voters(const struct raft_conf *a, const struct raft_conf *b)
{
	return a->joint == b->joint && includes_voters(a, b) && includes_voters(b, a);
}

static bool has_other_new_voter(const struct raft *r)
{
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->conf.member[i].id != r->cfg.self && r->conf.member[i].voter)
			return true;
	return false;
}

/*
 * Stops querying if all other voters have replied.  The voters are taken from the configuration of
 * the most up-to-date log that is known.
 */
static void check_recovery_replies(struct raft *r)
{
	const struct raft_conf *conf = raft_effective_conf(r);

	for (uint32_t i = 0; i < conf->count; i++) {
		const struct raft_member *m = &conf->member[i];

		if (m->id != r->cfg.self && (m->voter || m->was_voter) &&
		    !raft_recovery_has_reply_from(r, m->id))
			return;
	}
	if (conf->count > 0 && r->now >= r->recovery.wait_until &&
	    (r->recovery.count > 0 || !r->recovery.has_met_peer))
		finish_recovery_queries(r, r->recovery.term);
}

void raft_recovery_begin(struct raft *r, bool met)
{
	raft_fail_pending_reads(r);
	raft_become_follower(r, r->term, 0);
	r->vote_owed = 0;
	r->ack_due = r->ack_waits = false;
	r->conf_changes++;
	r->recovery.waiting = true;
	r->recovery.request_id = raft_random(r) | 1;
	r->recovery.count = 0;
	r->recovery.term = r->term;
	r->recovery.has_met_peer = met;
	r->recovery.wait_until = 0;
	if (!has_other_new_voter(r))
		wait_for_unknown_members(r);
	r->election_at = r->now;
}

void raft_recovery_tick(struct raft *r)
{
	const struct raft_conf *conf = raft_effective_conf(r);

	r->election_at = r->now + r->cfg.heartbeat_ns;
	for (uint32_t i = 0; i < conf->count; i++)
		if (conf->member[i].id != r->cfg.self)
			raft_new_message(r, RAFT_RECOVERY, conf->member[i].id)->context =
			    r->recovery.request_id;
	check_recovery_replies(r);
}

/*
 * Also sends a recovery request to a sender that is not in our configuration, because our
 * configuration may be outdated.  If that sender is a leader, the waiting period starts again.  A
 * leader sends RAFT_APPEND as its heartbeat even during a snapshot transfer.
 */
void raft_recovery_drop_message(struct raft *r, const struct raft_message *m)
{
	r->drop = RAFT_DROP_RECOVERING;
	r->recovery.has_met_peer = true;
	if (conf_find(raft_effective_conf(r), m->from) != NULL)
		return;
	raft_new_message(r, RAFT_RECOVERY, m->from)->context = r->recovery.request_id;
	if (m->type == RAFT_APPEND)
		wait_for_unknown_members(r);
}

void raft_on_recovery_reply(struct raft *r, const struct raft_message *m)
{
	struct raft_recovery *c = &r->recovery;

	if (!c->waiting || m->context != c->request_id) {
		r->drop = RAFT_DROP_STALE;
		return;
	}
	/*
	 * A granted reply names the leader's barrier, which replaces the floor and term from
	 * earlier replies.
	 */
	if (m->granted)
		c->floor = (struct raft_point){0, 0};
	if (m->granted || m->term > c->term)
		c->term = m->term;
	if (is_more_up_to_date(m->prev, raft_effective_log_end(r))) {
		c->floor = m->prev;
		c->conf = *m->conf;
	}
	if (m->granted) {
		finish_recovery_queries(r, c->term);
		return;
	}
	if (c->wait_until == 0 && !have_same_voters(&r->conf, m->conf))
		wait_for_unknown_members(r);
	if (!raft_recovery_has_reply_from(r, m->from) && c->count < RAFT_RECOVERY_REPLIES_MAX)
		c->replied[c->count++] = m->from;
	check_recovery_replies(r);
}

void raft_on_loss_notice(struct raft *r, const struct raft_message *m)
{
	if (r->role == RAFT_LEADER || (r->leader != 0 && r->leader != m->from))
		r->drop = RAFT_DROP_INVALID;
	else if (m->prev.index <= r->commit || raft_log_contains(&r->log, m->prev))
		r->drop = RAFT_DROP_STALE;
	else
		raft_recovery_begin(r, true);
}

void raft_end_recovery_if_done(struct raft *r)
{
	const struct raft_point durable = {r->disk.index, raft_log_term(&r->log, r->disk.index)};

	if (r->recovery.waiting || r->recovery.floor.index == 0 ||
	    is_more_up_to_date(r->recovery.floor, durable) || !raft_hard_state_is_durable(r))
		return;
	r->recovery.floor = (struct raft_point){0, 0};
	r->conf_changes++;
}

/* ---- The nodes that receive a recovery request */

/*
 * Resets the leader's record of a peer that has sent a new recovery request, because the peer may
 * have lost everything that it acknowledged.  A repeated request changes nothing.
 */
static void reset_recovering_peer(struct raft *r, struct raft_progress *p, uint64_t request_id)
{
	if (p->recovery == request_id)
		return;
	p->recovery = request_id;
	p->barrier = 0;
	p->caught_up = false;
	p->lost_point = (struct raft_point){0, 0};
	p->match = p->acked_round = 0;
	p->round_end = raft_log_last(&r->log);
	p->round_begin = r->now;
	raft_progress_enter_probe(p, raft_log_last(&r->log) + 1);
}

/*
 * Appends the barrier no-op, once per recovery request, and schedules the reply.  Nothing is
 * appended during a leadership transfer.
 */
static void append_recovery_barrier(struct raft *r, struct raft_progress *p)
{
	if (p->barrier == 0 && r->transfer_to == 0) {
		raft_leader_append(r, RAFT_ENTRY_NOOP, (struct span){NULL, 0});
		p->barrier = raft_log_last(&r->log);
	}
	p->recovery_reply_due = true;
}

static void send_recovery_reply(struct raft *r, uint64_t to, uint64_t request_id,
                                struct raft_point end, bool granted)
{
	struct raft_message *m = raft_new_message(r, RAFT_RECOVERY_REPLY, to);

	if (r->recovery.term > m->term)
		m->term = r->recovery.term;
	m->context = request_id;
	m->prev = end;
	m->granted = granted;
}

void raft_on_recovery_request(struct raft *r, const struct raft_message *m)
{
	struct raft_progress *p = r->role == RAFT_LEADER ? raft_progress_find(r, m->from) : NULL;

	r->recovery.has_met_peer = true;
	if (p != NULL)
		reset_recovering_peer(r, p, m->context);
	/* A removed member needs no barrier.  It only has to learn of its removal. */
	if (p != NULL && raft_member_index(r, m->from) >= 0)
		append_recovery_barrier(r, p);
	if (raft_effective_conf(r)->count > 0)
		send_recovery_reply(r, m->from, m->context, raft_effective_log_end(r), false);
}

void raft_reply_to_recovering_peers(struct raft *r)
{
	for (uint32_t i = 0; i < r->conf.count; i++) {
		struct raft_progress *p = r->peers[i];

		if (p == NULL || !p->recovery_reply_due || p->barrier == 0 ||
		    p->barrier > r->commit)
			continue;
		p->recovery_reply_due = false;
		send_recovery_reply(r, p->id, p->recovery, (struct raft_point){p->barrier, r->term},
		                    true);
	}
}

/*
 * A peer has lost data if it rejects entries that it acknowledged to this leader, in reply to a
 * message sent after that acknowledgement.  The peer then stops counting toward a quorum and is
 * sent RAFT_LOSS_NOTICE.
 *
 * If the peer is already recovering, the earlier acknowledgement was only a delayed message from
 * before the loss, and `match` is just reset.  An acknowledgement of the barrier ends the peer's
 * recovery.
 */
bool raft_detect_peer_data_loss(struct raft *r, struct raft_progress *p,
                                const struct raft_message *m)
{
	if (m->granted && p->barrier != 0 && m->prev.index >= p->barrier)
		p->recovery = p->barrier = 0;
	if (!m->granted && m->prev.index < p->match && m->context > p->match_round) {
		if (p->recovery == 0) {
			p->lost_point =
			    (struct raft_point){p->match, raft_log_term(&r->log, p->match)};
			r->conf_changes++;
		}
		p->match = 0;
	}
	if (p->lost_point.index == 0)
		return false;
	raft_new_message(r, RAFT_LOSS_NOTICE, p->id)->prev = p->lost_point;
	return true;
}

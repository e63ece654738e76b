/*
 * raft/failover: starts an election early when the leader's connection closes.
 *
 * The kernel closes the connections of a process that dies.  A follower that sees this stops
 * ignoring vote requests, and requests pre-votes without waiting for its election timeout.  If only
 * the link has failed, the nodes that are still connected to the leader ignore those requests.
 *
 * All followers see a dead leader at the same moment, so two rules keep them from splitting the
 * vote.  They start one after another, in the order of their ids.  And each follower grants
 * pre-votes only to the best candidate that it has seen, for which it gives up its own campaign.
 *
 * These rules affect only pre-votes and timing, so the safety of elections does not depend on them.
 * They end after one election timeout, and the ordinary election timer keeps running as a fallback.
 */
#include "raftd/raft/raft_impl.h"

/* Fractions of the heartbeat interval, which give 10 ms and 2.5 ms with the default settings. */
#define STAGGER_DIVISOR     5
#define FIRST_RETRY_DIVISOR 20

static uint64_t count_earlier_voters(const struct raft *r, uint64_t old_leader)
{
	uint64_t count = 0;

	for (uint32_t i = 0; i < r->conf.count; i++) {
		const struct raft_member *m = &r->conf.member[i];

		count += m->voter && m->id != old_leader && m->id < r->cfg.self;
	}
	return count;
}

void raft_on_peer_disconnected(struct raft *r, uint64_t node)
{
	const uint64_t stagger_ns = r->cfg.heartbeat_ns / STAGGER_DIVISOR;

	raft_on_peer_unreachable(r, node);
	if (r->role != RAFT_FOLLOWER || r->leader == 0 || node != r->leader)
		return;
	raft_become_follower(r, r->term, 0);
	r->leader_disconnected = true;
	r->failover = (struct raft_failover){
	    .state = RAFT_FAILOVER_WAITING,
	    .since = r->now,
	    .request_at = r->now + count_earlier_voters(r, node) * stagger_ns,
	};
}

uint64_t raft_failover_deadline(const struct raft *r)
{
	const struct raft_failover *f = &r->failover;

	if (f->state == RAFT_FAILOVER_WAITING || f->state == RAFT_FAILOVER_CAMPAIGNING)
		return f->request_at;
	return UINT64_MAX;
}

/*
 * A voter ignores a request that arrives before it has seen its own connection close, so requests
 * are repeated at doubling intervals.  The last request is sent after one election timeout, when
 * even a voter that has seen nothing accepts it.
 */
static void schedule_prevote_retry(struct raft *r)
{
	struct raft_failover *f = &r->failover;
	const uint64_t end = f->since + r->cfg.election_ns;
	const uint64_t first_ns = (r->cfg.heartbeat_ns - 1) / FIRST_RETRY_DIVISOR + 1;
	const uint64_t next = r->now + (r->now - f->since) + first_ns;

	f->state = r->now < end ? RAFT_FAILOVER_CAMPAIGNING : RAFT_FAILOVER_OFF;
	f->request_at = next < end ? next : end;
}

void raft_failover_tick(struct raft *r)
{
	struct raft_failover *f = &r->failover;
	const bool was_refused = f->state == RAFT_FAILOVER_CAMPAIGNING && r->role == RAFT_FOLLOWER;

	if (r->now < raft_failover_deadline(r))
		return;
	if (was_refused || !raft_may_campaign(r)) {
		f->state = RAFT_FAILOVER_OFF;
		return;
	}
	f->best_id = r->cfg.self;
	f->best_log = raft_log_end(&r->log);
	schedule_prevote_retry(r);
	if (r->role == RAFT_PRECANDIDATE)
		raft_send_prevote_requests(r);
	else
		raft_begin_prevote(r);
}

/* The more up-to-date log is better.  The lower id decides between equal logs. */
static bool is_best_candidate(const struct raft_failover *f, const struct raft_message *m)
{
	if (f->best_id == 0)
		return true;
	if (m->prev.term != f->best_log.term)
		return m->prev.term > f->best_log.term;
	if (m->prev.index != f->best_log.index)
		return m->prev.index > f->best_log.index;
	return m->from <= f->best_id;
}

bool raft_failover_support_candidate(struct raft *r, const struct raft_message *m)
{
	struct raft_failover *f = &r->failover;

	if (f->state == RAFT_FAILOVER_OFF || r->now - f->since >= r->cfg.election_ns)
		return true;
	if (!is_best_candidate(f, m))
		return false;
	f->state = RAFT_FAILOVER_SUPPORTING;
	f->best_id = m->from;
	f->best_log = m->prev;
	raft_become_follower(r, r->term, 0);
	return true;
}

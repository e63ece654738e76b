/* raft/view: read-only accessors for the state of a node. */
#include <errno.h>

#include "raftd/raft/raft_impl.h"

static uint64_t earlier_deadline(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t leader_deadline(const struct raft *r)
{
	uint64_t at;

	if (raft_is_sole_voter(r) && r->conf.count == 1)
		return UINT64_MAX;
	at = r->heartbeat_at;
	if (r->transfer_to != 0)
		at = earlier_deadline(at, r->transfer_until);
	return at;
}

uint64_t raft_deadline(const struct raft *r)
{
	if (r->role == RAFT_LEADER)
		return leader_deadline(r);
	if (r->conf.count == 0 && r->leader == 0)
		return UINT64_MAX;
	return earlier_deadline(earlier_deadline(r->election_at, raft_failover_deadline(r)),
	                        raft_reads_deadline(r));
}

const struct raft_entry *raft_entry(const struct raft *r, uint64_t index)
{
	return raft_log_at(&r->log, index);
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
	return raft_log_term(&r->log, index);
}

int raft_conf_at(const struct raft *r, uint64_t index, struct raft_conf *ret, struct err *e)
{
	if (index > r->commit || index < r->snapshot.point.index)
		return err_set(e, EINVAL,
		               "index %llu is not committed, or is older than the snapshot",
		               (unsigned long long)index);
	return raft_conf_load(r, raft_log_conf_before(&r->log, index), ret, e);
}

static void fill_peer_views(const struct raft *r, struct raft_view *ret)
{
	for (uint32_t i = 0; i < r->conf.count; i++) {
		const struct raft_progress *p = r->peers[i];

		if (p == NULL || p->id == r->cfg.self)
			continue;
		ret->peers[ret->peer_count++] = (struct raft_peer){
		    .id = p->id,
		    .state = p->state,
		    .match = p->match,
		    .next = p->next,
		    .inflight = p->flight_count,
		    .inflight_bytes = p->flight_bytes,
		    .last_contact = p->last_contact,
		    .is_alive = raft_progress_is_alive(r, p),
		    .caught_up = raft_progress_is_caught_up(r, p),
		    .lost_point = p->lost_point,
		};
	}
}

void raft_get_view(const struct raft *r, struct raft_view *ret)
{
	*ret = (struct raft_view){
	    .role = r->role,
	    .term = r->term,
	    .vote = r->vote,
	    .leader = r->leader,
	    .base = r->log.base,
	    .last = raft_log_end(&r->log),
	    .snapshot = r->snapshot.point,
	    .commit = r->commit,
	    .durable = r->disk.index,
	    .durable_term = r->disk.term,
	    .durable_vote = r->disk.vote,
	    .log_bytes = r->log.bytes,
	    .uncommitted_bytes = r->uncommitted,
	    .stalled_ns = raft_oldest_unsynced_age(r),
	    .transfer_to = r->transfer_to,
	    .may_have_lost_data = raft_is_recovering(r),
	    .is_querying = r->recovery.waiting,
	    .waits_for_unknown_members = r->recovery.waiting && r->now < r->recovery.wait_until,
	    .conf = &r->conf,
	    .conf_index = r->conf_index,
	};
	fill_peer_views(r, ret);
}

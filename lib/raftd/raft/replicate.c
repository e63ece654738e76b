/*
 * raft/replicate: the leader's side of log replication (Raft paper, sections 5.3 and 5.4.2).
 *
 * The leader sends each follower the entries that it lacks, together with the position of the
 * preceding entry.  A follower that does not have that position rejects the message, and the leader
 * backs up until the logs match.  An entry of the leader's own term is committed once a quorum has
 * it on disk, which also commits all earlier entries.
 *
 * All messages are sent at the end of a step, based on each peer's progress at that time.  A
 * heartbeat is an append without entries that starts after the last entry sent.  This detects lost
 * messages: the peer rejects the heartbeat, and the leader probes it.
 */
#include "raftd/raft/raft_impl.h"

bool raft_has_committed_in_term(const struct raft *r)
{
	return r->role == RAFT_LEADER && r->commit >= r->first_index;
}

uint64_t raft_last_quorum_contact(const struct raft *r)
{
	uint64_t last_contact[RAFT_MEMBERS_MAX] = {0};

	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->peers[i] != NULL)
			last_contact[i] =
			    r->peers[i]->id == r->cfg.self ? r->now : r->peers[i]->last_contact;
	return conf_quorum_index(&r->conf, last_contact);
}

static uint64_t entry_accounted_size(const struct raft_entry *e)
{
	return RAFT_ENTRY_OVERHEAD + e->data.len;
}

/*
 * Makes this node the leader and appends a no-op.  A new leader learns which entries are committed
 * only by committing an entry of its own term (Raft paper, 5.4.2 and 8).
 */
void raft_become_leader(struct raft *r)
{
	r->role = RAFT_LEADER;
	r->leader = r->cfg.self;
	r->vote_owed = 0;
	r->transfer_to = 0;
	r->round = 0;
	r->read_round = 0;
	r->heartbeat_at = r->now + r->cfg.heartbeat_ns;
	r->first_index = raft_log_last(&r->log) + 1;
	r->uncommitted = 0;
	for (uint64_t i = r->commit + 1; i < r->first_index; i++)
		r->uncommitted += entry_accounted_size(raft_log_get(&r->log, i));
	raft_clock_start(r);
	raft_update_peers_from_conf(r);
	raft_leader_append(r, RAFT_ENTRY_NOOP, (struct span){NULL, 0});
	raft_begin_heartbeat_round(r);
}

void raft_leader_tick(struct raft *r)
{
	if (r->role != RAFT_LEADER)
		return;
	/*
	 * Step down if no quorum has replied for an election timeout (check-quorum; thesis, 6.2).
	 */
	if (r->now - raft_last_quorum_contact(r) >= r->cfg.election_ns) {
		raft_become_follower(r, r->term, 0);
		return;
	}
	if (raft_disk_is_stalled(r) && !raft_is_sole_voter(r)) {
		raft_hand_over_leadership(r);
		return;
	}
	raft_transfer_tick(r);
	if (r->now < r->heartbeat_at)
		return;
	r->heartbeat_at = r->now + r->cfg.heartbeat_ns;
	raft_begin_heartbeat_round(r);
	r->timeout_now_sent = false;
	raft_expire_departing_peers(r);
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->peers[i] != NULL && r->peers[i]->state == RAFT_SENDS_SNAPSHOT)
			raft_retry_stalled_snapshot(r, r->peers[i]);
}

/* ---- Sending */

/*
 * Returns how many entries, starting at index `from`, fit into one message, and stores their data
 * size in *ret_bytes.
 */
static size_t count_entries_that_fit(const struct raft *r, uint64_t from, uint64_t *ret_bytes)
{
	uint64_t last = raft_log_last(&r->log);
	uint64_t bytes = 0;
	size_t n = 0;

	while (from + n <= last && n < r->cfg.message_entries) {
		size_t len = raft_log_get(&r->log, from + n)->data.len;

		if (n > 0 && bytes + len > r->cfg.message_bytes)
			break;
		bytes += len;
		n++;
	}
	*ret_bytes = bytes;
	return n;
}

static void send_append(struct raft *r, struct raft_progress *p, size_t n, uint64_t context)
{
	struct raft_message *m = raft_new_message(r, RAFT_APPEND, p->id);
	uint64_t prev = p->state == RAFT_SENDS_SNAPSHOT ? 0 : p->next - 1;

	m->prev = (struct raft_point){.index = prev, .term = raft_log_term(&r->log, prev)};
	if (prev == 0)
		m->prev.term = 0;
	/* m->entries is set at the end of the step, because the log array may move until then. */
	m->count = n;
	m->commit = r->commit < prev + n ? r->commit : prev + n;
	m->clock_ns = raft_clock(r, r->now);
	m->context = context;
	if (m->commit > p->sent_commit)
		p->sent_commit = m->commit;
}

/*
 * Sends the peer as many messages with entries as flow control allows.  Only the first message
 * carries the heartbeat round `context`.  Returns true if any message was sent.
 */
static bool send_entries(struct raft *r, struct raft_progress *p, uint64_t context)
{
	bool any = false;

	while (!raft_inflight_is_full(r, p) && !p->probing) {
		uint64_t bytes;
		size_t n = count_entries_that_fit(r, p->next, &bytes);

		if (n == 0)
			break;
		send_append(r, p, n, any ? 0 : context);
		any = true;
		if (p->state == RAFT_PROBE) {
			p->probing = true;
			p->probe_last = p->next + n - 1;
		} else {
			p->next += n;
			raft_inflight_add(r, p, p->next - 1, bytes);
		}
	}
	return any;
}

static void replicate_to_peer(struct raft *r, struct raft_progress *p, uint64_t context)
{
	uint64_t known = r->commit < p->match ? r->commit : p->match;
	bool has_new_commit;

	if (p->state != RAFT_SENDS_SNAPSHOT && p->next <= r->log.base.index)
		raft_progress_enter_snapshot(r, p);
	if (p->state == RAFT_SENDS_SNAPSHOT) {
		if (context != 0)
			send_append(r, p, 0, context);
		raft_snapshot_send(r, p);
		return;
	}
	if (send_entries(r, p, context))
		return;
	/*
	 * Send an idle peer a new commit index at once.  A probe without entries must carry a round
	 * number, because the peer would not reply otherwise.
	 */
	has_new_commit =
	    p->state == RAFT_REPLICATE && p->flight_count == 0 && p->sent_commit < known;
	if (p->state == RAFT_PROBE && !p->probing && context == 0) {
		context = r->round;
		p->probing = true;
		p->probe_last = 0;
	}
	if (context != 0 || has_new_commit)
		send_append(r, p, 0, context);
}

void raft_replicate_to_all(struct raft *r)
{
	uint64_t context = r->round_unsent ? r->round : 0;

	r->round_unsent = false;
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->peers[i] != NULL && r->peers[i]->id != r->cfg.self)
			replicate_to_peer(r, r->peers[i], context);
	for (int i = 0; i < RAFT_MEMBERS_MAX; i++)
		if (r->departing[i] != NULL && r->departing[i]->next > r->log.base.index)
			replicate_to_peer(r, r->departing[i], context);
}

/* ---- Replies */

/*
 * Moves the peer's next index back after a rejected append.  `hint` is the highest position of the
 * peer's log that may match.  Probing resumes after our last entry at or before that index whose
 * term is not higher than the hint's.
 */
static void rewind_next_index(struct raft *r, struct raft_progress *p, struct raft_point hint)
{
	uint64_t next = raft_log_find_possible_match(&r->log, hint.index, hint.term) + 1;

	if (p->state == RAFT_SENDS_SNAPSHOT || hint.index < p->match || hint.index >= p->next)
		return;
	if (next > p->next)
		next = p->next;
	if (next <= p->match)
		next = p->match + 1;
	raft_progress_enter_probe(p, next);
}

void raft_on_append_reply(struct raft *r, const struct raft_message *m)
{
	struct raft_progress *p = raft_progress_find(r, m->from);

	if (r->role != RAFT_LEADER || p == NULL) {
		r->drop = RAFT_DROP_STALE;
		return;
	}
	if (m->context > r->round || (m->granted && m->prev.index > raft_log_last(&r->log))) {
		r->drop = RAFT_DROP_INVALID;
		return;
	}
	if (raft_detect_peer_data_loss(r, p, m))
		return;
	p->last_contact = r->now;
	if (m->context > p->acked_round)
		p->acked_round = m->context;
	if (m->granted)
		raft_progress_ack(r, p, m->prev.index);
	else
		rewind_next_index(r, p, m->prev);
}

void raft_on_peer_unreachable(struct raft *r, uint64_t node)
{
	struct raft_progress *p = raft_progress_find(r, node);

	if (r->role != RAFT_LEADER || p == NULL || node == r->cfg.self)
		return;
	if (p->state == RAFT_REPLICATE)
		raft_progress_enter_probe(p, p->match + 1);
	/* Send this peer only heartbeats until it replies. */
	p->probing = true;
	p->probe_last = 0;
}

/* ---- Commit */

/*
 * Advances the commit index to the highest index that a quorum has stored.  Only entries of the
 * current term may be committed by counting replicas (Raft paper, 5.4.2).
 */
static void advance_commit(struct raft *r)
{
	uint64_t reached[RAFT_MEMBERS_MAX] = {0};
	uint64_t index;

	for (uint32_t i = 0; i < r->conf.count; i++) {
		if (r->peers[i] == NULL)
			continue;
		if (r->peers[i]->id == r->cfg.self)
			raft_progress_ack(r, r->peers[i], r->disk.index);
		reached[i] = r->peers[i]->match;
	}
	index = conf_quorum_index(&r->conf, reached);
	if (index <= r->commit || raft_log_term(&r->log, index) != r->term)
		return;
	for (uint64_t i = r->commit + 1; i <= index; i++)
		r->uncommitted -= entry_accounted_size(raft_log_get(&r->log, i));
	r->commit = index;
}

void raft_leader_advance(struct raft *r)
{
	if (r->role != RAFT_LEADER)
		return;
	advance_commit(r);
	raft_reply_to_recovering_peers(r);
	raft_advance_conf_change(r);
	if (r->role != RAFT_LEADER)
		return;
	raft_advance_pending_reads(r);
	raft_transfer_advance(r);
	raft_replicate_to_all(r);
}

/* ---- Proposals */

enum raft_status raft_propose(struct raft *r, const struct raft_event *event,
                              struct raft_output *out)
{
	uint64_t total = 0;

	if (r->role != RAFT_LEADER)
		return RAFT_NOT_LEADER;
	if (r->transfer_to != 0)
		return RAFT_TRANSFERRING;
	for (size_t i = 0; i < event->count; i++) {
		if (event->data[i].len > RAFT_ENTRY_MAX) {
			out->why = "the entry is too large";
			return RAFT_INVALID;
		}
		total += event->data[i].len + RAFT_ENTRY_OVERHEAD;
	}
	if (r->uncommitted > 0 && r->uncommitted + total > r->cfg.uncommitted_bytes)
		return RAFT_BUSY;
	out->first = (struct raft_point){raft_log_last(&r->log) + 1, r->term};
	for (size_t i = 0; i < event->count; i++)
		raft_leader_append(r, RAFT_ENTRY_COMMAND, event->data[i]);
	return RAFT_OK;
}

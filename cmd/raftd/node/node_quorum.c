/*
 * This file keeps the leader from starting a change of voters that cannot be committed.  A new
 * configuration takes effect as soon as it is in the log, so such a change would stop the cluster.
 *
 * Recent heartbeats prove too little: a member may have died since, a member with a full disk still
 * replies, and a new leader has not heard from its followers yet.  The leader therefore appends an
 * empty command as a barrier, and starts the change only after majorities of both the old and the
 * new voters have stored that entry.
 */
#include "node_impl.h"

/* This is less than NODE_REPLY_WAIT_NS, so that the refusal arrives before the request expires. */
#define CATCH_UP_WAIT_NS UINT64_C(9000000000)

static void append_barrier(struct raftd_node *n, struct node_ticket *t)
{
	struct raft_event event = {.type = RAFT_PROPOSE, .data = &(struct span){"", 0}, .count = 1};
	struct replica_result a = {0};

	node_step(n, &event, &a);
	if (a.status == RAFT_OK)
		t->at = a.first;
	t->barrier_ns = node_now();
}

/* Returns true if a quorum of `conf` is in contact and has stored the log up to `index`. */
static bool quorum_has_stored(const struct raftd_node *n, const struct raft_view *v,
                              const struct raft_conf *conf, uint64_t index)
{
	bool stored[RAFT_MEMBERS_MAX] = {false};

	for (uint32_t i = 0; i < conf->count; i++) {
		stored[i] = conf->member[i].id == n->cfg.id && v->durable >= index;
		for (const struct raft_peer *p = v->peers; p < v->peers + v->peer_count; p++)
			stored[i] |=
			    p->id == conf->member[i].id && p->match >= index && p->is_alive;
	}
	return conf_has_quorum(conf, stored);
}

enum quorum_check quorum_check_change(struct raftd_node *n, struct node_ticket *t,
                                      const struct raft_event *change)
{
	struct raft_conf next;
	struct raft_view v;
	struct err ignored;
	uint64_t wait_ns;

	raft_get_view(node_raft(n), &v);
	/* The core refuses an invalid change, and postpones a change that overlaps another. */
	if (conf_change(v.conf, change->changes, change->count, &next, &ignored) < 0 || !next.joint)
		return QUORUM_KEPT;
	if (t->at.term != v.term) {
		append_barrier(n, t);
		return QUORUM_PENDING;
	}
	if (quorum_has_stored(n, &v, &next, t->at.index))
		return QUORUM_KEPT;
	/* A silent member gets time to restart, and a member that replies gets time to catch up. */
	wait_ns = quorum_has_stored(n, &v, &next, 0) ? CATCH_UP_WAIT_NS : NODE_LEADER_WAIT_NS;
	return node_now() - t->barrier_ns < wait_ns ? QUORUM_PENDING : QUORUM_LOST;
}

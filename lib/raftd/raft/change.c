/*
 * raft/change: membership changes by joint consensus (Raft paper, section 6; thesis, 4.2 and 4.3).
 *
 * A configuration takes effect as soon as it is appended.  No further change is accepted while the
 * newest configuration is uncommitted or joint.  Once a joint configuration is committed, the
 * current leader appends the final configuration.  A leader that is no longer a voter continues
 * until the configuration that removes its vote is committed, and then hands over its leadership.
 *
 * Only voters start elections, with one exception (thesis, 4.2.2).  A node that has lost its vote
 * may still campaign until it knows that this change is committed, because the cluster may need it
 * as leader to commit the change.
 */
#include <string.h>

#include "raftd/raft/raft_impl.h"

static bool conf_has_voter(const struct raft_conf *c, uint64_t id)
{
	const struct raft_member *m = conf_find(c, id);

	return m != NULL && (m->voter || m->was_voter);
}

/* Returns true if this node is a voter in the old or the new set of the configuration. */
static bool raft_is_voter(const struct raft *r)
{
	return conf_has_voter(&r->conf, r->cfg.self);
}

bool raft_is_sole_voter(const struct raft *r)
{
	for (uint32_t i = 0; i < r->conf.count; i++)
		if (r->conf.member[i].id != r->cfg.self &&
		    (r->conf.member[i].voter || r->conf.member[i].was_voter))
			return false;
	return raft_is_voter(r);
}

/* Returns true if this node was a voter in the configuration before the newest one. */
static bool was_voter_in_previous_conf(const struct raft *r)
{
	uint64_t before = raft_log_conf_before(&r->log, r->conf_index - 1);
	struct raft_conf conf;
	struct err e;

	return raft_conf_load(r, before, &conf, &e) == 0 && conf_has_voter(&conf, r->cfg.self);
}

bool raft_may_campaign(const struct raft *r)
{
	if (r->installing || raft_disk_is_stalled(r) || raft_is_recovering(r) ||
	    r->term + 1 >= RAFT_NUMBER_MAX)
		return false;
	return raft_is_voter(r) || (r->conf_index > r->commit && was_voter_in_previous_conf(r));
}

static void append_conf(struct raft *r, const struct raft_conf *c)
{
	struct buf data = {.data = NULL};
	struct err e;

	conf_put(&data, c);
	if (buf_ok(&data, &e) < 0)
		raft_fail(r, e.code, "%s", e.msg);
	else
		raft_leader_append(r, RAFT_ENTRY_CONF, buf_span(&data));
	buf_done(&data);
}

static bool promotes_lagging_learner(const struct raft *r, const struct raft_change *c)
{
	const struct raft_progress *p = raft_progress_find(r, c->id);

	return c->type == RAFT_PROMOTE && p != NULL && !raft_progress_is_caught_up(r, p);
}

static bool may_change_conf(const struct raft *r)
{
	return raft_has_committed_in_term(r) && r->conf_index <= r->commit;
}

enum raft_status raft_propose_conf_change(struct raft *r, const struct raft_event *event,
                                          struct raft_output *out)
{
	struct raft_conf next;
	struct err e;

	if (r->role != RAFT_LEADER)
		return RAFT_NOT_LEADER;
	if (r->transfer_to != 0)
		return RAFT_TRANSFERRING;
	if (!may_change_conf(r) || r->conf.joint)
		return RAFT_NOT_YET;
	if (conf_change(&r->conf, event->changes, event->count, &next, &e) < 0) {
		memcpy(r->why, e.msg, sizeof(r->why));
		out->why = r->why;
		return RAFT_INVALID;
	}
	for (size_t i = 0; i < event->count; i++)
		if (promotes_lagging_learner(r, &event->changes[i]))
			return RAFT_BEHIND;
	out->first = (struct raft_point){raft_log_last(&r->log) + 1, r->term};
	append_conf(r, &next);
	return RAFT_OK;
}

static void promote_caught_up_learner(struct raft *r)
{
	for (uint32_t i = 0; i < r->conf.count; i++) {
		const struct raft_member *m = &r->conf.member[i];
		struct raft_change change = {.type = RAFT_PROMOTE, .id = m->id};
		struct raft_conf next;
		struct err e;

		if (m->voter || !m->promote || r->peers[i] == NULL ||
		    !raft_progress_is_caught_up(r, r->peers[i]))
			continue;
		if (conf_change(&r->conf, &change, 1, &next, &e) == 0)
			append_conf(r, &next);
		return;
	}
}

void raft_advance_conf_change(struct raft *r)
{
	struct raft_conf next;

	if (!may_change_conf(r) || r->transfer_to != 0)
		return;
	if (r->conf.joint) {
		conf_leave_joint(&r->conf, &next);
		append_conf(r, &next);
	} else if (!raft_is_voter(r)) {
		raft_replicate_to_all(r);
		raft_hand_over_leadership(r);
	} else {
		promote_caught_up_learner(r);
	}
}

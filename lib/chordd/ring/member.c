/*
 * member: maintains the successors and the predecessor of a ring member.  A round is the operation
 * "stabilize", and the handling of CHORD_NOTIFY is the operation "rectify", in Zave, "How to Make
 * Chord Correct".
 *
 * A round has these steps:
 *
 * 1. Request the state of the first successor.  If it does not reply, drop it and try the next
 *    successor.
 * 2. Adopt that node and its successors as our successor list.
 * 3. If its predecessor lies between us and it, request that node's state and repeat step 2.
 * 4. Send CHORD_NOTIFY to the first successor, and ping our predecessor if it was silent.
 */
#include "chordd/ring/chord.h"

#include "chordd/ring/chord_impl.h"

void chord_start_request(struct chord *c, enum chord_pending pending, const struct chord_peer *peer,
                         struct chord_output *out)
{
	bool state = pending == CHORD_PENDING_JOIN || pending == CHORD_PENDING_STABILIZE;

	c->pending = pending;
	c->target_peer = *peer;
	c->pending_context = ++c->context;
	c->pending_deadline = c->now + c->cfg->timeout_ns;
	chord_emit_message(c, out, state ? CHORD_STATE : CHORD_PING, &c->target_peer)->context =
	    c->context;
}

/*
 * Ends the pending request.  If a candidate for predecessor notified us in the meantime, pings that
 * candidate next.
 */
static void finish_pending_request(struct chord *c, struct chord_output *out)
{
	c->pending = CHORD_IDLE;
	if (c->has_pred_candidate)
		chord_start_request(c, CHORD_PENDING_PING_CANDIDATE, &c->pred_candidate, out);
}

/*
 * Ends a stabilization round and schedules the next.  After a change the next round comes soon,
 * because changes tend to occur in bursts.  A predecessor that was silent for the whole round is
 * pinged.
 */
static void end_stabilize_round(struct chord *c, struct chord_output *out)
{
	bool pred_silent = c->has_pred && c->pred_last_seen < c->round_ended;

	c->interval = c->changed_since_round ? c->cfg->round_ns : 2 * c->interval;
	if (c->interval > c->cfg->round_max_ns)
		c->interval = c->cfg->round_max_ns;
	c->round_at =
	    chord_jittered_deadline(c, c->next_round_soon ? c->cfg->busy_ns : c->interval);
	c->round_ended = c->now;
	c->changed_since_round = false;
	c->next_round_soon = false;
	c->fingers_due = c->cfg->fingers_per_round;
	c->rounds++;
	if (pred_silent && !c->has_pred_candidate)
		chord_start_request(c, CHORD_PENDING_PING_PRED, &c->pred, out);
	else
		finish_pending_request(c, out);
}

/*
 * Notifies the first successor that we precede it, and ends the round.  This is done even if
 * nothing has changed, because a node learns its predecessor only from these notifications.
 */
static void notify_successor(struct chord *c, struct chord_output *out)
{
	chord_emit_message(c, out, CHORD_NOTIFY, &c->peers[0]);
	end_stabilize_round(c, out);
}

/*
 * Finds a replacement after all successors have died between two rounds: the closest node ahead
 * that we know.  Stabilization then follows predecessor pointers from there to the true successor.
 * Returns false if we know no other node.
 */
static bool find_fallback_successor(struct chord *c)
{
	const struct chord_peer *known = chord_known(c);
	const struct chord_peer *best = c->has_pred ? &c->pred : NULL;

	if (c->fingers > 0)
		best = &chord_fingers(c)[0];
	if (c->known > 0) {
		known += chord_count_peers_below(known, c->known, &c->me.id) % c->known;
		if (best == NULL || chord_between(&c->me.id, &known->id, &best->id))
			best = known;
	}
	if (best == NULL)
		return false;
	c->peers[0] = *best;
	c->successors = 1;
	chord_mark_neighbours_changed(c);
	return true;
}

/*
 * Requests the state of the first successor.  If no other node is known, this node continues alone
 * if the configuration allows that, and otherwise drops out of the ring.
 */
static void request_successor_state(struct chord *c, struct chord_output *out)
{
	c->probing_closer = false;
	if (c->successors > 0 || find_fallback_successor(c)) {
		chord_start_request(c, CHORD_PENDING_STABILIZE, &c->peers[0], out);
		return;
	}
	if (!c->cfg->allow_small_ring) {
		chord_reset_membership(c);
		return;
	}
	end_stabilize_round(c, out);
}

void chord_member_tick(struct chord *c, struct chord_output *out)
{
	c->steps = 0;
	request_successor_state(c, out);
}

void chord_member_timeout(struct chord *c, struct chord_output *out)
{
	enum chord_pending pending = c->pending;

	chord_remove_peer(c, &c->target_peer.id);
	if (pending == CHORD_PENDING_PING_CANDIDATE)
		c->has_pred_candidate = false;
	if (pending != CHORD_PENDING_STABILIZE)
		finish_pending_request(c, out);
	else if (c->probing_closer && c->successors > 0)
		notify_successor(c, out);
	else
		request_successor_state(c, out);
}

static void apply_successor_state(struct chord *c, const struct chord_message *m,
                                  struct chord_output *out)
{
	chord_adopt_successors(c, &c->target_peer, m->peers, m->count);
	if (m->has_pred && chord_between(&c->me.id, &m->pred.id, &c->target_peer.id)) {
		if (c->steps++ < CHORD_PRED_HOPS_MAX) {
			c->probing_closer = true;
			chord_start_request(c, CHORD_PENDING_STABILIZE, &m->pred, out);
			return;
		}
		c->next_round_soon = true;
	}
	notify_successor(c, out);
}

static void handle_busy_successor(struct chord *c, struct chord_output *out)
{
	if (c->probing_closer) {
		c->next_round_soon = true;
		notify_successor(c, out);
		return;
	}
	c->round_at = chord_jittered_deadline(c, c->cfg->busy_ns);
	finish_pending_request(c, out);
}

void chord_member_handle_reply(struct chord *c, const struct chord_message *m,
                               struct chord_output *out)
{
	struct chord_peer candidate = c->pred_candidate;

	if (m->type == CHORD_GONE) {
		chord_member_timeout(c, out);
		return;
	}
	if (c->pending == CHORD_PENDING_STABILIZE) {
		if (m->type == CHORD_STATE_REPLY)
			apply_successor_state(c, m, out);
		else if (m->type == CHORD_BUSY)
			handle_busy_successor(c, out);
		return;
	}
	if (m->type != CHORD_PONG)
		return;
	c->has_pred_candidate = false;
	if (c->pending == CHORD_PENDING_PING_CANDIDATE) {
		c->pending = CHORD_IDLE;
		chord_member_handle_notify(c, &candidate, out);
	} else {
		finish_pending_request(c, out);
	}
}

void chord_member_handle_notify(struct chord *c, const struct chord_peer *from,
                                struct chord_output *out)
{
	if (c->has_pred && chord_id_equal(&c->pred.id, &from->id))
		return;
	if (c->pending != CHORD_IDLE) {
		if (!c->has_pred_candidate ||
		    chord_between(&c->pred_candidate.id, &from->id, &c->me.id)) {
			c->pred_candidate = *from;
			c->has_pred_candidate = true;
		}
		return;
	}
	if (c->has_pred && !chord_between(&c->pred.id, &from->id, &c->me.id)) {
		/*
		 * The sender is further away than our predecessor, so it may replace the
		 * predecessor only if that has died.  Ping the predecessor to find out.
		 */
		c->pred_candidate = *from;
		c->has_pred_candidate = true;
		chord_start_request(c, CHORD_PENDING_PING_PRED, &c->pred, out);
		return;
	}
	if (c->has_pred)
		chord_emit_message(c, out, CHORD_STABILIZE_NOW, &c->pred);
	c->pred = *from;
	c->has_pred = true;
	c->pred_last_seen = c->now;
	chord_mark_neighbours_changed(c);
}

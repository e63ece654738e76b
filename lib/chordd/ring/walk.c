/*
 * walk: a simple iterative lookup that the core uses to join a ring and to refresh fingers.
 *
 * A walk keeps no alternative candidates.  It ends as soon as a node does not reply or does not
 * lead closer to the target, and a later walk tries again.  Lookups for clients use lookup.h, which
 * does route around failures.
 */
#include "chordd/ring/chord.h"

#include "chordd/ring/chord_impl.h"

static void send_walk_request(struct chord *c, const struct chord_peer *to,
                              enum chord_find_mode how, struct chord_output *out)
{
	struct chord_walk *w = &c->walk;
	struct chord_message *m;

	if (w->steps++ == CHORD_WALK_MAX || chord_id_equal(&to->id, &c->me.id)) {
		w->active = false;
		return;
	}
	w->at = *to;
	w->confirms = how == CHORD_FIND_CONFIRM;
	w->context = ++c->context;
	w->deadline = c->now + c->cfg->timeout_ns;
	m = chord_emit_message(c, out, CHORD_FIND, to);
	m->context = w->context;
	m->key = w->target;
	m->how = how;
}

/*
 * Ends the walk, and reports the dead node to the node that referred us to it, so that it stops
 * referring others.
 */
void chord_walk_timeout(struct chord *c, struct chord_output *out)
{
	struct chord_message *m;

	c->walk.active = false;
	if (c->walk.referrer.port != 0) {
		m = chord_emit_message(c, out, CHORD_DEAD, &c->walk.referrer);
		m->pred = c->walk.at;
		m->has_pred = true;
	}
	if (c->state == CHORD_MEMBER)
		chord_remove_peer(c, &c->walk.at.id);
}

/* ---- Joining. */

/*
 * Returns the first peer in the reply that is not this node, or NULL if there is none.  The ring
 * may still list this node from before a restart.
 */
static const struct chord_peer *first_peer_except_self(const struct chord *c,
                                                       const struct chord_message *m)
{
	for (size_t i = 0; i < m->count; i++)
		if (!chord_id_equal(&m->peers[i].id, &c->me.id))
			return &m->peers[i];
	return NULL;
}

void chord_join_tick(struct chord *c, struct chord_output *out)
{
	struct chord_peer seed = c->peers[c->seed++ % c->successors];

	c->steps = 0;
	c->round_at = chord_jittered_deadline(c, 2 * c->cfg->timeout_ns);
	c->walk = (struct chord_walk){.active = true, .target = c->me.id};
	send_walk_request(c, &seed, CHORD_FIND_ALL, out);
}

static void become_member(struct chord *c)
{
	c->state = CHORD_MEMBER;
	c->interval = c->cfg->round_ns;
	c->round_at = c->now;
}

/*
 * If the node that timed out was only a candidate for a closer successor, we keep the successor
 * that named it and complete the join.
 */
void chord_join_timeout(struct chord *c)
{
	c->pending = CHORD_IDLE;
	if (c->probing_closer)
		become_member(c);
}

/*
 * The first state reply replaces the seeds with our future successors.  If a node is busy after
 * that, the next attempt to join starts from those successors.
 */
void chord_join_handle_reply(struct chord *c, const struct chord_message *m,
                             struct chord_output *out)
{
	if (m->type == CHORD_GONE) {
		chord_join_timeout(c);
		return;
	}
	c->pending = CHORD_IDLE;
	if (m->type == CHORD_BUSY)
		c->round_at = chord_jittered_deadline(c, c->cfg->busy_ns);
	if (m->type != CHORD_STATE_REPLY)
		return;
	chord_adopt_successors(c, &c->target_peer, m->peers, m->count);
	c->probing_closer =
	    m->has_pred && chord_between(&c->me.id, &m->pred.id, &c->target_peer.id);
	if (c->probing_closer && c->steps++ < CHORD_PRED_HOPS_MAX)
		chord_start_request(c, CHORD_PENDING_JOIN, &m->pred, out);
	else
		become_member(c);
}

/* ---- Refreshing fingers. */

void chord_finger_tick(struct chord *c, struct chord_output *out)
{
	struct chord_message found = {.count = 0};
	struct chord_peer room[CHORD_PEERS_MAX];
	unsigned covered; /* Number of octaves that the successor list already covers. */

	c->fingers_due--;
	if (c->successors == 0 || c->cfg->fingers == 0)
		return;
	covered = chord_covered_octaves(c);
	if (c->octave < covered) { /* This also happens after c->octave has wrapped around to 0. */
		chord_clear_fingers(c, 0, covered);
		if (covered == CHORD_ID_BITS)
			return;
		c->octave = (uint8_t)covered;
	}
	c->walk = (struct chord_walk){.active = true, .octave = c->octave};
	c->walk.target = chord_id_add_pow2(&c->me.id, c->octave);
	c->octave++; /* Wraps around to 0 after the last octave. */
	chord_find_local(c, &c->walk.target, CHORD_FIND_OWNER, &found, room);
	if (found.found == CHORD_MINE) {
		chord_clear_fingers(c, c->walk.octave, c->walk.octave + 1);
		c->walk.active = false;
		return;
	}
	send_walk_request(c, &found.peers[0],
	                  found.found == CHORD_OWNER ? CHORD_FIND_CONFIRM : CHORD_FIND_OWNER, out);
}

/*
 * Ends a finger lookup that found `p`, the first node at or after the target.  `p` becomes the
 * finger of its own octave.  The octaves from the target's up to that one are empty, so their
 * fingers are removed.
 */
static void finish_finger_lookup(struct chord *c, const struct chord_peer *p)
{
	unsigned octave = chord_octave(&c->me.id, &p->id);
	bool beyond = chord_id_equal(&p->id, &c->me.id) || octave < c->walk.octave;

	c->walk.active = false;
	chord_clear_fingers(c, c->walk.octave, beyond ? CHORD_ID_BITS : octave);
	if (beyond) {
		c->octave = 0;
		return;
	}
	chord_set_finger(c, p);
	c->octave = (uint8_t)(octave + 1);
}

/*
 * Each reply must lead closer to the target, or the walk ends.  Routing replies approach the target
 * from before it, and replies to CHORD_FIND_CONFIRM approach it from after it.
 */
void chord_walk_handle_reply(struct chord *c, const struct chord_message *m,
                             struct chord_output *out)
{
	struct chord_walk *w = &c->walk;
	const struct chord_peer *next = m->count > 0 ? &m->peers[0] : NULL;
	struct chord_peer at = m->from;

	if (m->type == CHORD_GONE) {
		chord_walk_timeout(c, out);
		return;
	}
	if (m->type != CHORD_FIND_REPLY)
		return;
	w->referrer = at;
	if (c->state == CHORD_JOINING && (m->found == CHORD_MINE || m->found == CHORD_OWNER)) {
		w->active = false;
		if (m->found == CHORD_OWNER && first_peer_except_self(c, m) != NULL)
			at = *first_peer_except_self(c, m);
		c->probing_closer = false;
		chord_start_request(c, CHORD_PENDING_JOIN, &at, out);
		return;
	}
	if (m->found != CHORD_MINE && next == NULL) {
		w->active = false;
		return;
	}
	if (m->found == CHORD_MINE)
		finish_finger_lookup(c, &at);
	else if (m->found == CHORD_OWNER && chord_id_equal(&next->id, &c->me.id))
		finish_finger_lookup(c, &c->me);
	else if (m->found == CHORD_NEARER && !w->confirms &&
	         chord_between(&at.id, &next->id, &w->target))
		send_walk_request(
		    c, next, c->state == CHORD_JOINING ? CHORD_FIND_ALL : CHORD_FIND_OWNER, out);
	else if ((m->found == CHORD_OWNER && !w->confirms) ||
	         (m->found == CHORD_BEFORE && w->confirms &&
	          (chord_id_equal(&next->id, &w->target) ||
	           chord_between(&w->target, &next->id, &at.id))))
		send_walk_request(c, next, CHORD_FIND_CONFIRM, out);
	else
		w->active = false;
}

/*
 * chord: initializes a node, dispatches its events, and exposes its state.  chord.h has an overview
 * of the protocol.
 */
#include "chordd/ring/chord.h"

#include <assert.h>
#include <errno.h>

#include "chordd/ring/chord_impl.h"

void chord_defaults(struct chord_config *ret)
{
	*ret = (struct chord_config){
	    .successors = 8,
	    .fingers = 32,
	    .known = 1024,
	    .fingers_per_round = 1,
	    .round_ns = UINT64_C(200000000),
	    .round_max_ns = UINT64_C(1000000000),
	    .timeout_ns = UINT64_C(500000000),
	    .busy_ns = UINT64_C(20000000),
	};
}

size_t chord_size(const struct chord_config *cfg)
{
	size_t peers = (size_t)cfg->successors + cfg->fingers + cfg->known;
	size_t size = sizeof(struct chord) + peers * sizeof(struct chord_peer) +
	              cfg->known * sizeof(uint32_t);

	return (size + 7) / 8 * 8;
}

struct chord *chord_init(void *memory, const struct chord_config *cfg, const struct chord_peer *me,
                         uint64_t seed)
{
	struct chord *c = memory;

	assert(cfg->successors >= 1 && cfg->successors <= CHORD_PEERS_MAX);
	assert(cfg->fingers <= CHORD_FINGERS_MAX && cfg->known <= CHORD_KNOWN_MAX);
	assert(me->port != 0 && cfg->round_ns > 0 && cfg->round_ns <= cfg->round_max_ns);
	memset(c, 0, sizeof(*c));
	c->cfg = cfg;
	c->me = *me;
	c->random = seed;
	c->context = prng_next(&c->random);
	return c;
}

/* ---- Creating a ring. */

int chord_create_ring(struct chord *c, const struct chord_peer *members, size_t count, uint64_t now,
                      struct err *e)
{
	size_t at = count > 0 ? chord_count_peers_below(members, count, &c->me.id) % count : 0;

	if (count <= c->cfg->successors && !c->cfg->allow_small_ring)
		return err_set(e, EINVAL, "a ring must start with %d nodes, not %zu",
		               c->cfg->successors + 1, count);
	if (count == 0 || !chord_id_equal(&members[at].id, &c->me.id))
		return err_set(e, EINVAL, "this node is not in the list of the initial members");
	if (count > 1 && chord_id_equal(&members[(at + 1) % count].id, &c->me.id))
		return err_set(e, EINVAL, "two of the initial members have the same id");
	c->now = now;
	c->state = CHORD_MEMBER;
	c->interval = c->cfg->round_ns;
	c->round_at = chord_jittered_deadline(c, c->interval);
	if (count == 1)
		return 0;
	c->pred = members[(at + count - 1) % count];
	c->has_pred = true;
	c->pred_last_seen = now;
	while (c->successors < c->cfg->successors && c->successors < count - 1) {
		c->peers[c->successors] = members[(at + c->successors + 1) % count];
		c->successors++;
	}
	for (unsigned i = chord_covered_octaves(c); i < CHORD_ID_BITS && c->cfg->fingers > 0; i++) {
		struct chord_id target = chord_id_add_pow2(&c->me.id, i);
		const struct chord_peer *p =
		    &members[chord_count_peers_below(members, count, &target) % count];

		if (!chord_between(&c->me.id, &target, &p->id) && !chord_id_equal(&target, &p->id))
			/*
			 * The search wrapped around to this node or passed it, so there are no more
			 * fingers.
			 */
			break;
		chord_set_finger(c, p);
	}
	return 0;
}

/* ---- Events. */

uint64_t chord_jittered_deadline(struct chord *c, uint64_t ns)
{
	return c->now + ns / 2 + prng_below(&c->random, ns + 1);
}

struct chord_message *chord_emit_message(struct chord *c, struct chord_output *out,
                                         enum chord_message_type type, const struct chord_peer *to)
{
	struct chord_message *m = &out->messages[out->count++];

	assert(out->count <= CHORD_OUTPUT_MAX);
	*m = (struct chord_message){.type = type, .ring = c->cfg->ring, .from = c->me, .to = *to};
	if (c->state != CHORD_MEMBER)
		m->from.port = 0;
	return m;
}

void chord_reset_membership(struct chord *c)
{
	c->state = CHORD_OUTSIDE;
	c->pending = CHORD_IDLE;
	c->walk.active = false;
	c->has_pred = false;
	c->has_pred_candidate = false;
}

static void send_chord_reply(struct chord *c, const struct chord_message *m,
                             enum chord_message_type type, struct chord_output *out)
{
	struct chord_message *a = chord_emit_message(c, out, type, &m->from);

	a->context = m->context;
	if (type == CHORD_FIND_REPLY)
		chord_find_local(c, &m->key, m->how, a, out->room);
	if (type != CHORD_STATE_REPLY)
		return;
	a->has_pred = c->has_pred;
	a->pred = c->pred;
	a->peers = c->peers;
	a->count = c->successors;
}

/* Starts the next stabilization round now, or soon after the pending request has ended. */
static void stabilize_now(struct chord *c)
{
	if (c->pending == CHORD_IDLE)
		c->round_at = c->now;
	else
		c->next_round_soon = true;
}

/*
 * Handles a report that a node to which we referred another node is dead.  The report is trusted
 * only for the fingers and known nodes.  If it concerns the predecessor or first successor, we
 * start a round to check for ourselves.
 */
static void handle_dead_report(struct chord *c, const struct chord_id *id)
{
	if (c->has_pred && chord_id_equal(&c->pred.id, id))
		c->pred_last_seen = 0;
	if (c->pred_last_seen == 0 || (c->successors > 0 && chord_id_equal(&c->peers[0].id, id)))
		stabilize_now(c);
	chord_remove_hint(c, id);
}

static bool expects_chord_reply(enum chord_message_type type)
{
	return type == CHORD_PING || type == CHORD_STATE || type == CHORD_FIND;
}

/*
 * Handles a request or notification, that is, any message other than a reply.  The node is a
 * member.
 */
static void handle_chord_request(struct chord *c, const struct chord_message *m,
                                 struct chord_output *out)
{
	switch (m->type) {
	case CHORD_PING:
		send_chord_reply(c, m, CHORD_PONG, out);
		break;
	case CHORD_STATE:
		send_chord_reply(c, m, c->pending == CHORD_IDLE ? CHORD_STATE_REPLY : CHORD_BUSY,
		                 out);
		break;
	case CHORD_FIND:
		send_chord_reply(c, m, CHORD_FIND_REPLY, out);
		break;
	case CHORD_NOTIFY:
		if (m->from.port != 0)
			chord_member_handle_notify(c, &m->from, out);
		break;
	case CHORD_STABILIZE_NOW:
		if (c->successors > 0 && chord_id_equal(&c->peers[0].id, &m->from.id))
			stabilize_now(c);
		break;
	case CHORD_DEAD:
		handle_dead_report(c, &m->pred.id);
		break;
	case CHORD_LEAVE:
		chord_remove_peer(c, &m->from.id);
		stabilize_now(c);
		break;
	default:
		break;
	}
}

static void dispatch_chord_message(struct chord *c, const struct chord_message *m,
                                   struct chord_output *out)
{
	static const struct chord_id any_node;
	bool for_us = chord_id_equal(&m->to.id, &c->me.id) ||
	              (m->type == CHORD_FIND && chord_id_equal(&m->to.id, &any_node));
	bool is_own = chord_id_equal(&m->from.id, &c->me.id);

	/*
	 * A node accepts only CHORD_DEAD from itself: its own lookups report dead nodes in this
	 * way.
	 */
	if (m->ring != c->cfg->ring || (is_own && m->type != CHORD_DEAD))
		return;
	if (expects_chord_reply(m->type) && (c->state != CHORD_MEMBER || !for_us)) {
		send_chord_reply(c, m, CHORD_GONE, out);
		return;
	}
	if (!for_us)
		return;
	if (m->from.port != 0 && !is_own) {
		if (c->has_pred && chord_id_equal(&c->pred.id, &m->from.id))
			c->pred_last_seen = c->now;
		if (c->state == CHORD_MEMBER)
			chord_add_known(c, &m->from);
	}
	if (c->pending != CHORD_IDLE && m->context == c->pending_context) {
		if (c->pending == CHORD_PENDING_JOIN)
			chord_join_handle_reply(c, m, out);
		else
			chord_member_handle_reply(c, m, out);
	} else if (c->walk.active && m->context == c->walk.context) {
		chord_walk_handle_reply(c, m, out);
	} else if (c->state == CHORD_MEMBER) {
		handle_chord_request(c, m, out);
	}
}

static void expire_pending_request(struct chord *c, struct chord_output *out)
{
	if (c->pending == CHORD_PENDING_JOIN)
		chord_join_timeout(c);
	else
		chord_member_timeout(c, out);
}

/*
 * Performs one action that is due.  If more are due, chord_deadline() makes the caller tick again
 * at once.
 */
static void run_due_chord_action(struct chord *c, struct chord_output *out)
{
	if (c->pending != CHORD_IDLE && c->now >= c->pending_deadline)
		expire_pending_request(c, out);
	else if (c->walk.active && c->now >= c->walk.deadline)
		chord_walk_timeout(c, out);
	else if (c->state == CHORD_MEMBER && c->pending == CHORD_IDLE && c->now >= c->round_at)
		chord_member_tick(c, out);
	else if (c->state == CHORD_MEMBER && !c->walk.active && c->fingers_due > 0)
		chord_finger_tick(c, out);
	else if (c->state == CHORD_JOINING && c->pending == CHORD_IDLE && !c->walk.active &&
	         c->now >= c->round_at)
		chord_join_tick(c, out);
}

/*
 * Starts joining a ring through the seeds in the event.  All nodes may be given the same seed list,
 * so this node skips its own entry.
 */
static void start_joining(struct chord *c, const struct chord_event *event)
{
	uint16_t count = 0;

	if (c->state == CHORD_MEMBER)
		return;
	for (size_t i = 0; i < event->count && count < c->cfg->successors; i++)
		if (!chord_id_equal(&event->peers[i].id, &c->me.id))
			c->peers[count++] = event->peers[i];
	if (count == 0)
		return;
	chord_reset_membership(c);
	c->successors = count;
	c->fingers = 0;
	c->seed = (uint16_t)prng_below(&c->random, count);
	c->state = CHORD_JOINING;
	c->round_at = c->now;
}

static void handle_quit_event(struct chord *c, struct chord_output *out)
{
	if (c->state == CHORD_MEMBER && c->successors > 0)
		chord_emit_message(c, out, CHORD_LEAVE, &c->peers[0]);
	if (c->state == CHORD_MEMBER && c->has_pred)
		chord_emit_message(c, out, CHORD_LEAVE, &c->pred);
	chord_reset_membership(c);
}

static void handle_unreachable_peer(struct chord *c, const struct chord_id *id,
                                    struct chord_output *out)
{
	if (c->pending != CHORD_IDLE && chord_id_equal(&c->target_peer.id, id))
		expire_pending_request(c, out);
	if (c->walk.active && chord_id_equal(&c->walk.at.id, id))
		chord_walk_timeout(c, out);
}

void chord_step(struct chord *c, const struct chord_event *event, struct chord_output *out)
{
	enum chord_state state = c->state;

	out->count = 0;
	if (event->now > c->now)
		c->now = event->now;
	c->changed = false;
	switch (event->type) {
	case CHORD_TICK:
		run_due_chord_action(c, out);
		break;
	case CHORD_RECEIVE:
		dispatch_chord_message(c, event->message, out);
		break;
	case CHORD_JOIN:
		start_joining(c, event);
		break;
	case CHORD_QUIT:
		handle_quit_event(c, out);
		break;
	case CHORD_UNREACHABLE:
		handle_unreachable_peer(c, &event->peers[0].id, out);
		break;
	}
	out->changed = c->changed || state != c->state;
}

uint64_t chord_deadline(const struct chord *c)
{
	uint64_t at = c->pending != CHORD_IDLE ? c->pending_deadline : c->round_at;

	if (c->state == CHORD_OUTSIDE)
		return UINT64_MAX;
	if (c->walk.active)
		return c->walk.deadline < at ||
		               (c->state == CHORD_JOINING && c->pending == CHORD_IDLE)
		           ? c->walk.deadline
		           : at;
	return c->state == CHORD_MEMBER && c->fingers_due > 0 ? c->now : at;
}

struct chord_view chord_get_view(const struct chord *c)
{
	return (struct chord_view){
	    .state = c->state,
	    .me = &c->me,
	    .pred = c->has_pred ? &c->pred : NULL,
	    .successors = c->peers,
	    .successor_count = c->state == CHORD_MEMBER ? c->successors : 0,
	    .fingers = chord_fingers(c),
	    .finger_count = c->fingers,
	    .known_count = c->known,
	    .pending = c->pending,
	    .target_peer = &c->target_peer,
	    .pred_candidate = c->has_pred_candidate ? &c->pred_candidate : NULL,
	    .probing_closer = c->probing_closer,
	    .pred_silent = c->has_pred && c->pred_last_seen < c->round_ended,
	    .walk_peer = c->walk.active ? &c->walk.at : NULL,
	    .rounds = c->rounds,
	};
}

/* model_state: the transitions of the model checker, and the properties that it checks. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "model.h"

#define NO_NODE 255

/*
 * Limits for the liveness check: the ring must be correct after ROUNDS rounds of every node, and
 * within EVENTS_MAX events.
 */
#define ROUNDS     12
#define EVENTS_MAX 10000

static struct chord *get_model_node(const struct model_state *s, unsigned i)
{
	return (struct chord *)(void *)(uintptr_t)s->node[i];
}

static uint8_t model_node_number(const struct chord_peer *p)
{
	return p->ip[15];
}

static bool is_live_model_member(const struct model_state *s, unsigned i)
{
	if (s->dead[i] || !s->began[i])
		return false;
	return chord_get_view(get_model_node(s, i)).state == CHORD_MEMBER;
}

void ring_model_begin(struct ring_model *m, struct model_state *s)
{
	struct err e;

	memset(s, 0, sizeof(*s));
	chord_defaults(&m->cfg);
	m->cfg.successors = MODEL_SUCCESSORS;
	m->cfg.fingers = m->cfg.known = m->cfg.fingers_per_round = 0;
	m->cfg.allow_small_ring = m->begin <= MODEL_SUCCESSORS;
	assert(chord_size(&m->cfg) <= MODEL_NODE_BYTES);
	s->deaths = (uint8_t)m->deaths;
	/* Choose the ids so that the joining nodes fall between the initial members. */
	for (unsigned i = 0; i < m->n; i++)
		m->peer[i] = (struct chord_peer){
		    .id = {{i < m->begin ? 100 * (i + 1) : 100 * (i - m->begin) + 150}},
		    .ip = {[15] = (unsigned char)i},
		    .port = 1,
		};
	for (unsigned i = 0; i < m->n; i++) {
		chord_init(s->node[i], &m->cfg, &m->peer[i], i);
		s->began[i] = i < m->begin;
		if (i < m->begin &&
		    chord_create_ring(get_model_node(s, i), m->peer, m->begin, 1, &e) < 0)
			abort(); /* Cannot fail: the configuration allows a ring of this size. */
	}
}

/* ---- Messages. */

static void queue_model_message(struct model_state *s, const struct chord_message *msg)
{
	struct model_message *l = &s->message[s->message_count++];

	assert(s->message_count <= MODEL_MESSAGES_MAX && msg->count <= sizeof(l->peers));
	*l = (struct model_message){
	    .type = (uint8_t)msg->type,
	    .from = model_node_number(&msg->from),
	    .to = model_node_number(&msg->to),
	    .how = (uint8_t)msg->how,
	    .found = (uint8_t)msg->found,
	    .pred = msg->has_pred ? model_node_number(&msg->pred) : NO_NODE,
	    .count = (uint8_t)msg->count,
	    .member = msg->from.port != 0,
	    .context = msg->context,
	};
	for (size_t i = 0; i < msg->count; i++)
		l->peers[i] = model_node_number(&msg->peers[i]);
}

static void step_model_node(struct model_state *s, unsigned node_index, const struct chord_event *e)
{
	struct chord_output out;

	chord_step(get_model_node(s, node_index), e, &out);
	for (size_t i = 0; i < out.count; i++)
		queue_model_message(s, &out.messages[i]);
}

static void deliver_model_message(const struct ring_model *m, struct model_state *s, unsigned which)
{
	struct model_message l = s->message[which];
	struct chord_peer peers[sizeof(l.peers)];
	struct chord_message msg = {.type = l.type,
	                            .from = m->peer[l.from],
	                            .to = m->peer[l.to],
	                            .context = l.context,
	                            .how = l.how,
	                            .found = l.found,
	                            .peers = peers,
	                            .count = l.count};
	struct chord_event e = {.type = CHORD_RECEIVE, .message = &msg};

	memmove(&s->message[which], &s->message[which + 1],
	        (--s->message_count - which) * sizeof(s->message[0]));
	if (s->dead[l.to])
		return;
	msg.from.port = l.member;
	/* Only joining nodes send lookups in the model, and they look up their own id. */
	msg.key = m->peer[l.from].id;
	if (l.pred != NO_NODE) {
		msg.has_pred = true;
		msg.pred = m->peer[l.pred];
	}
	for (unsigned i = 0; i < l.count; i++)
		peers[i] = m->peer[l.peers[i]];
	step_model_node(s, l.to, &e);
}

/* ---- Events.  Each node has its own clock, which advances only to its deadlines. */

static void tick_model_node(struct model_state *s, unsigned node_index)
{
	struct chord_event e = {.type = CHORD_TICK,
	                        .now = chord_deadline(get_model_node(s, node_index))};

	step_model_node(s, node_index, &e);
}

static void join_model_node(const struct ring_model *m, struct model_state *s, unsigned node_index)
{
	struct chord_peer seeds[MODEL_SUCCESSORS];
	struct chord_event e = {.type = CHORD_JOIN, .peers = seeds};

	for (unsigned i = 0; i < m->n && e.count < MODEL_SUCCESSORS; i++)
		if (is_live_model_member(s, i))
			seeds[e.count++] = m->peer[i];
	s->began[node_index] = true;
	step_model_node(s, node_index, &e);
}

void ring_model_apply_event(const struct ring_model *m, struct model_state *s, struct model_event e)
{
	switch (e.type) {
	case MODEL_ARRIVES:
		deliver_model_message(m, s, e.message);
		break;
	case MODEL_JOINS:
		join_model_node(m, s, e.node);
		break;
	case MODEL_DIES:
		s->dead[e.node] = true;
		s->deaths--;
		break;
	case MODEL_ROUND:
	case MODEL_TIMES_OUT:
		tick_model_node(s, e.node);
		break;
	}
}

/*
 * Returns true if a message to the node is in flight or, unless `only_to` is set, a message from
 * it.
 */
static bool has_messages_in_flight(const struct model_state *s, unsigned node_index, bool only_to)
{
	for (unsigned i = 0; i < s->message_count; i++)
		if (s->message[i].to == node_index ||
		    (!only_to && s->message[i].from == node_index))
			return true;
	return false;
}

/*
 * Returns true if the node is allowed to die.  Zave's proof assumes that a failure never removes a
 * member's last live successor, and never leaves too few principal members.
 */
static bool may_model_node_die(const struct ring_model *m, const struct model_state *s,
                               unsigned node_index)
{
	struct model_state after = *s;

	after.dead[node_index] = true;
	return s->deaths > 0 && is_live_model_member(s, node_index) &&
	       ring_model_check_safety(m, &after) == NULL;
}

unsigned ring_model_list_events(const struct ring_model *m, const struct model_state *s,
                                struct model_event ret[MODEL_CHOICES_MAX])
{
	unsigned count = 0;

	for (uint8_t i = 0; i < s->message_count; i++)
		ret[count++] = (struct model_event){MODEL_ARRIVES, s->message[i].to, i};
	for (uint8_t i = 0; i < (uint8_t)m->n; i++) {
		const struct chord_view v = chord_get_view(get_model_node(s, i));

		if (s->dead[i])
			continue;
		if (!s->began[i]) {
			ret[count++] = (struct model_event){MODEL_JOINS, i, 0};
			continue;
		}
		/*
		 * The model assumes that only requests to dead nodes time out, and that a node's
		 * messages arrive before its next round.
		 */
		if (v.pending != CHORD_IDLE || v.walk_peer != NULL) {
			const struct chord_peer *queried =
			    v.pending != CHORD_IDLE ? v.target_peer : v.walk_peer;

			if (s->dead[model_node_number(queried)] &&
			    !has_messages_in_flight(s, i, true) &&
			    !has_messages_in_flight(s, model_node_number(queried), true))
				ret[count++] = (struct model_event){MODEL_TIMES_OUT, i, 0};
		} else if (!has_messages_in_flight(s, i, false)) {
			ret[count++] = (struct model_event){MODEL_ROUND, i, 0};
		}
		if (may_model_node_die(m, s, i))
			ret[count++] = (struct model_event){MODEL_DIES, i, 0};
	}
	assert(count <= MODEL_CHOICES_MAX);
	return count;
}

void ring_model_describe(const struct model_state *s, struct model_event e, char text[80])
{
	static const char *const what[] = {"begins a round", "", "gives up waiting", "joins",
	                                   "dies"};
	const struct model_message *l = &s->message[e.message];

	if (e.type == MODEL_ARRIVES)
		(void)snprintf(text, 80, "%s from %u reaches %u%s", chord_message_name(l->type),
		               l->from, l->to, s->dead[l->to] ? ", which is dead" : "");
	else
		(void)snprintf(text, 80, "%u %s", e.node, what[e.type]);
}

/* ---- Hashing and checking states. */

static uint64_t mix_state_hash(uint64_t h, uint64_t v)
{
	h = (h ^ v) * 0x9e3779b97f4a7c15u;
	return h ^ h >> 29;
}

uint64_t ring_model_hash(const struct ring_model *m, const struct model_state *s)
{
	uint64_t h = s->deaths;
	uint64_t messages_hash = 0;

	for (unsigned i = 0; i < m->n; i++) {
		const struct chord_view v = chord_get_view(get_model_node(s, i));

		h = mix_state_hash(h, (uint64_t)s->dead[i] << 1 | s->began[i]);
		if (s->dead[i] || !s->began[i])
			continue;
		h = mix_state_hash(h, (uint64_t)v.state << 24 | v.pending << 16 |
		                          v.probing_closer << 8 | v.pred_silent);
		h = mix_state_hash(h, v.pred != NULL ? model_node_number(v.pred) : NO_NODE);
		h = mix_state_hash(h, v.pred_candidate != NULL ? model_node_number(v.pred_candidate)
		                                               : NO_NODE);
		h = mix_state_hash(h, v.pending != CHORD_IDLE ? model_node_number(v.target_peer)
		                                              : NO_NODE);
		h = mix_state_hash(h,
		                   v.walk_peer != NULL ? model_node_number(v.walk_peer) : NO_NODE);
		for (size_t j = 0; j < v.successor_count; j++)
			h = mix_state_hash(h, model_node_number(&v.successors[j]));
	}
	/* Add up the hashes of the messages, so that their order does not matter. */
	for (unsigned i = 0; i < s->message_count; i++) {
		struct model_message l = s->message[i];
		uint64_t one = mix_state_hash(l.type, (uint64_t)l.from << 32 | l.to << 16 | l.pred);

		for (unsigned j = 0; j < l.count; j++)
			one = mix_state_hash(one, l.peers[j]);
		messages_hash +=
		    mix_state_hash(one, (uint64_t)l.how << 16 | l.found << 8 | l.count);
	}
	return mix_state_hash(h, messages_hash);
}

/*
 * Returns true if the node is a principal in Zave's sense: no member skips it in the list that
 * consists of that member and its successors.
 */
static bool is_principal(const struct ring_model *m, const struct model_state *s,
                         unsigned node_index)
{
	for (unsigned i = 0; i < m->n; i++) {
		const struct chord_id *before = &m->peer[i].id;
		const struct chord_view v = chord_get_view(get_model_node(s, i));

		if (!is_live_model_member(s, i))
			continue;
		for (size_t j = 0; j < v.successor_count; j++) {
			if (chord_between(before, &m->peer[node_index].id, &v.successors[j].id))
				return false;
			before = &v.successors[j].id;
		}
	}
	return true;
}

const char *ring_model_check_safety(const struct ring_model *m, const struct model_state *s)
{
	unsigned principals = 0;

	for (unsigned i = 0; i < m->n; i++) {
		const struct chord_view v = chord_get_view(get_model_node(s, i));
		bool alive = false;

		if (!is_live_model_member(s, i))
			continue;
		principals += is_principal(m, s, i);
		for (size_t j = 0; j < v.successor_count; j++)
			alive |= is_live_model_member(s, model_node_number(&v.successors[j]));
		if (!alive)
			return "a member has no live successor";
	}
	return principals > MODEL_SUCCESSORS
	           ? NULL
	           : "too few members remain that no successor list skips";
}

/*
 * Checks that every live node has become a member and has the correct first successor and
 * predecessor.  Returns a description of the violation, or NULL.
 */
static const char *check_ring_is_ideal(const struct ring_model *m, const struct model_state *s)
{
	for (unsigned i = 0; i < m->n; i++) {
		unsigned next = i;
		struct chord_view v;

		if (s->dead[i] || !s->began[i])
			continue;
		if (!is_live_model_member(s, i))
			return "a node never becomes a member";
		for (unsigned j = 0; j < m->n; j++)
			if (is_live_model_member(s, j) &&
			    chord_between(&m->peer[i].id, &m->peer[j].id, &m->peer[next].id))
				next = j;
		v = chord_get_view(get_model_node(s, i));
		if (next != i &&
		    (v.successor_count == 0 || model_node_number(&v.successors[0]) != next))
			return "a member never has the right successor";
		v = chord_get_view(get_model_node(s, next));
		if (next != i && (v.pred == NULL || model_node_number(v.pred) != i))
			return "a member never has the right predecessor";
	}
	return NULL;
}

/*
 * Runs the ring without further joins or failures: all messages arrive, requests to dead nodes time
 * out, and the nodes stabilize in turn.
 */
const char *ring_model_check_liveness(const struct ring_model *m, const struct model_state *s)
{
	struct model_state end = *s;
	struct model_event events[MODEL_CHOICES_MAX];
	unsigned happened = 0;

	end.deaths = 0;
	for (unsigned round = 0; round < ROUNDS * m->n;) {
		unsigned count = ring_model_list_events(m, &end, events);
		unsigned i = 0;

		/*
		 * Deliver messages first, then expire requests to dead nodes, and only then start a
		 * round on the next node.
		 */
		while (i < count && events[i].type != MODEL_ARRIVES &&
		       events[i].type != MODEL_TIMES_OUT)
			i++;
		if (i == count) {
			uint8_t node_index = (uint8_t)(round++ % m->n);

			for (i = 0; i < count; i++)
				if (events[i].type == MODEL_ROUND && events[i].node == node_index)
					break;
			if (i == count)
				continue;
		}
		if (++happened == EVENTS_MAX)
			return "the ring never becomes stable";
		ring_model_apply_event(m, &end, events[i]);
	}
	return check_ring_is_ideal(m, &end);
}

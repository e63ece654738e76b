#include "clock.h"

#include <math.h>
#include <stdlib.h>

#include "tool/tool.h"

#define SEARCHES 4096

/*
 * The context of a lookup's request has the highest bit set, and the lookup's number from bit 32
 * upwards.  The low bits count the lookup's requests.
 */
#define SEARCH_BIT   (UINT64_C(1) << 63)
#define SEARCH_SHIFT 32

void sim_clock_init(struct sim_clock *c, struct ring_world *w, double latency_ms, uint64_t seed)
{
	*c = (struct sim_clock){.w = w, .latency_ms = latency_ms, .random = seed};
	c->slots = tool_alloc(CLOCK_SLOTS, sizeof(c->slots[0]));
	c->event_capacity = 4 * w->room + 1024;
	c->events = tool_alloc(c->event_capacity, sizeof(c->events[0]));
	c->event_count = 1; /* Index 0 is reserved to mark the end of a list. */
	c->packet_capacity = w->room + 1024;
	c->packets = tool_alloc(c->packet_capacity, sizeof(c->packets[0]));
	c->free_packets = tool_alloc(c->packet_capacity, sizeof(c->free_packets[0]));
	c->lookups = tool_alloc(SEARCHES, sizeof(c->lookups[0]));
	c->armed_ms = tool_alloc(w->room, sizeof(c->armed_ms[0]));
	c->since_ms = tool_alloc(w->room, sizeof(c->since_ms[0]));
	c->gone_ms = tool_alloc(w->room, sizeof(c->gone_ms[0]));
	for (uint32_t i = 0; i < w->room; i++) {
		c->since_ms[i] = i < w->count ? 0 : UINT64_MAX;
		c->armed_ms[i] = c->gone_ms[i] = UINT64_MAX;
	}
	for (uint32_t i = 0; i < w->count; i++)
		sim_clock_schedule(c, 0, SIM_EVENT_TICK, i);
}

void sim_clock_done(struct sim_clock *c)
{
	free(c->slots);
	free(c->events);
	free(c->packets);
	free(c->free_packets);
	free(c->lookups);
	free(c->armed_ms);
	free(c->since_ms);
	free(c->gone_ms);
}

/* ---- Scheduling. */

void sim_clock_schedule(struct sim_clock *c, uint64_t ms, uint8_t kind, uint32_t subject)
{
	uint32_t i = c->free_event;
	struct slot *s;

	if (ms < c->now_ms)
		ms = c->now_ms;
	if (ms >= c->now_ms + CLOCK_SLOTS)
		ms = c->now_ms + CLOCK_SLOTS - 1;
	s = &c->slots[ms % CLOCK_SLOTS];
	if (i != 0)
		c->free_event = c->events[i].next;
	else if ((i = c->event_count++) == c->event_capacity)
		tool_dief(TOOL_INTERNAL, "too many simulated events at once");
	c->events[i] = (struct sim_event){0, kind, subject};
	if (s->first == 0)
		s->first = i;
	else
		c->events[s->last].next = i;
	s->last = i;
}

uint64_t sim_clock_random_delay_ms(struct sim_clock *c, double per_second)
{
	double u = ((double)(prng_next(&c->random) >> 11) + 1) / 9007199254740992.0;

	return (uint64_t)(-log(u) * 1000 / per_second);
}

static void send_delayed_packet(struct sim_clock *c, const struct chord_message *m)
{
	uint64_t takes = 1 + sim_clock_random_delay_ms(c, 1000 / c->latency_ms);
	struct sim_ring_message *l;
	uint32_t i;

	if (c->free_packet_count > 0)
		i = c->free_packets[--c->free_packet_count];
	else if ((i = c->packet_count++) == c->packet_capacity)
		tool_dief(TOOL_INTERNAL, "too many messages at a time");
	l = &c->packets[i];
	l->message = *m;
	for (size_t n = 0; n < m->count; n++)
		l->peers[n] = m->peers[n];
	c->messages++;
	sim_clock_schedule(c, c->now_ms + takes, SIM_EVENT_MESSAGE, i);
}

/* Schedules a tick for the node's next deadline, unless an earlier tick is already scheduled. */
static void schedule_sim_node_tick(struct sim_clock *c, uint32_t node)
{
	uint64_t at = chord_deadline(world_node(c->w, node));

	if (at == UINT64_MAX)
		return;
	at = (at + CLOCK_MS - 1) / CLOCK_MS;
	if (at < c->now_ms)
		at = c->now_ms;
	if (at >= c->now_ms + CLOCK_SLOTS)
		at = c->now_ms + CLOCK_SLOTS - 1;
	if (at >= c->armed_ms[node])
		return;
	c->armed_ms[node] = at;
	sim_clock_schedule(c, at, SIM_EVENT_TICK, node);
}

static void step_sim_ring_node(struct sim_clock *c, uint32_t node, struct chord_event *e)
{
	struct chord *n = world_node(c->w, node);
	struct chord_output out;

	e->now = c->now_ms * CLOCK_MS;
	chord_step(n, e, &out);
	for (size_t i = 0; i < out.count; i++)
		send_delayed_packet(c, &out.messages[i]);
	if (out.changed && c->since_ms[node] == UINT64_MAX) {
		const struct chord_view v = chord_get_view(n);

		if (v.state == CHORD_MEMBER && v.pred != NULL) {
			c->since_ms[node] = c->now_ms;
			world_add_member(c->w, node);
		}
	}
	schedule_sim_node_tick(c, node);
}

/* ---- Lookups. */

/*
 * Sends the messages of lookup number i and schedules its timeout.  Returns true if the lookup has
 * finished.
 */
static bool advance_sim_lookup(struct sim_clock *c, uint32_t i, struct chord_lookup_output *out)
{
	struct chord_lookup *l = &c->lookups[i].l;

	for (;;) {
		for (size_t j = 0; j < out->count; j++)
			send_delayed_packet(c, &out->messages[j]);
		if (l->state != CHORD_LOOKUP_NEEDS_START)
			break;
		chord_lookup_start_at(l, world_node(c->w, world_node_number(&l->from)),
		                      c->now_ms * CLOCK_MS, out);
	}
	if (l->state == CHORD_LOOKUP_RUNNING)
		sim_clock_schedule(c, l->deadline / CLOCK_MS, SIM_EVENT_LOOKUP_TIMEOUT, i);
	return l->state != CHORD_LOOKUP_RUNNING;
}

void sim_clock_start_lookup(struct sim_clock *c, uint32_t from, const struct chord_id *key)
{
	struct chord_lookup_output out = {.count = 0};
	uint32_t i = 0;

	while (c->lookups[i].used)
		if (++i == SEARCHES)
			tool_dief(TOOL_INTERNAL, "too many lookups at a time");
	c->lookups[i].used = true;
	c->lookups[i].began_ms = c->now_ms;
	chord_lookup_init(&c->lookups[i].l, &c->w->lookup, &c->w->peers[from], key,
	                  SEARCH_BIT | (uint64_t)i << SEARCH_SHIFT |
	                      (prng_next(&c->random) & 0xffffff));
	if (advance_sim_lookup(c, i, &out))
		sim_clock_schedule(c, c->now_ms, SIM_EVENT_LOOKUP_DONE, i);
}

/*
 * Handles a timeout event of lookup number i, and returns true if that finishes the lookup.  The
 * event may be outdated, because the deadline may have moved or the slot may have been reused.
 */
static bool handle_sim_lookup_timeout(struct sim_clock *c, uint32_t i)
{
	struct chord_lookup *l = &c->lookups[i].l;
	struct chord_lookup_output out;

	if (!c->lookups[i].used || l->state != CHORD_LOOKUP_RUNNING ||
	    l->deadline > c->now_ms * CLOCK_MS)
		return false;
	chord_lookup_tick(l, c->now_ms * CLOCK_MS, false, &out);
	return advance_sim_lookup(c, i, &out);
}

/*
 * Delivers message number i.  Returns the number of the lookup that this message finishes, or
 * UINT32_MAX.
 */
static uint32_t deliver_delayed_packet(struct sim_clock *c, uint32_t i)
{
	struct sim_ring_message *l = &c->packets[i];
	struct chord_event e = {.type = CHORD_RECEIVE, .message = &l->message};
	uint32_t to = world_node_number(&l->message.to);
	uint32_t search = (uint32_t)(l->message.context >> SEARCH_SHIFT) & ~(1u << 31);
	struct chord_lookup_output out;

	/* Freeing the slot early is safe: nothing is sent until the message has been read. */
	c->free_packets[c->free_packet_count++] = i;
	l->message.peers = l->peers;
	if (c->w->dead[to])
		return UINT32_MAX;
	if (l->message.context & SEARCH_BIT && search < SEARCHES &&
	    (l->message.type == CHORD_FIND_REPLY || l->message.type == CHORD_GONE) &&
	    c->lookups[search].used && c->lookups[search].l.context == l->message.context) {
		chord_lookup_receive(&c->lookups[search].l, c->now_ms * CLOCK_MS, &l->message,
		                     &out);
		return advance_sim_lookup(c, search, &out) ? search : UINT32_MAX;
	}
	step_sim_ring_node(c, to, &e);
	return UINT32_MAX;
}

static void tick_sim_ring_node(struct sim_clock *c, uint32_t node)
{
	struct chord_event e = {.type = CHORD_TICK};

	if (c->w->dead[node] || (c->armed_ms[node] != c->now_ms && c->armed_ms[node] != UINT64_MAX))
		return;
	c->armed_ms[node] = UINT64_MAX;
	if (chord_deadline(world_node(c->w, node)) > c->now_ms * CLOCK_MS)
		schedule_sim_node_tick(c, node);
	else
		step_sim_ring_node(c, node, &e);
}

bool sim_clock_next_event(struct sim_clock *c, uint64_t until_ms, struct sim_event *ret)
{
	while (c->now_ms < until_ms) {
		struct slot *s = &c->slots[c->now_ms % CLOCK_SLOTS];
		uint32_t i = s->first;

		if (i == 0) {
			c->now_ms++;
			continue;
		}
		*ret = c->events[i];
		s->first = ret->next;
		c->events[i].next = c->free_event;
		c->free_event = i;
		if (ret->kind == SIM_EVENT_TICK) {
			tick_sim_ring_node(c, ret->subject);
		} else if (ret->kind == SIM_EVENT_MESSAGE) {
			ret->subject = deliver_delayed_packet(c, ret->subject);
			ret->kind = SIM_EVENT_LOOKUP_DONE;
			if (ret->subject != UINT32_MAX)
				return true;
		} else if (ret->kind == SIM_EVENT_LOOKUP_TIMEOUT) {
			ret->kind = SIM_EVENT_LOOKUP_DONE;
			if (handle_sim_lookup_timeout(c, ret->subject))
				return true;
		} else {
			return true;
		}
	}
	return false;
}

/* ---- Joining and leaving. */

void sim_clock_join_node(struct sim_clock *c)
{
	uint32_t node = world_add_node(c->w);
	struct chord_peer seeds[4];
	struct chord_event e = {.type = CHORD_JOIN, .peers = seeds, .count = 4};

	for (int i = 0; i < 4; i++)
		seeds[i] = c->w->peers[c->w->ring[prng_below(&c->random, c->w->ring_count)]];
	step_sim_ring_node(c, node, &e);
}

void sim_clock_remove_node(struct sim_clock *c, uint32_t node, bool graceful)
{
	struct chord_event e = {.type = CHORD_QUIT};

	if (graceful)
		step_sim_ring_node(c, node, &e);
	c->w->dead[node] = true;
	c->gone_ms[node] = c->now_ms;
	world_remove_member(c->w, node);
}

bool sim_clock_is_wrong_owner(const struct sim_clock *c, const struct chord_id *key, uint32_t node,
                              uint64_t began_ms)
{
	const struct chord_id *id = &c->w->peers[node].id;
	uint32_t at = world_owner_index(c->w, key);

	if (c->gone_ms[node] < began_ms)
		return true;
	for (uint32_t i = 0; i < c->w->ring_count; i++) {
		uint32_t other = c->w->ring[(at + i) % c->w->ring_count];
		const struct chord_id *nearer = &c->w->peers[other].id;

		if (other == node ||
		    !(chord_id_equal(nearer, key) || chord_between(key, nearer, id)))
			return false;
		if (c->since_ms[other] < began_ms)
			return true;
	}
	return false;
}

#include "world.h"

#include <stdlib.h>
#include <string.h>

#include "tool/tool.h"

/* Maximum number of bytes to prefetch.  A request touches mostly this first part of a node. */
#define PREFETCH_MAX 1536

struct chord_id world_random_id(uint64_t *random)
{
	struct chord_id id;

	for (int i = 0; i < 4; i++)
		id.w[i] = prng_next(random);
	return id;
}

struct chord_peer world_make_peer(uint32_t number, struct chord_id id)
{
	struct chord_peer p = {.id = id, .ip = {[10] = 0xff, [11] = 0xff}, .port = 1};

	memcpy(p.ip + 12, &number, sizeof(number));
	return p;
}

int world_compare_ids(const void *a, const void *b)
{
	const struct chord_id *x = a;
	const struct chord_id *y = b;

	return chord_id_less(x, y) ? -1 : chord_id_less(y, x);
}

struct ring_world world_defaults(uint16_t successors)
{
	struct ring_world w = {.lookup = {.timeout_ns = UINT64_C(500000000),
	                                  .retry_ns = UINT64_C(100000000),
	                                  .limit_ns = UINT64_C(100000000000)}};

	chord_defaults(&w.cfg);
	w.cfg.successors = successors;
	w.cfg.fingers = 24; /* More octaves than a ring of WORLD_NODES_MAX nodes needs. */
	w.cfg.known = 0;
	return w;
}

void world_begin(struct ring_world *w, uint32_t n, uint32_t room, uint64_t seed)
{
	struct err e;

	w->random = seed;
	w->node_size = chord_size(&w->cfg);
	w->count = w->ring_count = n;
	w->room = room;
	w->nodes = tool_alloc(room, w->node_size);
	w->peers = tool_alloc(room, sizeof(w->peers[0]));
	w->dead = tool_alloc(room, sizeof(w->dead[0]));
	w->ring = tool_alloc(room, sizeof(w->ring[0]));
	for (uint32_t i = 0; i < n; i++)
		w->peers[i].id = world_random_id(&w->random);
	qsort(w->peers, n, sizeof(w->peers[0]), world_compare_ids);
	for (uint32_t i = 0; i < n; i++) {
		w->peers[i] = world_make_peer(i, w->peers[i].id);
		w->ring[i] = i;
	}
	for (uint32_t i = 0; i < n; i++) {
		struct chord *c =
		    chord_init(world_node(w, i), &w->cfg, &w->peers[i], prng_next(&w->random));

		if (chord_create_ring(c, w->peers, n, 0, &e) < 0)
			tool_die(TOOL_USAGE, &e);
	}
}

void world_done(struct ring_world *w)
{
	free(w->nodes);
	free(w->peers);
	free(w->dead);
	free(w->ring);
}

uint32_t world_add_node(struct ring_world *w)
{
	uint32_t i = w->count++;

	if (i == w->room)
		tool_dief(TOOL_INTERNAL, "no room for another node");
	w->peers[i] = world_make_peer(i, world_random_id(&w->random));
	chord_init(world_node(w, i), &w->cfg, &w->peers[i], prng_next(&w->random));
	return i;
}

/* Returns the number of live members whose id is smaller than `id`. */
static uint32_t count_members_below(const struct ring_world *w, const struct chord_id *id)
{
	uint32_t low = 0;
	uint32_t high = w->ring_count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (chord_id_less(&w->peers[w->ring[middle]].id, id))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t world_owner_index(const struct ring_world *w, const struct chord_id *key)
{
	return count_members_below(w, key) % w->ring_count;
}

void world_add_member(struct ring_world *w, uint32_t node)
{
	uint32_t at = count_members_below(w, &w->peers[node].id);

	memmove(&w->ring[at + 1], &w->ring[at], (w->ring_count - at) * sizeof(w->ring[0]));
	w->ring[at] = node;
	w->ring_count++;
}

void world_remove_member(struct ring_world *w, uint32_t node)
{
	uint32_t at = count_members_below(w, &w->peers[node].id);

	if (at == w->ring_count || w->ring[at] != node)
		return;
	w->ring_count--;
	memmove(&w->ring[at], &w->ring[at + 1], (w->ring_count - at) * sizeof(w->ring[0]));
}

/*
 * Prefetches the node that the lookup will query next, while other lookups run.  Most of the
 * simulation's time is otherwise spent on cache misses.  The function must be inlined, because gcc
 * assumes that a function which only prefetches has no effect, and removes the calls.
 */
static inline __attribute__((always_inline)) void prefetch_next_node(const struct ring_world *w,
                                                                     const struct world_lookup *x)
{
	const char *p;

	if (x->l.state != CHORD_LOOKUP_RUNNING)
		return;
	p = w->nodes + world_node_number(&x->l.target_peer) * w->node_size;
	for (size_t i = 0; i < w->node_size && i < PREFETCH_MAX; i += 64)
		__builtin_prefetch(p + i);
}

void world_lookup_start(struct ring_world *w, struct world_lookup *x, uint32_t from,
                        const struct chord_id *key)
{
	x->now = 0;
	chord_lookup_init(&x->l, &w->lookup, &w->peers[from], key, 1);
	chord_lookup_start_at(&x->l, world_node(w, world_node_number(&x->l.from)), x->now, &x->out);
	prefetch_next_node(w, x);
}

bool world_lookup_step(struct ring_world *w, struct world_lookup *x)
{
	struct chord_output reply;

	reply.count = 0;
	if (x->l.state != CHORD_LOOKUP_RUNNING)
		return false;
	for (size_t i = 0; i < x->out.count; i++) {
		struct chord_event e = {CHORD_RECEIVE, .message = &x->out.messages[i]};
		uint32_t to = world_node_number(&x->out.messages[i].to);

		if (w->dead[to] || (!w->reports_dead && x->out.messages[i].type != CHORD_FIND))
			continue;
		w->messages++;
		chord_step(world_node(w, to), &e, &reply);
	}
	if (reply.count > 0) {
		w->messages++;
		chord_lookup_receive(&x->l, x->now, &reply.messages[0], &x->out);
	} else {
		x->now = x->l.deadline;
		chord_lookup_tick(&x->l, x->now, false, &x->out);
	}
	while (x->l.state == CHORD_LOOKUP_NEEDS_START)
		chord_lookup_start_at(&x->l, world_node(w, world_node_number(&x->l.from)), x->now,
		                      &x->out);
	prefetch_next_node(w, x);
	return x->l.state == CHORD_LOOKUP_RUNNING;
}

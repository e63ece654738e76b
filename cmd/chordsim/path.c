/* path: measures the number of hops in a lookup, as in figure 10 of the ToN paper. */
#include <stdlib.h>

#include "sim.h"
#include "world.h"

/*
 * Number of interleaved lookups.  While one lookup runs, the memory for the others is prefetched.
 */
#define CONCURRENT_LOOKUPS 16

#define IDLE UINT64_MAX /* The value of `now` in a slot that has no running lookup. */

const struct opt path_options[] = {
    {OPT_LOOKUPS, "lookups", "COUNT", NULL, "number of lookups; default: 100 per node"},
    {OPT_SUCCESSORS, "successors", "COUNT", NULL, "successors that each node knows; default: 1"},
    {0},
};

/*
 * Starts a lookup of a random key at a random node.  Keys that the node itself owns are skipped,
 * because in the papers such a lookup would go around the whole ring.
 */
static void start_random_lookup(struct path *p, struct ring_world *w, struct world_lookup *x)
{
	uint32_t from = (uint32_t)prng_below(&w->random, p->s.n);
	const struct chord_peer *before = &w->peers[(from + p->s.n - 1) % p->s.n];
	struct chord_id key;

	do
		key = world_random_id(&w->random);
	while (p->s.n > 1 && chord_owns(&before->id, &w->peers[from].id, &key));
	world_lookup_start(w, x, from, &key);
}

static void record_path_length(struct path *p, const struct ring_world *w,
                               const struct chord_lookup *l)
{
	uint32_t owner = w->ring[world_owner_index(w, &l->key)];

	stats_add(&p->hops, l->hops);
	if (l->state != CHORD_LOOKUP_FOUND || world_node_number(&l->owner) != owner)
		p->wrong++;
}

void run_path_experiment(struct path *p)
{
	struct world_lookup *x = tool_alloc(CONCURRENT_LOOKUPS, sizeof(*x));
	struct ring_world w = world_defaults(p->s.successors);
	uint64_t begun = 0;
	uint64_t end = p->hops.count + p->s.lookups;

	w.cfg.allow_small_ring = true;
	world_begin(&w, p->s.n, p->s.n, p->s.seed);
	for (; begun < CONCURRENT_LOOKUPS; begun++)
		if (begun < p->s.lookups)
			start_random_lookup(p, &w, &x[begun]);
		else
			x[begun].now = IDLE;
	while (p->hops.count < end)
		for (unsigned i = 0; i < CONCURRENT_LOOKUPS; i++) {
			if (x[i].now == IDLE || world_lookup_step(&w, &x[i]))
				continue;
			record_path_length(p, &w, &x[i].l);
			x[i].now = IDLE;
			if (begun++ < p->s.lookups)
				start_random_lookup(p, &w, &x[i]);
		}
	p->messages = (double)w.messages / (double)p->s.lookups;
	p->node_bytes = w.node_size;
	world_done(&w);
	free(x);
}

int path_main(struct opts *o)
{
	struct path p = {.s = {.n = 1024, .seed = chordsim_random_seed(), .successors = 1}};

	for (int c; (c = opts_next(o)) != -1;)
		chordsim_parse_option(&p.s, o, c, WORLD_NODES_MAX);
	opts_need(o, 0, 0, "");
	if (p.s.lookups == 0)
		p.s.lookups = UINT64_C(100) * p.s.n;
	run_path_experiment(&p);
	row_u64(&p.s.row, "n", p.s.n);
	row_u64(&p.s.row, "seed", p.s.seed);
	row_u64(&p.s.row, "lookups", p.s.lookups);
	row_stats(&p.s.row, &p.hops);
	row_u64(&p.s.row, "wrong", p.wrong);
	row_real(&p.s.row, "messages", p.messages, 2);
	row_u64(&p.s.row, "node_bytes", p.node_bytes);
	row_end(&p.s.row);
	return TOOL_OK;
}

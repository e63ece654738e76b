/*
 * fail: measures lookups after many nodes have died at once.  Table II of the ToN paper does this
 * before the ring has repaired itself, and figure 11 of the SIGCOMM paper afterwards.
 *
 * Before the repair, a node cannot know which keys it has inherited from dead nodes.  Lookups then
 * accept the owner that another node names, without asking that owner to confirm.
 */
#include <stdlib.h>

#include "clock.h"
#include "sim.h"

#define COPIES 3

/*
 * Simulated time that the ring gets to repair itself.  Stabilization rounds are about a second
 * apart at most.
 */
#define REPAIR_MS 30000

enum { OPT_SHARE = OPT_OWN, OPT_REPAIRED };

const struct opt fail_options[] = {
    {OPT_SHARE, "share", "SHARE", NULL, "share of the nodes that fail, 0 to 0.9; default: 0.2"},
    {OPT_LOOKUPS, "lookups", "COUNT", NULL, "number of lookups; default: 10000"},
    {OPT_SUCCESSORS, "successors", "COUNT", NULL, "successors that each node knows; default: 20"},
    {OPT_REPAIRED, "repaired", NULL, NULL, "let the ring repair itself first"},
    {0},
};

/*
 * Returns how many of a key's COPIES holders have survived, and sets *owner_left if its owner has.
 * The holders are the owner and its successors in `before`, the ring before the failures.
 */
static unsigned count_surviving_copies(const struct ring_world *before, const struct chord_id *key,
                                       bool *owner_left)
{
	const uint32_t at = world_owner_index(before, key);
	unsigned left = 0;

	*owner_left = !before->dead[before->ring[at]];
	for (uint32_t i = 0; i < COPIES; i++)
		left += !before->dead[before->ring[(at + i) % before->ring_count]];
	return left;
}

static void repair_ring(struct ring_world *w)
{
	struct sim_event m;
	struct sim_clock c;

	sim_clock_init(&c, w, 1, prng_next(&w->random));
	while (sim_clock_next_event(&c, REPAIR_MS, &m))
		;
	sim_clock_done(&c);
}

static void run_lookups_after_failure(struct fail *f, struct ring_world *w,
                                      const struct ring_world *before)
{
	struct world_lookup x;
	struct chord_id key;
	bool owner_left;

	for (uint64_t i = 0; i < f->s.lookups; i++) {
		uint32_t from = w->ring[prng_below(&w->random, w->ring_count)];

		key = world_random_id(&w->random);
		world_lookup_start(w, &x, from, &key);
		while (world_lookup_step(w, &x))
			;
		stats_add(&f->timeouts, x.l.timeouts);
		if (x.l.state != CHORD_LOOKUP_FOUND ||
		    world_node_number(&x.l.owner) != w->ring[world_owner_index(w, &key)]) {
			f->wrong++;
			continue;
		}
		stats_add(&f->path,
		          x.l.hops + (f->repaired && world_node_number(&x.l.owner) != from));
		f->lost_all += count_surviving_copies(before, &key, &owner_left) == 0;
		f->lost += !owner_left;
	}
}

void run_failure_experiment(struct fail *f)
{
	struct ring_world w = world_defaults(f->s.successors);
	struct ring_world before;

	w.lookup.skip_confirmation = !f->repaired;
	w.cfg.allow_small_ring = true;
	w.reports_dead = f->repaired;
	world_begin(&w, f->s.n, f->s.n, f->s.seed);
	/* The copy shares the array of dead nodes, but keeps the original list of members. */
	before = w;
	before.ring = tool_alloc(f->s.n, sizeof(w.ring[0]));
	memcpy(before.ring, w.ring, f->s.n * sizeof(w.ring[0]));
	for (uint32_t i = 0; i < f->s.n; i++)
		if ((double)(prng_next(&w.random) >> 11) / 9007199254740992.0 < f->share &&
		    w.ring_count > 1) {
			w.dead[i] = true;
			world_remove_member(&w, i);
		}
	if (f->repaired)
		repair_ring(&w);
	run_lookups_after_failure(f, &w, &before);
	world_done(&w);
	free(before.ring);
}

int fail_main(struct opts *o)
{
	struct fail f = {
	    .s = {.n = 1000, .seed = chordsim_random_seed(), .lookups = 10000, .successors = 20},
	    .share = .2};

	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_SHARE)
			f.share = chordsim_parse_real(o, .9);
		else if (c == OPT_REPAIRED)
			f.repaired = true;
		else
			chordsim_parse_option(&f.s, o, c, WORLD_NODES_MAX);
	opts_need(o, 0, 0, "");
	run_failure_experiment(&f);
	row_u64(&f.s.row, "n", f.s.n);
	row_u64(&f.s.row, "seed", f.s.seed);
	row_real(&f.s.row, "share", f.share, 3);
	row_u64(&f.s.row, "lookups", f.s.lookups);
	row_stats(&f.s.row, &f.path);
	row_real(&f.s.row, "timeouts", stats_mean(&f.timeouts), 3);
	row_u64(&f.s.row, "timeouts_p99", stats_quantile(&f.timeouts, .99));
	row_u64(&f.s.row, "wrong", f.wrong);
	row_real(&f.s.row, "lost", (double)f.lost / (double)f.s.lookups, 4);
	row_real(&f.s.row, "lost_all", (double)f.lost_all / (double)f.s.lookups, 4);
	row_end(&f.s.row);
	return TOOL_OK;
}

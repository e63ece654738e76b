/*
 * load: measures how evenly keys are distributed over the nodes, as in figures 8 and 9 of the ToN
 * paper.
 */
#include <stdlib.h>

#include "chordd/replica/request.h"
#include "chordd/ring/placement.h"
#include "sim.h"
#include "world.h"

#define KEYS_MAX   UINT64_C(1000000000)
#define PLACES_MAX 1000

enum { OPT_KEYS = OPT_OWN, OPT_PLACES, OPT_REPLICAS, OPT_CHOOSE };

const struct opt load_options[] = {
    {OPT_KEYS, "keys", "COUNT", NULL, "number of keys; default: 100 per node"},
    {OPT_PLACES, "places", "COUNT", NULL, "ring positions of each node; default: 1"},
    {OPT_REPLICAS, "replicas", "COUNT", NULL, "copies of each key; default: 1"},
    {OPT_CHOOSE, "choose", NULL, NULL, "let each node choose its position, as chordd does"},
    {0},
};

static uint64_t simulate_candidate(const void *random_id, uint32_t number)
{
	uint64_t state = ((const struct chord_id *)random_id)->w[0] + number;

	return prng_next(&state);
}

static void choose_simulated_positions(const struct load *l, struct chord_peer *places)
{
	struct chord_map map = {.count = 0};

	for (uint32_t i = 0; i < l->s.n; i++) {
		struct chord_id *id = &places[i].id;
		const uint32_t best =
		    chord_map_choose(&map, l->extra_copies + 1, simulate_candidate, id);

		id->w[0] = simulate_candidate(id, best);
		(void)chord_map_add(&map, id->w[0]);
	}
}

static int compare_key_counts(const void *a, const void *b)
{
	const uint32_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

void run_load_experiment(struct load *l)
{
	size_t count = (size_t)l->s.n * l->places;
	struct chord_peer *places = tool_alloc(count, sizeof(places[0]));
	uint32_t *keys = tool_alloc(l->s.n, sizeof(keys[0]));
	uint64_t random = l->s.seed;

	for (size_t i = 0; i < count; i++) {
		unsigned char public_key[32] = {0};
		uint32_t node = (uint32_t)(i / l->places);
		uint64_t name[2] = {l->s.seed, node};

		memcpy(public_key, name, sizeof(name));
		places[i] =
		    world_make_peer(node, chord_id_of_node(public_key, (uint16_t)(i % l->places)));
	}
	if (l->chooses)
		choose_simulated_positions(l, places);
	qsort(places, count, sizeof(places[0]), world_compare_ids);
	for (uint64_t i = 0; i < l->keys; i++) {
		/* A random id is distributed like a hash. */
		struct chord_id key = world_random_id(&random);
		const size_t owner = chord_count_peers_below(places, count, &key);

		for (size_t k = 0; k <= l->extra_copies && k < count; k++)
			keys[world_node_number(&places[(owner + k) % count])]++;
	}
	for (uint32_t i = 0; i < l->s.n; i++)
		stats_add(&l->keys_per_node, keys[i]);
	qsort(keys, l->s.n, sizeof(keys[0]), compare_key_counts);
	l->p1 = keys[(l->s.n - 1) / 100];
	l->p99 = keys[l->s.n - 1 - l->s.n / 100];
	l->max = keys[l->s.n - 1];
	free(keys);
	free(places);
}

int load_main(struct opts *o)
{
	struct load l = {.s = {.n = 10000, .seed = chordsim_random_seed()}, .places = 1};

	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_KEYS)
			l.keys = opts_u64(o, 1, KEYS_MAX);
		else if (c == OPT_PLACES)
			l.places = (uint32_t)opts_u64(o, 1, PLACES_MAX);
		else if (c == OPT_REPLICAS)
			l.extra_copies = (unsigned)opts_u64(o, 1, CHORD_REPLICAS_MAX / 2) - 1;
		else if (c == OPT_CHOOSE)
			l.chooses = true;
		else
			chordsim_parse_option(&l.s, o, c, WORLD_NODES_MAX);
	opts_need(o, 0, 0, "");
	if (l.places > 1 && (l.chooses || l.extra_copies > 0))
		tool_usage("--places cannot be combined with --choose or --replicas");
	if (l.chooses && l.s.n > CHORD_MAP_MAX)
		tool_usage("--choose needs --n with at most %d nodes", CHORD_MAP_MAX);
	if (l.keys == 0)
		l.keys = UINT64_C(100) * l.s.n;
	run_load_experiment(&l);
	row_u64(&l.s.row, "n", l.s.n);
	row_u64(&l.s.row, "seed", l.s.seed);
	row_u64(&l.s.row, "keys", l.keys);
	row_u64(&l.s.row, "places", l.places);
	row_real(&l.s.row, "mean", stats_mean(&l.keys_per_node), 1);
	row_u64(&l.s.row, "p1", l.p1);
	row_u64(&l.s.row, "p99", l.p99);
	row_u64(&l.s.row, "max", l.max);
	row_end(&l.s.row);
	return TOOL_OK;
}

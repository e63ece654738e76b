/*
 * load: measures how evenly keys are distributed over the nodes, as in figures 8 and 9 of the ToN
 * paper.
 */
#include <assert.h>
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

struct ring_position {
	struct chord_id id; /* Must be the first member, for world_compare_ids(). */
	uint32_t node;
};

/* Returns the index of the first position at or after the key, wrapping around at the end. */
static size_t find_owning_position(const struct ring_position *places, size_t count,
                                   const struct chord_id *key)
{
	size_t low = 0;
	size_t high = count;

	assert(count > 0);
	while (low < high) {
		size_t middle = (low + high) / 2;

		if (chord_id_less(&places[middle].id, key))
			low = middle + 1;
		else
			high = middle;
	}
	return low % count;
}

static uint64_t simulate_candidate(const void *random_id, uint32_t number)
{
	uint64_t state = ((const struct chord_id *)random_id)->w[0] + number;

	return prng_next(&state);
}

static void choose_simulated_positions(const struct load *l, struct ring_position *places)
{
	struct chord_map map = {.count = 0};

	for (uint32_t i = 0; i < l->n; i++) {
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
	size_t count = (size_t)l->n * l->places;
	struct ring_position *places = tool_alloc(count, sizeof(places[0]));
	uint32_t *keys = tool_alloc(l->n, sizeof(keys[0]));
	uint64_t random = l->seed;

	for (size_t i = 0; i < count; i++) {
		unsigned char public_key[32] = {0};
		uint32_t node = (uint32_t)(i / l->places);
		uint64_t name[2] = {l->seed, node};

		memcpy(public_key, name, sizeof(name));
		places[i].id = chord_id_of_node(public_key, (uint16_t)(i % l->places));
		places[i].node = node;
	}
	if (l->chooses)
		choose_simulated_positions(l, places);
	qsort(places, count, sizeof(places[0]), world_compare_ids);
	for (uint64_t i = 0; i < l->keys; i++) {
		/* A random id is distributed like a hash. */
		struct chord_id key = world_random_id(&random);
		const size_t owner = find_owning_position(places, count, &key);

		for (size_t k = 0; k <= l->extra_copies && k < count; k++)
			keys[places[(owner + k) % count].node]++;
	}
	for (uint32_t i = 0; i < l->n; i++)
		stats_add(&l->keys_per_node, keys[i]);
	qsort(keys, l->n, sizeof(keys[0]), compare_key_counts);
	l->p1 = keys[(l->n - 1) / 100];
	l->p99 = keys[l->n - 1 - l->n / 100];
	l->max = keys[l->n - 1];
	free(keys);
	free(places);
}

int load_main(struct opts *o)
{
	struct sim s = {.n = 10000};
	struct load *l = tool_alloc(1, sizeof(*l));

	chordsim_init_seed(&s);
	l->places = 1;
	for (int c; (c = opts_next(o)) != -1;)
		if (c == OPT_KEYS)
			l->keys = opts_u64(o, 1, KEYS_MAX);
		else if (c == OPT_PLACES)
			l->places = (uint32_t)opts_u64(o, 1, PLACES_MAX);
		else if (c == OPT_REPLICAS)
			l->extra_copies = (unsigned)opts_u64(o, 1, CHORD_REPLICAS_MAX / 2) - 1;
		else if (c == OPT_CHOOSE)
			l->chooses = true;
		else
			chordsim_parse_option(&s, o, c, WORLD_NODES_MAX);
	opts_need(o, 0, 0, "");
	if (l->places > 1 && (l->chooses || l->extra_copies > 0))
		tool_usage("--places cannot be combined with --choose or --replicas");
	if (l->chooses && s.n > CHORD_MAP_MAX)
		tool_usage("--choose needs --n with at most %d nodes", CHORD_MAP_MAX);
	l->n = s.n;
	l->seed = s.seed;
	if (l->keys == 0)
		l->keys = UINT64_C(100) * s.n;
	run_load_experiment(l);
	row_u64(&s.row, "n", s.n);
	row_u64(&s.row, "seed", s.seed);
	row_u64(&s.row, "keys", l->keys);
	row_u64(&s.row, "places", l->places);
	row_real(&s.row, "mean", stats_mean(&l->keys_per_node), 1);
	row_u64(&s.row, "p1", l->p1);
	row_u64(&s.row, "p99", l->p99);
	row_u64(&s.row, "max", l->max);
	row_end(&s.row);
	free(l);
	return TOOL_OK;
}

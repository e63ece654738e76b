#include "chordd/ring/placement.h"

#include <string.h>

/* Owners coordinate the requests, so their arcs count too, but less than the stored records. */
#define OWNER_WEIGHT 0.2

/* Returns the index of the first member at or after the position, or m->count. */
static size_t find_map_index(const struct chord_map *m, uint64_t position)
{
	size_t low = 0;
	size_t high = m->count;

	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (m->position[middle] - m->position[0] < position - m->position[0])
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool chord_map_has(const struct chord_map *m, uint64_t position)
{
	const size_t i = find_map_index(m, position);

	return i < m->count && m->position[i] == position;
}

bool chord_map_add(struct chord_map *m, uint64_t position)
{
	const size_t i = find_map_index(m, position);

	if (m->count == CHORD_MAP_MAX || chord_map_has(m, position))
		return false;
	memmove(&m->position[i + 1], &m->position[i], (m->count - i) * sizeof(m->position[0]));
	m->position[i] = position;
	m->count++;
	return true;
}

const struct chord_peer *chord_map_add_reply(struct chord_map *m, const struct chord_message *reply)
{
	(void)chord_map_add(m, reply->from.id.w[0]);
	for (size_t i = 0; i < reply->count; i++)
		if (!chord_map_add(m, reply->peers[i].id.w[0]))
			return NULL;
	return reply->count > 0 ? &reply->peers[reply->count - 1] : NULL;
}

/* ---- Choosing. */

/*
 * Returns the cost of a node that holds the ids in (from, to], which is the whole ring if they are
 * equal.  The square makes the fullest nodes count most.
 */
static double cost_of_range(uint64_t from, uint64_t to, unsigned copies)
{
	const double load = (double)(to - from - 1) / (double)UINT64_MAX / copies;

	return load * load;
}

/* Returns by how much a new node at this position lowers the total cost. */
static double gain_of_position(const struct chord_map *m, uint64_t position, unsigned copies)
{
	const uint64_t *p = m->position;
	const size_t n = m->count;
	const size_t first = find_map_index(m, position) + n - copies;
	double gain = -cost_of_range(p[first % n], position, copies);

	/* Each of the next nodes gives up the first of the arcs that it holds. */
	for (size_t i = first; i < first + copies; i++) {
		const uint64_t holder = p[(i + copies) % n];
		const uint64_t new_start = i + 1 < first + copies ? p[(i + 1) % n] : position;

		gain += cost_of_range(p[i % n], holder, copies) -
		        cost_of_range(new_start, holder, copies);
	}
	return gain;
}

uint32_t chord_map_choose(const struct chord_map *m, unsigned replicas,
                          chord_candidate_fn *candidate, const void *ctx)
{
	double best_gain = 0;
	uint32_t best = 0;

	if (m->count < replicas)
		return 0;
	/*
	 * More candidates than nodes would hardly improve the balance, and would send nodes that
	 * have seen the same ring to the same position.
	 */
	for (uint32_t i = 0; i < m->count; i++) {
		const uint64_t position = candidate(ctx, i);
		const double gain = gain_of_position(m, position, replicas) +
		                    OWNER_WEIGHT * gain_of_position(m, position, 1);

		if (gain > best_gain) {
			best_gain = gain;
			best = i;
		}
	}
	return best;
}

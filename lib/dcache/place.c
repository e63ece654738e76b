#include "dcache/place.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"
#include "base/md5.h"

/* libmemcached omits this default port from the name that it hashes. */
#define DEFAULT_PORT  11211
#define POINTS        160 /* Points on the MD5 ring for a server of average weight. */
#define POINTS_OF_MD5 4
#define POINTS_PLAIN  100
#define LOG_BITS      32

/* ---- Rendezvous hashing. */

/*
 * Returns -log2(x / 2^64) in units of 2^-LOG_BITS.  It uses integer arithmetic, because all clients
 * must compute the same result on every machine.
 */
static uint64_t negative_log(uint64_t x)
{
	__extension__ typedef unsigned __int128 wide;
	int zeros = __builtin_clzll(x | 1);
	uint64_t m = (x | 1) << zeros; /* The mantissa, in [1, 2), in units of 2^-63. */
	uint64_t fraction = 0;

	for (int i = 0; i < LOG_BITS; i++) {
		wide square = (wide)m * m;
		bool is_over = (square >> 127) != 0;

		m = (uint64_t)(square >> (is_over ? 64 : 63));
		fraction = fraction << 1 | is_over;
	}
	return ((uint64_t)(zeros + 1) << LOG_BITS) - fraction;
}

struct node_score {
	uint64_t cost; /* The node with the smallest ratio of cost to weight gets the key. */
	uint64_t weight;
	size_t node;
};

static bool has_better_score(const struct node_score *a, const struct node_score *b)
{
	return a->cost * b->weight < b->cost * a->weight;
}

static size_t find_nodes_by_rendezvous(const struct placement *p, struct span key, size_t copies,
                                       size_t *ret)
{
	struct node_score best[PLACE_COPIES_MAX];
	size_t found = 0;

	for (size_t i = 0; i < p->count; i++) {
		uint64_t drawn = hash_sip(p->seeds[i], key.p, key.len);
		struct node_score d = {.cost = p->weights != NULL ? negative_log(drawn) : ~drawn,
		                       .weight = p->weights != NULL ? p->weights[i] : 1,
		                       .node = i};
		size_t at = found;

		while (at > 0 && has_better_score(&d, &best[at - 1]))
			at--;
		if (at == copies)
			continue;
		found += found < copies;
		memmove(&best[at + 1], &best[at], (found - at - 1) * sizeof(best[0]));
		best[at] = d;
	}
	for (size_t i = 0; i < found; i++)
		ret[i] = best[i].node;
	return found;
}

/*
 * Derives a node's seed from its name and port, so that its scores do not depend on its position in
 * the list.
 */
static void derive_node_seed(unsigned char ret[16], const struct place_node *node)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	char name[300];
	int len = snprintf(name, sizeof(name), "%s:%u", node->name, node->port);

	hash_blake2b_256(name, (size_t)len, sum);
	memcpy(ret, sum, 16);
}

/* ---- Placement that is compatible with other clients. */

/*
 * Computes Bob Jenkins' one-at-a-time hash.  libmemcached adds each byte as a char, which is signed
 * on x86.
 */
static uint32_t hash_jenkins(const char *p, size_t len)
{
	uint32_t h = 0;

	for (size_t i = 0; i < len; i++) {
		const uint32_t byte = (unsigned char)p[i];

		h += byte >= 0x80 ? byte | 0xffffff00 : byte;
		h += h << 10;
		h ^= h >> 6;
	}
	h += h << 3;
	h ^= h >> 11;
	return h + (h << 15);
}

static int compare_points(const void *a, const void *b)
{
	const struct place_point *x = a;
	const struct place_point *y = b;

	if (x->at != y->at)
		return x->at < y->at ? -1 : 1;
	return (x->node > y->node) - (x->node < y->node);
}

static void add_ketama_points(struct placement *p, const struct place_node *node, uint32_t number,
                              unsigned names)
{
	unsigned char sum[MD5_LEN];
	char name[300];

	for (unsigned i = 0; i < names; i++) {
		size_t len = (size_t)(node->port == DEFAULT_PORT
		                          ? snprintf(name, sizeof(name), "%s-%u", node->name, i)
		                          : snprintf(name, sizeof(name), "%s:%u-%u", node->name,
		                                     node->port, i));

		if (p->hash == PLACE_KETAMA_PLAIN) {
			p->ring[p->points++] =
			    (struct place_point){hash_jenkins(name, len), number};
			continue;
		}
		md5(name, len, sum);
		for (size_t k = 0; k < POINTS_OF_MD5; k++)
			p->ring[p->points++] = (struct place_point){le_get32(sum + 4 * k), number};
	}
}

/*
 * Returns how many names are hashed for node i, each of which yields four points.  The calculation
 * uses single precision like libmemcached, or some servers would get different points.
 */
static unsigned count_ketama_names(const struct place_node *nodes, size_t count, size_t i,
                                   uint64_t total)
{
	float part = (float)nodes[i].weight / (float)total;
	float names = (float)(part * POINTS / POINTS_OF_MD5 * (float)count + 0.0000000001);

	return (unsigned)names;
}

static int build_ketama_ring(struct placement *p, const struct place_node *nodes, struct err *e)
{
	uint64_t total = 0;

	for (size_t i = 0; i < p->count; i++)
		total += nodes[i].weight;
	p->ring = calloc((p->count + 1) * POINTS, sizeof(*p->ring));
	if (p->ring == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < p->count; i++)
		add_ketama_points(p, &nodes[i], (uint32_t)i,
		                  p->hash == PLACE_KETAMA_PLAIN
		                      ? POINTS_PLAIN
		                      : count_ketama_names(nodes, p->count, i, total));
	qsort(p->ring, p->points, sizeof(*p->ring), compare_points);
	return 0;
}

static bool has_node(const size_t *nodes, size_t count, size_t node)
{
	for (size_t i = 0; i < count; i++)
		if (nodes[i] == node)
			return true;
	return false;
}

/*
 * Collects distinct nodes by walking around the ring, starting from the first point at or after the
 * key's hash.
 */
static size_t find_nodes_on_ring(const struct placement *p, uint32_t at, size_t copies, size_t *ret)
{
	size_t low = 0;
	size_t high = p->points;
	size_t found = 0;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (p->ring[middle].at < at)
			low = middle + 1;
		else
			high = middle;
	}
	for (size_t i = 0; i < p->points && found < copies; i++) {
		size_t node = p->ring[(low + i) % p->points].node;

		if (!has_node(ret, found, node))
			ret[found++] = node;
	}
	return found;
}

/* ---- Public functions. */

int place_init(struct placement *p, enum place_hash hash, const struct place_node *nodes,
               size_t count, struct err *e)
{
	bool differ = false;

	assert(count > 0);
	*p = (struct placement){.hash = hash, .count = count};
	if (hash == PLACE_KETAMA || hash == PLACE_KETAMA_PLAIN)
		return build_ketama_ring(p, nodes, e);
	if (hash == PLACE_MODULA)
		return 0;
	for (size_t i = 1; i < count; i++)
		differ |= nodes[i].weight != nodes[0].weight;
	p->seeds = calloc(count, sizeof(*p->seeds));
	p->weights = differ ? calloc(count, sizeof(*p->weights)) : NULL;
	if (p->seeds == NULL || (differ && p->weights == NULL))
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < count; i++) {
		derive_node_seed(p->seeds[i], &nodes[i]);
		if (differ)
			p->weights[i] = nodes[i].weight;
	}
	return 0;
}

void place_done(struct placement *p)
{
	free(p->seeds);
	free(p->weights);
	free(p->ring);
	*p = (struct placement){0};
}

size_t place_find_nodes(const struct placement *p, struct span key, size_t copies, size_t *ret)
{
	unsigned char sum[MD5_LEN];
	uint32_t first;

	copies = copies < p->count ? copies : p->count;
	copies = copies < PLACE_COPIES_MAX ? copies : PLACE_COPIES_MAX;
	switch (p->hash) {
	case PLACE_KETAMA:
		md5(key.p, key.len, sum);
		return find_nodes_on_ring(p, le_get32(sum), copies, ret);
	case PLACE_KETAMA_PLAIN:
		return find_nodes_on_ring(p, hash_jenkins(key.p, key.len), copies, ret);
	case PLACE_MODULA:
		first = hash_jenkins(key.p, key.len);
		for (size_t i = 0; i < copies; i++)
			ret[i] = (first % p->count + i) % p->count;
		return copies;
	case PLACE_RENDEZVOUS:
		break;
	}
	return find_nodes_by_rendezvous(p, key, copies, ret);
}

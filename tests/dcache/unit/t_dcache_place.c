/* place: keys map to the same nodes as in other clients, spread evenly, and move only if needed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "assert_range.h"
#include "base/md5.h"
#include "dcache/place.h"
#include "seeded.h"

#define NODES_MAX 100
#define KEYS      100000

static void make_place(struct placement *p, enum place_hash hash, const struct place_node *nodes,
                       size_t count)
{
	struct err e;

	if (place_init(p, hash, nodes, count, &e) < 0)
		fail_msg("%s", e.msg);
}

static size_t owner(const struct placement *p, const char *key)
{
	size_t node;

	assert_int_equal(place_find_nodes(p, span_str(key), 1, &node), 1);
	return node;
}

/* ---- Compatibility with libmemcached. */

static const char *const vector_keys[] = {"foo",     "bar", "key1",        "key2", "key3",
                                          "user:42", "a",   "hello world", "0",    "zzz"};

/*
 * These placements come from libmemcached 1.1.4.  `nodes` has the node of each vector key, counted
 * from 1.  `sum` is a checksum of the nodes of key-0 to key-99999.
 */
static const struct {
	enum place_hash hash;
	size_t count;
	uint32_t weights[5];
	bool ports_rise;
	int nodes[10];
	uint32_t sum;
} vectors[] = {
    {PLACE_KETAMA_PLAIN, 3, {1, 1, 1}, false, {3, 1, 3, 2, 3, 2, 2, 3, 3, 2}, 1730015996},
    {PLACE_KETAMA, 3, {1, 1, 1}, false, {3, 3, 1, 2, 1, 3, 3, 1, 3, 3}, 1560798630},
    {PLACE_KETAMA, 3, {1, 2, 3}, false, {3, 3, 3, 2, 3, 3, 3, 2, 3, 3}, 90062851},
    {PLACE_KETAMA, 5, {1, 1, 1, 1, 1}, true, {2, 4, 1, 3, 1, 4, 5, 5, 3, 2}, 1334215495},
    {PLACE_MODULA, 3, {1, 1, 1}, false, {1, 2, 3, 3, 3, 1, 1, 2, 1, 2}, 2622547623},
};

static void placement_matches_libmemcached(void **state)
{
	static const char *const names[] = {"10.0.1.1", "10.0.1.2", "10.0.1.3", "10.0.1.4",
	                                    "10.0.1.5"};

	(void)state;
	for (size_t v = 0; v < sizeof(vectors) / sizeof(vectors[0]); v++) {
		struct place_node nodes[5];
		struct placement p;
		uint32_t sum = 0;

		for (size_t i = 0; i < vectors[v].count; i++)
			nodes[i] = (struct place_node){
			    names[i], (uint16_t)(11211 + (vectors[v].ports_rise ? i : 0)),
			    vectors[v].weights[i]};
		make_place(&p, vectors[v].hash, nodes, vectors[v].count);
		for (size_t i = 0; i < 10; i++)
			assert_int_equal(owner(&p, vector_keys[i]) + 1, vectors[v].nodes[i]);
		for (unsigned i = 0; i < KEYS; i++) {
			char key[20];

			snprintf(key, sizeof(key), "key-%u", i);
			sum = sum * 31 + (uint32_t)owner(&p, key);
		}
		assert_int_equal(sum, vectors[v].sum);
		place_done(&p);
	}
}

/* The vectors are the test suite of RFC 1321, and inputs that end near a block boundary. */
static void md5_matches_the_rfc_vectors(void **state)
{
	static const struct {
		const char *text, *sum;
	} table[] = {
	    {"", "d41d8cd98f00b204e9800998ecf8427e"},
	    {"abc", "900150983cd24fb0d6963f7d28e17f72"},
	    {"message digest", "f96b697d7cb7938d525a2f31aaf161d0"},
	    {"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
	     "d174ab98d277d9f5a5611c2c9f419d9f"},
	    {"12345678901234567890123456789012345678901234567890123456789012345678901234567890",
	     "57edf4a22be3c955ac49da2e2107b67a"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		unsigned char sum[MD5_LEN];
		char hex[2 * MD5_LEN + 1];

		md5(table[i].text, strlen(table[i].text), sum);
		for (size_t k = 0; k < MD5_LEN; k++)
			snprintf(hex + 2 * k, 3, "%02x", sum[k]);
		assert_string_equal(hex, table[i].sum);
	}
}

/* ---- Rendezvous hashing, the default placement. */

static char names[NODES_MAX][32];

static size_t make_nodes(struct place_node *nodes, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		snprintf(names[i], sizeof(names[i]), "node%zu", i);
		nodes[i] = (struct place_node){names[i], 11211, 1};
	}
	return count;
}

/* When a node is removed, only its own keys move. */
static void keys_spread_evenly_and_only_keys_of_a_removed_node_move(void **state)
{
	static const struct {
		size_t count;
		double most; /* the largest allowed share, divided by the mean */
	} table[] = {{10, 1.04}, {100, 1.16}};

	(void)state;
	for (size_t t = 0; t < 2; t++) {
		struct place_node nodes[NODES_MAX];
		size_t count = make_nodes(nodes, table[t].count);
		size_t has[NODES_MAX] = {0};
		size_t gone = count / 2;
		struct placement before, after;
		size_t most = 0, moved = 0;

		make_place(&before, PLACE_RENDEZVOUS, nodes, count);
		memmove(&nodes[gone], &nodes[gone + 1], (count - gone - 1) * sizeof(nodes[0]));
		make_place(&after, PLACE_RENDEZVOUS, nodes, count - 1);
		for (unsigned i = 0; i < KEYS; i++) {
			char key[20];
			size_t was, is;

			snprintf(key, sizeof(key), "key-%u", i);
			was = owner(&before, key);
			is = owner(&after, key);
			has[was]++;
			moved += was == gone;
			if (was != gone)
				assert_int_equal(is + (is >= gone), was);
		}
		for (size_t i = 0; i < count; i++)
			most = has[i] > most ? has[i] : most;
		print_message("# %zu nodes: greatest share %.3f of the mean, %.1f %% moved\n",
		              count, (double)most * count / KEYS, 100.0 * moved / KEYS);
		assert_true((double)most * count / KEYS < table[t].most);
		assert_int_equal(moved, has[gone]);
		place_done(&before);
		place_done(&after);
	}
}

static void the_number_of_keys_on_a_node_is_proportional_to_its_weight(void **state)
{
	struct place_node nodes[4];
	size_t has[4] = {0};
	struct placement p;

	(void)state;
	make_nodes(nodes, 4);
	for (uint32_t i = 0; i < 4; i++)
		nodes[i].weight = i + 1;
	make_place(&p, PLACE_RENDEZVOUS, nodes, 4);
	for (unsigned i = 0; i < KEYS; i++) {
		char key[20];

		snprintf(key, sizeof(key), "key-%u", i);
		has[owner(&p, key)]++;
	}
	for (size_t i = 0; i < 4; i++)
		assert_uint_in_range(has[i], KEYS / 10 * (i + 1) * 95 / 100,
		                     KEYS / 10 * (i + 1) * 105 / 100);
	place_done(&p);
}

/* Copies are on different nodes, and asking for fewer copies does not change the first node. */
static void copies_are_on_distinct_nodes_in_a_stable_order(void **state)
{
	static const enum place_hash hashes[] = {PLACE_RENDEZVOUS, PLACE_KETAMA, PLACE_KETAMA_PLAIN,
	                                         PLACE_MODULA};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(200); round > 0; round--) {
		struct place_node nodes[16];
		size_t count = make_nodes(nodes, 1 + seeded_below(&rand, 16));
		size_t copies = 1 + seeded_below(&rand, PLACE_COPIES_MAX);
		enum place_hash hash = hashes[seeded_below(&rand, 4)];
		size_t found[PLACE_COPIES_MAX], fewer[PLACE_COPIES_MAX];
		uint64_t key = seeded_next(&rand);
		struct span bytes = {(const char *)&key, sizeof(key)};
		struct placement p;
		size_t n;

		for (size_t i = 0; i < count; i++)
			nodes[i].weight = 1 + (uint32_t)seeded_below(&rand, 5);
		make_place(&p, hash, nodes, count);
		n = place_find_nodes(&p, bytes, copies, found);
		/* With ketama, a server with a small weight may get no point on the hash ring. */
		if (hash != PLACE_KETAMA)
			assert_int_equal(n, copies < count ? copies : count);
		for (size_t i = 0; i < n; i++)
			for (size_t k = 0; k < i; k++)
				assert_int_not_equal(found[i], found[k]);
		assert_int_equal(place_find_nodes(&p, bytes, 1, fewer), 1);
		assert_int_equal(fewer[0], found[0]);
		place_done(&p);
	}
}

static void placement_does_not_depend_on_the_order_of_nodes(void **state)
{
	struct place_node nodes[5], turned[5];
	struct placement p, q;

	(void)state;
	make_nodes(nodes, 5);
	for (size_t i = 0; i < 5; i++) {
		nodes[i].weight = (uint32_t)i + 1;
		turned[4 - i] = nodes[i];
	}
	make_place(&p, PLACE_RENDEZVOUS, nodes, 5);
	make_place(&q, PLACE_RENDEZVOUS, turned, 5);
	for (unsigned i = 0; i < 1000; i++) {
		char key[20];

		snprintf(key, sizeof(key), "key-%u", i);
		assert_int_equal(owner(&p, key), 4 - owner(&q, key));
	}
	place_done(&p);
	place_done(&q);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(md5_matches_the_rfc_vectors),
	    cmocka_unit_test(placement_matches_libmemcached),
	    cmocka_unit_test(keys_spread_evenly_and_only_keys_of_a_removed_node_move),
	    cmocka_unit_test(the_number_of_keys_on_a_node_is_proportional_to_its_weight),
	    cmocka_unit_test(copies_are_on_distinct_nodes_in_a_stable_order),
	    cmocka_unit_test(placement_does_not_depend_on_the_order_of_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The encoding of record requests, the choice of the nodes that hold copies, and ring bootstrap. */
#include "chordd/replica/request.h"

#include <errno.h>
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chordd/replica/holders.h"
#include "chordd/ring/bootstrap.h"
#include "seeded.h"

static struct err e;

static struct chord_record a_record(void)
{
	return (struct chord_record){.kind = CHORD_NAME,
	                             .id = {{1, 2, 3, 4}},
	                             .version = {5, 6},
	                             .name = span_str("name"),
	                             .value = span_str("value")};
}

static void requests_round_trip(void **state)
{
	(void)state;
	for (unsigned type = CHORD_REQ_GET; type < CHORD_REQ_END; type++) {
		struct chord_request a = {.type = (enum chord_request_type)type,
		                          .id = {{9, 8, 7, 6}}};
		struct chord_request back;
		struct buf b = {0};

		a.record = a_record();
		a.quorum = 3;
		a.condition = CHORD_IF_VERSION;
		a.version = (struct chord_version){11, 12};
		a.arc = (struct chord_arc){{{1}}, {{2}}};
		a.sender_owns = a.complete = true;
		chord_request_encode(&b, &a);
		assert_int_equal(chord_request_decode((struct span){b.data, b.len}, &back, &e), 0);
		assert_int_equal(back.type, type);
		if (type == CHORD_REQ_SET) {
			assert_int_equal(back.condition, CHORD_IF_VERSION);
			assert_int_equal(back.version.write_id, 12);
			assert_int_equal(back.quorum, 3);
		}
		if (type == CHORD_REQ_SET || type == CHORD_REQ_STORE)
			assert_true(span_is(back.record.value, a.record.value));
		if (type >= CHORD_REQ_SUM && type <= CHORD_REQ_HOLD)
			assert_true(chord_id_equal(&back.arc.to, &a.arc.to));
		assert_int_equal(back.sender_owns, type == CHORD_REQ_SUM);
		assert_int_equal(back.complete, type == CHORD_REQ_HOLD);
		for (size_t n = 0; n < b.len; n++)
			assert_int_equal(chord_request_decode((struct span){b.data, n}, &back, &e),
			                 -1);
		buf_done(&b);
	}
}

static void replies_round_trip(void **state)
{
	static struct chord_reply_storage room;
	const struct chord_summary list[2] = {{{{1}}, {2, 3}}, {{{4}}, {5, 6}}};
	const struct chord_reply all = {.status = CHORD_DONE,
	                                .version = {7, 8},
	                                .copies = 2,
	                                .record = a_record(),
	                                .sum = {9, {10, 11}},
	                                .list = list,
	                                .count = 2,
	                                .more = true,
	                                .parts = {[0] = 12, [CHORD_PARTS - 1] = 13}};

	(void)state;
	for (unsigned type = CHORD_REQ_GET; type < CHORD_REQ_END; type++) {
		struct chord_reply back;
		struct buf b = {0};

		chord_reply_encode(&b, type, &all);
		assert_int_equal(
		    chord_reply_decode((struct span){b.data, b.len}, type, &back, &room, &e), 0);
		if (type == CHORD_REQ_LIST)
			assert_true(back.more && back.count == 2 &&
			            back.list[1].version.write_id == 6);
		if (type == CHORD_REQ_SUM)
			assert_true(chord_sum_equal(&back.sum, &all.sum));
		if (type == CHORD_REQ_PARTS)
			assert_memory_equal(back.parts, all.parts, sizeof(all.parts));
		for (size_t n = 0; n < b.len; n++)
			assert_int_equal(
			    chord_reply_decode((struct span){b.data, n}, type, &back, &room, &e),
			    -1);
		buf_done(&b);
	}
}

/* Another version or an additional entry changes the checksum, but the order does not. */
static void checksum_depends_on_the_entries_but_not_their_order(void **state)
{
	const struct chord_id a = {{1}};
	const struct chord_id b = {{2}};
	const struct chord_version v = {3, 4};
	const struct chord_version w = {3, 5};
	struct chord_sum x = {0};
	struct chord_sum y = {0};

	(void)state;
	chord_sum_add(&x, &a, &v);
	chord_sum_add(&x, &b, &w);
	chord_sum_add(&y, &b, &w);
	assert_false(chord_sum_equal(&x, &y));
	chord_sum_add(&y, &a, &v);
	assert_true(chord_sum_equal(&x, &y));
	y = (struct chord_sum){0};
	chord_sum_add(&y, &a, &w);
	chord_sum_add(&y, &b, &v);
	assert_false(chord_sum_equal(&x, &y));
}

static struct chord_peer peer_on(unsigned machine, uint16_t port)
{
	return (struct chord_peer){.id = {{port}}, .ip[15] = (unsigned char)machine, .port = port};
}

static void copies_are_on_distinct_machines(void **state)
{
	const struct chord_peer owner = peer_on(1, 1);
	const struct chord_peer next[5] = {peer_on(1, 2), peer_on(2, 3), peer_on(2, 4),
	                                   peer_on(3, 5), peer_on(4, 6)};
	const struct chord_peer one[3] = {peer_on(1, 2), peer_on(1, 3), peer_on(2, 4)};
	struct chord_peer got[4];

	(void)state;
	assert_int_equal(chord_choose_holders(&owner, next, 5, 2, got), 2);
	assert_int_equal(got[0].port, 3);
	assert_int_equal(got[1].port, 5);
	/* If there are too few machines, the nearest nodes hold the remaining copies. */
	assert_int_equal(chord_choose_holders(&owner, one, 3, 2, got), 2);
	assert_int_equal(got[0].port, 2);
	assert_int_equal(got[1].port, 4);
	assert_int_equal(chord_choose_holders(&owner, next, 1, 2, got), 1);
	assert_int_equal(chord_choose_holders(&owner, next, 0, 2, got), 0);
}

/* ---- Ring bootstrap. */

#define NODES 5

struct hall {
	struct chord_bootstrap m[NODES];
	uint64_t now;
};

static void hall_begin(struct hall *h, uint16_t expect)
{
	*h = (struct hall){.now = 1};
	for (unsigned i = 0; i < NODES; i++) {
		struct chord_peer p = peer_on(i + 1, (uint16_t)(100 - i));

		chord_bootstrap_init(&h->m[i], &p, 0, expect);
	}
}

/* Sends a hello from one node to another, through the wire encoding. */
static void tell(struct hall *h, unsigned from, unsigned to)
{
	struct chord_peer names[CHORD_BOOTSTRAP_MAX];
	struct chord_bootstrap_message said = {.type = CHORD_BOOTSTRAP_HELLO,
	                                       .expect = h->m[from].expect,
	                                       .from = h->m[from].me,
	                                       .peers = names};
	struct chord_message_storage room;
	struct buf b = {0};

	said.count = chord_bootstrap_members(&h->m[from], h->now, names, &said.ring);
	chord_bootstrap_encode(&b, &said);
	assert_int_equal(chord_bootstrap_decode((struct span){b.data, b.len}, &said, &room, &e), 0);
	chord_bootstrap_receive(&h->m[to], &said, h->now);
	buf_done(&b);
}

static unsigned due(struct hall *h)
{
	unsigned n = 0;

	for (unsigned i = 0; i < NODES; i++)
		n += chord_bootstrap_should_create(&h->m[i], h->now) << i;
	return n;
}

static void node_with_the_smallest_id_creates_the_ring_once_all_know_each_other(void **state)
{
	struct hall h;

	(void)state;
	hall_begin(&h, 3);
	assert_int_equal(due(&h), 0);
	for (int round = 0; round < 2; round++) {
		/* Nodes 0, 2 and 4 exchange hellos. Node 4 has the smallest id. */
		for (unsigned a = 0; a < NODES; a += 2)
			for (unsigned b = 0; b < NODES; b += 2)
				if (a != b)
					tell(&h, a, b);
		if (round == 0)
			continue;
		assert_int_equal(due(&h), 1u << 4);
	}
	/* If node 4 may not create a ring, the node with the next id creates it. */
	h.m[4].expect = 0;
	tell(&h, 4, 0);
	tell(&h, 4, 2);
	assert_int_equal(due(&h), 1u << 2);
	h.m[4].expect = 3;
	tell(&h, 4, 0);
	tell(&h, 4, 2);
	/* No node creates the ring while only some nodes know about a newcomer. */
	tell(&h, 1, 4);
	assert_int_equal(due(&h), 0);
	/* Nodes that stay silent time out, and no longer count. */
	h.now += 2 * CHORD_BOOTSTRAP_TIMEOUT_NS;
	assert_int_equal(due(&h), 0);
}

static void bootstrap_ignores_nodes_of_another_ring(void **state)
{
	struct chord_peer names[CHORD_BOOTSTRAP_MAX];
	struct hall h;
	uint64_t ring;

	(void)state;
	hall_begin(&h, 2);
	h.m[0].ring = 7;
	h.m[1].ring = 8;
	tell(&h, 0, 1);
	assert_int_equal(chord_bootstrap_members(&h.m[1], h.now, names, &ring), 1);
	assert_int_equal(ring, 8);
	tell(&h, 0, 2);
	tell(&h, 1, 2);
	assert_int_equal(chord_bootstrap_members(&h.m[2], h.now, names, &ring), 2);
	assert_int_equal(ring, 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(requests_round_trip),
	    cmocka_unit_test(replies_round_trip),
	    cmocka_unit_test(checksum_depends_on_the_entries_but_not_their_order),
	    cmocka_unit_test(copies_are_on_distinct_machines),
	    cmocka_unit_test(node_with_the_smallest_id_creates_the_ring_once_all_know_each_other),
	    cmocka_unit_test(bootstrap_ignores_nodes_of_another_ring),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

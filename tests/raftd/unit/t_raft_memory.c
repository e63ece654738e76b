/*
 * raft: allocation failures while decoding a message and starting a node.  t_raft_storm tests other
 * allocation failures.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <string.h>

#include "fail_alloc.h"
#include "raft_net.h"
#include "raftd/raft/raft.h"

static struct span as_span(const struct buf *b)
{
	return (struct span){b->data, b->len};
}

static struct raft_conf members(unsigned n)
{
	struct raft_conf c = {.count = n};

	for (unsigned i = 0; i < n; i++)
		c.member[i] = (struct raft_member){.id = i + 1, .voter = true, .was_voter = true};
	return c;
}

/* The storage is unchanged, and the message can be decoded when memory is available again. */
static void decoding_fails_cleanly_without_memory(void **state)
{
	static const size_t counts[] = {1, 16, 17, 100};
	struct raft_message_storage room = {.entries = NULL};
	struct raft_entry entries[100];
	struct raft_message m = {
	    .type = RAFT_APPEND, .cluster = 1, .from = 2, .to = 1, .term = 1, .entries = entries};
	struct raft_message got;
	struct buf b = {0};
	unsigned failed = 0;
	struct err e;

	(void)state;
	for (unsigned i = 0; i < 100; i++)
		entries[i] = net_entry(i + 1, 1);
	for (unsigned i = 0; i < 4; i++) {
		m.count = counts[i];
		buf_clear(&b);
		raft_message_put(&b, &m);
		fail_alloc_at(1);
		if (raft_message_get(as_span(&b), &got, &room, &e) < 0) {
			assert_int_equal(e.code, ENOMEM);
			assert_string_equal(e.msg, "append: out of memory");
			failed++;
		}
		fail_alloc_end();
		assert_int_equal(raft_message_get(as_span(&b), &got, &room, &e), 0);
		assert_int_equal(got.count, counts[i]);
		assert_int_equal(got.entries[counts[i] - 1].index, counts[i]);
	}
	/* The storage starts with 16 entries, and doubles. */
	assert_int_equal(failed, 3);
	buf_done(&b);
	raft_message_storage_done(&room);
}

/* The sender checks the buffer's error state, so a partial message is never sent. */
static void encoding_without_memory_marks_the_buffer_as_failed(void **state)
{
	struct raft_conf conf = members(RAFT_MEMBERS_MAX);
	struct raft_message m = {.type = RAFT_SNAPSHOT,
	                         .cluster = 1,
	                         .from = 2,
	                         .to = 1,
	                         .term = 1,
	                         .prev = {1, 1},
	                         .conf = &conf,
	                         .size = 1000,
	                         .data = {(char[1000]){0}, 1000}};
	bool failed = true;
	struct err e;

	(void)state;
	for (unsigned nth = 1; failed; nth++) {
		struct buf b = {0};

		fail_alloc_at(nth);
		raft_message_put(&b, &m);
		failed = fail_alloc_end();
		assert_int_equal(buf_ok(&b, &e), failed ? -1 : 0);
		assert_true(failed || nth > 2);
		buf_done(&b);
	}
}

/* A node is created completely or not at all.  SAN=address detects any leak. */
static void node_creation_fails_cleanly_without_memory(void **state)
{
	const struct raft_config cfg = {.cluster = 1, .self = 1};
	struct raft_conf conf = members(3);
	struct raft_entry entries[200];
	struct raft_start start = {.term = 1, .entries = entries, .count = 200};
	struct buf rooms[20] = {{0}};
	struct raft *r = NULL;
	unsigned nth = 0;
	struct err e;

	(void)state;
	for (unsigned i = 0; i < 200; i++)
		entries[i] = net_entry(i + 1, 1);
	for (unsigned i = 0; i < 20; i++) {
		entries[i] = raft_bootstrap_entry(&conf, &rooms[i]);
		entries[i].index = i + 1;
	}
	while (r == NULL) {
		fail_alloc_at(++nth);
		r = raft_new(&cfg, &start, &e);
		assert_int_equal(fail_alloc_end(), r == NULL);
		assert_true(r != NULL || (e.code == ENOMEM && strstr(e.msg, "out of memory")));
	}
	/*
	 * Allocations: the node, its entries, and the growing arrays of entries and configurations.
	 */
	assert_true(nth > 1 + 20 + 2 + 2);
	assert_int_equal(raft_entry(r, 200)->index, 200);
	raft_free(r);
	for (unsigned i = 0; i < 20; i++)
		buf_done(&rooms[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(decoding_fails_cleanly_without_memory),
	    cmocka_unit_test(encoding_without_memory_marks_the_buffer_as_failed),
	    cmocka_unit_test(node_creation_fails_cleanly_without_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* kv: the work that a large deletion defers gives the same state, whenever it runs. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"
#include "seeded.h"

#define S   UINT64_C(1000000000)
#define MIN (60 * S)

static struct kv_command c;

/* Applies transactions that set the keys PREFIX00000, PREFIX00001 and so on. */
static void set_many(struct kv_run *r, const char *prefix, unsigned count)
{
	static char keys[KV_OPS_MAX][32];

	for (unsigned i = 0; i < count; i += c.op_count) {
		c = (struct kv_command){.type = KV_TXN};
		for (; c.op_count < KV_OPS_MAX && i + c.op_count < count; c.op_count++) {
			char *key = keys[c.op_count];

			snprintf(key, sizeof(keys[0]), "%s%05u", prefix, i + c.op_count);
			c.ops[c.op_count] = (struct kv_op){
			    .verb = KV_SET, .key = text_span(key), .value = text_span("v")};
		}
		assert_int_equal(kv_run_command(r, &c), KV_OK);
	}
}

/*
 * These hashes come from a released raftd that deletes each key separately.  They must match,
 * because a cluster may have nodes of both versions.
 */
static void state_hashes_after_large_deletions_match_those_of_the_released_version(void **state)
{
	static const uint64_t released[] = {0x8c54f22f94864017, 0xaee1ad4a4de375b1,
	                                    0x8cfa0428c4171a99, 0xdf1b52240c5c7284,
	                                    0xae52dc57dc300176, 0xce46b0bf2c1bcec6};
	struct kv_run r;
	uint64_t hash[6];

	(void)state;
	kv_run_begin(&r);
	r.unchecked = true;
	r.clock_ns = S;
	set_many(&r, "a/", 70000);
	set_many(&r, "b/", 30000);
	set_many(&r, "c/", 300);
	/*
	 * Exceed the tombstone limit.  Some tombstones have the same age, and differ only by key.
	 */
	r.clock_ns = 10 * S;
	kv_run_delete_tree(&r, "b/");
	kv_run_delete_tree(&r, "a/");
	hash[0] = kv_hash(r.kv);
	r.clock_ns = 20 * S;
	kv_run_set(&r, "a/69999", "again");
	kv_run_set(&r, "a/00001", "again");
	kv_run_delete_tree(&r, "c/002");
	kv_run_delete(&r, "a/69999");
	hash[1] = kv_hash(r.kv);
	/* This deletion evicts all earlier tombstones. */
	set_many(&r, "a/", 70000);
	r.clock_ns = 30 * S;
	kv_run_delete_tree(&r, "a");
	hash[2] = kv_hash(r.kv);
	set_many(&r, "d/", 1000);
	r.clock_ns = 40 * S;
	kv_run_delete_tree(&r, "");
	hash[3] = kv_hash(r.kv);
	kv_run_tick(&r, 15 * MIN - 10 * S);
	hash[4] = kv_hash(r.kv);
	kv_run_tick(&r, 10 * S);
	hash[5] = kv_hash(r.kv);
	for (int i = 0; i < 6; i++)
		if (hash[i] != released[i])
			fail_msg("hash %d is 0x%016llx", i, (unsigned long long)hash[i]);
	kv_run_end(&r);
}

/*
 * ---- Two stores with the same commands.  The second defers its work and does it in small steps.
 */

static void any_command(struct kv_run *r, uint64_t *rand)
{
	static const char *const prefixes[] = {"", "p", "p/", "p/0", "p/001", "q/", "q/00", "none"};
	static char keys[2][32];
	struct span prefix = text_span(prefixes[seeded_below(rand, 8)]);
	struct span key;

	for (int i = 0; i < 2; i++)
		snprintf(keys[i], sizeof(keys[0]), "%c/%05u", "pq"[seeded_below(rand, 2)],
		         (unsigned)seeded_below(rand, 500));
	key = text_span(keys[0]);
	c = (struct kv_command){.type = KV_ONE, .op_count = 1};
	memset(c.session.id, 's', ID_LEN);
	switch (seeded_below(rand, 12)) {
	case 0:
		c.ops[0] = (struct kv_op){.verb = KV_DELETE_TREE, .key = prefix};
		break;
	case 1: /* the transaction may fail, and then changes nothing */
	case 2:
		c.type = KV_TXN;
		c.op_count = 4;
		c.ops[0] = (struct kv_op){.verb = KV_DELETE, .key = key};
		c.ops[1] = (struct kv_op){.verb = KV_DELETE_TREE, .key = prefix};
		c.ops[2] = (struct kv_op){.verb = KV_SET, .key = text_span(keys[1])};
		c.ops[3] = (struct kv_op){.verb = seeded_below(rand, 2) == 0 ? KV_CHECK_NOT_EXISTS
		                                                             : KV_GET_OR_EMPTY,
		                          .key = text_span(keys[1])};
		break;
	case 3:
		c.type = KV_SESSION_CREATE;
		c.session.behavior = seeded_below(rand, 2) == 0 ? KV_RELEASE : KV_DELETE_KEYS;
		c.session.lock_delay_ns = S;
		break;
	case 4:
		c.type = seeded_below(rand, 3) == 0 ? KV_SESSION_DESTROY : KV_TICK;
		break;
	case 5:
	case 6:
		c.ops[0] = (struct kv_op){.verb = KV_LOCK, .key = key};
		memset(c.ops[0].session, 's', ID_LEN);
		break;
	case 7:
		c.ops[0] = (struct kv_op){.verb = KV_SET, .key = key, .value = prefix};
		break;
	case 8:
		c.type = seeded_below(rand, 20) == 0 ? KV_REPLACE : KV_TICK;
		break;
	default:
		c.ops[0] = (struct kv_op){.verb = KV_DELETE, .key = key};
		break;
	}
	if (c.type != KV_ONE && c.type != KV_TXN)
		c.op_count = 0;
	if (c.type == KV_REPLACE)
		memset(c.stage.id, 1, ID_LEN);
	(void)r;
}

/* Adds the same watches to both stores.  Each watch must wake at the same entry in both. */
static void watch_some(struct kv_run *a, struct kv_run *b, uint64_t *rand)
{
	char key[32];
	struct kv_watch_spec spec = {.since = kv_table_index(a->kv), .cookie = a->index};
	struct kv_watch *w;
	struct err e;

	snprintf(key, sizeof(key), "%c/%05u", "pq"[seeded_below(rand, 2)],
	         (unsigned)seeded_below(rand, 500));
	spec.key = (struct span){key, seeded_below(rand, strlen(key) + 1)};
	spec.kind = spec.key.len == strlen(key) ? KV_WATCH_KEY : KV_WATCH_PREFIX;
	assert_int_equal(kv_watch_add(a->kv, &spec, &w, &e), kv_watch_add(b->kv, &spec, &w, &e));
}

static void assert_woke_the_same(const struct kv_run *a, const struct kv_run *b)
{
	assert_int_equal(kv_output_triggered_count(&a->out), kv_output_triggered_count(&b->out));
	for (size_t i = 0; i < kv_output_triggered_count(&a->out); i++)
		assert_true(kv_run_woke(b, kv_output_triggered_watch(&a->out, i)));
}

static void assert_twins(struct kv *a, struct kv *b)
{
	struct buf x = kv_run_snapshot(a, 100000);
	struct buf y = kv_run_snapshot(b, 100000);

	assert_int_equal(x.len, y.len);
	assert_memory_equal(x.data, y.data, x.len);
	buf_done(&x);
	buf_done(&y);
}

static void settle_some(struct kv *kv, uint64_t *rand)
{
	struct err e;

	if (seeded_below(rand, 3) > 0)
		assert_int_equal(kv_run_deferred(kv, seeded_below(rand, 1500), &e), 0);
}

static void run_twins(uint64_t rand)
{
	struct kv_run a;
	struct kv_run b;
	struct kv_stat stat;
	struct err e;
	unsigned deferred = 0;

	kv_run_begin(&a);
	kv_run_begin(&b);
	b.unchecked = true;
	kv_enable_deferred_work(b.kv);
	for (unsigned i = 0; i < 300; i++) {
		if (seeded_below(&rand, 15) == 0) {
			unsigned count = (unsigned)seeded_below(&rand, 500);
			const char *prefix = seeded_below(&rand, 2) == 0 ? "p/" : "q/";

			a.unchecked = true;
			set_many(&a, prefix, count);
			set_many(&b, prefix, count);
			a.unchecked = false;
		}
		if (seeded_below(&rand, 10) == 0)
			watch_some(&a, &b, &rand);
		a.clock_ns += seeded_below(&rand, 50) == 0 ? 16 * MIN : seeded_below(&rand, 20 * S);
		b.clock_ns = a.clock_ns;
		any_command(&a, &rand);
		assert_int_equal(kv_run_command(&a, &c), kv_run_command(&b, &c));
		assert_woke_the_same(&a, &b);
		deferred += kv_pending_work(b.kv) == KV_PENDING_INDEXES;
		settle_some(b.kv, &rand);
		if (seeded_below(&rand, 20) == 0)
			assert_true(kv_prefix_index(a.kv, text_span("p/")) ==
			            kv_prefix_index(b.kv, text_span("p/")));
		if (seeded_below(&rand, 30) == 0)
			assert_twins(a.kv, b.kv);
	}
	assert_twins(a.kv, b.kv);
	assert_true(deferred > 0);
	kv_run_delete_tree(&b, "");
	while (kv_pending_work(b.kv) != KV_PENDING_NOTHING)
		assert_int_equal(kv_run_deferred(b.kv, 1 + seeded_below(&rand, 500), &e), 0);
	kv_get_stat(b.kv, &stat);
	assert_int_equal(stat.keys, 0);
	kv_run_end(&a);
	kv_run_end(&b);
}

static void state_is_the_same_whenever_background_cleanup_runs(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(30); round++)
		run_twins(seeded_next(&rand));
}

/* A snapshot with only some of the tombstones would differ from the state of the other nodes. */
static void snapshot_is_refused_after_background_cleanup_ran_out_of_memory(void **state)
{
	struct kv_run r;
	struct kv_stat stat;
	struct err e;

	(void)state;
	kv_run_begin(&r);
	r.unchecked = true;
	kv_enable_deferred_work(r.kv);
	set_many(&r, "k", 300);
	kv_run_delete_tree(&r, "k");
	assert_int_equal(kv_pending_work(r.kv), KV_PENDING_INDEXES);
	kv_get_stat(r.kv, &stat);
	kv_set_bytes_max(r.kv, stat.bytes);
	assert_int_equal(kv_run_deferred(r.kv, SIZE_MAX, &e), -1);
	assert_int_equal(e.code, ENOMEM);
	assert_null(kv_snapshot_begin(r.kv));
	kv_set_bytes_max(r.kv, UINT64_MAX);
	assert_null(kv_snapshot_begin(r.kv));
	assert_int_equal(kv_apply(r.kv, &(struct kv_input){.index = r.index + 1}, &r.out, &e), -1);
	kv_run_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(
		state_hashes_after_large_deletions_match_those_of_the_released_version),
	    cmocka_unit_test(state_is_the_same_whenever_background_cleanup_runs),
	    cmocka_unit_test(snapshot_is_refused_after_background_cleanup_ran_out_of_memory),
	};

	return cmocka_run_group_tests_name("kv_deferred", tests, NULL, NULL);
}

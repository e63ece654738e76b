/* kv: deduplication.  A command that is sent again is not applied again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "kv_run.h"
#include "raftd/kv/once.h"
#include "seeded.h"

#define S UINT64_C(1000000000)

static struct kv_run r;

static struct kv_command command_of(char client, uint64_t seq, uint64_t first)
{
	struct kv_command c = {.type = KV_TICK,
	                       .has_once = true,
	                       .once = {.seq = seq, .first_outstanding = first, .ttl_ns = 60 * S}};

	memset(c.once.client, client, ID_LEN);
	return c;
}

static uint8_t set(char client, uint64_t seq, uint64_t first, const char *value)
{
	struct kv_command c = command_of(client, seq, first);

	c.type = KV_ONE;
	c.op_count = 1;
	c.ops[0] = (struct kv_op){.verb = KV_SET, .key = text_span("a"), .value = text_span(value)};
	return kv_run_command(&r, &c);
}

static void assert_value(const char *value)
{
	assert_true(span_is(kv_run_get(&r, "a").value, text_span(value)));
}

static uint64_t results(void)
{
	struct kv_stat stat;

	kv_get_stat(r.kv, &stat);
	return stat.results;
}

static void retried_command_returns_the_stored_result_and_is_not_applied_again(void **state)
{
	(void)state;
	assert_int_equal(set('c', 1, 1, "1"), KV_OK);
	assert_int_equal(r.result.modify, 1);
	kv_run_set(&r, "a", "by another");
	assert_int_equal(set('c', 1, 1, "1"), KV_OK);
	assert_int_equal(r.result.modify, 1);
	assert_value("by another");
}

static void retry_of_a_failed_command_returns_the_stored_failure(void **state)
{
	struct kv_command c = command_of('c', 1, 1);

	(void)state;
	c.type = KV_ONE;
	c.op_count = 1;
	c.ops[0] = (struct kv_op){.verb = KV_CAS, .key = text_span("a"), .index = 2};
	assert_int_equal(kv_run_command(&r, &c), KV_STALE);
	kv_run_set(&r, "a", "x");
	assert_int_equal(kv_run_command(&r, &c), KV_STALE);
	assert_value("x");
}

static void sequence_numbers_are_per_client(void **state)
{
	(void)state;
	assert_int_equal(set('c', 1, 1, "1"), KV_OK);
	assert_int_equal(set('d', 1, 1, "2"), KV_OK);
	assert_value("2");
}

static void concurrent_commands_may_arrive_in_any_order(void **state)
{
	(void)state;
	set('c', 1, 1, "1");
	set('c', 4, 2, "4");
	set('c', 2, 2, "2");
	set('c', 3, 2, "3");
	assert_int_equal(set('c', 4, 2, "4"), KV_OK);
	assert_value("3");
	assert_int_equal(results(), 3);
}

static void acknowledged_results_are_dropped(void **state)
{
	(void)state;
	for (uint64_t seq = 1; seq < 100; seq++)
		set('c', seq, seq, "x");
	assert_int_equal(results(), 1);
	assert_int_equal(set('c', 98, 98, "x"), KV_FORGOTTEN);
	/* A lower first_outstanding does not bring dropped results back. */
	assert_int_equal(set('c', 99, 1, "x"), KV_OK);
	assert_int_equal(set('c', 98, 1, "x"), KV_FORGOTTEN);
}

static void retry_is_recognized_although_its_acknowledged_sequence_number_changed(void **state)
{
	(void)state;
	set('c', 1, 1, "1");
	set('c', 2, 1, "2");
	set('c', 3, 1, "3");
	assert_int_equal(set('c', 3, 3, "3"), KV_OK);
	assert_int_equal(r.result.modify, 3);
}

static void sequence_number_reused_for_a_different_command_is_refused(void **state)
{
	(void)state;
	set('c', 1, 1, "1");
	assert_int_equal(set('c', 1, 1, "2"), KV_REUSED);
	assert_value("1");
	assert_int_equal(set('c', 1, 1, "1"), KV_OK);
}

static void unknown_client_is_refused_unless_its_sequence_number_is_1(void **state)
{
	(void)state;
	assert_int_equal(set('c', 2, 2, "1"), KV_UNKNOWN_CLIENT);
	assert_false(kv_run_has(&r, "a"));
	assert_int_equal(set('c', 2, 1, "1"), KV_UNKNOWN_CLIENT);
	assert_int_equal(results(), 0);
}

static void a_client_is_forgotten_after_its_ttl(void **state)
{
	struct kv_stat stat;

	(void)state;
	set('c', 1, 1, "1");
	kv_run_tick(&r, 59 * S);
	set('c', 2, 2, "2");
	assert_true(kv_next_expiry(r.kv) == 119 * S);
	kv_run_tick(&r, 59 * S);
	/* A retry also renews the client's TTL. */
	assert_int_equal(set('c', 2, 2, "2"), KV_OK);
	kv_run_tick(&r, 59 * S);
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.clients, 1);
	kv_run_tick(&r, 1 * S);
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.clients, 0);
	assert_int_equal(stat.results, 0);
	assert_int_equal(set('c', 2, 2, "2"), KV_UNKNOWN_CLIENT);
	assert_int_equal(set('c', 3, 2, "2"), KV_UNKNOWN_CLIENT);
}

static void oldest_stored_result_is_evicted_when_a_client_has_too_many_results(void **state)
{
	(void)state;
	for (uint64_t seq = 1; seq <= KV_ONCE_WINDOW; seq++)
		set('c', seq, 1, "x");
	assert_int_equal(results(), KV_ONCE_WINDOW);
	assert_int_equal(set('c', 1, 1, "x"), KV_OK);
	set('c', KV_ONCE_WINDOW + 1, 1, "y");
	assert_int_equal(results(), KV_ONCE_WINDOW);
	/* The evicted command is not applied again. */
	assert_int_equal(set('c', 1, 1, "x"), KV_FORGOTTEN);
	assert_value("y");
	assert_int_equal(set('c', 2, 1, "x"), KV_OK);
}

static void client_limit_evicts_the_client_that_expires_first(void **state)
{
	struct kv_command c = command_of('c', 1, 1);
	struct kv_stat stat;
	struct err e;

	(void)state;
	r.unchecked = true;
	for (uint64_t i = 0; i <= KV_CLIENTS_MAX; i++) {
		memcpy(c.once.client, &i, sizeof(i));
		/* The second client expires first. */
		c.once.ttl_ns = i == 1 ? 10 : 20;
		assert_int_equal(kv_run_command(&r, &c), KV_OK);
	}
	kv_get_stat(r.kv, &stat);
	assert_int_equal(stat.clients, KV_CLIENTS_MAX);
	assert_int_equal(stat.results, KV_CLIENTS_MAX);
	assert_int_equal(kv_check(r.kv, &e), 0);
	c.once.seq = 2;
	for (uint64_t i = 0; i < 3; i++) {
		memcpy(c.once.client, &i, sizeof(i));
		assert_int_equal(kv_run_command(&r, &c), i == 1 ? KV_UNKNOWN_CLIENT : KV_OK);
	}
}

/* Makes c a transaction whose result is about 60 KiB. */
static void set_reader(struct kv_command *c, unsigned n)
{
	c->type = KV_TXN;
	c->op_count = 1;
	c->ops[0] = (struct kv_op){.verb = KV_GET, .key = text_span("big")};
	memcpy(c->once.client, &n, sizeof(n));
}

static void client_is_evicted_when_stored_results_exceed_the_byte_limit(void **state)
{
	char *value = calloc(1, KV_VALUE_MAX);
	struct kv_op op = {.verb = KV_SET, .key = text_span("big"), .value = {value, 60000}};
	struct kv_command c = command_of('c', 1, 1);
	struct kv_stat stat;
	struct err e;
	unsigned n = KV_ONCE_BYTES_MAX / 60000 + 2;

	(void)state;
	kv_run_op(&r, &op);
	r.unchecked = true;
	for (unsigned i = 0; i < n; i++) {
		set_reader(&c, i);
		/* The limit also applies to clients that never expire. */
		c.once.ttl_ns = i == 0 ? UINT64_MAX - 1 : UINT64_MAX;
		assert_int_equal(kv_run_command(&r, &c), KV_OK);
	}
	kv_get_stat(r.kv, &stat);
	assert_true(stat.results < n && stat.results > n - 5);
	assert_int_equal(kv_check(r.kv, &e), 0);
	c.once.seq = 2;
	set_reader(&c, 0);
	assert_int_equal(kv_run_command(&r, &c), KV_UNKNOWN_CLIENT);
	set_reader(&c, n - 1);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	free(value);
}

static void command_with_a_result_too_large_to_store_has_no_effect(void **state)
{
	char *value = calloc(1, KV_VALUE_MAX);
	struct kv_op op = {.verb = KV_SET, .key = text_span("big"), .value = {value, 70000}};
	struct kv_command c = command_of('c', 1, 1);

	(void)state;
	kv_run_op(&r, &op);
	set_reader(&c, 0);
	c.ops[c.op_count++] = (struct kv_op){.verb = KV_SET, .key = text_span("a")};
	assert_int_equal(kv_run_command(&r, &c), KV_TOO_LARGE);
	assert_false(kv_run_has(&r, "a"));
	free(value);
}

/* The stored results must be part of the snapshot. */
static void retried_command_is_not_applied_again_after_a_snapshot_restore(void **state)
{
	struct kv_restore *restore = kv_restore_begin();
	struct kv_run other;
	struct buf b;
	struct err e;

	(void)state;
	kv_run_begin(&other);
	set('c', 1, 1, "1");
	set('c', 2, 1, "2");
	b = kv_run_snapshot(r.kv, 1000);
	assert_int_equal(kv_restore_write(restore, b.data, b.len, &e), 0);
	assert_int_equal(kv_restore_commit(restore, other.kv, &other.out, &e), 0);
	other.index = r.index;
	kv_run_end(&r);
	r = other;
	assert_int_equal(set('c', 1, 1, "1"), KV_OK);
	assert_int_equal(r.result.modify, 1);
	assert_value("2");
	assert_int_equal(set('c', 3, 3, "3"), KV_OK);
	buf_done(&b);
}

static void session_commands_and_ticks_are_deduplicated(void **state)
{
	struct kv_command c = command_of('c', 1, 1);

	(void)state;
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	c = command_of('c', 2, 1);
	c.type = KV_SESSION_CREATE;
	c.session.behavior = KV_RELEASE;
	memset(c.session.id, 's', ID_LEN);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	assert_int_equal(kv_run_command(&r, &c), KV_OK);
	c.once.seq = 3;
	assert_int_equal(kv_run_command(&r, &c), KV_SESSION_EXISTS);
}

/* Several clients send each command at least once, and each command is applied exactly once. */
static void randomly_retried_commands_are_applied_once(void **state)
{
	uint64_t rand = seeded();
	uint64_t done[4] = {0};
	uint64_t value = 0;

	(void)state;
	for (unsigned round = 0; round < seeded_rounds(3000); round++) {
		unsigned n = (unsigned)seeded_below(&rand, 4);
		struct kv_command c = command_of((char)('a' + n), 0, 0);
		uint64_t back = done[n] > 0 ? seeded_below(&rand, 2) : 0;
		uint64_t index = kv_run_has(&r, "n") ? kv_run_get(&r, "n").modify : 0;
		char text[24];

		/* Send the next command, or retry the previous command. */
		c.once.seq = done[n] + 1 - back;
		c.once.first_outstanding = c.once.seq;
		c.type = KV_TXN;
		c.op_count = 1;
		snprintf(text, sizeof(text), "%u.%u", n, (unsigned)c.once.seq);
		c.ops[0] =
		    (struct kv_op){.verb = KV_SET, .key = text_span("n"), .value = text_span(text)};
		assert_int_equal(kv_run_command(&r, &c), KV_OK);
		value += back == 0;
		done[n] += 1 - back;
		assert_true((kv_run_get(&r, "n").modify == r.index) == (back == 0));
		if (back > 0)
			assert_int_equal(kv_run_get(&r, "n").modify, index);
	}
	assert_int_equal(done[0] + done[1] + done[2] + done[3], value);
}

int main(void)
{
#define TEST(f) KV_RUN_TEST(f, &r)
	const struct CMUnitTest tests[] = {
	    TEST(retried_command_returns_the_stored_result_and_is_not_applied_again),
	    TEST(retry_of_a_failed_command_returns_the_stored_failure),
	    TEST(sequence_numbers_are_per_client),
	    TEST(concurrent_commands_may_arrive_in_any_order),
	    TEST(acknowledged_results_are_dropped),
	    TEST(retry_is_recognized_although_its_acknowledged_sequence_number_changed),
	    TEST(sequence_number_reused_for_a_different_command_is_refused),
	    TEST(unknown_client_is_refused_unless_its_sequence_number_is_1),
	    TEST(a_client_is_forgotten_after_its_ttl),
	    TEST(oldest_stored_result_is_evicted_when_a_client_has_too_many_results),
	    TEST(client_limit_evicts_the_client_that_expires_first),
	    TEST(client_is_evicted_when_stored_results_exceed_the_byte_limit),
	    TEST(command_with_a_result_too_large_to_store_has_no_effect),
	    TEST(retried_command_is_not_applied_again_after_a_snapshot_restore),
	    TEST(session_commands_and_ticks_are_deduplicated),
	    TEST(randomly_retried_commands_are_applied_once),
	};

	return cmocka_run_group_tests_name("kv_once", tests, NULL, NULL);
}

/* Tests the record of a lock in a bucket: its format, and its rules under simulated faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "dlock/error.h"
#include "dlock/s3/record.h"
#include "seeded.h"

#define MS      INT64_C(1000000)
#define TTL_MS  100
#define CLIENTS 5

static const char sample[] =
    "{\"format\":1,\"nonce\":\"0000000000000007\",\"checked\":\"s3:9000\",\"token\":\"12\","
    "\"holders\":[{\"owner\":\"a\",\"seats\":0,\"token\":\"11\",\"ttl_ms\":100,\"beat\":3,\"at\":"
    "5000,\"holder\":{\"pid\":1}},"
    "{\"owner\":\"b\",\"seats\":0,\"token\":\"12\",\"ttl_ms\":300,\"beat\":1,\"at\":5000}],"
    "\"waiters\":[{\"owner\":\"c\",\"seats\":1,\"token\":\"0\",\"ttl_ms\":900,\"beat\":1,\"at\":"
    "9000}],"
    "\"note\":\"060\",\"runs\":\"{}\\n\"}\n";

static void decode_valid(struct lock_record *r, struct span text, int64_t now_ns)
{
	struct err e;

	assert_int_equal(record_decode(r, text, now_ns, &e), 0);
}

static void a_format_1_record_round_trips_and_other_formats_are_rejected(void **state)
{
	struct lock_record r = {0};
	struct buf text = {0};
	struct err e;

	(void)state;
	decode_valid(&r, span_str(sample), 0);
	record_encode(&text, &r, 7);
	assert_true(span_is(buf_span(&text), span_str(sample)));
	assert_int_equal(record_decode(&r, span_str("{\"format\":2}"), 0, &e), -1);
	assert_int_equal(e.code, LOCK_UNSUPPORTED);
	assert_int_equal(record_decode(&r, span_str(""), 0, &e), -1);
	assert_int_equal(e.code, LOCK_DAMAGED);
	buf_done(&text);
}

static void mutated_record_is_rejected_or_can_be_encoded_again(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct lock_record r = {0};
		struct buf again = {0};
		char text[sizeof(sample)];
		struct err e;

		memcpy(text, sample, sizeof(text));
		for (uint64_t n = 1 + seeded_below(&rand, 3); n > 0; n--)
			text[seeded_below(&rand, sizeof(text) - 1)] =
			    sample[seeded_below(&rand, sizeof(text) - 1)];
		if (record_decode(&r, span_str(text), 0, &e) == 0) {
			record_encode(&again, &r, 0);
			decode_valid(&r, buf_span(&again), 0);
		}
		record_done(&r);
		buf_done(&again);
	}
}

static void dead_holders_expire_by_the_local_clock_and_not_by_the_server_time(void **state)
{
	const struct lock_record_entry own = {.owner = "c", .seats = 1};
	struct lock_record r = {0};

	(void)state;
	decode_valid(&r, span_str(sample), 1000 * MS);
	assert_int_equal(record_takeover_ns(&r, &own, true, 6200), 0);
	assert_int_equal(record_takeover_ns(&r, &own, true, 9000), 1300 * MS);
	assert_int_equal(record_expire(&r, 1099 * MS, 9000), 1100 * MS);
	assert_int_equal(record_expire(&r, 1100 * MS, 9000), 1300 * MS);
	assert_false(record_admits(&r, &own, true));
	/*
	 * The first removal was never written.  Reading the record again must not restart the
	 * timer.
	 */
	decode_valid(&r, span_str(sample), 1299 * MS);
	(void)record_expire(&r, 1300 * MS, 1);
	assert_true(record_admits(&r, &own, true));
	assert_int_equal(record_grant(&r, &own, 1)->token, 13);
	record_done(&r);
}

static void clients_that_have_read_the_same_date_agree_on_overdue_entries(void **state)
{
	const struct lock_record_entry entry = {.at_ms = 5000, .ttl_ms = 3000};

	(void)state;
	assert_true(record_left_ms(&entry, 9000) >= 0);
	assert_true(record_left_ms(&entry, 9001) >= 0);
	assert_true(record_left_ms(&entry, 10000) < 0);
}

/* Simulates a new process that watches the object from from_ms to to_ms, and then writes it. */
static size_t watch_and_write(struct buf *object, int64_t from_ms, int64_t to_ms)
{
	struct lock_record r = {0};
	struct buf text = {0};
	size_t count;

	decode_valid(&r, buf_span(object), from_ms * MS);
	decode_valid(&r, buf_span(object), to_ms * MS);
	(void)record_expire(&r, to_ms * MS, 1);
	record_encode(&text, &r, 0);
	count = r.count;
	record_done(&r);
	buf_done(object);
	*object = text;
	return count;
}

static void dead_holder_expires_when_the_waits_of_all_callers_add_up_to_its_ttl(void **state)
{
	struct buf object = {0};

	(void)state;
	buf_add_str(&object, sample);
	assert_int_equal(watch_and_write(&object, 5000, 5050), 3);
	assert_int_equal(watch_and_write(&object, 0, 49), 3);
	assert_int_equal(watch_and_write(&object, 900000, 900000), 3);
	assert_int_equal(watch_and_write(&object, 7, 8), 2);
	buf_done(&object);
}

static void only_fair_callers_respect_the_queue(void **state)
{
	const struct lock_record_entry own = {.owner = "d", .seats = RECORD_SHARED};
	struct lock_record r = {0};

	(void)state;
	decode_valid(&r, span_str(sample), 0);
	assert_true(record_admits(&r, &own, false));
	assert_false(record_admits(&r, &own, true));
	record_done(&r);
}

/* ---- Clients that stall between any two steps, and a server whose clock jumps. */

struct client {
	struct lock_record_entry own;
	struct lock_record record;
	struct buf read, write;
	unsigned version;
	int64_t sent_ns, lease_end_ns;
	uint64_t token; /* The token in `write`, or 0 if that grants nothing. */
	uint64_t stored_token;
};

struct bucket_world {
	struct client clients[CLIENTS];
	struct buf object;
	unsigned version, grants;
	uint64_t rand, last_token;
	int64_t now_ns;
};

static void prepare_write(struct bucket_world *w, struct client *c)
{
	const uint64_t server_ms = 1 + seeded_below(&w->rand, 100000);
	/* The monotonic clocks of different hosts have unrelated origins. */
	const int64_t now_ns = w->now_ns + (c - w->clients) * 7777 * MS;
	struct lock_record_entry *entry;

	buf_clear(&c->read);
	buf_add(&c->read, w->object.data, w->object.len);
	c->version = w->version;
	decode_valid(&c->record, w->version > 0 ? buf_span(&c->read) : (struct span){0}, now_ns);
	(void)record_expire(&c->record, now_ns, server_ms);
	entry = record_find(&c->record, c->own.owner);
	c->token = 0;
	if (entry != NULL && seeded_below(&w->rand, 4) == 0) {
		record_remove(&c->record, entry);
		c->lease_end_ns = 0;
	} else if (record_admits(&c->record, &c->own, true)) {
		c->token = record_grant(&c->record, &c->own, server_ms)->token;
	} else {
		(void)record_beat(&c->record, &c->own, server_ms);
	}
	c->sent_ns = w->now_ns;
	record_encode(&c->write, &c->record, 0);
}

static void finish_write(struct bucket_world *w, struct client *c)
{
	if (c->version == w->version) {
		w->version++;
		buf_clear(&w->object);
		buf_add(&w->object, c->write.data, c->write.len);
		if (c->token != 0 && c->token != c->stored_token) {
			assert_true(c->token > w->last_token);
			w->last_token = c->token;
			w->grants++;
		}
		c->stored_token = c->token;
		if (c->token != 0 &&
		    seeded_below(&w->rand, 10) > 0) /* Otherwise the reply is lost. */
			c->lease_end_ns = c->sent_ns + TTL_MS * MS;
	}
	buf_clear(&c->write);
}

static void valid_leases_never_exceed_the_holder_limit(void **state)
{
	struct bucket_world w = {.rand = seeded()};

	(void)state;
	for (unsigned seats = 1; seats <= 3; seats++) {
		for (unsigned i = 0; i < CLIENTS; i++)
			w.clients[i].own = (struct lock_record_entry){
			    .owner = {(char)('a' + i)}, .seats = seats, .ttl_ms = TTL_MS};
		for (unsigned step = seeded_rounds(30000); step > 0; step--) {
			struct client *c = &w.clients[seeded_below(&w.rand, CLIENTS)];
			unsigned holders = 0;

			w.now_ns += (int64_t)seeded_below(&w.rand, 15) * MS;
			(c->write.len == 0 ? prepare_write : finish_write)(&w, c);
			for (size_t i = 0; i < CLIENTS; i++)
				holders += w.clients[i].lease_end_ns > w.now_ns;
			assert_true(holders <= seats);
		}
	}
	assert_true(w.grants > 20);
	for (size_t i = 0; i < CLIENTS; i++) {
		record_done(&w.clients[i].record);
		buf_done(&w.clients[i].read);
		buf_done(&w.clients[i].write);
	}
	buf_done(&w.object);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_format_1_record_round_trips_and_other_formats_are_rejected),
	    cmocka_unit_test(mutated_record_is_rejected_or_can_be_encoded_again),
	    cmocka_unit_test(dead_holders_expire_by_the_local_clock_and_not_by_the_server_time),
	    cmocka_unit_test(clients_that_have_read_the_same_date_agree_on_overdue_entries),
	    cmocka_unit_test(dead_holder_expires_when_the_waits_of_all_callers_add_up_to_its_ttl),
	    cmocka_unit_test(only_fair_callers_respect_the_queue),
	    cmocka_unit_test(valid_leases_never_exceed_the_holder_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

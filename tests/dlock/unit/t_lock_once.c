/* Tests of the slots of --once and their records (notes), and of comma-separated lock names. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "dlock/lock.h"
#include "dlock/names.h"
#include "dlock/once.h"
#include "seeded.h"

#define S        INT64_C(1000000000)
#define MINUTE_S INT64_C(60)
#define HOUR     (3600 * S)
#define DAY      (24 * HOUR)

static struct span text_of(const struct buf *b)
{
	return (struct span){b->data, b->len};
}

static int is_done(struct span note, int64_t slot, struct err *e)
{
	enum once_outcome ignored;

	return once_is_done(note, slot, &ignored, e);
}

static void a_slot_is_a_minute_an_hour_or_a_local_day(void **state)
{
	const int64_t noon = INT64_C(1797595200); /* 2026-12-18T12:00:00Z */

	(void)state;
	assert_int_equal(once_slot(noon * S, 60 * S, 3600), noon);
	assert_int_equal(once_slot((noon + 60) * S - 1, 60 * S, 3600), noon);
	assert_int_equal(once_slot((noon + 60) * S, 60 * S, 3600), noon + 60);
	assert_int_equal(once_slot((noon + 3599) * S, HOUR, 3600), noon);
	/*
	 * Both times are 00:30 local time, on consecutive days.  Between them, the UTC offset
	 * changes from +1 h to +2 h.
	 */
	assert_int_equal(once_slot(noon * S + 11 * HOUR + HOUR / 2, DAY, 3600),
	                 noon + 12 * HOUR / S);
	assert_int_equal(once_slot(noon * S + 34 * HOUR + HOUR / 2, DAY, 7200),
	                 noon + 36 * HOUR / S);
}

static void run_record_keeps_only_the_most_recent_time_slots_of_a_job(void **state)
{
	struct buf note = {0};
	struct err e;

	(void)state;
	assert_int_equal(is_done((struct span){0}, 60, &e), 0);
	for (int64_t slot = 60; slot <= 6000; slot += 60) {
		struct buf next = {0};

		assert_int_equal(is_done(text_of(&note), slot, &e), 0);
		once_add(text_of(&note), slot, ONCE_SUCCEEDED, &next);
		buf_done(&note);
		note = next;
		for (int64_t old = 60; old <= slot; old += 60)
			assert_int_equal(is_done(text_of(&note), old, &e),
			                 old > slot - MINUTE_S * ONCE_KEPT);
	}
	buf_done(&note);
}

/* A time slot that is recorded again keeps a single entry, and a success is never overwritten. */
static void each_slot_keeps_its_latest_outcome(void **state)
{
	enum { SLOTS = ONCE_KEPT };
	const int64_t first = INT64_C(1797595200);
	enum once_outcome wanted[SLOTS] = {0};
	bool is_recorded[SLOTS] = {0};
	struct buf note = {0};
	uint64_t r = seeded();
	struct err e;

	(void)state;
	for (int round = 0; round < 300; round++) {
		const int at = (int)seeded_below(&r, SLOTS);
		const enum once_outcome outcome =
		    (enum once_outcome)seeded_below(&r, ONCE_OUTCOMES);
		struct buf next = {0};

		once_add(text_of(&note), first + at, outcome, &next);
		buf_done(&note);
		note = next;
		assert_true(note.len <= LOCK_NOTE_MAX);
		is_recorded[at] = true;
		wanted[at] = wanted[at] == ONCE_SUCCEEDED ? ONCE_SUCCEEDED : outcome;
		for (int i = 0; i < SLOTS; i++) {
			enum once_outcome got = ONCE_UNKNOWN;

			assert_int_equal(once_is_done(text_of(&note), first + i, &got, &e),
			                 is_recorded[i]);
			assert_int_equal(got, wanted[i]);
		}
	}
	buf_done(&note);
}

static void malformed_record_of_finished_time_slots_is_rejected(void **state)
{
	static const char *const wrong[] = {" ",   "60  120", "60 x",
	                                    "-60", "60\n",    "99999999999999999999"};
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		assert_int_equal(is_done(span_str(wrong[i]), 60, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
}

/*
 * Four machines have clocks up to 20 minutes apart, and sometimes miss a run.  The job runs exactly
 * once for each minute in which any machine tried it.
 */
static void machines_with_skewed_clocks_run_each_minute_once(void **state)
{
	enum { MINUTES = 1000, HOSTS = 4 };
	unsigned done[MINUTES] = {0};
	unsigned came[MINUTES] = {0};
	int64_t ahead[HOSTS];
	struct buf note = {0};
	uint64_t r = seeded();
	struct err e;

	(void)state;
	for (int h = 0; h < HOSTS; h++)
		ahead[h] = (int64_t)seeded_below(&r, 1200);
	for (int64_t now = 0; now < (int64_t)(MINUTES + 20) * 60; now++)
		for (int h = 0; h < HOSTS; h++) {
			int64_t own = now + ahead[h] - 1200;
			struct buf next = {0};
			int64_t slot;

			if (own < 0 || own % 60 != 0 || own / 60 >= MINUTES ||
			    seeded_below(&r, 4) == 0)
				continue;
			slot = once_slot(own * S + (int64_t)seeded_below(&r, 59) * S, 60 * S, 0);
			came[slot / 60]++;
			if (is_done(text_of(&note), slot, &e) != 0)
				continue;
			done[slot / 60]++;
			once_add(text_of(&note), slot, ONCE_SUCCEEDED, &next);
			buf_done(&note);
			note = next;
		}
	for (int i = 0; i < MINUTES; i++)
		assert_int_equal(done[i], came[i] > 0);
	buf_done(&note);
}

static void history_keeps_the_last_runs_and_their_outcomes(void **state)
{
	struct buf lines = {0};
	struct buf shown = {0};
	struct once_run found;
	size_t count = 0;

	(void)state;
	buf_add_str(&lines, "what somebody else wrote");
	for (int64_t slot = 60; slot <= INT64_C(60) * (ONCE_KEPT + 8); slot += 60) {
		const struct once_run run = {.name = "a \"b\"",
		                             .host = "h1",
		                             .call = {slot, slot * S, -3600, 7, 8},
		                             .start = slot,
		                             .ended_ns = (slot + 1) * S,
		                             .status = (int)(slot / 60)};
		struct buf next = {0};

		once_add_run(text_of(&lines), &run, &next);
		buf_done(&lines);
		lines = next;
	}
	for (size_t i = 0; i < lines.len; i++)
		count += lines.data[i] == '\n';
	assert_int_equal(count, ONCE_KEPT);
	assert_int_equal(once_find_run(text_of(&lines), 60, &found).len, 0);
	once_show_run(once_find_run(text_of(&lines), 540, &found), &shown);
	assert_memory_equal(&found.call, (&(struct once_call){540, 540 * S, -3600, 7, 8}),
	                    sizeof(found.call));
	assert_int_equal(found.status, 9);
	assert_true(span_is(text_of(&shown),
	                    span_str("{\"name\":\"a \\\"b\\\"\",\"slot\":540,\"host\":\"h1\","
	                             "\"began\":\"1970-01-01T00:09:00.000000Z\","
	                             "\"ended\":\"1970-01-01T00:09:01.000000Z\","
	                             "\"status\":9}")));
	buf_done(&shown);
	buf_done(&lines);
}

static void names_are_sorted_bytewise_and_deduplicated(void **state)
{
	static const char *const want[] = {"B", "a", "a b", "b", "\xc3\xa4"};
	struct lock_names n;
	struct err e;

	(void)state;
	assert_int_equal(lock_names_parse(&n, "b,a b,\xc3\xa4,a,B,b,a", &e), 0);
	assert_int_equal(n.count, 5);
	for (size_t i = 0; i < n.count; i++)
		assert_string_equal(n.name[i], want[i]);
	lock_names_done(&n);
}

static void invalid_name_lists_are_rejected(void **state)
{
	static const char *const wrong[] = {
	    "", ",", "a,", ",a", "a,,b", "a,-b", "a,\n", "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"};
	struct lock_names n;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
		assert_int_equal(lock_names_parse(&n, wrong[i], &e), -1);
		assert_int_equal(e.code, EINVAL);
	}
}

static void merging_two_run_records_keeps_outcomes_and_adds_only_later_time_slots(void **state)
{
	struct buf note = {0};
	struct err e;

	(void)state;
	assert_int_equal(once_merge(span_str("0120 0180"), span_str("060 00180 00240"), &note, &e),
	                 0);
	assert_true(span_is(text_of(&note), span_str("0120 0180 00240")));
	assert_int_equal(once_merge(span_str("x"), span_str("60"), &note, &e), -1);
	assert_int_equal(once_merge(span_str("60"), span_str("x"), &note, &e), -1);
	buf_done(&note);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_slot_is_a_minute_an_hour_or_a_local_day),
	    cmocka_unit_test(run_record_keeps_only_the_most_recent_time_slots_of_a_job),
	    cmocka_unit_test(each_slot_keeps_its_latest_outcome),
	    cmocka_unit_test(merging_two_run_records_keeps_outcomes_and_adds_only_later_time_slots),
	    cmocka_unit_test(malformed_record_of_finished_time_slots_is_rejected),
	    cmocka_unit_test(machines_with_skewed_clocks_run_each_minute_once),
	    cmocka_unit_test(history_keeps_the_last_runs_and_their_outcomes),
	    cmocka_unit_test(names_are_sorted_bytewise_and_deduplicated),
	    cmocka_unit_test(invalid_name_lists_are_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

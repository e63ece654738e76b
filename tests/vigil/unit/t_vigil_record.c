/*
 * run_record: a run survives the conversion from file to event, and invalid input is handled
 * safely.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/json/json.h"
#include "seeded.h"
#include "vigil/run/run_record.h"

#define S INT64_C(1000000000)

static const struct run_record begun = {.job = {"backup", 6},
                                        .at_ns = 1798070400 * S,
                                        .every = {"0\t2 * * *", 9},
                                        .due_ns = 1798156800 * S,
                                        .grace_ns = 4200 * S,
                                        .fails = 3};
static const char output[] = "line\n\"quoted\"\0\xff\xe2\x82";

static void put_file(struct buf *b)
{
	struct run_record r = begun;

	record_put_begin(b, &r);
	r.end_ns = r.at_ns + 252 * S;
	r.took_ns = 252 * S;
	r.status = 137;
	r.signal = 9;
	r.cpu_ns = 9 * S;
	r.memory = 30 << 20;
	record_put_end(b, &r, (struct span){output, sizeof(output) - 1});
}

static void assert_span(struct span have, const char *want)
{
	assert_int_equal(have.len, strlen(want));
	assert_memory_equal(have.p, want, have.len);
}

static void check_run(const struct run_record *r)
{
	struct buf text = {0};
	struct err e;

	assert_int_equal(r->kind, RECORD_ENDED);
	assert_int_equal(r->end, RUN_FAILED);
	assert_span(r->job, "backup");
	assert_span(r->every, "0 2 * * *");
	assert_int_equal(r->at_ns, begun.at_ns);
	assert_int_equal(r->due_ns, begun.due_ns);
	assert_int_equal(r->grace_ns, begun.grace_ns);
	assert_int_equal(r->fails, 3);
	assert_int_equal(r->took_ns, 252 * S);
	assert_int_equal(r->status, 137);
	assert_int_equal(r->signal, 9);
	assert_int_equal(r->memory, 30 << 20);
	assert_int_equal(json_unescape(&text, r->output.p + 1, r->output.len - 2, &e), 0);
	assert_memory_equal(text.data, output, 14);
	buf_done(&text);
}

static void a_run_record_keeps_its_fields_when_converted_from_file_to_event(void **state)
{
	struct buf file = {0}, event = {0}, stream = {0};
	struct run_record r;
	struct err e;

	(void)state;
	put_file(&file);
	assert_int_equal(record_read_file((struct span){file.data, file.len}, &r, &e), 0);
	check_run(&r);
	r.host = span_str("db1");
	r.user = span_str("root");
	record_put_event(&event, &r);
	record_put_stream(&stream, &r);
	assert_span((struct span){stream.data, stream.len}, "db1:root:backup");
	assert_int_equal(
	    record_read_event(span_str("RunEnded"), (struct span){event.data, event.len}, &r, &e),
	    0);
	check_run(&r);
	assert_span(r.host, "db1");
	buf_done(&file);
	buf_done(&event);
	buf_done(&stream);
}

static void a_run_with_very_large_cpu_time_and_memory_is_read_back(void **state)
{
	struct run_record r = begun;
	struct buf file = {0};
	struct err e;

	(void)state;
	record_put_begin(&file, &r);
	r.end_ns = r.at_ns + S;
	r.cpu_ns = INT64_MAX;
	r.memory = UINT64_C(64) << 40;
	record_put_end(&file, &r, (struct span){0});
	assert_int_equal(record_read_file((struct span){file.data, file.len}, &r, &e), 0);
	assert_int_equal(r.kind, RECORD_ENDED);
	assert_true(r.cpu_ns > 0 && r.memory > 0);
	buf_done(&file);
}

static void extreme_times_are_clamped_so_that_sums_cannot_overflow(void **state)
{
	static const char file[] = "{\"job\":\"a\",\"begin\":\"2262-04-11T00:00:00Z\","
				   "\"due\":\"2262-04-11T00:00:00Z\"}\n";
	struct run_record r;
	struct err e;

	(void)state;
	assert_int_equal(record_read_file(span_str(file), &r, &e), 0);
	assert_true(r.at_ns > 0 && r.due_ns <= INT64_MAX / 2);
}

static void a_run_file_with_a_truncated_end_record_is_read_as_a_started_run(void **state)
{
	struct buf file = {0};
	struct run_record r;
	struct err e;
	size_t first;

	(void)state;
	put_file(&file);
	first = (size_t)((char *)memchr(file.data, '\n', file.len) - file.data) + 1;
	for (size_t len = 0; len < file.len; len++) {
		int result = record_read_file((struct span){file.data, len}, &r, &e);

		assert_int_equal(result, len < first ? -1 : 0);
		if (result == 0)
			assert_int_equal(r.kind, RECORD_BEGAN);
	}
	buf_done(&file);
}

static void mute_and_notification_records_survive_a_round_trip(void **state)
{
	const struct run_record mute = {.kind = RECORD_MUTE,
	                                .host = {"db1", 3},
	                                .user = {"root", 4},
	                                .job = {"backup", 6},
	                                .at_ns = 9 * S,
	                                .until_ns = 99 * S};
	const struct run_record told = {.kind = RECORD_NOTIFIED,
	                                .host = {"db1", 3},
	                                .at_ns = 9 * S,
	                                .incident = INCIDENT_LISTED,
	                                .note = {"disk /", 6},
	                                .since_ns = 8 * S,
	                                .is_resolved = true};
	struct buf b = {0};
	struct run_record r;
	struct err e;

	(void)state;
	record_put_line(&b, &mute);
	assert_int_equal(record_read_file((struct span){b.data, b.len}, &r, &e), 0);
	assert_int_equal(r.kind, RECORD_MUTE);
	assert_int_equal(r.until_ns, 99 * S);
	buf_clear(&b);
	record_put_event(&b, &told);
	assert_int_equal(
	    record_read_event(span_str("TroubleTold"), (struct span){b.data, b.len}, &r, &e), 0);
	assert_int_equal(r.incident, INCIDENT_LISTED);
	assert_int_equal(r.since_ns, 8 * S);
	assert_true(r.is_resolved);
	assert_span(r.note, "disk /");
	buf_done(&b);
}

static void invalid_records_are_rejected(void **state)
{
	static const char *const bad[] = {
	    "",
	    "{}\n",
	    "[]\n",
	    "{\"job\":\"x\"}\n",
	    "{\"job\":\"../x\",\"begin\":\"2026-12-24T00:00:00Z\"}\n",
	    "{\"job\":\"x y\",\"begin\":\"2026-12-24T00:00:00Z\"}\n",
	    "{\"job\":\"x\",\"begin\":\"1926-12-24T00:00:00Z\"}\n",
	    "{\"job\":\"x\",\"begin\":7}\n",
	    "{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\",\"grace_ms\":-1}\n",
	    "{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\",\"every\":\"a\\u0000\"}\n",
	    "{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\",\"trace\":\"1234\"}\n",
	    ("{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\","
	     "\"trace\":\"0123456789012345;touch hit;12345\"}\n"),
	    "{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\"}\n{\"status\":0}\n",
	    "{\"job\":\"x\",\"begin\":\"2026-12-24T00:00:00Z\"}\nnot json\n",
	    "{\"order\":\"told\",\"job\":\"x\",\"at\":\"2026-12-24T00:00:00Z\"}\n",
	};
	struct run_record r;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_int_equal(record_read_file(span_str(bad[i]), &r, &e), -1);
		assert_int_equal(e.code, EBADMSG);
	}
	assert_int_equal(record_read_event(span_str("Paid"), span_str("{}"), &r, &e), -1);
}

/* A record that is read after random changes can be written, and read again. */
static void mutated_records_are_handled_safely(void **state)
{
	uint64_t rand = seeded();
	struct buf file = {0}, event = {0};
	struct run_record r, again;
	struct err e;

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		buf_clear(&file);
		put_file(&file);
		for (uint64_t n = 1 + seeded_below(&rand, 3); n > 0; n--)
			file.data[seeded_below(&rand, file.len)] = (char)seeded_next(&rand);
		if (record_read_file((struct span){file.data, file.len}, &r, &e) < 0)
			continue;
		r.host = r.user = span_str("a");
		buf_clear(&event);
		record_put_event(&event, &r);
		assert_int_equal(
		    record_read_event(span_str(r.kind == RECORD_ENDED   ? "RunEnded"
		                               : r.kind == RECORD_BEGAN ? "RunBegan"
		                               : r.kind == RECORD_MUTE  ? "JobMuted"
		                                                        : "JobForgotten"),
		                      (struct span){event.data, event.len}, &again, &e),
		    0);
		assert_int_equal(again.at_ns / 1000, r.at_ns / 1000);
	}
	buf_done(&file);
	buf_done(&event);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_run_record_keeps_its_fields_when_converted_from_file_to_event),
	    cmocka_unit_test(a_run_with_very_large_cpu_time_and_memory_is_read_back),
	    cmocka_unit_test(extreme_times_are_clamped_so_that_sums_cannot_overflow),
	    cmocka_unit_test(a_run_file_with_a_truncated_end_record_is_read_as_a_started_run),
	    cmocka_unit_test(mute_and_notification_records_survive_a_round_trip),
	    cmocka_unit_test(invalid_records_are_rejected),
	    cmocka_unit_test(mutated_records_are_handled_safely),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The server reads a report as the host has written it. */
#include "vigil/protocol/report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>

#include "seeded.h"

#define S(text)                        \
	{                              \
		text, sizeof(text) - 1 \
	}

static const char event[] = "{\"host\":\"db1\",\"user\":\"root\",\"job\":\"backup\","
			    "\"begin\":\"2026-11-23T02:00:00.000000Z\","
			    "\"end\":\"2026-11-23T02:04:12.000000Z\",\"took_ms\":252000,"
			    "\"status\":3,\"output\":\"no space\"}";

static void put_report(struct buf *b, bool is_complete)
{
	const struct host_problem notes[] = {{.name = "disk /", .text = "91% \"full\"\n"},
	                                     {.name = "load", .text = "17"}};
	const struct heartbeat word = {.host = S("db1"),
	                               .time_ns = INT64_C(1800000000123456000),
	                               .boot_ns = INT64_MAX,
	                               .boot_id = {1, 2, 3, 255},
	                               .downtime_begin_ns = INT64_C(1700000000000000000),
	                               .downtime_end_ns = INT64_C(1700000001000000000),
	                               .jumped_ns = INT64_C(-3600000000000),
	                               .problems = notes,
	                               .problem_count = 2};

	report_put_heartbeat(b, &word, is_complete);
	report_put_event(b, span_str("RunEnded"), span_str("id-1"), span_str(event));
	report_put_event(b, span_str("TroubleTold"), span_str("id-2"), span_str(event));
	report_put_event(b, span_str("RunEnded"), span_str("id-3"), span_str(event));
}

static void a_report_is_read_as_it_was_written(void **state)
{
	struct run_record record;
	struct host_report r;
	struct buf b = {0};
	struct err e;

	(void)state;
	put_report(&b, true);
	assert_int_equal(report_read_heartbeat((struct span){b.data, b.len}, &r, &e), 0);
	assert_true(r.is_complete && span_is(r.heartbeat.host, span_str("db1")));
	assert_true(r.heartbeat.time_ns == INT64_C(1800000000123456000) &&
	            r.heartbeat.boot_ns == INT64_MAX);
	assert_true(r.heartbeat.boot_id[3] == 255 &&
	            r.heartbeat.jumped_ns == INT64_C(-3600000000000));
	assert_true(r.heartbeat.downtime_end_ns - r.heartbeat.downtime_begin_ns ==
	            INT64_C(1000000000));
	assert_int_equal(r.heartbeat.problem_count, 2);
	assert_string_equal(r.heartbeat.problems[0].text, "91% \"full\"\n");
	assert_int_equal(report_next_record(&r, &record, &e), 1);
	assert_true(span_is(record.id, span_str("id-1")) && record.status == 3);
	/* A host may not send notification records, which only the server writes. */
	assert_int_equal(report_next_record(&r, &record, &e), -1);
	assert_int_equal(e.code, EBADMSG);
	assert_int_equal(report_next_record(&r, &record, &e), 1);
	assert_int_equal(report_next_record(&r, &record, &e), 0);
	buf_clear(&b);
	put_report(&b, false);
	assert_int_equal(report_read_heartbeat((struct span){b.data, b.len}, &r, &e), 0);
	assert_false(r.is_complete);
	buf_done(&b);
}

/* After any mutation, each accepted record still belongs to the reporting host. */
static void a_mutated_report_is_parsed_safely(void **state)
{
	uint64_t random = seeded();
	struct buf b = {0};
	struct err e;

	(void)state;
	for (unsigned i = seeded_rounds(2000); i > 0; i--) {
		struct run_record record;
		struct host_report r;
		size_t lines = 0;
		int n;

		buf_clear(&b);
		put_report(&b, true);
		for (uint64_t k = seeded_below(&random, 4); k-- > 0;)
			b.data[seeded_below(&random, b.len)] = (char)seeded_below(&random, 256);
		b.len -= seeded_below(&random, 3) == 0 ? seeded_below(&random, b.len) : 0;
		if (report_read_heartbeat((struct span){b.data, b.len}, &r, &e) < 0)
			continue;
		while ((n = report_next_record(&r, &record, &e)) != 0) {
			assert_true(++lines <= b.len);
			assert_true(n < 0 || span_is(record.host, r.heartbeat.host));
		}
	}
	buf_done(&b);
}

static void an_event_too_large_for_a_report_is_rejected(void **state)
{
	struct run_record record;
	struct buf b = {0};
	struct err e;

	(void)state;
	buf_add_str(&b, event);
	while (b.len < RECORD_EVENT_MAX)
		buf_add_char(&b, ' ');
	assert_int_equal(
	    record_read_event(span_str("RunEnded"), (struct span){b.data, b.len}, &record, &e), 0);
	buf_add_char(&b, ' ');
	assert_int_equal(
	    record_read_event(span_str("RunEnded"), (struct span){b.data, b.len}, &record, &e), -1);
	buf_done(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_report_is_read_as_it_was_written),
	    cmocka_unit_test(a_mutated_report_is_parsed_safely),
	    cmocka_unit_test(an_event_too_large_for_a_report_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

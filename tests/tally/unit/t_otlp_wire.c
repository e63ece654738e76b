/* The protobuf wire format, collectors' replies, samplers and start times, with seeded input. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/protobuf.h"
#include "base/text.h"
#include "net/http/http_date.h"
#include "seeded.h"
#include "trace/otlp_reply.h"
#include "trace/trace_sampler.h"

static void put_partial_success(struct buf *to, uint64_t rejected, size_t message_len)
{
	const size_t partial = protobuf_begin_bytes(to, 1);
	size_t message;

	protobuf_put_tag(to, 1000, PROTOBUF_FIXED64); /* an unknown field */
	protobuf_put_fixed64(to, rejected);
	protobuf_put_tag(to, 1, PROTOBUF_VARINT);
	protobuf_put_varint(to, rejected);
	message = protobuf_begin_bytes(to, 2);
	for (size_t i = 0; i < message_len; i++)
		buf_add_char(to, 'm');
	protobuf_end_bytes(to, message);
	protobuf_end_bytes(to, partial);
}

static void a_reply_is_read_only_if_it_is_complete(void **state)
{
	struct buf reply = {0}, message = {0};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(500); round > 0; round--) {
		const uint64_t rejected = seeded_next(&rand) >> seeded_below(&rand, 64);
		const size_t len = seeded_below(&rand, round % 10 == 0 ? 20000 : 200);

		buf_clear(&reply);
		buf_clear(&message);
		put_partial_success(&reply, rejected, len);
		assert_int_equal(
		    otlp_reply_rejected(buf_span(&reply), OTLP_PROTOBUF, OTLP_TRACES, &message),
		    rejected <= INT64_MAX ? rejected : 0);
		assert_int_equal(message.len, len);
		reply.len = seeded_below(&rand, reply.len);
		assert_int_equal(
		    otlp_reply_rejected(buf_span(&reply), OTLP_PROTOBUF, OTLP_TRACES, &message), 0);
		assert_int_equal(message.len, len);
	}
	buf_done(&reply);
	buf_done(&message);
}

static void a_ratio_sampler_keeps_the_configured_fraction_of_traces(void **state)
{
	struct trace_context context = {.trace = "0af7651916cd43dd8448eb211c80319c"};
	struct trace_sampler tenth, half;
	uint64_t rand = seeded();
	unsigned kept = 0;
	struct err e;

	(void)state;
	assert_int_equal(trace_sampler_parse(&tenth, "ParentBased_TraceIdRatio", "0.1", &e), 0);
	assert_int_equal(trace_sampler_parse(&half, "traceidratio", "5e-1", &e), 0);
	for (unsigned i = 0; i < 100000; i++) {
		text_put_hex(context.trace + 16, seeded_next(&rand), 16);
		if (!trace_sampler_keeps(&tenth, &context, true))
			continue;
		assert_true(trace_sampler_keeps(&half, &context, true));
		kept++;
	}
	/* The bounds are ten standard deviations from the mean. */
	assert_true(kept > 9000 && kept < 11000);
	assert_int_equal(trace_sampler_parse(&half, "traceidratio", "nan", &e), -1);
	assert_int_equal(half.threshold, 0);
}

static void only_a_limited_number_of_series_removal_times_is_remembered(void **state)
{
	struct series_change c = {.type = METRIC_COUNTER, .value = 1, .now_ns = 1};
	struct buf file = {0}, removals = {0};
	struct series_result result;
	char labels[16] = "";
	struct err e;

	(void)state;
	for (int i = 0; i < SERIES_REMOVALS_MAX + 2; i++) {
		/* The series n=0 is removed twice: first and last. */
		const int n = i <= SERIES_REMOVALS_MAX ? i : 0;

		c.labels =
		    (struct span){labels, snprintf(labels, sizeof(labels), "n%c%d", 0, n) + 1};
		assert_int_equal(series_apply(&file, &c, &result, &e), 0);
		series_note_removals(&removals, &file, c.labels, 100 + i);
		assert_int_equal(series_remove(&file, 0, c.labels), 1);
	}
	assert_int_equal(removals.len, SERIES_REMOVALS_MAX * sizeof(struct series_removal));
	assert_int_equal(series_start_ns(buf_span(&removals), &file, c.labels),
	                 101 + SERIES_REMOVALS_MAX);
	assert_int_equal(series_start_ns(buf_span(&removals), &file, (struct span){"n\0001", 4}),
	                 1);
	assert_int_equal(series_start_ns(buf_span(&removals), &file, (struct span){"n\0002", 4}),
	                 102);
	buf_done(&file);
	buf_done(&removals);
}

static void the_retry_after_header_is_parsed_as_seconds_or_as_a_date(void **state)
{
	const struct span date = span_str("Thu, 01 Jan 1970 00:00:05 GMT");

	(void)state;
	assert_int_equal(http_retry_after_ns(span_str("120"), 7), INT64_C(120) * TEXT_NS_PER_S);
	assert_int_equal(http_retry_after_ns(span_str("99999999999999999999999"), 0), INT64_MAX);
	assert_int_equal(http_retry_after_ns(date, INT64_C(2) * TEXT_NS_PER_S),
	                 INT64_C(3) * TEXT_NS_PER_S);
	assert_int_equal(http_retry_after_ns(date, INT64_C(9) * TEXT_NS_PER_S), 0);
	assert_true(http_retry_after_ns(span_str(""), 0) == -1);
	assert_true(http_retry_after_ns(span_str("-1"), 0) == -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_reply_is_read_only_if_it_is_complete),
	    cmocka_unit_test(a_ratio_sampler_keeps_the_configured_fraction_of_traces),
	    cmocka_unit_test(only_a_limited_number_of_series_removal_times_is_remembered),
	    cmocka_unit_test(the_retry_after_header_is_parsed_as_seconds_or_as_a_date),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

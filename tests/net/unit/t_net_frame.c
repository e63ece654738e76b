#include "net/peer/frame.h"

#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/le_buf.h"
#include "fail_alloc.h"
#include "seeded.h"

struct seen_frame {
	struct buf types, payloads;
	unsigned stop_at; /* stop after this many frames; 0 means never */
};

static bool take(void *ctx, uint8_t type, struct span payload)
{
	struct seen_frame *s = ctx;

	buf_add_char(&s->types, (char)type);
	buf_add(&s->payloads, payload.p, payload.len);
	return s->types.len != s->stop_at;
}

static void seen_done(struct seen_frame *s)
{
	buf_done(&s->types);
	buf_done(&s->payloads);
}

static void frames_are_the_same_however_the_input_is_split(void **state)
{
	uint64_t random = seeded();
	struct buf all = {0};

	(void)state;
	frame_put(&all, 1, span_str("one"), span_str(""));
	frame_put(&all, 2, span_str(""), span_str(""));
	frame_put(&all, 3, span_str("thr"), span_str("ee"));
	for (unsigned i = 0; i < seeded_rounds(500); i++) {
		struct seen_frame s = {.stop_at = 0};
		struct frame_reader r = {.max = 5, .on_frame = take, .ctx = &s};

		for (size_t at = 0, n; at < all.len; at += n) {
			n = 1 + seeded_below(&random, all.len - at);
			assert_int_equal(frame_read(&r, (struct span){all.data + at, n}),
			                 FRAME_CONTINUE);
		}
		assert_int_equal(s.types.len, 3);
		assert_memory_equal(s.types.data, "\1\2\3", 3);
		assert_int_equal(s.payloads.len, 8);
		assert_memory_equal(s.payloads.data, "onethree", 8);
		frame_reader_done(&r);
		seen_done(&s);
	}
	buf_done(&all);
}

static void no_frame_is_delivered_after_the_callback_stops_the_reader(void **state)
{
	struct seen_frame s = {.stop_at = 1};
	struct frame_reader r = {.max = 5, .on_frame = take, .ctx = &s};
	struct buf all = {0};

	(void)state;
	frame_put(&all, 1, span_str("one"), span_str(""));
	frame_put(&all, 2, span_str("two"), span_str(""));
	assert_int_equal(frame_read(&r, (struct span){all.data, 3}), FRAME_CONTINUE);
	assert_int_equal(frame_read(&r, (struct span){all.data + 3, all.len - 3}), FRAME_STOPPED);
	assert_int_equal(s.types.len, 1);
	frame_reader_done(&r);
	seen_done(&s);
	buf_done(&all);
}

/* The frame is rejected on its length alone, before the payload arrives. */
static void invalid_frame_length_is_rejected(void **state)
{
	const uint32_t bad[] = {0, 7, UINT32_MAX};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		struct seen_frame s = {.stop_at = 0};
		struct frame_reader r = {.max = 5, .on_frame = take, .ctx = &s};
		char head[5] = {0};

		le_put32(head, bad[i]);
		assert_int_equal(frame_read(&r, (struct span){head, 5}), FRAME_BAD);
		assert_int_equal(s.types.len, 0);
		frame_reader_done(&r);
	}
}

static void allocation_failure_for_a_partial_frame_is_an_error(void **state)
{
	struct seen_frame s = {.stop_at = 0};
	struct frame_reader r = {.max = 5, .on_frame = take, .ctx = &s};
	struct buf all = {0};

	(void)state;
	frame_put(&all, 1, span_str("one"), span_str(""));
	fail_alloc_at(1);
	assert_int_equal(frame_read(&r, (struct span){all.data, 3}), FRAME_BAD);
	assert_true(fail_alloc_end());
	frame_reader_done(&r);
	seen_done(&s);
	buf_done(&all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(frames_are_the_same_however_the_input_is_split),
	    cmocka_unit_test(no_frame_is_delivered_after_the_callback_stops_the_reader),
	    cmocka_unit_test(invalid_frame_length_is_rejected),
	    cmocka_unit_test(allocation_failure_for_a_partial_frame_is_an_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}

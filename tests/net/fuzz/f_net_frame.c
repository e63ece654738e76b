/*
 * net_frame: however a stream is split into chunks, it yields the same frames and is rejected at
 * the same point.  The frames encode to the original bytes.  The first byte sets the chunk size.
 */
#include <string.h>

#include "fuzz.h"
#include "net/peer/frame.h"

#define PAYLOAD_MAX 64

static bool note(void *ctx, uint8_t type, struct span payload)
{
	CHECK(payload.len <= PAYLOAD_MAX);
	frame_put(ctx, type, payload, (struct span){"", 0});
	return true;
}

static enum frame_read_result run(struct buf *to, struct span bytes, size_t step)
{
	struct frame_reader f = {.max = PAYLOAD_MAX, .on_frame = note, .ctx = to};
	enum frame_read_result r = FRAME_CONTINUE;

	for (size_t at = 0; r == FRAME_CONTINUE && at < bytes.len; at += step) {
		size_t n = bytes.len - at < step ? bytes.len - at : step;

		r = frame_read(&f, (struct span){bytes.p + at, n});
	}
	frame_reader_done(&f);
	return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf whole = {0};
	struct buf pieces = {0};
	struct span bytes;

	if (size == 0)
		return 0;
	bytes = (struct span){(const char *)data + 1, size - 1};
	CHECK(run(&whole, bytes, size) == run(&pieces, bytes, 1 + data[0] % 16u));
	CHECK(whole.len == pieces.len && whole.len <= bytes.len);
	CHECK(whole.len == 0 || memcmp(whole.data, pieces.data, whole.len) == 0);
	CHECK(whole.len == 0 || memcmp(whole.data, bytes.p, whole.len) == 0);
	buf_done(&whole);
	buf_done(&pieces);
	return 0;
}

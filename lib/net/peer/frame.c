#include "net/peer/frame.h"

#include "base/le_buf.h"

#define FRAME_HEADER_LEN 5 /* Size of the length and type fields. */

void frame_put(struct buf *to, uint8_t type, struct span a, struct span b)
{
	le_add32(to, (uint32_t)(a.len + b.len + 1));
	le_add8(to, type);
	buf_add(to, a.p, a.len);
	buf_add(to, b.p, b.len);
}

/*
 * Calls on_frame() for each complete frame in `bytes`, and sets *ret_consumed to their total
 * length.
 */
static enum frame_read_result dispatch_complete_frames(const struct frame_reader *r,
                                                       struct span bytes, size_t *ret_consumed)
{
	size_t at = 0;

	while (bytes.len - at >= FRAME_HEADER_LEN) {
		const char *p = bytes.p + at;
		uint32_t len = le_get32(p);

		if (len == 0 || len - 1 > r->max)
			return FRAME_BAD;
		if (bytes.len - at - 4 < len)
			break;
		at += 4 + (size_t)len;
		if (!r->on_frame(r->ctx, (uint8_t)p[4],
		                 (struct span){p + FRAME_HEADER_LEN, len - 1}))
			return FRAME_STOPPED;
	}
	*ret_consumed = at;
	return FRAME_CONTINUE;
}

/*
 * Appends bytes to the incomplete frame and parses the result.  The buffer is detached from the
 * reader first, because on_frame() may free the reader.
 */
static enum frame_read_result continue_frame(struct frame_reader *r, struct span bytes)
{
	struct buf all = r->part;
	enum frame_read_result result = FRAME_BAD;
	size_t consumed = 0;

	r->part = (struct buf){0};
	buf_add(&all, bytes.p, bytes.len);
	if (!all.failed)
		result = dispatch_complete_frames(r, buf_span(&all), &consumed);
	if (result != FRAME_CONTINUE) {
		buf_done(&all);
		return result;
	}
	buf_consume(&all, consumed);
	r->part = all;
	return result;
}

enum frame_read_result frame_read(struct frame_reader *r, struct span bytes)
{
	enum frame_read_result result;
	size_t consumed = 0;

	if (r->part.len > 0)
		return continue_frame(r, bytes);
	result = dispatch_complete_frames(r, bytes, &consumed);
	if (result != FRAME_CONTINUE)
		return result;
	buf_add(&r->part, bytes.p + consumed, bytes.len - consumed);
	return r->part.failed ? FRAME_BAD : FRAME_CONTINUE;
}

void frame_reader_done(struct frame_reader *r)
{
	buf_done(&r->part);
}

/* store_scan: iterates over the records of a segment, skipping damaged regions. */

#include "base/hash.h"
#include "base/le.h"
#include "chordd/store/store_impl.h"

/* Size of the read buffer.  It is large enough for the longest frame. */
#define WINDOW ((size_t)2 << 20)

void chord_scan_begin(struct chord_scan *c, const struct io *io, int fd, uint32_t salt,
                      uint64_t end)
{
	*c = (struct chord_scan){.io = io, .fd = fd, .salt = salt, .at = SEGMENT_HEAD, .end = end};
}

void chord_scan_done(struct chord_scan *c)
{
	buf_done(&c->window);
}

/*
 * Returns the length of the frame whose header is at `p`, or 0 if `p` is not a valid frame header.
 */
static uint32_t checked_frame_len(const char *p, uint32_t salt)
{
	uint32_t len = le_get32(p + 4);

	if (le_get32(p) != crc32c(salt, p + 4, FRAME_HEAD - 4) || len > CHORD_RECORD_BYTES_MAX ||
	    len < CHORD_RECORD_HEAD)
		return 0;
	return FRAME_HEAD + len;
}

bool chord_frame_decode(struct span frame, uint32_t salt, struct chord_record *ret)
{
	uint32_t len = frame.len < FRAME_HEAD ? 0 : checked_frame_len(frame.p, salt);
	struct span record = {frame.p + FRAME_HEAD, len - FRAME_HEAD};
	struct err ignored;

	if (len == 0 || len > frame.len ||
	    le_get32(frame.p + 8) != crc32c(salt, record.p, record.len))
		return false;
	return chord_record_decode(record, ret, &ignored) == 0;
}

/*
 * Sets *ret to the bytes at offset c->at, refilling the buffer if needed.  The result covers at
 * least the longest possible frame, or else the rest of the file.
 */
static int fill_scan_window(struct chord_scan *c, struct span *ret, struct err *e)
{
	uint64_t want = c->end - c->at < FRAME_MAX ? c->end - c->at : FRAME_MAX;
	ssize_t n;

	if (c->at < c->window_at || c->at + want > c->window_at + c->window.len) {
		uint64_t size = c->end - c->at < WINDOW ? c->end - c->at : WINDOW;

		buf_clear(&c->window);
		if (buf_reserve(&c->window, (size_t)size) == NULL)
			return buf_ok(&c->window, e);
		n = file_read_at(c->io, c->fd, c->window.data, (size_t)size, (off_t)c->at, e);
		if (n < 0)
			return -1;
		c->window.len = (size_t)n;
		c->window_at = c->at;
		if ((size_t)n < size)
			c->end = c->at + (size_t)n; /* The file is shorter than expected. */
	}
	*ret = (struct span){c->window.data + (c->at - c->window_at),
	                     (size_t)(c->window_at + c->window.len - c->at)};
	return 0;
}

int chord_scan_next(struct chord_scan *c, struct chord_record *ret, uint32_t *ret_len,
                    struct err *e)
{
	struct span here = {NULL, 0};

	for (c->skipped = 0; c->at + FRAME_HEAD <= c->end;
	     c->at += FRAME_ALIGN, c->skipped += FRAME_ALIGN) {
		uint32_t len;

		if (fill_scan_window(c, &here, e) < 0)
			return -1;
		if (here.len < FRAME_HEAD)
			break;
		len = checked_frame_len(here.p, c->salt);
		/*
		 * A frame counts only if its zero padding is present, too.  Otherwise it is a torn
		 * write.
		 */
		if (len == 0 || chord_frame_padded_len(len) > here.len ||
		    !chord_frame_decode(here, c->salt, ret))
			continue;
		c->offset = c->at;
		*ret_len = (uint32_t)chord_frame_padded_len(len);
		c->at += *ret_len;
		return 1;
	}
	return 0;
}

/*
 * frame: length-prefixed messages on a link between two daemons.
 *
 * Pure.  A frame consists of the length of the rest (u32, little-endian), a type (u8) and a
 * payload, which may be empty.  A length of 0, or a payload above the reader's limit, ends the
 * link.
 */
#ifndef SHOAL_NET_PEER_FRAME_H
#define SHOAL_NET_PEER_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

/* Appends a frame whose payload is the bytes of `a` followed by the bytes of `b`. */
void frame_put(struct buf *to, uint8_t type, struct span a, struct span b);

struct frame_reader {
	uint32_t max; /* Maximum size of a payload, in bytes. */
	/*
	 * Handles a frame, whose payload is borrowed during the call.  Returns false to stop
	 * reading, in which case the callback may have freed the reader.
	 */
	bool (*on_frame)(void *ctx, uint8_t type, struct span payload);
	void *ctx;
	struct buf part; /* The bytes received so far of an incomplete frame. */
};

enum frame_read_result {
	FRAME_CONTINUE,
	FRAME_STOPPED, /* The on_frame() callback returned false. */
	FRAME_BAD,     /* A frame was invalid, or memory ran out. */
};

/*
 * Parses bytes from the peer, which may be split anywhere, and calls on_frame() for each complete
 * frame.
 */
enum frame_read_result frame_read(struct frame_reader *r, struct span bytes);
void frame_reader_done(struct frame_reader *r);

#endif

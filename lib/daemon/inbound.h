/*
 * inbound: receives frames (net/peer/frame.h) at the accepting end of a link between two daemons.
 *
 * The dialing end is in net/peer/peer.h.
 */
#ifndef SHOAL_DAEMON_INBOUND_H
#define SHOAL_DAEMON_INBOUND_H

#include <stdint.h>

#include "base/span.h"
#include "net/peer/frame.h"
#include "net/server/http_server.h"

struct inbound_calls {
	uint32_t payload_max; /* Maximum size of a frame's payload in bytes. */
	/* Valid frame types are 1 to type_end - 1. Any other type closes the link. */
	uint8_t type_end;
	/*
	 * Called for each frame; the payload is borrowed.  The callback may close the link, but
	 * must not free the struct inbound.
	 */
	void (*receive)(void *ctx, uint8_t type, struct span payload);
	/* Called when the other side has closed the link.  May be NULL. */
	void (*gone)(void *ctx);
};

/*
 * The inbound link from one node, embedded in the daemon's record of that node.  It must be zeroed
 * initially.
 */
struct inbound {
	/* The call that carries the link, or NULL if the node has no link to us. */
	struct http_call *call;
	struct frame_reader reader;
	const struct inbound_calls *calls;
	void *ctx;
};

/*
 * Prepares to read frames from the call c, and closes any earlier link.  The caller must then
 * upgrade the call by passing *ret_link to http_call_upgrade().  `calls` is borrowed, and `in` must
 * not move while the link is open.
 */
void inbound_open(struct inbound *in, struct http_call *c, const struct inbound_calls *calls,
                  void *ctx, struct http_link *ret_link);
/* Closes the link, if there is one, without calling gone(). */
void inbound_close(struct inbound *in);

#endif

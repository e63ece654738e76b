/*
 * peers: transports frames between the nodes of a ring.
 *
 * A ring may have too many nodes to keep a link to each.  A link (net/peer/peer.h) is therefore
 * opened when there is something to send, and closed after it has been idle for a while.  Frames
 * are queued until the link is up.  Links are one-way: the recipient replies over a link of its
 * own.
 *
 * This module identifies nodes by address.  A frame that a node sends to itself is delivered in the
 * same iteration of the event loop, after the current callback has returned.
 *
 * A link starts with an HTTP upgrade request whose headers identify the sender:
 *
 *	GET /v1/link HTTP/1.1
 *	Connection: Upgrade
 *	Upgrade: chordd/1
 *	X-Chordd-Ring: 3f1c...          16 hex digits, or "none"
 *	X-Chordd-Address: 10.0.0.2:8510
 *	X-Chordd-Replicas: 3
 *	X-Chordd-Large: 1               the sender supports large values
 *	X-Chordd-To: 10.0.0.1:8510      the address that was dialed
 *	X-Chordd-History: 0 0           see chordd/replica/history.h; the reply has this header, too
 *	X-Chordd-Roster: 7154... 0      see chordd/replica/roster.h; the reply has this header, too
 *
 * A node of another ring, or with a different number of replicas, is refused with status 409.
 */
#ifndef SHOAL_CHORDD_PEERS_H
#define SHOAL_CHORDD_PEERS_H

#include "base/err.h"
#include "base/span.h"
#include "chordd/ring/message.h"
#include "net/server/http_server.h"
#include "node/ring.h"

#define RING_PEERS_LARGE    "X-Chordd-Large"
#define RING_PEERS_PATH     "/v1/link"
#define RING_PEERS_MAX      4096
/* Maximum number of bytes queued for a link that is not up.  Further frames are dropped. */
#define RING_PEERS_WAIT_MAX (16u << 20)

/*
 * The types of frames.  The payload of RING_FRAME_REQUEST and RING_FRAME_REPLY is a request id
 * (u64), followed by a request or reply of chordd/replica/request.h.
 */
enum ring_frame {
	RING_FRAME_CHORD = 1, /* The payload is a message of chordd/ring/message.h. */
	RING_FRAME_BOOTSTRAP, /* The payload is a message of chordd/ring/bootstrap.h. */
	RING_FRAME_REQUEST,
	RING_FRAME_REPLY,
	RING_FRAME_END
};

struct ring_peers;

/* The links call ring_node_receive() and ring_node_peer_down(). */
struct ring_peers *ring_peers_open(struct ring_node *n, struct err *e);
/* Closes all links.  Frames that are sent afterwards are discarded. */
void ring_peers_stop(struct ring_peers *m);
/* Closes all links like ring_peers_stop(), and frees the object. */
void ring_peers_close(struct ring_peers *m);

/* Sends a frame whose payload is `a` followed by `b`. */
void ring_peers_send(struct ring_peers *m, const struct chord_peer *to, enum ring_frame type,
                     struct span a, struct span b);
/*
 * Delivers the frames that this node sent to itself, and flushes all links.  Call it before the
 * event loop blocks.
 */
void ring_peers_flush(struct ring_peers *m);
/* Reconnects all outgoing links after the cluster key has changed. */
void ring_peers_reconnect(struct ring_peers *m);

/* Handles another node's request to open a link, and sends the HTTP reply. */
void ring_peers_accept(struct ring_peers *m, struct http_call *c);

/*
 * Returns the error of the last attempt to connect to `at`, or "" if it succeeded or there was no
 * attempt.
 */
const char *ring_peers_last_error(struct ring_peers *m, const struct chord_peer *at);
/* Returns true if the latest link from this address has shown a node without large values. */
bool ring_peers_is_old(struct ring_peers *m, const struct chord_peer *at);
/* Returns the number of nodes to which a link is up. */
size_t ring_peers_count(const struct ring_peers *m);

#endif

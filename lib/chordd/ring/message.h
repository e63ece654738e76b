/*
 * message: the messages that maintain the ring and serve lookups, and their wire format.
 *
 * Pure.  All message types share one struct.  Each type uses the fields named in its comment, and
 * the other fields are 0. Every message carries the ring id, the sender and the recipient's id.
 * The recipient's id is needed because an address may have passed to another node, and several
 * nodes may share an address.
 *
 * On the wire, a message starts with CHORD_WIRE_VERSION.  Integers are little-endian, and ids are
 * encoded as in id.h.  The transport is responsible for framing and encryption, but the decoder
 * still validates every byte.  Peer encodings other than IPv4 and IPv6 are reserved for signed
 * peers and their certificates; a node rejects encodings that it does not know.  Requests about
 * records are in request.h.
 */
#ifndef SHOAL_CHORDD_RING_MESSAGE_H
#define SHOAL_CHORDD_RING_MESSAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "chordd/id.h"

#define CHORD_WIRE_VERSION      1
/* Maximum number of peers in one message, and of successors of a node. */
#define CHORD_PEERS_MAX         32
#define CHORD_MESSAGE_BYTES_MAX 2048 /* Maximum size of an encoded message. */

/*
 * A node's id and network address.  Port 0 marks a node that is not a member: it sends requests but
 * does not serve them.  IPv4 addresses are stored as ::ffff:a.b.c.d.
 */
struct chord_peer {
	struct chord_id id;
	unsigned char ip[16];
	uint16_t port;
};

enum chord_message_type {
	/* A reply repeats the `context` of its request. */
	CHORD_PING = 1,
	CHORD_PONG,
	CHORD_STATE, /* Requests the recipient's predecessor and successors. */
	/* Carries the predecessor in `pred`, if known, and the successors in `peers`. */
	CHORD_STATE_REPLY,
	/*
	 * Reply to CHORD_STATE: the node is alive, but its neighbours may be about to change.
	 * Retry soon.
	 */
	CHORD_BUSY,
	/* Reply to any request: no ring member with the recipient's id is at this address. */
	CHORD_GONE,
	CHORD_NOTIFY, /* The sender believes that it is the recipient's predecessor. */
	/*
	 * The sender is no longer the recipient's closest successor, so the recipient should
	 * stabilize now.
	 */
	CHORD_STABILIZE_NOW,
	/* The node in `pred`, to which the recipient referred the sender, does not reply. */
	CHORD_DEAD,
	CHORD_LEAVE, /* The sender is about to leave the ring. */
	CHORD_FIND,  /* Requests information about the owner of `key`; `how` selects the mode. */
	CHORD_FIND_REPLY, /* The reply to CHORD_FIND.  It uses `found` and `peers`. */
};

/* The mode of a CHORD_FIND request. */
enum chord_find_mode {
	/* Return the owner of the key, or a few nodes that are closer to the key. */
	CHORD_FIND_OWNER,
	/*
	 * Like CHORD_FIND_OWNER, but return as many closer nodes as possible, for example because
	 * the first few were dead.
	 */
	CHORD_FIND_ALL,
	CHORD_FIND_CONFIRM, /* Confirm that the recipient itself owns the key. */
};

/* The result of a CHORD_FIND request: what the replying node knows about the key's owner. */
enum chord_find_result {
	/* The replying node owns the key.  `peers` lists its successors, which hold the copies. */
	CHORD_MINE = 1,
	/* peers[0] owns the key.  The other peers follow it on the ring, in case it is dead. */
	CHORD_OWNER,
	/* The owner is unknown.  `peers` lists members that precede the key, closest first. */
	CHORD_NEARER,
	/*
	 * The replying node is not the owner: its predecessor, peers[0], lies at or after the key.
	 */
	CHORD_BEFORE,
	/*
	 * The replying node does not know its predecessor, so it cannot confirm ownership.  Retry
	 * soon.
	 */
	CHORD_UNSURE,
};

struct chord_message {
	enum chord_message_type type;
	uint64_t ring;
	uint64_t context;
	struct chord_peer from;
	/*
	 * The recipient.  Its address is used by the transport and is not encoded.  In CHORD_FIND,
	 * id 0 stands for any node at that address.
	 */
	struct chord_peer to;
	struct chord_id key;
	enum chord_find_mode how;
	bool has_pred;
	enum chord_find_result found;
	struct chord_peer pred;
	const struct chord_peer *peers;
	size_t count;
};

/* Storage for the peers that a decoded message points to. */
struct chord_message_storage {
	struct chord_peer peers[CHORD_PEERS_MAX];
};

/* Appends the encoded message to `b`.  The message must be within the limits above. */
void chord_message_encode(struct buf *b, const struct chord_message *m);

/*
 * Decodes a message that occupies exactly `bytes`.  Fails with EBADMSG if it is malformed, or with
 * EPROTONOSUPPORT if it has another version.  The address in ret->to is not set.
 */
int chord_message_decode(struct span bytes, struct chord_message *ret,
                         struct chord_message_storage *room, struct err *e);

const char *chord_message_name(enum chord_message_type type);

#endif

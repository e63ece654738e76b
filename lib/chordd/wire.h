/*
 * wire: encodes and decodes the ids and peers that occur in all messages between nodes.
 *
 * Pure.  The decoders follow the rules of base/le_buf.h: they record a failure in the reader
 * instead of returning an error.
 */
#ifndef SHOAL_CHORDD_WIRE_H
#define SHOAL_CHORDD_WIRE_H

#include "base/le_buf.h"
#include "chordd/id.h"
#include "chordd/ring/message.h"

void chord_encode_id(struct buf *b, const struct chord_id *id);
struct chord_id chord_decode_id(struct le_reader *r);

/*
 * Encode and decode an id in short form: a length byte, followed by the id without its trailing
 * zero bytes.
 */
void chord_encode_short_id(struct buf *b, const struct chord_id *id);
struct chord_id chord_decode_short_id(struct le_reader *r);

/* Encode and decode a peer: the IP version (one byte, 4 or 6), the id, the address and the port. */
void chord_encode_peer(struct buf *b, const struct chord_peer *p);
struct chord_peer chord_decode_peer(struct le_reader *r);
/*
 * Decodes a peer that must be a member, and fails if its port is 0. Nodes never refer each other to
 * non-members.
 */
struct chord_peer chord_decode_member(struct le_reader *r);

/* Encode and decode a list of members: a count byte, followed by that many peers. */
void chord_encode_peers(struct buf *b, const struct chord_peer *peers, size_t count);
size_t chord_decode_peers(struct le_reader *r, struct chord_message_storage *room);

#endif

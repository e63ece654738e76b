#include "chordd/ring/message.h"

#include <assert.h>
#include <errno.h>

#include "base/count.h"
#include "chordd/wire.h"

/*
 * An encoded message starts with version (u8), type (u8), flags (u8), ring (u64), context (u64),
 * the id of `to`, and the peer `from`.  The bits below specify which further fields a message type
 * has.  The fields are encoded in the order pred, peers, key, found.
 */
enum {
	HAS_PRED = 1,  /* `pred` is required; it is encoded as a peer. */
	HAS_PEERS = 2, /* A count (u8) followed by that many peers. */
	HAS_KEY = 4,   /* `key` is present; it is encoded as an id. */
	HAS_FOUND = 8, /* `found` is present; it is encoded as a u8. */
	MAY_PRED = 16, /* `pred` is optional, and present if FLAG_PRED is set. */
	HAS_HOW = 32,  /* The flags byte carries `how`. */
};

/* Layout of the flags byte: bit 0 is `has_pred`, and the higher bits hold `how`. */
enum { FLAG_PRED = 1, FLAG_HOW = 2 };

static const struct chord_layout {
	const char *name;
	unsigned has;
} types[] = {
    [CHORD_PING] = {"ping", 0},
    [CHORD_PONG] = {"pong", 0},
    [CHORD_STATE] = {"state", 0},
    [CHORD_STATE_REPLY] = {"state-reply", MAY_PRED | HAS_PEERS},
    [CHORD_BUSY] = {"busy", 0},
    [CHORD_GONE] = {"gone", 0},
    [CHORD_NOTIFY] = {"notify", 0},
    [CHORD_STABILIZE_NOW] = {"look", 0},
    [CHORD_DEAD] = {"dead", HAS_PRED},
    [CHORD_LEAVE] = {"leave", 0},
    [CHORD_FIND] = {"find", HAS_KEY | HAS_HOW},
    [CHORD_FIND_REPLY] = {"find-reply", HAS_PEERS | HAS_FOUND},
};

static const struct chord_layout *get_message_layout(unsigned type)
{
	return type < COUNT(types) && types[type].name != NULL ? &types[type] : NULL;
}

const char *chord_message_name(enum chord_message_type type)
{
	const struct chord_layout *t = get_message_layout(type);

	return t != NULL ? t->name : "unknown";
}

/* ---- Encoding. */

void chord_message_encode(struct buf *b, const struct chord_message *m)
{
	const struct chord_layout *t = get_message_layout(m->type);
	size_t begin = b->len;

	assert(t != NULL && m->count <= CHORD_PEERS_MAX);
	assert((t->has & HAS_PEERS) || m->count == 0);
	assert((t->has & (HAS_PRED | MAY_PRED)) || !m->has_pred);
	assert((t->has & HAS_HOW) || m->how == CHORD_FIND_OWNER);
	le_add8(b, CHORD_WIRE_VERSION);
	le_add8(b, (uint8_t)m->type);
	le_add8(b, (uint8_t)((m->has_pred ? FLAG_PRED : 0) | m->how * FLAG_HOW));
	le_add64(b, m->ring);
	le_add64(b, m->context);
	chord_encode_id(b, &m->to.id);
	chord_encode_peer(b, &m->from);
	if (m->has_pred)
		chord_encode_peer(b, &m->pred);
	if (t->has & HAS_PEERS)
		chord_encode_peers(b, m->peers, m->count);
	if (t->has & HAS_KEY)
		chord_encode_id(b, &m->key);
	if (t->has & HAS_FOUND)
		le_add8(b, (uint8_t)m->found);
	assert(b->failed || b->len - begin <= CHORD_MESSAGE_BYTES_MAX);
}

/* ---- Decoding. */

/*
 * Returns true if a CHORD_FIND_REPLY has a valid result and the number of peers that this result
 * requires.
 */
static bool is_valid_find_reply(const struct chord_message *m)
{
	switch (m->found) {
	case CHORD_MINE:
		return true;
	case CHORD_OWNER:
	case CHORD_NEARER:
		return m->count > 0;
	case CHORD_BEFORE:
		return m->count == 1;
	case CHORD_UNSURE:
		return m->count == 0;
	}
	return false;
}

/*
 * Decodes the header that all messages share.  Returns the HAS_* bits of the message type, or 0
 * with r->failed set if the type is unknown.
 */
static unsigned decode_chord_header(struct le_reader *r, struct chord_message *m)
{
	uint8_t type = le_read8(r);
	uint8_t flags = le_read8(r);
	const struct chord_layout *t = get_message_layout(type);

	if (t == NULL) {
		r->failed = true;
		return 0;
	}
	m->type = type;
	m->has_pred = flags & FLAG_PRED;
	m->how = flags / FLAG_HOW;
	if (m->how > CHORD_FIND_CONFIRM || (m->how != CHORD_FIND_OWNER && !(t->has & HAS_HOW)) ||
	    (m->has_pred && !(t->has & (HAS_PRED | MAY_PRED))) ||
	    (!m->has_pred && (t->has & HAS_PRED)))
		r->failed = true;
	m->ring = le_read64(r);
	m->context = le_read64(r);
	m->to.id = chord_decode_id(r);
	m->from = chord_decode_peer(r);
	return t->has;
}

int chord_message_decode(struct span bytes, struct chord_message *ret,
                         struct chord_message_storage *room, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};
	struct chord_message m = {.ring = 0};
	uint8_t version = le_read8(&r);
	unsigned has;

	if (!r.failed && version != CHORD_WIRE_VERSION)
		return err_set(e, EPROTONOSUPPORT, "unsupported message version %u, expected %d",
		               version, CHORD_WIRE_VERSION);
	if (bytes.len > CHORD_MESSAGE_BYTES_MAX)
		return err_set(e, EBADMSG, "message of %zu bytes is too large; the limit is %d",
		               bytes.len, CHORD_MESSAGE_BYTES_MAX);
	has = decode_chord_header(&r, &m);
	if (m.has_pred)
		m.pred = chord_decode_member(&r);
	if (has & HAS_PEERS) {
		m.count = chord_decode_peers(&r, room);
		m.peers = room->peers;
	}
	if (has & HAS_KEY)
		m.key = chord_decode_id(&r);
	if (has & HAS_FOUND) {
		m.found = le_read8(&r);
		if (!is_valid_find_reply(&m))
			r.failed = true;
	}
	if (!le_is_done(&r))
		return err_set(e, EBADMSG, "invalid message of %zu bytes", bytes.len);
	*ret = m;
	return 0;
}

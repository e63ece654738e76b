#include "chordd/ring/bootstrap.h"

#include <errno.h>

#include "chordd/wire.h"

void chord_bootstrap_init(struct chord_bootstrap *m, const struct chord_peer *me, uint64_t ring,
                          uint16_t expect)
{
	*m = (struct chord_bootstrap){.me = *me, .ring = ring, .expect = expect};
}

/*
 * Returns a hash of a set of peers that does not depend on their order.  Adding the ids is enough,
 * because they are hashes already.
 */
static uint64_t hash_peer_set(const struct chord_peer *peers, size_t count)
{
	uint64_t names = count;

	for (size_t i = 0; i < count; i++)
		names += peers[i].id.w[3];
	return names;
}

static struct chord_bootstrap_peer *find_bootstrap_slot(struct chord_bootstrap *m,
                                                        const struct chord_id *id, uint64_t now)
{
	for (size_t i = 0; i < m->count; i++)
		if (chord_id_equal(&m->seen[i].peer.id, id))
			return &m->seen[i];
	for (size_t i = 0; i < m->count; i++)
		if (now - m->seen[i].last_seen > CHORD_BOOTSTRAP_TIMEOUT_NS)
			return &m->seen[i];
	return m->count < CHORD_BOOTSTRAP_MAX - 1 ? &m->seen[m->count++] : NULL;
}

void chord_bootstrap_receive(struct chord_bootstrap *m, const struct chord_bootstrap_message *hello,
                             uint64_t now)
{
	struct chord_bootstrap_peer *at;

	if (chord_id_equal(&hello->from.id, &m->me.id) ||
	    (m->ring != 0 && hello->ring != 0 && m->ring != hello->ring))
		return;
	at = find_bootstrap_slot(m, &hello->from.id, now);
	if (at != NULL)
		*at = (struct chord_bootstrap_peer){.peer = hello->from,
		                                    .ring = hello->ring,
		                                    .expect = hello->expect,
		                                    .last_seen = now,
		                                    .peer_set_hash =
		                                        hash_peer_set(hello->peers, hello->count)};
}

static void insert_peer_sorted(struct chord_peer *to, size_t count, const struct chord_peer *p)
{
	for (; count > 0 && chord_id_less(&p->id, &to[count - 1].id); count--)
		to[count] = to[count - 1];
	to[count] = *p;
}

size_t chord_bootstrap_members(struct chord_bootstrap *m, uint64_t now,
                               struct chord_peer ret[CHORD_BOOTSTRAP_MAX], uint64_t *ret_ring)
{
	size_t n = 0;

	*ret_ring = m->ring;
	insert_peer_sorted(ret, n++, &m->me);
	for (size_t i = 0; i < m->count; i++) {
		const struct chord_bootstrap_peer *at = &m->seen[i];

		/*
		 * Skip silent nodes.  The first ring id that we encounter wins, and nodes of any
		 * other ring are left out.
		 */
		if (now - at->last_seen > CHORD_BOOTSTRAP_TIMEOUT_NS ||
		    (at->ring != 0 && *ret_ring != 0 && at->ring != *ret_ring))
			continue;
		if (at->ring != 0)
			*ret_ring = at->ring;
		insert_peer_sorted(ret, n++, &at->peer);
	}
	return n;
}

size_t chord_bootstrap_awaited(const struct chord_bootstrap *m, uint64_t now)
{
	size_t awaited = (m->former_peers + 1) / 2;

	for (size_t i = 0; i < m->count && awaited > 0; i++)
		awaited -= m->seen[i].ring == m->ring &&
		           now - m->seen[i].last_seen <= CHORD_BOOTSTRAP_TIMEOUT_NS;
	return awaited;
}

bool chord_bootstrap_should_create(struct chord_bootstrap *m, uint64_t now)
{
	struct chord_peer present[CHORD_BOOTSTRAP_MAX];
	uint64_t ring;
	size_t n = chord_bootstrap_members(m, now, present, &ring);
	uint64_t names = hash_peer_set(present, n);

	if (m->former_peers > 0 && chord_bootstrap_awaited(m, now) == 0)
		return true;
	if (m->expect == 0 || n < m->expect)
		return false;
	for (size_t i = 0; i < m->count; i++) {
		const struct chord_bootstrap_peer *at = &m->seen[i];

		if (now - at->last_seen > CHORD_BOOTSTRAP_TIMEOUT_NS)
			continue;
		if (at->peer_set_hash != names ||
		    (at->expect != 0 && chord_id_less(&at->peer.id, &m->me.id)))
			return false;
	}
	return true;
}

void chord_bootstrap_encode(struct buf *b, const struct chord_bootstrap_message *m)
{
	le_add8(b, (uint8_t)m->type);
	le_add64(b, m->ring);
	le_add16(b, m->expect);
	chord_encode_peer(b, &m->from);
	chord_encode_peers(b, m->peers, m->count);
}

int chord_bootstrap_decode(struct span bytes, struct chord_bootstrap_message *ret,
                           struct chord_message_storage *room, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};

	*ret = (struct chord_bootstrap_message){.type = (enum chord_bootstrap_type)le_read8(&r)};
	ret->ring = le_read64(&r);
	ret->expect = le_read16(&r);
	ret->from = chord_decode_member(&r);
	ret->count = chord_decode_peers(&r, room);
	ret->peers = room->peers;
	for (size_t i = 1; i < ret->count && !r.failed; i++)
		if (!chord_id_less(&ret->peers[i - 1].id, &ret->peers[i].id))
			r.failed = true;
	if (!le_is_done(&r) || ret->type == 0 || ret->type > CHORD_BOOTSTRAP_ALONE)
		return err_set(e, EBADMSG, "invalid bootstrap message");
	return 0;
}

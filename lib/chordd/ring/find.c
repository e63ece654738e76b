/*
 * find: determines the owner of a key, or the closest nodes before the key, from this node's own
 * tables.
 */
#include "chordd/ring/chord.h"

#include "chordd/ring/chord_impl.h"

/* A bounded list of members that precede a key, closest to the key first, without duplicates. */
struct closest_peers {
	struct chord_peer *room;
	size_t count;
	size_t max;
	const struct chord_id *key;
};

static void insert_closest_peer(struct closest_peers *n, const struct chord_peer *p)
{
	size_t at = n->count;

	while (at > 0 && chord_between(&n->room[at - 1].id, &p->id, n->key))
		at--;
	if (at == n->max || (at > 0 && chord_id_equal(&n->room[at - 1].id, &p->id)))
		return;
	if (n->count < n->max)
		n->count++;
	memmove(&n->room[at + 1], &n->room[at], (n->count - 1 - at) * sizeof(n->room[0]));
	n->room[at] = *p;
}

/*
 * Returns the number of fingers that lie between this node and the key.  Each octave has at most
 * one finger, so the position can be estimated and only a few fingers are read.  This matters
 * because a large simulation spends most of its time on cache misses here.
 */
static size_t count_fingers_before(const struct chord *c, const struct chord_id *key)
{
	const struct chord_peer *fingers = chord_fingers(c);
	unsigned beyond;
	size_t i;

	if (c->fingers == 0)
		return 0;
	beyond = chord_octave(&c->me.id, &fingers[c->fingers - 1].id);
	i = chord_octave(&c->me.id, key);
	beyond = beyond > i ? beyond - (unsigned)i : 0;
	i = beyond < c->fingers ? c->fingers - beyond : 0;
	while (i < c->fingers && chord_between(&c->me.id, &fingers[i].id, key))
		i++;
	while (i > 0 && !chord_between(&c->me.id, &fingers[i - 1].id, key))
		i--;
	return i;
}

/*
 * Collects the members that most closely precede the key from the fingers, successors and known
 * nodes.  Each list is sorted, so only its last n->max entries before the key can qualify.
 */
static void collect_closest_preceding(const struct chord *c, struct closest_peers *n)
{
	const struct chord_peer *fingers = chord_fingers(c);
	const struct chord_peer *known = chord_known(c);
	size_t left = n->max;

	for (size_t i = count_fingers_before(c, n->key); i > 0 && left > 0; i--, left--)
		insert_closest_peer(n, &fingers[i - 1]);
	left = n->max;
	for (size_t i = c->successors; i > 0 && left > 0; i--)
		if (chord_between(&c->me.id, &c->peers[i - 1].id, n->key)) {
			insert_closest_peer(n, &c->peers[i - 1]);
			left--;
		}
	if (c->known == 0)
		return;
	left = c->known < n->max ? c->known : n->max;
	for (size_t i = chord_count_peers_below(known, c->known, n->key) + c->known; left > 0;
	     left--) {
		const struct chord_peer *p = &known[--i % c->known];

		if (!chord_between(&c->me.id, &p->id, n->key))
			break;
		insert_closest_peer(n, p);
	}
}

/*
 * Returns the index of the successor that owns the key, or the number of successors if the key lies
 * beyond them.
 */
static size_t find_owning_successor(const struct chord *c, const struct chord_id *key)
{
	const struct chord_id *last = &c->peers[c->successors - 1].id;
	size_t i = 0;

	if (!chord_between(&c->me.id, key, last) && !chord_id_equal(key, last))
		return c->successors;
	while (chord_between(&c->me.id, &c->peers[i].id, key))
		i++;
	return i;
}

void chord_find_local(const struct chord *c, const struct chord_id *key, enum chord_find_mode how,
                      struct chord_message *ret, struct chord_peer room[CHORD_PEERS_MAX])
{
	struct closest_peers n = {room, 0,
	                          how == CHORD_FIND_ALL ? CHORD_PEERS_MAX : CHORD_NEARER_MAX, key};
	size_t i;

	ret->peers = c->peers;
	ret->count = c->successors;
	if (c->has_pred ? chord_owns(&c->pred.id, &c->me.id, key)
	                : c->successors == 0 || chord_id_equal(key, &c->me.id)) {
		ret->found = CHORD_MINE;
		return;
	}
	if (how == CHORD_FIND_CONFIRM || c->successors == 0) {
		/*
		 * A node has a predecessor but no successors if the second node of the ring has
		 * just joined.
		 */
		ret->found = !c->has_pred                ? CHORD_UNSURE
		             : how == CHORD_FIND_CONFIRM ? CHORD_BEFORE
		                                         : CHORD_OWNER;
		ret->peers = &c->pred;
		ret->count = c->has_pred;
		return;
	}
	i = find_owning_successor(c, key);
	if (i == 0 || (i < c->successors && how == CHORD_FIND_OWNER)) {
		ret->found = CHORD_OWNER;
		ret->peers = &c->peers[i];
		ret->count = c->successors - i;
		return;
	}
	collect_closest_preceding(c, &n);
	ret->found = CHORD_NEARER;
	ret->peers = room;
	ret->count = n.count;
}

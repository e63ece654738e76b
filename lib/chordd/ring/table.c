/* table: manages a node's successor list, finger table and cache of known nodes. */
#include "chordd/ring/chord.h"

#include "chordd/ring/chord_impl.h"

static bool remove_peer_from_list(struct chord_peer *list, uint16_t *count,
                                  const struct chord_id *id)
{
	for (size_t i = 0; i < *count; i++)
		if (chord_id_equal(&list[i].id, id)) {
			(*count)--;
			memmove(&list[i], &list[i + 1], (*count - i) * sizeof(list[0]));
			return true;
		}
	return false;
}

/*
 * The nodes after `head` must be in clockwise order and lie before this node.  The list is cut off
 * where it wraps around to this node or is out of order.
 */
void chord_adopt_successors(struct chord *c, const struct chord_peer *head,
                            const struct chord_peer *list, size_t count)
{
	uint16_t had = c->successors;
	const struct chord_peer *p = head;
	uint16_t n = 0;

	for (size_t i = 0;; i++) {
		if (n >= had || !chord_id_equal(&c->peers[n].id, &p->id))
			chord_mark_neighbours_changed(c);
		c->peers[n++] = *p;
		if (i == count || n == c->cfg->successors ||
		    !chord_between(&p->id, &list[i].id, &c->me.id))
			break;
		p = &list[i];
	}
	c->successors = n;
	if (n != had)
		chord_mark_neighbours_changed(c);
}

/* ---- Fingers, sorted by distance, at most one per octave. */

/* Returns the number of fingers in octaves below `octave`. */
static size_t count_fingers_below(const struct chord *c, unsigned octave)
{
	const struct chord_peer *fingers = chord_fingers(c);
	size_t i = c->fingers;

	while (i > 0 && chord_octave(&c->me.id, &fingers[i - 1].id) >= octave)
		i--;
	return i;
}

void chord_clear_fingers(struct chord *c, unsigned from, unsigned to)
{
	struct chord_peer *fingers = chord_fingers(c);
	size_t i = count_fingers_below(c, from);
	size_t end = count_fingers_below(c, to);

	memmove(&fingers[i], &fingers[end], (c->fingers - end) * sizeof(fingers[0]));
	c->fingers -= (uint16_t)(end - i);
}

void chord_set_finger(struct chord *c, const struct chord_peer *p)
{
	struct chord_peer *fingers = chord_fingers(c);
	unsigned octave = chord_octave(&c->me.id, &p->id);
	size_t i = count_fingers_below(c, octave);

	if (i < c->fingers && chord_octave(&c->me.id, &fingers[i].id) == octave) {
		fingers[i] = *p;
		return;
	}
	if (c->fingers == c->cfg->fingers) {
		/* The table is full.  Drop the nearest finger, which is the least useful. */
		if (i == 0)
			return;
		i--;
		memmove(&fingers[0], &fingers[1], i * sizeof(fingers[0]));
	} else {
		memmove(&fingers[i + 1], &fingers[i], (c->fingers - i) * sizeof(fingers[0]));
		c->fingers++;
	}
	fingers[i] = *p;
}

/* ---- Known nodes, sorted by id.  A full cache evicts the least recently seen node. */

size_t chord_count_peers_below(const struct chord_peer *peers, size_t count,
                               const struct chord_id *id)
{
	size_t low = 0;
	size_t high = count;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (chord_id_less(&peers[middle].id, id))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void drop_known(struct chord *c, size_t i)
{
	struct chord_peer *known = chord_known(c);
	uint32_t *last_seen = chord_known_last_seen(c);

	c->known--;
	memmove(&known[i], &known[i + 1], (c->known - i) * sizeof(known[0]));
	memmove(&last_seen[i], &last_seen[i + 1], (c->known - i) * sizeof(last_seen[0]));
}

void chord_add_known(struct chord *c, const struct chord_peer *p)
{
	struct chord_peer *known = chord_known(c);
	uint32_t *last_seen = chord_known_last_seen(c);
	size_t i;

	if (c->cfg->known == 0)
		return;
	c->clock++;
	i = chord_count_peers_below(known, c->known, &p->id);
	if (i == c->known || !chord_id_equal(&known[i].id, &p->id)) {
		if (c->known == c->cfg->known) {
			size_t oldest = 0;

			for (size_t j = 1; j < c->known; j++)
				if (c->clock - last_seen[j] > c->clock - last_seen[oldest])
					oldest = j;
			drop_known(c, oldest);
			if (oldest < i)
				i--;
		}
		memmove(&known[i + 1], &known[i], (c->known - i) * sizeof(known[0]));
		memmove(&last_seen[i + 1], &last_seen[i], (c->known - i) * sizeof(last_seen[0]));
		c->known++;
	}
	known[i] = *p;
	last_seen[i] = c->clock;
}

void chord_remove_hint(struct chord *c, const struct chord_id *id)
{
	size_t i = chord_count_peers_below(chord_known(c), c->known, id);

	remove_peer_from_list(chord_fingers(c), &c->fingers, id);
	if (i < c->known && chord_id_equal(&chord_known(c)[i].id, id))
		drop_known(c, i);
}

void chord_remove_peer(struct chord *c, const struct chord_id *id)
{
	chord_remove_hint(c, id);
	if (remove_peer_from_list(c->peers, &c->successors, id))
		chord_mark_neighbours_changed(c);
	if (c->has_pred && chord_id_equal(&c->pred.id, id)) {
		c->has_pred = false;
		chord_mark_neighbours_changed(c);
	}
}

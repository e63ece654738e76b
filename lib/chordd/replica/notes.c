#include "chordd/replica/notes.h"

void chord_notes_remove(struct chord_notes *n, const struct chord_arc *arc)
{
	size_t kept = 0;

	for (size_t i = 0; i < n->count; i++)
		if (!chord_arc_contains(arc, &n->note[i].arc.to))
			n->note[kept++] = n->note[i];
	n->count = kept;
}

void chord_notes_add(struct chord_notes *n, const struct chord_note *note)
{
	struct chord_note *place = n->note;

	chord_notes_remove(n, &note->arc);
	if (n->count < CHORD_NOTES_MAX)
		place = &n->note[n->count++];
	else
		for (size_t i = 1; i < n->count; i++)
			if (n->note[i].received_ns < place->received_ns)
				place = &n->note[i];
	*place = *note;
}

bool chord_notes_contain_key(const struct chord_notes *n, const struct chord_id *key,
                             uint64_t since_ns)
{
	for (size_t i = 0; i < n->count; i++)
		if (n->note[i].received_ns >= since_ns && chord_arc_contains(&n->note[i].arc, key))
			return true;
	return false;
}

/*
 * Extends the covered range backwards: if `piece` contains *at, moves *at to the start of `piece`,
 * but not past the start of `arc`.  Returns false if `piece` does not contain *at.
 */
static bool extend_covered_range(const struct chord_arc *piece, const struct chord_arc *arc,
                                 struct chord_id *at)
{
	if (!chord_arc_contains(piece, at))
		return false;
	if (chord_id_equal(&piece->from, &piece->to) || chord_id_equal(&piece->from, &arc->from) ||
	    chord_between(&piece->from, &arc->from, at))
		*at = arc->from;
	else
		*at = piece->from;
	return true;
}

struct chord_id chord_notes_covered_from(const struct chord_notes *n, const struct chord_arc *own,
                                         const struct chord_arc *arc)
{
	struct chord_id at = arc->to;
	bool moved = true;

	/* Each piece can extend the range only once, which bounds the number of passes. */
	for (size_t round = 0; moved && round <= n->count; round++) {
		moved = own != NULL && extend_covered_range(own, arc, &at);
		for (size_t i = 0; i < n->count && !chord_id_equal(&at, &arc->from); i++)
			moved |= extend_covered_range(&n->note[i].arc, arc, &at);
		if (chord_id_equal(&at, &arc->from))
			break;
	}
	return at;
}

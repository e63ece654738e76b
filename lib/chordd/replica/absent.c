#include "chordd/replica/absent.h"

#include <string.h>

#include "chordd/address.h"

#define DAY_MS     UINT64_C(86400000)
#define SUSPECT_MS UINT64_C(60000)

void absent_note_departure(struct absent_nodes *a, const struct chord_id *id)
{
	a->left[a->left_count++ % LEFT_MAX] = *id;
}

bool absent_has_left(const struct absent_nodes *a, const struct chord_id *id)
{
	for (size_t i = 0; i < a->left_count && i < LEFT_MAX; i++)
		if (chord_id_equal(&a->left[i], id))
			return true;
	return false;
}

/* Returns true if no live node is known to lie between this node and the id. */
static bool is_adjacent(const struct chord_view *v, const struct chord_id *id)
{
	return v->successor_count == 0 || chord_between(&v->me->id, id, &v->successors[0].id) ||
	       (v->pred != NULL && chord_between(&v->pred->id, id, &v->me->id));
}

static void remove_absent_at(struct absent_nodes *a, size_t i)
{
	memmove(&a->node[i], &a->node[i + 1], (--a->count - i) * sizeof(a->node[0]));
}

static void add_absent(struct absent_nodes *a, const struct chord_peer *p, uint64_t since_ms)
{
	absent_remove(a, p);
	if (a->count == ABSENT_MAX)
		remove_absent_at(a, 0);
	a->node[a->count++] = (struct absent_node){.at = *p, .since_ms = since_ms};
}

void absent_add_suspect(struct absent_nodes *a, const struct chord_peer *p, uint64_t now_ms)
{
	if (!absent_has_left(a, &p->id))
		a->suspects[a->suspect_count++ % SUSPECTS_MAX] =
		    (struct absent_node){.at = *p, .since_ms = now_ms, .is_new = true};
}

static bool is_adjacent_suspect(const struct absent_node *s, const struct chord_view *v,
                                uint64_t now_ms)
{
	return s->since_ms != 0 && s->since_ms + SUSPECT_MS > now_ms && is_adjacent(v, &s->at.id);
}

void absent_classify_suspects(struct absent_nodes *a, const struct chord_view *v, uint64_t now_ms)
{
	bool has_death = false;

	for (struct absent_node *s = a->suspects; s < a->suspects + SUSPECTS_MAX; s++) {
		has_death |= s->is_new && is_adjacent_suspect(s, v, now_ms);
		/* Without a predecessor, we do not know yet which suspects are adjacent. */
		s->is_new &= v->pred == NULL;
	}
	for (size_t i = 0; has_death && i < SUSPECTS_MAX; i++) {
		const struct absent_node s = a->suspects[i];

		if (is_adjacent_suspect(&s, v, now_ms))
			add_absent(a, &s.at, s.since_ms);
	}
}

void absent_forget(struct absent_nodes *a)
{
	a->count = 0;
	memset(a->suspects, 0, sizeof(a->suspects));
}

void absent_remove(struct absent_nodes *a, const struct chord_peer *p)
{
	for (size_t i = a->count; i-- > 0;)
		if (chord_id_equal(&a->node[i].at.id, &p->id) ||
		    chord_address_equal(&a->node[i].at, p))
			remove_absent_at(a, i);
	for (size_t i = 0; i < LEFT_MAX; i++)
		if (chord_id_equal(&a->left[i], &p->id))
			a->left[i] = (struct chord_id){{0}};
	for (size_t i = 0; i < SUSPECTS_MAX; i++)
		if (chord_id_equal(&a->suspects[i].at.id, &p->id))
			a->suspects[i].since_ms = 0;
}

void absent_expire(struct absent_nodes *a, uint64_t now_ms)
{
	while (a->count > 0 && now_ms > a->node[0].since_ms + DAY_MS)
		remove_absent_at(a, 0);
}

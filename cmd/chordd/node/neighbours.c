#include "node/neighbours.h"

#include <string.h>

#include "base/container_of.h"
#include "chordd/address.h"

static void log_neighbour_change(const struct neighbours *n, const char *what,
                                 const struct chord_peer *p, const struct chord_peer *before)
{
	log_event(n->node->cfg.log, LOG_INFO, what,
	          (const struct log_field[]){
		      {"address", chord_address_format(p).text, 0},
		      {"node", chord_id_format(&p->id).text, 0},
		      {"before", chord_address_format(before != NULL ? before : p).text, 0}},
	          before != NULL ? 3 : 2);
}

static void add_distinct_neighbour(struct chord_peer *to, size_t *count, const struct chord_view *v,
                                   const struct chord_peer *p)
{
	if (ring_find_peer(to, *count, &p->id) == NULL && !chord_id_equal(&p->id, &v->me->id))
		to[(*count)++] = *p;
}

static void check_neighbour_changes(struct neighbours *n, const struct chord_view *v)
{
	const uint64_t now_ms = ring_node_wall_ms();
	struct chord_peer now[NEIGHBOURS_MAX];
	size_t count = 0;

	/*
	 * A node outside the ring has no neighbours.  Keep the old list, because the node may
	 * rejoin at the same place.
	 */
	if (v->state != CHORD_MEMBER)
		return;
	for (size_t i = 0; i < v->successor_count; i++)
		add_distinct_neighbour(now, &count, v, &v->successors[i]);
	if (v->pred != NULL)
		add_distinct_neighbour(now, &count, v, v->pred);
	for (size_t i = 0; i < n->count; i++)
		if (ring_find_peer(now, count, &n->last[i].id) == NULL) {
			log_neighbour_change(n, "a neighbour has disappeared", &n->last[i], NULL);
			absent_add_suspect(&n->node->absent, &n->last[i], now_ms);
		}
	absent_classify_suspects(&n->node->absent, v, now_ms);
	for (size_t i = 0; i < count; i++) {
		const struct chord_peer *before = ring_find_peer(n->last, n->count, &now[i].id);

		if (before != NULL && chord_address_equal(before, &now[i]))
			continue;
		absent_remove(&n->node->absent, &now[i]);
		log_neighbour_change(n,
		                     before == NULL ? "a neighbour has appeared"
		                                    : "a neighbour has changed its address",
		                     &now[i], before);
	}
	memcpy(n->last, now, count * sizeof(*now));
	n->count = count;
}

static void on_neighbour_check_due(struct alarm *a)
{
	struct neighbours *n = container_of(a, struct neighbours, alarm);
	const struct chord_view v = ring_get_view(&n->node->ring);

	n->check_scheduled = false;
	check_neighbour_changes(n, &v);
}

void neighbours_schedule_check(struct neighbours *n, struct ring_node *node)
{
	if (n->check_scheduled)
		return;
	n->check_scheduled = true;
	n->node = node;
	n->alarm.fire = on_neighbour_check_due;
	alarms_set(&node->alarms, &n->alarm, alarms_now() + NEIGHBOURS_NS);
}

void neighbours_forget_absent(struct neighbours *n, struct ring_node *node)
{
	if (n->check_scheduled) {
		alarms_clear(&node->alarms, &n->alarm);
		on_neighbour_check_due(&n->alarm);
	}
	absent_forget(&node->absent);
}

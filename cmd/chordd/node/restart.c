#include "node/restart.h"

#include "node/node.h"
#include "os/clock.h"

/* Nodes that fail within this time of each other may be part of the same full stop. */
#define STOPPING_MS 10000

uint64_t restart_uptime_ms(const struct ring_node *n)
{
	return n->restart.earlier_uptime_ms + (alarms_now() - n->ring.opened) / CLOCK_NS_PER_MS;
}

/* These nodes were never neighbours of this process, so it has not seen them disappear. */
static void report_missing_successors(struct ring_node *n, const struct chord_view *v,
                                      uint64_t now_ms)
{
	const struct chord_roster *saved = &n->restart.successors;

	for (size_t i = 0; i < saved->count; i++)
		if (saved->entry[i].is_missing)
			absent_add_suspect(&n->absent, &saved->entry[i].at, now_ms);
	absent_classify_suspects(&n->absent, v, now_ms);
}

void restart_update(struct ring_node *n, enum restart_event event)
{
	struct restart_check *r = &n->restart;
	struct chord_roster *saved = &r->successors;
	const uint64_t now_ms = ring_node_wall_ms(), seen_ms = saved->entry[0].seen_ms;
	const bool has_stopped = now_ms - seen_ms > restart_uptime_ms(n);
	bool has_failure = false, has_changed = false;
	struct chord_losses lost;
	const struct chord_view v = ring_get_view(&n->ring);

	if (v.state != CHORD_MEMBER || n->replicator.job == REPLICATOR_LEAVING)
		return;
	for (struct chord_roster_entry *s = saved->entry; s < saved->entry + saved->count; s++) {
		s->is_missing = ring_find_neighbour(&v, &s->at.id) == NULL;
		has_changed |= s->is_missing;
		s->is_missing &= !absent_has_left(&n->absent, &s->at.id);
		has_failure |= s->is_missing;
	}
	chord_roster_find_losses(saved, v.me, n->cfg.replicas, &lost);
	if (!r->is_done || !has_failure)
		r->current_ms = now_ms;
	/* If the ring kept running, it has moved the records or reported their loss. */
	r->is_done |= lost.count == 0 || event == RESTART_FORGET || !has_stopped;
	/* The owner of an arc has to fetch the records from the holder that has returned. */
	if (lost.count < r->missing.count)
		replicator_invalidate(&n->replicator);
	r->missing = lost;
	if (r->is_done)
		r->missing = (struct chord_losses){0};
	/*
	 * A failed node stays in the list until the ring has had the time to copy its records.
	 * Without copies, a distant node that has left cannot be distinguished from a loss.
	 * After a full stop, a node also gets some time to start before it is reported.
	 */
	if (event == RESTART_FORGET ||
	    (event == RESTART_COPIED && !has_stopped && (lost.count == 0 || n->cfg.replicas == 1)))
		has_failure = false;
	if (!r->is_done || (has_failure && now_ms - r->current_ms < STOPPING_MS))
		return;
	if (has_stopped && event != RESTART_FORGET)
		report_missing_successors(n, &v, now_ms);
	has_changed |= saved->count != v.successor_count;
	saved->count = v.successor_count;
	for (size_t i = 0; i < saved->count; i++)
		saved->entry[i] =
		    (struct chord_roster_entry){.at = v.successors[i], .seen_ms = now_ms};
	/* An unchanged list is saved once, so that its time is after the last full stop. */
	if (has_changed || (saved->count > 0 && has_stopped))
		dir_save_successors(n->cfg.dir, saved);
}

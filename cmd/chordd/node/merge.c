#include "node/merge.h"

#include "base/container_of.h"
#include "node/node.h"

#define DEBOUNCE_NS UINT64_C(100000000)
#define RETRY_NS    UINT64_C(500000000)
/* The parts merge in several steps, and each step may give records another owner. */
#define MERGING_NS  UINT64_C(30000000000)

static void schedule_merge_step(struct record_merge *m, uint64_t ns)
{
	alarms_set(&m->compare.node->alarms, &m->alarm, alarms_now() + ns);
}

static void run_merge_step(struct alarm *a)
{
	struct record_merge *m = container_of(a, struct record_merge, alarm);
	struct ring_node *n = m->compare.node;
	const struct chord_entry *next;
	struct chord_arc own;

	if (!replicator_is_settled(&n->replicator) || !replicator_owned_arc(&n->replicator, &own)) {
		schedule_merge_step(m, DEBOUNCE_NS);
		return;
	}
	next = chord_index_first(chord_store_index(n->disk.store),
	                         &(struct chord_arc){m->sent_to, own.to});
	m->running = next != NULL && !chord_arc_contains(&own, &next->id);
	if (m->running)
		ring_lookup_start(&n->ring, &m->lookup, &next->id);
	else
		replicator_recheck_holder(&n->replicator, NULL);
}

static void on_merge_owner_found(struct ring_lookup *f)
{
	struct record_merge *m = container_of(f, struct record_merge, lookup);
	const struct chord_arc arc = {m->sent_to, f->l.owner.id};

	/* An owner beyond this node shows that the ring is still changing. */
	if (f->l.state == CHORD_LOOKUP_FOUND && chord_between(&arc.from, &arc.to, &f->l.from.id))
		compare_begin(&m->compare, &f->l.owner, &arc, COMPARE_SEND);
	else
		schedule_merge_step(m, RETRY_NS);
}

static void on_merge_comparison_done(struct compare *c, bool ok)
{
	struct record_merge *m = container_of(c, struct record_merge, compare);

	if (ok)
		m->sent_to = c->arc.to;
	schedule_merge_step(m, ok ? 0 : RETRY_NS);
}

void record_merge_neighbours_changed(struct ring_node *n, bool has_returned)
{
	struct record_merge *m = &n->merge;

	if (has_returned)
		m->restart_until = alarms_now() + MERGING_NS;
	if (!m->running && alarms_now() >= m->restart_until)
		return;
	record_merge_cancel(m);
	m->alarm.fire = run_merge_step;
	m->compare.node = n;
	m->compare.done = on_merge_comparison_done;
	m->lookup.done = on_merge_owner_found;
	m->running = true;
	m->sent_to = n->cfg.self.id;
	schedule_merge_step(m, DEBOUNCE_NS);
}

void record_merge_cancel(struct record_merge *m)
{
	compare_cancel(&m->compare);
	ring_lookup_cancel(&m->lookup);
}

#include "node/outdated.h"

#include "node/node.h"

static uint64_t forgotten_before(const struct ring_node *n, const struct chord_id *key)
{
	const struct chord_forgotten *f = &n->replicator.forgotten;
	const uint64_t time = chord_losses_latest_time(&f->arcs, key);

	return time != 0 && ring_node_wall_ms() < f->until_ms ? time : 0;
}

uint64_t outdated_before(const struct ring_node *n, const struct chord_id *key)
{
	uint64_t time = forgotten_before(n, key);

	chord_clock_observe(&time, chord_losses_latest_time(&n->replicator.losses, key));
	chord_clock_observe(&time, chord_losses_latest_time(&n->restart.missing, key));
	return time;
}

void outdated_discard_key(struct ring_node *n, const struct chord_id *key)
{
	const struct chord_request a = {
	    .type = CHORD_REQ_DISCARD, .id = *key, .time = outdated_before(n, key)};

	disk_drop_older(&n->disk, key, a.time);
	ring_rpc_notify_successors(n, &a);
}

/* The next comparison finds the holders' copies, and outdated_reject_copy() drops them. */
void outdated_discard_forgotten(struct ring_node *n)
{
	const struct chord_index *ix = chord_store_index(n->disk.store);
	struct chord_arc own;
	struct chord_id id;

	if (n->replicator.forgotten.arcs.count == 0 || !replicator_owned_arc(&n->replicator, &own))
		return;
	for (const struct chord_entry *at = chord_index_first(ix, &own); at != NULL;
	     at = chord_index_next(ix, &own, &id)) {
		id = at->id;
		disk_drop_older(&n->disk, &id, forgotten_before(n, &id));
	}
	replicator_recheck_holder(&n->replicator, NULL);
}

bool outdated_reject_copy(struct ring_node *n, const struct chord_record *r)
{
	const uint64_t time = outdated_before(n, &r->id);
	const struct chord_entry *own;

	if (!chord_version_predates(&r->version, time) || !ring_owns_key(&n->ring, &r->id))
		return false;
	own = disk_find(&n->disk, &r->id);
	if ((own == NULL || chord_version_predates(&own->version, time)) &&
	    !chord_version_predates(&r->version, forgotten_before(n, &r->id)))
		return false;
	outdated_discard_key(n, &r->id);
	return true;
}

void outdated_trust_arc(struct ring_node *n, const struct chord_arc *arc)
{
	struct chord_losses *l = &n->replicator.forgotten.arcs;
	struct err e;

	for (struct chord_loss *loss = l->loss; loss < l->loss + l->count; loss++) {
		if (loss->time == 0 || !chord_arcs_overlap(arc, &loss->arc))
			continue;
		loss->time = 0;
		if (dir_set_forgotten(n->cfg.dir, &n->replicator.forgotten, &e) < 0)
			log_event(n->cfg.log, LOG_ERROR, "cannot save the list of forgotten arcs",
			          (const struct log_field[]){{.name = "error", .text = e.msg}}, 1);
	}
}

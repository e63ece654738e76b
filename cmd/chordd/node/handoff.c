#include "node/handoff.h"

#include "base/container_of.h"
#include "node/node.h"

/* A record is handed off after this many comparison intervals in which no owner has claimed it. */
#define UNCLAIMED_INTERVALS 5

/*
 * Advances s->at to the next record that this node does not own and that is unclaimed.  Returns
 * false if there is no such record up to the largest id.
 */
static bool find_next_unclaimed(struct record_handoff *s)
{
	const struct chord_index *ix = chord_store_index(s->node->disk.store);
	const struct chord_arc rest = {s->at, {{UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX}}};

	const struct replicator *k = &s->node->replicator;
	uint64_t waits_ns = UNCLAIMED_INTERVALS * s->node->cfg.compare_ns;
	uint64_t now = alarms_now();
	struct chord_arc own;

	if (now < s->opened_ns + waits_ns || !replicator_owned_arc(k, &own))
		return false;
	for (const struct chord_entry *at = chord_index_first(ix, &rest); at != NULL;
	     at = chord_index_next(ix, &rest, &at->id))
		if (!chord_arc_contains(&own, &at->id) &&
		    !chord_notes_contain_key(&k->claims, &at->id, now - waits_ns)) {
			s->at = at->id;
			return true;
		}
	return false;
}

static void hand_off_next_record(struct record_handoff *s)
{
	if (find_next_unclaimed(s))
		ring_lookup_start(&s->node->ring, &s->lookup, &s->at);
	else
		s->running = false;
}

/*
 * Drops the local copy if the owner has confirmed that it has the record, and continues with the
 * next record.
 */
static void on_handoff_stored(struct ring_rpc *q, const struct chord_reply *r)
{
	struct record_handoff *s = q->ctx;

	if (r != NULL && r->status == CHORD_DONE) {
		chord_store_drop(s->node->disk.store, &s->at);
		s->handed_off++;
	}
	hand_off_next_record(s);
}

static void on_handoff_version_reply(struct ring_rpc *q, const struct chord_reply *r)
{
	struct record_handoff *s = q->ctx;
	const struct chord_entry *own = disk_find(&s->node->disk, &s->at);
	struct chord_request a = {.type = CHORD_REQ_STORE};
	struct buf room = {0};

	if (r != NULL && (own == NULL || chord_version_compare(&own->version, &r->version) <= 0)) {
		on_handoff_stored(q, &(struct chord_reply){.status = CHORD_DONE});
		return;
	}
	if (r == NULL || !disk_read(&s->node->disk, &s->at, &room, &a.record)) {
		hand_off_next_record(s);
	} else {
		s->q.done = on_handoff_stored;
		ring_rpc_start(s->node, &s->q, &s->lookup.l.owner, &a, RING_RPC_TIMEOUT_NS);
	}
	buf_done(&room);
}

static void on_handoff_owner_found(struct ring_lookup *f)
{
	struct record_handoff *s = container_of(f, struct record_handoff, lookup);
	const struct chord_request a = {.type = CHORD_REQ_VERSION, .id = s->at};

	if (f->l.state != CHORD_LOOKUP_FOUND || ring_owns_key(&s->node->ring, &s->at)) {
		hand_off_next_record(s);
		return;
	}
	s->q.done = on_handoff_version_reply;
	s->q.ctx = s;
	ring_rpc_start(s->node, &s->q, &f->l.owner, &a, RING_RPC_TIMEOUT_NS);
}

void record_handoff_start(struct record_handoff *s)
{
	if (s->running)
		return;
	s->running = true;
	s->at = (struct chord_id){{0}};
	hand_off_next_record(s);
}

void record_handoff_open(struct record_handoff *s, struct ring_node *n)
{
	s->node = n;
	s->opened_ns = alarms_now();
	s->lookup.done = on_handoff_owner_found;
}

void record_handoff_close(struct record_handoff *s)
{
	ring_lookup_cancel(&s->lookup);
	ring_rpc_cancel(&s->q);
	s->running = false;
}

#include "node/holder.h"

#include <stdlib.h>

#include "node/node.h"
#include "node/outdated.h"

/* A CHORD_REQ_STORE request whose reply is waiting until the record is durable. */
struct pending_store {
	struct disk_wait wait; /* Must be the first member. */
	struct ring_node *node;
	struct ring_rpc_caller from;
};

static void send_holder_status(struct ring_node *n, const struct ring_rpc_caller *from,
                               enum chord_status status)
{
	ring_rpc_reply(n, from, &(struct chord_reply){.status = status});
}

static void on_copy_durable(struct disk_wait *w)
{
	struct pending_store *s = (struct pending_store *)w;

	send_holder_status(s->node, &s->from, CHORD_DONE);
	free(s);
}

static void serve_store_request(struct ring_node *n, const struct ring_rpc_caller *from,
                                const struct chord_record *r)
{
	struct pending_store *s;

	/* Reject a record whose id does not match its contents, regardless of the sender. */
	if (!chord_record_id_is_valid(r)) {
		send_holder_status(n, from, CHORD_NOT_FOUND);
		return;
	}
	s = calloc(1, sizeof(*s));
	if (s == NULL)
		return; /* Out of memory.  The sender will time out. */
	s->node = n;
	s->from = *from;
	s->wait.done = on_copy_durable;
	/* The holders may lack a record that another node hands over to its owner. */
	if (ring_owns_key(&n->ring, &r->id))
		replicator_recheck_holder(&n->replicator, NULL);
	if (disk_put(&n->disk, r, &s->wait) >= 0)
		return; /* cppcheck-suppress memleak ; on_copy_durable() frees s. */
	free(s);
	send_holder_status(n, from, CHORD_DISK_FULL);
}

static void serve_copy_request(struct ring_node *n, const struct ring_rpc_caller *from,
                               const struct chord_id *id)
{
	struct chord_reply r = {.status = CHORD_DONE};
	struct buf room = {0};

	if (!disk_read(&n->disk, id, &room, &r.record))
		r.status = CHORD_NOT_FOUND;
	ring_rpc_reply(n, from, &r);
	buf_done(&room);
}

static void serve_diff_request(struct ring_node *n, const struct ring_rpc_caller *from,
                               const struct chord_request *a)
{
	struct chord_reply_storage room;
	struct chord_reply r;

	chord_diff_build_reply(chord_store_index(n->disk.store), ring_node_wall_ms(), a, &room, &r);
	if (a->type == CHORD_REQ_SUM)
		r.complete_from = replicator_complete_from(&n->replicator, &a->arc);
	ring_rpc_reply(n, from, &r);
	if (a->sender_owns)
		chord_notes_add(&n->replicator.claims,
		                &(struct chord_note){a->arc, from->at, alarms_now()});
}

void holder_serve(struct ring_node *n, const struct ring_rpc_caller *from,
                  const struct chord_request *a)
{
	struct chord_reply r = {.status = CHORD_DONE};
	const struct chord_entry *entry;

	switch (a->type) {
	case CHORD_REQ_VERSION:
		entry = disk_find(&n->disk, &a->id);
		if (entry != NULL)
			r.version = entry->version;
		else
			r.status = CHORD_NOT_FOUND;
		ring_rpc_reply(n, from, &r);
		break;
	case CHORD_REQ_COPY:
		serve_copy_request(n, from, &a->id);
		break;
	case CHORD_REQ_STORE:
		serve_store_request(n, from, &a->record);
		break;
	case CHORD_REQ_SUM:
	case CHORD_REQ_PARTS:
	case CHORD_REQ_LIST:
		serve_diff_request(n, from, a);
		break;
	case CHORD_REQ_HOLD:
		replicator_receive_hold(&n->replicator, &a->arc, a->complete);
		if (a->complete)
			outdated_trust_arc(n, &a->arc);
		break;
	case CHORD_REQ_RECHECK:
		replicator_recheck_holder(&n->replicator, &from->at);
		break;
	case CHORD_REQ_LOSS:
		replicator_inherit_loss(&n->replicator,
		                        &(struct chord_loss){a->arc, a->id, a->time, a->holder});
		break;
	case CHORD_REQ_DISCARD:
		if (!ring_owns_key(&n->ring, &a->id))
			disk_drop_older(&n->disk, &a->id, a->time);
		break;
	default: /* Requests to the owner are handled in owner.c. */
		break;
	}
}

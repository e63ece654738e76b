#include "node/compare.h"

#include "node/node.h"

#define DIFF_TIMEOUT_NS     UINT64_C(5000000000)
#define TRANSFER_TIMEOUT_NS UINT64_C(10000000000)

static void advance_comparison(struct compare *c);

/* ---- Transferring records. */

static void on_record_transferred(struct ring_rpc *q, const struct chord_reply *r)
{
	struct compare_transfer *m = (struct compare_transfer *)q;
	struct compare *c = q->ctx;
	struct ring_node *n = c->node;

	m->busy = false;
	c->transfers_in_flight--;
	n->stat.moved++;
	/* It is not a failure if the other node no longer has the record. */
	if (r == NULL || r->status == CHORD_DISK_FULL ||
	    (q->type == CHORD_REQ_COPY && r->status == CHORD_DONE &&
	     chord_record_id_is_valid(&r->record) && disk_put(&n->disk, &r->record, NULL) < 0))
		c->failed = true;
	advance_comparison(c);
}

static void start_record_transfer(struct compare *c, const struct chord_request *a)
{
	struct compare_transfer *m = c->transfer;

	while (m->busy)
		m++;
	m->busy = true;
	c->transfers_in_flight++;
	m->q.done = on_record_transferred;
	m->q.ctx = c;
	ring_rpc_start(c->node, &m->q, &c->with, a, TRANSFER_TIMEOUT_NS);
}

static void send_newer_record(struct compare *c, const struct chord_id *id)
{
	struct chord_request a = {.type = CHORD_REQ_STORE};
	struct buf room = {0};

	if ((c->flags & COMPARE_SEND) && disk_read(&c->node->disk, id, &room, &a.record))
		start_record_transfer(c, &a);
	buf_done(&room);
}

/* ---- Searching for differences. */

static void on_diff_reply(struct ring_rpc *q, const struct chord_reply *r)
{
	struct compare *c = q->ctx;
	struct err ignored;

	c->diff_in_flight = false;
	if (r == NULL || r->status != CHORD_DONE) {
		c->failed = true;
	} else {
		if (q->type == CHORD_REQ_SUM)
			c->complete_from = r->complete_from;
		c->failed |=
		    chord_diff_handle_reply(&c->diff, ring_node_wall_ms(), r, &ignored) < 0;
	}
	advance_comparison(c);
}

static void send_diff_request(struct compare *c, struct chord_request *a)
{
	a->sender_owns = a->type == CHORD_REQ_SUM && (c->flags & COMPARE_AS_OWNER);
	c->diff_in_flight = true;
	ring_rpc_start(c->node, &c->q, &c->with, a, DIFF_TIMEOUT_NS);
}

static void advance_comparison(struct compare *c)
{
	enum chord_diff_step step = CHORD_DIFF_SEND_REQUEST;
	struct chord_diff_found found;

	if (!c->running)
		return;
	while (!c->failed && !c->diff_in_flight && step != CHORD_DIFF_DONE &&
	       c->transfers_in_flight < COMPARE_TRANSFERS_MAX) {
		step = chord_diff_next(&c->diff, ring_node_wall_ms(), &found);
		if (step == CHORD_DIFF_SEND_REQUEST)
			send_diff_request(c, &found.request);
		else if (step == CHORD_DIFF_REMOTE_NEWER && (c->flags & COMPARE_FETCH))
			start_record_transfer(
			    c, &(struct chord_request){.type = CHORD_REQ_COPY, .id = found.id});
		else if (step == CHORD_DIFF_LOCAL_NEWER)
			send_newer_record(c, &found.id);
	}
	if (c->transfers_in_flight > 0 || c->diff_in_flight)
		return;
	c->running = false;
	c->done(c, !c->failed);
}

void compare_begin(struct compare *c, const struct chord_peer *with, const struct chord_arc *arc,
                   unsigned flags)
{
	c->with = *with;
	c->arc = *arc;
	c->flags = flags;
	c->running = true;
	c->failed = false;
	c->q.ctx = c;
	c->q.done = on_diff_reply;
	chord_diff_begin(&c->diff, chord_store_index(c->node->disk.store), &c->arc);
	advance_comparison(c);
}

void compare_cancel(struct compare *c)
{
	if (!c->running)
		return;
	c->running = c->diff_in_flight = false;
	ring_rpc_cancel(&c->q);
	for (size_t i = 0; i < COMPARE_TRANSFERS_MAX; i++)
		if (c->transfer[i].busy) {
			ring_rpc_cancel(&c->transfer[i].q);
			c->transfer[i].busy = false;
		}
	c->transfers_in_flight = 0;
}

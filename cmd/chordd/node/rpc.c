#include "node/rpc.h"

#include "base/le.h"
#include "chordd/address.h"
#include "node/node.h"

static void release_rpc_slot(struct ring_rpc *q)
{
	struct ring_rpc_table *table = &q->node->rpcs;

	table->slot[q->number % RING_RPC_MAX] = NULL;
	table->in_flight--;
	q->number = 0;
	alarms_clear(&q->node->alarms, &q->alarm);
}

static void count_comparison_bytes(struct ring_node *n, enum chord_request_type type, size_t bytes)
{
	if (type == CHORD_REQ_SUM || type == CHORD_REQ_PARTS || type == CHORD_REQ_LIST)
		n->stat.compared_bytes += bytes;
}

static void on_rpc_timeout(struct alarm *a)
{
	struct ring_rpc *q = (struct ring_rpc *)a;

	if (q->number != 0)
		release_rpc_slot(q);
	q->done(q, NULL);
}

/* Sends an encoded request or reply with its id, unless the encoding ran out of memory. */
static void send_rpc_frame(struct ring_node *n, const struct chord_peer *to, enum ring_frame type,
                           uint64_t id, const struct buf *b)
{
	char number[8];

	le_put64(number, id);
	if (!b->failed)
		ring_peers_send(n->peers, to, type, (struct span){number, sizeof(number)},
		                buf_span(b));
}

/* Returns a new request id whose slot is free, or 0 if all slots are in use. */
static uint64_t allocate_rpc_id(struct ring_rpc_table *table)
{
	for (size_t i = 0; i < RING_RPC_MAX; i++)
		if (table->slot[++table->count % RING_RPC_MAX] == NULL)
			return table->count;
	return 0;
}

void ring_rpc_start(struct ring_node *n, struct ring_rpc *q, const struct chord_peer *to,
                    const struct chord_request *a, uint64_t timeout_ns)
{
	struct buf b = {0};

	q->node = n;
	q->to = *to;
	q->type = a->type;
	q->unreachable = false;
	q->alarm.fire = on_rpc_timeout;
	q->number = allocate_rpc_id(&n->rpcs);
	chord_request_encode(&b, a);
	/* A request that cannot be sent times out at once. */
	alarms_set(&n->alarms, &q->alarm,
	           q->number == 0 || b.failed ? 0 : alarms_now() + timeout_ns);
	if (q->number != 0) {
		n->rpcs.slot[q->number % RING_RPC_MAX] = q;
		n->rpcs.in_flight++;
		count_comparison_bytes(n, q->type, b.len);
		send_rpc_frame(n, to, RING_FRAME_REQUEST, q->number, &b);
	}
	buf_done(&b);
}

void ring_rpc_notify(struct ring_node *n, const struct chord_peer *to,
                     const struct chord_request *a)
{
	struct buf b = {0};

	chord_request_encode(&b, a);
	send_rpc_frame(n, to, RING_FRAME_REQUEST, 0, &b); /* Id 0 belongs to no request. */
	buf_done(&b);
}

void ring_rpc_cancel(struct ring_rpc *q)
{
	if (q->number != 0)
		release_rpc_slot(q);
	else if (q->node != NULL)
		alarms_clear(&q->node->alarms, &q->alarm);
}

void ring_rpc_reply(struct ring_node *n, const struct ring_rpc_caller *to,
                    const struct chord_reply *r)
{
	struct buf b = {0};

	chord_reply_encode(&b, to->type, r);
	send_rpc_frame(n, &to->at, RING_FRAME_REPLY, to->number, &b);
	buf_done(&b);
}

void ring_rpc_handle_reply(struct ring_node *n, struct span bytes)
{
	struct chord_reply r;
	struct ring_rpc *q;
	uint64_t number;
	struct err ignored;

	if (bytes.len < 8)
		return;
	number = le_get64(bytes.p);
	q = n->rpcs.slot[number % RING_RPC_MAX];
	if (q == NULL || q->number != number)
		return; /* The request has already timed out or was cancelled. */
	release_rpc_slot(q);
	count_comparison_bytes(n, q->type, bytes.len);
	if (chord_reply_decode((struct span){bytes.p + 8, bytes.len - 8}, q->type, &r,
	                       &n->rpcs.room, &ignored) < 0)
		q->done(q, NULL);
	else
		q->done(q, &r);
}

void ring_rpc_peer_down(struct ring_node *n, const struct chord_peer *at)
{
	for (size_t i = 0; i < RING_RPC_MAX && n->rpcs.in_flight > 0; i++) {
		struct ring_rpc *q = n->rpcs.slot[i];

		if (q == NULL || (at != NULL && !chord_address_equal(&q->to, at)))
			continue;
		release_rpc_slot(q);
		q->unreachable = at != NULL;
		q->done(q, NULL);
	}
}

void ring_rpc_fail_all(struct ring_node *n)
{
	/* A callback may start another request. */
	while (n->rpcs.in_flight > 0)
		ring_rpc_peer_down(n, NULL);
}

void ring_rpc_notify_successors(struct ring_node *n, const struct chord_request *a)
{
	const struct chord_view v = ring_get_view(&n->ring);

	for (size_t i = 0; i < v.successor_count; i++)
		ring_rpc_notify(n, &v.successors[i], a);
}

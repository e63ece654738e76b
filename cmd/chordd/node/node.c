#include "node/node.h"

#include <errno.h>

#include "base/le.h"
#include "chordd/address.h"
#include "node/holder.h"
#include "node/owner.h"
#include "os/clock.h"

/*
 * If the event loop stalls for this long, other nodes may have declared this node dead.  Another
 * node may then have taken over its keys and accepted writes.
 */
#define PAUSE_NS UINT64_C(400000000)

uint64_t ring_node_wall_ms(void)
{
	return (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
}

void ring_node_fail(struct ring_node *n, const struct err *e)
{
	if (n->failing)
		return;
	n->failing = true;
	n->cfg.failed(n->cfg.ctx, e);
}

/* ---- Input from other nodes. */

void ring_node_note_sender(struct ring_node *n, const struct chord_peer *from)
{
	const struct chord_view v = ring_get_view(&n->ring);
	const struct chord_peer *neighbour = ring_find_neighbour(&v, &from->id);
	const struct chord_peer *known = neighbour != NULL ? neighbour : &n->cfg.self;

	/* A node that is not a member yet omits its address. */
	if (from->port != 0 && chord_id_equal(&known->id, &from->id) &&
	    !chord_address_equal(known, from)) {
		n->duplicate = *from;
		n->duplicate_ns = alarms_now();
	}
}

static void dispatch_record_request(struct ring_node *n, const struct chord_peer *from,
                                    struct span payload)
{
	struct ring_rpc_caller caller = {.at = *from};
	struct span bytes = {payload.p + 8, payload.len - 8};
	struct chord_request a;
	struct err ignored;

	if (payload.len < 8 || n->failing || chord_request_decode(bytes, &a, &ignored) < 0)
		return;
	caller.number = le_get64(payload.p);
	caller.type = a.type;
	if (chord_request_is_for_owner(a.type))
		owner_serve(n, &caller, &a, bytes);
	else
		holder_serve(n, &caller, &a);
}

void ring_node_receive(struct ring_node *n, const struct chord_peer *from, enum ring_frame type,
                       struct span payload)
{
	switch (type) {
	case RING_FRAME_CHORD:
		ring_handle_message(&n->ring, from, payload);
		break;
	case RING_FRAME_BOOTSTRAP:
		ring_handle_bootstrap(&n->ring, from, payload);
		break;
	case RING_FRAME_REQUEST:
		dispatch_record_request(n, from, payload);
		break;
	case RING_FRAME_REPLY:
		ring_rpc_handle_reply(n, payload);
		break;
	case RING_FRAME_END:
		break;
	}
}

void ring_node_peer_down(struct ring_node *n, const struct chord_peer *at)
{
	ring_peer_unreachable(&n->ring, at);
	ring_rpc_peer_down(n, at);
}

/* ---- Work in each iteration of the event loop. */

static void flush_disk_and_links(struct ring_node *n)
{
	uint64_t now = alarms_now();

	if (n->last_iteration_ns != 0 && now - n->last_iteration_ns > PAUSE_NS)
		replicator_invalidate(&n->replicator);
	n->last_iteration_ns = now;
	disk_flush(&n->disk);
	ring_peers_flush(n->peers);
	/*
	 * Flush again, because the frames that this node sent to itself may have written records.
	 */
	disk_flush(&n->disk);
}

static void on_ring_loop_check(uv_check_t *check)
{
	flush_disk_and_links(check->data);
}

static void on_ring_loop_prepare(uv_prepare_t *prepare)
{
	flush_disk_and_links(prepare->data);
}

/* ---- Opening and closing. */

static void on_alarm_out_of_memory(void *ctx)
{
	struct err e;

	err_set(&e, ENOMEM, "out of memory");
	ring_node_fail(ctx, &e);
}

int ring_node_open(struct ring_node *n, const struct ring_node_config *cfg, struct err *e)
{

	n->cfg = *cfg;
	if (cfg->dir->ring == 0 && cfg->expect == 1 && cfg->write_quorum > 1)
		log_event(
		    cfg->log, LOG_WARN,
		    "writes will fail until more nodes join; for a single node, use --replicas 1",
		    NULL, 0);
	n->alarms = (struct alarms){.loop = cfg->loop, .failed = on_alarm_out_of_memory, .ctx = n};
	alarms_open(&n->alarms);
	replicator_open(&n->replicator, n);
	if (disk_open(&n->disk, n, cfg->dir->records, e) < 0)
		return -1;
	n->peers = ring_peers_open(n, e);
	if (n->peers == NULL || ring_open(&n->ring, n, e) < 0)
		return -1;
	stale_open(&n->stale, n);
	n->restart.successors = cfg->dir->successors;
	(void)uv_check_init(cfg->loop, &n->check);
	(void)uv_prepare_init(cfg->loop, &n->prepare);
	n->check.data = n->prepare.data = n;
	uv_check_start(&n->check, on_ring_loop_check);
	uv_prepare_start(&n->prepare, on_ring_loop_prepare);
	return 0;
}

void ring_node_close(struct ring_node *n)
{
	stale_close(&n->stale);
	ring_peers_stop(n->peers);
	alarms_close(&n->alarms);
	replicator_close(&n->replicator);
	record_merge_cancel(&n->merge);
	ring_rpc_fail_all(n);
	disk_close(&n->disk);
	ring_close(&n->ring);
	ring_peers_close(n->peers);
	uv_close((uv_handle_t *)&n->check, NULL);
	uv_close((uv_handle_t *)&n->prepare, NULL);
}

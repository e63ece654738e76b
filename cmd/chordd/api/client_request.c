#include "api/client_request.h"

#include "base/backoff.h"
#include "base/container_of.h"
#include "node/node.h"

static const struct backoff pauses = {20000000, 500000000};

static void schedule_owner_retry(struct client_request *e)
{
	uint64_t now = alarms_now();
	uint64_t pause = (uint64_t)backoff_delay_ns(&pauses, ++e->tries, now);

	alarms_set(&e->node->alarms, &e->alarm, now + pause < e->until ? now + pause : e->until);
}

static void on_owner_reply(struct ring_rpc *q, const struct chord_reply *r)
{
	struct client_request *e = q->ctx;

	if (r != NULL && r->status != CHORD_NOT_OWNER && r->status != CHORD_NO_QUORUM) {
		alarms_clear(&e->node->alarms, &e->alarm);
		e->done(e, r);
		return;
	}
	e->reached_owner |= r == NULL || r->status == CHORD_NO_QUORUM;
	schedule_owner_retry(e);
}

static void on_request_owner_found(struct ring_lookup *f)
{
	struct client_request *e = container_of(f, struct client_request, lookup);
	uint64_t now = alarms_now();

	if (f->l.state != CHORD_LOOKUP_FOUND || now >= e->until) {
		schedule_owner_retry(e);
		return;
	}
	if (chord_record_is_large(&e->request.record) &&
	    ring_peers_is_old(e->node->peers, &f->l.owner)) {
		e->done(e, &(struct chord_reply){.status = CHORD_OLD_NODE});
		return;
	}
	e->q.done = on_owner_reply;
	e->q.ctx = e;
	ring_rpc_start(e->node, &e->q, &f->l.owner, &e->request, e->until - now);
}

static void on_owner_retry_due(struct alarm *a)
{
	struct client_request *e = (struct client_request *)a;

	if (alarms_now() >= e->until) {
		e->node->stat.failed++;
		e->done(e, NULL);
		return;
	}
	ring_lookup_start(&e->node->ring, &e->lookup, &e->key);
}

void client_request_start(struct client_request *e, struct ring_node *n)
{
	e->node = n;
	e->alarm.fire = on_owner_retry_due;
	e->lookup.done = on_request_owner_found;
	e->key = *chord_request_key(&e->request);
	e->until = alarms_now() + CLIENT_REQUEST_TIMEOUT_NS;
	if (e->request.type == CHORD_REQ_SET)
		n->stat.writes++;
	else if (e->request.type == CHORD_REQ_GET)
		n->stat.reads++;
	ring_lookup_start(&n->ring, &e->lookup, &e->key);
}

void client_request_cancel(struct client_request *e)
{
	alarms_clear(&e->node->alarms, &e->alarm);
	ring_lookup_cancel(&e->lookup);
	ring_rpc_cancel(&e->q);
}

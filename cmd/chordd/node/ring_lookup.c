/* ring_lookup: runs lookups (chordd/ring/lookup.h) on the event loop.  See ring.h. */
#include "chordd/address.h"
#include "net/client/remote.h"
#include "node/node.h"

static void trace_lookup_request(struct ring_lookup *f, const struct chord_message *m)
{
	if (f->steps != NULL && f->step_count < CHORD_LOOKUP_REQUESTS_MAX)
		f->steps[f->step_count++] =
		    (struct ring_lookup_step){.at = m->to, .how = m->how, .sent_ns = alarms_now()};
}

static void trace_lookup_reply(struct ring_lookup *f, const struct chord_message *m)
{
	struct ring_lookup_step *last;

	if (f->steps == NULL || f->step_count == 0)
		return;
	last = &f->steps[f->step_count - 1];
	last->replied_ns = alarms_now();
	last->found = m->found;
}

/*
 * Sends the lookup's messages, restarts the lookup from the local tables if it needs that, and sets
 * its timer.  Called after each event of the lookup.
 */
static void advance_ring_lookup(struct ring_lookup *f, struct chord_lookup_output *out)
{
	struct ring *r = f->ring;

	for (;;) {
		for (size_t i = 0; i < out->count; i++) {
			if (out->messages[i].type == CHORD_FIND)
				trace_lookup_request(f, &out->messages[i]);
			ring_send_message(r, &out->messages[i]);
		}
		if (f->l.state != CHORD_LOOKUP_NEEDS_START)
			break;
		chord_lookup_start_at(&f->l, r->core, alarms_now(), out);
	}
	alarms_set(&r->node->alarms, &f->alarm,
	           f->l.state == CHORD_LOOKUP_RUNNING ? f->l.deadline : 0);
}

static void unlink_ring_lookup(struct ring_lookup *f)
{
	if (f->pprev == NULL)
		return;
	*f->pprev = f->next;
	if (f->next != NULL)
		f->next->pprev = f->pprev;
	f->pprev = NULL;
}

static void on_ring_lookup_alarm(struct alarm *a)
{
	struct ring_lookup *f = (struct ring_lookup *)a;
	struct chord_lookup_output out;

	if (f->l.state == CHORD_LOOKUP_RUNNING && ring_is_member(f->ring)) {
		chord_lookup_tick(&f->l, alarms_now(), false, &out);
		advance_ring_lookup(f, &out);
		return;
	}
	if (f->l.state != CHORD_LOOKUP_FOUND)
		f->l.state = CHORD_LOOKUP_FAILED;
	f->ring->node->stat.lookups++;
	f->ring->node->stat.lookup_hops += f->l.hops;
	unlink_ring_lookup(f);
	f->done(f);
}

void ring_lookup_start(struct ring *r, struct ring_lookup *f, const struct chord_id *key)
{
	struct chord_lookup_output out = {.count = 0};

	f->ring = r;
	f->alarm.fire = on_ring_lookup_alarm;
	f->step_count = 0;
	f->next = r->lookups;
	f->pprev = &r->lookups;
	if (f->next != NULL)
		f->next->pprev = &f->next;
	r->lookups = f;
	chord_lookup_init(&f->l, &r->lookup, ring_get_view(r).me, key, remote_random());
	if (ring_is_member(r)) {
		advance_ring_lookup(f, &out);
		return;
	}
	f->l.state = CHORD_LOOKUP_FAILED;
	alarms_set(&r->node->alarms, &f->alarm, 0);
}

void ring_lookup_cancel(struct ring_lookup *f)
{
	if (f->pprev == NULL)
		return;
	unlink_ring_lookup(f);
	alarms_clear(&f->ring->node->alarms, &f->alarm);
}

bool ring_lookup_handle_reply(struct ring *r, const struct chord_message *m)
{
	struct chord_lookup_output out;

	if (m->type != CHORD_FIND_REPLY && m->type != CHORD_GONE)
		return false;
	for (struct ring_lookup *f = r->lookups; f != NULL; f = f->next) {
		if (f->l.state != CHORD_LOOKUP_RUNNING || f->l.context != m->context)
			continue;
		trace_lookup_reply(f, m);
		chord_lookup_receive(&f->l, alarms_now(), m, &out);
		advance_ring_lookup(f, &out);
		return true;
	}
	return false;
}

void ring_lookup_peer_down(struct ring *r, const struct chord_peer *at)
{
	struct chord_lookup_output out;

	for (struct ring_lookup *f = r->lookups; f != NULL; f = f->next) {
		if (f->l.state != CHORD_LOOKUP_RUNNING ||
		    !chord_address_equal(&f->l.target_peer, at))
			continue;
		chord_lookup_tick(&f->l, alarms_now(), true, &out);
		advance_ring_lookup(f, &out);
	}
}

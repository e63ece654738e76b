#include "node/replicator.h"

#include <string.h>

#include "base/container_of.h"
#include "chordd/address.h"
#include "chordd/replica/holders.h"
#include "node/node.h"
#include "node/outdated.h"

/* A short delay that lets a burst of changes be handled together. */
#define DEBOUNCE_NS UINT64_C(20000000)
#define RETRY_NS    UINT64_C(200000000) /* Delay before retrying after a failure. */

static void schedule_replicator(struct replicator *k, uint64_t ns)
{
	alarms_set(&k->node->alarms, &k->alarm, alarms_now() + ns);
}

bool replicator_owned_arc(const struct replicator *k, struct chord_arc *ret)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	if (v.state != CHORD_MEMBER || (v.pred == NULL && v.successor_count > 0))
		return false;
	ret->from = v.pred != NULL ? v.pred->id : v.me->id;
	ret->to = v.me->id;
	return true;
}

bool replicator_key_is_settled(const struct replicator *k, const struct chord_id *key)
{
	const struct chord_arc settled = {k->settled_from, k->node->cfg.self.id};

	return k->settled && chord_arc_contains(&settled, key);
}

bool replicator_key_may_be_lost(const struct replicator *k, const struct chord_id *key)
{
	return k->settled && !replicator_key_is_settled(k, key) &&
	       !chord_notes_contain_key(&k->complete_arcs, key, 0);
}

bool replicator_arc_is_settled(const struct replicator *k, const struct chord_arc *arc)
{
	const struct chord_id *me = &k->node->cfg.self.id;

	return k->settled && k->node->restart.missing.count == 0 && k->losses.count == 0 &&
	       chord_id_equal(&arc->to, me) &&
	       (chord_id_equal(&arc->from, &k->settled_from) ||
	        chord_between(&k->settled_from, &arc->from, me));
}

bool replicator_is_settled(const struct replicator *k)
{
	struct chord_arc own;

	return k->settled && replicator_owned_arc(k, &own) &&
	       chord_id_equal(&own.from, &k->settled_from);
}

bool replicator_is_fully_copied(const struct replicator *k)
{
	bool all = replicator_is_settled(k) && k->holders + 1 == k->node->cfg.replicas;

	for (size_t i = 0; i < k->holders; i++)
		all &= k->holder[i].compared;
	return all;
}

/* ---- Copies held for other owners. */

static void note_complete_arc(struct replicator *k, const struct chord_arc *arc)
{
	const struct chord_note note = {.arc = *arc, .received_ns = alarms_now()};

	chord_notes_add(&k->complete_arcs, &note);
}

struct chord_id replicator_complete_from(const struct replicator *k, const struct chord_arc *arc)
{
	const struct chord_arc settled = {k->settled_from, k->node->cfg.self.id};

	return chord_notes_covered_from(&k->complete_arcs, k->settled ? &settled : NULL, arc);
}

/* ---- Settling. */

static void log_arc(const struct replicator *k, enum log_level level, const char *what,
                    const struct chord_arc *arc)
{
	const struct chord_id_text from = chord_id_format(&arc->from),
				   to = chord_id_format(&arc->to);
	const struct log_field fields[] = {{"from", from.text, 0}, {"to", to.text, 0}};

	log_event(k->node->cfg.log, level, what, fields, 2);
}

/*
 * Saves the list of lost arcs.  A failure is only logged: the list would be forgotten at the next
 * restart, which is not a reason to exit now.
 */
static void save_losses(const struct replicator *k)
{
	struct err e;

	if (dir_set_losses(k->node->cfg.dir, &k->losses, &e) < 0)
		log_event(k->node->cfg.log, LOG_ERROR, "cannot save the list of lost arcs",
		          (const struct log_field[]){{.name = "error", .text = e.msg}}, 1);
}

static void record_lost_arc(struct replicator *k, const struct chord_arc *arc)
{
	struct chord_loss loss = {.arc = *arc, .owner = k->gained.to, .time = k->changed_time};

	/* The failed predecessor's own arc began at the holder before it. */
	for (size_t i = 0; i < k->complete_arcs.count; i++)
		if (chord_id_equal(&k->complete_arcs.note[i].arc.to, &loss.owner))
			loss.holder = k->complete_arcs.note[i].arc.from;
	chord_losses_add(&k->losses, &loss);
	log_arc(k, LOG_ERROR, "all nodes that held the records of an arc failed at once", arc);
	save_losses(k);
}

struct chord_losses replicator_lost_arcs(const struct replicator *k)
{
	struct chord_losses lost = k->node->restart.missing;

	chord_losses_add_all(&lost, &k->losses);
	return lost;
}

struct chord_losses replicator_forgotten_arcs(const struct replicator *k)
{
	return ring_node_wall_ms() < k->forgotten.until_ms ? k->forgotten.arcs
	                                                   : (struct chord_losses){0};
}

int replicator_forget_losses(struct replicator *k, struct err *e)
{
	const struct chord_losses lost = replicator_lost_arcs(k), none = {.count = 0};
	/*
	 * An import may fill the arcs only for CHORD_GRACE_MS.  After that the ring forgets
	 * deletions, and the import could undo them.
	 */
	struct chord_forgotten f = {replicator_forgotten_arcs(k),
	                            ring_node_wall_ms() + CHORD_GRACE_MS};

	chord_losses_add_all(&f.arcs, &lost);
	if (lost.count > 0 && dir_set_forgotten(k->node->cfg.dir, &f, e) < 0)
		return -1;
	if (k->losses.count > 0 && dir_set_losses(k->node->cfg.dir, &none, e) < 0)
		return -1;
	if (lost.count > 0)
		k->forgotten = f;
	k->losses = none;
	outdated_discard_forgotten(k->node);
	restart_update(k->node, RESTART_FORGET);
	return 0;
}

/* A node keeps its id together with its records, so they return with any of these nodes. */
static bool had_lost_records(const struct chord_loss *loss, const struct chord_id *id)
{
	return chord_id_equal(id, &loss->arc.to) || chord_id_equal(id, &loss->holder) ||
	       chord_id_equal(id, &loss->owner);
}

/* Returns true if the list has changed. */
static bool withdraw_losses_of_node(const struct replicator *k, struct chord_losses *l,
                                    const struct chord_id *id)
{
	const size_t count = l->count;

	for (size_t i = count; i-- > 0;) {
		if (!had_lost_records(&l->loss[i], id))
			continue;
		log_arc(k, LOG_INFO, "the owner of an arc that seemed lost is reachable again",
		        &l->loss[i].arc);
		chord_losses_remove(l, i);
	}
	return l->count < count;
}

void replicator_withdraw_losses(struct replicator *k, const struct chord_id *id)
{
	if (withdraw_losses_of_node(k, &k->losses, id))
		save_losses(k);
	/*
	 * This change is not saved, because a restarted node repeats it on meeting its neighbours.
	 */
	(void)withdraw_losses_of_node(k, &k->forgotten.arcs, id);
}

static void send_loss(struct replicator *k, const struct chord_peer *to,
                      const struct chord_loss *loss)
{
	struct chord_request a = {.type = CHORD_REQ_LOSS,
	                          .arc = loss->arc,
	                          .id = loss->owner,
	                          .time = loss->time,
	                          .holder = loss->holder};

	ring_rpc_notify(k->node, to, &a);
	/* During an upgrade, the recipient may understand only the form without a time. */
	a.time = 0;
	ring_rpc_notify(k->node, to, &a);
}

/* A node that joins in a lost arc would otherwise reply that the lost records do not exist. */
static void send_losses_to_predecessor(struct replicator *k)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	for (size_t i = 0; v.pred != NULL && i < k->losses.count; i++)
		if (chord_between(&k->losses.loss[i].arc.from, &v.pred->id, &v.me->id))
			send_loss(k, v.pred, &k->losses.loss[i]);
}

static bool has_loss(const struct chord_losses *l, const struct chord_loss *loss)
{
	return chord_losses_contain_key(l, &loss->arc.to) &&
	       chord_losses_latest_time(l, &loss->arc.to) >= loss->time;
}

void replicator_inherit_loss(struct replicator *k, const struct chord_loss *loss)
{
	const bool is_new = !k->was_ever_settled && k->node->cfg.dir->found == HAS_NOTHING;
	const struct chord_losses forgotten = replicator_forgotten_arcs(k);
	const struct chord_id *me = &k->node->cfg.self.id;
	const uint64_t loss_ms = loss->time >> CHORD_COUNTER_BITS;

	if (has_loss(&k->losses, loss) || has_loss(&forgotten, loss) || had_lost_records(loss, me))
		return;
	/*
	 * The loss does not name all nodes that have failed together, or were only cut off.  A node
	 * that had failed earlier must adopt it, because its copies are outdated.
	 */
	if (!is_new && chord_owns(&loss->arc.from, &loss->owner, me) &&
	    (stale_has_run_since(&k->node->stale, loss_ms) ||
	     (chord_arc_contains(&loss->arc, me) &&
	      stale_may_have_run_at(&k->node->stale, loss_ms))))
		return;
	chord_losses_add(&k->losses, loss);
	save_losses(k);
	replicator_neighbours_changed(k);
}

static void finish_settling(struct replicator *k)
{
	/*
	 * Report the part of the arc for which no node had a complete copy.  A node that has only
	 * just joined cannot know whether anything is missing.
	 */
	if (k->settled && !chord_id_equal(&k->complete_from, &k->gained.from))
		record_lost_arc(k, &(struct chord_arc){k->gained.from, k->complete_from});
	k->settled = k->was_ever_settled = true;
	k->settled_from = k->gained.from;
	outdated_discard_forgotten(k->node);
	k->job = REPLICATOR_IDLE;
	log_arc(k, LOG_INFO, "this node now has all records of its arc", &k->gained);
	k->node->cfg.changed(k->node->cfg.ctx);
}

/*
 * Fetches the gained arc from the next successor, or finishes settling after the last.  More
 * distant successors usually have fewer of the records, but may have some that the others lack.
 */
static void settle_with_next_successor(struct replicator *k)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	if (k->step_changes != k->changes) {
		/* The neighbours have changed, so settling starts over. */
		k->job = REPLICATOR_IDLE;
		schedule_replicator(k, 0);
		return;
	}
	if (k->step == v.successor_count) {
		finish_settling(k);
		schedule_replicator(k, 0);
		return;
	}
	compare_begin(&k->compare, &v.successors[k->step], &k->gained, COMPARE_FETCH);
}

static void start_settling(struct replicator *k, const struct chord_arc *own)
{
	k->job = REPLICATOR_SETTLING;
	k->gained = *own;
	if (k->settled)
		k->gained.to = k->settled_from;
	k->step = 0;
	k->step_changes = k->changes;
	k->complete_from = replicator_complete_from(k, &k->gained);
	settle_with_next_successor(k);
}

/*
 * Shrinks the settled arc to start at `from` after a new node has taken over its first part.  This
 * node still has a complete copy of that part.
 */
static void shrink_settled_arc(struct replicator *k, const struct chord_id *from)
{
	const struct chord_arc part = {k->settled_from, *from};

	if (!k->settled || chord_id_equal(from, &k->settled_from) ||
	    !chord_between(&k->settled_from, from, &k->node->cfg.self.id))
		return;
	note_complete_arc(k, &part);
	k->settled_from = *from;
}

void replicator_receive_hold(struct replicator *k, const struct chord_arc *arc, bool complete)
{
	struct chord_arc own;

	/* A later shrink would overwrite the notice of a new predecessor, and hide a loss. */
	if (replicator_owned_arc(k, &own))
		shrink_settled_arc(k, &own.from);
	if (complete)
		note_complete_arc(k, arc);
	else
		chord_notes_remove(&k->complete_arcs, arc);
}

/* ---- Copying. */

static void update_holder_list(struct replicator *k, const struct chord_arc *own)
{
	struct chord_peer peers[CHORD_REPLICAS_MAX];
	struct replicator_holder old[CHORD_REPLICAS_MAX];
	bool same_arc = chord_id_equal(&k->holders_from, &own->from);
	size_t olds = k->holders;
	const struct chord_view v = ring_get_view(&k->node->ring);

	memcpy(old, k->holder, sizeof(old));
	k->holders = chord_choose_holders(v.me, v.successors, v.successor_count,
	                                  k->node->cfg.replicas - 1, peers);
	k->holders_from = own->from;
	for (size_t i = 0; i < k->holders; i++) {
		k->holder[i] = (struct replicator_holder){.at = peers[i]};
		for (size_t o = 0; o < olds && same_arc; o++)
			if (chord_id_equal(&old[o].at.id, &peers[i].id)) {
				k->holder[i].compared = old[o].compared;
				k->holder[i].has_failed = old[o].has_failed;
			}
	}
}

/*
 * Starts a comparison with the next holder whose copy is unverified.  Returns false if each holder
 * has had its turn.
 */
static bool compare_with_next_holder(struct replicator *k, const struct chord_arc *own)
{
	k->step = 0;
	while (k->step < k->holders &&
	       (k->holder[k->step].compared || k->holder[k->step].has_failed))
		k->step++;
	if (k->step == k->holders)
		return false;
	k->job = REPLICATOR_COPYING;
	k->step_changes = k->changes;
	k->holder[k->step].missed = false;
	/* A holder that takes over the arc would otherwise serve the outdated copies in it. */
	for (const struct chord_loss *l = k->losses.loss; l < k->losses.loss + k->losses.count; l++)
		if (chord_arcs_overlap(own, &l->arc))
			send_loss(k, &k->holder[k->step].at, l);
	compare_begin(&k->compare, &k->holder[k->step].at, own,
	              COMPARE_FETCH | COMPARE_SEND | COMPARE_AS_OWNER);
	return true;
}

/*
 * Notifies a successor whether it has a complete copy of this node's arc.  If the successor takes
 * over the arc later, it uses this to detect lost records.
 */
static void send_hold_notice(struct replicator *k, const struct chord_peer *to, bool complete)
{
	struct chord_request a = {.type = CHORD_REQ_HOLD, .complete = complete};

	if (replicator_owned_arc(k, &a.arc))
		ring_rpc_notify(k->node, to, &a);
}

static void notify_non_holders(struct replicator *k)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	if (k->notified_changes == k->changes)
		return;
	k->notified_changes = k->changes;
	for (size_t i = 0, h = 0; i < v.successor_count; i++)
		if (h < k->holders && chord_id_equal(&k->holder[h].at.id, &v.successors[i].id))
			h++;
		else
			send_hold_notice(k, &v.successors[i], false);
}

void replicator_recheck_holder(struct replicator *k, const struct chord_peer *holder)
{
	for (size_t i = 0; i < k->holders; i++) {
		struct replicator_holder *h = &k->holder[i];

		if (holder != NULL && !chord_address_equal(&h->at, holder))
			continue;
		h->missed = true;
		/*
		 * Set the timer only the first time.  Resetting it each time would postpone the
		 * comparison for as long as the holder keeps missing writes.
		 */
		if (h->compared && k->job == REPLICATOR_IDLE)
			schedule_replicator(k, DEBOUNCE_NS);
		h->compared = false;
	}
}

/*
 * Waits for the next periodic comparison, or starts it together with a handoff if it is due.  A
 * holder with a full disk must not prevent that: the other holders would drop their unclaimed
 * copies, and this node would never free space.
 */
static void schedule_periodic_comparison(struct replicator *k)
{
	uint64_t now = alarms_now();
	bool must_retry = false;

	for (size_t i = 0; i < k->holders; i++) {
		must_retry |= k->holder[i].has_failed;
		k->holder[i].has_failed = false;
	}
	if (!must_retry)
		restart_update(k->node, RESTART_COPIED);
	if (k->compared_ns == 0)
		k->compared_ns = now;
	if (now < k->compared_ns + k->node->cfg.compare_ns) {
		schedule_replicator(k, must_retry ? 0
		                                  : k->compared_ns + k->node->cfg.compare_ns - now);
		return;
	}
	for (size_t i = 0; i < k->holders; i++)
		k->holder[i].compared = false;
	k->compared_ns = now;
	record_handoff_start(&k->handoff);
	schedule_replicator(k, 0);
}

/*
 * A node with a full disk may be unable to settle for a long time.  It still has to claim its arc,
 * so that the holders keep their copies, and to hand off records, so that it gains space.
 */
static void maintain_unsettled_arc(struct replicator *k)
{
	struct chord_request claim = {.type = CHORD_REQ_SUM, .sender_owns = true};

	if (alarms_now() < k->compared_ns + k->node->cfg.compare_ns ||
	    !replicator_owned_arc(k, &claim.arc))
		return;
	k->compared_ns = alarms_now();
	update_holder_list(k, &claim.arc);
	for (size_t i = 0; i < k->holders; i++)
		ring_rpc_notify(k->node, &k->holder[i].at, &claim);
	record_handoff_start(&k->handoff);
}

/* ---- Leaving. */

/*
 * Stores the next owner of this node's arc in ret[0], followed by the holders that this owner will
 * choose.  Returns their number.
 */
static size_t choose_next_holders(const struct replicator *k,
                                  struct chord_peer ret[CHORD_REPLICAS_MAX])
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	if (v.state != CHORD_MEMBER || v.successor_count == 0)
		return 0;
	ret[0] = v.successors[0];
	return 1 + chord_choose_holders(&ret[0], v.successors + 1, v.successor_count - 1,
	                                k->node->cfg.replicas - 1, ret + 1);
}

static void hand_over_to_next_holder(struct replicator *k)
{
	struct chord_peer to[CHORD_REPLICAS_MAX + 1];
	struct chord_arc arc;
	const bool has_arc = replicator_owned_arc(k, &arc);

	if (k->step >= choose_next_holders(k, to) || (!has_arc && !k->is_retiring)) {
		k->left(k->ctx);
		return;
	}
	/*
	 * The predecessor has just gone, so the arc is unknown.  Retry later, because this node may
	 * have the only copy of the predecessor's records.
	 */
	if (!has_arc) {
		schedule_replicator(k, RETRY_NS);
		return;
	}
	/*
	 * A predecessor that has not claimed its arc may still be fetching it from this node.  The
	 * next owner then receives all records, so that the predecessor finds the rest there.
	 */
	if (k->is_retiring && k->step == 0 && !chord_notes_contain_key(&k->claims, &arc.from, 0))
		arc.from = arc.to;
	/* Pass on the lost arcs, because no other node knows that records are missing there. */
	for (size_t i = 0; k->is_retiring && k->step == 0 && i < k->losses.count; i++)
		send_loss(k, &to[0], &k->losses.loss[i]);
	compare_begin(&k->compare, &to[k->step], &arc, COMPARE_SEND);
}

void replicator_leave(struct replicator *k, void (*left)(void *ctx), void *ctx)
{
	compare_cancel(&k->compare);
	record_handoff_close(&k->handoff);
	k->job = REPLICATOR_LEAVING;
	k->left = left;
	k->ctx = ctx;
	k->step = 0;
	schedule_replicator(k, 0);
}

/* ---- Scheduling. */

static void on_comparison_done(struct compare *c, bool ok)
{
	struct replicator *k = &c->node->replicator;

	switch (k->job) {
	case REPLICATOR_SETTLING:
		if (ok) {
			struct chord_id own = chord_id_distance(&k->complete_from, &k->gained.to);
			struct chord_id its = chord_id_distance(&c->complete_from, &k->gained.to);

			if (chord_id_less(&own, &its))
				k->complete_from = c->complete_from;
			k->step++;
			settle_with_next_successor(k);
			return;
		}
		if (k->node->disk.is_full)
			maintain_unsettled_arc(k);
		break;
	case REPLICATOR_COPYING:
		if (k->step_changes != k->changes)
			break;
		ok &= !k->holder[k->step].missed;
		k->holder[k->step].compared = ok;
		k->holder[k->step].has_failed = !ok;
		if (ok)
			send_hold_notice(k, &k->holder[k->step].at, true);
		break;
	case REPLICATOR_LEAVING:
		/* The recipient now has a complete copy, even if it was never a holder. */
		if (ok)
			send_hold_notice(k, &c->with, true);
		k->step += ok;
		schedule_replicator(k, ok ? 0 : RETRY_NS);
		return;
	case REPLICATOR_IDLE:
		break;
	}
	k->job = REPLICATOR_IDLE;
	schedule_replicator(k, ok ? 0 : RETRY_NS);
}

static void run_next_replicator_job(struct alarm *a)
{
	struct replicator *k = container_of(a, struct replicator, alarm);
	struct chord_arc own;

	if (k->compare.running)
		return; /* The next job is scheduled when the running comparison ends. */
	if (k->job == REPLICATOR_LEAVING) {
		hand_over_to_next_holder(k);
		return;
	}
	if (!replicator_owned_arc(k, &own)) {
		if (ring_is_member(&k->node->ring))
			schedule_replicator(k, RETRY_NS);
		return;
	}
	shrink_settled_arc(k, &own.from);
	if (!k->settled || !chord_id_equal(&k->settled_from, &own.from)) {
		start_settling(k, &own);
		return;
	}
	k->changed_time = 0;
	update_holder_list(k, &own);
	notify_non_holders(k);
	if (!compare_with_next_holder(k, &own))
		schedule_periodic_comparison(k);
}

/*
 * Marks the holders that are no longer successors as unverified.  Such a holder receives no writes
 * while it is gone, and it may return with the same id before the replicator runs again.
 */
static void invalidate_departed_holders(struct replicator *k)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	for (size_t i = 0; i < k->holders; i++) {
		const struct chord_peer *now =
		    ring_find_peer(v.successors, v.successor_count, &k->holder[i].at.id);
		const bool is_there = now != NULL && chord_address_equal(now, &k->holder[i].at);

		k->holder[i].compared &= is_there;
		k->holder[i].missed |= !is_there;
	}
}

void replicator_neighbours_changed(struct replicator *k)
{
	const struct chord_view v = ring_get_view(&k->node->ring);

	k->changes++;
	if (k->changed_time == 0)
		k->changed_time = chord_clock_next(&k->node->clock, ring_node_wall_ms());
	/*
	 * The first successor may be a dead node from the finger table, which the ring tries when
	 * it has no other.  Like the predecessor, it counts only once it has sent a message.
	 */
	for (size_t i = 1; i < v.successor_count; i++)
		replicator_withdraw_losses(k, &v.successors[i].id);
	send_losses_to_predecessor(k);
	invalidate_departed_holders(k);
	if (k->job != REPLICATOR_LEAVING)
		schedule_replicator(k, DEBOUNCE_NS);
}

void replicator_invalidate(struct replicator *k)
{
	/* This node may have missed writes, so ask the owners to compare their arcs again. */
	for (size_t i = 0; i < k->claims.count; i++)
		ring_rpc_notify(k->node, &k->claims.note[i].owner,
		                &(struct chord_request){.type = CHORD_REQ_RECHECK});
	k->complete_arcs.count = 0;
	k->settled = false;
	k->holders = 0;
	replicator_neighbours_changed(k);
}

void replicator_open(struct replicator *k, struct ring_node *n)
{
	k->node = n;
	k->alarm.fire = run_next_replicator_job;
	k->compare.node = n;
	k->compare.done = on_comparison_done;
	k->losses = n->cfg.dir->losses;
	k->forgotten = n->cfg.dir->forgotten;
	record_handoff_open(&k->handoff, n);
}

void replicator_close(struct replicator *k)
{
	compare_cancel(&k->compare);
	record_handoff_close(&k->handoff);
	alarms_clear(&k->node->alarms, &k->alarm);
}

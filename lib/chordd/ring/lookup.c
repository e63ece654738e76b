#include "chordd/ring/lookup.h"

#include <assert.h>
#include <string.h>

static bool is_marked_dead(const struct chord_lookup *l, const struct chord_id *id)
{
	for (size_t i = 0; i < l->dead_count; i++)
		if (chord_id_equal(&l->dead_ids[i], id))
			return true;
	return false;
}

/*
 * Returns the mode for ordinary routing requests.  CHORD_FIND_ALL avoids shortcuts, because in that
 * mode a node names an owner only if the owner is its first successor.
 */
static enum chord_find_mode routing_find_mode(const struct chord_lookup *l)
{
	return l->no_shortcuts ? CHORD_FIND_ALL : CHORD_FIND_OWNER;
}

static struct chord_message *emit_lookup_message(struct chord_lookup *l,
                                                 struct chord_lookup_output *out,
                                                 enum chord_message_type type,
                                                 const struct chord_peer *to)
{
	struct chord_message *m = &out->messages[out->count++];

	assert(out->count <= 2);
	*m = (struct chord_message){.type = type, .ring = l->cfg->ring, .from = l->from, .to = *to};
	return m;
}

static void finish_with_owner(struct chord_lookup *l, const struct chord_peer *owner)
{
	l->owner = *owner;
	if (l->first_named_owner.port == 0)
		l->first_named_owner = *owner;
	l->state = CHORD_LOOKUP_FOUND;
}

static void send_find_request(struct chord_lookup *l, uint64_t now, struct chord_lookup_output *out)
{
	struct chord_message *m;

	if (l->requests == CHORD_LOOKUP_REQUESTS_MAX || now >= l->until) {
		l->state = CHORD_LOOKUP_FAILED;
		return;
	}
	l->requests++;
	l->retry_pending = false;
	if (chord_id_equal(&l->target_peer.id, &l->from.id)) {
		/* The local node is queried through chord_lookup_start(), without a message. */
		if (l->cfg->skip_confirmation && l->how == CHORD_FIND_CONFIRM)
			finish_with_owner(l, &l->from);
		else
			l->state = CHORD_LOOKUP_NEEDS_START;
		return;
	}
	l->deadline = now + l->cfg->timeout_ns;
	m = emit_lookup_message(l, out, CHORD_FIND, &l->target_peer);
	m->context = ++l->context;
	m->key = l->key;
	m->how = l->how;
}

/*
 * Schedules a retry with exponential backoff.  If a retry has already failed, the node before the
 * key may not know its new successor yet, so the lookup restarts without shortcuts.
 */
static void schedule_lookup_retry(struct chord_lookup *l, uint64_t now)
{
	if (l->retries > 0) {
		l->will_restart = true;
		l->no_shortcuts = true;
		l->how = CHORD_FIND_ALL;
	}
	l->retry_pending = true;
	l->deadline = now + (l->cfg->retry_ns << (l->retries < 5 ? l->retries : 5));
	l->retries++;
}

static void mark_peer_dead(struct chord_lookup *l, const struct chord_id *id)
{
	if (l->dead_count < CHORD_LOOKUP_REQUESTS_MAX)
		l->dead_ids[l->dead_count++] = *id;
}

/*
 * Requests more candidates from the closest node so far, because all nodes that it named are dead.
 * If that was already tried, the ring needs time to repair itself, so the lookup waits and
 * restarts.
 */
static void request_more_candidates(struct chord_lookup *l, uint64_t now,
                                    struct chord_lookup_output *out)
{
	bool self = chord_id_equal(&l->nearest.id, &l->from.id) || l->nearest.port == 0;

	l->how = l->no_shortcuts ? CHORD_FIND_OWNER : CHORD_FIND_ALL;
	if (l->requested_more) {
		if (!self)
			mark_peer_dead(l, &l->nearest.id);
		l->will_restart = true;
		schedule_lookup_retry(l, now);
	} else if (self) {
		l->state = CHORD_LOOKUP_NEEDS_START;
	} else {
		l->target_peer = l->nearest;
		l->referrer.port = 0;
		send_find_request(l, now, out);
	}
}

/*
 * Queries the first possible owner if there is one, and otherwise the candidate that most closely
 * precedes the key.  Before falling back to more distant candidates, it requests more candidates
 * from the closest node so far.
 */
static void query_next_candidate(struct chord_lookup *l, uint64_t now,
                                 struct chord_lookup_output *out)
{
	if (l->owner_candidate_count > 0) {
		l->how = CHORD_FIND_CONFIRM;
		l->target_peer = l->owner_candidates[0];
		l->referrer = l->owners_referrer;
		l->owner_candidate_count--;
		memmove(&l->owner_candidates[0], &l->owner_candidates[1],
		        l->owner_candidate_count * sizeof(l->owner_candidates[0]));
	} else if (l->candidate_count > 0 &&
	           (l->requested_more ||
	            chord_between(&l->nearest.id, &l->candidates[0].peer.id, &l->key))) {
		l->how = routing_find_mode(l);
		l->target_peer = l->candidates[0].peer;
		l->referrer = l->candidates[0].by;
		l->candidate_count--;
		memmove(&l->candidates[0], &l->candidates[1],
		        l->candidate_count * sizeof(l->candidates[0]));
	} else {
		request_more_candidates(l, now, out);
		return;
	}
	send_find_request(l, now, out);
}

/*
 * Inserts `p` into the candidates, which are sorted with the closest to the key first.  Ignores `p`
 * if it is dead or is not closer to the key than the node `by`, which named it.
 */
static void add_lookup_candidate(struct chord_lookup *l, const struct chord_peer *p,
                                 const struct chord_peer *by)
{
	size_t at = l->candidate_count;

	if (!chord_between(&by->id, &p->id, &l->key) || is_marked_dead(l, &p->id))
		return;
	while (at > 0 && chord_between(&l->candidates[at - 1].peer.id, &p->id, &l->key))
		at--;
	if (at == CHORD_CANDIDATES_MAX ||
	    (at > 0 && chord_id_equal(&l->candidates[at - 1].peer.id, &p->id)))
		return;
	if (l->candidate_count < CHORD_CANDIDATES_MAX)
		l->candidate_count++;
	memmove(&l->candidates[at + 1], &l->candidates[at],
	        (l->candidate_count - 1 - at) * sizeof(l->candidates[0]));
	l->candidates[at] = (struct chord_candidate){*p, *by};
}

static void report_dead_peer(struct chord_lookup *l, struct chord_lookup_output *out,
                             const struct chord_peer *referrer, const struct chord_peer *dead)
{
	struct chord_message *m = emit_lookup_message(l, out, CHORD_DEAD, referrer);

	m->pred = *dead;
	m->has_pred = true;
}

static void set_owner_candidates(struct chord_lookup *l, const struct chord_message *m,
                                 struct chord_lookup_output *out)
{
	if (is_marked_dead(l, &m->peers[0].id))
		report_dead_peer(l, out, &m->from, &m->peers[0]);
	l->owner_candidate_count = 0;
	l->owners_referrer = m->from;
	for (size_t i = 0; i < m->count; i++)
		if (!is_marked_dead(l, &m->peers[i].id))
			l->owner_candidates[l->owner_candidate_count++] = m->peers[i];
}

/*
 * Handles a CHORD_BEFORE reply, in which the supposed owner names its predecessor as the owner.  If
 * we know that the predecessor is dead, we report that and retry later, because the sender will
 * soon notice it too.
 */
static void follow_predecessor(struct chord_lookup *l, uint64_t now, const struct chord_message *m,
                               struct chord_lookup_output *out)
{
	const struct chord_peer *p = &m->peers[0];

	if (!chord_id_equal(&p->id, &l->key) && !chord_between(&l->key, &p->id, &m->from.id)) {
		/* The predecessor is not between the key and the sender, so ignore it. */
		query_next_candidate(l, now, out);
		return;
	}
	if (is_marked_dead(l, &p->id)) {
		report_dead_peer(l, out, &m->from, p);
		schedule_lookup_retry(l, now);
		return;
	}
	if (l->owner_candidate_count < CHORD_PEERS_MAX)
		l->owner_candidate_count++;
	memmove(&l->owner_candidates[1], &l->owner_candidates[0],
	        (l->owner_candidate_count - 1) * sizeof(l->owner_candidates[0]));
	l->owner_candidates[0] = m->from;
	l->target_peer = *p;
	l->referrer = m->from;
	send_find_request(l, now, out);
}

static void apply_find_reply(struct chord_lookup *l, uint64_t now, const struct chord_message *m,
                             struct chord_lookup_output *out)
{
	switch (m->found) {
	case CHORD_MINE:
		finish_with_owner(l, &m->from);
		return;
	case CHORD_OWNER:
		l->nearest = m->from;
		l->requested_more = l->how != routing_find_mode(l);
		set_owner_candidates(l, m, out);
		break;
	case CHORD_NEARER:
		l->nearest = m->from;
		l->requested_more = l->how != routing_find_mode(l);
		for (size_t i = 0; i < m->count; i++)
			add_lookup_candidate(l, &m->peers[i], &m->from);
		break;
	case CHORD_BEFORE:
		follow_predecessor(l, now, m, out);
		return;
	case CHORD_UNSURE:
		schedule_lookup_retry(l, now);
		return;
	}
	query_next_candidate(l, now, out);
}

static void skip_dead_peer(struct chord_lookup *l, uint64_t now, struct chord_lookup_output *out)
{
	l->timeouts++;
	mark_peer_dead(l, &l->target_peer.id);
	if (l->referrer.port != 0)
		report_dead_peer(l, out, &l->referrer, &l->target_peer);
	query_next_candidate(l, now, out);
}

void chord_lookup_init(struct chord_lookup *l, const struct chord_lookup_config *cfg,
                       const struct chord_peer *from, const struct chord_id *key, uint64_t context)
{
	/* Set the fields individually, because clearing the large arrays would waste time. */
	l->state = CHORD_LOOKUP_NEEDS_START;
	l->deadline = 0;
	l->until = 0;
	l->owner.port = 0;
	l->first_named_owner.port = 0;
	l->hops = l->requests = l->timeouts = l->retries = 0;
	l->cfg = cfg;
	l->from = *from;
	l->key = *key;
	l->context = context;
	l->no_shortcuts = cfg->skip_confirmation;
	l->how = routing_find_mode(l);
	l->retry_pending = l->will_restart = l->requested_more = false;
	l->candidate_count = l->owner_candidate_count = l->dead_count = 0;
}

void chord_lookup_start(struct chord_lookup *l, uint64_t now, const struct chord_message *known,
                        struct chord_lookup_output *out)
{
	out->count = 0;
	assert(l->state == CHORD_LOOKUP_NEEDS_START);
	l->state = CHORD_LOOKUP_RUNNING;
	l->owner_candidate_count = 0;
	if (l->until == 0)
		l->until = now + l->cfg->limit_ns;
	apply_find_reply(l, now, known, out);
}

void chord_lookup_start_at(struct chord_lookup *l, const struct chord *node, uint64_t now,
                           struct chord_lookup_output *out)
{
	struct chord_peer room[CHORD_PEERS_MAX];
	struct chord_message known = {.from = l->from};

	chord_find_local(node, &l->key, l->how, &known, room);
	chord_lookup_start(l, now, &known, out);
}

void chord_lookup_receive(struct chord_lookup *l, uint64_t now, const struct chord_message *m,
                          struct chord_lookup_output *out)
{
	out->count = 0;
	if (l->state != CHORD_LOOKUP_RUNNING || l->retry_pending || m->context != l->context)
		return;
	if (m->type == CHORD_GONE) {
		skip_dead_peer(l, now, out);
		return;
	}
	/*
	 * Ignore a reply that does not fit the request.  CHORD_BEFORE and CHORD_UNSURE are valid
	 * only for CHORD_FIND_CONFIRM, and CHORD_OWNER and CHORD_NEARER only for the other modes.
	 */
	if (m->type != CHORD_FIND_REPLY ||
	    (m->found != CHORD_MINE && (l->how == CHORD_FIND_CONFIRM) !=
	                                   (m->found == CHORD_BEFORE || m->found == CHORD_UNSURE)))
		return;
	if (l->how == CHORD_FIND_CONFIRM && l->first_named_owner.port == 0)
		l->first_named_owner = m->from;
	if (l->how == routing_find_mode(l) && m->found != CHORD_MINE)
		l->hops++;
	if (l->how == CHORD_FIND_CONFIRM && l->cfg->skip_confirmation)
		finish_with_owner(l, &m->from);
	else
		apply_find_reply(l, now, m, out);
}

void chord_lookup_tick(struct chord_lookup *l, uint64_t now, bool unreachable,
                       struct chord_lookup_output *out)
{
	out->count = 0;
	if (l->state != CHORD_LOOKUP_RUNNING ||
	    (now < l->deadline && !(unreachable && !l->retry_pending)))
		return;
	if (now >= l->until) {
		l->state = CHORD_LOOKUP_FAILED;
	} else if (l->will_restart) {
		l->will_restart = l->retry_pending = false;
		l->state = CHORD_LOOKUP_NEEDS_START;
		l->dead_count = 0; /* Forget the dead nodes, since some may only have been slow. */
	} else if (l->retry_pending) {
		send_find_request(l, now, out);
	} else {
		skip_dead_peer(l, now, out);
	}
}

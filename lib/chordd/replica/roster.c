#include "chordd/replica/roster.h"

#include <inttypes.h>

#include "chordd/address.h"
#include "chordd/record.h"
#include "chordd/replica/holders.h"

#define FIRST_LINE  "chordd-roster 1\n"
/* A crash between saving the roster and saving the history leaves them at most this far apart. */
#define SAVE_LAG_MS UINT64_C(300000)

/* ---- Tracking the neighbours. */

/* Returns the index of the node with this id or, if `node` is 0, with the address `at`. */
static size_t find_roster_entry(const struct chord_roster *r, uint64_t node,
                                const struct chord_peer *at)
{
	size_t i = 0;

	while (i < r->count && !(node != 0 ? r->entry[i].at.id.w[0] == node
	                                   : chord_address_equal(&r->entry[i].at, at)))
		i++;
	return i;
}

/* Returns the index for a neighbour.  A new node replaces the previous node at its address. */
static size_t reserve_roster_entry(struct chord_roster *r, const struct chord_peer *p)
{
	size_t at = find_roster_entry(r, p->id.w[0], p);

	if (at < r->count)
		return at;
	at = find_roster_entry(r, 0, p);
	if (at == CHORD_ROSTER_MAX) {
		at = 0;
		for (size_t i = 1; i < r->count; i++)
			if (r->entry[i].seen_ms < r->entry[at].seen_ms)
				at = i;
	}
	r->count += at == r->count;
	r->entry[at] = (struct chord_roster_entry){0};
	return at;
}

struct chord_roster_changes chord_roster_update(struct chord_roster *r, const struct chord_view *v,
                                                const struct chord_config *cfg, uint64_t now_ms)
{
	const size_t count = v->successor_count;
	/* In a small ring, the successors are all other nodes, including the predecessor. */
	const bool is_large = count == cfg->successors && v->pred != NULL;
	struct chord_roster_changes changes = {0};
	bool is_neighbour[CHORD_ROSTER_MAX] = {0};

	if (v->state != CHORD_MEMBER)
		return changes;
	for (size_t i = 0; i < count + is_large; i++) {
		const struct chord_peer *p = i < count ? &v->successors[i] : v->pred;
		const size_t at = reserve_roster_entry(r, p);
		struct chord_roster_entry *n = &r->entry[at];

		changes.has_returned |= n->is_missing;
		changes.needs_saving |= n->is_missing || !chord_address_equal(&n->at, p);
		*n = (struct chord_roster_entry){.at = *p, .seen_ms = now_ms};
		is_neighbour[at] = true;
	}
	for (size_t i = r->count; i-- > 0;) {
		struct chord_roster_entry *n = &r->entry[i];

		if (is_neighbour[i])
			continue;
		changes.needs_saving |= !n->is_missing;
		n->is_missing = true;
		/* If closer nodes have displaced this node, they keep track of it instead. */
		if (is_large && !chord_between(&v->pred->id, &n->at.id, &v->me->id) &&
		    !chord_between(&v->me->id, &n->at.id, &v->successors[count - 1].id))
			*n = r->entry[--r->count];
	}
	return changes;
}

/* ---- Probing the missing nodes. */

bool chord_roster_expects(const struct chord_roster_entry *n, const struct chord_history *h,
                          uint64_t now_ms)
{
	return n->is_missing && !chord_history_may_have_forgotten(h, n->seen_ms, now_ms);
}

struct chord_message chord_roster_probe(struct chord_roster_entry *n, const struct chord_peer *me,
                                        uint64_t ring)
{
	const enum chord_message_type type = n->has_replied ? CHORD_NOTIFY : CHORD_STATE;

	n->has_replied = false;
	return (struct chord_message){.type = type, .ring = ring, .from = *me, .to = n->at};
}

void chord_roster_receive(struct chord_roster *r, const struct chord_message *m)
{
	size_t at;

	if (m->type != CHORD_STATE_REPLY)
		return;
	at = find_roster_entry(r, m->from.id.w[0], &m->from);
	if (at == r->count || !r->entry[at].is_missing)
		return;
	r->entry[at].has_replied = true;
	/*
	 * The sender ignores our notification if a closer predecessor has joined its part.  That
	 * node has to be notified instead.
	 */
	if (m->has_pred && chord_between(&m->to.id, &m->pred.id, &m->from.id) &&
	    find_roster_entry(r, m->pred.id.w[0], &m->pred) == r->count) {
		const struct chord_roster_entry closer = {
		    .at = m->pred, .seen_ms = r->entry[at].seen_ms, .is_missing = true};

		r->entry[reserve_roster_entry(r, &m->pred)] = closer;
	}
}

/* ---- Arcs without a holder. */

void chord_roster_find_losses(const struct chord_roster *r, const struct chord_peer *me,
                              size_t replicas, struct chord_losses *ret)
{
	/* The ring is laid out twice, so that the successors of each node are contiguous. */
	struct chord_peer ring[2 * (CHORD_ROSTER_MAX + 1)], holder[CHORD_ROSTER_MAX];

	ret->count = 0;
	for (size_t i = 0; i <= r->count; i++)
		ring[i] = ring[i + r->count + 1] = i == 0 ? *me : r->entry[i - 1].at;
	for (size_t i = 1; i <= r->count; i++) {
		size_t n =
		    chord_choose_holders(&ring[i], &ring[i + 1], r->count, replicas - 1, holder);
		bool is_lost = r->entry[i - 1].is_missing;

		while (is_lost && n-- > 0) {
			const size_t at = find_roster_entry(r, holder[n].id.w[0], &holder[n]);

			is_lost = at < r->count && r->entry[at].is_missing;
		}
		if (is_lost)
			chord_losses_add(ret,
			                 &(struct chord_loss){.arc = {ring[i - 1].id, ring[i].id},
			                                      .time = r->entry[i - 1].seen_ms
			                                              << CHORD_COUNTER_BITS});
	}
}

/* ---- Parts that were separated for too long. */

static uint64_t get_latest_seen_ms(const struct chord_roster *r)
{
	uint64_t latest_ms = 0;

	for (size_t i = 0; i < r->count; i++)
		if (r->entry[i].seen_ms > latest_ms)
			latest_ms = r->entry[i].seen_ms;
	return latest_ms;
}

void chord_roster_report(struct buf *to, const struct chord_roster *r, uint64_t node)
{
	const uint64_t latest_ms = get_latest_seen_ms(r);

	buf_printf(to, "%" PRIu64 " %" PRIu64, node, latest_ms);
	for (size_t i = 0; i < r->count; i++)
		if (r->entry[i].seen_ms == latest_ms)
			buf_printf(to, " %" PRIu64, r->entry[i].at.id.w[0]);
}

bool chord_roster_has_diverged(const struct chord_roster *r, const struct chord_history *h,
                               uint64_t node, const struct chord_link_reports *link,
                               uint64_t now_ms)
{
	const struct chord_roster_entry *n, *end = r->entry + r->count;
	struct span text = link->roster;
	uint64_t other = 0, seen_ms = 0;

	if (chord_history_read_number(&text, &other))
		(void)chord_history_read_number(&text, &seen_ms);
	n = r->entry + find_roster_entry(r, other, &link->from);
	if (n < end)
		return n->is_missing &&
		       chord_history_has_diverged(
			   h, &(struct chord_separation){node, n->at.id.w[0], n->seen_ms},
			   link->history, now_ms);
	/* An unknown node may have joined the other part after the split. */
	while (chord_history_read_number(&text, &other)) {
		n = r->entry + find_roster_entry(r, other, &link->from);
		if (n < end && chord_is_forgotten(n->seen_ms, seen_ms) &&
		    chord_history_may_have_forgotten(h, n->seen_ms, now_ms))
			return true;
	}
	return false;
}

/* ---- The roster file. */

void chord_roster_encode(struct buf *to, const struct chord_roster *r)
{
	buf_add_str(to, FIRST_LINE);
	for (const struct chord_roster_entry *n = r->entry; n < r->entry + r->count; n++)
		buf_printf(to, "%s %" PRIu64 " %s\n", chord_id_format(&n->at.id).text, n->seen_ms,
		           chord_address_format(&n->at).text);
}

void chord_roster_decode(struct chord_roster *ret, struct span text, const struct chord_history *h)
{
	bool ok = span_take_prefix(&text, FIRST_LINE);

	*ret = (struct chord_roster){0};
	while (ok && text.len > CHORD_ID_TEXT && ret->count < CHORD_ROSTER_MAX) {
		struct chord_roster_entry *n = &ret->entry[ret->count++];
		const struct span id = span_take(&text, CHORD_ID_TEXT);

		ok =
		    span_take_prefix(&text, " ") && chord_history_read_number(&text, &n->seen_ms) &&
		    chord_history_read_address(&text, &n->at) && chord_id_parse(id, &n->at.id) == 0;
		n->is_missing = true;
	}
	/*
	 * If the history was saved much later than the roster, all neighbours would wrongly seem to
	 * have been missing in between.
	 */
	if (!ok || text.len > 0 || h->runs == 0 ||
	    h->synced_ms > get_latest_seen_ms(ret) + SAVE_LAG_MS)
		ret->count = 0;
}

#include "chordd/replica/history.h"

#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "chordd/address.h"
#include "chordd/record.h"

#define FIRST_LINE "chordd-history 1\n"

/* ---- Recording. */

/*
 * Frees a slot by merging the two runs with the shortest gap between them.  This adds the least
 * time during which the node was not really running.
 */
static void merge_closest_runs(struct chord_history *h)
{
	size_t best = 1;

	for (size_t i = 2; i < h->runs; i++)
		if (h->run[i].from_ms - h->run[i - 1].to_ms <
		    h->run[best].from_ms - h->run[best - 1].to_ms)
			best = i;
	h->run[best - 1].to_ms = h->run[best].to_ms;
	h->runs--;
	memmove(&h->run[best], &h->run[best + 1], (h->runs - best) * sizeof(h->run[0]));
}

void chord_history_note_running(struct chord_history *h, uint64_t now_ms, bool continues)
{
	/* Discard runs that start in the future.  They were recorded while the clock was wrong. */
	while (h->runs > 0 && h->run[h->runs - 1].from_ms > now_ms) {
		h->runs--;
		continues = false;
	}
	if (h->runs > 0 && (continues || h->run[h->runs - 1].to_ms >= now_ms)) {
		h->run[h->runs - 1].to_ms = now_ms;
		return;
	}
	if (h->runs == CHORD_HISTORY_MAX)
		merge_closest_runs(h);
	h->run[h->runs++] = (struct chord_run){now_ms, now_ms};
}

static size_t find_missed(const struct chord_history *h, uint64_t node)
{
	size_t at = 0;

	while (at < h->misses && h->missed[at].node != node)
		at++;
	return at;
}

bool chord_history_note_rejoin(struct chord_history *h, uint64_t node)
{
	const size_t at = find_missed(h, node);

	if (at == h->misses)
		return false;
	h->misses--;
	memmove(&h->missed[at], &h->missed[at + 1], (h->misses - at) * sizeof(h->missed[0]));
	return true;
}

bool chord_history_note_missed(struct chord_history *h, uint64_t node, uint64_t absent_since_ms,
                               uint64_t deleted_ms)
{
	const size_t at = find_missed(h, node);

	if (deleted_ms < absent_since_ms ||
	    (at < h->misses && h->missed[at].deleted_ms >= absent_since_ms))
		return false;
	/*
	 * The new entry replaces the node's entry from an earlier absence or, if the list is full,
	 * the oldest entry.
	 */
	(void)chord_history_note_rejoin(h, at == CHORD_HISTORY_MAX ? h->missed[0].node : node);
	h->missed[h->misses++] = (struct chord_missed){node, deleted_ms};
	return true;
}

/* ---- Returning after a long absence. */

bool chord_history_note_absence(struct chord_history *h, uint64_t now_ms)
{
	if (h->synced_ms == 0 || h->synced_ms == h->away_ms ||
	    !chord_is_forgotten(h->synced_ms, now_ms))
		return false;
	h->away_ms = h->synced_ms;
	h->back_ms = now_ms;
	h->awaited_count = 0;
	return true;
}

void chord_history_note_synced(struct chord_history *h, uint64_t now_ms)
{
	if (h->away_ms != 0 && h->synced_ms == h->away_ms)
		h->back_ms = now_ms;
	h->synced_ms = now_ms;
	if (chord_is_forgotten(h->back_ms, now_ms)) {
		h->away_ms = h->back_ms = 0;
		h->awaited_count = 0;
	}
}

static size_t find_awaited(const struct chord_history *h, const struct chord_peer *at)
{
	size_t i = 0;

	while (i < h->awaited_count && !chord_address_equal(&h->awaited[i], at))
		i++;
	return i;
}

void chord_history_add_awaited(struct chord_history *h, const struct chord_peer *at)
{
	if (h->awaited_count < CHORD_AWAITED_MAX && find_awaited(h, at) == h->awaited_count)
		h->awaited[h->awaited_count++] = *at;
}

bool chord_history_remove_awaited(struct chord_history *h, const struct chord_peer *at)
{
	const size_t i = find_awaited(h, at);

	if (i == h->awaited_count)
		return false;
	h->awaited[i] = h->awaited[--h->awaited_count];
	return true;
}

/* ---- Reports. */

struct horizon {
	/*
	 * The latest time at which the node was running and whose deletions are now forgotten, or 0
	 * if there is no such time.
	 */
	uint64_t forgotten_ms;
	uint64_t run_end_ms; /* The end of the run that contains forgotten_ms. */
};

static struct horizon get_forgotten_horizon(const struct chord_history *h, uint64_t now_ms)
{
	for (size_t i = h->runs; i-- > 0;) {
		const struct chord_run *r = &h->run[i];

		if (chord_is_forgotten(r->to_ms, now_ms))
			return (struct horizon){r->to_ms, r->to_ms};
		if (chord_is_forgotten(r->from_ms, now_ms))
			return (struct horizon){now_ms - CHORD_GRACE_MS, r->to_ms};
	}
	return (struct horizon){0, 0};
}

void chord_history_report(struct buf *to, const struct chord_history *h, uint64_t now_ms)
{
	const struct horizon own = get_forgotten_horizon(h, now_ms);

	buf_printf(to, "%" PRIu64 " %" PRIu64, own.forgotten_ms, own.run_end_ms);
	for (size_t i = 0; i < h->misses; i++)
		if (chord_is_forgotten(h->missed[i].deleted_ms, now_ms))
			buf_printf(to, " %" PRIu64 " %" PRIu64, h->missed[i].node,
			           h->missed[i].deleted_ms);
}

bool chord_history_read_number(struct span *text, uint64_t *ret)
{
	struct err ignored;
	size_t len = 0;

	while (len < text->len && text->p[len] != ' ' && text->p[len] != '\n')
		len++;
	if (len == 0 || text_get_u64(text->p, len, 0, UINT64_MAX, ret, &ignored) < 0)
		return false;
	span_take(text, len + (len < text->len));
	return true;
}

/* Returns true if the node kept running after since_ms, at a time that is now forgotten. */
static bool has_run_after(const struct horizon *z, uint64_t since_ms)
{
	return z->forgotten_ms > since_ms && z->run_end_ms > since_ms + CHORD_SHUTDOWN_MS;
}

static bool read_report_horizon(struct span *report, struct horizon *ret)
{
	return chord_history_read_number(report, &ret->forgotten_ms) &&
	       chord_history_read_number(report, &ret->run_end_ms);
}

/* Returns the time of the deletion that `node` missed according to the rest of a report, or 0. */
static uint64_t find_reported_deletion(struct span rest, uint64_t node)
{
	struct chord_missed missed;

	while (chord_history_read_number(&rest, &missed.node) &&
	       chord_history_read_number(&rest, &missed.deleted_ms))
		if (missed.node == node)
			return missed.deleted_ms;
	return 0;
}

/*
 * Returns true if the report shows that forgotten deletions may have happened after synced_ms and
 * up to until_ms.
 */
static bool has_missed_deletions(const struct chord_history *h, uint64_t node, struct span report,
                                 uint64_t synced_ms, uint64_t until_ms, uint64_t now_ms)
{
	const struct horizon own = get_forgotten_horizon(h, now_ms);
	/* If two nodes each ran alone, only the node that stopped first is stale. */
	const uint64_t last_ms = own.forgotten_ms > synced_ms ? own.forgotten_ms : synced_ms;
	struct horizon other;
	uint64_t deleted_ms;

	/*
	 * The absence must also be long according to our own clock.  Otherwise a single node with a
	 * wrong clock could stop all the others.
	 */
	if (!chord_is_forgotten(synced_ms, now_ms) || !read_report_horizon(&report, &other))
		return false;
	deleted_ms = find_reported_deletion(report, node);
	return (has_run_after(&other, last_ms) && other.forgotten_ms <= until_ms) ||
	       (deleted_ms > last_ms && deleted_ms <= until_ms);
}

bool chord_history_may_have_forgotten(const struct chord_history *h, uint64_t since_ms,
                                      uint64_t now_ms)
{
	const struct horizon own = get_forgotten_horizon(h, now_ms);

	return has_run_after(&own, since_ms);
}

bool chord_history_has_diverged(const struct chord_history *h, const struct chord_separation *s,
                                struct span report, uint64_t now_ms)
{
	const struct horizon own = get_forgotten_horizon(h, now_ms);
	const size_t at = find_missed(h, s->other);
	const uint64_t deleted_ms = at < h->misses ? h->missed[at].deleted_ms : 0;
	struct horizon other;

	if (!read_report_horizon(&report, &other) || own.forgotten_ms <= s->since_ms ||
	    other.forgotten_ms <= s->since_ms)
		return false;
	return (has_run_after(&own, s->since_ms) && has_run_after(&other, s->since_ms)) ||
	       (deleted_ms > s->since_ms && chord_is_forgotten(deleted_ms, now_ms)) ||
	       find_reported_deletion(report, s->node) > s->since_ms;
}

bool chord_history_is_stale(const struct chord_history *h, uint64_t node, struct span report,
                            uint64_t now_ms)
{
	return has_missed_deletions(h, node, report, h->synced_ms, UINT64_MAX, now_ms);
}

bool chord_history_returned_stale(const struct chord_history *h, uint64_t node,
                                  const struct chord_peer *from, struct span report,
                                  uint64_t now_ms)
{
	/*
	 * Deletions that the ring still remembered when this node returned have already been
	 * fetched, so they do not make this node stale.  If the report is from a former peer that
	 * has not reported since the return, later deletions are checked too, because that peer may
	 * have been in a separate part of the ring.
	 */
	const uint64_t until_ms =
	    find_awaited(h, from) < h->awaited_count ? UINT64_MAX : h->back_ms - CHORD_GRACE_MS;

	return h->away_ms != 0 && chord_is_forgotten(h->away_ms, h->back_ms) &&
	       !chord_is_forgotten(h->back_ms, now_ms) &&
	       has_missed_deletions(h, node, report, h->away_ms, until_ms, now_ms);
}

/* ---- The history file. */

void chord_history_encode(struct buf *to, const struct chord_history *h)
{
	buf_printf(to, FIRST_LINE "synced %" PRIu64 "\n", h->synced_ms);
	for (size_t i = 0; i < h->runs; i++)
		buf_printf(to, "ran %" PRIu64 " %" PRIu64 "\n", h->run[i].from_ms, h->run[i].to_ms);
	for (size_t i = 0; i < h->misses; i++)
		buf_printf(to, "missed %" PRIu64 " %" PRIu64 "\n", h->missed[i].node,
		           h->missed[i].deleted_ms);
	if (h->away_ms != 0)
		buf_printf(to, "away %" PRIu64 " %" PRIu64 "\n", h->away_ms, h->back_ms);
	for (size_t i = 0; i < h->awaited_count; i++)
		buf_printf(to, "awaits %s\n", chord_address_format(&h->awaited[i]).text);
}

bool chord_history_read_address(struct span *text, struct chord_peer *ret)
{
	return chord_address_parse(span_cut(text, '\n'), ret) == 0 && text->p != NULL;
}

void chord_history_decode(struct chord_history *ret, struct span text)
{
	struct chord_history h = {0};
	/*
	 * Require the final newline: a file truncated in the middle of a number would yield a time
	 * in the distant past.
	 */
	bool ok = text.len > 0 && text.p[text.len - 1] == '\n' &&
	          span_take_prefix(&text, FIRST_LINE "synced ") &&
	          chord_history_read_number(&text, &h.synced_ms);

	for (; ok && h.runs < CHORD_HISTORY_MAX && span_take_prefix(&text, "ran "); h.runs++)
		ok = chord_history_read_number(&text, &h.run[h.runs].from_ms) &&
		     chord_history_read_number(&text, &h.run[h.runs].to_ms);
	for (; ok && h.misses < CHORD_HISTORY_MAX && span_take_prefix(&text, "missed "); h.misses++)
		ok = chord_history_read_number(&text, &h.missed[h.misses].node) &&
		     chord_history_read_number(&text, &h.missed[h.misses].deleted_ms);
	if (ok && span_take_prefix(&text, "away "))
		ok = chord_history_read_number(&text, &h.away_ms) &&
		     chord_history_read_number(&text, &h.back_ms);
	for (; ok && h.awaited_count < CHORD_AWAITED_MAX && span_take_prefix(&text, "awaits ");
	     h.awaited_count++)
		ok = chord_history_read_address(&text, &h.awaited[h.awaited_count]);
	*ret = ok && text.len == 0 ? h : (struct chord_history){0};
}

#include "node/stale.h"

#include "base/container_of.h"
#include "chordd/address.h"
#include "node/dir.h"
#include "node/node.h"
#include "os/clock.h"

#define TICK_NS   UINT64_C(200000000)
/* A longer gap between two updates means that the process was suspended. */
#define PAUSE_NS  (60 * CLOCK_NS_PER_SEC)
#define SAVE_MS   60000
/* The ring notices a failure within this time. */
#define NOTICE_MS 30000
#define HOUR_MS   3600000

static void save_history(struct stale_check *s)
{
	s->saved_ms = ring_node_wall_ms();
	dir_save_history(s->node->cfg.dir, &s->history, &s->roster);
}

bool stale_update_roster(struct stale_check *s)
{
	struct chord_roster_changes changes;
	const struct chord_view v = ring_get_view(&s->node->ring);

	changes = chord_roster_update(&s->roster, &v, &s->node->ring.cfg, ring_node_wall_ms());
	if (changes.needs_saving && !s->is_stale)
		save_history(s);
	restart_update(s->node, RESTART_POLL);
	return changes.has_returned;
}

/*
 * Clears the missed deletions of the neighbours that have returned.  Otherwise a node that was
 * absent only briefly could look stale after the whole ring has lost power.
 */
static void note_rejoined_nodes(struct stale_check *s)
{
	const struct replicator *k = &s->node->replicator;
	/* A successor list may be outdated, so only a comparison shows that a node is back. */
	bool is_compared = !s->node->merge.running;

	for (size_t i = 0; i < k->holders; i++)
		is_compared &= k->holder[i].compared;
	for (size_t i = 0; is_compared && i < s->roster.count; i++)
		if (!s->roster.entry[i].is_missing &&
		    chord_history_note_rejoin(&s->history, s->roster.entry[i].at.id.w[0]))
			save_history(s);
}

static void await_former_peers(struct stale_check *s)
{
	const struct ring *r = &s->node->ring;

	for (size_t i = 0; i < r->contacts; i++) {
		struct chord_peer at = r->contact[i].at;

		if ((at.port != 0 ||
		     (r->contact[i].name != NULL &&
		      chord_address_parse(span_str(r->contact[i].name), &at) == 0)) &&
		    !chord_address_equal(&at, &s->node->cfg.self))
			chord_history_add_awaited(&s->history, &at);
	}
}

/*
 * Records the node's current state in its history.  Pauses are measured with the boot clock, so
 * that a jump of the wall clock does not count as an absence.
 */
static void update_history(struct stale_check *s)
{
	struct ring_node *n = s->node;
	const uint64_t now_ms = ring_node_wall_ms();
	const int64_t now_ns = clock_boot_ns();
	const bool was_paused = now_ns - s->updated_ns > PAUSE_NS;
	bool is_running, is_synced;
	struct chord_view v;

	if (s->is_stale)
		return;
	if (was_paused)
		replicator_invalidate(&n->replicator);
	if ((was_paused || !s->was_running) && chord_history_note_absence(&s->history, now_ms))
		await_former_peers(s);
	v = ring_get_view(&n->ring);
	is_running = !was_paused && v.state == CHORD_MEMBER &&
	             (v.successor_count > 0 || n->cfg.write_quorum == 1);
	is_synced = is_running && v.successor_count > 0 && replicator_is_settled(&n->replicator);
	if (is_running)
		chord_history_note_running(&s->history, now_ms, s->was_running);
	(void)stale_update_roster(s);
	if (is_synced) {
		chord_history_note_synced(&s->history, now_ms);
		note_rejoined_nodes(s);
	}
	if ((is_synced && !s->was_synced) || (is_running && now_ms - s->saved_ms >= SAVE_MS))
		save_history(s);
	s->updated_ns = now_ns;
	s->was_running = is_running;
	s->was_synced = is_synced;
}

static void on_history_tick(struct alarm *a)
{
	struct stale_check *s = container_of(a, struct stale_check, tick);

	update_history(s);
	alarms_set(&s->node->alarms, &s->tick, alarms_now() + TICK_NS);
}

bool stale_has_run_since(const struct stale_check *s, uint64_t time_ms)
{
	const uint64_t uptime_ms = (alarms_now() - s->node->ring.opened) / CLOCK_NS_PER_MS;

	return time_ms == 0 || time_ms + uptime_ms > ring_node_wall_ms();
}

bool stale_may_have_run_at(const struct stale_check *s, uint64_t time_ms)
{
	const uint64_t stopped_ms = s->node->cfg.dir->history.synced_ms;

	return stopped_ms == 0 || stopped_ms + SAVE_MS + NOTICE_MS >= time_ms;
}

void stale_note_deletion(struct stale_check *s, uint64_t deleted_ms)
{
	bool has_changed = false;

	/* More nodes than the history holds would evict each other at every deletion. */
	for (size_t i = 0, noted = 0; i < s->roster.count && noted < CHORD_HISTORY_MAX; i++) {
		const struct chord_roster_entry *n = &s->roster.entry[i];

		if (!chord_roster_expects(n, &s->history, deleted_ms))
			continue;
		has_changed |=
		    chord_history_note_missed(&s->history, n->at.id.w[0], n->seen_ms, deleted_ms);
		noted++;
	}
	if (has_changed)
		save_history(s);
}

void stale_note_failed_deletion(struct stale_check *s, const struct chord_peer *holder,
                                uint64_t deleted_ms)
{
	if (chord_history_note_missed(&s->history, holder->id.w[0], deleted_ms - SAVE_MS,
	                              deleted_ms))
		save_history(s);
}

void stale_put_reports(struct stale_check *s, struct buf *history, struct buf *roster)
{
	const uintmax_t uptime_ms = restart_uptime_ms(s->node);

	update_history(s);
	chord_history_report(history, &s->history, ring_node_wall_ms());
	/* The ring's uptime precedes the roster.  A duration is not affected by clock skew. */
	buf_printf(roster, "%ju ", ring_is_member(&s->node->ring) ? uptime_ms : 0);
	chord_roster_report(roster, &s->roster, s->node->cfg.self.id.w[0]);
}

/* Returns false, and stops the node, if another node's history shows that this node is stale. */
static bool accept_history_report(struct stale_check *s, const struct chord_peer *from,
                                  struct span report)
{
	const struct ring_node_config *cfg = &s->node->cfg;
	uint64_t now_ms;
	struct err e;

	update_history(s);
	now_ms = ring_node_wall_ms();
	s->is_stale |= chord_history_is_stale(&s->history, cfg->self.id.w[0], report, now_ms);
	if (!s->is_stale &&
	    chord_history_returned_stale(&s->history, cfg->self.id.w[0], from, report, now_ms)) {
		/*
		 * Roll back synced_ms, so that the time spent with other stale nodes does not count
		 * at the next start either.
		 */
		s->history.synced_ms = s->history.away_ms;
		s->is_stale = true;
		save_history(s);
	}
	if (!s->is_stale) {
		if (chord_history_remove_awaited(&s->history, from))
			save_history(s);
		return true;
	}
	err_set(
	    &e, DIR_STALE,
	    "this node was away from its ring for %ju hours and would bring deleted names back: "
	    "move '%s/records' away and restart the node to fetch the current records; or, to keep "
	    "its records anyway, remove the file 'ring-history' from the data directory",
	    (uintmax_t)((now_ms - s->history.synced_ms) / HOUR_MS), cfg->dir->dir.path.data);
	ring_node_fail(s->node, &e);
	return false;
}

const char *stale_check_link(struct stale_check *s, const struct chord_link_reports *link)
{
	static const char diverged[] =
	    "the ring has been split for more than a day, and merging it would bring deleted names "
	    "back; see 'Network partitions' in chordd(8)";
	const struct ring_node_config *cfg = &s->node->cfg;
	struct chord_link_reports rest = *link;
	uint64_t uptime_ms, known_ms = restart_uptime_ms(s->node);

	if (chord_history_read_number(&rest.roster, &uptime_ms) && uptime_ms > known_ms)
		s->node->restart.earlier_uptime_ms += uptime_ms - known_ms;
	if (!accept_history_report(s, &link->from, link->history))
		return "this node was away for too long, and is stopping";
	if (!chord_roster_has_diverged(&s->roster, &s->history, cfg->self.id.w[0], &rest,
	                               ring_node_wall_ms()))
		return NULL;
	if (!s->has_logged_divergence)
		log_event(cfg->log, LOG_ERROR, diverged,
		          &(struct log_field){.name = "address",
		                              .text = chord_address_format(&link->from).text},
		          1);
	s->has_logged_divergence = true;
	return diverged;
}

void stale_open(struct stale_check *s, struct ring_node *n)
{
	*s = (struct stale_check){.node = n,
	                          .history = n->cfg.dir->history,
	                          .roster = n->cfg.dir->roster,
	                          .tick = {.fire = on_history_tick},
	                          .updated_ns = clock_boot_ns()};
	alarms_set(&n->alarms, &s->tick, alarms_now() + TICK_NS);
}

void stale_close(struct stale_check *s)
{
	if (s->node != NULL && !s->is_stale)
		save_history(s);
}

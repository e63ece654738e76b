/*
 * stale: keeps the node's history (chordd/replica/history.h) and roster (chordd/replica/roster.h)
 * up to date, and prevents deleted names from coming back.  It stops this node if it was away for
 * too long, and refuses links to a part of the ring that was separated for too long.
 */
#ifndef SHOAL_CHORDD_STALE_H
#define SHOAL_CHORDD_STALE_H

#include <stdint.h>

#include "chordd/replica/roster.h"
#include "daemon/alarm.h"

struct ring_node;

struct stale_check {
	struct ring_node *node;
	struct chord_history history;
	struct chord_roster roster;
	struct alarm tick;
	int64_t updated_ns; /* Time of the last update, according to clock_boot_ns(). */
	uint64_t saved_ms;
	bool was_running, was_synced; /* The node's state at the last update. */
	bool is_stale;
	bool has_logged_divergence;
};

void stale_open(struct stale_check *s, struct ring_node *n);
/* Saves the history.  It is safe to call if stale_open() was never called. */
void stale_close(struct stale_check *s);

/* Updates the roster.  Returns true if a missing neighbour has returned. */
bool stale_update_roster(struct stale_check *s);

/* Returns true if this process was running at that time, or if the time is 0. */
bool stale_has_run_since(const struct stale_check *s, uint64_t time_ms);
/* Returns false if the node's previous process had stopped more than 90 seconds earlier. */
bool stale_may_have_run_at(const struct stale_check *s, uint64_t time_ms);

/* Records that this node has stored a deletion, which the absent neighbours have missed. */
void stale_note_deletion(struct stale_check *s, uint64_t deleted_ms);
/* Records that a holder has not acknowledged a deletion, although it is not known to be absent. */
void stale_note_failed_deletion(struct stale_check *s, const struct chord_peer *holder,
                                uint64_t deleted_ms);

/* Appends this node's reports for the node at the other end of a link. */
void stale_put_reports(struct stale_check *s, struct buf *history, struct buf *roster);
/*
 * Checks another node's reports.  Returns NULL, or the reason why the link must not be used.  If
 * this node is stale, it also starts to shut down.
 */
const char *stale_check_link(struct stale_check *s, const struct chord_link_reports *link);

#endif

/*
 * history: records when a node was running, so that a node that returns after a long time can
 * detect whether it has missed deletions that the ring no longer remembers.
 *
 * Pure.  The ring remembers a deletion for CHORD_GRACE_MS.  A node that has missed a forgotten
 * deletion is called stale, because it would bring the deleted record back.  The length of the
 * absence alone does not show this: if the whole ring was off, nothing was deleted.  Each node
 * therefore sends a report when a link is opened, and the other node compares the report with its
 * history before any record is transferred.
 *
 * All times are milliseconds since 1970.
 *
 * A node that returns after more than a day exits if, during its absence, another node ran for more
 * than an hour or stored a deletion.
 *
 * After all nodes have stopped, a node that hears from a majority of the former members recreates
 * the ring.  Nodes that were gone for more than ten seconds before the stop do not count as
 * members.  A node with neither --join nor --bootstrap-expect does not wait for a majority, because
 * a script may be waiting for that node before it starts the others.
 */
#ifndef SHOAL_CHORDD_REPLICA_HISTORY_H
#define SHOAL_CHORDD_REPLICA_HISTORY_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"
#include "chordd/ring/message.h"

#define CHORD_HISTORY_MAX 16
#define CHORD_AWAITED_MAX 64
/* Nodes that stop within this time of each other count as a ring that was stopped as a whole. */
#define CHORD_SHUTDOWN_MS UINT64_C(3600000)

/*
 * The history of one node.  A zeroed history is valid and empty; its node is never considered
 * stale.
 *
 * `run` lists the periods in which the node could accept deletions, oldest first.  `missed` has,
 * for each neighbour that has failed or left, the time of the first deletion that it missed.
 */
struct chord_history {
	/* The last time at which the node was up to date in a ring with other nodes. */
	uint64_t synced_ms;
	struct chord_run {
		uint64_t from_ms, to_ms;
	} run[CHORD_HISTORY_MAX];
	size_t runs;
	struct chord_missed {
		uint64_t node; /* The first 8 bytes of the neighbour's id. */
		uint64_t deleted_ms;
	} missed[CHORD_HISTORY_MAX];
	size_t misses;
	/*
	 * Start and end of the last absence that was longer than CHORD_GRACE_MS.  The absence is
	 * remembered for CHORD_GRACE_MS after the return, because the first nodes that this node
	 * meets may be just as stale.
	 */
	uint64_t away_ms, back_ms; /* away_ms is 0 if there was no such absence. */
	/* Former peers that have not sent a report since this node returned. */
	struct chord_peer awaited[CHORD_AWAITED_MAX];
	size_t awaited_count;
};

/*
 * Records an absence if the node was last up to date at least CHORD_GRACE_MS ago.  Call it while
 * the node is not running in a ring.  Returns true if a new absence was recorded.
 */
bool chord_history_note_absence(struct chord_history *h, uint64_t now_ms);

/* Records that the node is now up to date in a ring with other nodes. */
void chord_history_note_synced(struct chord_history *h, uint64_t now_ms);

/* Adds an address to the list of former peers whose reports are still missing. */
void chord_history_add_awaited(struct chord_history *h, const struct chord_peer *at);

/*
 * Removes an address from the list of former peers whose reports are still missing.  Returns true
 * if the history has changed.
 */
bool chord_history_remove_awaited(struct chord_history *h, const struct chord_peer *at);

/*
 * Records that the node can accept deletions now.  `continues` is true if it could do so without
 * interruption since the previous call.
 */
void chord_history_note_running(struct chord_history *h, uint64_t now_ms, bool continues);

/*
 * Records that a record was deleted while the neighbour `node` was absent.  Returns true if the
 * history has changed.
 */
bool chord_history_note_missed(struct chord_history *h, uint64_t node, uint64_t absent_since_ms,
                               uint64_t deleted_ms);

/*
 * Records that the neighbour `node` has returned in time to fetch the deletions that it missed.
 * Returns true if the history has changed.
 */
bool chord_history_note_rejoin(struct chord_history *h, uint64_t node);

/*
 * Appends this node's report, which fits into an HTTP header.  It begins with the last time, at
 * least a day ago, at which the node was running, and the end of that run; both may be 0.  The node
 * and time of each missed deletion that is at least a day old follow.  All numbers are decimal.
 */
void chord_history_report(struct buf *to, const struct chord_history *h, uint64_t now_ms);

/*
 * Returns true if another node's report shows that this node may have missed deletions that the
 * ring has forgotten.  Returns false for an empty or malformed report.
 */
bool chord_history_is_stale(const struct chord_history *h, uint64_t node, struct span report,
                            uint64_t now_ms);

/*
 * Like chord_history_is_stale(), but checks the last long absence, even if the node has
 * synchronized with other nodes since then.
 */
bool chord_history_returned_stale(const struct chord_history *h, uint64_t node,
                                  const struct chord_peer *from, struct span report,
                                  uint64_t now_ms);

/* Returns true if this node may have accepted deletions after since_ms that are now forgotten. */
bool chord_history_may_have_forgotten(const struct chord_history *h, uint64_t since_ms,
                                      uint64_t now_ms);

struct chord_separation {
	uint64_t node, other; /* The first 8 bytes of the ids of this node and of the other node. */
	uint64_t since_ms;    /* The last time at which they were in the same ring. */
};

/*
 * Returns true if both nodes kept running after their separation, and deletions of that time may be
 * forgotten.  Neither node is stale then, because each may have writes that the other lacks.
 */
bool chord_history_has_diverged(const struct chord_history *h, const struct chord_separation *s,
                                struct span report, uint64_t now_ms);

/*
 * Convert a history to and from the text of its file.  Text that cannot be parsed yields a zeroed
 * history.
 */
void chord_history_encode(struct buf *to, const struct chord_history *h);
void chord_history_decode(struct chord_history *ret, struct span text);

/*
 * These parsers are shared with the roster.  Each advances `text`, or returns false.  A number may
 * be followed by a space or newline, and an address must be followed by a newline.
 */
bool chord_history_read_number(struct span *text, uint64_t *ret);
bool chord_history_read_address(struct span *text, struct chord_peer *ret);

#endif

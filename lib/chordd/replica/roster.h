/*
 * roster: the current and former neighbours of a node, which it uses to merge a split ring.
 *
 * Pure.  Chord forgets a node that does not reply, so the parts of a split ring would never find
 * each other again.  The roster remembers the missing neighbours and probes them.  If such a node
 * replies as a member but stays missing, it is in another part.  It then gets a CHORD_NOTIFY, which
 * corrects its predecessor, and ordinary stabilization merges the parts from there.  A node that
 * has left is probed too, because a shutdown for a reboot looks the same.
 *
 * Parts must stay apart if either may have forgotten deletions that the other has missed.  Nodes
 * check this with chord_roster_has_diverged() before they use a link.
 *
 * All times are milliseconds since 1970.
 */
#ifndef SHOAL_CHORDD_REPLICA_ROSTER_H
#define SHOAL_CHORDD_REPLICA_ROSTER_H

#include "chordd/replica/history.h"
#include "chordd/replica/losses.h"
#include "chordd/ring/chord.h"

#define CHORD_ROSTER_MAX 32

/* A zeroed roster is empty.  A full roster evicts the node that has been missing the longest. */
struct chord_roster {
	struct chord_roster_entry {
		struct chord_peer at;
		uint64_t seen_ms; /* The last time at which the node was a neighbour. */
		bool is_missing;
		bool has_replied; /* True if the node has replied to the last probe. */
	} entry[CHORD_ROSTER_MAX];
	size_t count;
};

struct chord_roster_changes {
	bool needs_saving;
	bool has_returned; /* A missing node is a neighbour again. */
};

/* Records the current neighbours.  Does nothing unless the node is a member. */
struct chord_roster_changes chord_roster_update(struct chord_roster *r, const struct chord_view *v,
                                                const struct chord_config *cfg, uint64_t now_ms);

/* Returns true if the node is missing, but not for so long that it can no longer be merged. */
bool chord_roster_expects(const struct chord_roster_entry *n, const struct chord_history *h,
                          uint64_t now_ms);

/*
 * Returns the next message for an expected node.  A member sends it about once a second, which
 * gives a node that has merely restarted the time to join in the usual way.
 */
struct chord_message chord_roster_probe(struct chord_roster_entry *n, const struct chord_peer *me,
                                        uint64_t ring);

/* Records the message if it is the reply to a probe. */
void chord_roster_receive(struct chord_roster *r, const struct chord_message *m);

/*
 * Finds the arcs whose owner and holders are all missing.  The entries of `r` must be the former
 * successors of `me`, in ring order.
 */
void chord_roster_find_losses(const struct chord_roster *r, const struct chord_peer *me,
                              size_t replicas, struct chord_losses *ret);

/*
 * Appends the id of this node, the last time at which it had neighbours, and their ids.  Each id is
 * its first 8 bytes as a decimal number.  The text fits into an HTTP header.
 */
void chord_roster_report(struct buf *to, const struct chord_roster *r, uint64_t node);

/* The reports that another node sends when a link is opened. */
struct chord_link_reports {
	struct chord_peer from; /* Only the address is known. */
	struct span history, roster;
};

/*
 * Returns true if the sender is in a part of the ring that has been separated from this node for
 * too long to merge.  `node` is the first word of this node's id.
 */
bool chord_roster_has_diverged(const struct chord_roster *r, const struct chord_history *h,
                               uint64_t node, const struct chord_link_reports *link,
                               uint64_t now_ms);

/*
 * Convert a roster to and from the text of its file.  All decoded nodes are missing.  The result is
 * empty if the text is invalid, or was not saved together with the history `h`.
 */
void chord_roster_encode(struct buf *to, const struct chord_roster *r);
void chord_roster_decode(struct chord_roster *ret, struct span text, const struct chord_history *h);

#endif

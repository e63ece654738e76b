/*
 * others: a node's records of the other members, used to detect a member that has lost data.
 *
 * Pure.  A member cannot detect by itself that its directory is an old copy or a restored backup.
 * Each member therefore records the highest start count that it has seen from every other member.
 * As leader, it also records the highest committed index that each member has stored.  Uncommitted
 * entries do not count, because they may be truncated legitimately.
 *
 * The records are stored in the file `others` in the node's directory, which is replaced as a
 * whole:
 *
 *	raftd-others 1
 *	8ab0... 12 3f1c... 40517      node, start, incarnation, index; ids have 16 hex digits
 *
 * Each node counts its own starts on disk.  Every start also gets a random incarnation id, because
 * two copies of a directory would count alike.  The records need not include the latest write,
 * because a harmful copy is older than that.  The file is therefore written in the background: when
 * a member appears with a new incarnation, when a link closes, and periodically while there is a
 * leader.  A missing or damaged file is treated as empty.
 */
#ifndef SHOAL_RAFTD_REPLICA_OTHERS_H
#define SHOAL_RAFTD_REPLICA_OTHERS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define OTHERS_NAME      "others"
/*
 * Maximum number of records.  It exceeds the size of a cluster, to leave room for former members.
 */
#define OTHERS_MAX       64
#define OTHERS_BYTES_MAX 8192

/*
 * The latest start count, incarnation and log index seen from a node.  `start` is 0 if the node was
 * never seen or does not count its starts.
 */
struct seen {
	uint64_t start, incarnation;
	uint64_t index;
};

struct others {
	size_t count;
	struct other {
		uint64_t node;
		struct seen seen;
	} at[OTHERS_MAX]; /* In order of insertion, oldest first. */
};

/* Returns the record of `node`, or zeros if it was never seen. */
struct seen others_get_seen(const struct others *o, uint64_t node);
/* Merges an observation into the record of `node`.  Returns true if the record changed. */
bool others_record_seen(struct others *o, uint64_t node, struct seen seen);
/*
 * Returns true if another node's record `seen` is ahead of this node's own state, or has another
 * incarnation for the same start.  This node may then have lost data.  own.index is the last index
 * of its log.
 */
bool seen_is_ahead_of_own(struct seen seen, struct seen own);

/* Format and parse the file `others`.  others_parse() returns false if the text is not valid. */
void others_put(struct buf *to, const struct others *o);
bool others_parse(struct others *ret, struct span text);

/*
 * Format and parse "START INCARNATION INDEX", as used in the file `others` and in handshake
 * headers.
 */
void seen_put(struct buf *to, struct seen seen);
bool seen_parse(struct seen *ret, struct span text);

#endif

/*
 * rescue: creates a single-node cluster from the disk of a surviving node.
 *
 * This is for a cluster that has permanently lost its majority.  Every entry in the node's log is
 * treated as committed, including entries that never reached a majority and were never
 * acknowledged.  Acknowledged entries that this node had not received are lost.
 */
#ifndef SHOAL_RAFTD_REPLICA_RESCUE_H
#define SHOAL_RAFTD_REPLICA_RESCUE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "raftd/raft/conf.h"
#include "raftd/wal/wal.h"

struct rescue {
	/* Input. */
	struct wal_config from; /* The existing log, with its own cluster and node ids. */
	/* An empty directory for the new log, with the id of the new cluster. */
	struct wal_config to;
	/*
	 * An upper bound on the indexes that the lost entries may have shown to clients.  The new
	 * cluster shows only greater indexes; see raftd/kv/offset.h.
	 */
	uint64_t above;

	/* Results. */
	struct raft_conf conf; /* The members of the lost cluster, as this node knew them. */
	struct raft_point last;
	/* Index of the old snapshot.  Entries up to it were certainly committed. */
	uint64_t snapshot;
	uint64_t keys;
	/* Set if the old log is damaged.  Everything after the first damage is lost as well. */
	bool damaged;
};

/*
 * Reads the old log without changing it, and durably writes the new log, which consists of a
 * snapshot of the final state and no entries.  Appends a description of any damage in the old log
 * to `note`.  Fails with EINVAL if there is no log or the node is not a member.
 */
int rescue_run(struct rescue *r, struct buf *note, struct err *e);

/*
 * Gets the newest configuration in the readable part of a log.  ret->count is 0 if there is none.
 */
int rescue_read_members(const struct wal_config *from, struct raft_conf *ret, struct err *e);

#endif

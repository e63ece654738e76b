/*
 * datadir: creates a node's data directory if it is missing, and keeps it locked while raftd runs.
 *
 * raftd/replica/nodedir.h describes the contents of the directory.
 */
#ifndef SHOAL_RAFTD_DATADIR_H
#define SHOAL_RAFTD_DATADIR_H

#include <stdint.h>

#include "base/err.h"
#include "raftd/replica/nodedir.h"
#include "tool/store/workdir.h"

struct datadir {
	struct workdir dir;
	int lock;
	uint64_t cluster; /* Id of the cluster, or 0 if the node has not joined a cluster yet. */
	uint64_t node;
	/*
	 * Number of times that the node has been started, including this time, or 0 if the count is
	 * not reported.
	 */
	uint64_t start;
	uint64_t life; /* Random id of this run of the process.  It is 0 whenever `start` is 0. */
	/*
	 * True if the directory is a copy or was found to be outdated; see
	 * raft_start.may_have_lost_data.
	 */
	bool unsure;
	/*
	 * Inode of the directory.  While `unsure` is set, this is the earlier inode or zero, so
	 * that the doubt survives a restart.
	 */
	struct inode_id place;
};

/*
 * Opens or creates a data directory, or creates a temporary directory if `path` is NULL.  A new
 * directory gets a random node id and no cluster id.  If a directory without a cluster id has a
 * log, the log is removed: it is left from an interrupted start of a cluster that no other node has
 * seen.  An incomplete directory is refused; see nodedir_check().
 */
int datadir_open(struct datadir *d, const char *path, struct err *e);
/*
 * Writes the new start count to disk, after a cluster member has opened its log.  A full disk does
 * not prevent the start: the node then reports no start count.
 *
 * datadir_mark_unsure() and datadir_mark_sure() also ignore a full disk, because the node will
 * discover again whatever they could not write.
 */
int datadir_record_start(struct datadir *d, struct err *e);
/*
 * Adds advice on how to repair the directory to *e, if the error indicates a damaged directory.
 * Always returns -1.
 */
int datadir_add_repair_hint(const struct datadir *d, struct err *e);
/*
 * Records permanently that the node belongs to `cluster`.  The node's log must already be on disk.
 */
int datadir_set_cluster(struct datadir *d, uint64_t cluster, struct err *e);

/*
 * Records that the directory may be outdated, because another member has seen a later state of this
 * node, with the start count `seen`.  The node stays unsure across restarts, and gets a start count
 * greater than `seen` and than its current count.
 */
int datadir_mark_unsure(struct datadir *d, uint64_t seen, struct err *e);
/*
 * Records that the node has recovered the data that it lacked, so this directory is trusted again.
 */
int datadir_mark_sure(struct datadir *d, struct err *e);
void datadir_close(struct datadir *d);

/* Generates a random id that is not 0, for a node, a process or a cluster. */
int datadir_random_id(uint64_t *ret, struct err *e);

#endif

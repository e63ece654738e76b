/*
 * nodedir: the data directory and identity of a raftd node, for raftd and for offline tools.
 *
 *	DIR/lock      locked by the process that uses the directory; contains its pid
 *	DIR/identity  "raftd 1", then the lines cluster, node, start and place; ids have 16 hex
 *	              digits, and the cluster id is 0 until the node belongs to a cluster
 *	DIR/others    the node's records of the other members; see others.h
 *	DIR/log/      the write-ahead log and the snapshots; see raftd-format(5)
 *
 * The order of creation distinguishes lost files from files that never existed.  A new node first
 * creates its identity, then its log, and then adds the cluster id to the identity.  A log without
 * an identity therefore means that the identity was lost.  A cluster member without a log has lost
 * its votes and acknowledged entries.  Both cases are refused, and the missing part is never
 * recreated.
 *
 * `start` counts the node's starts, so that other members can detect an old copy of the directory.
 * `place` identifies the directory's inode (os/mount/inode.h).  A directory with another inode is a
 * copy, and may be outdated.  A directory without these lines is assumed not to be a copy.
 */
#ifndef SHOAL_RAFTD_REPLICA_NODEDIR_H
#define SHOAL_RAFTD_REPLICA_NODEDIR_H

#include <stdint.h>

#include "base/err.h"
#include "os/lock/dir_lock.h"
#include "os/mount/inode.h"

/* Error codes of this module. */
#define NODEDIR_BUSY        DIR_LOCK_BUSY /* Another process has locked the directory. */
#define NODEDIR_NEWER       1301          /* The identity file has a newer format version. */
/* The directory has been used, but its identity file is missing or damaged. */
#define NODEDIR_NO_IDENTITY 1303

#define NODEDIR_LOG      "log"
#define NODEDIR_IDENTITY "identity"

/* An open node directory.  `path` is only used in messages. */
struct nodedir {
	int fd;
	const char *path;
	uint64_t cluster, node;
	/* Number of starts, or 0 if the identity file has no `start` line. */
	uint64_t start;
	bool is_placed; /* Set if the identity file has a `place` line. */
	/*
	 * The directory's recorded inode.  With inode number 0, the directory always counts as a
	 * copy.
	 */
	struct inode_id place;
};

/* Locks the directory.  Returns the lock's file descriptor, or -1 on error. */
int nodedir_lock(const struct nodedir *d, struct err *e);
/*
 * Reads the identity file.  Fails with ENOENT if it is missing, NODEDIR_NO_IDENTITY if it is
 * damaged, or WAL_FOREIGN if it belongs to chordd.
 */
int nodedir_read(struct nodedir *d, struct err *e);
/* Writes the identity file and makes it durable. */
int nodedir_write(const struct nodedir *d, struct err *e);

/*
 * Reads the identity and checks that it is consistent with the log, without changing anything.
 *
 * Returns 1 if the node belongs to a cluster and has a log, which wal_open() will check.  Returns 0
 * if the node has not yet voted or acknowledged anything: either the directory is new (d->node is
 * 0), or the node has no cluster, and any log is left over from a bootstrap that no other node has
 * seen.
 *
 * Returns -1 with NODEDIR_NEWER, NODEDIR_NO_IDENTITY, WAL_DAMAGED (the log is missing or is newer
 * than the identity), WAL_FOREIGN (the log belongs to another node) or an errno.
 */
int nodedir_check(struct nodedir *d, struct err *e);

/*
 * Returns true if the log directory contains a file that raftd did not create.  Such a directory
 * must not be emptied.
 */
bool nodedir_log_has_foreign_files(int dir);

#endif

/*
 * offline_node: opens the data directory of a stopped node, and replaces that directory with a new
 * one.
 *
 * All functions exit on errors that they cannot handle.
 */
#ifndef SHOAL_RAFTCTL_OFFLINE_NODE_H
#define SHOAL_RAFTCTL_OFFLINE_NODE_H

#include "base/buf.h"
#include "raftd/raft/conf.h"
#include "raftd/replica/nodedir.h"
#include "raftd/wal/wal.h"

#define STATUS_DAMAGED 8 /* Exit status for damaged data, the same as raftd's. */

struct offline_node {
	struct nodedir dir;
	/*
	 * If the given path was a symbolic link, the path of its target, so that the link is
	 * preserved.  Otherwise NULL.
	 */
	char *real;
	int lock, log; /* File descriptors of the lock and of the log directory. */
};

/*
 * Opens and locks the directory of a cluster member.  Returns 0, or -1 with the reason in *e if the
 * directory is too damaged to open the log.  In that case p->log may be -1, and the cluster and
 * node ids may be 0.
 */
int offline_node_open(struct offline_node *p, const char *path, struct err *e);
/* Opens the directory like offline_node_open(), but exits if it is damaged. */
void offline_node_open_or_die(struct offline_node *p, const char *path);
struct wal_config offline_node_wal_config(const struct offline_node *p);
void offline_node_close(const struct offline_node *p);

/* Prints the lines in `note` on stderr and frees the buffer. */
void print_recovery_note(struct buf *note);

/*
 * A new directory that is built next to a node's directory and then exchanged with it.  If the
 * node's directory cannot be renamed, as on a mount point, the new directory is built inside it,
 * with DIR/raftd in place of DIR in the names below, and the node's files are exchanged.
 */
struct dir_swap {
	const struct offline_node *old;
	bool is_inside;
	struct buf path;  /* Path of the new directory while it is being built. */
	struct buf aside; /* Path that the old directory gets after the exchange: DIR.WHAT-ID. */
};

/*
 * Creates the empty directory DIR.new, after removing any that an interrupted run has left.  `what`
 * and `id` form the later name of the old directory.
 */
void dir_swap_begin(struct dir_swap *s, const struct offline_node *old, const char *what,
                    uint64_t id);
/*
 * Puts the new directory at the old directory's path, and gives it the old directory's
 * owner.  All files in the new directory must already be durable.
 */
void dir_swap_commit(struct dir_swap *s);
/* Frees s, and removes the new directory unless it was committed. */
void dir_swap_end(struct dir_swap *s, bool committed);

#endif

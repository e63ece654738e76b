/*
 * peer_history: keeps and saves the latest state of each other member that this node has seen.
 *
 * raftd/replica/others.h describes the data.  The file is written in the background by libuv's
 * thread pool, and no request waits for it.
 */
#ifndef SHOAL_RAFTD_PEER_HISTORY_H
#define SHOAL_RAFTD_PEER_HISTORY_H

#include <uv.h>

#include "raftd/replica/others.h"

struct peer_history_write;

struct peer_history {
	uv_loop_t *loop;
	int dir; /* File descriptor of the data directory (borrowed). */
	struct others others;
	struct peer_history_write *write; /* The write in progress, or NULL if there is none. */
	bool is_dirty; /* True if there are changes that are not in the file yet. */
};

/* Loads the history from its file.  A missing or damaged file gives an empty history. */
void peer_history_open(struct peer_history *history, uv_loop_t *loop, int dir);
void peer_history_record(struct peer_history *history, uint64_t node, struct seen seen);
/* Starts to write the file in the background if there are unsaved changes. */
void peer_history_save(struct peer_history *history);
/* Writes any unsaved changes synchronously, unless a background write is already in progress. */
void peer_history_close(struct peer_history *history);

#endif

/*
 * disk: connects the record store to the event loop, and notifies writers when their records are
 * durable.
 *
 * Puts and reads run on the loop.  Syncs run on a worker thread, one at a time.  All writes that
 * arrive during a sync share the next sync (group commit).
 */
#ifndef SHOAL_CHORDD_DISK_H
#define SHOAL_CHORDD_DISK_H

#include <stdint.h>

#include <uv.h>

#include "chordd/store/store.h"
#include "daemon/alarm.h"
#include "daemon/prometheus.h"

struct ring_node;

struct disk_wait {
	struct disk_wait *next;
	bool is_waiting; /* True while this waiter is in the list. */
	uint64_t written;
	/* Called when the record is durable, but never from within disk_put(). */
	void (*done)(struct disk_wait *w);
};

struct disk {
	struct ring_node *node;
	struct chord_store *store;
	uv_work_t work;
	bool syncing, closing;
	/*
	 * The error of the last sync.  Like sync_failed, it belongs to the worker thread while a
	 * sync runs.
	 */
	struct err error;
	bool sync_failed;
	bool failed;
	bool is_full; /* True from a write that found no space until a trial write succeeds. */
	struct alarm space_alarm;
	uint64_t began_ns;
	struct disk_wait *first, **last; /* The list of waiters, ordered by `written`. */
	struct alarm compact_alarm;
	struct prometheus_times sync_times;
	uint64_t damaged; /* The store's count of damaged regions when damage was last logged. */
};

int disk_open(struct disk *d, struct ring_node *n, int dir, struct err *e);
/*
 * Calls the callbacks of all waiters and closes the store.  If a sync is running, the store is
 * closed when it ends.  ring_peers_stop() must have been called first.
 */
void disk_close(struct disk *d);

/*
 * Stores a record like chord_store_put().  Unless `w` is NULL, w->done() is called once this
 * version, or a newer stored version, is durable.  Returns -1 on error.  Every error except a full
 * disk also shuts the node down.  A copy that outdated_reject_copy() rejects is not stored.
 */
int disk_put(struct disk *d, const struct chord_record *r, struct disk_wait *w);

/*
 * Reads a record like chord_store_read().  Returns false if the record does not exist or cannot be
 * read.
 */
bool disk_read(struct disk *d, const struct chord_id *id, struct buf *room,
               struct chord_record *ret);
/* Returns the index entry of a record, or NULL if the record does not exist or is forgotten. */
const struct chord_entry *disk_find(const struct disk *d, const struct chord_id *id);
/* Drops the copy of a record if it predates this time of the hybrid clock. */
void disk_drop_older(struct disk *d, const struct chord_id *id, uint64_t time);

/*
 * Notifies the waiters whose records are durable, and starts the next sync.  Called in each
 * iteration of the event loop.
 */
void disk_flush(struct disk *d);

#endif

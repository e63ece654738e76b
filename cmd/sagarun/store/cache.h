/*
 * cache: files with results that were derived from the log, so that it need not be read again.
 *
 * The files are in the caller's private directory.  No other user can forge them, a user who may
 * only read the store can keep them, and the store gets no additional events.  A file names the
 * newest event that it accounts for, with its time.  It is ignored if the log no longer has that
 * event, as after a restore or a failover that has lost events.
 */
#ifndef SHOAL_CMD_SAGARUN_CACHE_H
#define SHOAL_CMD_SAGARUN_CACHE_H

#include "store/store.h"

/* Identifies an event, even if a server has lost events and has used their sequences again. */
struct log_mark {
	uint64_t seq, time_ns;
};

/* Returns the mark of a durable event, or a mark of zeros if the event cannot be read. */
struct log_mark log_mark_at(struct evlog *log, uint64_t seq);

/*
 * Reads a file into the empty buffer *ret, and returns the sequence of its mark.  Returns 0 and
 * leaves *ret empty if the file is missing, incomplete or not valid for this log.
 */
uint64_t cache_read(struct saga_store *store, const char *name, struct buf *ret);

/* Replaces a file, and frees *data.  Returns false on failure, which only costs time later. */
bool cache_write(struct saga_store *store, const char *name, struct log_mark mark,
                 struct buf *data);

void cache_remove(struct saga_store *store, const char *name);

#endif

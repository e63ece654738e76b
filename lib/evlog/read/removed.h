/* removed: finds the streams that have lost events by compaction or permanent deletion. */
#ifndef SHOAL_EVLOG_READ_REMOVED_H
#define SHOAL_EVLOG_READ_REMOVED_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/read/read.h"

/*
 * Moves *f back to the oldest event of its stream that is still in the log, even if that is hidden
 * or deleted.  Only the header of *f is valid afterwards.  Returns 1 if compaction has removed
 * earlier events, 0 if not, -1 on error.
 */
int evlog_seek_oldest(struct evlog *s, struct frame *f, struct err *e);

struct removed_events {
	uint64_t streams;                 /* The number of streams that have lost events. */
	char example[FRAME_NAME_MAX + 1]; /* The name of one stream that has lost events. */
	bool has_expired;                 /* Deletions do not explain all of the removed events. */
};

/* Counts the selected streams, including deleted ones, from which events were removed. */
int evlog_count_removed(struct evlog *s, struct span selector, struct removed_events *ret,
                        struct err *e);

/* The names of the permanently deleted streams.  Starts zeroed. */
struct erased_streams {
	struct buf names; /* The stream names, each terminated by a NUL. */
	struct span *sorted;
	size_t count;
};

/*
 * Collects the names of the permanently deleted streams.  Streams whose newest event is damaged are
 * left out.
 */
int erased_streams_find(struct evlog *s, struct erased_streams *ret, struct err *e);
bool erased_streams_has(const struct erased_streams *set, struct span stream);
void erased_streams_done(struct erased_streams *set);

#endif

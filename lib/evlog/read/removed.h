/* removed: finds the streams that have lost their first events. */
#ifndef SHOAL_EVLOG_READ_REMOVED_H
#define SHOAL_EVLOG_READ_REMOVED_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/read/read.h"

/*
 * Moves *f back to the oldest event of its stream that is still in the log, even if that is hidden
 * or deleted.  Only the header of *f is valid afterwards.  Returns 1 if compaction has removed
 * earlier events, 0 if not, -1 on error.
 */
int evlog_seek_oldest(struct evlog *s, struct frame *f, struct err *e);

/*
 * Returns 1 if retention has cut a stream whose first visible version is `first`, 0 if the stream
 * is whole, or -1 on error.  A stream that begins after a deletion is whole.
 */
int evlog_is_stream_cut(struct evlog *s, struct span stream, uint32_t first, uint64_t at_most,
                        struct err *e);

#define CUT_INCLUDES_HIDDEN UINT64_MAX

/*
 * Finds a selected stream that is cut, and from which compaction may have removed events after the
 * sequence `after`.  With CUT_INCLUDES_HIDDEN, every cut stream counts.  Returns 1 if found, 0 if
 * not, or -1 on error.
 */
int evlog_find_cut_stream(struct evlog *s, struct span selector, uint64_t after,
                          char ret_name[FRAME_NAME_MAX + 1], struct err *e);

#endif

/*
 * erased: reads the log without the data of permanently deleted streams, which stays on the disk
 * until a compaction.  The deletion itself remains visible, so that consumers can erase their
 * copies.
 */
#ifndef SHOAL_EVLOG_READ_ERASED_H
#define SHOAL_EVLOG_READ_ERASED_H

#include "evlog/read/read.h"

/* Returns 1 if the stream was deleted permanently, 0 if not, -1 on error. */
int stream_is_erased(struct evlog *s, struct span stream, struct err *e);

/* These functions work like scan_next() and evlog_get(), and treat an erased event as removed. */
enum scan_result scan_next_unerased(struct scan *sc, uint64_t last, struct frame *f,
                                    struct damage *d, struct err *e);
int evlog_get_unerased(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);

/*
 * Makes this handle search for permanent deletions even if the index has no marker for them, as in
 * an older store.  The search costs a lookup for each stream.
 */
void evlog_assume_erasures(struct evlog *s);

#endif

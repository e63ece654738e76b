/*
 * parked: how compaction treats the streams $parked-NAME.
 *
 * A record in such a stream refers to its event only by sequence, so that event is still needed.
 * The record also quotes the error output of a command, which may repeat the event's data.
 */
#ifndef SHOAL_EVLOG_READ_PARKED_H
#define SHOAL_EVLOG_READ_PARKED_H

#include "evlog/read/read.h"

#define PARK_PREFIX "$parked-"
#define PARK_TYPE   "evlog.parked"

/* Appends the sequences of the events that the records of a stream refer to. */
int parked_events(struct evlog *s, struct span stream, uint64_t end, struct seqs *ret,
                  struct err *e);

/*
 * Appends the sequences of the records that still quote an event which was removed with a
 * permanently deleted stream.  The records of one batch share their quotation.
 */
int parked_to_mask(struct evlog *s, struct span stream, uint64_t end, struct seqs *ret,
                   struct err *e);

/* Overwrites the quotations in a copy of the record's data with '*'. */
void parked_mask_data(char *data, const struct frame *f);

/* Does the same in a copy of the record's line, and updates its checksums. */
void parked_mask(char *line, const struct frame *f, uint32_t salt);

/* If *f is the record of an event in a selected stream, points it to a masked copy of its data. */
int parked_mask_if(struct frame *f, stream_selects_fn *selects, void *arg, struct buf *copy,
                   struct err *e);

#endif

/*
 * outbox: the history of the last OUTBOX_KEPT notifications, for `evlog read messages`.
 *
 * In an older stored format, this event store is also the queue of the
 * receivers, each of which has a cursor in it.
 */
#ifndef SHOAL_VIGILD_OUTBOX_H
#define SHOAL_VIGILD_OUTBOX_H

#include "evlog/write/append.h"

#define OUTBOX_KEPT     1000
#define OUTBOX_HELD_MAX 100 /* Maximum number of notifications that are held in memory. */

struct vigild;

struct outbox {
	struct evlog *events;
	struct commit *commit;
	struct buf held; /* The notifications that are not on disk yet, as C strings. */
	size_t held_count;
	struct err why; /* Why the write failed.  Valid only while notifications are held. */
};

/* Opens the outbox in an existing directory, and creates it if it is missing. */
int outbox_open(struct outbox *o, const char *dir, int64_t now_ns, struct err *e);
void outbox_close(struct outbox *o);

/* Stores a notification, or holds it in memory if that fails. */
void outbox_put(struct outbox *o, struct span message, int64_t now_ns);
/* Retries writing the notifications that are held in memory to disk. */
void outbox_flush_held(struct outbox *o, int64_t now_ns);

/* Turns the cursor of each receiver into a queue directory.  It can be repeated after a crash. */
int outbox_convert_cursors(struct vigild *d, struct err *e);

#endif

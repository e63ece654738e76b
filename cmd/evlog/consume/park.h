/*
 * park: records events that a program could not process in a dead-letter stream, so that the
 * program can continue.
 *
 * Each parked event becomes an event of type `evlog.parked` in the stream `$parked-NAME`.  Its id
 * is the sequence of the original event, so an event that is parked twice (after a crash before the
 * cursor was saved) is written only once.  The data has this form:
 *
 *	{"sequence":"...","stream":"order-42","type":"Paid","reason":"exit 65","stderr":"..."}
 */
#ifndef SHOAL_EVLOG_CMD_PARK_H
#define SHOAL_EVLOG_CMD_PARK_H

#include "evlog/read/parked.h"
#include "feed.h"

struct park {
	const char *name;   /* Name of the consumer or projection, without the member suffix. */
	const char *reason; /* Why the events are parked, for example "exit 65". */
	/* The program's stderr.  Only the last PARK_STDERR_MAX bytes are stored. */
	struct span err;
};

#define PARK_STDERR_MAX 1024u

/*
 * Parks the events [from, from + count) of a batch.  On success the records are durable, so the
 * cursor may advance past the events.  The wait for other writers uses the timeout with which the
 * store was opened.
 */
int park_events(struct evlog *s, const struct park *p, const struct feed_batch *b, size_t from,
                size_t count, struct err *e);

#endif

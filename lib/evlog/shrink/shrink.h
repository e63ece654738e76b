/*
 * shrink: compaction, which removes hidden events from the log.
 *
 * An event is hidden from readers of its stream if it precedes a deletion, or if a retention rule
 * excludes it (retain.h).  Compaction removes only a prefix of each stream, and keeps its newest
 * event unless that is a disposable deletion.  It also keeps a deletion that directly precedes the
 * visible events, as proof that retention has not cut them (removed.h).  The remaining events stay
 * the same byte for byte, with their sequences and versions; the exception is a parked record that
 * quotes a removed event (parked.h).  Copies of removed events outside the log are removed too.
 */
#ifndef SHOAL_EVLOG_SHRINK_SHRINK_H
#define SHOAL_EVLOG_SHRINK_SHRINK_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/event/frame.h"
#include "evlog/store/store.h"

/* Followers without a cursor have this long to see a disposable deletion. */
#define COMPACT_DELETION_AGE_NS (INT64_C(7) * 86400 * 1000000000)

/* The number of events and bytes that compaction removes from one segment. */
struct compact_part {
	char file[64]; /* The segment's path, such as "log/0000000000000001.evl". */
	uint64_t base, last;
	uint64_t events, bytes;
};

enum compact_reason {
	HELD_BY_CURSOR, /* A consumer or projection has not processed the events yet. */
	HELD_BY_PARKING /* The events are parked, or follow a parked event in their stream. */
};

/* Hidden events that are kept because they are still needed. */
struct compact_held {
	enum compact_reason reason;
	const char *cursor; /* For HELD_BY_CURSOR, the cursor's name: "NAME" or "NAME@K-N". */
	uint64_t sequence;  /* The cursor's position, or 0 if the cursor is damaged. */
	uint64_t events, bytes;
};

struct compact_total {
	uint64_t events, bytes, segments;
};

/*
 * Callbacks of evlog_compact(), each of which may be NULL.  A callback aborts the compaction by
 * setting *e and returning -1.
 */
struct compact_hooks {
	/*
	 * Reports hidden events that must be kept.  All calls come before the first call of part().
	 */
	int (*held)(const struct compact_held *h, void *arg, struct err *e);
	/* Reports a segment that was compacted, or would be in a dry run. */
	int (*part)(const struct compact_part *p, void *arg, struct err *e);
	/* Reports a file in lost/ with lines that are too damaged to be assigned to a stream. */
	int (*unreadable)(const char *file, void *arg, struct err *e);
	/*
	 * Returns true if a soft deletion may be removed once it is all that remains of its stream,
	 * and is older than COMPACT_DELETION_AGE_NS.  The stream then begins again at version 0.
	 */
	bool (*is_disposable)(const struct frame *deletion);
	/*
	 * For a program that shares the store: returns true if this newest event is of one of the
	 * program's streams.  The compaction then removes only deleted events of those streams, and
	 * leaves snapshots, parked records and lost/ alone.
	 */
	bool (*is_own)(const struct frame *head, void *arg);
	void *arg;
};

/*
 * Compacts the log while it is in use.  Only one compaction runs at a time; waiting for another can
 * fail with ETIMEDOUT, as for the writer lock.  Each segment is replaced atomically and durably
 * before the next is started, so an interruption leaves the store consistent.  If the active
 * segment has events to remove, it is sealed first.  `force` also removes hidden events that
 * consumers still need, but not those of projections.  Needs free disk space for one segment.  *ret
 * counts the completed work, even after an error.
 *
 * A store in PostgreSQL has no segments, so part() is not called, and compactions may overlap.
 */
int evlog_compact(struct evlog *s, bool dry_run, bool force, const struct compact_hooks *hooks,
                  struct compact_total *ret, struct err *e);

#endif

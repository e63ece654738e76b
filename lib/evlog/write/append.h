/*
 * append: writes events to a store.
 *
 * A struct commit collects events, evlog_commit() writes them atomically across all their streams,
 * and evlog_sync() makes them durable.
 *
 * Versions start at 0 and sequences at 1, and neither has gaps.  An id is unique within its stream
 * for as long as its event exists.  An event is first checked for being a duplicate, and only then
 * against its expected version.
 */
#ifndef SHOAL_EVLOG_WRITE_APPEND_H
#define SHOAL_EVLOG_WRITE_APPEND_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "evlog/store/store.h"

#define COMMIT_EVENTS_MAX 65536u /* Most events in one atomic commit. */
/* Most bytes of input for one atomic commit.  The caller enforces this limit. */
#define COMMIT_BYTES_MAX  (16u << 20)
/* Most bytes that the frames of one commit may take up in the log. */
#define COMMIT_FRAMES_MAX (192u << 20)
#define COMMIT_CHECKS_MAX 64u /* Most streams that a commit can check without writing to them. */

struct commit;

struct commit *commit_new(void); /* Returns a new, empty commit, or NULL if out of memory. */
void commit_free(struct commit *c);
void commit_clear(struct commit *c);
size_t commit_count(const struct commit *c);

/*
 * Adds an event whose names the caller has already validated.  Fails with EVLOG_BAD_EVENT if the
 * event or the commit exceeds a size limit.
 */
int commit_add(struct commit *c, const struct evlog *s, const struct event *ev, struct err *e);

/*
 * Adds a check of the expected version of a stream that the commit does not write to.  Only
 * COMMIT_ATOMIC applies such checks.  Fails with ENOSPC beyond COMMIT_CHECKS_MAX.
 */
int commit_add_check(struct commit *c, struct span stream, struct expect x, struct err *e);

/* The result for one stream of a commit. */
struct receipt {
	struct span stream; /* The stream's name, borrowed from the commit. */
	/* Range of versions written, or the versions of the duplicates if nothing was new. */
	uint32_t first, last;
	uint64_t sequence; /* Sequence of the event with version `last`. */
	uint32_t count;    /* Number of events written. */
	uint32_t known;    /* Number of events that were skipped because they already existed. */
};

struct commit_result {
	/*
	 * A receipt for each stream, in order of first appearance.  Valid until the commit changes.
	 */
	const struct receipt *receipts;
	size_t receipt_count;
	uint64_t sequence; /* Sequence of the last event written.  Pass it to evlog_sync(). */
	/* After EVLOG_CONFLICT or EVLOG_ID_REUSED, the index of the rejected event. */
	size_t bad_event;
	struct span stream; /* After EVLOG_CONFLICT, the stream whose version did not match. */
	/* The two versions of a conflict.  `actual` is EXPECT_NONE or EXPECT_VERSION. */
	struct expect expected, actual;
};

enum commit_mode {
	COMMIT_EACH, /* Skip duplicates individually, and stop before the first rejected event. */
	/* Like COMMIT_EACH, but leave out rejected events and write the ones after them. */
	COMMIT_REST,
	/* Write all events or none.  If only some are duplicates, fail with EVLOG_ID_REUSED. */
	COMMIT_ATOMIC
};

/*
 * Returns true if the error rejects a single event: EVLOG_CONFLICT, EVLOG_ID_REUSED, EVLOG_DELETED
 * or EVLOG_NO_STREAM.
 */
bool commit_error_is_rejection(const struct err *e);

/*
 * Writes the commit to the log, with now_ns as the recorded time.  The events are not durable until
 * evlog_sync() succeeds.  With COMMIT_EACH, the events before a rejected event are written, and *r
 * describes them.  After any other failure nothing was written.  If an event is rejected, the
 * existing events that caused this are made durable (see evlog_sync_others()).
 *
 * An event of kind FRAME_DELETED deletes its stream, which then no longer exists when it is read by
 * name.  Later events continue with the next version, or fail with EVLOG_DELETED if the deletion
 * was permanent.  Deleting a stream that does not exist fails with EVLOG_NO_STREAM.  Deleting a
 * permanently deleted stream again counts as a duplicate.  The ids of events before a deletion may
 * be reused.
 */
int evlog_commit(struct evlog *s, struct commit *c, enum commit_mode mode, int64_t now_ns,
                 struct commit_result *r, struct err *e);

/*
 * Sets *ret to the names and data of event i, which are borrowed from the commit until it changes.
 * Returns true if the event was rejected and left out by COMMIT_REST.
 */
bool commit_get_event(const struct commit *c, size_t i, struct event *ret);

/*
 * Waits until all events up to `sequence` are durable.  Processes that wait at the same time share
 * one fdatasync.  Fails with EVLOG_POISONED if the sync failed; the events must then not be
 * acknowledged, and writers stop.
 */
int evlog_sync(struct evlog *s, uint64_t sequence, struct err *e);

/*
 * Makes durable the events that other processes have written but not synced, perhaps because they
 * died.  Readers see only durable events, whereas commits are checked against all written events.
 * Call this function before reading events that a decision depends on.  evlog_commit() calls it
 * after a rejection, so that a reader can then see the cause.  It costs nothing if everything is
 * synced.
 *
 * A store that is poisoned or that this user cannot write is not an error here, because no decision
 * could be written to it anyway.
 */
int evlog_sync_others(struct evlog *s, struct err *e);

/* Returns the last sequence that has been written, which may not be durable yet. */
uint64_t evlog_written(const struct evlog *s);

/*
 * Allows `s`, a second handle in this process, to call evlog_sync() for the events that `writer`
 * has committed so far.
 */
void evlog_copy_sync_epoch(struct evlog *s, const struct evlog *writer);

/* Merges index files if there are many.  Call it from time to time between commits. */
int evlog_maintain_index(struct evlog *s, struct err *e);

#endif

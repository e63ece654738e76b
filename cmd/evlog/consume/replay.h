/*
 * replay: finds and clears the parked records that `evlog consume --parked` works on.
 *
 * A single record cannot be deleted from a stream.  Each event that succeeds is therefore first
 * noted in the stream `$parked-NAME@done`.  Later one atomic commit deletes both streams, and
 * appends the remaining records again.  The notes have the form of parked records, so that a move
 * of the store translates their sequences too.
 *
 * The retry also locks the cursor, or each cursor of a group in turn, but never saves it.  A
 * consumer with -f checks NAME@parked once a second, between batches.  If that lock is held, the
 * consumer releases its cursor and waits.
 *
 * The commit expects the versions that were read, and is repeated if an event was parked meanwhile.
 * After a kill, the next retry begins with this commit.  If more than 65,533 records remain, they
 * do not fit into a commit, and all records and notes stay until a later retry.
 */
#ifndef SHOAL_EVLOG_CMD_REPLAY_H
#define SHOAL_EVLOG_CMD_REPLAY_H

#include "feed.h"

struct parked_replay {
	struct evlog *s;
	struct cursor_id id;
	const struct query *query;
	bool force; /* Also deliver events that a later event or a deletion has overtaken. */
	/* The sorted sequences of the parked events, or of the member's share of them. */
	struct seqs events;
	struct seqs selected; /* The sorted sequences that replay_select_events() has chosen. */
	bool has_lost_events; /* A record referred to an event that is no longer in the store. */
};

/* Notes durably that the events of a batch have been processed. */
int replay_note_success(const struct parked_replay *r, const struct feed_batch *b, struct err *e);

/*
 * Lists in r->selected the parked events that may be delivered for this cursor, which is at
 * `position`.  Prints the reason for each event that has to stay parked.
 */
int replay_select_events(struct parked_replay *r, const struct cursor_id *cursor, uint64_t position,
                         struct err *e);

/* Clears the records of processed and removed events, and lists the other events in r->events. */
int replay_update_records(struct parked_replay *r, struct err *e);

#endif

/*
 * feed: reads the selected events after a cursor, in store order, as batches of text for a consumer
 * or projection.
 *
 * Each event is one LF-terminated line, as `evlog read` prints it.  The store's own streams
 * ('$...') are omitted unless the selector is exactly the name of such a stream.  Batches are
 * independent of the feed and of each other, so feed_next() can fill a second struct feed_batch
 * while a program works on the first.
 *
 * Damage is always reported on stderr.  The events before the damage are delivered in complete
 * batches, and from then on feed_next() returns FEED_DAMAGED.  With skip_damaged the feed continues
 * instead, and feed_has_skipped_damage() returns true.  Events that were removed on purpose do not
 * count as damage.
 */
#ifndef SHOAL_EVLOG_CMD_FEED_H
#define SHOAL_EVLOG_CMD_FEED_H

#include "evlog/cursor/cursor.h"
#include "os/proc/sig.h"
#include "read/read.h"
#include "store_option.h"

#define FEED_BATCH_MAX   65536u /* Maximum number of events in a batch. */
/* A batch ends when it reaches this size.  A single event may be larger. */
#define FEED_BATCH_BYTES (1u << 20)

/* ---- claim.c: locks and checks the cursor of a consumer or projection. */

struct claim {
	struct cursor_id id;
	const char *operand; /* The selector, or NULL for --all. */
	bool any_selector;   /* Accept any selector and leave it unchanged (for the verb ack). */
};

/*
 * Locks a consumer's cursor, waiting for its holder as long as -w allows, and sets q from the
 * selector.
 *
 * Exits with status 75 if the cursor stays locked for too long, or 77 if the store is not writable.
 * Exits with status 78 if the cursor has a different selector or group size, or if the store has
 * lost events that the cursor has passed.
 *
 * A new cursor starts at 0, and a new group member starts at the position of the plain cursor.  The
 * selector is stored in the cursor's state.  A new cursor (*ret_new) with a selector is saved at
 * once, so that monitoring and compaction know the consumer even if its first batch fails.
 */
struct cursor *claim_cursor(struct evlog *s, const struct store_option *p, const struct claim *c,
                            struct query *q, bool *ret_new);

/*
 * Locks a cursor without further checks, waiting as long as -w allows.  Exits with status 75 on a
 * timeout, 77 if the store is not writable, or 8 if both slots of the cursor file are damaged.
 */
struct cursor *claim_lock_cursor(struct evlog *s, const struct store_option *p,
                                 const struct cursor_id *id, bool *ret_new);

/*
 * Sets id to the first cursor whose parked events a replay covers, and returns the number of the
 * last member, or 0 without a group.  Exits if id does not name an existing consumer.
 */
uint32_t claim_select_members(struct evlog *s, struct cursor_id *id);

/*
 * A result that ends the work with a cursor whose lease is lost, and is passed up like an exit
 * status.  With -f the verb then locks the cursor again, and otherwise calls claim_report_loss().
 */
#define CLAIM_LOST (-2)

/* Returns true if the lease of the cursor can no longer be relied on. */
bool claim_is_lost(const struct evlog *s);
/* Returns CLAIM_LOST for the error of a lost lease.  Reports any other and returns its status. */
int claim_error_status(const struct err *e);
/* Like claim_error_status(), for a command that could not be started. */
int claim_start_error_status(const struct evlog *s, const struct err *e);

/* Reports the loss of a cursor's lease, and returns the exit status. */
int claim_report_loss(const char *name);

/*
 * Waits until the server is available, and closes a cursor whose lease is lost.  Returns the state
 * that the cursor had in memory.
 */
struct cursor_state claim_close_lost(struct evlog *s, struct cursor *c);
/*
 * Reports that the cursor is locked again.  If only the loss of the lease has kept `known` from
 * being saved, saves its position now, so that a finished batch is not delivered again.
 */
void claim_resume(struct evlog *s, struct cursor *c, const char *name,
                  const struct cursor_state *known);

/* Returns true if the cursor records only a first attempt, so that its selector may change. */
bool claim_is_provisional(const struct cursor_id *id, const struct cursor_state *state);

/* Exits with status 78 if the store has lost events that the cursor has passed. */
void claim_check_no_events_lost(struct evlog *s, const struct cursor_id *id,
                                const struct cursor_state *state);

/* Parses a SEQUENCE operand.  Exits with status 64 if it is invalid. */
uint64_t claim_parse_sequence(const char *text);
/* Exits with status 65 if the sequence is beyond the end of the store. */
void claim_check_within_log(struct evlog *s, uint64_t seq);
/* Saves a cursor that was moved manually, or exits on failure. */
void claim_save_cursor(struct cursor *c);
/* Does the same, but keeps the time of the last save, which monitoring regards as progress. */
void claim_save_attempt(struct cursor *c);

/*
 * Sets q from a selector operand, where NULL means --all, and returns the selector's text.  Exits
 * with status 64 if the selector is invalid.
 */
const char *claim_parse_selector(const char *operand, struct query *q);

/* Parses the K/N argument of --group.  Exits with status 64 if it is invalid. */
void claim_parse_group_option(struct cursor_id *id, const struct opts *o);

/* All cursors with one name: the plain (ungrouped) cursor and the members of its group. */
struct group {
	const char *name;
	bool has_plain;
	struct cursor_state plain;
	uint32_t members;    /* Size of the group, or 0 if there are no members. */
	uint32_t other_size; /* If not 0, a member of a group of this different size also exists. */
	/* The selector of the members, or empty if no member has a selector. */
	char selector[CURSOR_SELECTOR_MAX + 1];
	bool has[CURSOR_GROUP_MAX]; /* has[K - 1] is true if member K has a cursor. */
	/* Position of each member, or its starting position if it has no cursor yet. */
	uint64_t sequence[CURSOR_GROUP_MAX];
};

void cursor_group_load(struct evlog *s, const char *name, struct group *g);

/*
 * Returns the position of the member that lags most, or of the plain cursor if there are no
 * members.
 */
uint64_t cursor_group_min_sequence(const struct group *g);

/* ---- feed.c */

struct feed_event {
	uint64_t seq;
	size_t at;     /* Offset of the event's line in feed_batch.text. */
	size_t stream; /* Offset of the stream name in feed_batch.names. */
	size_t stream_len;
};

/* Must be zero-initialized, and freed with feed_batch_done(). */
struct feed_batch {
	struct buf text; /* The lines of all events, as they are sent to the program. */
	struct feed_event *events;
	size_t count;
	bool has_erasure; /* At least one of the events deletes its stream permanently. */
	/* private: */
	size_t cap;
	struct buf names;
};

/*
 * Return the line (without LF) and the stream name of event i.  Both are borrowed from the batch.
 */
struct span feed_line(const struct feed_batch *b, size_t i);
struct span feed_stream(const struct feed_batch *b, size_t i);
void feed_batch_done(struct feed_batch *b);

/*
 * Returns the delay before the retry of a batch that has failed `tries` times, at least once.  The
 * first delay is short, in case the failure was momentary.  Delays grow to 30 s, which suits a
 * command whose database is down.  Returns -1 if no random bytes are available for the jitter.
 */
int64_t batch_retry_delay_ns(uint32_t tries, struct err *e);

struct feed_spec {
	const struct query *query; /* Borrowed.  Its kind, name and types select the events. */
	uint64_t after; /* The feed starts after this sequence, which is the cursor's position. */
	const struct seqs *only;  /* If not NULL, only these sorted sequences are read. */
	uint32_t member, members; /* Member number and group size, as in struct cursor_id. */
	size_t count_max; /* Maximum number of events in a batch, from 1 to FEED_BATCH_MAX. */
	/* Wait for new events.  Otherwise stop at the events that were durable at feed_open(). */
	bool follow;
	bool skip_damaged;
	/* Also skip the erased events of older stores; see evlog_assume_erasures(). */
	bool skip_erased;
	/* Signals that end a wait, or NULL.  The caller must read the pending signal. */
	const struct sig *sig;
};

enum feed_result {
	FEED_FAILED = -1, /* An error occurred; see *e. */
	FEED_END,         /* No more events for now.  Without `follow` this is final. */
	FEED_BATCH,       /* The batch has at least one event. */
	FEED_DAMAGED,     /* Damage was reported; the caller should exit with STATUS_DAMAGED. */
	FEED_SIGNAL       /* A signal is pending in spec.sig. */
};

struct feed;

/* Exits if memory runs out. */
struct feed *feed_open(struct evlog *s, const struct feed_spec *spec);
void feed_close(struct feed *f);

/*
 * Replaces the contents of *b with the next batch, made of the events that are available now.  If
 * there are none, waits until the deadline and then returns FEED_END.  The deadline is a value of
 * clock_mono_ns(), 0 for no waiting, or WAIT_FOREVER.
 */
enum feed_result feed_next(struct feed *f, struct feed_batch *b, int64_t deadline_ns,
                           struct err *e);

/*
 * Returns the sequence up to which every event was either put in a batch or not selected.  The
 * cursor may advance to it once all batches are processed.
 */
uint64_t feed_scanned_sequence(const struct feed *f);

/* Returns true if damage was skipped because of skip_damaged. */
bool feed_has_skipped_damage(const struct feed *f);

#endif

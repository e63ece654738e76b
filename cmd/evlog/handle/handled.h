/*
 * handled: records the ids of executed commands, so that no command is executed twice.
 *
 * The commit of a command's events also writes an event of type `evlog.handled` to the stream
 * `$handled-STREAM`.  That record has the command's id, and data from which the receipt can be
 * printed again:
 *
 *	{"version":"7","count":2}
 *	{"version":"7","count":0,"sequence":"..."}
 *	{"version":"none","count":0}
 *
 * "version" is the stream's last version after the command, and "count" is the number of events
 * written.  If no event was written, "sequence" is the sequence of that version.  The member
 * "command", which older records lack, is a hash that shows whether an id was reused.
 */
#ifndef SHOAL_EVLOG_CMD_HANDLED_H
#define SHOAL_EVLOG_CMD_HANDLED_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "base/span.h"
#include "evlog/event/event.h"
#include "evlog/event/frame.h"
#include "evlog/store/store.h"
#include "evlog/write/append.h"

#define HANDLED_PREFIX     "$handled-"
#define HANDLED_PREFIX_LEN 9
#define HANDLED_STREAM_MAX (FRAME_NAME_MAX - HANDLED_PREFIX_LEN)
/* Leaves room for the suffix, at most ":65534", that turns a command id into an event id. */
#define HANDLED_ID_MAX     (FRAME_NAME_MAX - 6)

/* The result of a command, as shown in its receipt. */
struct command_outcome {
	bool exists; /* The stream has events, so first, last and seq are valid. */
	/* Versions of the command's events.  `first` is valid only if count or known is not 0. */
	uint32_t first, last;
	uint64_t seq;   /* Sequence of the version `last`. */
	uint32_t count; /* Number of events written. */
	uint32_t known; /* Number of events that already existed. */
	bool duplicate;
};

struct handled {
	struct span id;
	char command[ID_HEX_LEN + 1]; /* The hash of the command. */
	struct buf stream;            /* The name "$handled-STREAM". */
	struct event_parser parser;
};

/*
 * Prepares the record for a command id, which is borrowed.  The caller sets the parser's
 * attributes.
 */
void handled_init(struct handled *h, struct span stream, struct span id, struct span command);
void handled_done(struct handled *h);

/*
 * Returns true if the command was already executed, and stores its original outcome in *ret.  Exits
 * if another command has used the id.
 */
bool handled_find(struct handled *h, struct evlog *s, struct command_outcome *ret);

/* Adds the event that records the command as handled to a commit. */
int handled_add(struct handled *h, struct evlog *s, struct commit *c,
                const struct command_outcome *o, struct err *e);

/* Appends the receipt as a line of JSON: {"stream":"a","first":"0","last":"2",...}. */
void command_outcome_put_receipt(struct buf *b, struct span stream,
                                 const struct command_outcome *o);

#endif

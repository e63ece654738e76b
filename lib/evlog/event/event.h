/*
 * event: converts between the JSON lines that users read and write and the frames of the log.
 *
 * Pure.  An input line is a JSON object: either a CloudEvent (specversion 1.0) or just
 * {"type","data"}.  If the caller gives a type, the whole line can be the data instead.  An event
 * keeps its id, type, time, source, data and extension attributes.  The store itself sets subject,
 * sequence, streamversion, streamdeleted and recordedtime, so these are dropped from the input, but
 * a foreign subject is kept as "originalsubject".  Numbers and the order of keys in the data are
 * preserved as typed.
 *
 * An attribute is a string, a number or a boolean with a name of a-z and 0-9; null means unset.
 * "data" and "data_base64" are mutually exclusive.  "stream" and "expect" are accepted only with
 * EVENT_BATCH, because elsewhere the user would expect a check that is not made.
 */
#ifndef SHOAL_EVLOG_EVENT_EVENT_H
#define SHOAL_EVLOG_EVENT_EVENT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/json/json.h"
#include "evlog/event/model.h"

/* Longest input line in bytes.  The largest event fits, with its names and attributes. */
#define EVENT_LINE_MAX (FRAME_DATA_MAX + 2 * FRAME_ATTRS_MAX)
/* Most bytes of binary (non-JSON) data, so that their base64 form fits into a frame. */
#define EVENT_RAW_MAX  ((size_t)(FRAME_DATA_MAX - 1) / 4 * 3)

enum event_form {
	EVENT_OBJECT, /* Each line is a CloudEvent or {"type","data"}. */
	EVENT_DATA,   /* Each line is the data of an event; the caller gives the type. */
	EVENT_BATCH, /* Like EVENT_OBJECT, with a "stream" and an optional "expect" in each line. */
	/*
	 * Like EVENT_OBJECT, but "subject" names the stream, "streamversion" gives the version (any
	 * version if absent), and "streamdeleted" marks a deletion.
	 */
	EVENT_IMPORT,
	/*
	 * Like EVENT_DATA, but the line is plain text that is stored as a JSON string, without a
	 * trailing CR.
	 */
	EVENT_TEXT
};

/*
 * Settings and working memory for parsing input lines.  Zero the struct, then set the leading
 * fields.  The caller must validate the names with evlog_check_stream() and evlog_check_name().
 */
struct event_parser {
	enum event_form form;
	/* The stream of all events, except with EVENT_BATCH and EVENT_IMPORT. */
	struct span stream;
	/* The type for events that have none.  With EVENT_DATA, the type of all events. */
	struct span type;
	/*
	 * The id given by the caller, or empty.  An event with a different id of its own is
	 * rejected.
	 */
	struct span id;
	/* For events without an id, the path at which to find the id in the data (id_from.h). */
	struct span id_from;
	/* The store's default source.  It is not stored in events whose source equals it. */
	struct span source;
	struct expect expect;
	/* Attributes to add to every event, collected by event_add_common_attr(). */
	struct buf common;
	/* The remaining members are private. */
	struct buf scratch, attrs, data, id_text;
	struct json_doc doc;
};

void event_parser_done(struct event_parser *p);

/*
 * Adds a string attribute that every event gets unless it has its own, such as -m k=v or a
 * correlation, causation or trace id.  Fails with EINVAL if the name is invalid or reserved (id,
 * type, data, or a name that the store sets), if the value is not UTF-8, or if "time" is not a
 * date-time.  Fails with EEXIST, and keeps the old value, if the attribute was added before.
 */
int event_add_common_attr(struct event_parser *p, const char *name, const char *value,
                          size_t value_len, struct err *e);

/*
 * Parses one input line, given without its LF.  The spans in *ret point into the line, the parser
 * or the parser's settings, and are valid until the next call.  If ret->id is empty, the caller
 * must generate an id.  Fails with EBADMSG for invalid JSON (the message gives the column),
 * EVLOG_BAD_EVENT for an invalid event, or ENOMEM.
 */
int event_parse(struct event_parser *p, const char *line, size_t len, struct event *ret,
                struct err *e);

/*
 * Makes one event from arbitrary bytes (--raw), which are stored as base64.  Fails with
 * EVLOG_BAD_EVENT if there are more than EVENT_RAW_MAX.
 */
int event_from_raw_bytes(struct event_parser *p, const void *bytes, size_t len, struct event *ret,
                         struct err *e);

/*
 * Name of the attribute that holds the clock's time if an event was written while the clock was
 * behind the log (write/clock_skew.c).  Users cannot set it.
 */
#define EVENT_RECORDED "recordedtime"

/* Returns the time in ns that the writer's clock showed when the event was recorded. */
uint64_t event_recorded_ns(const struct frame *f);

/* State for printing events.  Zero it, then set `source`. */
struct event_writer {
	struct span source; /* The source to print for events that have none of their own. */
	/* Private: a cache of the last second that was formatted, as "2026-11-23T10:00:00." */
	uint64_t second;
	char date[20];
};

/*
 * Appends an event as a CloudEvents JSON object without a newline, with the keys in the order given
 * in shoal(7).  recordedtime appears only if the event has a time of its own, and streamdeleted
 * ("soft" or "hard") only on a deletion.  This and the following functions report a lack of memory
 * through buf_ok(out).
 */
void event_put_json(struct buf *out, struct event_writer *w, const struct frame *f);
/*
 * Appends only the event's data: JSON as stored, binary data as a base64 string, or null if there
 * is no data.
 */
void event_put_data(struct buf *out, const struct frame *f);
/*
 * Appends the event's payload: JSON as stored, binary data decoded from base64, or nothing if there
 * is no data.
 */
void event_put_raw(struct buf *out, const struct frame *f);
/* Appends the sequence, stream, version, type, id and data of an event, separated by tabs. */
void event_put_tsv(struct buf *out, const struct frame *f);

#endif

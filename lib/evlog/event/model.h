/*
 * model: the types that describe an event before it is stored, expected versions, and evlog's error
 * codes.  Pure.
 */
#ifndef SHOAL_EVLOG_EVENT_MODEL_H
#define SHOAL_EVLOG_EVENT_MODEL_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "evlog/event/frame.h"

/* Error codes that struct err can carry in addition to errno values. */
enum evlog_error {
	EVLOG_DAMAGED = 1000, /* The log is damaged.  Its intact events can still be read. */
	EVLOG_POISONED,       /* A sync has failed.  Writers stop until a repair. */
	EVLOG_CONFLICT,       /* The stream is not at the expected version. */
	/* An id exists with different content, or only part of an atomic commit exists. */
	EVLOG_ID_REUSED,
	EVLOG_NO_STORE, /* The path is not a store. */
	EVLOG_FOREIGN,  /* The store has another format version, or is on a network file system. */
	/* The event is invalid, for example because of a name, an attribute or its size. */
	EVLOG_BAD_EVENT,
	EVLOG_GAP,       /* A stream's chain of pointers is broken by a stub that repair wrote. */
	EVLOG_READ_ONLY, /* The store cannot be written by this user or on this file system. */
	EVLOG_DELETED,   /* The stream was deleted permanently. */
	EVLOG_NO_STREAM, /* The stream to be deleted does not exist. */
	EVLOG_UNKNOWN,   /* The server has not replied, so the commit may have been written. */
	EVLOG_LEASE_LOST /* A lease has run out, so another process may have taken over. */
};

enum expect_kind {
	EXPECT_ANY,
	EXPECT_NONE,
	EXPECT_EXISTS,
	EXPECT_VERSION,
	/*
	 * For imports: the event must get exactly this version, even as the first event of its
	 * stream.
	 */
	EXPECT_BECOMES
};

struct expect {
	enum expect_kind kind;
	/*
	 * For EXPECT_VERSION, the stream's current version.  For EXPECT_BECOMES, the new event's
	 * version.
	 */
	uint32_t version;
};

/* Parses an expected version: "any", "none", "exists" or a number.  Fails with EINVAL otherwise. */
int expect_parse(const char *p, size_t len, struct expect *ret, struct err *e);
/*
 * Buffer size for expect_text(), which formats an expected version as the user would type it, with
 * a NUL.
 */
#define EXPECT_TEXT_MAX 16
void expect_text(char to[EXPECT_TEXT_MAX], const struct expect *x);

/* The current state of a stream, against which an expected version is checked. */
struct stream_state {
	bool exists;  /* True if the log has any frame of the stream, even a deletion. */
	bool deleted; /* True if the stream's newest frame is a deletion. */
	bool hard;    /* True if that deletion is permanent. */
	uint32_t version;
};
bool expect_is_met(const struct expect *x, const struct stream_state *st);

/* An event to be written.  The spans are borrowed. */
struct event {
	/* 0 for an ordinary event (FRAME_EVENT), or FRAME_DELETED after event_make_deletion(). */
	char kind;
	struct span stream, type;
	struct span id; /* The event's id, of 1 to 255 bytes. */
	/*
	 * True if the caller supplied the id, so that the event may be a duplicate.  Otherwise the
	 * id is new and random.
	 */
	bool id_given;
	/* Treat any event with this id as a duplicate, regardless of its type and data. */
	bool id_decides;
	struct span old_id; /* A second id under which the event may already be stored, or empty. */
	/* The attributes as a frame stores them: a compact JSON object, or "-". */
	struct span attrs;
	struct span data;     /* The data as a frame stores it; see frame.h. */
	struct expect expect; /* The condition on the stream's version just before this event. */
};

/*
 * Returns true if a selector (a stream name, PREFIX* or --all) matches the stream.  PREFIX* and
 * --all never match the store's internal streams, whose names begin with '$'.
 */
bool evlog_selector_matches(struct span selector, struct span stream);

/*
 * Turns an event into a deletion of its stream by setting its kind, type and data.  `hard` makes
 * the deletion permanent.
 */
void event_make_deletion(struct event *ev, bool hard);

/*
 * Checks that a name is 1 to 255 bytes of UTF-8 without spaces or control characters, and fails
 * with EVLOG_BAD_EVENT if not.  evlog_check_stream() also rejects '/', '*' and a leading '-'.
 */
int evlog_check_name(const char *what, const char *p, size_t len, struct err *e);
int evlog_check_stream(const char *p, size_t len, struct err *e);

#endif

/*
 * record: the records that a ring stores, their versions, and their encoding.
 *
 * Pure.  There are three kinds of records.  An immutable value is stored under the hash of its
 * bytes, so any node can verify it.  A named record is stored under the hash of its name, and the
 * last write wins.  The third kind holds the pieces of large values (large.h).  Each record has a
 * version, and a deletion is a new version, too.  All copies converge on the greatest version,
 * regardless of the order in which they are compared.
 *
 * Versions come from a hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014).
 * The time is the wall clock of the key's owner, advanced if necessary beyond every version that
 * the owner has seen.  It is followed by the random id of the write.  Thus no two writes have the
 * same version, and a repeated write can be recognized.
 *
 * An expired or deleted record is invisible to clients, but is kept for CHORD_GRACE_MS, so that a
 * node that was away for less than that cannot bring back an older version.  After that time the
 * record is called forgotten.
 *
 * The encoding is little-endian:
 *
 *	offset  size
 *	     0     1  format, 1
 *	     1     1  kind
 *	     2     1  flags: 1 deleted, 2 head of a large value, 4 cached
 *	     3     1  0
 *	     4    32  id, as in id.h
 *	    36     8  version time: 48 bits of milliseconds since 1970, and a 16-bit counter
 *	    44     8  version write id
 *	    52     8  expiry or deletion time in milliseconds since 1970, or 0 for never
 *	    60     2  N, the length of the name
 *	    62     N  name, for a named record or a piece
 *	           4  M, the length of the value
 *	           M  value
 */
#ifndef SHOAL_CHORDD_RECORD_H
#define SHOAL_CHORDD_RECORD_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "chordd/id.h"

#define CHORD_NAME_MAX         1024u
#define CHORD_LABEL_HEAD       24u /* The bytes before the name in the label of a piece. */
#define CHORD_LABEL_MAX        (CHORD_LABEL_HEAD + CHORD_NAME_MAX)
#define CHORD_VALUE_MAX        (1u << 20)
#define CHORD_RECORD_HEAD      62u
#define CHORD_RECORD_BYTES_MAX (CHORD_RECORD_HEAD + CHORD_LABEL_MAX + 4 + CHORD_VALUE_MAX)
#define CHORD_GRACE_MS         UINT64_C(86400000)
#define CHORD_COUNTER_BITS     16 /* Width of the counter in a version time. */
#define CHORD_VERSION_TEXT     32 /* Length of a version in hex digits. */
/*
 * The greatest valid version time and expiry time.  A version reaches it only around the year 6400.
 */
#define CHORD_TIME_MAX         (UINT64_MAX >> 1)

enum chord_kind {
	CHORD_VALUE = 1,
	CHORD_NAME, /* Kind 3 is reserved for signed records. */
	CHORD_PIECE = 4,
};

/* The version of a record.  An all-zero version means that the record does not exist. */
struct chord_version {
	uint64_t time;
	uint64_t write_id;
};

struct chord_record {
	enum chord_kind kind;
	bool deleted;
	bool is_head;   /* The value is a struct chord_head. */
	bool is_cached; /* A head or piece that the ring may drop when it needs the room. */
	struct chord_id id;
	struct chord_version version;
	uint64_t expires_ms;
	struct span name;  /* The name or label; empty if the kind is CHORD_VALUE. */
	struct span value; /* The value; empty if the record is deleted. */
};

/*
 * Returns the id of a name.  The hash is a keyed BLAKE2b-256, so the id cannot collide with that of
 * a value with the same bytes.
 */
struct chord_id chord_id_of_name(struct span name);
/* Returns true for 1 to CHORD_NAME_MAX bytes of UTF-8 without control characters. */
bool chord_name_is_valid(struct span name);

/* Returns true if 0.5.0 cannot decode the record. */
static inline bool chord_record_is_large(const struct chord_record *r)
{
	return r->is_head || r->kind == CHORD_PIECE;
}

/* Appends the encoded record to `b`.  The name and the value must be within their size limits. */
void chord_record_encode(struct buf *b, const struct chord_record *r);
/*
 * Decodes a record that occupies exactly `bytes`.  Its name and value are borrowed from `bytes`.
 * Fails with EBADMSG if it is malformed, or with EPROTONOSUPPORT if it has another format.
 */
int chord_record_decode(struct span bytes, struct chord_record *ret, struct err *e);
/*
 * Returns true if the record's id is the hash of its name or value.  A deleted value cannot be
 * verified and is always accepted.
 */
bool chord_record_id_is_valid(const struct chord_record *r);

/*
 * Returns a negative number if version a is older than b, 0 if they are equal, or a positive number
 * if a is newer.
 */
static inline int chord_version_compare(const struct chord_version *a,
                                        const struct chord_version *b)
{
	if (a->time != b->time)
		return a->time < b->time ? -1 : 1;
	return a->write_id < b->write_id ? -1 : a->write_id > b->write_id;
}

static inline bool chord_version_is_none(const struct chord_version *v)
{
	return v->time == 0 && v->write_id == 0;
}

/*
 * A restored record must lose against every ordinary write, so its version time is in plain
 * milliseconds, without the counter.  As a time of the hybrid clock, that lies in 1970.
 */
static inline bool chord_version_is_restored(const struct chord_version *v)
{
	return v->time < UINT64_C(1) << 48;
}

/* Returns true if the record was written or restored before this time of the hybrid clock. */
static inline bool chord_version_predates(const struct chord_version *v, uint64_t time)
{
	return (chord_version_is_restored(v) ? v->time << CHORD_COUNTER_BITS : v->time) < time;
}

struct chord_version_text {
	char text[CHORD_VERSION_TEXT + 1];
};

/* Returns 32 hex digits.  The texts sort like the versions. */
struct chord_version_text chord_version_format(const struct chord_version *v);
/* Returns 0, or -1 if the text is not in that form. */
int chord_version_parse(struct span text, struct chord_version *ret);

/*
 * Advances the hybrid clock and returns the version time for a new write.  *clock is the greatest
 * time seen so far.
 */
uint64_t chord_clock_next(uint64_t *clock, uint64_t now_ms);
static inline void chord_clock_observe(uint64_t *clock, uint64_t time)
{
	if (time > *clock)
		*clock = time;
}

static inline bool chord_has_expired(uint64_t expires_ms, uint64_t now_ms)
{
	return expires_ms != 0 && now_ms >= expires_ms;
}

/*
 * Returns true if a record expired or was deleted at least CHORD_GRACE_MS ago, so that it no longer
 * has to be remembered.
 */
static inline bool chord_is_forgotten(uint64_t expires_ms, uint64_t now_ms)
{
	return expires_ms != 0 && now_ms >= expires_ms && now_ms - expires_ms >= CHORD_GRACE_MS;
}

#endif

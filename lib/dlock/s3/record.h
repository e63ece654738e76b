/*
 * record: the state of a lock in a bucket, which is one JSON object, and the rules for changing it.
 *
 *	{"format":1,"nonce":HEX,"checked":ENDPOINT,"token":"N","holders":[ENTRY...],
 *	 "waiters":[ENTRY...],"note":TEXT,"runs":TEXT}
 *	ENTRY: {"owner":HEX,"seats":N,"token":"N","ttl_ms":N,"beat":N,"at":MS,"holder":{...}}
 *
 * Two members are optional: "bare_etag":true if the checked endpoint needs If-Match without
 * quotes, and "silent_ms":N in the entry of a holder.
 *
 * Expiry compares no clocks.  The owner of an entry increments its beat to renew it, and counts its
 * lease from before that request.  Another client may remove a holder whose beat has been the same
 * for the entry's TTL.  Each writer stores in "silent_ms" how much of that time has been observed,
 * and a reader continues from there.  "at" is the server's time of the last beat.  It is only a
 * hint, which ends a holder's lease only after a forced release.
 *
 * Pure.  Times that end in _ns are those of one monotonic clock, and server_ms is the server's.
 *
 * A client watches the entry and not the ETag, which the renewals of other holders change.  A
 * writer measures "silent_ms" before its request, and a reader counts on from the arrival of its
 * reply, so the value is a lower bound however slow the requests are.  "at" decides whether `dlock
 * -n` watches the entry, marks overdue holders in listings, and removes dead waiters.
 */
#ifndef SHOAL_DLOCK_S3_RECORD_H
#define SHOAL_DLOCK_S3_RECORD_H

#include "base/buf.h"
#include "base/id.h"

#define RECORD_ENTRIES_MAX 2000
#define RECORD_SHARED      0   /* The number of seats of a shared lock. */
#define RECORD_REVOKED     '!' /* A forced release puts this in place of an owner's first digit. */

struct lock_record_entry {
	char owner[ID_HEX_LEN + 1];
	unsigned seats; /* The maximum number of holders, or RECORD_SHARED. */
	uint64_t token; /* 0 for a waiter. */
	uint64_t ttl_ms, beat, at_ms;
	/* How long `beat` is known to have been unchanged, as of the decoding of the record. */
	uint64_t silent_ms;
	struct span holder; /* The description of the process, which is a JSON object. */
	int64_t seen_ns;    /* A time at which `beat` had its present value.  It is not stored. */
};

/* The spans are borrowed from the decoded text, or from the caller that has set them. */
struct lock_record {
	uint64_t token;                  /* The last token that was granted. */
	struct span checked, note, runs; /* JSON strings, or empty. */
	bool has_bare_etag;
	struct lock_record_entry *entries; /* Holders and waiters, each kind in order of arrival. */
	size_t count;
	struct lock_record_entry *seen; /* The entries as they were decoded, before any change. */
	size_t seen_count;
	/* The longest time without a beat that we have seen for a holder, but not yet stored. */
	uint64_t unsaved_ms;
};

/*
 * Replaces *r by the record in a text that was read at now_ns, or by an empty record if text.p is
 * NULL.  An entry that is unchanged never gets a later seen_ns.  Fails with LOCK_DAMAGED,
 * LOCK_UNSUPPORTED or ENOMEM, and *r is then empty.
 */
int record_decode(struct lock_record *r, struct span text, int64_t now_ns, struct err *e);
void record_encode(struct buf *to, const struct lock_record *r, uint64_t nonce);
void record_done(struct lock_record *r);

struct lock_record_entry *record_find(const struct lock_record *r, const char *owner);
void record_remove(struct lock_record *r, struct lock_record_entry *entry);

/* Returns the time until the entry is overdue by its "at", which is negative afterwards. */
int64_t record_left_ms(const struct lock_record_entry *entry, uint64_t server_ms);

/*
 * Removes the holders whose lease has certainly ended, and the waiters and revoked holders that are
 * overdue.  Returns the time when the next entry can expire, or INT64_MAX.
 */
int64_t record_expire(struct lock_record *r, int64_t now_ns, uint64_t server_ms);

/* Returns true if the holders, and with in_order the earlier waiters, leave room for `own`. */
bool record_admits(const struct lock_record *r, const struct lock_record_entry *own, bool in_order);

/*
 * If only overdue holders keep `own` out, returns the time by which record_expire() will have
 * removed them unless they renew.  Otherwise returns 0.
 */
int64_t record_takeover_ns(const struct lock_record *r, const struct lock_record_entry *own,
                           bool in_order, uint64_t server_ms);

/*
 * Makes own->owner a holder, or renews its entry if it is already a holder, and returns that entry.
 * record_admits() must have returned true.
 */
struct lock_record_entry *record_grant(struct lock_record *r, const struct lock_record_entry *own,
                                       uint64_t server_ms);
/* Renews the entry of own->owner, or adds a waiter.  Returns NULL if the record is full. */
struct lock_record_entry *record_beat(struct lock_record *r, const struct lock_record_entry *own,
                                      uint64_t server_ms);

#endif

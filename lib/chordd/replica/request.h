/*
 * request: the requests and replies about records that nodes exchange, and their wire format.
 *
 * Pure.  GET and SET go to the owner of a key, which contacts the other holders and replies on
 * behalf of all of them.  The other requests concern the copies on a single node.  All request
 * types share one struct, and each type uses the fields named in its comment.
 *
 * On the wire, a request starts with its type.  Integers are little-endian, ids are encoded as in
 * id.h, and records as in record.h.  Each end of an arc is encoded as a length followed by the id
 * without its trailing zero bytes.
 */
#ifndef SHOAL_CHORDD_REPLICA_REQUEST_H
#define SHOAL_CHORDD_REPLICA_REQUEST_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "chordd/record.h"
#include "chordd/store/index.h"

/* Maximum number of versions in one reply to CHORD_REQ_LIST. */
#define CHORD_LIST_MAX          1024u
#define CHORD_PARTS             16u /* Number of parts into which a comparison splits an arc. */
#define CHORD_REPLICAS_MAX      16u
#define CHORD_REQUEST_BYTES_MAX (CHORD_RECORD_BYTES_MAX + 64)

/* Maximum number of records in one POST to /v1/records. */
#define CHORD_BATCH_MAX 256u

/* The end of each message about a full disk. */
#define CHORD_DISK_FULL_ADVICE                                                                   \
	"delete records or add nodes (which helps within about ten minutes), or stop that node " \
	"if the others have room"

enum chord_request_type {
	/* Requests to the owner of a key. */
	CHORD_REQ_GET = 1, /* Reads the record `id` from `quorum` holders. */
	/* Writes a new version of `record` to `quorum` disks if `condition` holds. */
	CHORD_REQ_SET,
	/* Requests to any holder. */
	CHORD_REQ_VERSION, /* Returns the holder's version of the record `id`. */
	CHORD_REQ_COPY,    /* Returns the holder's copy of the record `id`. */
	CHORD_REQ_STORE,   /* Stores `record` durably on the holder. */
	/* Returns the checksum of the holder's records in `arc`.  Also uses `sender_owns`. */
	CHORD_REQ_SUM,
	CHORD_REQ_LIST,  /* Returns the ids and versions of the holder's records in `arc`. */
	CHORD_REQ_PARTS, /* Returns a checksum for each part of `arc`; see diff.h. */
	/*
	 * Informs a successor whether it has a complete copy of `arc`; see `complete`.  This
	 * request and CHORD_REQ_RECHECK get no reply.
	 */
	CHORD_REQ_HOLD,
	/*
	 * Asks an owner to compare records with the sender, a holder that may have missed a write.
	 */
	CHORD_REQ_RECHECK,
	/* Reports that `arc` was lost with the node `id` at `time`.  It gets no reply. */
	CHORD_REQ_LOSS,
	/* Drops the copy of the record `id` if it predates `time`.  It gets no reply. */
	CHORD_REQ_DISCARD,
	/* Requests to the owner of a name, for large values (large.h). */
	/* Checks `condition` as CHORD_REQ_SET does, and returns a version without writing. */
	CHORD_REQ_BEGIN,
	/* Returns the version and the upload of the record `id`, even if it is deleted. */
	CHORD_REQ_PEEK,
	CHORD_REQ_END
};

enum chord_condition {
	CHORD_ALWAYS,
	/*
	 * Write only if the current version equals `version`.  A zero version requires that the
	 * record does not exist.
	 */
	CHORD_IF_VERSION,
	CHORD_IF_EXISTS, /* Write only if the record exists, in any version.  Used for deletions. */
	/*
	 * Write only if neither the record nor its deletion is known, and with a version that is
	 * older than that of any other write.
	 */
	CHORD_IF_LOST,
};

struct chord_request {
	enum chord_request_type type;
	struct chord_id id;
	unsigned quorum; /* Number of holders that must take part, or 0 for the ring's default. */
	/*
	 * The record to write.  In CHORD_REQ_SET only the write id of its version matters, because
	 * the owner assigns the time.  A request that is repeated with the same write id is applied
	 * only once.
	 */
	struct chord_record record;
	enum chord_condition condition;
	struct chord_version version;
	struct chord_arc arc;
	uint64_t time; /* The time and the holder of a loss; see losses.h. */
	struct chord_id holder;
	/* True if the sender owns the arc and expects the recipient to hold a copy of it. */
	bool sender_owns;
	/*
	 * True if the recipient now has all records of the sender's arc, and false if it is not a
	 * holder of that arc.
	 */
	bool complete;
};

enum chord_status {
	CHORD_DONE = 1,
	CHORD_NOT_FOUND, /* The record does not exist. */
	CHORD_CONFLICT,  /* The condition failed.  `version` is the current version. */
	CHORD_NOT_OWNER, /* The recipient does not own the key. */
	/* Too few holders replied.  After CHORD_REQ_SET, some of them may have stored the write. */
	CHORD_NO_QUORUM,
	CHORD_DISK_FULL,   /* The recipient's disk is full. */
	CHORD_LOST,        /* The record may exist on nodes that are down.  Nothing was written. */
	CHORD_HOLDER_FULL, /* Like CHORD_NO_QUORUM, because another holder's disk is full. */
	CHORD_SUPERSEDED,  /* The name has a later version than this head. */
	CHORD_TOO_LATE,    /* The put has outlasted its time to live or CHORD_UPLOAD_MS. */
	CHORD_OLD_NODE,    /* A node does not support large values.  Nothing was written. */
	CHORD_NO_CACHE_ROOM, /* The owner's remaining room is for other values. */
	CHORD_STATUS_END
};

struct chord_summary {
	struct chord_id id;
	struct chord_version version;
};

struct chord_reply {
	enum chord_status status;
	/* Set in replies to SET, VERSION, BEGIN and PEEK, and with the status CHORD_CONFLICT. */
	struct chord_version version;
	struct chord_version upload; /* In a reply to PEEK, the upload of a large value. */
	unsigned copies;             /* In a reply to SET, the number of copies that are durable. */
	struct chord_record record;  /* Set in replies to GET and COPY. */
	struct chord_sum sum;        /* Set in a reply to SUM. */
	/*
	 * In a reply to SUM, the id from which the replying node is known to hold every record up
	 * to the end of the arc.  It equals the end of the arc if no such range is known.
	 */
	struct chord_id complete_from;
	const struct chord_summary *list; /* Set in a reply to LIST. */
	size_t count;
	/*
	 * In a reply to LIST, true if more entries follow.  Request them starting after the last
	 * id.
	 */
	bool more;
	/*
	 * In a reply to PARTS, the first half of each part's checksum, or 0 if the part is empty.
	 */
	uint64_t parts[CHORD_PARTS];
};

/* Storage for the list that a decoded reply points to. */
struct chord_reply_storage {
	struct chord_summary list[CHORD_LIST_MAX];
};

static inline bool chord_request_is_for_owner(enum chord_request_type type)
{
	return type <= CHORD_REQ_SET || type >= CHORD_REQ_BEGIN;
}

/* Returns true if the request has a record, and not just an id. */
static inline bool chord_request_has_record(enum chord_request_type type)
{
	return type == CHORD_REQ_SET || type == CHORD_REQ_BEGIN;
}

static inline const struct chord_id *chord_request_key(const struct chord_request *a)
{
	return chord_request_has_record(a->type) ? &a->record.id : &a->id;
}

void chord_request_encode(struct buf *b, const struct chord_request *a);
/*
 * Decodes a request that occupies exactly `bytes`.  The result borrows from `bytes`.  Fails with
 * EBADMSG if it is malformed.
 */
int chord_request_decode(struct span bytes, struct chord_request *ret, struct err *e);

/*
 * Encode and decode a reply.  `type` is the type of the request; it is not transmitted, because the
 * requester knows it.
 */
void chord_reply_encode(struct buf *b, enum chord_request_type type, const struct chord_reply *r);
int chord_reply_decode(struct span bytes, enum chord_request_type type, struct chord_reply *ret,
                       struct chord_reply_storage *room, struct err *e);

#endif

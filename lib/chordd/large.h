/*
 * large: values of any size, which consist of a head and pieces.
 *
 * Pure.  A put first obtains a version for the name, called its upload.  It stores the pieces under
 * ids that derive from the name and the upload, and then writes the head with the upload as its
 * version.  The head therefore loses to every write that was made since the put began.  Only a head
 * that was restored from a backup has a version other than its upload.
 *
 * The head's value is the size and the upload.  A piece's name, called its label, is the upload,
 * the piece's number and the value's name.  All are little-endian.  The lower half of a piece's id
 * is the same for all pieces of an upload, so a node can group pieces without reading them.
 */
#ifndef SHOAL_CHORDD_LARGE_H
#define SHOAL_CHORDD_LARGE_H

#include "chordd/record.h"

#define CHORD_PIECE_LEN      CHORD_VALUE_MAX /* The length of each piece except the last. */
#define CHORD_HEAD_VALUE_LEN 24u
#define CHORD_LARGE_MAX      (UINT64_C(1) << 60)
#define CHORD_UPLOAD_MS      UINT64_C(43200000) /* The longest duration of a put. */

/* How long a reader can still finish a value that was replaced. */
#define CHORD_REPLACED_NS  UINT64_C(600000000000)
#define CHORD_ABANDONED_NS (CHORD_GRACE_MS * 1000000)

struct chord_head {
	uint64_t size;
	struct chord_version upload;
};

struct chord_label {
	struct chord_version upload;
	uint64_t number;
	struct span name;
};

/* Identifies the pieces of one upload. */
struct chord_group {
	uint64_t w[2];
};

/* The encoders return a span of `room`.  The decoders need a record that has been decoded. */
struct span chord_head_encode(char room[CHORD_HEAD_VALUE_LEN], const struct chord_head *h);
struct chord_head chord_head_decode(struct span value);
struct span chord_label_encode(char room[CHORD_LABEL_MAX], const struct chord_label *l);
struct chord_label chord_label_decode(struct span label);

struct chord_id chord_id_of_piece(struct span label);
struct chord_group chord_group_of_upload(struct span name, const struct chord_version *upload);

static inline struct chord_group chord_group_of_id(const struct chord_id *id)
{
	return (struct chord_group){{id->w[2], id->w[3]}};
}

static inline uint64_t chord_piece_count(uint64_t size)
{
	return (size + CHORD_PIECE_LEN - 1) / CHORD_PIECE_LEN;
}

/* Returns the size of the value that a named record has or stands for. */
uint64_t chord_value_size(const struct chord_record *r);

/* ---- Deciding when the pieces of an upload may be deleted */

enum chord_fate {
	CHORD_FATE_UNKNOWN, /* The name could not be read, or may have been lost. */
	CHORD_FATE_LIVE,
	/* The name has a later version, to which the upload's head loses wherever it is. */
	CHORD_FATE_REPLACED,
	/*
	 * The name has an earlier version or none.  That proves nothing yet: the put may still be
	 * running, or its head may be on nodes that are away, which they can be for a day.
	 */
	CHORD_FATE_UNREFERENCED,
};

/* `version` and `live_upload` are those of the name's record, and are zero if it has none. */
enum chord_fate chord_upload_fate(const struct chord_version *upload,
                                  const struct chord_version *version,
                                  const struct chord_version *live_upload);

/* The latest observations of one upload.  It starts zeroed. */
struct chord_watch {
	enum chord_fate fate;
	uint64_t since_ns;
};

/* Records an observation.  Returns true if the pieces may now be deleted. */
bool chord_watch_observe(struct chord_watch *w, enum chord_fate fate, uint64_t now_ns);

#endif

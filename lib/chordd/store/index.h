/*
 * index: an in-memory index that maps the id of each record to its location on disk, sorted by id.
 *
 * Pure.  Ids are hashes, so their first bits distribute them evenly over CHORD_INDEX_BUCKETS
 * buckets.  Each bucket is a short sorted array, and an entry takes 80 bytes.
 *
 * Each bucket keeps a checksum of its records' versions, so the checksum of any arc is cheap to
 * compute.  It also keeps their names (name_order.h).
 */
#ifndef SHOAL_CHORDD_STORE_INDEX_H
#define SHOAL_CHORDD_STORE_INDEX_H

#include <stddef.h>
#include <stdint.h>

#include "chordd/id.h"
#include "chordd/record.h"
#include "chordd/store/name_order.h"

#define CHORD_INDEX_BUCKETS 4096

struct chord_entry {
	struct chord_id id;
	struct chord_version version;
	uint64_t expires_ms;
	uint64_t segment;     /* Number of the segment that contains the record. */
	uint32_t offset, len; /* Position and length of the record's frame in that segment. */
	uint8_t kind;
	bool deleted, is_head, is_cached;
	/*
	 * True if the record has expired and its bytes were subtracted from the store's live bytes.
	 */
	bool expired;
};

/*
 * An order-independent checksum of a set of record versions.  Equal sets have equal checksums, and
 * different sets almost never do.
 */
struct chord_sum {
	uint64_t records;
	uint64_t mix[2];
};

struct chord_index {
	struct chord_bucket {
		struct chord_entry *entry;
		uint32_t count, capacity;
		struct name_order names;
		struct chord_sum sum; /* The checksum of all entries in the bucket. */
		/*
		 * The time at which the first entry is forgotten and `sum` can no longer be used,
		 * or 0 if no entry expires.
		 */
		uint64_t forget_ms;
	} bucket[CHORD_INDEX_BUCKETS];
	size_t count;
};

void chord_index_done(struct chord_index *ix);

/* Returns the entry with this id, or NULL.  The pointer is valid until the index changes. */
struct chord_entry *chord_index_find(const struct chord_index *ix, const struct chord_id *id);
/*
 * Inserts an entry, or overwrites the entry with the same id.  Returns the stored entry, or NULL if
 * out of memory.  `name` is copied; it is empty for a record that is not listed by name.
 */
struct chord_entry *chord_index_put(struct chord_index *ix, const struct chord_entry *entry,
                                    struct span name);
void chord_index_remove(struct chord_index *ix, struct chord_entry *entry);

/*
 * The range of ids (from, to], going clockwise.  If both ends are equal, the arc is the whole ring.
 */
struct chord_arc {
	struct chord_id from, to;
};

static inline bool chord_arc_contains(const struct chord_arc *a, const struct chord_id *id)
{
	return chord_owns(&a->from, &a->to, id);
}

static inline bool chord_arcs_overlap(const struct chord_arc *a, const struct chord_arc *b)
{
	return chord_arc_contains(a, &b->to) || chord_arc_contains(b, &a->to);
}

/*
 * chord_index_first() returns the first entry in the arc.  chord_index_next() returns the entry
 * that follows the id `after`, which must lie in the arc.  Both return NULL if there is no such
 * entry.
 */
struct chord_entry *chord_index_first(const struct chord_index *ix, const struct chord_arc *arc);
struct chord_entry *chord_index_next(const struct chord_index *ix, const struct chord_arc *arc,
                                     const struct chord_id *after);

/* Returns the first entry in the arc that has a name starting with `prefix`, or NULL. */
struct chord_entry *chord_index_first_named(const struct chord_index *ix,
                                            const struct chord_arc *arc, struct span prefix);

/* Computes the checksum of all records in the arc, except forgotten records (see record.h). */
void chord_index_sum(const struct chord_index *ix, const struct chord_arc *arc, uint64_t now_ms,
                     struct chord_sum *ret);

void chord_sum_add(struct chord_sum *s, const struct chord_id *id, const struct chord_version *v);
static inline bool chord_sum_equal(const struct chord_sum *a, const struct chord_sum *b)
{
	return a->records == b->records && a->mix[0] == b->mix[0] && a->mix[1] == b->mix[1];
}

#endif

/*
 * store_impl: the private definitions of the record store.  store.c writes, reads and syncs
 * records, store_scan.c iterates over a segment, store_recover.c opens the store after a crash, and
 * store_compact.c reclaims old segments.
 */
#ifndef SHOAL_CHORDD_STORE_STORE_IMPL_H
#define SHOAL_CHORDD_STORE_STORE_IMPL_H

#include "chordd/store/store.h"

#define SEGMENT_MAGIC         "shoalrec"
#define SEGMENT_VERSION       1u
/* 0.5.0 would take large values for damage, so their segments have a version that it refuses. */
#define SEGMENT_VERSION_LARGE 2u
#define SEGMENT_HEAD          32u
#define SEGMENT_NAME_LEN      24u /* A segment's file name has 16 hex digits and ".records". */
#define FRAME_HEAD            16u
#define FRAME_ALIGN           8u
#define FRAME_MAX             (FRAME_HEAD + CHORD_RECORD_BYTES_MAX)

/* A deleted record with this version, which is lower than any real one, marks a dropped copy. */
#define DROP_MARKER_VERSION ((struct chord_version){1, 0})

struct record_segment {
	uint64_t number;
	int fd;
	/* Size of the segment's contents in bytes.  Any data after this offset is ignored. */
	uint64_t used;
	bool dirty; /* True if the segment was modified since the last sync started. */
};

struct chord_store {
	struct chord_store_config cfg;
	struct chord_index index;
	struct chord_store_stat stat;
	/* The segments, oldest first.  New records are appended to the last segment. */
	struct record_segment *segment;
	size_t segments, room;
	struct buf frame;
	uint64_t capacity;     /* The value of stat.bytes at which the disk is full. */
	bool has_large_values; /* True if any segment has SEGMENT_VERSION_LARGE. */
	bool dir_dirty; /* True if a segment was created since the directory was last synced. */

	/* State of the running sync. */
	bool syncing;
	int *sync_fd;
	size_t syncs, sync_room;
	bool sync_dir;
	uint64_t sync_written;

	/*
	 * The scan of the oldest segment while it is being compacted, or NULL if no compaction is
	 * running.
	 */
	struct chord_scan *compaction;
	/* Bytes of the oldest segment that the scan has found to be undamaged. */
	uint64_t compaction_valid_bytes;
	/*
	 * The put that must be durable before the oldest segment can be removed, or 0 while records
	 * are still being copied.
	 */
	uint64_t compaction_written;
	size_t next_sweep_bucket; /* The next index bucket to check for expired records. */
};

struct chord_frame_place {
	uint64_t segment, offset, len;
};

static inline uint64_t chord_frame_padded_len(uint64_t len)
{
	return (len + FRAME_ALIGN - 1) & ~(uint64_t)(FRAME_ALIGN - 1);
}

/* An iterator over the records of one segment. */
struct chord_scan {
	const struct io *io;
	int fd;
	uint32_t salt;
	uint64_t at, end;
	uint64_t offset;  /* File offset of the record that was last returned. */
	uint64_t skipped; /* Number of invalid bytes skipped since the previous record. */
	struct buf window;
	uint64_t window_at;
};

void chord_scan_begin(struct chord_scan *c, const struct io *io, int fd, uint32_t salt,
                      uint64_t end);
void chord_scan_done(struct chord_scan *c);
/*
 * Finds the next valid record, which is borrowed until the next call.  Returns 1 if there is one, 0
 * at the end of the segment, or -1 on error.
 */
int chord_scan_next(struct chord_scan *c, struct chord_record *ret, uint32_t *ret_len,
                    struct err *e);

/*
 * Verifies the checksums of the frame at the start of `frame` and decodes its record.  Returns
 * false if the frame is invalid.
 */
bool chord_frame_decode(struct span frame, uint32_t salt, struct chord_record *ret);

void chord_segment_name(char to[SEGMENT_NAME_LEN + 1], uint64_t number);
uint64_t chord_store_segment_limit(const struct chord_store *s);
/* Returns true if the disk has this many free bytes besides the reserve. */
bool chord_store_can_grow(const struct chord_store *s, uint64_t bytes, bool is_deletion);
/* Creates a new segment after the last one. */
int chord_store_add_segment(struct chord_store *s, struct err *e);
/* Ensures that the array of segments has room for one more. */
int chord_store_grow_segments(struct chord_store *s, struct err *e);
/* Appends a record without checking its version, and points the index to it. */
int chord_store_append(struct chord_store *s, const struct chord_record *r, struct err *e);
/* Points the index to a record in a frame, and updates the statistics. */
int chord_store_index_record(struct chord_store *s, const struct chord_record *r,
                             struct chord_frame_place place, struct err *e);
void chord_store_remove_entry(struct chord_store *s, struct chord_entry *entry);

#endif

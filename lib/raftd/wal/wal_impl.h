/*
 * wal_impl: the internals of the write-ahead log, for lib/raftd/wal only.
 *
 * The log has two positions.  The append position is where the next record will go.  wal_append()
 * and similar functions advance it, possibly into segments that do not exist yet.  The write
 * position is how far the files have been written, and wal_write() advances it to the append
 * position.  The buffer holds the bytes between the two.
 */
#ifndef SHOAL_RAFTD_WAL_WAL_IMPL_H
#define SHOAL_RAFTD_WAL_WAL_IMPL_H

#include <stdatomic.h>

#include "raftd/wal/record.h"
#include "raftd/wal/wal.h"

#define WAL_NAME_MAX  24 /* Enough for a name such as "0000000000000001.wal". */
#define WAL_LOCK_NAME "lock"
#define WAL_PAGE      ((size_t)4096)

/* A segment that holds records, or will hold them once the buffer is written. */
struct wal_segment {
	uint64_t number;
	uint64_t size;
	struct raft_point begin; /* Position of the log's last entry before this segment. */
	/* Highest index in this segment that has not been truncated, or 0 if there is none. */
	uint64_t last;
};

/*
 * A segment boundary in the buffer.  The bytes from offset `begin` on belong to segments[segment].
 */
struct wal_boundary {
	size_t begin;
	size_t segment;
	uint64_t sealed; /* Sequence number of the seal before this boundary. */
};

struct wal {
	const struct io *io;
	int dir;
	uint64_t cluster;
	uint64_t node;
	size_t segment_size;
	mode_t mode;
	bool must_exist;
	int lock_fd;

	/* State at the append position. */
	struct wal_chain chain;
	uint64_t first; /* Number of the first segment that is still needed. */
	uint64_t term, vote;
	struct raft_point base, last, snapshot;
	uint64_t fill; /* Offset of the append position in the last element of `segments`. */
	/* Sequence number of the last record that is neither a mark nor a seal. */
	uint64_t last_content_seq;
	/* The highest sequence number that any record shows to be durable. */
	uint64_t proven_durable;
	struct buf buf;
	struct wal_segment *segments;
	size_t n_segments, cap_segments;
	struct wal_boundary *boundaries;
	size_t n_boundaries, cap_boundaries;
	bool no_memory;

	/* State at the write position. */
	int fd;
	size_t live; /* Index in `segments` of the segment that is being written. */
	/*
	 * Number of the segment that is being written.  It is copied here because `segments` may be
	 * reallocated while a sync runs.
	 */
	uint64_t number;
	uint64_t at;      /* Offset of the write position in the segment that is being written. */
	uint64_t written; /* Sequence number of the last written record. */
	int next_fd;      /* -1 if the next segment has not been created. */
	uint64_t next_size, next_zeroed;

	/*
	 * wal_remove_obsolete_segment() deletes the segments numbered from `old` up to, but not
	 * including, `needed`.
	 */
	_Atomic uint64_t old, needed;

	_Atomic uint64_t durable;
	_Atomic int poison; /* The errno that poisoned the log, or 0. */
};

/* Returns the default size of the segment that follows a segment of `size` bytes. */
static inline uint64_t wal_next_segment_size(const struct wal *w, uint64_t size)
{
	return size < w->segment_size / WAL_SEGMENT_GROWTH ? size * WAL_SEGMENT_GROWTH
	                                                   : w->segment_size;
}

/* ---- segment.c */

void wal_segment_name(char name[WAL_NAME_MAX], uint64_t number);
bool wal_parse_segment_name(const char *name, uint64_t *ret);

/* Overwrites the byte range [from, to) of a file with zeros. */
int wal_write_zeros(const struct io *io, int fd, uint64_t from, uint64_t to, struct err *e);

/*
 * Creates or extends the next segment to at least `size` bytes, and zeroes up to `slice` bytes of
 * it.  Returns 1 if there is more to do, 0 if the segment is ready, or -1 on error.  On error,
 * *ret_final is true if a sync failed, which is fatal.
 */
int wal_build_next_segment(struct wal *w, uint64_t size, uint64_t slice, bool *ret_final,
                           struct err *e);

/* ---- open.c */

/* Allocates a log with no open files.  Free it with wal_abandon(). */
struct wal *wal_new(const struct wal_config *cfg, struct err *e);

/* ---- wal.c */

/* Appends a segment to w->segments.  Returns false if memory runs out. */
bool wal_add_segment(struct wal *w, struct wal_segment s);

/* Appends a segment to w->segments, and adds its header to the buffer. */
void wal_begin_segment(struct wal *w, struct wal_segment s);

/*
 * Update the index ranges of the segments after the log has been truncated to `last`, or reset to
 * start after `base`.
 */
void wal_segments_truncate(struct wal *w, struct raft_point last);
void wal_segments_reset(struct wal *w, struct raft_point base);

/* Creates the whole next segment at once, with at least `size` bytes. */
int wal_finish_next_segment(struct wal *w, uint64_t size, struct err *e);

/* ---- replay.c */

/* The entries collected while a log is read.  Must be zeroed initially. */
struct replay {
	struct raft_entry *entries; /* replay_finish() sets each entry's data.p. */
	size_t count, cap;
	struct buf bytes; /* The data of all entries, in order. */
};

/*
 * Apply a segment header or a record to the state in *w.  Return 0, or -1 with WAL_DAMAGED or
 * ENOMEM.
 */
int replay_segment_header(struct wal *w, const struct wal_header *h, uint64_t size, struct err *e);
int replay_record(struct replay *rp, struct wal *w, const struct wal_record *r, struct err *e);

/* Returns the term of the collected entry at `index`, or 0 if there is no such entry. */
uint64_t replay_term_at(const struct replay *rp, uint64_t index);

void replay_clear(struct replay *rp);
/* Moves the collected entries and a copy of `conf` into *ret, and leaves *rp empty. */
int replay_finish(struct replay *rp, struct span conf, struct wal_recovered *ret, struct err *e);
void replay_done(struct replay *rp);

/* ---- scan.c */

/* The result of reading and validating a log directory without changing it. */
struct wal_scan {
	uint64_t *numbers; /* Numbers of the segment files, in ascending order. */
	size_t count, cap;
	/*
	 * Numbers of the first segment that is needed, and of the last segment with a valid header.
	 */
	uint64_t first, newest;
	bool fresh;

	/* Contents and state of the newest segment. */
	struct buf file;
	struct wal_chain chain; /* The checksum chain after the last valid record. */
	size_t end;             /* Offset of the end of the last valid record. */
	size_t tail;            /* Length of the torn tail, from `end` to the last nonzero byte. */
	/* Offset of the first record that no later record shows to be durable. */
	size_t first_unproven;
	bool sealed;
	/* Sequence number of the last record that is neither a mark nor a seal. */
	uint64_t last_content_seq;
	uint64_t proven_durable;

	/* Length of the nonzero data in segments after the newest valid segment. */
	size_t stray_bytes;
	struct replay replay;
	/* The newest valid snapshot.  Its configuration is copied to `conf`. */
	struct snapfile_meta snapshot;
	struct buf conf;
	/* Position of the newest snapshot if it is damaged; otherwise the index is 0. */
	struct raft_point skipped_snapshot;
};

/* A location in the log, for reporting damage. */
struct wal_position {
	uint64_t segment;
	size_t offset;
	uint64_t index; /* Index of the next entry. */
};

/* Sets the error WAL_DAMAGED, with the location and the description `what`.  Returns -1. */
int wal_damaged_error(struct wal_position at, const char *what, struct err *e);

/*
 * Reads and replays all segments.  Returns -1 with WAL_DAMAGED at the first damage; *w and
 * v->replay then hold everything before it.
 */
int wal_scan_segments(struct wal_scan *v, struct wal *w, struct err *e);
void wal_scan_done(struct wal_scan *v);

/* Returns the length of the `n` bytes at `p` without their trailing zeros. */
size_t len_without_trailing_zeros(const char *p, size_t n);

/*
 * Reads a whole segment into `b`.  If ret_fd is not NULL, leaves the file open for writing and
 * stores its descriptor there.
 */
int wal_load_segment(struct wal *w, uint64_t number, struct buf *b, int *ret_fd, struct err *e);

/* ---- scan_snapshots.c */

/* Finds the newest valid snapshot, and records whether a newer, damaged snapshot was skipped. */
int wal_scan_snapshots(struct wal_scan *v, struct wal *w, struct buf *note, struct err *e);

/* Scans both the segments and the snapshots, and checks that they are consistent. */
int wal_scan_directory(struct wal_scan *v, struct wal *w, struct buf *note, struct err *e);

/* ---- recover.c */

/* Scans the directory, repairs or creates the log, and fills in *w and *ret. */
int wal_recover(struct wal *w, uint32_t salt, struct wal_recovered *ret, struct buf *note,
                struct err *e);

#endif

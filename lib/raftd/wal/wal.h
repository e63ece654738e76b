/*
 * wal: the write-ahead log, which stores a node's term, vote and entries in one directory.
 *
 * The caller passes the output of the Raft core to the log in the core's order.  Records are
 * numbered, and wal_sync() reports the highest number that is durable:
 *
 *	if (out->hard)
 *	        wal_set_hard_state(w, out->term, out->vote);
 *	if (out->reset)
 *	        wal_reset(w, out->base);        the snapshot file must be committed first
 *	if (out->truncate != 0)
 *	        wal_truncate(w, (struct raft_point){out->truncate - 1, term at that index});
 *	wal_append(w, out->append, out->append_count);
 *	wal_write(w, &written, &e);             a single pwrite for all of the above
 *	wal_sync(w, &durable, &e);              a single fdatasync
 *
 * The module starts no threads, and calls on the same log must not overlap, with two exceptions.
 * While wal_sync() runs, another thread may call the functions that only fill the buffer
 * (wal_set_hard_state, wal_append, wal_truncate, wal_reset).  wal_remove_obsolete_segment() may
 * run at any time until the log is closed.
 *
 * All disk access, including reads, goes through a struct io, so a simulator can keep the directory
 * in memory.  raftd-format(5) and record.h describe the format.
 *
 * The log gives these guarantees:
 *
 * - Everything that wal_sync() has reported survives kill -9 and a power loss.  Of later calls, a
 *   prefix survives.  This order includes the term and vote.
 * - A failed write or sync poisons the log, and every later call fails with EIO.  The process must
 *   exit, and the next process recovers from disk.
 * - A full disk is the exception, whether it shows when a segment is created or, on a copy-on-write
 *   file system, later.  After ENOSPC, EDQUOT or EFBIG from wal_write() or
 *   wal_prepare_next_segment(), the log is intact and the buffer can be written once there is
 *   space.  From a sync, these errors are fatal too.
 * - A torn tail, left by an unsynced write at a power loss, is truncated.  Damage to durable data
 *   is reported as an error instead.  Each record stores how far the log was durable when it was
 *   written, so an invalid record counts as damage if any later valid record shows that it was
 *   durable.  Without such a record, damage looks like a torn tail.  wal_write_durable_mark() and
 *   wal_close() write a record that covers the last records.
 *
 * Segments are files of up to segment_size bytes.  They are filled with zeros before use, so that a
 * sync need not write metadata.  A segment is never renamed or reused, and written bytes change
 * only when recovery truncates a torn tail.
 */
#ifndef SHOAL_RAFTD_WAL_WAL_H
#define SHOAL_RAFTD_WAL_WAL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "os/file.h"
#include "raftd/raft/entry.h"
#include "raftd/wal/snapfile.h"

#define WAL_SEGMENT_DEFAULT ((size_t)64 << 20)
#define WAL_SEGMENT_MIN     ((size_t)4 << 10)
#define WAL_SEGMENT_MAX     ((size_t)1 << 30)
/*
 * The first segment of a new log is at most WAL_SEGMENT_FIRST bytes, because the caller waits while
 * it is created.  Each further segment is at most WAL_SEGMENT_GROWTH times as large as the previous
 * segment, so that it can be prepared in time.
 */
#define WAL_SEGMENT_FIRST   ((size_t)4 << 20)
#define WAL_SEGMENT_GROWTH  4

/*
 * Minimum and maximum number of bytes of the next segment that a call of wal_prepare_next_segment()
 * writes.
 */
#define WAL_PREPARE_SLICE ((size_t)256 << 10)
#define WAL_PREPARE_MAX   ((size_t)8 << 20)

/* Error codes besides errno values. */
enum wal_error {
	/* Durable data is corrupt.  The message gives the file, offset and index. */
	WAL_DAMAGED = 1200,
	WAL_FOREIGN, /* The log belongs to another cluster or node.  The message gives both ids. */
	WAL_NEWER,   /* The log has a format or entries that this version does not know. */
	WAL_BUSY     /* Another process has locked the directory. */
};

struct wal;

struct wal_config {
	const struct io *io;
	/*
	 * Borrowed descriptor of a directory that holds only this log.  The directory itself must
	 * already be durable.
	 */
	int dir;
	uint64_t cluster;
	uint64_t node;
	/*
	 * A multiple of 4096 from WAL_SEGMENT_MIN to WAL_SEGMENT_MAX, or 0 for the default.  A
	 * record that does not fit gets a larger segment.
	 */
	size_t segment_size;
	mode_t mode; /* Permissions of new files. */
	/*
	 * Random checksum seed for a new log.  Records are valid only with their log's salt, so a
	 * client cannot forge a record inside an entry's data.
	 */
	uint32_t salt;
	/* Process id to write to the lock file as information for users, or 0 to write nothing. */
	uint64_t pid;
	/*
	 * Set if the log is known to have been created earlier.  A directory without a log then
	 * fails with WAL_DAMAGED.
	 */
	bool must_exist;
};

/* The state that recovery found on disk. */
struct wal_recovered {
	bool fresh; /* Set if there was no log and a new log was created. */
	uint64_t term;
	uint64_t vote; /* 0 if the node has not voted in `term`. */

	/*
	 * The newest valid snapshot; at.index is 0 if there is none.  This struct owns `conf`.  A
	 * newer but damaged snapshot is removed if the log has its entries, and otherwise causes
	 * WAL_DAMAGED.
	 */
	struct snapfile_meta snapshot;

	/*
	 * The position before entries[0], which is not after the snapshot, and the consecutive
	 * entries that follow it.  This struct owns the entries.  They may overlap the snapshot.
	 */
	struct raft_point base;
	struct raft_entry *entries;
	size_t count;

	uint64_t cut_bytes; /* Size of the torn tail that was removed. */
	/* Set if the log was emptied because it contradicted the snapshot or ended before it. */
	bool dropped;

	char *bytes; /* The memory that the spans point into. */
};

void wal_recovered_done(struct wal_recovered *r);

/*
 * Locks the directory, recovers the log and prepares it for appending.  Everything in *ret is
 * durable on return.  If `note` is not NULL, a line is appended to it for each recovery action.
 *
 * Returns NULL with WAL_DAMAGED, WAL_FOREIGN, WAL_NEWER, WAL_BUSY, EINVAL (invalid settings) or
 * another errno, and leaves *ret empty.  A log that is refused is not modified.
 *
 * If the entries have a higher term than the stored term, the higher term is used, without a vote.
 * If the log ends before the newest snapshot or has another term at its index, the log is emptied.
 * That happens after a crash between installing a snapshot and wal_reset().
 */
struct wal *wal_open(const struct wal_config *cfg, struct wal_recovered *ret, struct buf *note,
                     struct err *e);

/* The result of checking a log. */
struct wal_report {
	bool fresh; /* Set if the directory has no log. */
	uint64_t term, vote;
	struct raft_point base, last, snapshot;
	uint64_t segments;
	uint64_t torn_bytes; /* Size of the torn tail that wal_open() would remove. */
};

/*
 * Reads and checks a whole log as wal_open() does, without changing anything.  The caller must have
 * locked the directory.  Returns 0, or -1 with WAL_DAMAGED, WAL_FOREIGN, WAL_NEWER or an errno.
 */
int wal_check(const struct wal_config *cfg, struct wal_report *ret, struct buf *note,
              struct err *e);

/*
 * Reads the cluster and node ids from the newest segment with a valid header, ignoring the ids in
 * `cfg`.  Returns 1 on success, 0 if no segment has a valid header, or -1 with WAL_NEWER or an
 * errno.
 */
int wal_read_owner(const struct wal_config *cfg, uint64_t *ret_cluster, uint64_t *ret_node,
                   struct err *e);

/*
 * Reads as much as possible of a log that wal_open() refuses, without changing anything: the newest
 * valid snapshot and the consecutive entries after it, up to the first damage.  The vote is not
 * recovered, so a node must not use the result to continue in a cluster with other members.  If
 * `note` is not NULL, a line is appended to it for each damage found.  The caller must have locked
 * the directory.
 *
 * Returns 0 if the whole log is valid, or 1 if it is damaged.  Returns -1 and leaves *ret empty on
 * WAL_DAMAGED (nothing is readable), WAL_FOREIGN, WAL_NEWER or an errno.
 */
int wal_salvage(const struct wal_config *cfg, struct wal_recovered *ret, struct buf *note,
                struct err *e);

/*
 * Closes the log, which may be NULL, and removes obsolete segments.  If the log is not poisoned and
 * its buffer is empty, calls wal_write_durable_mark() first.  Unwritten or unsynced data may be
 * lost.
 */
void wal_close(struct wal *w);

/* Closes the log without writing anything more, as a crash would.  `w` may be NULL. */
void wal_abandon(struct wal *w);

/*
 * The next four functions only add records to the buffer, and cannot fail.  If memory runs out, the
 * next wal_write() fails with ENOMEM and poisons the log.
 */

/*
 * Records the term and the vote (0 for no vote).  Asserts that the term does not decrease and that
 * a vote does not change within its term.
 */
void wal_set_hard_state(struct wal *w, uint64_t term, uint64_t vote);

/*
 * Appends `n` entries.  Asserts that they directly follow the log's last entry and are within the
 * size limit.
 */
void wal_append(struct wal *w, const struct raft_entry *entries, size_t n);

/* Removes all entries after the position `last`.  Asserts that `last` is not beyond wal_last(). */
void wal_truncate(struct wal *w, struct raft_point last);

/*
 * Empties the log, which continues after `base`.  That must be the position of a committed
 * snapshot.
 */
void wal_reset(struct wal *w, struct raft_point base);

/* Returns the position of the log's last entry, including entries that are still in the buffer. */
struct raft_point wal_last(const struct wal *w);

/*
 * Writes the buffer, with one pwrite per segment that it spans.  Moving to the next segment costs
 * an fdatasync, and also the creation of that segment unless wal_prepare_next_segment() has done
 * it.  *ret_written is the sequence number of the last record, which wal_sync() reports once it is
 * durable.
 */
int wal_write(struct wal *w, uint64_t *ret_written, struct err *e);

/*
 * Makes the written records durable.  *ret_durable is the sequence number that the last wal_write()
 * reported.
 */
int wal_sync(struct wal *w, uint64_t *ret_durable, struct err *e);

/* Calls wal_write() and then wal_sync(). */
int wal_write_and_sync(struct wal *w, struct err *e);

/*
 * Writes and syncs a mark record that shows all earlier records to be durable, unless such a record
 * exists.  This lets recovery distinguish damage from a torn tail.  It is cheap and meant for idle
 * periods.  Fails like wal_write() and wal_sync().
 */
int wal_write_durable_mark(struct wal *w, struct err *e);

/*
 * Preallocates part of the next segment, so that wal_write() does not have to create it.  Call it
 * after each write.  Most calls do nothing; the work is paced to finish when the current segment is
 * half full, so that few writes are delayed.
 *
 * Returns 1 if there is more to do, 0 if the segment is ready, or -1 on error.  A failure to create
 * the segment, including ENOSPC, EDQUOT and EFBIG, is not fatal, but a failed sync is.
 */
int wal_prepare_next_segment(struct wal *w, struct err *e);

/*
 * Releases the segments that hold no entries after `index`, because the committed `snapshot`
 * replaces them.  The current segment is always kept.  Fails with EINVAL if `index` is beyond the
 * snapshot.  The new start of the log is recorded durably, which also syncs everything in the
 * buffer.  wal_remove_obsolete_segment() deletes the files later.
 */
int wal_compact(struct wal *w, struct raft_point snapshot, uint64_t index, struct err *e);

/*
 * Deletes one segment that wal_compact() has released, if there is any.  Deleting can take as long
 * as a write, so this function may run on another thread, concurrently with all other calls.  The
 * next wal_open() deletes any segments that remain.
 */
int wal_remove_obsolete_segment(struct wal *w, struct err *e);
bool wal_has_obsolete_segments(const struct wal *w);

struct wal_stat {
	struct raft_point base; /* The position before the first entry on disk. */
	struct raft_point last;
	/* The snapshot from recovery or from the last wal_reset() or wal_compact(). */
	struct raft_point snapshot;
	uint64_t first_segment;
	uint64_t segment; /* Number of the segment that is being written. */
	uint64_t bytes;   /* Size of all segments, including preallocated space. */
	uint64_t used;    /* Bytes used in the segment that is being written. */
	uint64_t written; /* Sequence number of the last record written by wal_write(). */
	uint64_t durable;
	bool prepared; /* Set if the next segment is ready. */
	bool poisoned;
};

void wal_stat(const struct wal *w, struct wal_stat *ret);

#endif

/*
 * snapfile: stores snapshots of the state machine as files in the log directory.
 *
 * A snapshot is a byte stream with a header.  The header holds the log position that the snapshot
 * represents, the cluster clock at that position, the stream's size and checksum, and `conf`, in
 * which the caller stores the members.  A snapshot is written to a temporary file, which is synced
 * and renamed before the directory is synced.  A file with a snapshot's name is therefore complete
 * and durable.
 *
 * A BLAKE2b-256 hash covers the whole stream and is checked when the snapshot is committed.  Each
 * block of SNAPFILE_BLOCK bytes also has a CRC32C, seeded with the snapshot's position and the
 * block number, so every read detects damage in its block.
 *
 * The position and `sum` identify a snapshot.  `sum` is the first 8 bytes of the hash, read as a
 * little-endian number.  Equal states must produce equal bytes.
 *
 * All I/O goes through the struct io in struct snapfile_place.  A reader or writer is not
 * thread-safe, but different readers and writers share nothing and may run on different threads.
 */
#ifndef SHOAL_RAFTD_WAL_SNAPFILE_H
#define SHOAL_RAFTD_WAL_SNAPFILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/span.h"
#include "os/file.h"
#include "raftd/raft/entry.h"

#define SNAPFILE_BLOCK    ((size_t)64 << 10)
#define SNAPFILE_CONF_MAX 3968u
#define SNAPFILE_SIZE_MAX ((uint64_t)1 << 46)

/* The directory of the snapshots. */
struct snapfile_place {
	const struct io *io;
	int dir; /* Borrowed directory descriptor. */
	uint64_t cluster;
	mode_t mode;
};

struct snapfile_meta {
	struct raft_point at;
	uint64_t clock_ns;
	uint64_t size; /* Length of the stream. */
	uint64_t sum;
	unsigned char hash[HASH_BLAKE2B_LEN]; /* Hash of the whole stream. */
	struct span conf;                     /* At most SNAPFILE_CONF_MAX bytes. */
};

struct snapfile_writer;
struct snapfile;

/*
 * Starts writing a snapshot of this node's own state.  Copies `at`, `clock_ns` and `conf` from
 * *meta.  An unfinished file for the same position is discarded.  Returns NULL on error.
 */
struct snapfile_writer *snapfile_begin(const struct snapfile_place *place,
                                       const struct snapfile_meta *meta, struct err *e);

/*
 * Starts or resumes writing a snapshot that is received from another node.  Copies all of *meta
 * except `hash`.  If an earlier process left a partial file of exactly this snapshot, it is read
 * once, and snapfile_bytes_received() returns the number of valid bytes.  A partial file of another
 * snapshot at the same position is discarded.  Returns NULL with EFBIG, EINVAL or another errno.
 */
struct snapfile_writer *snapfile_receive(const struct snapfile_place *place,
                                         const struct snapfile_meta *meta, struct err *e);

/* Returns the number of bytes so far, which is the offset at which the next bytes are expected. */
uint64_t snapfile_bytes_received(const struct snapfile_writer *s);

/*
 * Writes `n` bytes of the stream at offset `at`.  Bytes that are already present are skipped, so a
 * chunk may arrive twice.  Only complete blocks are written to the file.  Fails with ERANGE, and
 * changes nothing, if the write would leave a gap, and with EFBIG if it exceeds the snapshot's
 * size.  After any other failure, the writer is unusable and fails with EIO.
 */
int snapfile_write(struct snapfile_writer *s, uint64_t at, const void *p, size_t n, struct err *e);

/*
 * Makes the written bytes durable.  *ret_durable is the number of bytes that snapfile_receive()
 * would find after a power loss: all complete blocks, or the whole stream once its last byte is
 * written.
 */
int snapfile_sync(struct snapfile_writer *s, uint64_t *ret_durable, struct err *e);

/*
 * Turns the complete stream into a snapshot.  A received stream with the wrong size or checksum is
 * deleted, and the call fails with EBADMSG.  If `ret` is not NULL, it receives the metadata, and
 * ret->conf stays valid as long as the writer.  After a failure there is no snapshot of that name,
 * unless only the final sync of the directory failed.
 */
int snapfile_commit(struct snapfile_writer *s, struct snapfile_meta *ret, struct err *e);

/*
 * Closes the writer, which may be NULL.  An uncommitted file is deleted, unless it is a partly
 * received snapshot and `keep` is true, so that it can be resumed later.
 */
void snapfile_writer_close(struct snapfile_writer *s, bool keep);

/*
 * Opens a committed snapshot and checks the CRC of its header.  ret_meta->conf is valid until
 * snapfile_close().  The snapshot stays readable even if its file is deleted.  Returns NULL with
 * ENOENT, EBADMSG (damaged), EPROTONOSUPPORT (newer format), EXDEV (another cluster) or another
 * errno.
 */
struct snapfile *snapfile_open(const struct snapfile_place *place, struct raft_point at,
                               struct snapfile_meta *ret_meta, struct err *e);
void snapfile_close(struct snapfile *s);

/*
 * Reads up to `n` bytes at offset `at`.  Returns the number of bytes, which is less than `n` only
 * at the end, or -1 with EBADMSG for a damaged block or with another errno.  Reads whole blocks and
 * caches the last block.
 */
ssize_t snapfile_read(struct snapfile *s, uint64_t at, void *p, size_t n, struct err *e);

/* Verifies the CRC of every block.  Returns 0, or -1 with EBADMSG or another errno. */
int snapfile_check(struct snapfile *s, struct err *e);

/*
 * Lists the positions of the committed snapshots from their file names, newest first, and stores at
 * most `max` of them.  Returns the total number, or -1 on error.
 */
ssize_t snapfile_list(const struct snapfile_place *place, struct raft_point *ret, size_t max,
                      struct err *e);

/*
 * Deletes all snapshots except the newest `keep` (at least 1) and any with an index of `in_use` or
 * more.  `in_use` is 0 if no snapshot is in use.  Also deletes unfinished files that are not newer
 * than the newest snapshot; their writers then fail to commit.
 */
int snapfile_purge(const struct snapfile_place *place, size_t keep, uint64_t in_use, struct err *e);

/*
 * Cleans up the directory at startup; called by wal_open().  Deletes unfinished files, except
 * partly received snapshots that are newer than all snapshots.  Also deletes the damaged snapshots
 * after index `newest`, the newest valid snapshot.  Otherwise snapfile_purge() would keep a damaged
 * snapshot as the newest and delete the next valid snapshot.
 */
int snapfile_remove_leftovers(const struct snapfile_place *place, uint64_t newest, struct err *e);

#endif

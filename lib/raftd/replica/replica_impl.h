/* replica_impl: the structures and functions that the files of the replica share. */
#ifndef SHOAL_RAFTD_REPLICA_REPLICA_IMPL_H
#define SHOAL_RAFTD_REPLICA_REPLICA_IMPL_H

#include "raftd/replica/replica.h"
#include "raftd/wal/snapfile.h"

/*
 * A request to compact the log up to `index`, which the snapshot `by` covers.  The index is 0 if
 * there is nothing to compact.
 */
struct replica_compact {
	uint64_t index;
	struct raft_point by;
};

struct replica_log {
	bool busy;
	struct buf held; /* Writes that the core has issued while a job is running. */
	/* The core's number for the last write that was added to the log's buffer. */
	uint64_t submitted;
	uint64_t job; /* Writes up to this number are durable when the current job ends. */
	struct replica_compact compact, job_compact;
};

/* A received snapshot chunk that is waiting to be written. */
struct replica_chunk {
	struct raft_snapshot of;
	uint64_t offset;
	char *data;
	size_t len;
};

/*
 * Jobs of the snapshot queue: delete a log segment that a snapshot has made obsolete, write a piece
 * of a local snapshot, or store a received chunk.
 */
enum replica_snap_job { SNAP_NONE, SNAP_REMOVE, SNAP_TAKE, SNAP_CHUNK };

struct replica_snap {
	enum replica_snap_job job;  /* The job in progress. */
	struct raft_snapshot of;    /* The snapshot that the job works on. */
	struct raft_snapshot taken; /* The local snapshot that is being taken. */
	bool complete;              /* Set if this job completes the snapshot. */
	bool given_up; /* Set if the job failed in a harmless way and can be retried. */
	/*
	 * Index of the snapshot that was being sent when the job began, which snapfile_purge() must
	 * keep.
	 */
	uint64_t in_use;

	/* State for taking a local snapshot. */
	struct kv_snapshot *from;
	struct snapfile_writer *local_writer;
	struct buf piece;
	uint64_t at;
	uint64_t not_before; /* After a failed snapshot, the earliest time for the next attempt. */

	/* State for receiving a snapshot.  The current job writes chunks[0]. */
	struct snapfile_writer *receiver;
	struct replica_chunk chunks[REPLICA_CHUNKS_MAX];
	size_t chunk_count;
	struct raft_point receives; /* Log position of the snapshot that is being received. */
	uint64_t receives_sum;
	/*
	 * An incoming snapshot of which a chunk could not be stored.  The index is 0 if there is
	 * none.
	 */
	struct raft_point dropped;
	uint64_t stored;
	struct kv_restore *restore;

	/* State for sending a snapshot. */
	struct snapfile *reader;
	struct raft_point read_at;
	uint64_t read_sum;
	struct buf send_buf;
	/* A local snapshot that has become unreadable.  The index is 0 if there is none. */
	struct raft_point lost;
	/* Set if a new snapshot must be taken to replace the lost snapshot. */
	bool needs_replacement;
};

struct replica {
	struct replica_config cfg;
	struct snapfile_place place;
	struct raft *raft;
	struct wal *wal;
	struct kv *kv;
	struct kv_output out;
	struct raft_message_storage room;
	struct buf bytes; /* Buffer for encoding an outgoing message. */
	uint64_t applied;
	uint64_t commit; /* Entries up to this index may be applied. */
	/* False while a single-node cluster applies the log that it started with. */
	bool may_pause;
	uint64_t snapshot_index; /* Index of the newest snapshot on disk. */
	uint64_t since_bytes;    /* Entry data applied since the last snapshot. */
	uint64_t now;
	struct raft_read *reads; /* Granted reads that are waiting for their index to be applied. */
	size_t read_count, read_cap;
	bool has_caught_up;  /* See replica_has_caught_up(). */
	bool is_catching_up; /* Set while the read of request_catch_up_read() is pending. */
	struct replica_log log;
	struct replica_snap snap;
};

/*
 * Passes an event to the core, and carries out the resulting writes, messages, commits and reads.
 */
int replica_step_core(struct replica *r, const struct raft_event *event, struct replica_result *ret,
                      struct err *e);

/* ---- replica_log.c */
int replica_log_submit(struct replica *r, const struct raft_output *out, struct err *e);
bool replica_log_begin(struct replica *r);
int replica_log_write(struct replica *r, struct err *e);
int replica_log_sync(struct replica *r, struct err *e);
int replica_log_end(struct replica *r, struct err *e);

/* ---- replica_snap.c */
bool replica_snap_begin(struct replica *r);
int replica_snap_write(struct replica *r, struct err *e);
int replica_snap_sync(struct replica *r, struct err *e);
int replica_snap_end(struct replica *r, struct err *e);
void replica_snap_done(struct replica *r);
/* Copies a received snapshot chunk into the queue for the disk. */
int replica_snap_queue_chunk(struct replica *r, const struct raft_message *m, struct err *e);
/*
 * Reads the data for an outgoing snapshot chunk into the message.  Returns false if the snapshot
 * cannot be read.
 */
bool replica_snap_fill_chunk(struct replica *r, struct raft_message *m);

/*
 * Loads the snapshot file at position `at` into a store that has no watches.  Does nothing if the
 * index is 0.
 */
int replica_snap_restore(const struct snapfile_place *place, struct raft_point at, struct kv *kv,
                         struct err *e);

#endif

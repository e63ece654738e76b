/*
 * replica: combines the Raft core, the log on disk, the snapshots and the state machine of a node.
 *
 * The replica implements the caller's loop of raftd/raft/raft.h, so that the daemon and the
 * simulator run the same code.  It has no thread or clock, and blocks on the disk only where
 * documented.  The caller passes events to replica_step(), receives the results through hooks, and
 * runs the disk work on a thread of its choice.
 *
 * Disk work has two independent queues.  The log queue handles the core's writes and compaction.
 * The snapshot queue writes local snapshots in pieces and stores the chunks of received snapshots.
 * Each queue runs one job at a time:
 *
 *	if (replica_work_begin(r, queue)) {                  on the thread that runs the steps
 *	        bad = replica_work_write(r, queue, &e) < 0 ||    on any thread; may block
 *	              replica_work_sync(r, queue, &e) < 0;       on any thread; may block
 *	        replica_work_end(r, queue, now, &e);         on the thread that runs the steps
 *	}
 *
 * Steps may continue while a job runs.  If replica_work_write() fails with ENOSPC, EDQUOT or EFBIG,
 * nothing is lost, and it can be called again when there is space.  Meanwhile the core notices that
 * the disk is stalled, and a leader steps down.  Any other failure of a job or step is fatal: the
 * process must exit without another step, and the next process recovers.  A failed sync is never
 * retried.
 *
 * Entries are applied in the step that learns that they are committed.  If the `pause` hook reports
 * that this is taking too long, the remaining entries wait for replica_process_backlog().  Memory
 * use is bounded by the core's limits, the log since the last snapshot, and the size of the state.
 */
#ifndef SHOAL_RAFTD_REPLICA_REPLICA_H
#define SHOAL_RAFTD_REPLICA_REPLICA_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "os/file.h"
#include "raftd/kv/kv.h"
#include "raftd/raft/raft.h"
#include "raftd/wal/wal.h"

/*
 * Maximum number of received snapshot chunks that wait for the disk.  Further chunks are dropped,
 * and the leader sends them again later.
 */
#define REPLICA_CHUNKS_MAX 64

struct replica;

/*
 * Callbacks that deliver the results of a step.  A hook must not call any function of the replica
 * except replica_kv() and replica_raft().
 */
struct replica_hooks {
	void *ctx;
	/*
	 * Sends a message at once.  `bytes` is its encoding (raftd/raft/message.h), valid only
	 * during the call.
	 */
	void (*send)(void *ctx, const struct raft_message *m, struct span bytes);
	/*
	 * Called after an entry has been applied.  The proposer recognizes its entry by index and
	 * term.  out->result is empty for an entry without a command.
	 */
	void (*applied)(void *ctx, const struct raft_entry *entry, const struct kv_output *out);
	/*
	 * Completes a RAFT_REQUEST_READ.  If `granted` is true, the state may be read now.
	 * Otherwise the caller should retry.
	 */
	void (*read)(void *ctx, uint64_t context, bool granted);
	/*
	 * Called after a snapshot has replaced the state.  out->due lists the watches that this
	 * triggered.
	 */
	void (*installed)(void *ctx, struct raft_point at, const struct kv_output *out);
	/*
	 * Returns true if the replica should stop applying committed entries for now.  It is called
	 * periodically between entries.  If it is NULL, the replica never pauses; otherwise the
	 * state machine also defers work (kv_enable_deferred_work()).  A single-node cluster does
	 * not pause until it has applied the log that it started with, because it serves clients at
	 * once.
	 */
	bool (*pause)(void *ctx);
	/* Called for each step of the core, before its output is processed; NULL: not needed. */
	void (*stepped)(void *ctx, const struct raft_event *event, const struct raft_output *out);
};

struct replica_config {
	struct raft_config raft; /* raft.cluster and raft.self also identify the log on disk. */
	struct wal_config wal;   /* wal.cluster and wal.node are copied from `raft`. */
	/* The members of a new cluster, or NULL.  Only used if the directory is empty. */
	const struct raft_conf *boot;
	/* Set if the directory may be an old copy; see raft_start.may_have_lost_data. */
	bool may_have_lost_data;
	/* Take a snapshot after this many applied entries (0 selects 100000). */
	uint64_t snapshot_entries;
	/*
	 * Also take a snapshot after this much applied data, or sooner if the state is small (0
	 * selects 64 MiB).
	 */
	uint64_t snapshot_bytes;
	uint32_t piece_bytes; /* Bytes of a snapshot that one job writes (0 selects 256 KiB). */
	struct replica_hooks hooks;
};

/*
 * Opens a replica, which reads the snapshot and the whole log.  If `note` is not NULL, a line is
 * appended to it for each recovery action.  Returns NULL with an error of wal_open(), with EBADMSG
 * if the state cannot be loaded, or with ENOMEM.
 */
struct replica *replica_open(const struct replica_config *cfg, uint64_t now, struct buf *note,
                             struct err *e);

/* Closes the replica, which may be NULL.  No job may be running.  Unsynced data may be lost. */
void replica_close(struct replica *r);

/* The core's immediate result for an event; the fields are those of struct raft_output. */
struct replica_result {
	enum raft_status status;
	struct raft_point first;
	const char *why;
	enum raft_drop drop;
};

/*
 * Processes an event from the caller: a tick, proposal, read request, membership change, leadership
 * transfer or unreachable peer.  The replica generates the disk events itself.  The read context
 * UINT64_MAX is reserved.
 */
int replica_step(struct replica *r, const struct raft_event *event, struct replica_result *ret,
                 struct err *e);

/* Returns true if replica_process_backlog() has work to do. */
bool replica_has_backlog(const struct replica *r);
/*
 * Applies committed entries until none remain or the `pause` hook returns true, and then does part
 * of the state machine's deferred work.
 */
int replica_process_backlog(struct replica *r, struct err *e);

/*
 * Decodes and processes a message from another node.  An undecodable message is not an error, but
 * sets ret->drop to RAFT_DROP_INVALID.
 */
int replica_receive(struct replica *r, uint64_t now, struct span bytes, struct replica_result *ret,
                    struct err *e);

/* Returns the time at which the next RAFT_TICK is due, or UINT64_MAX if no tick is needed. */
uint64_t replica_deadline(const struct replica *r);

const struct raft *replica_raft(const struct replica *r);

/* Returns the state machine, which reflects all entries applied so far. */
struct kv *replica_kv(struct replica *r);

/*
 * Returns true if the state has been current at some moment since replica_open().  Until then, the
 * state may be empty, or older than the state that this node served before it restarted.
 */
bool replica_has_caught_up(const struct replica *r);

enum replica_queue { REPLICA_LOG, REPLICA_SNAPSHOT, REPLICA_QUEUES };

/*
 * Starts the next job of the queue.  Returns false if there is no work, or a job is already
 * running.
 */
bool replica_work_begin(struct replica *r, enum replica_queue queue);
int replica_work_write(struct replica *r, enum replica_queue queue, struct err *e);
int replica_work_sync(struct replica *r, enum replica_queue queue, struct err *e);
/* Finishes the job.  Call it after replica_work_write() and replica_work_sync() have succeeded. */
int replica_work_end(struct replica *r, enum replica_queue queue, uint64_t now, struct err *e);

#endif

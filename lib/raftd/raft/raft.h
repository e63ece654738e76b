/*
 * raft: the Raft algorithm for one node, as a function from input events to outputs.
 *
 * Pure.  The core has no I/O, clock, thread or source of randomness, so the same settings, initial
 * state and events always give the same outputs.  "The Raft paper" in these files is Ongaro and
 * Ousterhout, "In Search of an Understandable Consensus Algorithm" (extended version).  "The
 * thesis" is Ongaro, "Consensus: Bridging Theory and Practice".  raft.c lists which file implements
 * which section.
 *
 * The caller runs this loop:
 *
 * 1. Call raft_step() with an event.  If it fails, the node must stop.
 * 2. If out.write is not 0, pass the term, vote, reset, truncation and new entries to the
 *    write-ahead log, in that order.  Once they are synced, send the event RAFT_DURABLE with the
 *    number out.write.
 * 3. Send out.messages at once, without waiting for the disk.
 * 4. Apply the entries up to out.commit in order.  raft_entry() returns them.
 * 5. Reply to clients according to out.reads and out.status.
 * 6. Wait for the next event, or until raft_deadline() and then send RAFT_TICK.
 *
 * The core holds back messages that depend on the disk, so its output can always be sent at once.
 * A leader sends entries before they are on its own disk (thesis, 10.2.1).  A vote or an
 * acknowledgement is sent only after it is durable, and the leader counts itself toward a quorum
 * only for durable entries.  Writes are numbered in the order of output, and RAFT_DURABLE with the
 * number n means that all writes up to n are on disk.  Numbers are never reused, so a late report
 * cannot confirm an entry that has been overwritten since.
 *
 * Messages may be lost, duplicated, reordered and delayed without limit.  No function blocks.
 * Memory use is bounded by the settings and by the amount of log that the caller accumulates
 * between snapshots.  If memory runs out, raft_step() fails and the node stops.
 *
 * For election_ns after it starts, a node votes for no candidate except the target of a leadership
 * transfer, because it may have heard from a leader just before it stopped.  RAFT_DISCONNECTED can
 * end that time early.
 *
 * Times are in nanoseconds on a monotonic clock that also runs while the machine sleeps
 * (CLOCK_BOOTTIME).  An event with an earlier time than the previous event is treated as
 * simultaneous with that event.
 *
 * An index and a term would not identify a write.  A node with a slow disk may receive an entry,
 * have it overwritten by a second leader, and receive it again from a third leader.  When the first
 * write completes, the node could mistake it for the third, and acknowledge an entry that a crash
 * could still lose.
 */
#ifndef SHOAL_RAFTD_RAFT_RAFT_H
#define SHOAL_RAFTD_RAFT_RAFT_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/span.h"
#include "raftd/raft/conf.h"
#include "raftd/raft/entry.h"
#include "raftd/raft/message.h"

struct raft;

/* Settings of the core.  Where a comment gives a default, the value 0 selects that default. */
struct raft_config {
	uint64_t cluster; /* Ids of the cluster and of this node; both are random and never 0. */
	uint64_t self;
	uint64_t seed;         /* Random seed for the election timeouts. */
	uint64_t heartbeat_ns; /* Interval between heartbeats (default 50 ms). */
	/*
	 * Minimum election timeout (default 300 ms).  Each timeout is drawn at random between this
	 * value and twice this value.
	 */
	uint64_t election_ns;
	/*
	 * A leader steps down if a write stays unsynced for longer than this (default 2 *
	 * election_ns).
	 */
	uint64_t stall_ns;
	uint32_t message_entries; /* Maximum number of entries in a message (default 1024). */
	/* Maximum entry data in a message (default 1 MiB).  A single larger entry is still sent. */
	uint32_t message_bytes;
	uint32_t inflight;       /* Maximum unacknowledged messages per peer (default 256). */
	uint64_t inflight_bytes; /* Maximum unacknowledged entry data per peer (default 16 MiB). */
	/*
	 * Proposals are refused if the uncommitted entries would exceed this size (default 64 MiB).
	 */
	uint64_t uncommitted_bytes;
	uint32_t reads; /* Maximum number of reads that wait for confirmation (default 65536). */
	uint32_t chunk_bytes; /* Bytes of a snapshot per message (default 64 KiB). */
	/* Number of entries before a snapshot that compaction keeps (default 10000). */
	uint64_t trailing;
	/*
	 * Replaces `trailing` while a follower is slow or is receiving a snapshot (default 10 *
	 * trailing).
	 */
	uint64_t trailing_max;
	/*
	 * Maximum data in the entries that compaction keeps (default 64 MiB).  The limit is 10
	 * times as high for a slow follower.
	 */
	uint64_t trailing_bytes;
};

/* Describes a snapshot on this node's disk. */
struct raft_snapshot {
	struct raft_point point;
	uint64_t clock_ns;
	uint64_t size; /* Size in bytes. */
	/*
	 * Checksum that distinguishes two snapshots of the same log position.  Equal states have
	 * equal checksums.
	 */
	uint64_t sum;
	struct raft_conf conf;
};

/* The state that was recovered from disk, from which a node starts. */
struct raft_start {
	uint64_t now;
	uint64_t term;
	uint64_t vote; /* The candidate that this node voted for in `term`, or 0. */
	const struct raft_snapshot *snapshot; /* NULL if there is no snapshot. */
	/* Log position just before entries[0].  It must not be after the snapshot. */
	struct raft_point base;
	const struct raft_entry *entries; /* raft_new() copies the entries. */
	size_t count;
	/*
	 * Set if the disk may lack data that the node has acknowledged, for example because the
	 * directory is a copy.  The node then neither votes nor accepts entries until it has
	 * learned what it may have lost; see recovery.c.
	 */
	bool may_have_lost_data;
};

enum raft_event_type {
	RAFT_TICK = 1,
	RAFT_RECEIVE, /* `message` has arrived from another node. */
	/*
	 * Append `count` commands from `data` as one entry each.  Either all of them are accepted
	 * or none is.
	 */
	RAFT_PROPOSE,
	/*
	 * Start a linearizable read, identified by `context`.  The result appears in out.reads of
	 * this or a later step.
	 */
	RAFT_REQUEST_READ,
	RAFT_CHANGE, /* Apply the `count` membership changes in `changes`. */
	/* Transfer leadership to `node`, or to the voter with the longest log if `node` is 0. */
	RAFT_TRANSFER,
	RAFT_DURABLE, /* All writes up to the number `write` are on disk. */
	/* The caller has taken `snapshot` of applied entries, and has made it durable. */
	RAFT_SNAPSHOT_TAKEN,
	/*
	 * The snapshot at snapshot->point has become unreadable, or the data received for it was
	 * invalid.  If it is this node's newest snapshot, the caller must take another, at the same
	 * index if nothing has been applied since.  Until then, members that need the snapshot
	 * cannot catch up, which also blocks nodes that need their votes.
	 */
	RAFT_SNAPSHOT_LOST,
	/*
	 * The first `offset` bytes of an incoming snapshot, identified by its point, sum and size,
	 * are durable.  After a restart, or with the first chunk, the caller may also report bytes
	 * that an earlier process received.  The transfer then resumes after them.
	 */
	RAFT_CHUNK_STORED,
	/* The received `snapshot` is complete, durable and loaded into the state machine. */
	RAFT_INSTALLED,
	RAFT_UNREACHABLE, /* The most recent messages to `node` may have been lost. */
	/*
	 * Another node knows that this node once had a longer log.  Has the same effect as
	 * raft_start.may_have_lost_data.
	 */
	RAFT_DATA_LOST,
	/*
	 * The connection on which `node` sends to us has closed, so its process may have died.
	 * Implies RAFT_UNREACHABLE.  If `node` is the leader, an election starts early; see
	 * failover.c.  A false report is safe.
	 */
	RAFT_DISCONNECTED,
};

struct raft_event {
	enum raft_event_type type;
	uint64_t now;
	const struct raft_message *message;
	const struct span *data;
	const struct raft_change *changes;
	size_t count;
	uint64_t context;
	uint64_t node;
	uint64_t write;
	const struct raft_snapshot *snapshot;
	uint64_t offset;
};

/* The result of the events RAFT_PROPOSE, RAFT_REQUEST_READ, RAFT_CHANGE and RAFT_TRANSFER. */
enum raft_status {
	RAFT_OK, /* Accepted.  The result of a read appears in raft_output.reads. */
	/*
	 * This node is not the leader, and nothing was done.  raft_get_view() reports the leader if
	 * it is known.
	 */
	RAFT_NOT_LEADER,
	RAFT_BUSY,         /* A limit has been reached; retry later. */
	RAFT_TRANSFERRING, /* Refused because leadership is being transferred. */
	/*
	 * The leader has not yet committed an entry of its own term, or another membership change
	 * is in progress.
	 */
	RAFT_NOT_YET,
	RAFT_BEHIND, /* The learner to be promoted has not caught up. */
	RAFT_INVALID /* The request can never succeed; out.why gives the reason. */
};

struct raft_read {
	uint64_t context;
	/*
	 * False if there is no leader or the leader changed.  The caller should then retry the
	 * read.
	 */
	bool granted;
	uint64_t index; /* The read may be served once this index has been applied. */
};

/* The reason why a received message was dropped, for counters and logs. */
enum raft_drop {
	RAFT_NOT_DROPPED,
	RAFT_DROP_CLUSTER, /* The message belongs to another cluster. */
	RAFT_DROP_ADDRESS, /* The message is for another node, or claims to be from this node. */
	RAFT_DROP_STALE,   /* The message is from an old term, or is a reply to no open request. */
	RAFT_DROP_STICKY,  /* A vote request arrived while the current leader is still alive. */
	RAFT_DROP_INVALID, /* The message is inconsistent. */
	/* This node ignores the message because it may have lost entries that it acknowledged. */
	RAFT_DROP_RECOVERING
};

/* The actions that the caller must carry out after a step.  Valid until the next step. */
struct raft_output {
	/*
	 * Number of the write that the following fields describe, or 0 if there is nothing to
	 * write.  The caller must write the parts in the order of the fields.
	 */
	uint64_t write;
	bool hard; /* If set, write `term` and `vote` (the hard state). */
	uint64_t term;
	uint64_t vote;
	bool reset; /* If set, discard the whole log; it now starts after `base`. */
	struct raft_point base;
	uint64_t truncate; /* If not 0, remove the entries from this index on. */
	const struct raft_entry *append;
	size_t append_count;

	/*
	 * Messages to send.  In a RAFT_SNAPSHOT message, data.p is NULL.  The caller must fill in
	 * data.len bytes, read at `offset` from the snapshot that `prev` and `sum` identify.
	 */
	const struct raft_message *messages;
	size_t message_count;

	uint64_t commit; /* Entries up to this index may be applied.  It never decreases. */

	const struct raft_read *reads;
	size_t read_count;

	enum raft_status status;
	/* After RAFT_PROPOSE or RAFT_CHANGE, the log position of the first new entry. */
	struct raft_point first;
	const char *why; /* The reason for the status RAFT_INVALID. */
	/* After RAFT_RECEIVE, the reason why the message was dropped, if it was. */
	enum raft_drop drop;

	/*
	 * If not NULL, a received snapshot chunk; this points to the event's own message.  The
	 * caller stores the data at chunk->offset in the file for the snapshot that `prev` and
	 * `sum` identify, and then sends RAFT_CHUNK_STORED.  Offset 0 restarts the file.
	 *
	 * After the last byte, the caller turns the file into a snapshot, loads it and sends
	 * RAFT_INSTALLED.  Until then, this node neither appends nor commits.  If the last byte was
	 * stored earlier, the final chunk has no data and its offset equals its size.
	 */
	const struct raft_message *chunk;

	/*
	 * Entries up to this index were dropped from memory, and the log on disk may drop them too.
	 */
	uint64_t compacted;
	/* Set if the role, term, leader or configuration changed; see raft_get_view(). */
	bool changed;
};

/*
 * Creates a node from its recovered state.  Returns NULL with ENOMEM, or with EBADMSG if that state
 * is inconsistent.
 */
struct raft *raft_new(const struct raft_config *cfg, const struct raft_start *start, struct err *e);
void raft_free(struct raft *r);

/*
 * Processes one event and fills in *out.  Returns 0, or -1 if the node must stop; the output must
 * then not be used.  The error is ENOMEM, or EBADMSG if an entry has an unknown type or version or
 * the leader contradicts committed entries.
 */
int raft_step(struct raft *r, const struct raft_event *event, struct raft_output *out,
              struct err *e);

/* Returns the time at which the next RAFT_TICK is due, or UINT64_MAX if no tick is needed. */
uint64_t raft_deadline(const struct raft *r);

/* Returns the entry at `index`, or NULL if it is not in memory.  Valid until the next step. */
const struct raft_entry *raft_entry(const struct raft *r, uint64_t index);

/*
 * Returns the term at `index`, or 0 if the index is not between the log's base and its last entry.
 */
uint64_t raft_term_at(const struct raft *r, uint64_t index);

/*
 * Gets the configuration that was in effect at `index`, for taking a snapshot there.  The index
 * must be committed and must not precede the current snapshot.
 */
int raft_conf_at(const struct raft *r, uint64_t index, struct raft_conf *ret, struct err *e);

/* Returns the cluster clock as this node knows it.  A leader stamps new entries with this value. */
uint64_t raft_clock(const struct raft *r, uint64_t now);

/* Returns true if the snapshot at `point` is currently being sent to a follower. */
bool raft_is_sending_snapshot(const struct raft *r, struct raft_point point);

/*
 * Returns the first entry of a new cluster's log, which lists the initial members and must be
 * identical on all of them.  The entry's data is stored in `room`, which the caller must check with
 * buf_ok().  Defined in entry.c.
 */
struct raft_entry raft_bootstrap_entry(const struct raft_conf *conf, struct buf *room);

enum raft_role { RAFT_FOLLOWER, RAFT_PRECANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

enum raft_progress_state { RAFT_PROBE, RAFT_REPLICATE, RAFT_SENDS_SNAPSHOT };

/* The replication status of a peer, as the leader sees it. */
struct raft_peer {
	uint64_t id;
	enum raft_progress_state state;
	uint64_t match;
	uint64_t next;
	uint32_t inflight;
	uint64_t inflight_bytes;
	uint64_t last_contact; /* Time of the peer's last reply, or 0 if there was none. */
	bool caught_up;
	bool is_alive; /* The peer has replied within the last election timeout. */
	/*
	 * If the index is not 0, the peer acknowledged the log up to this position and has since
	 * lost part of it.  Such a peer does not count toward a quorum.
	 */
	struct raft_point lost_point;
};

struct raft_view {
	enum raft_role role;
	uint64_t term;
	uint64_t vote;
	uint64_t leader; /* Id of the leader, or 0 if it is unknown. */
	struct raft_point base, last, snapshot;
	uint64_t commit;
	uint64_t durable;      /* This node's entries up to this index are on disk. */
	uint64_t durable_term; /* The term and vote that are on disk. */
	uint64_t durable_vote;
	uint64_t log_bytes; /* Total data size of the entries in memory. */
	uint64_t uncommitted_bytes;
	uint64_t stalled_ns;  /* Age of the oldest unsynced write at the time of the last event. */
	uint64_t transfer_to; /* Target of the current leadership transfer, or 0. */
	/* Set while the log may lack entries that this node acknowledged before it lost data. */
	bool may_have_lost_data;
	/*
	 * Set while the node is still querying the other members to learn how much it lost.  It
	 * neither votes nor accepts entries during that time.
	 */
	bool is_querying;
	/* Set while replies from all known members would not yet end those queries. */
	bool waits_for_unknown_members;
	const struct raft_conf *conf; /* Valid until the next step. */
	uint64_t conf_index;
	uint32_t peer_count;
	struct raft_peer peers[RAFT_MEMBERS_MAX];
};

/* Fills in *ret with the node's current role, log positions and peers. */
void raft_get_view(const struct raft *r, struct raft_view *ret);

/*
 * Returns true if member `id` has replied to this node's recovery request.  Only meaningful while
 * raft_view.is_querying is set.
 */
bool raft_recovery_has_reply_from(const struct raft *r, uint64_t id);

#endif

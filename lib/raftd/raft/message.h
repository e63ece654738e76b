/*
 * message: the messages between Raft nodes, and their encoding.
 *
 * Pure.  A single struct serves all message types.  Each type uses the fields that its comment
 * names, and the other fields are 0. Every message carries the cluster id, the sender, the receiver
 * and the sender's term.  The core drops messages that are not for this node.
 *
 * The encoding is little-endian and starts with RAFT_WIRE_VERSION.  The transport adds the length,
 * checksum and encryption, but the decoder still validates all input.
 */
#ifndef SHOAL_RAFTD_RAFT_MESSAGE_H
#define SHOAL_RAFTD_RAFT_MESSAGE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "raftd/raft/conf.h"
#include "raftd/raft/entry.h"

#define RAFT_WIRE_VERSION 1

/* Size limits of a message, which apply to both sender and receiver. */
#define RAFT_MESSAGE_ENTRIES_MAX 4096
#define RAFT_MESSAGE_BYTES_MAX   (4u << 20) /* Size of an encoded message. */
#define RAFT_CHUNK_MAX           (1u << 20) /* Size of a snapshot chunk. */

enum raft_message_type {
	/*
	 * Asks whether the receiver would vote for the sender in `term`.  `prev` is the sender's
	 * last entry, and `context` identifies the request.  Also has the field `forced`.
	 */
	RAFT_PREVOTE = 1,
	/*
	 * Has `granted` and the request's `context`.  If the pre-vote is granted, `term` is the
	 * request's term.
	 */
	RAFT_PREVOTE_REPLY,
	/*
	 * Requests a vote.  `prev` is the sender's last entry, `context` identifies the request,
	 * and `forced` marks a leadership transfer.
	 */
	RAFT_VOTE,
	RAFT_VOTE_REPLY, /* Has `granted` and the request's `context`. */
	/*
	 * AppendEntries, with `prev`, `entries`, `commit` and `clock_ns`.  `context` is the number
	 * of a heartbeat round that the receiver must acknowledge, or 0.
	 */
	RAFT_APPEND,
	/*
	 * If `granted` is set, the sender's log matches the leader's up to prev.index and is
	 * durable that far.  Otherwise, `prev` is the position that the leader should try next.
	 * `context` is copied from the request.
	 */
	RAFT_APPEND_REPLY,
	/*
	 * A chunk of the snapshot at the position `prev`, with `clock_ns`, `conf`, `offset`,
	 * `size`, `sum`, `data` and `context`.
	 */
	RAFT_SNAPSHOT,
	/*
	 * Reports progress on the snapshot that `prev` and `sum` identify.  `offset` is the number
	 * of durable bytes, and `granted` means that the snapshot is installed.  Also has
	 * `context`.
	 */
	RAFT_SNAPSHOT_REPLY,
	/* Instructs the receiver to start an election at once, to transfer leadership to it. */
	RAFT_TIMEOUT_NOW,
	RAFT_READ, /* A follower requests a read index.  `context` identifies the request. */
	/* Has the request's `context`.  If `granted` is set, prev.index is the read index. */
	RAFT_READ_REPLY,
	/*
	 * The sender may have lost entries that it acknowledged, and requests the receiver's state;
	 * see recovery.c.  `context` identifies the request.
	 */
	RAFT_RECOVERY,
	/*
	 * `prev` is the end of the most up-to-date log that the sender knows of, `conf` is the
	 * configuration there, and `context` is copied from the request.  A leader sets `granted`
	 * if `prev` is a committed entry that it appended after the request.
	 */
	RAFT_RECOVERY_REPLY,
	/*
	 * The leader has detected that the receiver lost the entry `prev` after acknowledging it.
	 */
	RAFT_LOSS_NOTICE,
};

struct raft_message {
	enum raft_message_type type;
	uint64_t cluster;
	uint64_t from;
	uint64_t to;
	uint64_t term;
	/* The position before `entries`, or another position that depends on the type. */
	struct raft_point prev;
	uint64_t commit;
	uint64_t clock_ns;
	uint64_t context;
	bool granted;
	bool forced;
	const struct raft_entry *entries;
	size_t count;
	/* Fields for snapshot transfers. */
	const struct raft_conf *conf;
	uint64_t offset;
	uint64_t size; /* Size of the whole snapshot. */
	uint64_t sum;  /* Checksum that distinguishes two snapshots of the same position. */
	struct span data;
};

/* Storage that a decoded message points into.  It may be reused for the next message. */
struct raft_message_storage {
	struct raft_conf conf;
	struct raft_entry *entries;
	size_t capacity;
};

void raft_message_storage_done(struct raft_message_storage *room);

/* Encodes a message and appends it to `b`.  The message must be within the size limits. */
void raft_message_put(struct buf *b, const struct raft_message *m);

/*
 * Decodes a message that fills `bytes` exactly.  The result points into `bytes` and `room`.  Fails
 * with EBADMSG for an invalid message, EPROTONOSUPPORT for another version, or ENOMEM.
 */
int raft_message_get(struct span bytes, struct raft_message *ret, struct raft_message_storage *room,
                     struct err *e);

const char *raft_message_name(enum raft_message_type type);

#endif

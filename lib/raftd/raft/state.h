/*
 * state: the definition of struct raft, which is private to the files of the core.
 *
 * Pure.
 */
#ifndef SHOAL_RAFTD_RAFT_STATE_H
#define SHOAL_RAFTD_RAFT_STATE_H

#include "raftd/raft/log.h"

/* Terms and indexes in a message must be below this limit, so that their sums cannot overflow. */
#define RAFT_NUMBER_MAX (UINT64_C(1) << 62)

/*
 * Maximum number of unsynced writes that are tracked separately.  Further writes are merged into
 * the newest record.
 */
#define RAFT_PENDING_MAX 128

/* Maximum number of unacknowledged snapshot chunks per peer. */
#define RAFT_CHUNKS_AHEAD 16

/* Maximum number of nodes whose replies a recovering node records. */
#define RAFT_RECOVERY_REPLIES_MAX (2 * RAFT_MEMBERS_MAX)

/* Bytes of overhead that each entry adds to the uncommitted total, in addition to its data. */
#define RAFT_ENTRY_OVERHEAD 64

/* A write that was handed to the caller and is not yet durable. */
struct raft_pending_write {
	uint64_t number;
	/* Last log index after this write.  It is lowered if the write's entries are truncated. */
	uint64_t last;
	uint64_t term, vote;
	uint64_t since;
};

/* Tracks the state that is durable, the writes in progress, and the write of the current step. */
struct raft_disk {
	uint64_t number; /* Number of the last write that was handed to the caller. */
	struct raft_pending_write pending[RAFT_PENDING_MAX];
	size_t first, count;
	uint64_t index; /* Our entries up to this index are durable. */
	uint64_t term, vote;
	uint64_t written; /* Entries up to this index were handed to the caller for writing. */
	/* Changes that the write of the current step must include. */
	bool hard;
	bool reset;
	uint64_t truncate;
};

struct raft_inflight {
	uint64_t last; /* Index of the last entry in the message. */
	uint64_t bytes;
};

/* The leader's replication state for one member. */
struct raft_progress {
	uint64_t id;
	enum raft_progress_state state;
	uint64_t match;
	uint64_t next;
	bool probing; /* In RAFT_PROBE, set while a probe is waiting for its reply. */
	/* Index of the last entry in the outstanding probe, or 0 if the probe had no entries. */
	uint64_t probe_last;
	uint64_t sent_commit;
	uint64_t last_contact;
	uint64_t acked_round; /* The newest heartbeat round that the peer has acknowledged. */
	/*
	 * In RAFT_REPLICATE, the unacknowledged messages, as a ring buffer of cfg.inflight slots.
	 */
	struct raft_inflight *flight;
	uint32_t flight_first, flight_count;
	uint64_t flight_bytes;
	/* Target index and start time of the current catch-up round (thesis, 4.2.1). */
	uint64_t round_end, round_begin;
	bool caught_up;
	/* State of the snapshot transfer in RAFT_SENDS_SNAPSHOT. */
	struct raft_snapshot snapshot;
	uint64_t sent, acked; /* Bytes of the snapshot that were sent and acknowledged. */
	/* Time at which `acked` last grew or the transfer was retried. */
	uint64_t last_progress_at;
	bool offset_known; /* Set once the peer has reported how much of the snapshot it has. */
	bool chunk_due;    /* Send one chunk even if the peer's offset is not known yet. */
	uint64_t free_at;  /* For a removed member, the time at which this record is freed. */
	/* State for detecting that the peer has lost data; see recovery.c. */
	uint64_t match_round; /* The newest heartbeat round at the time when `match` last grew. */
	/*
	 * The position that the peer had acknowledged before it lost entries.  The index is 0 if no
	 * loss was detected.
	 */
	struct raft_point lost_point;
	uint64_t recovery; /* Id of the peer's newest recovery request, or 0. */
	/*
	 * Index of the no-op that was appended for the peer's recovery request, or 0 if there is
	 * none yet.
	 */
	uint64_t barrier;
	/* Set if the peer is owed a reply once the barrier is committed. */
	bool recovery_reply_due;
};

/*
 * The state of a node that may have lost acknowledged data; see recovery.c.  `waiting` is set while
 * the node waits for replies to its recovery request.
 */
struct raft_recovery {
	bool waiting;
	/* Id of this node's recovery request, sent as the message's context. */
	uint64_t request_id;
	uint64_t term; /* The highest term in any reply. */
	/*
	 * The log position that this node must reach before it has recovered.  The index is 0 if no
	 * position ahead of its own log is known.
	 */
	struct raft_point floor;
	struct raft_conf conf; /* The configuration in effect at `floor`. */
	uint64_t replied[RAFT_RECOVERY_REPLIES_MAX];
	uint32_t count;
	bool has_met_peer; /* Set once another member is known to exist. */
	/* The end of the wait for members that this node may not know, or 0 if it need not wait. */
	uint64_t wait_until;
};

enum raft_failover_state {
	RAFT_FAILOVER_OFF,
	RAFT_FAILOVER_WAITING,     /* Voters with lower ids may campaign first. */
	RAFT_FAILOVER_CAMPAIGNING, /* This node has requested pre-votes. */
	RAFT_FAILOVER_SUPPORTING,  /* This node has granted a pre-vote to another node. */
};

/* The state of an early election; see failover.c. */
struct raft_failover {
	enum raft_failover_state state;
	uint64_t since;      /* Time at which the leader's connection closed. */
	uint64_t request_at; /* Time of our next request for pre-votes. */
	/* The best candidate so far, or 0, and the end of its log.  It may be this node. */
	uint64_t best_id;
	struct raft_point best_log;
};

/* A read that is waiting for confirmation.  It is either local or forwarded by a follower. */
struct raft_pending_read {
	uint64_t context;
	uint64_t node; /* The follower that forwarded the read, or 0 for a local read. */
	/* The round that will confirm the read, or 0 if it waits for the next round. */
	uint64_t round;
};

struct raft {
	struct raft_config cfg;
	uint64_t now;
	uint64_t random;
	bool failed;
	struct err failure;

	uint64_t term, vote;
	enum raft_role role;
	uint64_t leader;
	struct raft_log log;
	uint64_t commit;
	/* Our newest snapshot.  Its point is 0 if there is no snapshot. */
	struct raft_snapshot snapshot;
	bool snapshot_lost;    /* Set if our newest snapshot has become unreadable. */
	struct raft_conf conf; /* The newest configuration, whether committed or not. */
	uint64_t conf_index;
	uint64_t conf_changes; /* Counter of changes that must set out.changed. */
	struct raft_disk disk;

	/* The cluster clock, and the local time at which the leader last advanced it. */
	uint64_t clock, clock_at;
	uint64_t clock_term; /* Term of the leader from which `clock` was taken. */

	/* Election timer of a node that is not the leader. */
	uint64_t election_at;
	/*
	 * Time of the last message from the leader, or of our start.  Vote requests are ignored for
	 * election_ns after this time.
	 */
	uint64_t last_contact;
	bool leader_disconnected; /* The leader's connection has closed since last_contact. */
	struct raft_failover failover;
	/* State of a candidate. */
	/* Random id of the current vote request, sent as the message's context. */
	uint64_t request_id;
	bool votes_requested;
	bool forced;
	/* Votes granted and refused, indexed like conf.member. */
	bool yes[RAFT_MEMBERS_MAX], no[RAFT_MEMBERS_MAX];
	/*
	 * The candidate and request id of a vote that we granted.  The reply is sent once the vote
	 * is durable.
	 */
	uint64_t vote_owed, vote_context;
	/*
	 * State of a follower.  ack_due requests an immediate reply to the leader, and ack_waits
	 * requests a reply once more entries are durable.
	 */
	uint64_t verified; /* Our log is known to match the leader's log up to this index. */
	bool ack_due, ack_waits;
	uint64_t last_acked, ack_context;
	/* The snapshot that is being received.  Its point is 0 if no transfer is in progress. */
	struct raft_point incoming;
	uint64_t incoming_sum, incoming_size;
	/*
	 * Bytes of the incoming snapshot that were handed to the caller, and bytes that are
	 * durable.
	 */
	uint64_t received, stored;
	/*
	 * Set while a completely received snapshot is being loaded.  Nothing is appended or
	 * committed during that time.
	 */
	bool installing;

	struct raft_recovery recovery;

	/* State of a leader. */
	struct raft_progress *peers[RAFT_MEMBERS_MAX]; /* Indexed like conf.member. */
	/*
	 * Removed members.  They still receive the log for a while, so that they learn of their
	 * removal.
	 */
	struct raft_progress *departing[RAFT_MEMBERS_MAX];
	uint64_t first_index; /* Index of the no-op that starts this leader's term. */
	uint64_t uncommitted; /* Size of the uncommitted entries in bytes. */
	uint64_t heartbeat_at;
	uint64_t round; /* Number of the newest heartbeat round. */
	/* Set if the newest heartbeat round starts in this step and is not yet sent. */
	bool round_unsent;
	uint64_t transfer_to, transfer_until;
	bool timeout_now_sent;

	/*
	 * Queue of waiting reads.  The reads of the round read_round come first, followed by the
	 * reads for the next round.
	 */
	struct raft_pending_read *waiting;
	size_t pending_read_count, pending_read_capacity;
	uint64_t read_round, read_index;
	/* A follower forwards all its waiting reads to the leader in a single request. */
	uint64_t forward_number; /* Id of the newest forwarded request. */
	/* Set while a forwarded read request is waiting for the leader's reply. */
	bool forward_open;
	uint64_t forward_since, forward_at;

	/* The output of the current step. */
	struct raft_message *messages;
	size_t message_count, message_capacity;
	struct raft_message scratch;
	struct raft_read *reads;
	size_t read_count, read_capacity;
	char why[ERR_MSG_MAX];
	enum raft_drop drop;
	const struct raft_message *chunk;
	uint64_t compacted;
};

#endif

/*
 * raft_impl: the definition of struct raft and the functions that the files of the core share.
 *
 * Pure.  A step (raft.c) has two phases.  First, the handler of the event updates the state.  Then
 * the output is derived from the new state: a candidate requests votes once its own vote is on disk
 * (election.c), a leader sends each peer the entries that it lacks (replicate.c), a follower
 * acknowledges the entries that have become durable (follower.c), and finally the step's disk write
 * is assembled (durable.c).  Each of these decisions is therefore made in one place.
 *
 * raft_fail() records fatal errors (ENOMEM, EBADMSG) in r->failure.  The step continues with a
 * consistent state, and returns the error to its caller at the end.
 */
#ifndef SHOAL_RAFTD_RAFT_RAFT_IMPL_H
#define SHOAL_RAFTD_RAFT_RAFT_IMPL_H

#include "raftd/raft/raft.h"

/* Terms and indexes in a message must be below this limit, so that their sums cannot overflow. */
#define RAFT_NUMBER_MAX (UINT64_C(1) << 62)

/*
 * Maximum number of unsynced writes that are tracked separately.  Further writes are merged into
 * the newest record.
 */
#define RAFT_PENDING_MAX 128

/*
 * Number of recent heartbeat rounds whose send time is stored.  A reply to an older round does not
 * extend the lease.
 */
#define RAFT_ROUNDS_KEPT 64

/* Maximum number of unacknowledged snapshot chunks per peer. */
#define RAFT_CHUNKS_AHEAD 16

/* Maximum number of nodes whose replies a recovering node records. */
#define RAFT_RECOVERY_REPLIES_MAX (2 * RAFT_MEMBERS_MAX)

/* Bytes of overhead that each entry adds to the uncommitted total, in addition to its data. */
#define RAFT_ENTRY_OVERHEAD 64

/* The log entries in memory.  Their indexes are consecutive and start at base.index + 1. */
struct raft_log {
	struct raft_entry *slots;
	size_t capacity;
	size_t first; /* Position of the first entry in `slots`. */
	size_t count;
	struct raft_point base;
	uint64_t bytes;  /* Total data size of the entries. */
	uint64_t *confs; /* Indexes of the configuration entries, in ascending order. */
	size_t conf_count, conf_capacity;
};

void raft_log_done(struct raft_log *l);

static inline uint64_t raft_log_last(const struct raft_log *l)
{
	return l->base.index + l->count;
}

/* Returns the entry at `index`, which must be in the log. */
static inline struct raft_entry *raft_log_get(const struct raft_log *l, uint64_t index)
{
	return &l->slots[l->first + (index - l->base.index - 1)];
}

/* Returns the entry at `index`, or NULL if it is not in the log. */
static inline struct raft_entry *raft_log_at(const struct raft_log *l, uint64_t index)
{
	if (index <= l->base.index || index > raft_log_last(l))
		return NULL;
	return raft_log_get(l, index);
}

/* Returns the term at `index`, or 0 if the index is not between the base and the last entry. */
static inline uint64_t raft_log_term(const struct raft_log *l, uint64_t index)
{
	const struct raft_entry *e = raft_log_at(l, index);

	if (e != NULL)
		return e->term;
	return index == l->base.index ? l->base.term : 0;
}

static inline struct raft_point raft_log_end(const struct raft_log *l)
{
	uint64_t last = raft_log_last(l);

	return (struct raft_point){.index = last, .term = raft_log_term(l, last)};
}

/* Returns true if the log, including its base, has the term p.term at p.index. */
static inline bool raft_log_contains(const struct raft_log *l, struct raft_point p)
{
	return p.index >= l->base.index && p.index <= raft_log_last(l) &&
	       raft_log_term(l, p.index) == p.term;
}

/* Appends a copy of `entry`, whose index must follow the last entry.  Fails with ENOMEM. */
int raft_log_append(struct raft_log *l, const struct raft_entry *entry, struct err *e);
/* Removes the entry at index `from` and all later entries. */
void raft_log_truncate(struct raft_log *l, uint64_t from);
/* Frees the entries up to and including index `upto`, which must not exceed the last index. */
void raft_log_compact(struct raft_log *l, uint64_t upto);
/* Removes all entries, and makes the log start after the position `base`. */
void raft_log_reset(struct raft_log *l, struct raft_point base);
/*
 * Returns the highest index up to `index` whose term is at most `term`.  This is the last place
 * where two logs can still agree (Raft paper, the optimization at the end of section 5.3).  If that
 * index is before the base, returns base.index - 1, or 0 if the base is 0.
 */
uint64_t raft_log_find_possible_match(const struct raft_log *l, uint64_t index, uint64_t term);
/*
 * Returns the index of the newest configuration entry at or before `index`, or 0 if there is none.
 */
uint64_t raft_log_conf_before(const struct raft_log *l, uint64_t index);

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
	/*
	 * The newest heartbeat round that the peer has acknowledged, and the time at which that
	 * round was sent.
	 */
	uint64_t acked_round, acked_sent;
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
	/* If no other member is in contact by this time, a sole voter may continue alone. */
	uint64_t alone_at;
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

struct raft_round {
	uint64_t number;
	uint64_t sent;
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
	struct raft_round rounds[RAFT_ROUNDS_KEPT];
	/*
	 * Disables the lease for the rest of the term, because a leadership transfer was started.
	 */
	bool no_lease;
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

/* ---- raft.c */

/* Records a fatal error, which raft_step() returns.  Only the first error is kept. */
void __attribute__((format(printf, 3, 4)))
raft_fail(struct raft *r, int code, const char *fmt, ...);
/*
 * Returns `array`, reallocated if necessary to hold one more element of `size` bytes.  Calls
 * raft_fail() and returns NULL if memory runs out.
 */
void *raft_grow_array(struct raft *r, void *array, size_t *capacity, size_t count, size_t size);
/*
 * Adds a message to the step's output and returns it with its header filled in.  Never returns
 * NULL; if memory runs out, the result is a scratch message that is not sent.
 */
struct raft_message *raft_new_message(struct raft *r, enum raft_message_type type, uint64_t to);
void raft_output_read_result(struct raft *r, uint64_t context, bool granted, uint64_t index);
uint64_t raft_random(struct raft *r);
/* Returns the position of member `id` in conf.member, or -1 if it is not a member. */
int raft_member_index(const struct raft *r, uint64_t id);
/* Returns true if this node is the only voter. */
bool raft_is_sole_voter(const struct raft *r);
/* Appends a new entry to the leader's log, and fills in its index, term and clock. */
void raft_leader_append(struct raft *r, uint8_t type, struct span data);
/*
 * Decodes the configuration entry at `index`.  If the snapshot covers that index or the log does
 * not have it, gets the snapshot's configuration instead.
 */
int raft_conf_load(const struct raft *r, uint64_t index, struct raft_conf *ret, struct err *e);
/* Reloads the current configuration from the log or the snapshot after the log has changed. */
void raft_conf_refresh(struct raft *r);

/* ---- receive.c */

void raft_receive(struct raft *r, const struct raft_message *m);

/* ---- check.c */

/* Returns true if the message is consistent in itself, regardless of this node's state. */
bool raft_message_is_valid(const struct raft_message *m);
/*
 * Checks that the entry's type and version are known, and that a configuration entry can be
 * decoded.  Returns 0, or -1 on error.
 */
int raft_check_entry(const struct raft_entry *entry, struct err *e);

/* ---- durable.c */

void raft_disk_truncate(struct raft *r, uint64_t from);
void raft_disk_reset(struct raft *r, struct raft_point base);
void raft_disk_on_durable(struct raft *r, uint64_t number);
void raft_disk_output_write(struct raft *r, struct raft_output *out);
/* Returns true if the current term and vote are on disk. */
bool raft_hard_state_is_durable(const struct raft *r);
/* Returns the age of the oldest write that is not yet durable, or 0 if there is none. */
uint64_t raft_oldest_unsynced_age(const struct raft *r);
bool raft_disk_is_stalled(const struct raft *r);

/* ---- clock.c */

/* Raises the cluster clock to at least `clock_ns`. */
void raft_clock_raise_to(struct raft *r, uint64_t clock_ns);
/*
 * Updates the cluster clock from a message of the leader of `term`.  A newer leader's clock
 * replaces ours even if it is lower.
 */
void raft_clock_adopt_from_leader(struct raft *r, uint64_t term, uint64_t clock_ns);
/* Starts the cluster clock when this node becomes the leader. */
void raft_clock_start(struct raft *r);
/* Adds the elapsed time to a leader's cluster clock.  Called before each event. */
void raft_clock_advance(struct raft *r);

/* ---- election.c */

/*
 * Makes this node a follower in `term`, which must not be below the current term.  `leader` is 0 if
 * the leader is not known yet.
 */
void raft_become_follower(struct raft *r, uint64_t term, uint64_t leader);
/*
 * Handles contact from the leader of the current term: follows it and restarts the election timer.
 */
void raft_on_leader_contact(struct raft *r, uint64_t leader);
void raft_reset_election_timer(struct raft *r);
void raft_election_tick(struct raft *r);
/* Becomes a pre-candidate and requests pre-votes under a new request id. */
void raft_begin_prevote(struct raft *r);
/* Sends the requests of the current pre-vote.  Replies to earlier copies remain valid. */
void raft_send_prevote_requests(struct raft *r);
void raft_on_prevote(struct raft *r, const struct raft_message *m);
void raft_on_prevote_reply(struct raft *r, const struct raft_message *m);
void raft_on_vote(struct raft *r, const struct raft_message *m);
void raft_on_vote_reply(struct raft *r, const struct raft_message *m);
void raft_on_timeout_now(struct raft *r, const struct raft_message *m);
/*
 * Sends the vote requests and the vote reply that were waiting for the term and vote to become
 * durable.  Called after each event.
 */
void raft_send_durable_votes(struct raft *r);

/* ---- failover.c */

void raft_on_peer_disconnected(struct raft *r, uint64_t node);
void raft_failover_tick(struct raft *r);
/* Returns the time at which raft_failover_tick() is next due, or UINT64_MAX. */
uint64_t raft_failover_deadline(const struct raft *r);
/*
 * Called before the pre-vote `m` is granted.  Returns false if an early election already has a
 * better candidate.  Otherwise, ends this node's own early campaign and returns true.
 */
bool raft_failover_support_candidate(struct raft *r, const struct raft_message *m);

/* ---- follower.c */

void raft_on_append(struct raft *r, const struct raft_message *m);
/* Acknowledges the entries that have become durable.  Called after each event. */
void raft_ack_durable_entries(struct raft *r);
/*
 * Raises the commit index to `index`; never lowers it.  Our log must be known to match the leader's
 * log up to that index.
 */
void raft_commit_to(struct raft *r, uint64_t index);

/* ---- recovery.c */

/*
 * Returns true if this node may have lost acknowledged data and has not yet recovered: it is still
 * querying the other members, or its log has not reached the position that they reported.
 */
bool raft_is_recovering(const struct raft *r);
/*
 * Returns the log position that a candidate must have reached to get our vote: the end of our log,
 * or the recovery floor if that is more up to date.
 */
struct raft_point raft_effective_log_end(const struct raft *r);
/* Returns the configuration in effect at the position that raft_effective_log_end() returns. */
const struct raft_conf *raft_effective_conf(const struct raft *r);
/*
 * Starts recovery from a possible loss of data.  `met` is true if another member is known to exist,
 * even if our configuration lists none.
 */
void raft_recovery_begin(struct raft *r, bool met);
void raft_recovery_tick(struct raft *r);
/* Drops an ordinary message that arrives during recovery, and notes that its sender exists. */
void raft_recovery_drop_message(struct raft *r, const struct raft_message *m);
void raft_on_recovery_request(struct raft *r, const struct raft_message *m);
void raft_on_recovery_reply(struct raft *r, const struct raft_message *m);
void raft_on_loss_notice(struct raft *r, const struct raft_message *m);
/* Ends recovery once the durable log has reached the recovery floor.  Called after each event. */
void raft_end_recovery_if_done(struct raft *r);
/* Replies to each recovering peer whose barrier entry is now committed.  Called on the leader. */
void raft_reply_to_recovering_peers(struct raft *r);
/*
 * Checks whether an append reply shows that the peer has lost entries that it acknowledged.
 * Returns true if the peer has lost entries; the reply must then be ignored.
 */
bool raft_detect_peer_data_loss(struct raft *r, struct raft_progress *p,
                                const struct raft_message *m);

/* ---- progress.c */

struct raft_progress *raft_progress_find(const struct raft *r, uint64_t id);
/*
 * Makes r->peers match the configuration.  Existing members keep their progress records, new
 * members get new records, and removed members move to r->departing.
 */
void raft_update_peers_from_conf(struct raft *r);
/* Frees the progress records of removed members whose grace period has ended. */
void raft_expire_departing_peers(struct raft *r);
void raft_progress_clear(struct raft *r);
void raft_progress_enter_probe(struct raft_progress *p, uint64_t next);
void raft_progress_enter_snapshot(struct raft *r, struct raft_progress *p);
bool raft_inflight_is_full(const struct raft *r, const struct raft_progress *p);
void raft_inflight_add(struct raft *r, struct raft_progress *p, uint64_t last, uint64_t bytes);
/* Records that the peer has durably stored our log up to `index`. */
void raft_progress_ack(struct raft *r, struct raft_progress *p, uint64_t index);
bool raft_progress_is_caught_up(const struct raft *r, const struct raft_progress *p);
bool raft_progress_is_alive(const struct raft *r, const struct raft_progress *p);
/*
 * Returns the live voter, other than this node, that has the most of the log, or NULL if there is
 * no such voter.
 */
struct raft_progress *raft_most_up_to_date_voter(const struct raft *r);

/* ---- replicate.c */

void raft_become_leader(struct raft *r);
void raft_leader_tick(struct raft *r);
void raft_on_append_reply(struct raft *r, const struct raft_message *m);
void raft_on_peer_unreachable(struct raft *r, uint64_t node);
/*
 * Advances the commit index and sends pending messages if this node is the leader.  Called after
 * each event.
 */
void raft_leader_advance(struct raft *r);
/* Sends each peer the entries or snapshot chunks that it lacks, within the flow control limits. */
void raft_replicate_to_all(struct raft *r);
/* Returns the latest time since which the leader has had replies from a quorum. */
uint64_t raft_last_quorum_contact(const struct raft *r);
enum raft_status raft_propose(struct raft *r, const struct raft_event *event,
                              struct raft_output *out);
/* Returns true if this node is the leader and has committed an entry of its own term. */
bool raft_has_committed_in_term(const struct raft *r);

/* ---- read.c */

/* Starts a new heartbeat round.  The append messages of this step carry the round's number. */
void raft_begin_heartbeat_round(struct raft *r);
void raft_record_round_ack(struct raft *r, struct raft_progress *p, uint64_t number);
enum raft_status raft_request_read(struct raft *r, uint64_t context);
void raft_on_read(struct raft *r, const struct raft_message *m);
void raft_on_read_reply(struct raft *r, const struct raft_message *m);
/*
 * Grants the reads whose round a quorum has confirmed, and starts a new round for the remaining
 * reads.  Called on the leader after each event.
 */
void raft_advance_pending_reads(struct raft *r);
/* Fails all waiting reads.  Called when the leader has changed, is unknown or does not reply. */
void raft_fail_pending_reads(struct raft *r);
void raft_reads_tick(struct raft *r);
/* Returns the time at which raft_reads_tick() is next due, or UINT64_MAX. */
uint64_t raft_reads_deadline(const struct raft *r);
/* Returns the time at which the leader's read lease ends, or 0 if it has no lease. */
uint64_t raft_lease_until(const struct raft *r);

/* ---- change.c */

enum raft_status raft_propose_conf_change(struct raft *r, const struct raft_event *event,
                                          struct raft_output *out);
/*
 * Takes the next automatic step of a membership change: leaves a joint configuration, steps down if
 * this node no longer votes, or promotes a learner.  Called on the leader after each event.
 */
void raft_advance_conf_change(struct raft *r);
/* Returns true if this node may start an election. */
bool raft_may_campaign(const struct raft *r);

/* ---- transfer.c */

enum raft_status raft_begin_leader_transfer(struct raft *r, uint64_t node, struct raft_output *out);
void raft_transfer_advance(struct raft *r);
void raft_transfer_tick(struct raft *r);
/* Steps down, and instructs the most up-to-date voter to start an election at once. */
void raft_hand_over_leadership(struct raft *r);

/* ---- snapshot.c */

void raft_on_snapshot_taken(struct raft *r, const struct raft_snapshot *s);
void raft_on_snapshot_lost(struct raft *r, struct raft_point point);
void raft_on_snapshot_installed(struct raft *r, const struct raft_snapshot *s);
void raft_on_chunk_stored(struct raft *r, const struct raft_event *event);
void raft_on_snapshot(struct raft *r, const struct raft_message *m);
void raft_on_snapshot_reply(struct raft *r, const struct raft_message *m);
/* Sends the peer as many snapshot chunks as its window allows. */
void raft_snapshot_send(struct raft *r, struct raft_progress *p);
void raft_retry_stalled_snapshot(struct raft *r, struct raft_progress *p);

#endif

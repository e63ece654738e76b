/*
 * raft_impl: the functions that the files of the core share.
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

#include "raftd/raft/state.h"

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

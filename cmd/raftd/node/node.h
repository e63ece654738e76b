/*
 * node: runs a replica on the daemon's event loop, with its timers, disk threads and waiting
 * requests.
 *
 * All functions and callbacks run on the loop's thread.  A callback is always called from the loop,
 * never from within the function that registered it.  Each waiting request is represented by a
 * ticket, which the caller may cancel.
 *
 * All proposals made in one loop iteration are passed to the core as a single event, so that they
 * share one write, one sync and one message.  Reads are batched in the same way.
 *
 * Every node accepts every request.  A follower forwards commands to the leader (node_forward.c).
 * It serves reads from its own state, once it has applied the log up to the index that the leader
 * has named.  If a request certainly had no effect, because there was no leader or another entry
 * replaced its entry, the node retries it until its deadline.  Clients therefore see an election
 * only as a delay.
 */
#ifndef SHOAL_RAFTD_NODE_H
#define SHOAL_RAFTD_NODE_H

#include <stdint.h>

#include <uv.h>

#include "base/err.h"
#include "base/span.h"
#include "daemon/loop_turn.h"
#include "daemon/prometheus.h"
#include "peers.h"
#include "raftd/kv/kv.h"
#include "raftd/raft/raft.h"

struct raftd_node;

struct raftd_node_config {
	uv_loop_t *loop;
	int dir;              /* The open data directory, which the caller has locked. */
	uint64_t cluster, id; /* The cluster id and node id from the identity file. */
	/*
	 * True if the node has just joined or founded its cluster, so its log must be created.  If
	 * false, the log must already exist.
	 */
	bool is_new;
	/* True if the data directory may be an old copy; see raft_start.may_have_lost_data. */
	bool unsure;
	/*
	 * The initial members of a new cluster, or NULL.  Ignored unless the node's log is empty.
	 */
	const struct raft_conf *boot;
	struct cluster_peers *peers; /* The links to the other nodes (borrowed). */
	/* The time budget of the current loop iteration (borrowed). */
	const struct loop_turn *turn;
	/* Heartbeat interval and election timeout; 0 selects the core's default. */
	uint64_t heartbeat_ns, election_ns;
	/* Number of log entries between snapshots; 0 selects the replica's default. */
	uint64_t snapshot_entries;
	/*
	 * Called after a fatal error, such as a failed sync or lack of memory.  The process must
	 * exit.
	 */
	void (*failed)(void *ctx, const struct err *e);
	/*
	 * Called with the error when the disk has no space for the log, and with NULL when space is
	 * available again.
	 */
	void (*full)(void *ctx, const struct err *why);
	/*
	 * Called when the role, term, leader or members have changed.  The callback must not call
	 * back into the node.
	 */
	void (*changed)(void *changed_ctx);
	void *ctx, *changed_ctx;
};

/*
 * Opens the node and recovers its state from disk.  Appends one line to `note` for each recovery
 * action.  Returns NULL on error.
 */
struct raftd_node *node_open(const struct raftd_node_config *cfg, struct buf *note, struct err *e);
/*
 * Closes the node.  Waits for the disk threads to finish their current writes, and completes all
 * tickets with NODE_STOPPED.
 */
void node_close(struct raftd_node *n);

/* ---- Requests */

enum node_outcome {
	/* A proposal was applied and has a result, or a read may now access the state. */
	NODE_DONE,
	NODE_NO_LEADER, /* The request had no effect, because there was no leader for too long. */
	NODE_BUSY,      /* The request had no effect, because a limit was reached. */
	/*
	 * The request was refused and had no effect.  The result is a text that gives the reason.
	 */
	NODE_REFUSED,
	NODE_UNKNOWN,    /* The request may or may not take effect. */
	NODE_STOPPED,    /* The node was closed.  It is unknown whether a proposal took effect. */
	NODE_FULL,       /* The request had no effect, because the disk is full. */
	NODE_TERM_ENDED, /* The request had no effect; see node_keep_in_term(). */
};

/* The result of NODE_REFUSED for a membership change that would stop the cluster. */
#define NODE_NO_MAJORITY                                                                      \
	"the change would leave no reachable majority of voters; first repair or remove the " \
	"members that raftctl doctor reports"

struct node_ticket;

/*
 * Reports the outcome of a request.  `index` is the index of its log entry.  `result` is encoded as
 * in raftd/kv/result.h and is borrowed for the duration of the call.  The request's ticket must not
 * be used once this callback has been called, except that the callback may call node_long_result().
 */
typedef void node_done_fn(void *arg, enum node_outcome outcome, uint64_t index, struct span result);
/*
 * Returns the borrowed long result of a transaction that is completing with NODE_DONE, or NULL if
 * the result is in the callback's `result`.
 */
struct kv_long_result *node_long_result(const struct node_ticket *t);

/*
 * Proposes a command (raftd/kv/command.h), which is copied.  Returns the ticket, or NULL if memory
 * runs out.
 */
struct node_ticket *node_propose(struct raftd_node *n, struct span command, node_done_fn *done,
                                 void *arg);
/*
 * Returns true if this node leads and has applied all that it has committed.  If a proposal is then
 * committed in the same term, that proves that the local state was current.
 */
bool node_is_current_leader(struct raftd_node *n);
/* Makes a new proposal complete with NODE_TERM_ENDED instead of being retried in a later term. */
void node_keep_in_term(struct node_ticket *t);
/*
 * Requests a membership change.  The request completes when the change is committed.  It is refused
 * if the change is invalid, would leave no reachable majority, or promotes a node that has not
 * caught up.
 */
struct node_ticket *node_change_members(struct raftd_node *n, const struct raft_change *changes,
                                        size_t count, node_done_fn *done, void *arg);
/*
 * Transfers the leadership to the voter `to`, or to the most up-to-date voter if `to` is 0. The
 * request completes when another node is the leader.
 */
struct node_ticket *node_transfer_leadership(struct raftd_node *n, uint64_t to, node_done_fn *done,
                                             void *arg);
/*
 * Starts a linearizable read.  If done() is called with NODE_DONE, it must read node_kv() before it
 * returns.
 */
struct node_ticket *node_read(struct raftd_node *n, node_done_fn *done, void *arg);
/*
 * Waits until the watched index exceeds spec->since and then completes with NODE_DONE, without
 * waiting if that is already the case.  Completes with NODE_UNKNOWN if wait_ms elapses first.
 * spec->cookie is ignored.
 */
struct node_ticket *node_watch(struct raftd_node *n, const struct kv_watch_spec *spec,
                               uint64_t wait_ms, node_done_fn *done, void *arg);
/* Makes a watch complete with NODE_NO_LEADER when the node becomes isolated. */
void node_watch_require_leader(struct node_ticket *t);
/*
 * Waits until the store has done enough of its deferred work that kv_pending_work() is less than
 * `left`.  After a change to many keys, their indexes become available only a moment later, and so
 * does the list of keys that a restore has removed.
 */
struct node_ticket *node_await_deferred_work(struct raftd_node *n, enum kv_pending left,
                                             node_done_fn *done, void *arg);
/*
 * Cancels a ticket, so that its done() callback is never called.  A proposal may still take effect.
 */
void node_cancel(struct raftd_node *n, struct node_ticket *t);

/* ---- Events from other nodes */

/* Handles a frame that arrived from the node `from`. */
void node_receive(struct raftd_node *n, uint64_t from, enum frame_type type, struct span payload);
/*
 * Informs the core that another node has seen this node with more data than it has now; see
 * raft_start.may_have_lost_data.
 */
void node_on_data_loss(struct raftd_node *n);
/* Informs the node that the latest messages to or from the node `id` may have been lost. */
void node_on_link_lost(struct raftd_node *n, uint64_t id, enum link_loss loss);

/* ---- Inspection */

/* Returns true if the node has lost its leader, and found no other within NODE_LEADER_WAIT_NS. */
bool node_is_isolated(const struct raftd_node *n);
/* Returns true if the node's state has been current at some moment since the node started. */
bool node_has_caught_up(const struct raftd_node *n);
/* Returns true if a leader has reported that this node is no longer a member. */
bool node_is_removed(const struct raftd_node *n);

/*
 * Returns the node's monotonic time in nanoseconds.  The clock also advances while the machine is
 * suspended.
 */
uint64_t node_now(void);
struct kv *node_kv(struct raftd_node *n);
const struct raft *node_raft(const struct raftd_node *n);
/*
 * Returns the milliseconds since the last message from the leader.  Returns 0 on the leader itself,
 * and UINT64_MAX if no leader has been in contact yet.
 */
uint64_t node_last_contact_ms(const struct raftd_node *n);

/* Returns the error that describes the full disk, or NULL if there is space for the log. */
const struct err *node_disk_full_error(const struct raftd_node *n);

struct raftd_node_stat {
	uint64_t proposals, reads, leader_changes, snapshots;
	struct prometheus_times sync_times, write_times, read_times;
	uint64_t waiting_proposals, waiting_reads, waiting_watches;
};
void node_get_stat(const struct raftd_node *n, struct raftd_node_stat *ret);

#endif

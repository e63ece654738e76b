/*
 * node_impl: declares the structures and functions that the source files of a node share.
 *
 * node.c steps the replica, and node_wait.c manages the tickets of waiting requests.
 */
#ifndef SHOAL_RAFTD_NODE_IMPL_H
#define SHOAL_RAFTD_NODE_IMPL_H

#include "base/buf.h"
#include "base/heap.h"
#include "disk_thread.h"
#include "node.h"

/*
 * A request waits at most NODE_REPLY_WAIT_NS for the cluster's reply, and at most
 * NODE_LEADER_WAIT_NS if there is no leader.
 */
#define NODE_REPLY_WAIT_NS  UINT64_C(10000000000)
#define NODE_LEADER_WAIT_NS UINT64_C(3000000000)
/* Delay before a request is retried that the core cannot accept at the moment. */
#define NODE_RETRY_NS       UINT64_C(10000000)
/*
 * Maximum number of entries in one proposal event.  Further proposals of the same loop iteration go
 * into another event.
 */
#define NODE_BATCH_MAX      1024

enum ticket_kind {
	TICKET_COMMAND = 1,
	TICKET_CHANGE,
	TICKET_TRANSFER,
	TICKET_READ,
	TICKET_WATCH,
	TICKET_DEFERRED_WORK
};

/*
 * The state of a ticket.  Together with the ticket's kind, it determines the list that holds the
 * ticket.
 */
enum ticket_state {
	TICKET_QUEUED, /* The ticket waits for the next tickets_flush(). */
	/* The request was passed to the core or, if it is a watch, registered with the store. */
	TICKET_SUBMITTED,
	TICKET_FORWARDED, /* The request was forwarded to the leader. */
	TICKET_SENDING, /* The long result is being sent to the node that forwarded the request. */
	TICKET_READY,   /* The outcome is known, and the next tickets_flush() reports it. */
};

struct node_ticket {
	/* Must be the first member, because a pointer to the timeout is cast to the ticket. */
	struct heap_node timeout;
	struct raftd_node *node;
	enum ticket_kind kind;
	enum ticket_state state;
	struct node_ticket *prev, *next;
	node_done_fn *done; /* The completion callback, or NULL if the ticket was cancelled. */
	void *arg;
	enum node_outcome outcome; /* The outcome to report, in the state TICKET_READY. */
	/* Index and term of the log entry of a submitted command or membership change. */
	struct raft_point at;
	/* For a queued change of voters: when its barrier, the entry `at`, was appended. */
	uint64_t barrier_ns;
	/*
	 * For a submitted read: the number of its read round, which is the context of the core's
	 * event.
	 */
	uint64_t round;
	struct kv_watch *watch; /* For a submitted watch: its registration with the store. */
	bool needs_leader;      /* For a watch: it ends when the node becomes isolated. */
	/*
	 * For TICKET_DEFERRED_WORK: the ticket completes when kv_pending_work() is less than this
	 * value.
	 */
	enum kv_pending left;
	uint64_t since_ns; /* Time at which the request was made. */
	/* In the state TICKET_FORWARDED: id of the node that received the request. */
	uint64_t leader;
	/* For a forwarded command: the only term in which it is valid, or 0 for any term. */
	uint64_t term;
	bool stays_in_term;      /* `term` also applies to this local command. */
	uint64_t applied_before; /* The applied index at the time when the command was forwarded. */
	/* Id of the node that forwarded the request to us, or 0 if the request is local. */
	uint64_t origin;
	uint64_t request_id;                /* Matches a forwarded request with its reply. */
	struct kv_long_result *long_result; /* An owned reference, or NULL. */
	uint32_t parts_sent;                /* Bytes of the long result that were sent so far. */
	struct buf parts;                   /* The parts of a long result that have arrived. */
	size_t len;
	/*
	 * The encoded command, membership change or leadership transfer (`len` bytes); see
	 * node_propose.c.
	 */
	char command[];
};

struct ticket_list {
	struct node_ticket *first, *last;
	uint64_t count;
};

struct raftd_node {
	struct raftd_node_config cfg;
	struct replica *replica;
	struct io io; /* The replica's file operations. */
	int dir;      /* File descriptor of the log directory. */
	struct disk_thread threads[REPLICA_QUEUES];
	/* Signalled by a disk thread when a job has finished or the disk is full. */
	uv_async_t wake;
	uv_timer_t timer;
	uv_check_t check;
	uv_prepare_t prepare;
	uv_idle_t idle;    /* Active while work is queued, to keep the loop from blocking. */
	uint64_t timer_ns; /* Time at which the timer fires, or UINT64_MAX if it is not set. */
	int handles;       /* Number of libuv handles that are still open. */
	/* True after a fatal error or node_close().  The replica is no longer stepped. */
	bool failed;
	bool is_full;    /* True while the disk has no space for the log. */
	struct err full; /* The error that describes the full disk. */
	bool changed;    /* True if the current step has changed the role, leader or members. */

	struct ticket_list proposals;      /* Queued commands. */
	struct ticket_list admin_requests; /* Queued membership changes and leadership transfers. */
	struct ticket_list reads;          /* Queued reads. */
	struct ticket_list watches;        /* Watches that are registered with the store. */
	struct ticket_list deferred_waits; /* Tickets that wait for the store's deferred work. */
	struct ticket_list ready;
	/* Commands and membership changes that the core has accepted, sorted by log index. */
	struct ticket_list proposed;
	struct ticket_list transfers; /* Leadership transfers that the core has accepted. */
	/* Requests that were forwarded to the leader. */
	struct ticket_list forwarded;
	/* Reads that were passed to the core, in the order of their rounds. */
	struct ticket_list rounds;
	struct ticket_list sending; /* Tickets in the state TICKET_SENDING. */
	uint64_t next_part_ns;      /* Time at which their next parts are due. */
	struct heap timeouts;
	uint64_t round;      /* Number of the latest read round. */
	uint64_t request_id; /* Id of the latest request that was forwarded to a leader. */
	/* No request is passed to the core before this time.  0 means no delay. */
	uint64_t retry_at;
	uint64_t admin_retry_at; /* Like retry_at, but delays only the admin requests. */
	/*
	 * True while an empty command is proposed to advance the cluster's clock, so that items
	 * expire.
	 */
	bool tick_pending;
	uint64_t last_contact_ns;
	uint64_t applied_term; /* Term of the last applied entry. */
	uint64_t leader_term;  /* The latest term in which a leader was known. */
	/* Id of the leader as of the last handle_raft_change(), or 0 if there was no leader. */
	uint64_t leader;
	/* Time at which the node becomes isolated unless it finds a leader again, or 0. */
	uint64_t isolated_at;
	bool is_isolated; /* See node_is_isolated(). */
	bool is_removed;  /* See node_is_removed(). */
	struct raftd_node_stat stat;
};

/* ---- node.c */

/*
 * Passes an event to the core, and then handles the resulting disk jobs, timers and replies.  `ret`
 * may be NULL.
 */
void node_step(struct raftd_node *n, struct raft_event *event, struct replica_result *ret);
/* Passes an encoded Raft message from another node to the core. */
void node_receive_raft_message(struct raftd_node *n, struct span bytes);
/* Makes the loop flush the queued tickets in its next iteration instead of blocking. */
void node_schedule_flush(struct raftd_node *n);
/* Sets the timer earlier if necessary.  Must be called when a deadline may precede the timer. */
void node_arm_timer(struct raftd_node *n);

/* ---- node_quorum.c */

enum quorum_check { QUORUM_KEPT, QUORUM_PENDING, QUORUM_LOST };

/*
 * Checks on the leader whether the cluster could still commit after the membership change of ticket
 * t.  After QUORUM_PENDING, the caller must repeat the call later.
 */
enum quorum_check quorum_check_change(struct raftd_node *n, struct node_ticket *t,
                                      const struct raft_event *change);

/* ---- node_wait.c */

/* Moves the time at which a waiting ticket expires. */
void ticket_set_deadline(struct node_ticket *t, uint64_t at_ns);
/*
 * Passes the queued requests to the core or the leader, and completes the tickets that are ready.
 */
void tickets_flush(struct raftd_node *n);
/* Returns true if tickets_flush() has work to do now. */
bool tickets_need_flush(const struct raftd_node *n);
/* Marks as ready all tickets whose deadline has passed, and ends the retry delay if it is over. */
void tickets_expire(struct raftd_node *n, uint64_t now);
/*
 * Completes or retries pending leadership transfers after the leader or the members have changed.
 */
void tickets_check_transfers(struct raftd_node *n, const struct raft_view *v);
/*
 * Shortens the deadlines of pending requests to NODE_LEADER_WAIT_NS from now, which is the time
 * that new requests get.  Called when the leader is lost, because its replies may never arrive.
 */
void tickets_on_leader_lost(struct raftd_node *n);
/*
 * Proposes an empty command if this node is the leader and an item in the store is due to expire.
 * Applying that command expires the item.
 */
void node_propose_expiry_tick(struct raftd_node *n, uint64_t now);

/* Completes the reads of a round if the core has granted it, and queues them again otherwise. */
void tickets_finish_read_round(struct raftd_node *n, uint64_t round, bool granted);
/* Marks as ready the tickets of all watches that the store has reported in `out`. */
void tickets_wake_watches(const struct kv_output *out);
/* Completes all tickets with NODE_STOPPED.  Called when the node is closed. */
void tickets_stop_all(struct raftd_node *n);

/* Allocates a ticket with `room` bytes for its command.  Returns NULL if memory runs out. */
struct node_ticket *ticket_new(struct raftd_node *n, enum ticket_kind kind, size_t room,
                               node_done_fn *done, void *arg);
/*
 * Queues a new ticket and sets its deadline.  Returns t, or frees t and returns NULL if memory runs
 * out.
 */
struct node_ticket *ticket_enqueue(struct node_ticket *t);
/*
 * Queues a ticket again after an attempt that had no effect, or frees it if it was cancelled.  The
 * ticket must not be in any list.
 */
void ticket_retry(struct node_ticket *t);
/*
 * Calls the ticket's done() callback and frees the ticket, which must not be in any list.  If the
 * leader has sent only a part of the result, the ticket waits for the next part instead.
 */
void ticket_complete(struct node_ticket *t, enum node_outcome outcome, uint64_t index,
                     struct span result);
/*
 * Moves a ticket from its current list to the ready list, so that the next tickets_flush() reports
 * `outcome`.
 */
void ticket_mark_ready(struct node_ticket *t, enum node_outcome outcome);

/* ---- node_list.c */

void ticket_list_append(struct ticket_list *list, struct node_ticket *t, enum ticket_state state);
/*
 * Inserts a ticket in the order of log indexes and marks it as TICKET_SUBMITTED.  Appending is not
 * enough: a leader that was deposed and elected again may propose at an index that it already used
 * in an earlier term, before it is known which of the two entries will be committed.
 */
void ticket_list_insert_by_index(struct ticket_list *list, struct node_ticket *t);
void ticket_list_remove(struct ticket_list *list, struct node_ticket *t);
/* Removes and returns the first ticket of a list, or returns NULL if the list is empty. */
struct node_ticket *ticket_list_pop(struct ticket_list *list);
/* Returns the list that holds the ticket, according to its state and kind. */
struct ticket_list *ticket_list_of(struct raftd_node *n, const struct node_ticket *t);

/* ---- node_propose.c */

/*
 * Passes the queued commands and admin requests to the core if this node is the leader, and
 * forwards them to the leader otherwise.
 */
void propose_queued_requests(struct raftd_node *n);
/*
 * Completes or retries the proposals that waited for the index of an entry that has just been
 * applied.
 */
void propose_on_entry_applied(struct raftd_node *n, const struct raft_entry *entry,
                              const struct kv_output *out);
/*
 * Handles a snapshot from the leader that covers the log up to `at`: the outcome of our proposals
 * up to that index is unknown.
 */
void propose_on_snapshot_installed(struct raftd_node *n, struct raft_point at);

/* ---- node_parts.c */

/*
 * Sends the next part of t->long_result to the node that forwarded the request.  Completes the
 * ticket after the last part, and queues it otherwise.  The ticket must not be in any list.
 */
void result_parts_send_next(struct node_ticket *t);
/* Sends the next part of each long result, if it is time for that. */
void result_parts_send_due(struct raftd_node *n, uint64_t now);
/*
 * Examines a result from the leader.  Returns 1 if it is a part that further parts will follow, 0
 * if the result is complete, or -1 if a part was lost or memory ran out.  The last part sets
 * t->long_result.
 */
int result_parts_collect(struct node_ticket *t, struct span result);

/* ---- node_forward.c */

/*
 * Forwards a request to the leader.  Returns false, and leaves t in its list, if the leader cannot
 * be reached.
 */
bool forward_to_leader(struct raftd_node *n, struct node_ticket *t);
/* Retries the forwarded commands that an earlier leader has certainly not committed. */
void forward_on_entry_applied(struct raftd_node *n, const struct raft_entry *entry);
/* Ends all requests that were forwarded to the node `id` with NODE_UNKNOWN. */
void forward_on_link_lost(struct raftd_node *n, uint64_t id);

#endif

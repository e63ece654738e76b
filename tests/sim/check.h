/*
 * check: checks the invariants after each step of a node, for the state that the step has changed.
 *
 * The checker keeps its own records: each node's log in memory and on disk (a term and a cumulative
 * hash for each index), the first entry committed at each index, and the state hash after each
 * entry.  The invariants come from the Raft paper (figure 3), Ongaro's thesis, and the store's
 * guarantees for sessions, locks and deduplicated commands.
 */
#ifndef SHOAL_SIM_CHECK_H
#define SHOAL_SIM_CHECK_H

#include <stddef.h>
#include <stdint.h>

#include "raftd/kv/kv.h"
#include "raftd/raft/raft.h"

struct world;
struct sim_node;

/* An entry's term, and a cumulative hash of the log up to that entry. */
struct check_mark {
	uint64_t term;
	uint64_t hash;
};

/* The terms and hashes of a log's entries. at[i] describes the entry at index base + i. */
struct marks {
	uint64_t base;
	struct check_mark *at;
	size_t count, cap;
};

/* A write that the core has requested, and that is not yet reported as durable. */
struct check_write {
	struct check_write *next;
	uint64_t number;
	bool hard, reset;
	uint64_t term, vote;
	struct check_mark base_mark;
	uint64_t base;
	uint64_t truncate;
	size_t count;
	struct check_mark marks[];
};

struct check_conf {
	uint64_t index, term;
	struct raft_conf conf;
};

#define CHECK_CONFS_MAX 64 /* the maximum number of configurations in a node's log */

struct check_node {
	struct marks log, disk;
	uint64_t disk_term, disk_vote;
	struct check_write *writes, **writes_end;
	uint64_t last_written; /* the number of the newest write */
	enum raft_role role;
	uint64_t term, vote, leader;
	uint64_t commit, applied, snapshot;
	bool snapshot_begun;    /* an incoming snapshot is partly stored */
	uint64_t kept_snapshot; /* index of the newest durable snapshot; survives restarts */
	uint32_t confs[CHECK_CONFS_MAX];
	unsigned conf_count;
};

struct committed {
	struct check_mark mark;
	uint64_t term;  /* the term of the leader that first committed the entry */
	uint64_t at;    /* the time of that commit */
	uint64_t state; /* kv_hash() after the entry, or 0 if no node has applied it */
	uint64_t clock_ns;
};

/* The expected state of a session. */
struct check_session {
	bool made, alive;
	uint64_t ttl_ns;
	uint64_t renewed_ns; /* the last renewal, on the cluster clock */
	uint64_t acked_at;   /* the simulated time at which an acknowledged renewal was sent */
};

struct check_seen {
	uint64_t term, hash;
	uint32_t next; /* the next record for the same index, or 0 */
};

#define CHECK_KEYS     64
#define CHECK_CLIENTS  512
#define CHECK_SESSIONS 4096

struct check {
	uint64_t *leader_of; /* the leader of each term, or 0 if none was seen */
	size_t terms;
	struct committed *committed; /* by log index; [0] is a placeholder before the first entry */
	uint64_t commit;             /* the highest commit index of any node */
	size_t committed_cap;
	uint64_t applied; /* the highest index that any node has applied */
	uint32_t *heads;  /* for each log index, its first record in `seen` */
	size_t heads_cap;
	struct check_seen *seen;
	uint32_t seen_count, seen_cap;
	struct check_conf *confs;
	uint32_t conf_count, conf_cap;
	uint32_t *conf_committed; /* positions in `confs`, in commit order */
	uint32_t conf_committed_count;
	struct check_session *sessions;
	uint64_t session_count; /* the number of live sessions */
	uint64_t session_last;  /* the highest session number */
	uint64_t fence[CHECK_KEYS];
	/*
	 * The log index at which each deduplicated command was applied, by client and sequence
	 * number.
	 */
	uint64_t *once[CHECK_CLIENTS];
	size_t once_cap[CHECK_CLIENTS];
};

void check_begin(struct world *w);
void check_done(struct world *w);
void check_node_done(struct check_node *c);

/* Checks that a node has recovered all of its durable state at its start. */
void check_started(struct world *w, struct sim_node *n);
/* Checks a step of the core, before its output is carried out. */
void check_stepped(struct world *w, struct sim_node *n, const struct raft_event *event,
                   const struct raft_output *out);
/* Checks that an outgoing message relies only on durable state. */
void check_sent(struct world *w, struct sim_node *n, const struct raft_message *m);
void check_applied(struct world *w, struct sim_node *n, const struct raft_entry *entry,
                   const struct kv_output *out);
void check_installed(struct world *w, struct sim_node *n, struct raft_point at);
/*
 * Checks the state from which a node serves a read, which may be stale.  The state must not be
 * older than that of the node's previous read, or than the cluster's state when the node started.
 */
void check_served(struct world *w, struct sim_node *n);
/* Checks that a proposal is committed when it is acknowledged to a client. */
void check_acked(struct world *w, struct raft_point at);

/* ---- Shared by the check*.c files. */

/* Returns the term and hash of the entry at this index, or NULL if they are not recorded. */
const struct check_mark *marks_at(const struct marks *m, uint64_t index);
uint64_t marks_last(const struct marks *m);
void marks_reset(struct marks *m, uint64_t base, struct check_mark at);
void marks_cut(struct marks *m, uint64_t from);
void marks_push(struct marks *m, struct check_mark at);
struct check_mark mark_entry(struct check_mark before, const struct raft_entry *entry);

/* Checks the Log Matching property: entries with the same index and term have the same hash. */
void check_seen(struct world *w, const struct sim_node *n, uint64_t index, struct check_mark m);
/* Returns the position of an entry's configuration in check.confs, and adds it if it is new. */
uint32_t check_conf_number(struct world *w, const struct raft_entry *entry);
/* Appends a configuration to a node's list.  If the list is full, the oldest is dropped. */
void check_conf_add(struct check_node *c, uint32_t number);
void check_written(struct world *w, struct sim_node *n, const struct raft_output *out);
void check_durable(struct sim_node *n, uint64_t number);
void check_recovered(struct world *w, struct sim_node *n, const struct raft_view *view);
/* Checks the state machine when the first node applies an entry. */
void check_state(struct world *w, struct sim_node *n, const struct raft_entry *entry,
                 const struct kv_output *out);
/* Returns the number of the last committed configuration up to an index, or UINT32_MAX. */
uint32_t check_conf_at(const struct world *w, uint64_t index);
void *check_grow(void *p, size_t *cap, size_t want, size_t size);

#endif

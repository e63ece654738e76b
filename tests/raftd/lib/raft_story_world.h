/*
 * raft_story_world: a small cluster for stories (raft_story.h), with nodes of the Raft core, a
 * message queue, and disks that are lists of writes.
 *
 * Nothing happens without a command.  Messages wait in order until they are delivered or dropped.
 * Writes are pending until they are persisted, and a crash discards them.  Each node has its own
 * clock, which only commands advance.  Every event is appended to w->trace as a line.
 *
 * In every story, these violations are reported in w->wrong: two leaders in one term, different
 * entries applied at one index, and a decreasing clock in the log.  A node's state machine is the
 * list of its applied commands.
 */
#ifndef SHOAL_TESTS_LIB_RAFT_STORY_WORLD_H
#define SHOAL_TESTS_LIB_RAFT_STORY_WORLD_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"
#include "net_disk.h"
#include "raftd/raft/raft.h"

#define WORLD_CLUSTER   7
#define WORLD_NODES_MAX 9
#define WORLD_READS_MAX 32
#define WORLD_TERMS_MAX 256
#define WORLD_INDEX_MAX 4096
#define WORLD_MS        UINT64_C(1000000)

/* A pending write: the next write of the log, or a chunk of a snapshot. */
struct world_write {
	bool is_chunk;
	struct raft_snapshot snapshot; /* the snapshot that the chunk belongs to */
	uint64_t offset;
	struct span data;
};

/* The durable state of a node, and its pending writes. */
struct world_disk {
	struct net_disk log;
	bool has_snapshot;
	struct raft_snapshot snapshot;
	struct span state; /* the snapshot's bytes */
	struct world_write *pending;
	size_t pending_count, pending_capacity;
	bool hangs;
};

enum world_answer { WORLD_WAITS, WORLD_GRANTED, WORLD_REFUSED };

struct world_read {
	uint64_t context;
	enum world_answer answer;
	uint64_t index;
};

struct world_node {
	uint64_t id;       /* 0: there is no such node */
	struct raft *raft; /* NULL while the node is down */
	struct raft_config config;
	uint64_t now;
	struct world_disk disk;
	struct world_disk copy; /* saved by world_copy() */
	bool is_copied, unsure; /* `copy` is valid; the next start sets may_have_lost_data */
	/* An incoming snapshot.  It does not survive a crash. */
	struct raft_snapshot incoming;
	struct buf incoming_bytes;
	/* The state machine: lines "INDEX.TERM COMMAND". */
	struct buf applied;
	struct raft_point applied_to;
	uint64_t applied_clock;
	struct raft_view shown; /* the view last traced; its conf pointer is stale */
	struct span members;    /* the configuration last traced, as text */
	struct world_read reads[WORLD_READS_MAX];
	size_t read_count;
};

struct world_message {
	uint64_t from, to;
	enum raft_message_type type;
	struct span bytes;  /* the message, encoded as in raftd/raft/message.h */
	const char *pocket; /* the name under which world_hold() set it aside, or NULL */
};

struct story_world {
	struct world_node nodes[WORLD_NODES_MAX + 1]; /* indexed by node id */
	struct world_message *queue;
	size_t queue_count, queue_capacity;
	/* cut[from][to] is true if that link is cut. */
	bool cut[WORLD_NODES_MAX + 1][WORLD_NODES_MAX + 1];
	struct raft_message_storage room;
	struct buf trace;
	struct buf wrong;  /* a line for each violation */
	uint64_t contexts; /* the number of reads requested */
	/* Earlier observations, for checking the invariants. */
	uint64_t leader_of[WORLD_TERMS_MAX];
	struct span applied[WORLD_INDEX_MAX];
	uint64_t clock_of[WORLD_INDEX_MAX];
	/* Memory that lives as long as the world. */
	void **kept;
	size_t kept_count, kept_capacity;
};

struct story_world *world_new(void);
void world_free(struct story_world *w);

/* world_say() adds an indented line to w->trace, and world_wrong() to w->wrong. */
void world_say(struct story_world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void world_wrong(struct story_world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* Returns a copy of the bytes that lives as long as the world. */
struct span world_keep(struct story_world *w, struct span s);
void *world_alloc(struct story_world *w, size_t n);

/* Grows an array if it has no room for another element. */
#define WORLD_ROOM(array, count, capacity) \
	((array) = world_grow((array), (count), &(capacity), sizeof(*(array))))
void *world_grow(void *p, size_t count, size_t *capacity, size_t size);

/* ---- Nodes (raft_story_world.c) */

/* Returns the node with this id, or NULL if it is not running. */
struct world_node *world_live(struct story_world *w, uint64_t id);

/* These save a node's durable state, and restore it while the node is down. */
void world_copy(struct world_node *n);
void world_put_back(struct world_node *n);

/* Starts the node from its durable state. */
void world_start(struct story_world *w, struct world_node *n);

/* Passes an event to the node at n->now, and carries out and traces the output. */
void world_step(struct story_world *w, struct world_node *n, struct raft_event ev);

/* Move a node's clock on, stopping at each deadline on the way. */
void world_tick(struct story_world *w, struct world_node *n, uint64_t ns);

/* Advances the node's clock until it starts an election. */
void world_campaign(struct story_world *w, struct world_node *n);

/* Appends voters and learners in the form "1 2 (3)". A joint configuration has both sets. */
void world_put_conf(struct buf *to, const struct raft_conf *c);

/* Appends the terms of the log entries that are in memory, in the form "1 1 2". */
void world_put_log(struct buf *to, const struct raft *r);

/* ---- Disk (raft_story_disk.c) */

/* Adds the write that a step has requested to the pending writes. */
void world_disk_write(struct story_world *w, struct world_node *n, const struct raft_output *out);
void world_disk_chunk(struct story_world *w, struct world_node *n, const struct raft_message *m);

/* Make the first `count` pending writes durable, and notify the core. */
void world_persist(struct story_world *w, struct world_node *n, size_t count);

/* Crashes the node.  Only the first `keep` pending writes survive. */
void world_crash(struct story_world *w, struct world_node *n, size_t keep);

/* Takes a snapshot of the applied state. */
void world_snapshot(struct story_world *w, struct world_node *n);

/* ---- Network (raft_story_net.c) */

void world_send(struct story_world *w, struct world_node *n, const struct raft_message *m);

/* Selects messages.  A field that is 0 matches every message. */
struct world_filter {
	uint64_t from, to;
	enum raft_message_type type;
	size_t count; /* the maximum number of messages, or 0 for all */
};

/* These deliver or drop the matching messages that are queued now, and return their count. */
size_t world_deliver(struct story_world *w, const struct world_filter *f);
size_t world_drop(struct story_world *w, const struct world_filter *f);
/* world_hold() sets messages aside under a name. Each world_release() queues copies of them. */
size_t world_hold(struct story_world *w, const struct world_filter *f, const char *pocket);
size_t world_release(struct story_world *w, const char *pocket);

/* Appends a message as text, in the form "1>2 append term 2 prev 3.1 ...". */
void world_put_message(struct buf *to, const struct raft_message *m);

/* Persists and delivers until the nodes are idle.  Bit N of `nodes` selects node N. */
void world_stabilize(struct story_world *w, unsigned nodes);

#endif

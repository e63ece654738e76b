/*
 * raft_net: a few nodes of the Raft core in memory, with one message queue and one clock.  Disks
 * sync at once or on request.  Every message is encoded and decoded.
 *
 * The program aborts unless these invariants hold after each step:
 *  - Each term has at most one leader.
 *  - A node's commit index and term never decrease.
 *  - All nodes apply the same entry at an index, also after restarts.
 *  - A node sends a vote or an acknowledgement only after it is durable.
 *  - A read with a context below NET_READS sees all entries committed before the request.
 *  - A core that has failed produces no more output.
 *
 * Node ids start at 1.  `n` below is an id.
 */
#ifndef SHOAL_TESTS_LIB_RAFT_NET_H
#define SHOAL_TESTS_LIB_RAFT_NET_H

#include "base/buf.h"
#include "net_disk.h"
#include "raftd/raft/raft.h"

#define NET_NODES_MAX 7
#define NET_LOG_MAX   20000
#define NET_CLUSTER   77
#define NET_MS        UINT64_C(1000000)

struct net_node {
	struct raft *raft; /* NULL while the node is down */
	struct net_disk disk;
	struct raft_snapshot snapshot;
	bool has_snapshot;
	bool disk_waits;   /* syncs only by net_sync() */
	uint64_t received; /* bytes of an incoming snapshot */
	uint64_t stored;   /* how many of these bytes are durable */
	bool complete;     /* the snapshot is received, but not yet installed */
	bool keeps_chunks; /* only net_store() acknowledges chunks */
	struct raft_snapshot incoming;
	uint64_t applied;
	uint64_t state; /* hash of the applied entries */
	uint64_t commit, term;
	/* The following fields record the latest outputs of the node's Raft core. */
	enum raft_status status;
	struct raft_point first;
	enum raft_drop drop;
	char why[ERR_MSG_MAX];
	uint64_t compacted;
	unsigned resets;    /* how often its log was reset */
	unsigned truncates; /* how often its log was truncated */
	bool stopped;       /* an error has stopped the node; see `failure` */
	struct err failure;
	struct raft_read read; /* the result of the latest read */
	unsigned reads, reads_granted;
};

#define NET_READS 4096

struct net_packet {
	struct net_packet *next;
	struct buf bytes;
	uint64_t from, to;
	enum raft_message_type type;
};

struct raft_net {
	uint64_t now;
	unsigned count;
	struct raft_config cfg; /* for all nodes; net_start() sets self and seed */
	struct net_node node[NET_NODES_MAX + 1];
	/* cut[from][to] drops the messages on that link. */
	bool cut[NET_NODES_MAX + 1][NET_NODES_MAX + 1];
	bool mute[16]; /* message types to drop */
	struct net_packet *first, **end;
	size_t packets;
	unsigned sent[16]; /* the number of messages sent, by message type */
	/* The last message sent of each type. Its pointers are invalid. */
	struct raft_message newest[16];
	uint64_t leaders[4096];      /* the id of the leader of each term */
	uint64_t state[NET_LOG_MAX]; /* the state hash by index, or 0 if not yet applied */
	/* For each read, by its context: the value of `commit` when it was requested. */
	uint64_t asked[NET_READS];
	uint64_t commit; /* the highest commit index of any node */
	uint64_t seed;
	struct raft_message_storage room;
	uint64_t fail_alloc; /* the allocation to fail in the next raft_step(), or 0 */
};

/* Creates a cluster of n voters that start with the same first entry. cfg may be NULL. */
struct raft_net *net_new(unsigned n, const struct raft_config *cfg);
void net_free(struct raft_net *net);

/* Passes an event to node n at net->now, and carries out the core's output. */
void net_step(struct raft_net *net, uint64_t n, struct raft_event event);
void net_tick(struct raft_net *net, uint64_t n);
/* Delivers the packet at position `at`.  If `stays` is set, a duplicate remains in the queue. */
void net_deliver(struct raft_net *net, size_t at, bool stays);
void net_drop_packet(struct raft_net *net, size_t at);
/* Delivers packets until the queue is empty, without advancing the clock. */
void net_settle(struct raft_net *net);
/* Advances the clock by ns.  Nodes tick at their deadlines, and messages arrive at once. */
void net_run(struct raft_net *net, uint64_t ns);
/* Delivers a message directly, without the queue. */
void net_receive(struct raft_net *net, const struct raft_message *m);
/* Returns a message with only its header filled in. */
struct raft_message net_message(const struct raft_net *net, enum raft_message_type type,
                                uint64_t from, uint64_t to, uint64_t term);

/* Returns a command entry without data. */
struct raft_entry net_entry(uint64_t index, uint64_t term);
/* net_append() delivers an append from this leader to node 1. */
struct net_leader {
	uint64_t id, term;
};
void net_append(struct raft_net *net, struct net_leader from, struct raft_point prev,
                const struct raft_entry *entries, size_t n);

/* Creates a cluster that node 1 leads in term 2, with its no-op entry committed at index 2. */
struct raft_net *net_led(unsigned n, const struct raft_config *cfg);
/* Advances the clock to n's deadline and delivers all messages.  Returns true if n then leads. */
bool net_elect(struct raft_net *net, uint64_t n);
enum raft_status net_propose(struct raft_net *net, uint64_t n, const char *text);
enum raft_status net_ask(struct raft_net *net, uint64_t n, uint64_t context);
enum raft_status net_change(struct raft_net *net, uint64_t n, struct raft_change change);
enum raft_status net_transfer(struct raft_net *net, uint64_t n, uint64_t to);
/* Returns the id of the leader with the highest term, or 0 if there is no leader. */
uint64_t net_leader(const struct raft_net *net);
struct raft_view net_view(const struct raft_net *net, uint64_t n);
const struct raft_peer *net_peer(const struct raft_view *v, uint64_t id);

/* Cuts or restores the links between n and all other nodes. */
void net_isolate(struct raft_net *net, uint64_t n, bool cut);

/* The oldest `writes` writes of n become durable. */
void net_sync(struct raft_net *net, uint64_t n, unsigned writes);
void net_sync_all(struct raft_net *net, uint64_t n);
size_t net_unsynced(const struct raft_net *net, uint64_t n);
/* Stops node n and discards its unsynced writes. */
void net_crash(struct raft_net *net, uint64_t n);
void net_start(struct raft_net *net, uint64_t n);
/* Starts a node that has an empty disk and is not yet a member.  Returns its id. */
uint64_t net_join(struct raft_net *net);

/* Takes a snapshot of n's applied state, with a nominal size of `size` bytes. */
void net_snapshot(struct raft_net *net, uint64_t n, uint64_t size);
/* Reports the received chunks as stored, and installs the snapshot if it is complete. */
void net_store(struct raft_net *net, uint64_t n);

#endif

/*
 * world: a simulated cluster, with nodes, clocks, disks, a network, clients, an operator and
 * faults.
 *
 * A run draws all randomness from one seed, and uses simulated time.  Events are taken from an
 * agenda in order of time, and the state that each event changes is checked (check.h).
 */
#ifndef SHOAL_SIM_WORLD_H
#define SHOAL_SIM_WORLD_H

#include <stdint.h>

#include "agenda.h"
#include "chart.h"
#include "check.h"
#include "cover.h"
#include "disk.h"
#include "net.h"
#include "raftd/raft/raft.h"
#include "raftd/replica/replica.h"
#include "seeded.h"
#include "swarm.h"

#define US  UINT64_C(1000)
#define MS  UINT64_C(1000000)
#define SEC UINT64_C(1000000000)

#define SLOTS       12 /* the maximum number of nodes; a wiped or removed node frees its slot */
#define MEMBERS_MAX 7  /* the operator grows the cluster up to this size */
#define CLUSTER     UINT64_C(0xc1)

enum happening_kind {
	HAPPEN_TICK = 1,   /* a node's deadline */
	HAPPEN_DELIVER,    /* p: a packet */
	HAPPEN_WORK,       /* n: the disk queue whose job advances to its next stage */
	HAPPEN_START,      /* a node that is down starts */
	HAPPEN_RESUME,     /* a paused node resumes */
	HAPPEN_FAULT,      /* n: the enum swarm_fault to inject */
	HAPPEN_MEND,       /* n: the enum swarm_fault to end or continue; life: the node's slot */
	HAPPEN_CLIENT,     /* slot: a client whose pause or timeout has ended */
	HAPPEN_REQUEST,    /* p: a request that reaches a node */
	HAPPEN_ANSWER,     /* p: a reply that reaches a client */
	HAPPEN_DISCONNECT, /* n: the id of the node whose connection has closed */
	HAPPEN_OPERATOR,
	HAPPEN_PHASE
};

enum node_state {
	NODE_NONE, /* the slot is free */
	NODE_UP,
	NODE_DOWN,   /* stopped, and will restart */
	NODE_BROKEN, /* refuses to start: its disk is damaged */
};

/* The next stage of a disk job: write, sync, and then report the result to the replica. */
enum job_turn { JOB_NONE, JOB_WRITE, JOB_SYNC, JOB_TELL };

#define WATCHES 3

/* A watch on a key. It is renewed for as long as the node runs. */
struct watch {
	struct kv_watch *handle;
	unsigned key;
	uint64_t modify; /* the key's version when the watch was set, or 0 if absent */
};

struct sim_node {
	struct world *w;
	uint64_t id;
	enum node_state state;
	uint64_t life; /* the incarnation; incremented at each start and stop */
	struct sim_disk *disk;
	struct replica *replica;
	struct check_node check;

	/* Its clock: local = local_base + (now - world_base) * rate / 1000000. */
	uint64_t local_base, world_base, rate;
	uint64_t tick_at; /* the time of the scheduled tick, or UINT64_MAX */
	bool paused;
	struct happening *late; /* events deferred during a pause */
	size_t late_count, late_cap;

	enum job_turn job[REPLICA_QUEUES];
	uint64_t stalls_until; /* syncs block until this time */
	uint64_t begun;        /* the time of its last start */
	bool rotten;           /* its disk has a flipped bit or has lost files */
	bool founder;          /* starts with the members of the new cluster */
	bool joined;           /* it has started before, so its log must exist */
	bool unsure;           /* its directory is a copy, and may be old */
	struct sim_disk *copy; /* an earlier copy of its disk, or NULL */
	bool rotten_copy;      /* `rotten` at the time of the copy */
	bool resumes;          /* it stopped while receiving a snapshot */
	bool was_member;
	uint64_t outside_since; /* when it was created, or last seen as a member */
	int sends_left;         /* messages until it crashes within a step, or -1 */
	bool dies;              /* it crashes at the end of the current step */
	bool orderly;           /* it closes its log cleanly before it stops */
	bool power;             /* the crash within a step is a power loss, not a kill */

	struct watch watches[WATCHES];
	uint64_t served;           /* the applied index of its last read; survives restarts */
	uint64_t applied_at_start; /* the highest index that any node had applied at its start */

	/* The proposals whose clients wait for a reply. */
	struct pending *pending;
	size_t pending_count, pending_cap;
};

struct world {
	uint64_t seed;
	uint64_t rand;
	uint64_t now;
	uint64_t trace; /* a hash of all events, to check determinism */
	uint64_t happened;
	struct agenda agenda;
	struct net net;
	struct swarm swarm;
	struct cover cover;
	struct chart chart;
	struct check check;
	struct sim_node nodes[SLOTS];
	uint64_t next_id;
	struct raft_conf boot;
	struct clients *clients;
	struct lin *lin; /* the linearizability checker, reused across seeds */
	enum phase { PHASE_FAULTS, PHASE_MAJORITY, PHASE_SETTLE, PHASE_ALL, PHASE_END } phase;
	uint64_t phase_began;
	uint64_t left_out; /* a bit for each slot that stays faulty while the majority heals */
	bool led;          /* a leader has committed an entry in this phase */
	unsigned gave_up;  /* histories that the checker could not decide within its limits */
	bool failed;
	char why[1024];
};

/* Returns a random number below n. */
static inline uint64_t draw(struct world *w, uint64_t n)
{
	return seeded_below(&w->rand, n);
}

static inline bool chance(struct world *w, uint32_t ppm)
{
	return ppm != 0 && seeded_below(&w->rand, 1000000) < ppm;
}

/* Returns a random number from low to high, inclusive. */
static inline uint64_t draw_range(struct world *w, uint64_t low, uint64_t high)
{
	return high <= low ? low : low + seeded_below(&w->rand, high - low + 1);
}

void world_happen(struct world *w, uint64_t at, struct happening x);

/* Reports a violated invariant and ends the run.  Only the first message is kept. */
void world_fail(struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* ---- Nodes (node.c and node_life.c) */
uint64_t sim_node_now(const struct world *w, const struct sim_node *n);
void sim_node_set_clock(struct world *w, struct sim_node *n, uint64_t rate, uint64_t jump);
uint32_t sim_node_place(const struct world *w, const struct sim_node *n);
struct replica_config sim_node_config(struct world *w, struct sim_node *n);
/* Call this after each step.  It performs a due crash, or starts disk jobs and schedules a tick. */
void sim_node_after(struct world *w, struct sim_node *n);
/* Returns the slot of the node with this id, or -1. */
int sim_node_slot(const struct world *w, uint64_t id);
/* Creates a node without starting it.  Returns NULL if no slot is free. */
struct sim_node *sim_node_make(struct world *w, bool founder);
void sim_node_start(struct world *w, struct sim_node *n);
/* Stops the node, which restarts after down_ns.  With `power`, unsynced data may be lost. */
void sim_node_end(struct world *w, struct sim_node *n, bool power, uint64_t down_ns);
/* Removes random files of a node that is down. */
void sim_node_lose(struct world *w, struct sim_node *n);
/* Replaces the disk of a stopped node with n->copy.  It restarts with may_have_lost_data set. */
void sim_node_put_back(struct world *w, struct sim_node *n);
/* Destroys the node and its disk, and frees its slot. */
void sim_node_wipe(struct world *w, struct sim_node *n);
void sim_node_pause(struct world *w, struct sim_node *n, uint64_t ns);
void sim_node_resume(struct world *w, struct sim_node *n);
void sim_node_event(struct world *w, struct sim_node *n, struct raft_event *event,
                    struct replica_result *ret);
void sim_node_deliver(struct world *w, struct sim_node *n, struct span bytes);
void sim_node_tick(struct world *w, struct sim_node *n, uint64_t life);
void sim_node_work(struct world *w, struct sim_node *n, enum replica_queue queue, uint64_t life);
void sim_node_done(struct sim_node *n);
struct sim_node *world_leader(struct world *w); /* the leader with the highest term, or NULL */
/* Returns a node that still acts as leader although a later term has a leader, or NULL. */
struct sim_node *world_old_leader(struct world *w);

/* ---- Watches on keys (watch.c) */
void watches_begin(struct world *w, struct sim_node *n);
void watches_applied(struct world *w, struct sim_node *n, const struct kv_output *out,
                     bool installed);
void watches_end(struct sim_node *n);

/* ---- Clients (client.c) */
void clients_new(struct world *w);
void clients_free(struct world *w);
void client_happens(struct world *w, const struct happening *x);
void client_request(struct world *w, struct happening *x);
void client_answer(struct world *w, struct happening *x);
void client_applied(struct sim_node *n, const struct raft_entry *entry,
                    const struct kv_output *out);
void client_read(struct sim_node *n, uint64_t context, bool granted);
void client_forget(struct sim_node *n);
/* Checks at the end of a run that the history of each key is linearizable. */
void clients_check(struct world *w);
/* Returns true if every client has completed a request that it sent at or after `since`. */
bool clients_served(const struct world *w, uint64_t since);
void clients_stop(struct world *w);
bool clients_idle(const struct world *w);

/* ---- The simulated operator (operator.c) */
void operator_happens(struct world *w);
/* Returns true if every active configuration keeps a quorum without the slots in this bit mask. */
bool operator_can_lose(const struct world *w, uint64_t places);

/* run.c: runs the whole simulation for one seed. */
void world_run(struct world *w);

#endif

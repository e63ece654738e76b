/*
 * swarm: which faults a seed has, and how often (swarm testing: Groce and others, ISSTA 2012).
 *
 * Each seed draws a subset of the faults and a rate for each, so that a fault that masks a bug is
 * absent in half of the seeds.
 */
#ifndef SHOAL_SIM_SWARM_H
#define SHOAL_SIM_SWARM_H

#include <stddef.h>
#include <stdint.h>

struct sim_node;
struct world;
struct happening;

enum swarm_fault {
	FAULT_POWER,
	FAULT_POWER_ALL,
	FAULT_KILL,
	FAULT_KILL_LEADER,
	FAULT_MID_STEP,
	FAULT_CLOSE,
	FAULT_PAUSE,
	FAULT_CLOCK_RATE,
	FAULT_CLOCK_JUMP,
	FAULT_SPLIT,
	FAULT_ONE_WAY,
	FAULT_BRIDGE,
	FAULT_ISOLATE,
	FAULT_FLAP,
	FAULT_RESET, /* Connections of a live node are reset repeatedly. */
	FAULT_SLOW_LINK,
	FAULT_ASIDE, /* the leader loses one follower, and then all incoming messages */
	FAULT_NOISE, /* messages are lost, duplicated, delayed and reordered */
	FAULT_BIG_CUT,
	FAULT_SYNC_EIO,
	FAULT_FULL,
	FAULT_SHORT,
	FAULT_READ_EIO,
	FAULT_ROT_SEGMENT,
	FAULT_ROT_SNAPSHOT,
	FAULT_ROT_HEAD,
	FAULT_STALL,
	FAULT_HANG,
	FAULT_WIPE,
	FAULT_LOSE, /* some files of a stopped node are deleted */
	FAULT_BACK, /* a node's directory is copied, or an old copy takes its place */
	FAULT_KINDS
};

#define SWARM_RATE_MAX 2000000 /* the maximum clock rate, in ppm of real time */

struct swarm {
	uint64_t mean_ns[FAULT_KINDS]; /* the mean interval of each fault, or 0 if disabled */
	bool isolates;                 /* leaders are often cut off, which tests the reads */
	bool jumps;
	unsigned nodes;
	unsigned clients;
	size_t value_pad;  /* the maximum padding after the number in a value */
	uint64_t think_ns; /* a client's mean pause between operations */
	uint64_t operator_ns;
	uint64_t sync_ns;
	uint32_t heartbeat_ms, election_ms;
	uint32_t chunk_bytes, piece_bytes, inflight, message_entries;
	uint64_t trailing, trailing_max, trailing_bytes, snapshot_entries, segment_bytes;
	uint64_t uncommitted_bytes;
};

/* swarm_draw() chooses the parameters of a seed.  swarm_begin() schedules its first faults. */
void swarm_draw(struct world *w);
void swarm_begin(struct world *w);

/* Drops all messages from other nodes to this node for a random time. */
void swarm_deafen(struct world *w, struct sim_node *n);

void swarm_fault(struct world *w, const struct happening *x);
void swarm_mend(struct world *w, const struct happening *x);

#endif

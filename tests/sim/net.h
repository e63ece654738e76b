/*
 * net: the simulated network.  Each ordered pair of node slots has a link with its own delivery
 * order, bandwidth and faults.
 */
#ifndef SHOAL_SIM_NET_H
#define SHOAL_SIM_NET_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

struct world;
struct raft_message;

#define NET_PLACES 16

struct link {
	bool cut;
	bool flaps;           /* alternates between up and down every flap_ns */
	uint32_t bytes_per_s; /* 0: no limit */
	uint64_t busy_until;
	uint64_t last_at; /* the last delivery time; ordered messages arrive after it */
};

struct net {
	struct link links[NET_PLACES][NET_PLACES]; /* indexed by the slots of sender and receiver */
	uint64_t delay_ns;                         /* the minimum delay */
	uint64_t spread_ns;                        /* the mean additional delay */
	uint32_t lose_ppm, double_ppm, late_ppm, reorder_ppm;
	size_t big; /* larger messages are dropped at the rate big_ppm; 0 disables this */
	uint32_t big_ppm;
	uint64_t flap_ns;
};

/* A message in transit.  Duplicates share the packet. */
struct packet {
	unsigned refs;
	uint32_t from_place;
	uint64_t to; /* the receiver's node id */
	size_t len;
	char bytes[];
};

void net_send(struct world *w, uint32_t from_place, uint64_t to, struct span bytes);
/* Closes a connection.  Unless the link is cut, the receiver sees that after a delay. */
void net_disconnect(struct world *w, uint32_t from, uint32_t to);
void packet_drop(struct packet *p);

/* Returns true if the link can deliver messages now. */
bool net_open(const struct world *w, uint32_t from, uint32_t to);
void net_cut(struct world *w, uint32_t from, uint32_t to, bool cut);
/* Removes cuts, flapping and rate limits from the links between the slots in this bit mask. */
void net_heal(struct world *w, uint64_t places);

#endif
